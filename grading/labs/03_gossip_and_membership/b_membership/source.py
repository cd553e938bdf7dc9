# %% part=membership

# %% [markdown]
# # Lab 03b: Failure detection and membership
# > One of the fire towers is not answering its phone. Has it burned down, or is the lookout just slow to pick up?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a, and basic statistics (mean, standard deviation, normal distribution) |
# | You will be able to | explain completeness and accuracy, and how they depend on timing assumptions; implement heartbeat and phi accrual failure detectors; implement SWIM's indirect probes, suspicion and refutation |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Slow or crashed?
# The fire service needs to know which towers are in operation.
# So n1 calls every tower ten times a second, and crosses off any that has not answered by the next call.
# In other words, n1 runs a **failure detector** that pings the other nodes, and uses it to maintain a **membership list**.
#
# After a storm, messages to and from n3 take 60 ms each way.
# At 250 ms, n4 crashes.

# %% predict
predict("3.6", "Which peers are on n1's list after half a second?",
        key="naive_list", options=["n2 and n3", "only n2", "n2, n3 and n4"])

# %% run
from diagram_notes import removals

def storm(run):
    run.slow("n3", (60, 60))
    run.at(250, run.crash, "n4")

run = simulate(NaiveWatch, nodes=4, script=storm, until_ms=500,
               delay_ms=(5, 15))

# %% chart
members = run.observe("n1")["members"]
outcomes = {("n2",): "only n2", ("n2", "n3"): "n2 and n3"}
display(reveal("naive_list", outcomes.get(members, "n2, n3 and n4")))
spacetime(run, title="n3 replies late, and n4 stops replying",
          notes=removals(run), nodes=("n3", "n1", "n4"), to_scale=True)

# %% claim
assert output.count("removes n") == 2 and output.index("removes n3") < output.index("removes n4")

# %% [markdown]
# Removing n4 was correct.
# But n1 also removed n3, whose reply arrived after 120 ms, just 20 ms too late.
# At the moment of the timeout, a slow node and a crashed node look the same.
#
# Chandra and Toueg (1996) classify failure detectors by two properties, given here in their *strong* forms.
#
# - **Completeness**: every node that crashes is eventually suspected, permanently, by every node that does not crash.
# - **Accuracy**: no node is suspected before it crashes.
#
# Either one alone is trivial: suspect everyone, or suspect no one.
# Whether we can have both depends on the **timing model**.
#
# | model | assumption | what timeouts can achieve |
# |---|---|---|
# | **synchronous** | Messages are not lost, and delays and processing times have known bounds. | A **perfect failure detector**, which is complete and accurate. |
# | **partially synchronous** | Bounds exist, but they are unknown or hold only after some unknown time. | An **eventually perfect failure detector**, which is complete and eventually stops making mistakes. It lengthens its timeout after each mistake. |
# | **asynchronous** | There are no bounds. | Completeness, but no guarantee of accuracy. |
#
# Partial synchrony is the usual model for real networks, which are fast most of the time but not always.
# So a practical detector will make mistakes, and it must be able to take them back.
# We measure it by its **detection time** and its rate of **false suspicions**.

# %% claim
assert members == ("n2",)
assert [e.time_us for e in run.trace.of_kind("deliver") if e.peer == "n3"] == [120_000]

# %% [markdown]
# ## 2. Heartbeats
# Instead of waiting to be pinged, every node now sends a heartbeat to all the others every 100 ms.
# A node **suspects** a peer after a timeout of 350 ms without a heartbeat, and withdraws the suspicion if the heartbeats resume.
# For simplicity, it measures the silence with the wall clock, `self.now_ms`, and we assume that this clock never jumps.
# A real detector uses a monotonic clock (lab 02), because setting the clock back would hide a crash until the clock caught up.

# %% run
show_source(Heartbeat, Heartbeats)

# %% [markdown]
# ### Exercise 3.6: suspect silent peers

# %% exercise=3.6
@exercise("3.6", into=Heartbeats)               # about 2 lines
def look(self) -> None:
    """Set `self.suspected` to the set of peers that have timed out.

    - A peer has timed out if more than `self.limit_ms` has passed since its
      last heartbeat, at `self.heard_ms[peer]`. The time is `self.now_ms`.
    - A suspected peer that has sent a new heartbeat is no longer suspected.
    """
    # STUB: which peers have timed out?
    # BEGIN SOLUTION
    self.suspected = {
        peer for peer in self.peers
        if self.now_ms - self.heard_ms[peer] > self.limit_ms
    }
    # END SOLUTION

# %% check=3.6
check("3.6")

# %% hints=3.6
# - Which peers belong in the set after each call, and which must leave it?
# - Rebuild the whole set from `self.peers` instead of adding to the old one. Peers that have recovered then drop out automatically.
# - Use `self.suspected = {peer for peer in self.peers if self.now_ms - self.heard_ms[peer] > self.limit_ms}`.

# %% [markdown]
# ## 3. The phi accrual failure detector
# A silence of 350 ms is alarming on a steady link, but normal on an erratic one.
# The **phi accrual failure detector** (Hayashibara et al. 2004) adapts to each peer, and outputs a suspicion level instead of yes or no.
#
# It fits a normal distribution to the recent intervals between a peer's heartbeats.
# From this it estimates the probability *p* that a running peer would stay silent for at least this long, and reports φ = −log₁₀ *p*.
# So φ = 1 means one chance in ten, and φ = 3 means one in a thousand.
# The given function `chance_of_later` computes *p*.
#
# Suppose that the intervals have a mean of 100 ms and a standard deviation of 10 ms.

# %% predict
predict("3.7", "What is φ after a silence of 120 ms?", key="phi_at_120",
        options=["about 0.3", "about 1.6", "about 8"])

# %% run
p = chance_of_later(silence_ms=120, mean_ms=100, sigma_ms=10)
level = -math.log10(p)
reveal("phi_at_120", closest({f"about {x}": x for x in (0.3, 1.6, 8)}, level),
       f"The probability is 1 in {1 / p:.0f}, so φ = {level:.2f}.")

# %% claim
assert "1 in 44" in output and round(level, 1) == 1.6

# %% run
show_source(PhiDetector)

# %% [markdown]
# ### Exercise 3.7: compute phi
# After very regular heartbeats, the standard deviation is close to 0 and the slightest delay would look like a crash.
# We therefore give it a lower bound, `SIGMA_MIN_MS` (5 ms).
# We also cap φ at `PHI_MAX` (100), so that it stays finite.

# %% claim
assert (SIGMA_MIN_MS, PHI_MAX, HELPERS) == (5, 100, 3)

# %% exercise=3.7
@exercise("3.7", into=PhiDetector)              # about 6 lines
def phi(self, peer: NodeId) -> float:
    """Return the current suspicion level of `peer`: φ = -log10(p).

    - p is `chance_of_later(silence, mean, sigma)`.
    - `silence` is the time from `self.heard_ms[peer]` to `self.now_ms`.
    - `mean` and `sigma` are the mean and the population standard deviation of
      `self.intervals[peer]`. Use SIGMA_MIN_MS if sigma is smaller than that.
    - Cap φ at PHI_MAX. If p underflows to 0.0, return PHI_MAX.
    """
    # STUB: start with the mean and sigma
    # BEGIN SOLUTION
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    variance = sum((i - mean) ** 2 for i in intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(variance))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX
    # END SOLUTION

# %% check=3.7
check("3.7")

# %% hints=3.7
# - Compute four numbers in turn: the mean, the standard deviation, the silence and the probability.
# - The standard deviation is the square root of the mean squared distance from the mean. Test the probability for 0 before taking its logarithm.
# - Use `sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))`. With `p` from `chance_of_later`, return `min(PHI_MAX, -math.log10(p)) if p > 0 else PHI_MAX`.

# %% [markdown]
# Now we compare the two detectors.
# One node monitors six peers for 40 seconds over links with occasional delay spikes, and then the peers crash.
# Each point in the chart is one setting of the timeout or of the threshold for φ.

# %% chart
rows = []
for limit in (150, 200, 250, 300, 350, 450):
    fixed = type("Fixed", (Heartbeats,), {"limit_ms": limit})
    rows.append({"detector": "timeout (ms)", "limit": limit,
                 **measured(fixed)})
for limit in (1, 2, 3, 5, 8):
    accrual = type("Accrual", (PhiDetector,), {"limit": limit})
    rows.append({"detector": "phi threshold", "limit": limit,
                 **measured(accrual)})
detection_figure(rows)

# %% [markdown]
# The ideal detector would be in the bottom left corner, but for both of ours, faster detection means more false suspicions.
# All the links here behave alike, so a well-chosen timeout does about as well as φ; which one is slightly ahead varies from run to run.
# The advantage of φ is that one threshold adapts to different links and to changing conditions.
#
# Both detectors share two problems.
# All-to-all heartbeats take n(n − 1) messages per interval, which is 600 for 25 nodes and about nine million for 3,000.
# And a single broken link makes two nodes suspect each other, even though everyone else can reach both.

# %% claim solved
timeouts, phis = rows[:6], rows[6:]
for curve in (timeouts, phis):
    for fast, slow in zip(curve, curve[1:]):
        assert fast["detection_ms"] <= slow["detection_ms"] and fast["false_alarms"] >= slow["false_alarms"]
for phi_row in phis:
    assert any(t["detection_ms"] <= phi_row["detection_ms"] + 50 and t["false_alarms"] <= phi_row["false_alarms"] for t in timeouts)

# %% [markdown]
# ## 4. SWIM: indirect probes
# **SWIM** (Das, Gupta and Motivala 2002) solves both problems.
# It calls the nodes of a group its *members*.
# In each protocol period of 200 ms, a member probes just *one* other member, and it works through them in random order.
#
# 1. It sends the target a `Ping`.
# 2. If no `PingReply` arrives within 60 ms (`PING_MS`), it sends a `PingRequest` to a few helpers, which ping the target on its behalf. This is an **indirect probe**.
# 3. If no reply has arrived by either route at the end of the period, it suspects the target.
#
# In this scripted run, n1 probes n2 in the first period and n3 in the second.
# The link from n1 to n3 is down, but the indirect probe through n2 succeeds.

# %% run
from diagram_notes import probes

run = simulate(SwimExample, nodes=3, delay_ms=(10, 10), until_ms=320,
               script=lambda run: run.cut("n1", "n3"))
spacetime(run, title="A direct probe, and then an indirect probe",
          notes=probes)

# %% [markdown]
# SWIM spreads membership changes by gossip, but without extra messages.
# It **piggybacks** them on the probes, in the field `updates`.
# Each update has a version number, its `incarnation`, which section 5 explains.
# Here are the messages and the given code that drives each period.

# %% claim
assert [(e.peer, e.node) for e in run.trace.of_kind("drop")] == [("n1", "n3")]
last = run.trace.of_kind("deliver")[-1]
assert (last.node, last.data) == ("n1", PingReply(2, "n1")) and last.time_us < 2 * PERIOD_MS * 1000

# %% run
show_source(Status, Update, Ping, PingReply, PingRequest, Swim.on_timer,
            Swim.end_period)

# %% [markdown]
# With all-to-all heartbeats, each member of a group of 25 sends 240 messages per second.
# We can already measure SWIM's load, because a healthy group needs only the direct probes.

# %% predict
predict("3.8", "How many messages per second does each of 25 members send?",
        key="swim_load", options=["about 10", "about 120", "about 240"])

# %% run
class DirectProbesOnly(Swim):
    ask_others = refute = apply = lambda self, *_: None

# %% chart
load = {}
for size in (5, 25, 100):
    run = simulate(DirectProbesOnly, nodes=size, until_ms=2_000)
    load[size] = messages_between_nodes(run) / size / 2
    print(f"{size:>3} members: {load[size]:.1f} messages per second each")
reveal("swim_load",
       closest({f"about {n}": n for n in (10, 120, 240)}, load[25]))

# %% [markdown]
# Each member sends five pings per second and, on average, five replies, regardless of the size of the group.
#
# ### Exercise 3.8: probe indirectly

# %% claim
assert all(9.5 < each <= 10 for each in load.values())

# %% exercise=3.8
@exercise("3.8", into=Swim)                     # about 3 lines
def ask_others(self) -> None:
    """Ask other members to ping `self.target`, whose direct probe timed out.

    - The candidates are the peers that are not DEAD, excluding the target.
    - Choose HELPERS (3) distinct candidates with `self.random`, afresh each
      time. If there are fewer candidates than that, ask all of them.
    - Send each helper a PingRequest with the probe's number, `self.probe`, the
      target, and `self.updates_for(helper)`.

    `self.table` maps each of `self.peers` to the latest Update about it.
    """
    # STUB: use self.random.sample
    # BEGIN SOLUTION
    candidates = [p for p in self.peers if p != self.target
                  and self.table[p].status is not Status.DEAD]
    count = min(HELPERS, len(candidates))
    for helper in self.random.sample(candidates, count):
        updates = self.updates_for(helper)
        self.send(helper, PingRequest(self.probe, self.target, updates))
    # END SOLUTION

# %% check=3.8
check("3.8")

# %% hints=3.8
# - Which peers cannot help? Note that a member that is only suspected still can.
# - List the peers that are neither the target nor dead. `self.random.sample(candidates, k)` picks k distinct ones, but raises an error if there are fewer than k.
# - Use `candidates = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]`. Send `PingRequest(self.probe, self.target, self.updates_for(helper))` to each of `self.random.sample(candidates, min(HELPERS, len(candidates)))`.

# %% [markdown]
# ## 5. Suspicion and refutation
# A failed probe does not remove a member right away.
# The member is first marked SUSPECT, and it is declared DEAD only if three more seconds (`SUSPECT_MS`) pass.
# Meanwhile the suspicion spreads by gossip, so a member that is still running can hear about it and **refute** it.
#
# Now the others may receive both "n3 is suspect" and "n3 is alive", in either order.
# To tell which is newer, each update carries an **incarnation number**, which only the member itself may increase.
# As in lab 01, it increases at every restart, but here it also increases with every refutation.
# If n3 hears that it is suspected in incarnation 0, it announces that it is alive in incarnation 1.
#
# Suppose that n1 has declared n3 dead in incarnation 2, and then hears that n3 is suspected in incarnation 3.
# Make a prediction now; section 6 tests it.

# %% predict
predict("3.10", "Does n3 return to n1's membership list?", key="precedence",
        options=["yes", "no"])

# %% [markdown]
# ### Exercise 3.9: refute a suspicion

# %% exercise=3.9
@exercise("3.9", into=Swim)                     # about 4 lines
def refute(self, update: Update) -> None:
    """Handle an update about this member itself, and refute it if necessary.

    Refute it if it is SUSPECT or DEAD and its incarnation is at least
    `self.incarnation`. Ignore any other update. To refute:

    - Set `self.incarnation` to one more than the update's incarnation.
    - Save it to `self.storage` under the name "incarnation".
    - Call `self.spread(self.id)` to announce that this member is alive.
    """
    # STUB: compare the incarnation numbers
    # BEGIN SOLUTION
    is_current = update.incarnation >= self.incarnation
    if update.status is not Status.ALIVE and is_current:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)
    # END SOLUTION

# %% check=3.9
check("3.9")

# %% hints=3.9
# - An ALIVE update needs no refutation, and a suspicion from an earlier incarnation has already been superseded.
# - The new incarnation must exceed the one in the update, so count up from the update's number and not from your own.
# - Test `update.status is not Status.ALIVE and update.incarnation >= self.incarnation`. Then set the incarnation, and call `self.storage.save(incarnation=self.incarnation)` and `self.spread(self.id)`.

# %% [markdown]
# ## 6. Merging updates
# Updates about other members arrive repeatedly and in any order, and every member must end up with the same table.
# As with the G-counter in part a, we define an order on the values and keep the maximum.
#
# ### Exercise 3.10: apply an update
# Suppose that n3 is suspected in incarnation 0, refutes that, and then crashes and is suspected again.
# Four updates are now circulating: ALIVE 0, SUSPECT 0, ALIVE 1 and SUSPECT 1.
# What should a member do with each if they arrive in the opposite order? What would happen if every duplicate of SUSPECT 1 restarted the timer?

# %% exercise=3.10
@exercise("3.10", into=Swim)                    # about 6 lines
def apply(self, update: Update) -> None:
    """Accept an update about another member if it is newer than our entry.

    In whatever order updates arrive, `self.table[update.member]` must hold the
    newest one. A member's incarnation number only grows. Within an
    incarnation, its status only advances in the order ALIVE, SUSPECT, DEAD,
    although this node may miss a step. A duplicate or outdated update changes
    nothing and sets no timer.

    To accept an update:

    - Store it in `self.table`, and call `self.spread(update.member)`.
    - If it is SUSPECT, set the timer ("suspect", update.member) to SUSPECT_MS.
      When that fires, the given code declares the member dead if it is still
      suspected.
    """
    # STUB: which update takes precedence?
    # BEGIN SOLUTION
    known = self.table[update.member]
    rank = (update.incarnation, update.status.value)
    if rank > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)
    # END SOLUTION

# %% check=3.10
check("3.10")

# %% hints=3.10
# - Two fields decide, and one takes priority. How does Python compare tuples?
# - Compare `(incarnation, status.value)` of the update with that of the table entry. Accept the update only if it is strictly greater.
# - If `(update.incarnation, update.status.value) > (known.incarnation, known.status.value)`, store the update and call `self.spread(update.member)`. For SUSPECT, also call `self.set_timer(("suspect", update.member), SUSPECT_MS)`.

# %% [markdown]
# Now test your prediction from section 5: n1 has declared n3 dead in incarnation 2, and then hears that n3 is suspected in incarnation 3.

# %% run
class HearsBoth(Swim):
    def on_start(self):
        super().on_start()
        if self.id == "n1":
            self.apply(Update("n3", Status.DEAD, 2))
            self.apply(Update("n3", Status.SUSPECT, 3))

members = simulate(HearsBoth, until_ms=1).observe("n1").get("members", ())
reveal("precedence", "yes" if "n3" in members else "no",
       f"n1's list is {', '.join(members)}.")

# %% [markdown]
# Only n3 can have created incarnation 3, so the report of its death is out of date.
# It is now merely suspected, and suspected members stay on the list.
# In general, the higher incarnation wins, and within one incarnation the worse status wins.
# The [notes on failure detectors and SWIM](../notes/03_gossip_and_membership.md#Failure-detectors) state the whole protocol, and show why every permanent crash is detected.
#
# This differs from the SWIM paper, where being declared dead is final.
# Our version lets a member rejoin with a higher incarnation, and occasionally pings dead members so that the group can reunite after a partition.
#
# ### All together
# This check crashes and restarts members, slows or cuts their links, partitions the group, and lets members join and leave.
# After each fault, it inspects the membership lists.

# %% claim solved
assert members == ("n1", "n2", "n3")

# %% check=3.M
check("3.M")

# %% [markdown]
# ## 7. SWIM in action
# In this group of six, n6 has slow links, and n5 crashes at 2 s and restarts at 9 s.
# The output shows n1's view of the group at four points in time.

# %% run
views = {}

def slow_and_crash(run):
    run.slow("n6", (60, 250))
    run.at(2_000, run.crash, "n5").at(9_000, run.restart, "n5")
    for at_ms in (1_900, 3_500, 8_900, 11_000):
        run.at(at_ms, lambda: views.update({run.now_ms: run.observe("n1")}))

run = simulate(Swim, nodes=6, script=slow_and_crash, seed=3, until_ms=12_000)

# %% chart
for at_ms, view in views.items():
    print(f"{at_ms / 1000:4.1f} s  members: {' '.join(view['members']):18} "
          f"suspected: {' '.join(view['suspects']) or 'none'}")
print("final incarnations:",
      {id: run.observe(id).get("incarnation") for id in run.system.node_ids})

# %% [markdown]
# After its crash, n5 is first suspected and then removed, and it rejoins when it restarts.
# The slow member, n6, is suspected again and again, but stays on the list because it refutes each suspicion.
# The healthy members' incarnations rise too: their replies reach n6 late, so it suspects them, and they have to refute that.
#
# ### Break it
# Is the suspicion phase necessary?
# The class below skips it, and declares a member dead as soon as a probe fails.
# We sample every member's list ten times a second.

# %% claim solved
assert [("n5" in view["members"], "n5" in view["suspects"]) for view in views.values()] == [
    (True, False), (True, True), (False, False), (True, False)]
assert all("n6" in view["members"] for view in views.values()) and sum("n6" in v["suspects"] for v in views.values()) == 3
assert all(run.observe(id)["incarnation"] > 3 for id in ("n1", "n2", "n3", "n4", "n6"))

# %% predict
predict("3.9", "Without suspicion, how often is n6 missing from a list?",
        key="without_suspicion",
        options=["hardly ever", "about a third of the time", "nearly always"])

# %% run
class NoSuspicion(Swim):
    def apply(self, update):
        if update.status is Status.SUSPECT:
            update = Update(update.member, Status.DEAD, update.incarnation)
        Swim.apply(self, update)

# %% chart
from measurements import sampled_lists

share = {}
for node in (NoSuspicion, Swim):
    lists = sampled_lists(node)
    missing = sum("n6" not in members for members in lists)
    share[node] = missing / max(1, len(lists))
    print(f"{node.__name__}: n6 is missing from {missing} of {len(lists)} "
          "samples")
options = {"hardly ever": 0, "about a third of the time": 1 / 3,
           "nearly always": 1}
reveal("without_suspicion", closest(options, share[NoSuspicion]))

# %% [markdown]
# Without suspicion, n6 keeps being removed and rejoining, which is called **flapping**.
# In a real system, each removal could trigger data movement or a leader election, so false positives are expensive.

# %% claim solved
assert 0.25 < share[NoSuspicion] < 0.4 and share[Swim] == 0

# %% [markdown]
# ## 8. On real processes
# Seven members run as separate processes.
# We kill n7 with SIGKILL, and pause n6 for one second, as a long garbage collection might.
# Once n1 has removed n7, we restart n7 and wait for it to rejoin.

# %% cluster recorded=membership
cluster = start_cluster(Swim, nodes=7, delay_ms=(5, 15), recorded="membership")
begin_ms = cluster.now_ms
cluster.at(begin_ms + 1_000, cluster.crash, "n7")
cluster.at(begin_ms + 2_000, cluster.pause, "n6")
cluster.at(begin_ms + 3_000, cluster.resume, "n6")
await cluster.run(begin_ms + 3_100)
is_listed = lambda: "n7" in cluster.observe("n1").get("members", ())
await cluster.until(lambda: not is_listed(), timeout_s=60)
await cluster.until(
    lambda: any("DEAD" in event for event in first_said(cluster, "n7")))
cluster.restart("n7")
await cluster.until(is_listed, timeout_s=60)
cluster.close()
for event, at_ms in first_said(cluster, "n7").items():
    print(f"{at_ms:>6} ms  {event}")

# %% [markdown]
# This timeline shows n7's first start (`start 1`), its crash and its restart (`start 2`).
# The other lines show when each status was first gossiped, with its incarnation number.
# About three seconds pass between SUSPECT and DEAD.
# That grace period normally gives a paused member such as n6 time to wake up and refute the suspicion.

# %% claim solved
words = [event.split()[0] for event in first_said(cluster, "n7")]
assert "SUSPECT" in words[:words.index("DEAD")] and "crash" in words and words[-1] != "crash" and words.count("start") == 2

# %% [markdown]
# ## 9. Summary
# Unless the system is synchronous, a failure detector cannot tell a slow node from a crashed one, so it trades detection time against false suspicions.
# SWIM reduces false suspicions with indirect probes, and false removals with refutation, at a constant message load per member.
# Its membership lists converge eventually, but two members may disagree at any given moment.
#
# | term | meaning |
# |---|---|
# | failure detector | A component that reports which nodes it suspects of having crashed. |
# | completeness | Every crashed node is eventually and permanently suspected by all correct nodes. |
# | accuracy | No node is suspected before it crashes. |
# | partial synchrony | Timing bounds exist, but are unknown or hold only eventually. |
# | accrual detector | A detector that outputs a suspicion level instead of yes or no. |
# | indirect probe | Other members ping the target on the prober's behalf. |
# | incarnation number | A version number that only its owner increases, to refute a suspicion. |

# %% [markdown]
# ### Questions
# 1. Why may only the member itself increase its incarnation number?
# 2. A member can send messages but not receive any. What does it conclude, and what do the others conclude?
# 3. Why is the incarnation number saved to stable storage?
# 4. During a partition, each side lists only its own members. Which side is right?
# 5. Could we elect a leader by taking the first member on the list?
#
# <details><summary>Answers</summary>
#
# 1. A higher incarnation is evidence that the member was running after the earlier one. If others could increase it, a stale suspicion could override the refutation.
# 2. It gets no replies, so it declares everyone else dead. The others get no replies from it either, so they declare it dead, although they still receive its pings. They refute its accusations against them.
# 3. Otherwise a restarted member would announce ALIVE in incarnation 0, which loses against everything that the others have recorded about it. It would stay dead until it heard the old accusation and refuted it.
# 4. Each list correctly describes who is reachable from that side. Deciding which side may keep *acting* is a different problem, usually solved with a majority (lab 08).
# 5. Not safely. Two members can have different lists, and therefore different leaders. That is the split brain of lab 00, which Raft makes harmless (lab 09).
#
# </details>
#
# ### In production
# - HashiCorp's memberlist, used by Consul and Nomad, implements SWIM with periodic full-state exchanges. Its Lifeguard extensions make a member lengthen its timeouts when it appears to be the slow one itself.
# - Cassandra and Akka use phi accrual detectors, with a default threshold of 8. Cassandra assumes an exponential distribution instead of a normal one, so the same threshold means a different timeout.
# - Kubernetes uses a fixed timeout: by default, a node is marked unhealthy after 50 seconds without a heartbeat (40 in older versions).
#
# ### Going further
# - 15 min: suppose that `PING_MS` were 20 instead of 60. How would that affect the message load, and the number of suspicions?
# - 1 h: implement Lifeguard's idea that a member whose recent probes all failed should wait longer before suspecting anyone. How many false suspicions does a slow member cause now?
# - An evening: let a new member join knowing only one existing member, and fetch the list from it. What if that member has just crashed?
#
# ### Reading
# - Das, Gupta and Motivala, *SWIM* (2002), sections 3 and 4, for the protocol.
# - Hayashibara et al., *The φ Accrual Failure Detector* (2004), section 4.
# - Chandra and Toueg, *Unreliable Failure Detectors for Reliable Distributed Systems* (1996), for completeness and accuracy.
# - Dwork, Lynch and Stockmeyer, *Consensus in the Presence of Partial Synchrony* (1988), for the timing models.
# - Dadgar et al., *Lifeguard* (2018), for experience with SWIM in production.
#
# Your nodes can now spread updates and detect crashes.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("03")
