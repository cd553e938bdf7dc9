# %% part=overload

# %% [markdown]
# # Lab 15c: Autoscaling, retry budgets and circuit breakers
# > The server pauses for half a second. For how long is the shop down?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: timeouts and retries |
# | You will be able to | scale a service without flapping; explain a metastable failure and prevent it with a retry budget; route around a failing replica with a circuit breaker |
# | Read first | nothing; afterwards, Bronson et al. 2021, *Metastable Failures in Distributed Systems* |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution
from labkit import hand_in
from given_c_overload import *

# %% [markdown]
# ## 1. Autoscaling
# The ticket shop's load triples whenever a popular show goes on sale.
# **Autoscaling** adjusts the desired replica count to the load: it is one more control loop, whose output is the input of the controller from part a.
#
# Each replica should handle about 100 requests per second.
# Every 15 seconds, our first autoscaler divides the total load by 100 and rounds up.
# We run it on half an hour of generated load.

# %% run
from itertools import pairwise

import demos
import plots

def changes(counts):
    return sum(before != after for before, after in pairwise(counts))

loads = demos.ticket_sale()
naive = demos.autoscale(NaiveAutoscaler, loads)
print(f"The replica count changed {changes(naive)} times in half an hour.")
plots.scaling(loads, {"naive autoscaler": naive})

# %% [markdown]
# The load has only four real changes, but noise keeps pushing it across the boundary between two replica counts.
# The replica count keeps going up and down, which is called **flapping**.
# Flapping is costly, because a new replica needs time to start and to fill its caches.
# The autoscaler also gives up most of its replicas between the two peaks, just before it needs them again.
#
# Kubernetes' Horizontal Pod Autoscaler has two remedies.
# It ignores deviations within a *tolerance*, and it scales down only when the load has been low for a whole **stabilization window**.
#
# ### Exercise 15.7: scale without flapping

# %% claim
assert changes(naive) > 40
assert min(naive[46:56]) < 12 / 2

# %% exercise=15.7
@exercise("15.7", into=Autoscaler)              # about 13 lines
def desired_replicas(self, loads: tuple[int | None, ...]) -> int:
    """Return the replica count for the latest metrics.

    `loads` has one entry for each of the `self.replicas` current replicas (at
    first there are none): its requests per second, or None if it did not
    report. Calls come at irregular intervals.

    First compute a *recommendation*:
    - Start with the fewest replicas that can carry the total reported load at
      `self.target_load` each.
    - Use `self.replicas` instead if the total differs from
      `self.replicas * self.target_load` by at most TOLERANCE (0.1) times that
      product.
    - If any load is None, do not recommend fewer than `self.replicas`.
    - Finally, clamp it between `self.min_replicas` and `self.max_replicas`.

    Return the highest recommendation of the last STABILIZATION_WINDOW_MS
    (five minutes), including this one. The time is `self.now_ms`. The list
    `self.history` is yours, and starts out empty. The caller updates
    `self.replicas`.
    """
    # STUB: recommend, then stabilize
    # BEGIN SOLUTION
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [(time_ms, earlier) for time_ms, earlier in self.history
                    if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)
    # END SOLUTION

# %% check=15.7
check("15.7")

# %% hints=15.7
# - One rule covers both directions: the maximum over a window rises at once, and falls only when the last high value has left the window.
# - Keep (time, recommendation) pairs in `self.history`. Store the recommendation, not the value that you return, or the count can never fall.
# - Use `math.ceil(total / self.target_load)`. To avoid dividing by zero replicas, test the tolerance as `abs(total - capacity) <= TOLERANCE * capacity`.

# %% [markdown]
# Here is the same half hour with your autoscaler.

# %% run
yours = demos.autoscale(Autoscaler, loads)
print(f"Changes: {changes(yours)} instead of {changes(naive)}.")
print(f"Replica-minutes: {sum(yours) // 4} instead of {sum(naive) // 4}.")
plots.scaling(loads, {"your autoscaler": yours})

# %% [markdown]
# The count rises at once, holds through the dip, and falls five minutes after the second peak.
# The price of that stability is idle capacity.

# %% claim solved
assert changes(yours) <= 4
assert sum(yours) > sum(naive)
assert min(yours[30:88]) >= 12
assert yours[91] <= 5

# %% [markdown]
# ## 2. Retries under overload
# Autoscaling takes minutes, but overload can develop in less than a second.
# Consider one server that can handle 100 requests per second and receives 80, one every `ARRIVAL_MS` (12.5 ms).
# The client waits `TIMEOUT_MS` (200 ms) for a response, and tries each request at most `MAX_ATTEMPTS` (3) times.
# We measure **goodput**: the number of requests per second that are answered before the client times out.
#
# After two seconds, the server pauses for half a second, as it might for garbage collection.

# %% predict
predict("15.8", "How long after the pause is goodput back to normal?",
        key="storm_recovery",
        options={"second": "within a second", "later": "after a few seconds",
                 "never": "never"})

# %% run
storm = demos.paused_server(RetryingClient)
after = [count for time_s, count in demos.goodput(storm) if time_s >= 3]
outcome = "second" if after[1] > 75 else "later" if any(after) else "never"
display(reveal("storm_recovery", outcome))
plots.goodputs({"three attempts": storm}, (2, 2.5, "pause"))

# %% [markdown]
# (The chart counts each request in the half second in which it was first sent.)
# The pause leaves a queue that takes longer than 200 ms to get through, so every attempt times out and is retried.
# The server now receives 240 attempts per second, and the queue keeps growing.
# It works at full throughput, but only on attempts that the client has given up on.
#
# This **retry storm** is an example of a **metastable failure**: a temporary *trigger* pushes the system into a bad state, and a *sustaining effect* keeps it there after the trigger is gone.
# The same load was harmless before the pause.
#
# A limit per request still lets retries multiply the load.
# A **retry budget** limits them to a fraction of *all* requests, here a tenth.
# The load then stays near 88 attempts per second, so the queue drains.

# %% claim
assert outcome == "never"
assert demos.goodput(storm)[1][1] == 80
sent = [e for e in storm.trace.of_kind("send") if 8e6 <= e.time_us < 9e6]
assert sum(e.node == "client" for e in sent) == 240
assert sum(e.node == "server" for e in sent) == 100

# %% run
show_source(RetryingClient.on_timer)

# %% [markdown]
# ### Exercise 15.8: enforce a retry budget
# You get the requirements, and the algorithm and its state are up to you.

# %% exercise=15.8
@exercise("15.8", into=BudgetedClient)          # about 1 line
def init_budget(self) -> None:
    """Set up the attributes that your budget needs. Called once, at start."""
    # STUB: the initial allowance
    # BEGIN SOLUTION
    self.tokens = RETRY_ALLOWANCE
    # END SOLUTION

@exercise("15.8", into=BudgetedClient)          # about 1 line
def on_request(self) -> None:
    """Account for a new request. Called for first attempts only."""
    # STUB: a request earns part of a retry
    # BEGIN SOLUTION
    self.tokens = min(self.tokens + RETRY_RATIO, RETRY_ALLOWANCE)
    # END SOLUTION

@exercise("15.8", into=BudgetedClient)          # about 4 lines
def may_retry(self) -> bool:
    """Return whether to retry an attempt. If you return True, it is retried.

    - Counting this retry, the last RETRY_WINDOW_MS (10 s) must contain at most
      RETRY_ALLOWANCE (10) retries, plus RETRY_RATIO (0.1) retries for each
      first attempt in that time.
    - A new client must allow its first 5 retries.
    - After a whole window of requests without failures, allow every retry for
      as long as only every 20th request needs one, whatever happened before.

    The time is `self.now_ms`, if you need it.
    """
    # STUB: is there budget left?
    # BEGIN SOLUTION
    if self.tokens < 1:
        return False
    self.tokens -= 1
    return True
    # END SOLUTION

# %% check=15.8
check("15.8")

# %% hints=15.8
# - Think of an account: each request pays in a tenth of a retry, and each retry withdraws a whole one. What would the balance be after a day without failures?
# - That is a *token bucket*, and it needs a cap, so that old requests cannot pay for a storm today. Alternatively, keep the times of recent requests and retries, and count those in the window.
# - Start with `self.tokens = RETRY_ALLOWANCE`, and add `RETRY_RATIO` per request, up to `RETRY_ALLOWANCE`. Allow a retry if there is a whole token, and subtract it only then.

# %% [markdown]
# We repeat the pause with your budget.

# %% run
budgeted = demos.paused_server(BudgetedClient)
plots.goodputs({"three attempts": storm, "your budget": budgeted},
               (2, 2.5, "pause"))

# %% [markdown]
# Goodput returns after a few seconds.
# That is still much longer than the pause, because only the server's small spare capacity drains the queue.
#
# How large must the trigger be?
# The next chart varies the length of the pause, and counts the requests that fail in the following nine seconds.

# %% claim solved
assert all(count == 80 for time_s, count in demos.goodput(budgeted) if time_s >= 7)
assert dict(demos.goodput(budgeted))[3.5] == 0

# %% chart
from labkit.figures import sweep

clients = {"three attempts": RetryingClient, "your budget": BudgetedClient}
rows = [{"client": name, "pause (ms)": pause_ms, "failed requests":
         len(demos.failed_requests(demos.paused_server(client, pause_ms)))}
        for name, client in clients.items()
        for pause_ms in (100, 200, 300, 400, 500, 700)]
sweep(rows, "pause (ms)", "failed requests", by="client",
      title="Requests that fail within nine seconds of a pause")

# %% [markdown]
# Without a budget, there is a cliff: a pause of 100 ms costs nothing, and one of 200 ms starts a storm that never ends.
# Its line levels off only because we stop counting after nine seconds.
# A test with only short pauses would never reveal it.
# With a budget, the damage grows with the length of the pause.

# %% claim solved
failed = [row["failed requests"] for row in rows]
assert failed[0] == 0
assert demos.goodput(demos.paused_server(RetryingClient, 200))[-1][1] == 0
class Shedding(QueueingServer):  # the experiment under "Going further"
    def on_message(self, source, message):
        if len(self._queue) < 15:
            super().on_message(source, message)
shed = demos.goodput(demos.paused_server(RetryingClient, server=Shedding))
assert shed[-1][1] >= 0.9 * shed[0][1] > 0
assert min(failed[2:6]) > 680
assert failed[8] < failed[9] < failed[10] < failed[11] < 680

# %% [markdown]
# ## 3. Circuit breakers
# A replica can pass its probes and still fail its requests, and the orchestrator takes a while to notice even a crash.
# A load balancer sees each failed request as soon as it returns an error or times out.
# With **outlier detection**, it ejects a replica that keeps failing, and sends the traffic to the others.
#
# The load balancer keeps a **circuit breaker** for each replica, with three states:
#
# | state | requests | next state |
# |---|---|---|
# | closed (in service) | its normal share | open, after several failures in a row |
# | open (ejected) | none | half-open, when the ejection period ends |
# | half-open (still ejected) | a single trial request | closed if the trial succeeds, otherwise open |
#
# Here, a breaker opens after `CONSECUTIVE_FAILURES` (5) failures, and the first ejection lasts `BASE_EJECTION_MS` (1 s).
# At most `MAX_EJECTION_PERCENT` (50) percent of the replicas may be ejected at once.

# %% claim
assert (CONSECUTIVE_FAILURES, BASE_EJECTION_MS, MAX_EJECTION_PERCENT) == (5, 1_000, 50)
assert (ARRIVAL_MS, TIMEOUT_MS, MAX_ATTEMPTS) == (12.5, 200, 3)

# %% run
show_source(Breaker, RoundRobinBalancer.on_timer)

# %% [markdown]
# ### Exercise 15.9: eject failing replicas

# %% exercise=15.9
@exercise("15.9", into=EjectingBalancer)        # about 10 lines
def pick_replica(self) -> str:
    """Return the replica for the next request.

    - Use all replicas that are in service, in turn or at random.
    - Send nothing to an ejected replica until its ejection period has ended.
    - Then send it a single trial request, at once or when its turn comes, and
      nothing more until the result of the trial is known.

    `self.replicas` is a tuple of names, and `self.breakers` maps each name to
    a `Breaker` for you to use. `self.request_count` counts the requests,
    `self.random` is a random number generator, and the time is `self.now_ms`.
    """
    # STUB: is a trial due?
    # BEGIN SOLUTION
    in_service = []
    for replica, breaker in self.breakers.items():
        if breaker.ejected_until_ms is None:
            in_service.append(replica)
        elif (self.now_ms >= breaker.ejected_until_ms
              and not breaker.trial_in_flight):
            breaker.trial_in_flight = True
            return replica
    return in_service[self.request_count % len(in_service)]
    # END SOLUTION

@exercise("15.9", into=EjectingBalancer)        # about 16 lines
def on_response(self, replica: str, ok: bool) -> None:
    """Record the result of a request. A timeout counts as a failure.

    - When a replica in service fails, eject it if it has now failed at least
      CONSECUTIVE_FAILURES times in a row, unless more than
      MAX_EJECTION_PERCENT of all replicas would then be ejected.
    - Its nth ejection lasts n * BASE_EJECTION_MS from now. It counts as
      ejected until a trial succeeds.
    - A failed trial starts the next ejection. A successful trial returns the
      replica to service, with no failures and no ejections on its record.
    - Ignore other results from an ejected replica. They belong to earlier
      requests, and all arrive before the ejection period ends.
    """
    # STUB: closed, open or half-open?
    # BEGIN SOLUTION
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None
                  for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False
    # END SOLUTION

# %% check=15.9
check("15.9")

# %% hints=15.9
# - Handle the three states separately. A breaker is closed if `ejected_until_ms` is None. Otherwise, `trial_in_flight` tells you whether a response is the result of the trial.
# - Set `trial_in_flight` in `pick_replica`, and clear it in `on_response`. A failed trial needs no test of the limit, because the replica already counts as ejected.
# - Any success that you do not ignore can install a fresh `Breaker()`. There is room for another ejection if `100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)`.

# %% [markdown]
# In the next run, one of four replicas is down from second 1 to second 6.
# Failed requests are not retried.

# %% run
def r2_crashes(run):
    run.at(1_000, run.crash, "r2").at(6_000, run.restart, "r2")

runs = {"round robin": demos.four_replicas(RoundRobinBalancer, r2_crashes),
        "your balancer": demos.four_replicas(EjectingBalancer, r2_crashes)}
for name, run in runs.items():
    print(f"{name}: {len(demos.failed_requests(run))} failed requests")
plots.goodputs(runs, (1, 6, "r2 is down"))

# %% [markdown]
# Round robin loses a quarter of the requests for as long as r2 is down.
# Your balancer loses a few while it detects the failure, and then one for each trial.
#
# ## 4. Recovery from overload
# The next check pauses the server of section 2, and expects 95% of the requests to succeed again within 8 seconds.
# It also crashes and restarts a replica behind your load balancer.

# %% claim solved
assert [len(demos.failed_requests(run)) < 15 for run in runs.values()] == [False, True]
assert dict(demos.goodput(runs["round robin"]))[3] == 60

# %% check=15.L
check("15.L")

# %% [markdown]
# ## 5. Break it
# How generous can a limit on retries be?
# The next client retries a fixed share of its timeouts, still with at most three attempts per request.

# %% predict
predict("15.L", "What is the largest of these shares with which goodput "
                "recovers from the pause?", key="largest_retry_share",
        options={"2": "1/2", "4": "1/4", "8": "1/8", "none": "none of them"})

# %% run
class GenerousClient(RetryingClient):
    def init_budget(self):
        self.timeouts = 0

    def may_retry(self):
        self.timeouts += 1
        return self.timeouts % self.one_in == 0

final = {}
for n in (2, 4, 8):
    GenerousClient.one_in = n
    _, final[n] = demos.goodput(demos.paused_server(GenerousClient))[-1]
    print(f"1/{n} retried: goodput ends at {final[n]} requests per second")
reveal("largest_retry_share",
       str(min((n for n in final if final[n] > 75), default="none")))

# %% [markdown]
# Even a quarter is too much: 80 first, 20 second and 5 third attempts per second exceed the capacity of 100.
# The system recovers only if first attempts and retries *together* stay below the server's capacity.

# %% claim
assert final == {2: 0, 4: 0, 8: 80}

# %% [markdown]
# ## 6. Summary
# Autoscaling, retries and ejection all react to trouble, and each can make it worse.
# Each therefore needs a limit: a stabilization window, a retry budget, and a maximum number of ejections.
#
# ### Questions
# 1. Would exponential backoff between the three attempts end the retry storm?
# 2. What could the *server* do about the storm?
# 3. All four replicas are overloaded and time out. What would happen without `MAX_EJECTION_PERCENT`?
# 4. Why is a missing metric a reason not to scale down?
#
# <details><summary>Answers</summary>
#
# 1. No. New requests keep arriving at the same rate, and each still makes three attempts, only later. Backoff lowers the load when a fixed set of clients each wait for their own request, and it can keep a short trigger from starting the storm.
# 2. It could shed load: limit the length of its queue, or drop requests whose deadline has passed. Serving the newest request first also works, because that client is still waiting.
# 3. Each ejection would move more load to the remaining replicas, until all were ejected and no request could be served.
# 4. A replica that is too busy to report looks like one without load. Scaling down would then add to the overload.
#
# </details>

# %% [markdown]
# ### In production
# - By default, the Horizontal Pod Autoscaler has a tolerance of 10% and a stabilization window of five minutes for scaling down (Kubernetes documentation, "Horizontal Pod Autoscaling").
# - Finagle's default budget allows retries for 20% of requests, plus ten per second. It is a token bucket whose credits expire after ten seconds (Finagle blog, "Retry Budgets", 2016).
# - By default, Envoy ejects a host after five consecutive errors, for 30 s times the number of its ejections, and ejects at most 10% of the hosts (Envoy documentation, "Outlier detection"). The single trial request in this notebook comes from the circuit breaker pattern.
#
# ### Going further
# - 15 min: write `Shedding`, a subclass of `QueueingServer` whose `on_message` drops a request when 15 are already in `self._queue`. Run `demos.paused_server(RetryingClient, server=Shedding)`, and pass the result to `demos.goodput`. Is there still a retry storm?
# - 1 h: put three services in a chain, each with three attempts. Measure the load on the last one during a pause, with and without budgets.
#
# ### Reading
# - Bronson et al., *Metastable Failures in Distributed Systems* (2021).
# - Beyer et al., *Site Reliability Engineering* (2016), the chapters "Handling Overload" and "Addressing Cascading Failures".
# - Fowler, "CircuitBreaker" (2014).
