# %% part=crdts

# %% [markdown]
# # Lab 06b: CRDTs
# > Four people edit the same shopping list on their phones while their train is in a tunnel. When the phones reconnect, who merges the four lists?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a: siblings, dots and causal contexts |
# | You will be able to | explain why a semilattice gives strong eventual consistency; implement a PN-counter, an observed-remove set, a last-writer-wins map and a sequence CRDT |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. State-based CRDTs
# Each phone is a replica, and the tunnel is a network partition.
# We start with something simpler than a list: a counter of the likes for a song.
# During the partition, n1 counts 3 likes and n2 counts 4.
# Once they reconnect and exchange their totals, both should read 7.

# %% predict
predict("6.5", "The network can duplicate and reorder messages. Which way of "
        "merging two totals is correct?", key="merge_totals",
        options={"max": "take the maximum", "sum": "add them",
                 "neither": "neither"})

# %% run
merges = {"max": max, "sum": lambda a, b: a + b}
totals = {
    name: (merge(3, 4), merge(merge(3, 4), 4))
    for name, merge in merges.items()}
for name, (once, twice) in totals.items():
    print(f"{name}: n1 reads {once}, "
          f"and {twice} after a duplicate of n2's message")
display(
    reveal("merge_totals",
           next((n for n in totals if totals[n] == (7, 7)), "neither")))

# %% claim
assert totals == {"max": (4, 4), "sum": (7, 11)}

# %% [markdown]
# The maximum loses likes, and the sum counts a duplicate message twice.
# A total does not contain enough information to be merged, so a replica must store more than the value that clients read.
# We are free to design that state, as long as its **merge** function has three properties.
#
# - **Commutative**: merge(a, b) = merge(b, a), so messages may be reordered.
# - **Associative**: merge(merge(a, b), c) = merge(a, merge(b, c)), so updates may be relayed through other replicas.
# - **Idempotent**: merge(a, a) = a, so messages may be duplicated.
#
# A set of states with such a merge is a **join-semilattice**.
# Write a ≤ b if merge(a, b) = b, meaning that b already includes everything in a.
# This is a partial order, and merge(a, b) is the least upper bound, or **join**, of a and b.
# Integers with max, sets with union and version vectors with `join` are all examples.
#
# If every local update also moves the state upwards in this order, the data type is a state-based **conflict-free replicated data type** (CRDT).
# A replica's state is then the join of all the updates that it has received, whatever their order.
# So a CRDT provides strong eventual consistency, as long as updates eventually reach every replica (Shapiro et al. 2011).
# The guarantee that the same updates give the same state is called *strong convergence*.
#
# An **operation-based CRDT** broadcasts each update, such as "add 3", instead of the state.
# Its replicas converge if concurrent operations *commute*, that is, give the same state in either order.
# The messages are smaller, but the network layer must do more.
# It must deliver every operation exactly once, or the 3 likes would be lost or counted twice.
# Most types also need causal order (lab 02), so that the removal of an item cannot overtake its addition.
# We build state-based CRDTs, which need neither guarantee.
#
# The **PN-counter** stores one entry per replica for increments (P, here `added`), and one for decrements (N, here `taken`).

# %% run
show_source(Counter)

# %% [markdown]
# All four CRDTs in this notebook use the same protocol, which is implemented by the class `Replicated` and shown here as a scripted run of the counter.
# A replica applies an update locally, sends its whole `State` to its peers, and replies to the client without waiting for them.
# Each peer merges that state into its own, and here both clients then read 7.
# Replicas also resend their state periodically, in case a message is lost.

# %% run
from diagram_notes import merges
from demos import local_text, scripted_counter, your_code

scripted = scripted_counter()
spacetime(scripted,
          title="c1 adds 3 and c2 adds 4, and then both read (scripted)",
          notes=merges)

# %% claim
assert output.count("merges: 3 + 4 = 7") == 2
assert [e.data.result for e in scripted.trace.of_kind("deliver")[-2:]] == [7, 7]

# %% [markdown]
# ### Exercise 6.5: merge PN-counters
# `change` and `read` are given.
# Each replica changes only its own entries, and every entry only grows.

# %% exercise=6.5
@exercise("6.5", into=Counter)                  # about 5 lines
def merge(self, other: Counter) -> Counter:
    """Return the join of the two counters.

    - For each replica, keep the higher of its two entries. A missing entry is
      0.
    - Merge `added` and `taken` separately.
    - Both fields of the result are sorted pairs.

    `dict(self.added)` converts pairs to a dict, and `as_pairs` converts them
    back.
    """
    # STUB: merge added and taken separately
    # BEGIN SOLUTION
    def highest(mine: Pairs, theirs: Pairs) -> Pairs:
        both = dict(mine)
        for replica, number in theirs:
            both[replica] = max(number, both.get(replica, 0))
        return as_pairs(both)

    return Counter(highest(self.added, other.added),
                   highest(self.taken, other.taken))
    # END SOLUTION

# %% check=6.5
check("6.5")

# %% hints=6.5
# - One state has the entry 3 for n1, and the other has 5. Which is newer, and does it include the older one?
# - Start from `dict(self.added)`, loop over the pairs of `other.added`, and keep the higher number for each replica. Do the same for `taken`.
# - Use `both[replica] = max(number, both.get(replica, 0))` in the loop, and `as_pairs(both)` after it. A local function saves you from writing this twice.

# %% claim solved
# The scripted figure above shows the same messages as the real implementation.
work = {f"c{n}": [("add", None, n + 2), ("read",)] for n in (1, 2)}
real = simulate(Replicated, 2, client=Caller, workload=work, delay_ms=(5, 5), until_ms=35)
def messages(run):
    return sorted(str((e.node, e.peer, e.data)) for e in run.trace.of_kind("send"))
assert messages(real) == messages(scripted)

# %% [markdown]
# Why are decrements stored separately?
# If an entry could decrease, the higher entry would not always be the newer one, and the next merge could undo a decrement.
# The PN-counter is therefore the difference of two grow-only counters.
# Many CRDTs are composed from simpler ones in this way.
#
# ## 2. The observed-remove set
# Now back to the shopping list.
# A replicated set must support removals as well as adds.
# We could keep a permanent marker for each removed item, called a **tombstone**, but then the item could never be added again.
#
# The **observed-remove set** (OR-set) gives each add a unique **tag**: the element, the replica and a counter.
# A remove deletes only the tags that its replica has observed, so a concurrent add survives.

# %% run
show_source(Tag, ObservedRemoveSet)

# %% [markdown]
# Suppose that you merge two states, and only one of them has a certain tag.
# Either the other replica has never seen that add, or it has seen the add and removed it.
# The version vector `known` distinguishes the two cases, so the set needs no tombstones.

# %% predict
predict("6.6", "n1 has milk with the tag (n1, 2). n2 does not have that tag, "
        "and its known vector is n1:1. What does the merged set contain?",
        key="unseen_tag",
        options={"present": "milk", "absent": "no milk",
                 "depends": "it depends on which replica merges"})

# %% [markdown]
# ### Exercise 6.6: merge OR-sets
# This exercise gives you the requirements, and leaves the algorithm to you.
#
# Suppose that one state has the tags (tea, n1, 1) and (milk, n1, 2). The other has no tags, and its `known` is n1:1.
# Why does the second state lack the tea, and why does it lack the milk?

# %% exercise=6.6
@exercise("6.6", into=ObservedRemoveSet)        # about 5 lines
def merge(self, other: ObservedRemoveSet) -> ObservedRemoveSet:
    """Return the state that includes the updates of both sets.

    - The result has the tag of every add that either set has observed, unless
      either set has removed that tag. It has no other tags.
    - A removed tag must never come back, even in a later merge with an old
      state.
    - `known` includes exactly the adds that either set has observed.
    - Merging is commutative, associative and idempotent.

    `tags` is a frozenset. Helpers: `tag.is_known_to(vector)`,
    `vector.join(other)`.
    """
    # STUB: how can you recognize a removal?
    # BEGIN SOLUTION
    both = self.tags & other.tags
    new_there = {tag for tag in self.tags if not tag.is_known_to(other.known)}
    new_here = {tag for tag in other.tags if not tag.is_known_to(self.known)}
    return ObservedRemoveSet(both | new_there | new_here,
                             self.known.join(other.known))
    # END SOLUTION

# %% check=6.6
check("6.6")

# %% hints=6.6
# - Draw the two sets of tags as a Venn diagram. What should happen to a tag in each of the three regions?
# - Keep the tags that both sets have. Keep a tag that only one set has if the other set's `known` does not include it, because it is new there. Otherwise the other set has removed it, so drop it. The new `known` is the join of the two.
# - Take the union of `self.tags & other.tags`, `{t for t in self.tags if not t.is_known_to(other.known)}`, and the same with the two sets swapped. The new vector is `self.known.join(other.known)`.

# %% [markdown]
# A merge keeps a tag if both states have it, or if the state that lacks it has never seen it.
#
# The next cell merges the two states from the prediction, in both directions.

# %% run
at_n1 = ObservedRemoveSet(frozenset({Tag("milk", "n1", 2)}),
                          VersionVector((("n1", 2),)))
at_n2 = ObservedRemoveSet(frozenset(), VersionVector((("n1", 1),)))
with your_code():
    reads = [at_n1.merge(at_n2).read(), at_n2.merge(at_n1).read()]
    outcome = ("depends" if reads[0] != reads[1]
               else "present" if reads[0] else "absent")
    display(
        reveal("unseen_tag", outcome,
               f"n1 reads {reads[0]}, n2 reads {reads[1]}."))

# %% claim solved
assert reads == [("milk",)] * 2

# %% [markdown]
# ### Break it
# The replica below ignores `known` when it merges, and simply takes the union of the tags.
# Ana (c1) adds milk, and Ben (c2) sees it and removes it while n3 is paused.

# %% predict
predict("6.6", "After all replicas have exchanged their states, what does "
        "Ana read?", key="union_merge",
        options={"neither": "no milk with either merge",
                 "union": "milk with the union, but not with yours",
                 "both": "milk with both merges"})

# %% run
class Union(SetReplica):
    def on_message(self, source, message):
        if isinstance(message, State):
            mine, theirs = self.state, message.state
            self.keep(ObservedRemoveSet(mine.tags | theirs.tags,
                                        mine.known.join(theirs.known)))
        else:
            SetReplica.on_message(self, source, message)

def pause_n3(run):
    run.at(60, run.pause, "n3").at(400, run.resume, "n3")

work = {"c1": [("add", None, "milk")] + [("read",)] * 60,
        "c2": [("read",)] * 8 + [("remove", None, "milk")]}

# %% chart
reads = {}
for replica in (Union, SetReplica):
    run = simulate(replica, client=Caller, workload=work, script=pause_n3)
    reads[replica] = [op for op in run.history if op.client == "c1"][-1].result
    print(f"{replica.__name__}: Ana reads {reads[replica]}")
outcome = ("both" if reads[SetReplica]
           else "union" if reads[Union] else "neither")
reveal("union_merge", outcome)

# %% [markdown]
# Union is commutative, associative and idempotent, and yet the milk comes back.
# A remove makes the set of tags smaller, so it moves the state *down* in the order that union defines, and the next merge undoes it.
# In your OR-set, a state that has removed a tag is *above* a state that still has it.

# %% claim solved
assert (reads[Union], reads[SetReplica]) == (("milk",), ())

# %% [markdown]
# ## 3. The last-writer-wins map
# For some data, such as a phone number or a volume setting, last writer wins is the right policy.
# An LWW map stores a timestamped value (exercise 6.1) for each key and merges key by key, so writes to different keys never conflict.
#
# In part a, a slow clock made a write lose to the older write that its client had already read.
# We can fix that by choosing timestamps more carefully.

# %% run
show_source(Stamped, LastWriterMap)

# %% [markdown]
# ### Exercise 6.7: write to an LWW map
# When a replica overwrites an entry, it must pick a timestamp above the entry's, even if its own clock is behind.
# Hybrid logical clocks (lab 02) use the same idea.

# %% exercise=6.7
@exercise("6.7", into=LastWriterMap)            # about 5 lines
def put(self, key: str, value: Value, now_ms: int, writer: NodeId) -> LastWriterMap:
    """Return this map after `writer` writes `key` at local time `now_ms`.

    - The new entry is Stamped(timestamp, writer, value).
    - The timestamp is `now_ms`, unless the key's current entry has an equal or
      later timestamp. In that case, it is one more than the entry's timestamp.
    - The entries of other keys do not change, and do not affect the timestamp.
    - A value of None is a deletion. Store it like any other value, as a
      tombstone: otherwise a merge with an old state would bring the key back.
    - The entries of the result are (key, Stamped) pairs, sorted by key.
    """
    # STUB: first choose the timestamp
    # BEGIN SOLUTION
    entries = dict(self.entries)
    time_ms = (max(now_ms, entries[key].time_ms + 1) if key in entries
               else now_ms)
    entries[key] = Stamped(time_ms, writer, value)
    return LastWriterMap(
        tuple(sorted(entries.items(), key=lambda entry: entry[0])))
    # END SOLUTION

# %% check=6.7
check("6.7")

# %% hints=6.7
# - Must the new timestamp exceed every timestamp in the map, or only one of them?
# - `dict(self.entries)` lets you look up and replace an entry. The timestamp is the maximum of `now_ms` and the old timestamp plus one.
# - Use `time_ms = max(now_ms, entries[key].time_ms + 1) if key in entries else now_ms`. Then set the entry, and sort the items with `key=lambda entry: entry[0]`.

# %% [markdown]
# n1 and n3 both hold an entry for milk with the timestamp 500, and are cut off from each other.
# n1 writes "2 litres" and then "3 litres", while its clock shows 20 and 30.
# Afterwards, n3 writes "4 litres", while its clock shows 400.

# %% predict
predict("6.7", "Which value wins when the two maps are merged?",
        key="concurrent_overwrites",
        options=["2 litres", "3 litres", "4 litres"])

# %% run
before = LastWriterMap((("milk", Stamped(500, "n2", "1 litre")),))
with your_code():
    first = before.put("milk", "2 litres", 20, "n1")
    maps = (first.put("milk", "3 litres", 30, "n1"),
            before.put("milk", "4 litres", 400, "n3"))
    entries = [dict(state.entries)["milk"] for state in maps]
    winner = max(entries, key=lambda entry: (entry.time_ms, entry.writer))
    display(reveal("concurrent_overwrites", winner.value,
                   f"The entries are {entries[0]} and {entries[1]}."))

# %% claim solved
assert [entry.time_ms for entry in entries] == [502, 501]
assert dict(maps[0].merge(maps[1]).entries)["milk"] == winner == entries[0]

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Both clocks are behind the entry, so n1's writes get the timestamps 501 and 502, and n3's later write gets only 501.
# A write now always beats the writes to the same key that its replica has seen.
# Of two *concurrent* writes to the same key, one is still lost, and no clock can change that.
#
# </details>
#
# ## 4. A sequence CRDT
# In a shared document, positions are unstable: position 5 refers to a different place once someone else has inserted a character at position 2.
# The **replicated growable array** (RGA) therefore gives each character a permanent, unique id, and records the id of the character that it was inserted after.
# We call such a record a *cell*.
# A character at the very beginning of the text is inserted after the special id `START`, which is `(0, "")`.
#
# An id is a Lamport timestamp such as (7, "n2"): a counter that is higher than any the replica has seen, and the replica's id.
# A deleted cell remains as a hidden tombstone, because other replicas may have inserted characters after it.

# %% run
show_source(Cell, Text)

# %% [markdown]
# The cells form a tree, in which the children of a cell are the cells that were inserted directly after it.
#
# ```
# START ── (1,n1) a ──┬── (3,n1) b
#                     └── (2,n1) c ── (4,n2) d
# ```
#
# Here n1 typed "ac" and then inserted b between the two letters.
# So b, the child with the higher id, comes before c, and the text reads "abcd".

# %% predict
predict("6.8", "n3 inserts e after a, with the id (5, n3). What is the text "
        "now?", key="rga_insert", options=["aebcd", "abecd", "abcde"])

# %% [markdown]
# ### Exercise 6.8: order the cells
# Again you get only the requirements.
# They determine the order completely, but there are several ways to compute it.
#
# In the tree above, suppose that x is inserted after b with the id (6, n1), and that b is then deleted.
# Where does x belong? Would sorting all cells by their ids put it there?

# %% exercise=6.8
@exercise("6.8", into=Text)                     # about 6 lines
def order(self) -> tuple[CellId, ...]:
    """Return the ids of the cells that are not deleted, in reading order.

    - Every cell comes later than its parent, the cell named by its `after`
      field.
    - A cell and all of its descendants are contiguous, so concurrent inserts
      do not split a word that was typed from left to right.
    - Of two cells with the same parent, the one with the higher id comes
      first. Ids compare as tuples.
    - Deleting a cell hides only that cell. All others keep their order.

    Attributes: `self.cells`, `self.deleted`. The root, START, is not a cell.
    """
    # STUB: choose your own algorithm
    # BEGIN SOLUTION
    children: dict[CellId, list[CellId]] = {}
    for cell in self.cells:
        children.setdefault(cell.after, []).append(cell.id)
    found, stack = [], [START]
    while stack:
        id = stack.pop()
        found.append(id)
        stack += sorted(children.get(id, ()))  # the highest id is popped next
    return tuple(id for id in found if id != START and id not in self.deleted)
    # END SOLUTION

# %% check=6.8
check("6.8")

# %% hints=6.8
# - Read the example tree by hand. Which standard tree traversal visits the cells in that order?
# - Use a depth-first, pre-order traversal from START that visits children from the highest id to the lowest. Traverse deleted cells too, but leave them out of the result. Recursion is enough for the short texts in this lab, but a long text would exceed Python's recursion limit, so a stack is better.
# - Build a dict `children` from each id to the ids inserted after it. Then repeat `id = stack.pop()` and `stack += sorted(children.get(id, ()))`. At the end, leave out START and the ids in `self.deleted`.

# %% [markdown]
# The reading order is a depth-first traversal that visits each cell before its children, and the child with the highest id first.
# The [notes on state-based and operation-based CRDTs](../notes/06_multi_primary.md#CRDTs-that-send-states) list the rules of all four types, and prove that replicas converge.
#
# The next cell uses your `order` to read the tree from the prediction.

# %% run
a, c = Cell((1, "n1"), START, "a"), Cell((2, "n1"), (1, "n1"), "c")
text = Text(frozenset({a, c, Cell((3, "n1"), a.id, "b"),
                       Cell((4, "n2"), c.id, "d"),
                       Cell((5, "n3"), a.id, "e")}))
with your_code():
    display(reveal("rga_insert", text.read()))

# %% claim solved
assert text.read() == "aebcd"
assert Text(text.cells - {c}).read() == "aeb"  # answer 4: discarding c loses its child

# %% [markdown]
# Next, three people each type a word at the start of the same document during a partition.
# Are their letters interleaved after it heals?

# %% run
words = {"c1": "milk", "c2": "bread", "c3": "tea"}
work = {client: [("insert", n, letter) for n, letter in enumerate(word)]
                + [("read",)] * 80 for client, word in words.items()}
run = simulate(TextReplica, client=Caller, workload=work,
               script=outage(1, 300))
for client in words:
    texts = [
        op.result for op in run.history
        if op.client == client and op.f == "read"]
    print(client, "reads", " then ".join(map(repr, dict.fromkeys(texts))))

# %% [markdown]
# Each client first sees only its own word.
# After the partition heals, all three see the same text, and every word is intact.
# The order of the words is arbitrary, but the ids make it the same on every replica.

# %% claim solved
for client, word in words.items():
    texts = [op.result for op in run.history if op.client == client and op.f == "read"]
    assert (texts[0], texts[-1]) == (word, "teabreadmilk")

# %% [markdown]
# ### All together
# This check runs your four CRDTs with partitions, crashes, duplicated messages and clocks that jump backwards.
# At the end, all clients must read the same value, and that value must reflect the acknowledged updates.

# %% check=6.D
check("6.D")

# %% [markdown]
# ## 5. Compare the two sets
# We return to the family's cart.
# During a partition, each of six clients adds two items and removes one old item.
# We run this once with the union of the tags, which behaves like the cart of part a, and once with your OR-set.

# %% chart
old = [("add", None, f"old {n}") for n in range(1, 7)]
work = {f"c{n}": (old if n == 1 else []) + [("read",)] * 16
                 + [("add", None, f"new {n}a"), ("remove", None, f"old {n}"),
                    ("add", None, f"new {n}b")] + [("read",)] * 60
        for n in range(1, 7)}
rows = []
for policy, replica in {"union of tags": Union, "OR-set": SetReplica}.items():
    run = simulate(replica, client=Caller, workload=work,
                   script=outage(150, 500))
    ok = [op for op in run.history if op.outcome == "ok"]
    final = set(next((op.result for op in reversed(ok) if op.f == "read"), ()))
    added, removed = ({op.value for op in ok if op.f == f}
                      for f in ("add", "remove"))
    anomalies = {"adds lost": added - removed - final,
                 "removes undone": removed & final}
    rows += [{"policy": policy, "fate": fate, "count": len(items)}
             for fate, items in anomalies.items()]
loss_chart(rows, "Anomalies after a partition with six clients")

# %% [markdown]
# With the union, all six removed items are back in the cart.
# With the OR-set, no add is lost, no remove is undone, and the application has nothing to resolve.
#
# In return, the set stores metadata: tags and a version vector.
# It also has a fixed policy for a concurrent add and remove of the same element: the add wins.
# If your application needs a different policy, it needs a different CRDT.

# %% claim solved
assert [row["count"] for row in rows] == [0, 6, 0, 0]

# %% [markdown]
# ## 6. On real processes
# We now run three replicas of a text and three clients, each in its own process.
# We partition the replicas from each other, and each client types a word.
# Then we kill n3 with SIGKILL, restart it from its disk, heal the partition, and wait until the replicas have the same state.

# %% cluster recorded=text
words = {"c1": "milk ", "c2": "bread ", "c3": "tea "}
work = {client: [("read",)] * 4
                + [("insert", n, letter) for n, letter in enumerate(word)]
                + [("read",)] * 35 for client, word in words.items()}
cluster = start_cluster(TextReplica, nodes=3, client=Caller, workload=work,
                        gap_ms=60, delay_ms=(1, 4), recorded="text")
cluster.partition(["n1", "c1"], ["n2", "c2"], ["n3", "c3"])

def states():
    return [cluster.observe(id).get("state") for id in ("n1", "n2", "n3")]

# Wait until every client has typed its word.
await cluster.until(
    lambda: all(sum(op.client == client for op in cluster.history) > 10
                for client in words), timeout_s=60)
cluster.crash("n3")
cluster.restart("n3")
cluster.heal()
await cluster.until(lambda: cluster.finished and len(set(states())) == 1,
                    timeout_s=60)
final = [local_text(state) for state in states() if state]
cluster.close()
with your_code():
    print("n1, n2 and n3 read", [text.read() for text in final])

# %% [markdown]
# All three replicas have the same text, although they never coordinated.
# The word typed at n3 survived the crash, because a replica persists each update before it acknowledges it.

# %% claim solved
assert len(final) == 3 and len(set(final)) == 1
typed = [op.value for op in cluster.history if op.f == "insert" and op.outcome == "ok"]
assert all(final[0].read().count(letter) >= typed.count(letter) for letter in typed)

# %% [markdown]
# ## 7. Summary
# The states of a state-based CRDT form a join-semilattice: updates move upwards, and merge computes the join.
# Replicas therefore converge despite reordered and duplicated messages, without any coordination.
# Designing a CRDT means choosing the metadata that makes such a merge possible: an entry per replica, a tag per add, a timestamp per key or an id per character.
# Garbage-collecting that metadata is a hard problem, which this lab leaves out.
#
# | term | meaning |
# |---|---|
# | CRDT | A data type that replicas update without coordination, and that still converges. |
# | state-based CRDT | Replicas send their whole states and merge them. Operation-based CRDTs send updates instead. |
# | join-semilattice | A partial order in which any two elements have a least upper bound. |
# | tombstone | A marker that keeps deleted data from coming back. |
# | OR-set | A remove cancels only the adds that it has observed, so a concurrent add wins. |
# | RGA | A sequence in which each element has a unique id and refers to the element it was inserted after. |

# %% [markdown]
# ### Questions
# 1. Which property does the merge "add the other replica's total" violate? Which does "keep my own value" violate?
# 2. What goes wrong if a replica of a counter loses its disk and rejoins with the same id?
# 3. Two clients add milk concurrently. A third client has seen only one of the adds, and removes milk. Is milk in the merged set?
# 4. The text never discards a deleted cell. What would a replica need to know before it could?
#
# <details><summary>Answers</summary>
#
# 1. Addition is not idempotent, so a duplicate counts twice. "Keep my own value" is not commutative, so the replicas keep different values.
# 2. Its entries restart at 0. If it counts new updates before it has received its old entries from a peer, the next merge keeps the higher, old entries and loses those updates.
# 3. Yes. The tag that the third client had not observed survives.
# 4. It must know that every replica has seen the deletion, and that no insert after that cell is still in flight. That means waiting to hear from every replica, which no other operation of the CRDT has to do. In our tree, the cell must also have no children, because they would lose their place in the text.
#
# </details>

# %% [markdown]
# ### In production
# - Riak offers CRDT counters, sets and maps, and Redis Enterprise uses CRDTs for active-active replication between regions.
# - Yjs and Automerge are libraries for collaborative editing that use sequence CRDTs. They encode runs of characters compactly to keep the metadata small.
# - Merging alone cannot enforce an invariant such as "the balance never drops below zero" or "each user name is unique". That requires coordination, either for each update, as with the consensus protocols of labs 08 and 09, or in advance, by giving each replica its own share of the balance or the names.

# %% [markdown]
# ### Going further
# - 15 min: design a set in which a remove wins over a concurrent add. What extra state does it need?
# - 1 h: send only the part of the state that has changed (delta-state CRDTs, Almeida et al. 2018). How much smaller are the messages of `Replicated`?
# - An evening: have two clients each type a word *backwards* at the same place, inserting every letter before the previous one. Explain why the words interleave, then read Weidner and Kleppmann, *The Art of the Fugue* (2023).

# %% [markdown]
# ### Reading
# - Shapiro, Preguiça, Baquero and Zawirski, *Conflict-free Replicated Data Types* (2011), sections 1 to 3.
# - Bieniusa et al., *An Optimized Conflict-free Replicated Set* (2012), for the OR-set without tombstones.
# - Roh et al., *Replicated Abstract Data Types: Building Blocks for Collaborative Applications* (2011), for RGA.
#
# #### Reading guide
# Shapiro, Preguiça, Baquero and Zawirski, *A Comprehensive Study of Convergent and Commutative Replicated Data Types* (INRIA report 7506, 2011).
# This report, by the authors of the first paper above, has a catalogue of data types.
# Read sections 2.2, 2.3, 3.1 and 3.3 (about 50 minutes).
# Skip the PN-Set in section 3.3.4, and everything from section 3.4 onwards.
#
# 1. The OR-set in Specification 15 has neither tombstones nor a version vector, but yours in exercise 6.6 needs `known`. What does the specification require of message delivery instead? Give a run in which its replicas diverge without that requirement, and explain why yours do not.
# 2. Two replicas both have milk in a set. n1 removes it while n2 concurrently adds it again, and they merge. Then n1 adds milk, and they merge once more. Is milk in the set after each merge with the 2P-Set, the LWW-element-Set and your OR-set? Which would you choose for the shopping list?
# 3. Suppose that your PN-counter from exercise 6.5 counts tickets in stock. Why can it become negative even if no replica ever decrements at zero? Section 3.1.4 offers a local rule that prevents this. State it in terms of `added` and `taken`, and give a sale that it refuses unnecessarily.
#
# Your replicas still send their entire state over and over. In part c, they send only the differences.
