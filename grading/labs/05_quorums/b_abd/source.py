# %% part=abd

# %% [markdown]
# # Lab 05b: The ABD atomic register
# > Ana reads that the train has moved to platform 4, and tells Ben. Ben checks for himself. Will he get the same answer?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: timeouts, retries, unknown outcomes, and persisting state before replying |
# | You will be able to | distinguish regular from atomic registers; explain why a read must write; choose unique tags; build a linearizable register that tolerates the failure of any minority |

# %% setup
from labkit import (check, check_linearizable, exercise, hint, predict, replay,
                    reveal)
from labkit import show_source, simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Two readers and a slow write
# A station stores the night train's platform in a **register**, a single value that clients read and write.
# The register has three replicas, so that one can fail.
# The signal box (`box`) writes to all three and waits for two acknowledgements.
# A reader queries all three, waits for two replies and returns the newer value.
# Any two such quorums intersect, so a read always sees the latest completed write.
#
# Tonight the train moves from platform 9 to platform 4.
# The update reaches n1 at once, but takes 250 ms to reach n2 and n3.
# Ana is close to n1 and n2, and Ben is close to n2 and n3.
# (If you did part a, you have seen this race with ticket prices.)

# %% predict
predict("5.9", "Ana has read platform 4. What can Ben's later reads return?",
        key="platform",
        options={"new": "only platform 4",
                 "either": "platform 9 or platform 4", "nothing": "no value"})

# %% run
from diagram_notes import in_last_operations, updates_and, values

night = dict(client=NaiveClient, script=slow_cables(6), delay_ms=(2, 2))
run = simulate(NaiveReplica, workload=STATION, until_ms=62, **night)
quorums = updates_and(ana=("n1", "n2"), ben=("n2", "n3"))
spacetime(run, notes=in_last_operations(run, values),
          nodes=("box", "n1", "ana", "n2", "ben", "n3"),
          show=in_last_operations(run, quorums),
          title="The second update has reached only n1")

# %% claim
assert output.count("stores platform 4") == output.count("reads platform 9") == 1
assert output.index("reads platform 4") < output.rindex("reads platform 9")

# %% [markdown]
# The diagram shows only each client's last operation; an earlier write has put platform 9 on every replica.
# The signal box sends platform 4 at 9 ms, and n1 receives it at 11 ms.
# The updates to n2 and n3 are still in flight when the diagram ends.
# Ana's quorum includes n1, so she reads platform 4.
# Ben's quorum is n2 and n3, so he reads platform 9.
#
# The next figure shows the clients' view, with one bar for each operation, from request to response.

# %% claim
moved = [e for e in run.trace if e.kind in ("send", "deliver") and isinstance(e.data, Update) and e.data.value == "platform 4"]
assert [(e.kind, e.node, e.time_us) for e in moved] == [("send", "box", 9_000)] * 3 + [("deliver", "n1", 11_000)]
assert {(op.client, op.result) for op in run.history if op.f == "read"} == {("ana", "platform 4"), ("ben", "platform 9")}

# %% run
from demos import reads_after
from labkit import Register, history_figure

run = simulate(NaiveReplica, workload=STATION, **night)
display(history_figure(run, check_linearizable(run.history, Register())))
longer = simulate(NaiveReplica, workload={**STATION, "ben": [("read",)] * 20},
                  **night)
values = reads_after("ana", longer.history, "ben")
display(reveal(
    "platform",
    "nothing" if not any(values)
    else "either" if "platform 9" in values else "new",
    f"In a longer run, {values.count('platform 9')} of his {len(values)} "
    "later reads returned platform 9."))

# %% [markdown]
# Lamport (1986) distinguishes two guarantees.
#
# - In a **regular** register, each read returns the value of the latest completed write or of a concurrent write.
# - An **atomic** register is **linearizable**: each operation appears to take effect at one instant within its bar.
#
# This history is regular, but not atomic.
# Try to place those instants yourself.
# The write of platform 4 must take effect before Ana's read does, and Ben's last read starts after hers has ended.
# So Ben's read must return platform 4, but it returns platform 9.
# This anomaly is a **new-old inversion**.
#
# Quorum intersection only protects *completed* writes.
# A write in progress may be on a minority of the replicas, where one reader finds it and the next does not.

# %% claim
from checks import irregular
assert "not linearizable" in output and irregular(run.history) is None
assert reads_after("ana", run.history, "ben") == ["platform 9"] and set(values) == {"platform 9", "platform 4"}

# %% [markdown]
# ## 2. The ABD algorithm
# Attiya, Bar-Noy and Dolev (1995) solved this problem with an algorithm known as **ABD**.
# Every value carries a **tag**, a pair (number, writer id) that orders the writes: `(4, "c2") > (4, "c1") > (3, "c9")`.
# In the version for multiple writers, every operation has two **phases**, and each phase waits for a majority of the replicas.
#
# | | query phase | update phase |
# |---|---|---|
# | write | Find the highest tag. | Store the new value with a higher tag. |
# | read | Find the highest tag and its value. | Store that same tag and value: the **write-back**. |
#
# Here is a scripted read.

# %% run
from diagram_notes import write_back
from diagrams import abd_read

scripted = abd_read()
spacetime(scripted, title="An ABD read: query, then write back (scripted run)",
          nodes=("n1", "ana", "n2", "n3"), notes=write_back,
          labels={"Update": "write back\n{0.value}"})

# %% [markdown]
# Ana starts the update phase as soon as n1 and n2 have replied, without waiting for n3.
# She returns the value once two replicas have acknowledged the write-back.
# Every later query reaches at least one of those two, so no later read can return an older value.
#
# The replicas only respond to these two requests, and never talk to each other.

# %% claim
events = [(e.kind, e.peer, type(e.data)) for e in scripted.trace if e.node == "ana" and e.kind in ("send", "deliver")]
assert events[3:6] == [("deliver", "n1", QueryReply), ("deliver", "n2", QueryReply), ("send", "n1", Update)]
assert events.count(("deliver", "n2", UpdateReply)) == 1

# %% run
show_source(Query, QueryReply, Update, UpdateReply)

# %% [markdown]
# ### Exercise 5.6: store the newest value

# %% exercise=5.6
@exercise("5.6", into=Replica)                  # about 4 lines
def on_update(self, source: NodeId, update: Update) -> None:
    """On a replica, apply an update if it is newer, and acknowledge it.

    - If `update.tag` is higher than `self.tag`, replace `self.tag` and
      `self.value`.
    - Persist both atomically before you reply, with a single call to
      `self.storage.save(tag=..., value=...)`.
    - Send `source` one UpdateReply with the update's phase, even if the update
      is outdated.
    """
    # STUB: compare tags; save, then send
    # BEGIN SOLUTION
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))
    # END SOLUTION

# %% check=5.6
check("5.6")

# %% hints=5.6
# - There are two separate decisions: whether to store the update, and whether to acknowledge it.
# - Only a higher tag changes the state. Send the reply in every case, after any save.
# - Under `if update.tag > self.tag:`, set both attributes and call `self.storage.save(tag=self.tag, value=self.value)`. Then, outside the `if`, call `self.send(source, UpdateReply(update.phase))`.

# %% [markdown]
# ## 3. Waiting for a majority
# A client never waits for one particular replica, because that replica may have crashed.
# It sends each request to all of them, and continues when a majority has replied.
# Phases are numbered, and every reply carries the number of its phase.
#
# The given class `QuorumClient` starts each phase like this:

# %% run
show_source(QuorumClient.query, QuorumClient.update, QuorumClient._begin)

# %% predict
predict("5.7", "Three replicas tolerate one crash. How many crashes do four "
        "tolerate?", key="four_replicas", options=["0", "1", "2", "3"])

# %% run
tolerated = {n: n - majority(n) for n in range(3, 8)}
for n, crashes in tolerated.items():
    print(f"replicas: {n}, majority: {majority(n)}, "
          f"crashes tolerated: {crashes}")
reveal("four_replicas", str(tolerated[4]))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# A majority of four is three, so the fourth replica does not help.
# With majority quorums, tolerating f crashes takes 2f + 1 replicas, which is why clusters usually have an odd size.
# Primary-backup (lab 04) needs only f + 1, because it relies on a separate view service to decide which replicas count.
# Any two majorities intersect, so it does not matter which replicas reply.
#
# </details>
#
# ### Exercise 5.7: count the replies
# The network may duplicate a reply, or deliver it long after its phase has ended.

# %% claim
assert majority(4) == 3 and tolerated == {3: 1, 4: 1, 5: 2, 6: 2, 7: 3}

# %% exercise=5.7
@exercise("5.7", into=QuorumClient)             # about 5 lines
def on_reply(self, source: NodeId, reply: QueryReply | UpdateReply) -> None:
    """Record a reply, and end the phase once a majority has replied.

    - Ignore the reply if no operation is pending (`self.pending` is None), or
      if it does not belong to the current phase, `self.phase`.
    - Otherwise, store it in `self.replies[source]`. Each replica counts once.
    - As soon as the stored replies form a majority, call `self.on_majority()`.
      It starts the next phase or completes the operation.

    `self.peers` lists the replicas, and `majority(n)` is the size of a
    majority of n.
    """
    # STUB: first filter the replies
    # BEGIN SOLUTION
    if self.pending is None or reply.phase != self.phase:
        return  # this phase is over
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()
    # END SOLUTION

# %% check=5.7
check("5.7")

# %% hints=5.7
# - Three kinds of reply must not count: those that arrive when no operation is pending, those from an earlier phase, and duplicates.
# - Return early for the first two kinds. The dict takes care of duplicates, because its length is the number of replicas.
# - Write `if self.pending is None or reply.phase != self.phase: return`, store the reply, and compare `len(self.replies)` with `majority(len(self.peers))`. After `on_majority`, the same guard rejects the remaining replies.

# %% [markdown]
# Your client never waits for more than a majority, so 2f + 1 replicas tolerate f crashes.
#
# ### Exercise 5.8: retransmit or give up
# A timeout may mean that a message was lost, in which case retransmitting helps.
# It may also mean that no majority is reachable, so the client eventually gives up.
# It waits `RETRY_MS` (60 ms) for the replies, and makes at most `TRIES_MAX` (5) attempts in each phase.

# %% exercise=5.8
@exercise("5.8", into=QuorumClient)             # about 8 lines
def on_timer(self, name: str) -> None:
    """Handle a timeout: retransmit, or give up after TRIES_MAX attempts.

    - To retransmit, send `self.request` unchanged to exactly those replicas
      that are not in `self.replies`. Then set the timer "retry" to RETRY_MS
      again.
    - When attempt number TRIES_MAX times out, report an unknown outcome with
      `self.give_up(self.pending)`. Set `self.pending` to None, and set no
      timer.

    `self.tries` counts the attempts of the current phase. It starts at 1, and
    you increment it when you retransmit.
    """
    # STUB: compare self.tries to TRIES_MAX
    # BEGIN SOLUTION
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)
    # END SOLUTION

# %% check=5.8
check("5.8")

# %% hints=5.8
# - Which replicas need the request again? What happens if the retransmission is lost too?
# - Use two branches, as in exercise 1.5. To retransmit, count the attempt, and loop over the replicas in `self.peers` that are not in `self.replies`.
# - After `self.tries += 1`, write `for peer in self.peers: if peer not in self.replies: self.send(peer, self.request)`, then `self.set_timer("retry", RETRY_MS)`. Keep the replies that you already have.

# %% [markdown]
# ## 4. Reads write back
# `RegisterClient` runs the two phases.
# When the query phase ends, it calls one of your methods to start the update phase: `read_newest` for a read, or `write_newer` for a write.

# %% run
show_source(RegisterClient.on_invoke, RegisterClient.on_majority)

# %% [markdown]
# ### Exercise 5.9: write back the newest value
#
# Ana's query finds the tag (2, "box") on n1 and (1, "box") on n2, and Ben will later query n2 and n3.
# What must be true before Ana returns?
# What could happen to a concurrent write with the tag (2, "c1") if she gave her value the new tag (3, "ana")?

# %% exercise=5.9
@exercise("5.9", into=RegisterClient)           # about 2 lines
def read_newest(self) -> None:
    """Start the write-back phase of a read, after a majority replied to its
    query.

    - The read must return the newest value that its query found.
    - A write-back is not a new write: the value keeps its tag. Never lower
      `self.number`.
    - Do not complete the read before a majority has the value. The given
      `on_majority` completes it when the write-back ends.

    `self.replies` maps each replica of the majority to its QueryReply.
    `self.update(tag, value)` starts the phase.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: what must later reads see?
    # BEGIN SOLUTION
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    self.update(newest.tag, newest.value)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 5.9</summary>
#
# - If a majority is already known to have the newest tag, you may skip the write-back and call `self.end(value)`.
#
# </details>

# %% check=5.9
check("5.9")

# %% hints=5.9
# - Which reply is the newest, and how many replicas must have it before the read can return?
# - `max(..., key=...)` over `self.replies.values()` finds the reply with the highest tag. The rest is a single call.
# - Write `newest = max(self.replies.values(), key=lambda reply: reply.tag)`, then `self.update(newest.tag, newest.value)`.

# %% [markdown]
# ## 5. Writes need unique tags
# A write needs a tag that is higher than the tag of every completed write, and that no other write uses.
# The writer id keeps different clients apart, but a client can also collide with itself.
#
# Suppose that c1 writes "platform 4" with the tag (8, "c1"), reaches only one replica, and times out.
# It then starts to write "platform 5".
# Its query misses that replica, so the highest number that it sees is 7.

# %% predict
predict("5.10", "What happens if c1 uses the tag (8, 'c1') for platform 5 "
        "too?", key="reused_tag",
        options={"nothing": "nothing bad", "fails": "the write fails",
                 "diverge": "the replicas may disagree until the next write"})

# %% [markdown]
# ### Exercise 5.10: choose a unique tag
# This exercise gives you the requirements and leaves the design to you.

# %% exercise=5.10
@exercise("5.10", into=RegisterClient)          # about 3 lines
def write_newer(self) -> None:
    """Start the update phase of a write, after a majority replied to its
    query.

    - The tag is (number, self.id), where the number is an integer.
    - The number exceeds that of every write that the query found, and of every
      earlier write by this client, whether or not that write completed.

    `self.replies` maps each replica of the majority to its QueryReply.
    `self.update(tag, value)` starts the phase, and `self.pending.value` is the
    value. `self.number` starts at 0 and is yours to use. Assume that clients
    do not restart.
    """
    # STUB: choose a tag, then self.update
    # BEGIN SOLUTION
    highest = max(reply.tag[0] for reply in self.replies.values())
    self.number = max(highest, self.number) + 1
    self.update((self.number, self.id), self.pending.value)
    # END SOLUTION

# %% check=5.10
check("5.10")

# %% hints=5.10
# - The replies tell you about completed writes. How can you know about your own writes that timed out?
# - Keep the last number that you used in `self.number`. Take the maximum of that and the numbers in the replies, add one, and remember the result.
# - Write `self.number = max(self.number, *(reply.tag[0] for reply in self.replies.values())) + 1`, then `self.update((self.number, self.id), self.pending.value)`.

# %% [markdown]
# To test your prediction, the client below uses the same tag for both writes.
# Its first update reaches only n1, and its second reaches only n2 and n3.
# Then the network heals, and the client reads.

# %% run
class ReusesTag(RegisterClient):
    def write_newer(self):
        self.update((8, self.id), self.pending.value)

def partial_writes(run):
    run.at(3, run.cut, "c1", "n2").at(3, run.cut, "c1", "n3")
    run.at(306, run.heal).at(307, run.cut, "c1", "n1").at(320, run.heal)

calls = [("write", None, "platform 4"), ("write", None, "platform 5"),
         ("read",)]
run = simulate(Replica, client=ReusesTag, workload={"c1": calls},
               delay_ms=(2, 2), script=partial_writes)
stored = {
    replica: run.observe(replica)["value"] for replica in run.system.node_ids}
failed = any(op.outcome == "fail" for op in run.history)
reveal("reused_tag",
       "fails" if failed
       else "diverge" if len(set(stored.values())) > 1 else "nothing",
       f"The replicas hold {stored}.")

# %% [markdown]
# n1 keeps platform 4, and the others keep platform 5.
# Not even a write-back can reconcile them, because neither tag is higher.
# They disagree until the next write.
#
# ### Why ABD is linearizable
# Order all operations by their tags, and put each read after the write whose unique tag it returns.
# Every read then returns the value of the latest write before it.
#
# This order also respects real time.
# A completed operation has left its tag, or a higher one, on a majority, and the query of every later operation intersects that majority.
# So a later read returns at least that tag, and a later write chooses a higher one.
# The complete algorithm and its proof are in [the notes on the ABD atomic register](../notes/05_quorums.md#The-ABD-atomic-register).

# %% claim solved
assert stored == {"n1": "platform 4", "n2": "platform 5", "n3": "platform 5"}
assert [op.outcome for op in run.history] == ["info", "ok", "ok"]

# %% [markdown]
# ### All together
# This check runs your replicas and clients with many different message orders, duplicates, crashes in the middle of a handler, partitions and one-way link failures.
# It tests that every history is linearizable, and that operations complete whenever a majority is reachable.
#
# Once it passes, you can run `check("5.A", on="ray")` in a new cell, to test your register on real processes under SIGKILL, pauses and partitions. That takes a minute or two, and earns no points.

# %% check=5.A
check("5.A")

# %% [markdown]
# ## 6. The effect of the write-back
# Here is the opening scenario with your register.
# The links slow down a little later, because a write now takes two round trips.

# %% run
station = dict(workload=STATION, script=slow_cables(15), delay_ms=(2, 2))
run = simulate(Replica, client=RegisterClient, **station)
history_figure(run, check_linearizable(run.history, Register()))

# %% [markdown]
# Ana's read takes twice as long as before, because it waits until n2 also has platform 4.
# Ben's next read therefore returns platform 4 as well.
# The numbered dots show one valid linearization.

# %% claim solved
ana = next(op for op in run.history if op.client == "ana")
assert (ana.result, ana.returned_us) == ("platform 4", 2 * 26_000)
assert reads_after("ana", run.history, "ben") == ["platform 4"] and check_linearizable(run.history, Register())

# %% [markdown]
# ### Break it
# The reader already has the value after the first phase, so it is tempting to skip the second.
# The class below is your client without the write-back.
# We run it in the station scenario, and then 20 times without faults, with random delays of 1 to 10 ms on every link.
# In each of those runs, the signal box writes five times while Ana and Ben each read ten times.

# %% predict
predict("5.9", "How many of the 20 random runs are not linearizable?",
        key="random_inversions",
        options={"few": "at most 2", "some": "3 to 10",
                 "most": "more than 10"})

# %% run
class NoWriteBack(RegisterClient):
    def update(self, tag, value):
        if self.pending.f == "read":
            self.end(value)  # return the value without storing it
        else:
            RegisterClient.update(self, tag, value)

run = simulate(Replica, client=NoWriteBack, **station)
history_figure(run, check_linearizable(run.history, Register()))

# %% claim solved
assert "not linearizable" in output

# %% chart
mixed = {"box": [("write", None, f"platform {n}") for n in range(1, 6)],
         "ana": [("read",)] * 10, "ben": [("read",)] * 10}
histories = [simulate(Replica, client=NoWriteBack, workload=mixed, seed=seed,
                      delay_ms=(1, 10)).history for seed in range(20)]
violations = sum(not check_linearizable(h, Register()) for h in histories)
reveal("random_inversions",
       "few" if violations <= 2 else "some" if violations <= 10 else "most",
       f"The checker rejects {violations} of the 20 random runs.")

# %% [markdown]
# In the station scenario, the new-old inversion is back.
# Random runs rarely show it, because one read must end and another must query the replicas while a write is still on a minority.
# A test without slow links could easily miss this bug.
#
# Without the write-back, the register is regular but not atomic.
# It does not take two readers to notice the difference.
# In the next run, platform 4 reaches only n1.
# Ana reads twice, and her link to n1 fails between the two reads.

# %% claim solved
from checks import irregular
assert violations <= 2 and all([op.outcome for op in h] == ["ok"] * 25 for h in histories)
holds = {"termination": all(op.outcome == "ok" for op in run.history),
         "validity": {op.result for op in run.history}
                     <= {op.value for op in run.history},
         "order": "platform 9" not in reads_after("ana", run.history, "ben")}
assert holds == {"termination": True, "validity": True, "order": False}
assert irregular(run.history) is None

# %% run
def one_reader(run):
    run.at(0, run.invoke, "box", "write", None, "platform 9")
    run.at(20, run.invoke, "box", "write", None, "platform 4")
    run.at(23, run.cut, "box", "n2").at(23, run.cut, "box", "n3")
    run.at(30, run.invoke, "ana", "read")
    run.at(40, run.cut, "ana", "n1").at(50, run.invoke, "ana", "read")
    run.at(65, run.heal)

alone = dict(workload={"box": [], "ana": []}, script=one_reader,
             delay_ms=(2, 2), until_ms=70)
run = simulate(Replica, client=NoWriteBack, **alone)
history_figure(run, title="One reader sees a new-old inversion")

# %% [markdown]
# Ana reads platform 4 and then platform 9, because her second quorum does not include n1.
# A regular register is enough only if the application can tolerate such a step back while a write is incomplete.
# With `RegisterClient` in place of `NoWriteBack`, she reads platform 4 both times.

# %% claim solved
from checks import irregular
assert [op.result for op in run.history if op.client == "ana"] == ["platform 4", "platform 9"]
assert [run.observe(id)["value"] for id in ("n1", "n2", "n3")] == ["platform 4", "platform 9", "platform 9"]
assert irregular(run.history) is None and check_linearizable(run.history, Register()).verdict == "violation"
atomic = simulate(Replica, client=RegisterClient, **alone)
assert [op.result for op in atomic.history if op.client == "ana"] == ["platform 4"] * 2

# %% [markdown]
# We wrote that schedule by hand.
# A **model checker** finds such a schedule by itself: it tries every order of events in a small system, including lost and duplicated messages, and checks each history.
# The bounds here are three replicas, one write, one reader who reads twice, and no restarts.
# Retries would multiply the states, so `NoRetries` turns them off.
# These two searches carry no points.

# %% run
from labkit import linearizable, model_check

class NoRetries(RegisterClient):
    def set_timer(self, *args, **kwargs):
        pass  # without its timer, the client neither retries nor gives up

class NoWriteBackOrRetries(NoWriteBack, NoRetries):
    pass

two_reads = {"box": [("write", None, "platform 4")],
             "ana": [("read",), ("read",)]}
broken = model_check(Replica, 3, client=NoWriteBackOrRetries,
                     workload=two_reads, judge=linearizable(Register()))

# %% claim solved
assert not broken and "not linearizable: read() = None by ana" in broken.example.what, broken.example.what

# %% [markdown]
# This search fails on purpose, with another new-old inversion: Ana reads platform 4 and then the initial value.
# Now search your own client, which writes back, within the same bounds.

# %% run
searched = model_check(Replica, 3, client=NoRetries, workload=two_reads,
                       judge=linearizable(Register()))

# %% claim solved
assert searched and "search complete" in output

# %% [markdown]
# A complete search without a violation proves that every history within these bounds is linearizable.
# It says nothing about a second writer, retries or restarts.

# %% [markdown]
# ## 7. On real processes
# Now three of your replicas and three of your clients each run in their own process.
# In this tour, a write is interrupted halfway, and Ana and Ben read from different majorities.

# %% cluster recorded=register_tour
from tours import register
tour = await register.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# After the tour, kill two replicas and send a read.
# Without a majority, operations time out with an unknown outcome, but none returns a wrong value.

# %% claim solved
def lose_majority(run):
    run.at(100, run.crash, "n1").at(100, run.crash, "n2")
work = {"box": [("write", None, f"platform {n}") for n in range(20)], "ana": [("read",)] * 20}
stalled = simulate(Replica, client=RegisterClient, workload=work, script=lose_majority).history
assert check_linearizable(stalled, Register())
assert {op.outcome for op in stalled if 100_000 < op.invoked_us < 1_500_000} == {"info"}

# %% [markdown]
# ## 8. Measure the cost
# What do the write-back and slow replicas cost?
# The next cell runs 200 operations on five replicas, with and without the write-back.
# It then slows down one, two and three of the replicas to 80 ms each way.

# %% chart
from demos import median_ms

rows = [(median_ms(NoWriteBack, n), median_ms(RegisterClient, n))
        for n in range(4)]
print("slow replicas   regular read   atomic read   write   "
      "(median latency in ms)")
for slow, (regular, atomic) in enumerate(rows):
    print(f"{slow:13} {regular.get('read', 0):14.1f} "
          f"{atomic.get('read', 0):13.1f}",
          f"{atomic.get('write', 0):7.1f}")

# %% [markdown]
# An atomic read takes two round trips, so its latency is twice that of a regular read.
# (If your client skips the write-back when a majority already has the value, the two are about equally fast here, because no read overlaps a write.)
# One or two slow replicas make little difference, because the other three still form a majority.
# With three slow replicas, every majority includes one of them, and each round trip takes 160 ms.

# %% claim solved
assert all(1.9 < atomic["read"] / regular["read"] < 2.1 for regular, atomic in rows)
assert rows[2][1]["read"] < 1.25 * rows[0][1]["read"] and round(rows[3][0]["read"]) == 160

# %% [markdown]
# ## 9. Summary
# ABD builds an atomic register from replicas that keep the highest tag and clients that wait for majorities.
# Quorum intersection ensures that a read sees every completed write, and the write-back ensures that later reads see at least the same value.
# The algorithm needs no leader and no synchronized clocks, and its safety does not depend on timeouts.
# Without a majority, it remains safe but is unavailable.
#
# | term | meaning |
# |---|---|
# | majority quorum | More than half of the replicas. Any two majorities intersect. |
# | phase | One round of requests, which ends when a majority has replied. |
# | write-back | A reader stores a value on a majority before returning it. |
# | regular register | A read returns the latest completed write or a concurrent one. |
# | atomic register | A linearizable register, which has no new-old inversions. |

# %% [markdown]
# ### Questions
# 1. Without the write-back, can two readers see an inversion while no writer is running?
# 2. Why must a replica acknowledge an update that it does not store?
# 3. Your client reports an unknown outcome after a timeout in either phase. When could it safely report that a write failed?
# 4. What goes wrong if a replica loses its state in a crash, even if only one replica is ever down at a time?
# 5. Can two clients use this register as a counter, by reading it and writing the value plus one?
#
# <details><summary>Answers</summary>
#
# 1. Yes, if an earlier writer crashed or gave up halfway. Its value is on a minority of the replicas, where one reader finds it and the next does not.
# 2. The client needs a majority to have its value *or a newer one*. Without the acknowledgement, a write that has been overtaken could never complete.
# 3. In the query phase. No replica has received the value yet, so the write cannot take effect.
# 4. Suppose that n1 and n2 acknowledge a write, and n1 then forgets it. A read from the majority n1 and n3 misses a completed write.
# 5. No. Both may read 7 and write 8: each operation is atomic, but the pair is not. An atomic read-modify-write, such as compare-and-set, needs consensus if clients can crash (Herlihy 1991). That is the subject of lab 08.
#
# </details>
#
# ### In production
# - At QUORUM, Cassandra repairs stale replicas *before* a read returns. This "blocking read repair" is a write-back. Its tags are wall-clock timestamps, however, so clock skew can reorder writes, as lab 06 shows.
# - Dynamo and Riak return first and repair later, so their reads are not atomic. With the sloppy quorums of part c, they are not even regular.
# - etcd and ZooKeeper order writes through a leader instead, because they also offer conditional updates such as compare-and-set.
#
# ### Going further
# - 15 min: if all replies to a read carry the same tag, the read can skip its write-back. Why? Change `read_newest` accordingly; the checks accept it.
# - 1 h: skip the query phase of a write by using the client's clock as the number. Find a history in which clock skew loses a completed write.
# - An evening: with one writer, two readers and three replicas, try to complete every operation in a single round trip while tolerating one crash. Explain why each attempt fails. Dutta et al., *How Fast Can a Distributed Atomic Read Be?* (2004), give the exact bound.
#
# ### Reading
# - Attiya, Bar-Noy and Dolev, *Sharing Memory Robustly in Message-Passing Systems* (1995), for the single-writer algorithm and its proof.
# - Lynch and Shvartsman, *Robust Emulation of Shared Memory Using Dynamic Quorum-Acknowledged Broadcasts* (1997), for multiple writers.
# - Herlihy and Wing, *Linearizability: A Correctness Condition for Concurrent Objects* (1990), section 1.
#
# In part c, you give up these guarantees to stay available without a majority.
