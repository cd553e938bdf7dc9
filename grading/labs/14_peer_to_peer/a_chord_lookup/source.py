# %% part=chord_lookup

# %% [markdown]
# # Lab 14a: Lookups in Chord
# > A thousand people lend each other books, and nobody wants to keep the catalogue. How do you find a title?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 03: an unresponsive node may still be alive. Consistent hashing from lab 12a helps, but is explained again here. |
# | You will be able to | design a finger table for O(log n) lookups; implement an iterative lookup that routes around failures; say which pointers make Chord fast and which make it correct |
# | Read first | Stoica et al. 2001, *Chord*, sections 4.2 and 4.3 |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, spacetime
from labkit import hand_in
from labkit.figures import sweep
from given import *

# %% [markdown]
# ## 1. Distributed hash tables
# A single librarian would answer questions all day, and lending would stop whenever that person fell ill.
# So everyone keeps a few catalogue entries.
# The people are nodes, the titles are keys, and the catalogue is a **distributed hash table (DHT)**.
#
# A DHT is a **peer-to-peer** system: every node has the same role, and none of them needs to know all the others.
# Each node stores a few addresses, and these links form an **overlay network** on top of the internet.
# A **lookup** follows the links to the node that is responsible for a key, and each step is one **hop**.
#
# In our first attempt, each of 200 nodes knows 12 random others, and forwards a query to one of them at random.

# %% run
import demos

walk = demos.random_walk()
walk

# %% [markdown]
# This query needs well over a hundred hops, because nothing steers it towards its goal. The count varies widely, and its mean is on the order of the number of nodes.
# Flooding it to all 12 neighbours would be faster, but would involve most of the network in every lookup.

# %% claim
assert len(walk.route) > 130

# %% [markdown]
# ## 2. The identifier ring
# Chord gives "closer" a meaning.
# Nodes and keys are hashed into the same **identifier space**, the integers from 0 to `RING_SIZE - 1`, which wraps around like a clock.
# The node responsible for a key is the key's **successor**: the first live node at or after it, going clockwise.
# This is **consistent hashing**: when a node joins or leaves, only the keys between it and its **predecessor**, the previous node on the ring, change hands.
#
# Chord hashes a node's address to 160 bits.
# To keep traces readable, we use 16 bits (`RING_SIZE` is 65,536), and a node's name contains its identifier.
# These helpers accept both names and integers.

# %% run
show_source(identifier_of, clockwise_distance, between)

# %% claim
assert RING_SIZE == 65_536
assert between("n60000", 5, "n90")
assert (FINGER_COUNT, SUCCESSOR_LIST_LENGTH) == (12, 4)

# %% [markdown]
# Each node keeps a **successor list** with the next four nodes on the ring.
# That is enough to reach any key, but only in steps of four nodes.
# For longer jumps, it also keeps a **finger table**.
# Each finger has a *start*, which is an identifier, and points to the successor of that identifier.
#
# Routing is greedy: at each hop, the lookup moves to the known node that most closely precedes the key.
# When no known node precedes it, one last hop leads to the responsible node.
#
# ### Exercise 14.1: design the finger table

# %% exercise=14.1
@exercise("14.1")                               # about 3 lines
def finger_starts(identifier: int) -> list[int]:
    """Return the starts of the fingers of the node with this identifier.

    - Return a list of at most `FINGER_COUNT` (12) integers, each from 0 to
      `RING_SIZE - 1`. Their order does not matter.
    - On rings of n = 16 to 4,096 nodes with random identifiers, greedy routing
      must take at most 0.75 * log2(n) + 1 hops on average, and never more than
      2 * log2(n). For 1,024 nodes, these limits are 8.5 and 20 hops.

    Any design that meets these limits is correct. The check always uses the
    same rings and keys. For a randomized design, use
    `random.Random(identifier)`, so that its result is repeatable.
    """
    # STUB: choose up to 12 identifiers
    # BEGIN SOLUTION
    return [(identifier + RING_SIZE // 2**i) % RING_SIZE
            for i in range(1, FINGER_COUNT + 1)]
    # END SOLUTION

# %% check=14.1
check("14.1")

# %% hints=14.1
# - How would you find a word in a dictionary by opening it only ten times?
# - Wherever the key is, some finger should cover at least half of the remaining distance. The paper has one finger for each bit, but you have 12 fingers for 16 bits. Which distances does the successor list already cover?
# - Use the offsets `RING_SIZE // 2`, `RING_SIZE // 4` and so on. Add each one to `identifier`, modulo `RING_SIZE`.

# %% [markdown]
# The next cell counts hops on rings of 8 to 1,024 nodes.
# The dotted line is 0.5 · log2(n).

# %% chart
with demos.your_code():
    rows = demos.hops_by_size(finger_starts)
    theory = [{"log2(nodes)": x, "mean hops": x / 2} for x in (3, 10)]
    display(sweep(rows, "log2(nodes)", "mean hops", by="routing",
                  theory=theory, title="Hops per lookup"))
    worst = max(demos.hop_counts(1024, finger_starts))
    print(f"On 1,024 nodes, the longest of 300 lookups took {worst} hops.")

# %% [markdown]
# With successors only, doubling the network doubles the hops, so that curve is drawn only up to 128 nodes.
# With a good finger table, doubling the network adds only about half a hop.
#
# <details><summary>Why half a hop? (Open this after exercise 14.1.)</summary>
#
# Chord puts its fingers at powers of two.
# Write the distance to the key in binary: each hop clears the highest 1 bit, and on average half of the bits are 1.
# Only the top log2(n) bits matter: once they are cleared, the remaining distance is less than the average gap between two nodes.
#
# </details>

# %% claim solved
hops = {(row["routing"], row["log2(nodes)"]): row["mean hops"] for row in rows}
assert 1.8 < hops["successors only", 7] / hops["successors only", 6] < 2.2
assert worst <= 12
assert 0.4 < (hops["your fingers", 10] - hops["your fingers", 4]) / 6 < 0.65

# %% predict
predict("14.1", "Each of 1,024 nodes drops the shorter half of its fingers. "
                "By what factor does the mean number of hops grow?",
        key="half_the_fingers",
        options={"little": "less than 1.5", "double": "1.5 to 3",
                 "more": "more than 3"})

# %% run
with demos.your_code():
    full, half = (sum(demos.hop_counts(1024, table)) for table in
                  (finger_starts, demos.longer_half(finger_starts)))
    factor = half / full
    outcome = "little" if factor < 1.5 else "double" if factor <= 3 else "more"
    display(reveal("half_the_fingers", outcome, f"The factor is {factor:.2f}."))

# %% [markdown]
# With the reference solution, little changes.
# The long fingers bring a lookup close to the key, and the successor lists cover the rest, four nodes at a time.

# %% claim solved
assert 1 < factor < 1.5

# %% [markdown]
# ## 3. Iterative lookups
# In a **recursive lookup**, each node forwards the query to the next one.
# In an **iterative lookup**, which you will build, the first node sends every request itself, and the others only tell it whom to ask next.
#
# Below, n8 looks up key 54.
# Its best finger is n42, which refers it to n51.
# n51 knows no node between itself and the key, so its successor n56 should be responsible.
# n8 also queries n56, because only a reply shows that n56 is still alive.

# %% run
from diagram_notes import lookup_notes

spacetime(demos.normal_lookup(), title="n8 looks up key 54", notes=lookup_notes)

# %% claim
assert "n56 should be" in output
assert "n56 is alive" in output

# %% [markdown]
# Nodes crash, and their addresses stay in other nodes' tables for a while.
# Each request therefore lists the nodes that have already timed out in this lookup, so that the receiver can suggest another hop.
#
# Every lookup begins with `self.query(lookup, self.id)`: the node asks itself first, and `on_lookup_reply` gets its own answer.
# The given code drops stale and duplicate replies.

# %% run
show_source(FindSuccessor, FindSuccessorReply, LookupNode.answer)

# %% [markdown]
# ### Exercise 14.2: look up a key
# The first function runs at every node that is asked.
# The other two run at the node that started the lookup, and how they keep track of its progress is your decision.

# %% exercise=14.2
@exercise("14.2", into=LookupNode)              # about 4 lines
def closest_preceding_node(self, key: int, failed: frozenset) -> str | None:
    """Return the known node that most closely precedes `key`, or None.

    - Consider `self.fingers` and `self.successors`, except those in `failed`.
    - The result lies strictly between this node and `key`, as defined by
      `between(self.id, node, key)`. Return None if there is no such node.

    Both tables are tuples of node names. The fingers are in no particular
    order, and may include duplicates and this node itself.
    """
    # STUB: choose the next hop
    # BEGIN SOLUTION
    usable = [node for node in self.fingers + self.successors
              if node not in failed and between(self.id, node, key)]
    return min(usable, key=lambda node: clockwise_distance(node, key),
               default=None)
    # END SOLUTION

@exercise("14.2", into=LookupNode)              # about 12 lines
def on_lookup_reply(self, lookup: Lookup, source: str,
                    reply: FindSuccessorReply) -> None:
    """Continue or end a lookup after `source` has replied.

    - Make exactly one call: `self.query(lookup, node)` or
      `self.finish(lookup, node)`. Make it last, because a query to this node
      itself is answered at once.
    - Finish with the first live node at or after `lookup.key`. A node in a
      successor list may have crashed, so finish only with one that replied.
    - Without failures, take no more hops than greedy routing does: follow
      `reply.next_hop` until it is None, and then take one last hop.
    - Never query a node that has timed out in this lookup. It may recover
      later, so a later lookup must be able to return it.
    - The lookup must succeed if every live node has a live node in its
      successor list. Otherwise it may finish with None, but never with a
      wrong node.

    Lookups run concurrently, so keep their state in `lookup`. `lookup.path`
    is a list for your own use, and `lookup.failed` is the set that `query`
    sends with each request. Both start empty, and only your code changes
    them. You may add other attributes.
    """
    # STUB: query the next node, or finish
    # BEGIN SOLUTION
    path = lookup.path  # the nodes before the key that have replied
    if not path or between(path[-1], source, lookup.key):
        path.append(source)
    elif source != path[-1]:
        self.finish(lookup, source)
        return
    for node in (reply.next_hop, *reply.successors):
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return
    self.finish(lookup, None)
    # END SOLUTION

@exercise("14.2", into=LookupNode)              # about 4 lines
def on_lookup_timeout(self, lookup: Lookup, peer: str) -> None:
    """Continue a lookup after its request to `peer` has timed out.

    - Treat `peer` as crashed, and find another way to the key.
    - The requirements of `on_lookup_reply` apply here too.
    - You may query a node again that replied earlier in this lookup, but it
      may have crashed since then.
    """
    # STUB: route around the failed node
    # BEGIN SOLUTION
    lookup.failed.add(peer)
    if peer == lookup.path[-1]:
        lookup.path.pop()
    self.query(lookup, lookup.path[-1])
    # END SOLUTION

# %% check=14.2
check("14.2")

# %% hints=14.2
# - Keep the nodes that replied and precede the key in `lookup.path`. After a timeout, which of them can suggest another hop? And how can you tell from `lookup.path[-1]` that a reply comes from a node at or after the key?
# - After a timeout, add the peer to `lookup.failed` and ask the last node of the path again; if that node is the one that timed out, remove it first. When `next_hop` is None, query the first successor that has not failed. A reply can thus come from a closer node, from the last node of the path again, or from the responsible node.
# - For a reply: if the path is empty or `between(path[-1], source, lookup.key)`, append `source`. Otherwise, if `source != path[-1]`, finish with `source`. If you have not finished, query the first node of `(reply.next_hop, *reply.successors)` that is neither None nor in `lookup.failed`, or finish with None if there is none.

# %% [markdown]
# Here is the lookup from section 1 again, with your finger table and your lookup code.

# %% run
with demos.your_code():
    chord = demos.chord_route(finger_starts)
    display(chord)

# %% [markdown]
# The long jumps come first, and the lookup does not pass the key until its last hop.

# %% claim solved
from itertools import pairwise
jumps = [clockwise_distance(a, b) for a, b in pairwise(chord.route)]
assert jumps[:3] == sorted(jumps, reverse=True)[:3]
assert chord.route[-1] == walk.route[-1]
assert len(jumps) <= 7
assert all(between(chord.route[0], node, chord.key) for node in chord.route[1:-1])

# %% [markdown]
# ## 4. A thousand nodes
# The next check runs your code on 1,024 nodes, first without failures and then with one node in ten crashed.
# Networks of this size are simulated; part b runs a small ring on real processes.

# %% check=14.F
check("14.F")

# %% [markdown]
# ## 5. Break it
# Random failures rarely hit many neighbours at once.
# Now we crash adjacent nodes on purpose, in a ring of 32, and look up 128 evenly spaced keys.

# %% predict
predict("14.2", "Successor lists have 4 entries, and 4 adjacent nodes crash. "
                "Which lookups fail?", key="keys_near_gap",
        options={"none": "none", "gap": "only those for these nodes' keys",
                 "more": "also some for the keys of live nodes",
                 "most": "more than half of all lookups"})

# %% run
with demos.your_code():
    counts = {n: demos.adjacent_crashes(finger_starts, n) for n in (3, 4)}
    for n, (correct, failed, wrong) in counts.items():
        print(f"{n} down: {correct} correct, {failed} failed, {wrong} wrong")
    failed = counts[4][1]  # the crashed nodes had 16 of the keys
    outcome = "most" if failed > 64 else "more" if failed > 16 else "gap"
    display(reveal("keys_near_gap", outcome if failed else "none"))

# %% [markdown]
# Three crashes only cost timeouts.
# After four, the node before the gap has no live successor, so it cannot tell which node comes next, and lookups for the keys in and just after the gap fail.
# Fingers still jump over the gap to more distant keys.
#
# A live finger is no substitute for a successor, because there may be live nodes before it.
# Fingers make Chord fast; successor lists make it correct.

# %% claim solved
assert counts[3] == (128, 0, 0)
assert 16 < counts[4][1] <= 40
assert counts[4][2] == 0

# %% [markdown]
# ## 6. Summary
# With O(log n) addresses per node, Chord finds any key in O(log n) hops.
#
# | term | meaning |
# |---|---|
# | successor of a key | The first live node at or after the key on the ring. It is responsible for the key. |
# | successor list | The next r nodes on the ring. Lookups survive r − 1 adjacent failures. |
# | finger table | Pointers to nodes at exponentially growing distances. |
# | iterative lookup | A lookup in which the first node sends every request itself. |
#
# ### Questions
# 1. All fingers of all nodes are out of date, but the successor lists are correct. What happens to lookups?
# 2. Each node fails independently with probability 1/2. How long should successor lists be in a network of n nodes?
# 3. Compare the latency of a recursive and an iterative lookup of h hops. Why might you still choose the iterative one?
# 4. A node is slow, and a request to it times out. Can your lookup return a wrong answer?
#
# <details><summary>Answers</summary>
#
# 1. They stay correct, because a hop never passes the key, and the last hop comes from a successor list. They get slower: in the worst case, they need O(n) hops.
# 2. A list of length r fails completely with probability 2^−r. With r = 2 · log2(n), that is 1/n² for one node, and at most 1/n for the whole ring.
# 3. A recursive lookup takes h + 1 message delays, and an iterative one takes 2h. But in an iterative lookup, the first node sees which hop failed and can retry from there, and the other nodes keep no state.
# 4. Yes. If the slow node is the responsible one, the lookup returns the next node, while other lookups may still return the slow one. Chord alone does not guarantee that nodes agree on who owns a key.
#
# </details>
#
# ### In production
# - Dynamo and Cassandra also place nodes on a ring, but every node knows the full membership, so a request needs no multi-hop routing. The Dynamo paper calls this a *zero-hop DHT*. It suits a cluster of stable servers, but every membership change must reach every node, which is too costly for millions of short-lived peers.
# - The large public DHTs, those of BitTorrent and IPFS, use Kademlia, which is the subject of part c.
#
# ### Going further
# - 15 min: use three fingers for each power of four (1/4, 2/4 and 3/4 of the ring, then 1/16, 2/16, 3/16 and so on). How do the hops compare?
# - 1 h: implement recursive lookups. Who detects a failed hop, and who retries?
#
# ### Reading
# - Stoica, Morris, Karger, Kaashoek and Balakrishnan, *Chord: A Scalable Peer-to-peer Lookup Service for Internet Applications* (SIGCOMM 2001), sections 4 and 5.2.
#
# So far, the pointers were filled in for you.
# In part b, the nodes maintain the ring themselves, and the published protocol for that turns out to be wrong.
