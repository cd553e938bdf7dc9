# %% part=automated_remediation

# %% [markdown]
# # Lab 20b: Automated remediation
# > A server is slow for ten seconds. An hour later it is perfectly healthy, fully busy, and answering nobody in time.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 03: failure detectors; lab 09a: leader election; lab 20a: error budgets. No code from those notebooks is used. |
# | You will be able to | restore lost replicas without overloading a cluster; adapt a timeout to the network; explain and prevent a metastable failure |
# | Read first | Ghemawat et al. 2003, *The Google File System*, section 4.3 (1 page) |

# %% setup
from statistics import fmean, median

from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, start_cluster, your_code
from labkit import hand_in
from given_b_chunks import *
from given_b_elections import *
from given_b_retries import *
from given_month import *

# %% [markdown]
# ## 1. Re-replication
# Replication tolerates a failure, but every failure uses up some of the redundancy.
# **Re-replication** restores it by copying the surviving replicas to other servers.
#
# Our storage cluster follows the Google File System (GFS).
# Six chunkservers, s1 to s6, store 60 chunks with three replicas each.
# They report their replicas in heartbeats to a manager, m, which suspects a server after 350 ms of silence.
# To repair a chunk, the manager asks a server to **clone** it.
# The new replica counts only when its server has reported it.

# %% run
import plots

plots.repair_diagram()

# %% claim
assert "not yet counted" in output
assert "counts the new replica" in output

# %% [markdown]
# We compare two managers.
# `StaticManager` is the static baseline, and never repairs anything.
# `EagerManager` immediately replaces every replica on a suspected server.
#
# In the first incident, three servers fail permanently, three seconds apart.
# In the second, all servers are healthy, but the manager cannot reach three of them for 1.5 seconds.
# Meanwhile, a client reads from all servers, with a deadline of 150 ms.
# Reads and clones share each server's queue.

# %% predict
predict("20.4", "Half of the servers fail permanently. How many of the 60 "
                "chunks does StaticManager lose?", key="chunks_lost",
        options={"none": "none", "few": "1 to 5", "some": "6 to 15",
                 "many": "more than 15"})

# %% run
def three_failures(run):
    for time_ms, server in ((500, "s1"), (3_500, "s2"), (6_500, "s3")):
        run.at(time_ms, run.crash, server)

def partition(run):
    run.at(500, run.partition, ["m"], ["s1", "s2", "s3"]).at(2_000, run.heal)

def measure(manager, incident):
    run = simulate(manager, storage_cluster(manager.__name__, reader=True),
                   script=incident, until_ms=7_000, delay_ms=(1, 5))
    lost, late = replica_counts(run).count(0), run.observe("c1")["late_reads"]
    clones = sum(isinstance(event.data, CloneChunk)
                 for event in run.trace.of_kind("send"))
    print(f"{manager.__name__:19}{incident.__name__:15}{lost} chunks lost, "
          f"{clones:3} clones, {late:3} late reads")
    return lost, clones, late

outcomes = [measure(manager, incident)
            for incident in (three_failures, partition)
            for manager in (StaticManager, EagerManager)]
lost = outcomes[0][0]
reveal("chunks_lost", "many" if lost > 15 else "some" if lost > 5
       else "few" if lost else "none")

# %% [markdown]
# Without repairs, three failures can lose data, however far apart they are.
# The eager manager prevents that, but its clones delay the client's reads.
# During the partition it does nothing but harm: no replica was lost, and the static baseline had no late reads.
#
# A safe manager needs three more ideas:
# - **Throttling**: limit the number of concurrent clones, so that clients keep most of the capacity.
# - **Prioritization**: if clones have to wait, the chunks closest to being lost go first.
# - **Waiting out mass failures**: if many servers seem to fail at once, the fault is probably in the manager's own connection, so it starts no repairs.
#
# It also has to delete excess replicas when a suspected server comes back.
# Your method returns a plan that consists of these two kinds of step:

# %% claim
assert outcomes[0][0] > 0
assert outcomes[1][0] == 0
assert outcomes[1][2] > 0
assert outcomes[2] == (0, 0, 0)
assert outcomes[3][2] > 20

# %% run
show_source(Clone, Delete)

# %% [markdown]
# ### Exercise 20.4: plan repairs

# %% exercise=20.4
@exercise("20.4", into=ReplicationManager)      # about 15 lines
def plan_repairs(self) -> list[Clone | Delete]:
    """Return the clones and deletions to start now. Called every 50 ms.

    A replica is live if it is in `self.locations` and its server is not
    suspected. A clone in flight is not a replica yet.

    - If more than a third of the servers are suspected, return an empty plan.
    - Clone chunks with fewer than `self.replication_factor` live replicas,
      from any live replica to any unsuspected server that has none. Skip a
      chunk that has no such source or target.
    - Allow one clone in flight per chunk, and `self.max_clones` in total.
      Start as many as that allows, for chunks with the fewest live replicas
      first. Break ties as you like. Clones may share a source or a target.
    - If a chunk has more than `self.replication_factor` live replicas, delete
      some or all of the excess, whichever clones are in flight. Delete only
      live replicas.

    `self.servers` lists all chunkservers, and `self.suspected` is a set of
    them. `self.locations` maps each chunk to the set of servers that have
    reported a replica. `self.clones` maps a chunk to its `Clone` in flight.
    Do not modify these: the given code updates them and carries out the plan.
    """
    # STUB: which chunks need a clone, and which have too many replicas?
    # BEGIN SOLUTION
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {chunk: sorted(holders - self.suspected)
            for chunk, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda chunk: len(live[chunk])):
        sources = live[chunk]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor:]]
        if (slots > 0 and chunk not in self.clones
                and 0 < len(sources) < self.replication_factor):
            targets = sorted(set(self.servers) - self.suspected - {*sources})
            if targets:
                plan.append(Clone(chunk, self.random.choice(sources),
                                  self.random.choice(targets)))
                slots -= 1
    return plan
    # END SOLUTION

# %% check=20.4
check("20.4")

# %% hints=20.4
# - After the test for too many suspects, compute each chunk's live replicas. Every other decision depends on those.
# - There are `self.max_clones - len(self.clones)` free slots. Go through the chunks in order of their number of live replicas, and use a slot only when you add a `Clone`. Do not leave the loop when the slots run out: the chunks with excess replicas come last.
# - Let `sources = sorted(self.locations[chunk] - self.suspected)`. Delete `sources[self.replication_factor:]`. Clone if a slot is free, `chunk not in self.clones`, `0 < len(sources) < self.replication_factor`, and some server is neither suspected nor in `sources`.

# %% [markdown]
# Here are the same two incidents with your manager.

# %% run
outcomes = [measure(ReplicationManager, incident)
            for incident in (three_failures, partition)]

# %% [markdown]
# A correct manager loses no data, causes no late replies from running servers, and waits out the partition.
# Reads that go to a crashed server get no reply at all, and are not counted as late.
# The price of throttling is a longer repair, during which another failure is more dangerous.

# %% claim solved
assert [(lost, late) for lost, _, late in outcomes] == [(0, 0), (0, 0)]
assert outcomes[1][1] <= 2
crashes = simulate(ReplicationManager, storage_cluster("ReplicationManager", reader=True),
                   script=three_failures, until_ms=7_000, delay_ms=(1, 5))
reads, replies = (sum(event.node == "c1" for event in crashes.trace.of_kind(kind)) for kind in ("send", "deliver"))
assert replies < 0.8 * reads

# %% [markdown]
# ## 2. On real processes
# **Chaos engineering** tests a claim about resilience by injecting a fault into a running system and watching whether it returns to its steady state.
# Our claim is that every chunk returns to three replicas without any help.
# The next cell starts a manager and five chunkservers as real processes, kills s1 with SIGKILL, and then only watches.

# %% cluster recorded=re_replication
cluster = start_cluster(ReplicationManager,
                        storage_cluster("ReplicationManager", servers=5),
                        delay_ms=(1, 5), recorded="re_replication")
await cluster.until(lambda: sum(
    map(len, cluster.observe("m").get("locations", {}).values())
) >= 3 * 60, timeout_s=60)  # the manager has heard of every replica
killed_ms = cluster.now_ms
cluster.crash("s1")
degraded = sum(count < 3 for count in replica_counts(cluster, servers=5))
await cluster.until(lambda: min(replica_counts(cluster, servers=5)) >= 3,
                    timeout_s=60)
repair_s = (cluster.now_ms - killed_ms) / 1_000
counts = replica_counts(cluster, servers=5)
cluster.close()
print(f"{degraded} chunks lost a replica. After {repair_s:.1f} s, every chunk "
      f"has at least {min(counts)} again.")

# %% [markdown]
# To inject faults yourself, copy the `start_cluster` call to a new cell, import `panel` from `labkit`, and end the cell with `panel(cluster)`.
# If you kill two of the five servers, the manager waits: it cannot tell this from a partition, and in production it would page someone.

# %% claim solved
assert degraded > 0
assert min(counts) >= 3

# %% [markdown]
# ## 3. Adaptive timeouts
# In lab 09, a Raft node started an election after 150 to 300 ms without a heartbeat.
# That assumes a round-trip time (RTT) far below 150 ms.
# `FixedTimeoutRaft` is a given implementation of the election alone, without the log.

# %% predict
predict("20.5", "Messages now take 150 to 250 ms each way. What happens with "
                "the fixed timeout?", key="slow_links",
        options={"slow": "a leader is elected, but slowly",
                 "none": "no leader is elected",
                 "two": "one term has two leaders"})

# %% run
run = simulate(FixedTimeoutRaft, 3, until_ms=0, delay_ms=(150, 250))
leader, _ = wait_for_leader(run, limit_ms=20_000, step_ms=100)
reveal("slow_links", "two" if run.violation else "slow" if leader else "none",
       f"The nodes started {election_count(run)} elections in 20 s.")

# %% [markdown]
# Every candidate times out before its votes arrive.
# Raft stays safe, because its safety does not depend on timing, but it is unavailable.
# A fixed timeout of several seconds would cure this, and make every failover slow when the network is fast.
#
# An **adaptive timeout** follows the measured RTT instead.
# Raft followers measure no RTTs, so our nodes also ping a peer every 100 ms.
# A lost ping produces no sample.
# The estimate must be robust: if one delayed packet raised the timeout to 5 s, a leader crash at that moment would cause a long outage.

# %% claim
assert (MIN_TIMEOUT_MS, MAX_TIMEOUT_MS) == (150, 5_000)
assert leader is None
assert run.violation is None
assert election_count(run) > 200

# %% run
show_source(FixedTimeoutRaft.restart_election_timer)

# %% [markdown]
# ### Exercise 20.5: adapt the election timeout
# `MIN_TIMEOUT_MS` is 150, and `MAX_TIMEOUT_MS` is 5,000.

# %% exercise=20.5
@exercise("20.5", into=AdaptiveRaft)            # about 3 lines
def election_timeout_ms(self) -> float:
    """Return the lower end of the range for the next election timeout.

    - Return ten times the typical RTT, but at least `MIN_TIMEOUT_MS` and at
      most `MAX_TIMEOUT_MS`. Without any samples, return `MIN_TIMEOUT_MS`.
    - Choose your own estimate of the typical RTT, based only on `self.rtts`.
      It must lie between the smallest and the largest sample.
    - With five or more samples, a single outlier must not move it: it must lie
      between the second smallest and the second largest sample.

    `self.rtts` lists the latest RTTs in ms, oldest first, and has at most ten
    entries. Do not modify it. The given code randomizes the timer.
    """
    # STUB: which statistic ignores an outlier?
    # BEGIN SOLUTION
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return min(MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * median(self.rtts)))
    # END SOLUTION

# %% check=20.5
check("20.5")

# %% hints=20.5
# - The latest sample, the maximum and the mean all follow a single slow packet. Which statistic from part a does not?
# - Use the median, or drop the smallest and the largest sample before you average. Handle the empty list first, and apply both limits after multiplying by ten.
# - If there are samples, return `min(MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * median(self.rtts)))`.

# %% [markdown]
# The next cell crashes the leader on three networks, and shows the median failover time of five runs.

# %% run
failover = {}
for delay_ms in ((1, 5), (20, 30), (150, 250)):
    for node in (FixedTimeoutRaft, AdaptiveRaft):
        runs = [simulate(node, 3, seed=seed, until_ms=0, delay_ms=delay_ms)
                for seed in range(5)]
        time_ms = median(failover_ms(run, limit_ms=12_000) for run in runs)
        failover[delay_ms[0], node] = time_ms
        print(f"delay {delay_ms!s:11}{node.__name__:18}"
              + (f"{time_ms:5.0f} ms" if time_ms < 12_000 else "no leader"))

# %% [markdown]
# On the fast network, the two are identical, and on the slow one only the adaptive timeout works.
# In between, it is slower than the fixed timeout: a margin of ten RTTs is insurance against jitter that this network does not have.
#
# Changing this timeout cannot break Raft's safety, but it can break lab 10's leader leases.
# A lease relies on the followers' promise not to vote for a known minimum time, so that minimum must stay fixed.

# %% claim solved
assert failover[1, FixedTimeoutRaft] == failover[1, AdaptiveRaft]
assert failover[20, FixedTimeoutRaft] < failover[20, AdaptiveRaft]
assert failover[150, AdaptiveRaft] < failover[150, FixedTimeoutRaft] == 12_000

# %% [markdown]
# ## 4. Retries under overload
# A retry is the simplest form of self-healing.
# In this queueing model, a server can handle 100 requests per second and receives 70.
# Clients time out after one second, and retry up to three times.
# The server cannot tell that a client has given up, so it works through its whole queue.
#
# From second 20 to second 30, the server runs at half speed.
# We measure **goodput**: the requests that are answered in time, as opposed to throughput, which includes useless replies.

# %% predict
predict("20.6", "A minute after the slowdown has ended, how many attempts "
                "per second reach the server?", key="storm_load",
        options={"normal": "about 70", "capacity": "about 100",
                 "high": "about 300", "unbounded": "over 1,000"})

# %% chart
storm = simulate_retries(AlwaysRetry(), RetryScenario(utilization=0.7))
display(plots.storm_chart(storm, "Up to three retries per request"))
offered = fmean(storm.attempts[second] for second in range(85, 95))
reveal("storm_load", "normal" if offered < 85 else "capacity" if offered < 200
       else "high" if offered < 1_000 else "unbounded")

# %% [markdown]
# Once the queue is more than a second long, every attempt times out, and every request is sent four times.
# This **retry storm** raises the offered load, the rate of all attempts, to about 4 × 70 = 280 per second, so the queue keeps growing even at full speed.
#
# The result is a **metastable failure**: a temporary trigger pushes the system into a bad state, and a feedback loop keeps it there after the trigger is gone.
# The server and its users are the same as before, but the system does not return to its healthy state by itself.

# %% claim
assert storm.goodput(0, 20) == 1
assert storm.goodput(30, 100) == 0
assert 260 < offered < 340
assert 260 < fmean(storm.attempts[s] for s in range(40, 100)) < 300

# %% [markdown]
# ### Break it, and try to recover
# You are on call, and at second 60 you can do one thing.
# You can wait, turn off retries, or add a second server, so that each attempt goes to one of the two at random.

# %% predict
predict("20.6", "Which action gives the best goodput in the next 20 s?",
        key="remedy", options=["wait", "turn off retries", "add a server"])

# %% run
actions = {"wait": RetryScenario(seconds=360),
           "turn off retries": RetryScenario(seconds=360, retries_off_at=60),
           "add a server": RetryScenario(seconds=360, second_server_at=60)}
recovery = {}
print(f"{'goodput in seconds':20}   60-80 160-180 340-360")
for action, scenario in actions.items():
    result = simulate_retries(AlwaysRetry(), scenario)
    recovery[action] = [result.goodput(s, s + 20) for s in (60, 160, 340)]
    print(f"{action:20}" + "".join(f"{x:8.0%}" for x in recovery[action]))
reveal("remedy", max(recovery, key=lambda action: recovery[action][0]))

# %% [markdown]
# Waiting never helps.
# Turning off retries breaks the feedback loop, but the server needs minutes to work through the attempts that are already queued.
# The new server helps at once, because its queue is empty: a request now fails only if all four attempts go to the old server, which happens one time in 16.

# %% claim
assert recovery["wait"] == [0, 0, 0]
assert recovery["turn off retries"] == [0, 0, 1]
assert 0.9 < recovery["add a server"][0] < 0.97

# %% [markdown]
# ## 5. Retry budgets
# It is better not to enter the bad state at all.
# Exponential backoff is not enough here: it delays the retries, but each request is still sent four times.
# A **retry budget** limits their number.
#
# The budget in exercise 15.8 allows retries for a tenth of all first attempts, and is given here as `FirstAttemptBudget`.
# It still adds 10% to the load of a server that is failing.
# A better client would retry freely while timeouts are rare, and add no load at all during a long outage.
# It cannot see the server's queue: it knows only which of its own attempts succeeded and which timed out.
#
# ### Exercise 20.6: design a retry budget
# You get the properties, and you choose the mechanism and its constants.
# A generous budget masks more packet loss, and a strict one adds less load to a struggling server.

# %% exercise=20.6
@exercise("20.6", into=RetryBudget)             # about 1 line
def on_success(self) -> None:
    """Record that an attempt was answered in time.

    The requirements for both methods are in `allow_retry`.
    """
    # STUB: what does a success say about the server?
    # BEGIN SOLUTION
    self.tokens = min(MAX_TOKENS, self.tokens + 0.1)
    # END SOLUTION

@exercise("20.6", into=RetryBudget)             # about 4 lines
def allow_retry(self) -> bool:
    """Return True to retry an attempt that has timed out.

    - Bounded load: there are at most 10 retries without a success in between.
      In total, there are at most 10, plus one for every 5 successes so far.
    - Quiet outages: after a refusal, there is no retry until an attempt
      succeeds. The number of refusals does not affect later decisions.
    - Readiness: a new client can retry at least 5 times in a row. While fewer
      than 5 retries are available, every 20 successes restore at least one,
      even if there are timeouts between them.
    - Recovery: in the storm above, goodput returns to 95% within 20 s of the
      end of the slowdown. At 85% utilization, at most 30% more requests fail
      than without retries.
    - If a healthy server loses 1% of the attempts, almost no request fails.

    Keep your state in any attributes. One exists already: `self.tokens`, which
    starts at `MAX_TOKENS` (10). The given code never reads it. Do not add an
    `__init__`: read a new attribute with `getattr(self, "successes", 0)`.
    """
    # STUB: is this timeout an accident, or part of an outage?
    # BEGIN SOLUTION
    if self.tokens < 1:
        return False
    self.tokens -= 1
    return True
    # END SOLUTION

# %% check=20.6
check("20.6")

# %% hints=20.6
# - What must a client remember to keep its retries in proportion to its successes? What should a healthy week entitle it to?
# - Use a token bucket: successes put tokens in, and retries take them out. The size of the bucket limits a burst, and the refill rate limits the long-run load.
# - On a success, add between a twentieth and a fifth of a token, without exceeding `MAX_TOKENS`. Allow a retry if there is a whole token, and remove that token. Change nothing when you refuse.

# %% [markdown]
# The chart shows the same slowdown with your budget.
# The table below it gives the percentage of the requests in those 100 s that fail, for four policies under four conditions: the slowdown at 70% and at 85% utilization, and two rates of packet loss without a slowdown.

# %% chart
conditions = {"slow, 70%": RetryScenario(0.7),
              "slow, 85%": RetryScenario(0.85),
              "1% loss": RetryScenario(0.7, slowdown=False, loss=0.01),
              "20% loss": RetryScenario(0.7, slowdown=False, loss=0.2)}
with your_code():
    display(plots.storm_chart(simulate_retries(RetryBudget(), RetryScenario()),
                              "Your retry budget"))
    failed = {}
    print(" " * 19 + "".join(f"{name:>11}" for name in conditions))
    for policy in (AlwaysRetry, NeverRetry, FirstAttemptBudget, RetryBudget):
        failed[policy] = [1 - simulate_retries(policy(), one).goodput(0, 100)
                          for one in conditions.values()]
        print(f"{policy.__name__:19}"
              + "".join(f"{x:11.1%}" for x in failed[policy]))

# %% [markdown]
# Under overload, your budget behaves almost like a client that never retries, and under light packet loss like one that always does.
# The first-attempt budget is much worse at 85% utilization, where its extra 10% takes more than half of the spare capacity that drains the queue.
# In this run, it has not recovered by the end. With most other seeds it has, but still fails about twice as many requests.
#
# The last column shows the price.
# With heavy loss and a healthy server, unlimited retries would have been right, but a client cannot tell this kind of timeout from overload.

# %% claim solved
assert failed[RetryBudget][1] < 1.1 * failed[NeverRetry][1]
assert failed[RetryBudget][2] == failed[AlwaysRetry][2]
assert simulate_retries(FirstAttemptBudget(), RetryScenario(0.85)).goodput(90, 100) < 0.1
assert failed[FirstAttemptBudget][1] > 1.5 * failed[RetryBudget][1]
assert failed[RetryBudget][3] > failed[AlwaysRetry][3] + 0.05

# %% [markdown]
# ## 6. A month of faults
# Each controller has a cost, so we judge all three (`REMEDIATION`) over a scripted month of incidents.
# Every incident is a short simulation of one subsystem, run with your controller and with the static baseline, using the same seed and the same faults.
# Its cost is the length of a total outage that would fail as many requests.
# We assume that a lost chunk is unavailable for an hour, until it has been restored from a backup.
#
# Two of the baseline's failures never end by themselves, so their costs are only lower bounds.
# We stop simulating a retry storm after 100 s, and a cluster without a leader after 30 s.
# In production, each would last until an engineer intervened.

# %% run
with your_code():
    program = LocalProgram(globals())  # the code in this notebook
    costs = run_month(program, controllers=REMEDIATION)
    plots.print_costs(costs, by="incident")

# %% [markdown]
# The controllers are slightly worse in two incidents, the packet loss and the leader crash, and much better in the others.
# That is the standard that check 20.H applies: each controller must do better over the month, and no day may be worse by more than 8.6 s, a tenth of a day's error budget for an SLO of 99.9%.
# The check also runs your manager under random schedules, crashes and a partition.

# %% claim solved
assert [cost.day for cost in costs if cost.controlled_s > cost.static_s] == [7, 28]
assert all(cost.controlled_s < cost.static_s / 2 for cost in costs if cost.day not in (7, 28))

# %% check=20.H
check("20.H")

# %% [markdown]
# ## 7. Summary
# Remediation uses the same resources as the work that it protects, and it acts on evidence that may be wrong.
# Every controller therefore needs a limit.
#
# | controller | how it can do harm | its limit |
# |---|---|---|
# | re-replication | Clones delay clients, and false suspicions trigger needless ones. | Throttle clones, and wait during mass suspicion. |
# | adaptive timeout | An outlier delays failover. | Use a robust estimate, with a floor and a cap. |
# | retries | A retry storm sustains an overload. | Pay for retries with successes. |

# %% [markdown]
# ### Questions
# 1. A rack with 40% of the servers really loses power. What does your manager do, and what should happen next?
# 2. Why does the manager not delete a suspected server's replica as soon as it starts the replacement clone?
# 3. A request passes through three layers of services, and each retries three times. How many attempts can reach the database below them? How many if each layer has your budget?
# 4. What could the server do to end the retry storm by itself?
#
# <details><summary>Answers</summary>
#
# 1. It waits indefinitely, while some chunks have only one live replica or none. Waiting is a bet that the fault is temporary, so the manager should page an engineer, or resume at a low rate after a delay.
# 2. The suspicion may be false, and the clone may fail. If the source then crashes, the deleted replica could have been the last good one.
# 3. Up to 4 × 4 × 4 = 64. With budgets, a total failure earns no tokens, so after a few initial retries there is one attempt per request.
# 4. Bound its queue and reject the excess (load shedding), or discard attempts whose deadline has passed without serving them. Both stop it from spending all its capacity on replies that nobody is waiting for.
#
# </details>

# %% [markdown]
# ### In production
# - GFS re-replicates chunks that have lost the most replicas first, and limits the number of active clones both per cluster and per chunkserver (Ghemawat et al. 2003, section 4.3).
# - In April 2011, a network change isolated many Amazon EBS storage nodes. When they were reconnected, they all searched for space for new replicas, and this "re-mirroring storm" left many volumes stuck (AWS's summary of the event).
# - Kubernetes slows down or stops evicting pods if at least 55% of a zone's nodes are unhealthy (the default of `--unhealthy-zone-threshold`).
# - etcd's tuning guide asks for an election timeout of at least ten RTTs. It is a static setting there.
# - gRPC's retry throttling is a token bucket that successes refill. Unlike yours, it charges for every retryable failure, and stops retrying when it is half empty.
# - Huang et al. (2022) studied 22 metastable failures at 11 organizations, and attribute at least 4 of 15 major AWS outages in a decade to such failures.

# %% [markdown]
# ### Going further
# - 15 min: find the highest utilization at which `AlwaysRetry` recovers from the slowdown by itself.
# - 1 h: write a subclass of `ReplicationManager` whose `on_start` sets another `self.max_clones`, and plot late reads against repair time. Does a limit per chunkserver give a better trade-off?
#
# ### Reading
# - Huang et al., *Metastable Failures in the Wild* (2022), for triggers and the feedback loops that sustain a failure.
# - Ongaro & Ousterhout, *In Search of an Understandable Consensus Algorithm* (2014), section 5.6, on timing and availability.
# - *Principles of Chaos Engineering* (one page).
