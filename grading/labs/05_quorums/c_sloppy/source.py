# %% part=sloppy

# %% [markdown]
# # Lab 05c: Sloppy quorums and hinted handoff
# > Two of the three replicas that store Ana's shopping cart are unreachable. The shop would rather risk an outdated cart than lose a sale.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | parts a and b of this lab: quorums, tags, and persisting an update before acknowledging it |
# | You will be able to | keep accepting writes when a quorum is unreachable; deliver those writes with hinted handoff; show in a history which guarantee this gives up |

# %% setup
from labkit import Register, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from given import *

use_answers("5.6")

# %% [markdown]
# ## 1. When the quorum is unreachable
# A large store has many more nodes than it has copies of each key.
# Each key has a **preference list**, which ranks the nodes that may store it.
# The first N nodes on the list are the key's **home replicas**.
#
# Our store has five nodes and N = 3 (`HOMES`), and the home replicas of Ana's cart are n1, n2 and n3.
# With **strict quorums** and R = W = 2, she needs two of those three.
# Now a partition separates Ana, n3, n4 and n5 from n1 and n2 for two seconds.

# %% predict
predict("5.11", "With strict quorums, Ana can reach only one home replica. "
        "What happens to her writes?", key="strict_writes",
        options={"ok": "they complete",
                 "info": "they time out with an unknown outcome",
                 "fail": "they are rejected"})

# %% run
side = ("ana", "n3", "n4", "n5")
cut = dict(nodes=5, workload=CART, script=cut_off(0, 2_000, *side),
           delay_ms=(2, 5))
run = simulate(Replica, client=StrictStore, until_ms=2_400, **cut)
display(history_figure(run, names={"ana": "ana"}, to_scale=True,
                       title="Strict quorums during the partition"))
reveal("strict_writes",
       next(op.outcome for op in run.history if op.f == "write"))

# %% [markdown]
# All four operations time out, although n4 and n5 are reachable the whole time.
#
# For Amazon, rejecting an update to a cart was worse than occasionally showing an outdated one.
# Its Dynamo store (DeCandia et al. 2007) therefore accepts writes even in this situation.
#
# 1. The client uses the first N *healthy* nodes of the preference list. This is a **sloppy quorum**.
# 2. A node that replaces a home replica is a **fallback**. It stores the write separately as a **hint**, labelled with the intended recipient, the hint's *owner*.
# 3. When the owner is reachable again, the fallback delivers the write and deletes the hint. This is **hinted handoff**.

# %% claim
assert [op.outcome for op in run.history] == ["info"] * 4

# %% run
from diagram_notes import hints
from diagrams import hinted_handoff

scripted = hinted_handoff()
spacetime(scripted,
          title="n4 accepts a write for n1 and hands it off (scripted run)",
          notes=hints, nodes=("n1", "n4", "ana", "n2", "n3"))

# %% claim
assert "stores a hint for n1" in output
assert "gets the write from n4" in output

# %% [markdown]
# In this scripted run, only n1 is unreachable.
# Ana sends a normal `Update` to n2 and n3, and a `HintedUpdate` to the fallback n4.
# After the partition heals, n4 hands the write off to n1, which acknowledges it.

# %% claim
arrived = [(e.peer, e.node, type(e.data)) for e in scripted.trace.of_kind("deliver") if e.node != "ana"]
assert arrived == [("ana", "n2", Update), ("ana", "n3", Update), ("ana", "n4", HintedUpdate),
                   ("n4", "n1", Handoff), ("n1", "n4", HandoffReply)]

# %% [markdown]
# Hints take up space, so the fallback should delete them as early as it safely can.
# Make a prediction now; section 5 tests all three options.

# %% predict
predict("5.13", "The fallback has sent a hint to its owner. What is the "
        "earliest safe moment to delete it?", key="delete_hint",
        options={"sent": "immediately",
                 "any_ack": "on any acknowledgement from the owner",
                 "matching_ack":
                     "when the owner acknowledges this hint's tag"})

# %% [markdown]
# ## 2. Sloppy quorums
# In the given client, `SloppyStore`, every request goes to N nodes.
# A read waits for R replies to its query.
# A write does the same to choose its tag, and then waits for W acknowledgements of its update.
# If a node does not reply in time, the client adds it to `self.suspects` for the rest of the operation.
# The client calls your `targets` method whenever it sends or retransmits a request.
#
# ### Exercise 5.11: choose the first N healthy nodes

# %% exercise=5.11
@exercise("5.11", into=SloppyStore)             # about 4 lines
def targets(self) -> dict[NodeId, NodeId | None]:
    """Return the nodes to contact, each mapped to the home replica that it
    replaces.

    - A home replica that is not suspected maps to None. Leave out suspected
      nodes.
    - Each suspected home replica gets a fallback: a node that is neither a
      home replica nor suspected. Pair them in preference-list order, first
      with first.
    - If you run out of fallbacks, the remaining home replicas are not
      replaced.

    `self.peers` is the preference list, and its first HOMES nodes are the home
    replicas. `self.suspects` is the set of suspected nodes.
    """
    # STUB: which nodes are healthy?
    # BEGIN SOLUTION
    homes, others = self.peers[:HOMES], self.peers[HOMES:]
    healthy = {home: None for home in homes if home not in self.suspects}
    fallbacks = (peer for peer in others if peer not in self.suspects)
    suspected = (home for home in homes if home in self.suspects)
    return healthy | dict(zip(fallbacks, suspected, strict=False))
    # END SOLUTION

# %% check=5.11
check("5.11")

# %% hints=5.11
# - Split the preference list into home replicas and other nodes first. Then filter both by `self.suspects`.
# - Pair the healthy other nodes with the suspected home replicas, both in order. `zip` stops at the end of the shorter list.
# - Return `{home: None for home in homes if home not in self.suspects} | dict(zip(healthy_others, suspected_homes))`.

# %% [markdown]
# ## 3. Hinted handoff
# Every node runs `StandIn`, which extends your replica from part b so that it can act as a fallback.
# While it has hints, a timer sends each one to its owner every 100 ms (`HANDOFF_MS`).
# The fallback does not need to know when the owner is back: it keeps trying until it gets an acknowledgement.

# %% run
show_source(HintedUpdate, UpdateReply, Handoff, HandoffReply, StandIn.on_timer)

# %% [markdown]
# ### Exercise 5.12: store a hint
# A fallback keeps hints separate from its own data, so that it knows what to deliver, and what it can delete afterwards.

# %% exercise=5.12
@exercise("5.12", into=StandIn)                 # about 6 lines
def keep_hint(self, source: NodeId, update: HintedUpdate) -> None:
    """Store a write on behalf of `update.owner`, and acknowledge it.

    - `self.hints[owner]` holds the newest (tag, value) for each owner. An
      older update does not replace it.
    - Leave this node's own `self.tag` and `self.value` unchanged.
    - Persist the hints with `self.save_hints()` before you reply.
    - Send `source` one UpdateReply with the update's phase, even if it is
      outdated.
    - Make sure that the timer "handoff" (HANDOFF_MS) is set while there are
      hints.
    """
    # STUB: find the hint, then as in 5.6
    # BEGIN SOLUTION
    current, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > current:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))
    # END SOLUTION

# %% check=5.12
check("5.12")

# %% hints=5.12
# - This is exercise 5.6 with one (tag, value) per owner, plus a timer.
# - `self.hints.get(update.owner, (NO_TAG, None))` is the current hint. If the update is newer, replace the hint, save, and set the timer. Reply in every case.
# - If `update.tag` is higher, set `self.hints[update.owner] = update.tag, update.value`, then call `self.save_hints()` and `self.set_timer("handoff", HANDOFF_MS)`. Outside the `if`, call `self.send(source, UpdateReply(update.phase))`.

# %% [markdown]
# ### Exercise 5.13: delete a delivered hint
# A handoff can be lost, and a newer hint for the same owner can arrive while a handoff is in flight.
#
# Suppose that n4 sends n1 the hint with the tag (1, "ana"), and then receives a write for n1 with the tag (2, "ana").
# n1 acknowledges the first handoff, and later acknowledges the second one twice.
# What should n4 hold after each of these three acknowledgements?

# %% exercise=5.13
@exercise("5.13", into=StandIn)                 # about 4 lines
def on_handoff_reply(self, source: NodeId, reply: HandoffReply) -> None:
    """Handle the owner `source`'s acknowledgement of the handoff with
    `reply.tag`.

    - Safety: keep a hint until its owner is known to have that write or a
      newer one.
    - Progress: once the owner acknowledges the write that its hint holds, the
      hint is gone, even after a restart.
    - Acknowledgements can be late or duplicated. Ignore one that does not let
      you delete a hint.

    `self.hints` maps each owner to a (tag, value). `self.save_hints()`
    persists it.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: which hint do you hold now?
    # BEGIN SOLUTION
    if source in self.hints and self.hints[source][0] <= reply.tag:
        del self.hints[source]
        self.save_hints()
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 5.13</summary>
#
# - You may keep or delete a hint with a lower tag.
#
# </details>

# %% check=5.13
check("5.13")

# %% hints=5.13
# - By the time the acknowledgement arrives, the hint may have been deleted, or replaced by a newer one.
# - `self.hints[source]` is a pair (tag, value). If its tag is `reply.tag`, delete the hint and persist the change. Keep a hint with a higher tag, and do nothing if there is no hint.
# - Under `if source in self.hints and self.hints[source][0] <= reply.tag:`, write `del self.hints[source]` and `self.save_hints()`.

# %% [markdown]
# ### Exercise 5.14: serve reads from hints
# Suppose that Ana writes to n3, n4 and n5, and then reads her cart while n3 is slow.
# Her read quorum consists of two fallbacks, which hold the cart only as hints.

# %% exercise=5.14
@exercise("5.14", into=StandIn)                 # about 1 line
def newest_held(self) -> tuple[Tag, str | None]:
    """Return the (tag, value) with which this node replies to a query.

    - Choose the pair with the highest tag among the node's own
      (`self.tag`, `self.value`) and all pairs in `self.hints`.
    - Do not modify any state.
    """
    # STUB: take the maximum, with hints
    # BEGIN SOLUTION
    return max([(self.tag, self.value), *self.hints.values()],
               key=lambda pair: pair[0])
    # END SOLUTION

# %% check=5.14
check("5.14")

# %% hints=5.14
# - Put all the pairs in one list.
# - The list is `[(self.tag, self.value), *self.hints.values()]`. Compare only the tags.
# - Use `return max([(self.tag, self.value), *self.hints.values()], key=lambda pair: pair[0])`.

# %% [markdown]
# ### All together
# This check partitions the home replicas, crashes fallbacks, and loses and duplicates messages.
# It tests that operations still complete, that a client reads its own writes during a stable partition, that every hint reaches its owner, and that the newest acknowledged write survives crashes.

# %% check=5.H
check("5.H")

# %% [markdown]
# ## 4. Writing during a partition
# Here is the partition of section 1 with your sloppy quorums.

# %% run
run = simulate(StandIn, client=SloppyStore, until_ms=2_400, **cut)
history_figure(run, check_linearizable(run.history, Register()))

# %% [markdown]
# All four operations complete.
# Each one takes a little over 60 ms, because the client waits for one timeout before it turns to the fallbacks.
#
# The next diagram shows a single write during a partition of 250 ms.
# The first handoffs from n4 and n5 are lost, and their retries succeed after the partition heals.

# %% claim solved
assert len(run.history) == 4
assert all(op.outcome == "ok" and 60_000 < op.returned_us - op.invoked_us < 80_000 for op in run.history)

# %% run
from diagram_notes import carries_the_write, hints

short = dict(nodes=5, script=cut_off(0, 250, *side), delay_ms=(2, 5))
run = simulate(StandIn, client=SloppyStore, workload={"ana": CART["ana"][:1]},
               until_ms=360, **short)
spacetime(run, title="n4 and n5 hand their hints off to n1 and n2",
          notes=hints, show=carries_the_write)

# %% claim solved
assert "stores a hint for n2" in output
assert "gets the write from n5" in output

# %% claim solved
handoffs = [(e.kind, e.time_us > 250_000) for e in run.trace if e.kind in ("drop", "deliver") and isinstance(e.data, Handoff)]
assert handoffs == [("drop", False)] * 2 + [("deliver", True)] * 2
assert [run.observe(id)["value"] for id in ("n1", "n2", "n3")] == ["1 book"] * 3

# %% [markdown]
# ## 5. Reading across the partition
# Ben shares Ana's account, but he is on the other side of the partition, with n1 and n2.

# %% predict
predict("5.14", "Ana has added a book to the cart. What does Ben read "
        "afterwards, while the partition lasts?", key="other_side",
        options={"fresh": "1 book", "stale": "an empty cart",
                 "blocked": "nothing: his read times out"})

# %% run
together = {"ana": [("write", None, "1 book"), ("write", None, "2 books")],
            "ben": [("read",)] * 9}
run = simulate(StandIn, client=SloppyStore, workload=together, until_ms=1_500,
               **short)
display(history_figure(run, check_linearizable(run.history, Register())))
reads = [
    op.result for op in run.history
    if op.client == "ben" and op.outcome == "ok"]
reveal("other_side",
       "blocked" if len(reads) < 9 else "fresh" if reads[-1] else "stale")

# %% [markdown]
# Ana's write had a quorum of W = 2, and Ben's reads have a quorum of R = 2, yet his last reads are stale.
# R + W > N guarantees an intersection only if both quorums come from the same N nodes.
# Here, Ana used n3, n4 and n5, while Ben used n1 and n2.
# The register is no longer even regular.

# %% claim solved
from checks import irregular
first = next(op for op in run.history if op.f == "write")
last = [op for op in run.history if op.client == "ben"][-1]
assert reads == [None] * 9 and last.result is None and last.invoked_us > first.returned_us
assert irregular(run.history) and "not linearizable" in output

# %% [markdown]
# ### Break it
# These two fallbacks delete their hints earlier than yours does.

# %% run
class DeletesOnSend(StandIn):
    def on_timer(self, name):
        StandIn.on_timer(self, name)
        self.hints = {}
        self.save_hints()

class DeletesOnAnyAck(StandIn):
    def on_handoff_reply(self, source, reply):
        self.hints.pop(source, None)
        self.save_hints()

# %% [markdown]
# In the next run, Ana cannot reach n1 or n2, and writes twice.
# The acknowledgements of the first handoffs arrive late, just after her second write.
# Then a brief partition drops the next handoffs.

# %% run
def unlucky(run):
    for home, fallback in (("n1", "n4"), ("n2", "n5")):
        run.set_link("ana", home, loss=1)
        run.set_link(home, fallback, delay_ms=(150, 150))
    run.at(0, run.invoke, "ana", "write", None, "1 book")
    run.at(230, run.invoke, "ana", "write", None, "2 books")
    cut_off(380, 450, "n1", "n2")(run)

# %% chart
policies = {
    "sent": DeletesOnSend, "any_ack": DeletesOnAnyAck, "matching_ack": StandIn}
carts = {}
for policy, node in policies.items():
    run = simulate(node, nodes=5, client=SloppyStore, workload={"ana": []},
                   script=unlucky, delay_ms=(3, 3))
    carts[policy] = {
        home: run.observe(home)["value"] for home in ("n1", "n2", "n3")}
    print(f"{node.__name__:16}", carts[policy])
safe = [
    policy for policy in policies
    if set(carts[policy].values()) == {"2 books"}]
if safe:
    display(reveal("delete_hint", safe[0]))

# %% [markdown]
# With either shortcut, Ana's second write ends up on n3 alone, although it was acknowledged with W = 2.
# A read from n1 and n2 would return the old cart long after the partition has healed.
# Your fallback keeps the hint until its tag is acknowledged, so all three home replicas get the write.
# All the rules are in [the notes on sloppy quorums and hinted handoff](../notes/05_quorums.md#Sloppy-quorums-and-hinted-handoff).

# %% claim solved
assert carts["sent"] == carts["any_ack"] == {"n1": "1 book", "n2": "1 book", "n3": "2 books"}
assert safe == ["matching_ack"] and [op.outcome for op in run.history] == ["ok"] * 2

# %% [markdown]
# ## 6. On real processes
# Now five nodes and two clients each run in their own process.
# The cell cuts off n1 and n2, waits until n4 holds a hint, and then kills and restarts n4.
# It heals the partition once the clients have finished, and waits until all hints have been delivered.

# %% cluster recorded=handoff
work = {f"c{c}": [("write", None, f"c{c}.{n}") if n % 3 else ("read",)
                  for n in range(1, 31)] for c in (1, 2)}
cluster = start_cluster(StandIn, nodes=5, client=SloppyStore, workload=work,
                        delay_ms=(5, 15), recorded="handoff")

def hints_on(node):
    return cluster.observe(node).get("hints")

await cluster.until(lambda: len(cluster.history) > 6)
cluster.partition(("n1", "n2"), ("n3", "n4", "n5", "c1", "c2"))
await cluster.until(lambda: hints_on("n4"))
cluster.crash("n4")
cluster.restart("n4")
await cluster.until(lambda: cluster.finished and hints_on("n4"), timeout_s=60)
cluster.heal()
await cluster.until(lambda: not any(map(hints_on, cluster.system.node_ids)))
cluster.close()
completed = sum(op.outcome == "ok" for op in cluster.history)
print(f"{completed} of {len(cluster.history)} operations completed.")
history_figure(cluster)

# %% [markdown]
# Operations are slower during the partition, because each one waits for a timeout, but the store stays available.
# Here is the final state of each node:

# %% run
for node in ("n1", "n2", "n3", "n4", "n5"):
    state = cluster.observe(node)
    print(node, state["tag"], state["value"],
          "hints:", state["hints"] or "none")

# %% [markdown]
# No hints remain: each fallback has delivered the newest write that it held.
# Usually, all three home replicas now agree.
# If n4 was slow to restart in your run, it may have missed the last writes, and then n1 is still behind.

# %% claim solved
assert output.count("hints: none") == 5
hinted = [e.data for e in cluster.trace.of_kind("deliver") if type(e.data).__name__ == "HintedUpdate"]
assert hinted and all(cluster.observe(update.owner)["tag"] >= update.tag for update in hinted)

# %% [markdown]
# ## 7. Measure the trade-off
# Finally, we compare strict and sloppy quorums on six nodes, during a partition of one second.
# A writer is on one side, and a reader is on the other side with n6 and either one or two of the home replicas.
# We count only the operations that start and end during the partition.
# A read is *fresh* if it completes and misses no completed write.

# %% chart
import pandas
from demos import compare
from labkit.figures import enable, finished

alt = enable()
frame = pandas.DataFrame([
    compare(quorums, client, homes) for homes in (1, 2)
    for quorums, client in (("strict", StrictStore), ("sloppy", SloppyStore))])
long = frame.melt(["quorums", "homes"], var_name="metric", value_name="share")
bars = alt.Chart(alt.Data(values=long.to_dict("records"))).mark_bar().encode(
    x=alt.X("share:Q", scale=alt.Scale(domain=[0, 1]),
            axis=alt.Axis(format="%")),
    y=alt.Y("quorums:N", title=None))
labels = bars.mark_text(align="left", dx=3).encode(
    text=alt.Text("share:Q", format=".0%"))
grid = (bars + labels).properties(width=150, height=50).facet(
    row=alt.Row("homes:N", title="home replicas on the reader's side"),
    column=alt.Column("metric:N", title=None))
finished(grid, frame.to_dict("records"),
         "Availability and freshness during the partition")

# %% [markdown]
# With strict quorums, every read that completes is fresh, but the side with only one home replica is unavailable.
# With sloppy quorums, every operation completes on both sides, but reads are fresh only until the first write completes on the other side.
# No row has three full bars, and no protocol can avoid this choice during a partition, as lab 07 explains.

# %% claim solved
table = frame.set_index(["quorums", "homes"])
assert table.loc["strict", 1].to_dict() == {"fresh reads": 0, "completed reads": 0, "completed writes": 1}
assert table.loc["strict", 2].to_dict() == {"fresh reads": 1, "completed reads": 1, "completed writes": 0}
sloppy = table.loc["sloppy"]
assert (sloppy[["completed reads", "completed writes"]] == 1).all(axis=None) and (sloppy["fresh reads"] < 0.25).all()

# %% [markdown]
# ## 8. Summary
# A sloppy quorum uses the first N healthy nodes, so operations complete as long as enough nodes of any kind are reachable.
# A fallback persists each hint, and deletes it only after the owner has acknowledged its tag.
# Read and write quorums no longer have to intersect, so reads can be stale even with R + W > N.
# Hinted handoff only delivers writes that have a hint.
# Other missed writes need read repair, or the anti-entropy of lab 06.
#
# | term | meaning |
# |---|---|
# | preference list | The order in which nodes are responsible for a key. |
# | home replica | One of the first N nodes in the preference list. |
# | sloppy quorum | R or W of the first N healthy nodes. |
# | fallback | A node that accepts writes for an unreachable home replica. |
# | hint | A write that a fallback stores, together with its intended recipient. |
# | hinted handoff | The fallback delivers its hints once their owners are reachable. |

# %% [markdown]
# ### Questions
# 1. Two clients on opposite sides of a partition both complete a write. What do the home replicas hold after the handoffs, and what happens to the other write?
# 2. A fallback's disk fails permanently. Which acknowledged writes are lost?
# 3. Why does an owner acknowledge a handoff even if it already has a higher tag?
# 4. What do you gain from a preference list that alternates between two datacenters?
# 5. Is a sloppy quorum with W = N safer than one with W = 2?
#
# <details><summary>Answers</summary>
#
# 1. They converge on the write with the higher tag, and the other write is silently discarded. This policy is called last writer wins, although the higher tag need not belong to the later write. Lab 06 shows how to keep both.
# 2. Only those that no other node has. With W = 2, every acknowledged write has a second copy, so losing one takes a second failure.
# 3. Otherwise the fallback would keep the hint and retry forever. It only needs to know that the owner has this write or a newer one.
# 4. Every key has home replicas in both datacenters, so its data can survive the loss of either one.
# 5. It is more durable, because each write is on more disks. It still does not prevent stale reads, because a reader may use different nodes.
#
# </details>
#
# ### In production
# - Riak uses sloppy quorums by default. Its `pr` and `pw` options require a number of replies from home replicas, which it calls primaries.
# - Cassandra stores hints on the coordinator, by default for the first three hours of an outage. They do not count towards QUORUM, so its quorums are strict.
# - Despite its name, Amazon's DynamoDB does not use this design. Each of its partitions has a leader, elected with Multi-Paxos.
#
# ### Going further
# - 15 min: make hints expire after one second. Which check notices?
# - 1 h: require at least one home replica in every write quorum, like Riak's `pw = 1`. How does that affect availability and durability?
# - An evening: store many keys, and use a Merkle tree to find the keys on which two replicas differ. (Lab 06 does this.)
#
# ### Reading
# - DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007), sections 4.5 and 4.6.
# - Terry et al., *Managing Update Conflicts in Bayou, a Weakly Connected Replicated Storage System* (1995), for merging conflicting updates.
# - Bailis and Ghodsi, *Eventual Consistency Today: Limitations, Extensions, and Beyond* (2013).
#
# #### Reading guide
# DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007).
# Read sections 4.1, 4.3 to 4.6, and 5 (about 35 minutes).
# Skip the related work, the rest of section 4 and the measurements in section 6; labs 06 and 12 return to this paper.
#
# 1. Your writer in exercise 5.3 queries R replicas before it chooses a tag, but a put in section 4.5 has no query phase. Where does its version come from? Two clients read the same value, and then write concurrently through different nodes. What does a later read return in each system?
# 2. In exercise 5.1, you wait for W acknowledgements, but section 4.5 waits for only W − 1. Why is the write just as durable? With N = 3 and W = 2, count the message delays of a write in both designs, from the client's request to its completion. Assume a single writer that contacts the right nodes directly.
# 3. Section 5 lists the steps of a read and then describes read repair. Where would you insert the write-back of exercise 5.9, and what would it cost? Use sections 4.4 and 4.6 to give two reasons why Dynamo would still not be an atomic register.
#
# The store is now available during a partition, but concurrent writes can conflict.
# Version vectors detect those conflicts, and CRDTs resolve them.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("05")
