# %% part=gossip

# %% [markdown]
# # Lab 03a: Gossip protocols
# > Fire towers watch over a forest, and one lookout spots smoke. The phone lines are unreliable, and nobody is in charge. How does every tower find out?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01 |
# | You will be able to | implement flooding, anti-entropy and rumour mongering; trade message cost against latency with topologies and batching; build a replicated counter that tolerates duplicated and reordered messages |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Best-effort broadcast
# The lookout at tower n3 sees smoke, writes the sighting in the logbook, and phones each of the four other towers once.
# Unfortunately, the line to n1 is down for the first half second.
#
# Each tower is a node, each sighting is an **update** that every node should receive, and the lookout is a client.
# Sending an update once to every node is called **best-effort broadcast**.

# %% predict
predict("3.1", "n1 is reconnected at 500 ms. When does it get the update?",
        key="naive_broadcast",
        options={"at_once": "at 500 ms", "later": "a little later",
                 "never": "never"})

# %% run
from diagram_notes import lost_update

run = simulate(NaiveTower, nodes=5, client=Watcher, workload=SMOKE, seed=1,
               until_ms=10_000, partition_ms=(0, 500))
informed = [id for id in run.system.node_ids if run.observe(id)["texts"]]
display(reveal("naive_broadcast", "later" if "n1" in informed else "never",
               f"After 10 s, only {', '.join(informed)} have it."))
spacetime(run, title="n1 is cut off during the broadcast", notes=lost_update)

# %% claim
assert "n1's copy is lost" in output

# %% [markdown]
# The message from n3 to n1 is lost, and no node ever mentions the update again.
# We will add two mechanisms to fix that.
#
# - A node that receives a new update **forwards** it, so that delivery does not depend on a single sender or link.
# - Nodes periodically **compare** what they have, which repairs any loss that forwarding did not.
#
# Protocols that spread information through exchanges with random peers are called **gossip** or **epidemic** protocols.

# %% claim
assert informed == ["n2", "n3", "n4", "n5"]
assert [(e.peer, e.node) for e in run.trace.of_kind("drop")] == [("n3", "n1")]

# %% [markdown]
# ## 2. Flooding
# In **flooding**, each node forwards every new update to its neighbours.
# Our nodes form a square grid, so each has up to four neighbours.
# Here is a scripted flood on a 2 × 2 grid, in which n1 and n4 are opposite corners.

# %% run
from diagram_notes import duplicates

run = simulate(FloodExample, nodes=4, delay_ms=(10, 10),
               script=lambda run: run.set_link("n3", "n4", delay_ms=(15, 15)))
spacetime(run, title="Flooding one update from n1", notes=duplicates)

# %% [markdown]
# The update reaches n4 by two routes, so the flood would survive the loss of either one.
# The last two messages to arrive are duplicates.
# They are not forwarded, so the flood ends.
#
# In the code, an update is a `Sighting`, and `self.book` is the set of updates that the node has.
# An update's **origin** is the node at which a client posted it, and each origin numbers its updates 1, 2, 3 and so on.

# %% claim
assert [e.node for e in run.trace.of_kind("deliver")] == ["n2", "n3", "n4", "n4", "n3"]

# %% run
show_source(News, Tower.keep)

# %% [markdown]
# ### Exercise 3.1: forward new updates

# %% exercise=3.1
@exercise("3.1", into=Tower)                    # about 5 lines
def on_news(self, source: NodeId, news: News) -> None:
    """Store the new updates in `news.sightings`, and forward them.

    - An update is new if it is not in `self.book`.
    - Persist the new updates with `self.keep(...)` before sending anything.
    - Send them in a single News to each of `self.neighbours` except `source`.
      If `source` is a client, that means all neighbours.
    - Never store or forward a known update. If none is new, send nothing.
    """
    # STUB: which updates are new?
    # BEGIN SOLUTION
    fresh = tuple(s for s in news.sightings if s not in self.book)
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))
    # END SOLUTION

# %% check=3.1
check("3.1")

# %% hints=3.1
# - Decide three things: which updates are new, which nodes should get them, and what the message contains.
# - Build a tuple of the updates that are not in `self.book`. If it is empty, do nothing. The flood ends because each node forwards an update only once.
# - Use `fresh = tuple(s for s in news.sightings if s not in self.book)`. If there are any, call `self.keep(fresh)`, and then `self.send(neighbour, News(fresh))` for each neighbour other than `source`.

# %% [markdown]
# Now we try your flood on a 5 × 5 grid, which has 25 nodes and 40 links.

# %% predict
predict("3.1", "How many messages does it take to flood one update?",
        key="flood_messages", options=["24", "40", "56", "80"])

# %% run
run = simulate(Tower, nodes=25, client=Watcher, workload=SMOKE)
sent = messages_between_nodes(run)
reveal("flood_messages", closest({str(n): n for n in (24, 40, 56, 80)}, sent),
       f"The flood sent {sent} messages.")

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Each of the 24 other nodes receives the update for the first time over one link.
# The other 16 links each carry two redundant messages, one in each direction.
#
# </details>

# %% [markdown]
# That redundancy lets a flood route around broken links.
# But a flood happens only once, so a node that is cut off at the time still misses the update.

# %% claim solved
assert sent == 24 + 2 * 16 and [len(times) for times in heard_at(run).values()] == [25]

# %% [markdown]
# ## 3. Anti-entropy
# In **anti-entropy** (Demers et al. 1987), each node periodically picks a random peer, which need not be a neighbour, and the two reconcile their updates.
# Our nodes do this once a second.
#
# Sending every update each time would be wasteful, so a node sends a **digest**.
# Because updates are numbered, a digest needs only one number per origin: "I have everything from n1 up to 3, and from n4 up to 1".
# `self.have()` builds the digest and stops at the first gap.
# A node with updates 1, 2 and 4 reports 2, and may be sent update 4 again.
#
# Sending a peer what it lacks is a **push**, and asking it for what you lack is a **pull**.
# In this scripted exchange, each node has one update that the other lacks.
# When n1's digest arrives, n2 pushes one update and pulls the other by sending its own digest.

# %% run
from diagram_notes import push_pull

run = simulate(AntiEntropyExample, nodes=2, delay_ms=(5, 15))
display(spacetime(run, title="Push-pull anti-entropy", notes=push_pull))
show_source(Digest, AntiEntropy.on_timer)

# %% [markdown]
# ### Exercise 3.2: respond to a digest
# This exercise gives you the requirements and leaves the design to you.
#
# Suppose that this node has updates 1 to 3 from n1, and nothing else. It receives the digest "n1 up to 1, n4 up to 2".
# What does the sender lack, and how can this node get n4's updates?

# %% exercise=3.2
@exercise("3.2", into=AntiEntropy)              # about 7 lines
def on_digest(self, source: NodeId, digest: Digest) -> None:
    """Reconcile this node with `source`, which has sent `digest`.

    - If no message is lost, `source` ends up with all of this node's updates,
      and this node ends up with all the updates that `digest` covers.
    - Never send an update that `digest` covers. It covers no updates from an
      origin that it does not list.
    - Send at most one News and one Digest, only to `source`, and only if they
      are needed. Two identical replicas without gaps exchange nothing but the
      first digest.
    - The exchange must end. Mark a Digest that you send with `is_answer=True`,
      and never respond to such a digest with another digest.
    - Messages can be lost, so do not assume that an earlier response arrived.

    You may use `self.book` and `self.have()`. Incoming updates are handled by
    your `on_news`.
    """
    # STUB: what is each side missing?
    # BEGIN SOLUTION
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    behind = any(number > ours.get(origin, 0)
                 for origin, number in digest.have)
    if behind and not digest.is_answer:
        self.send(source, Digest(self.have(), is_answer=True))
    # END SOLUTION

# %% check=3.2
check("3.2")

# %% hints=3.2
# - There are two independent questions: what does the peer lack, and what do I lack? Each can lead to one message.
# - Convert both digests to dicts. Push every update whose number exceeds the peer's number for its origin. If any of the peer's numbers exceeds yours, pull by sending your own digest, unless theirs was already an answer.
# - For the push, use `tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))`. Pull if `any(number > ours.get(origin, 0) for origin, number in digest.have)` and `not digest.is_answer`.

# %% [markdown]
# Anti-entropy repairs a gap whatever its cause: a lost message, a long partition or a crash.
# And since the repaired updates pass through your `on_news`, a single exchange starts a new flood.
# The [notes on flooding and anti-entropy](../notes/03_gossip_and_membership.md#Flooding-and-repair) state the rules, and show why every update reaches every node.
#
# In the next run, nine nodes are partitioned for three seconds, and each side gets one update.

# %% run
posts = {"c1": [("post", "n1", "smoke in the north")],
         "c2": [("post", "n9", "sparks in the south")]}
north, south = ["n1", "n2", "n3"], ["n4", "n5", "n6", "n7", "n8", "n9"]

def partition_and_heal(run):
    run.at(0, run.partition, [*north, "c1"], [*south, "c2"])
    run.at(3_000, run.heal)

run = simulate(AntiEntropy, nodes=9, client=Watcher, workload=posts, seed=2,
               script=partition_and_heal, until_ms=6_000)

# %% chart
for (_, _, text), times in heard_at(run).items():
    for name, side in (("northern", north), ("southern", south)):
        last_ms = max(times.get(id, math.inf) for id in side)
        print(f"{text!r} reached all {name} nodes by {last_ms:.0f} ms")

# %% [markdown]
# Each update floods its own side within milliseconds.
# It reaches the other side shortly after the partition heals at 3,000 ms, as soon as some node picks a peer over there.

# %% claim solved
smoke, sparks = (times for _, times in sorted(heard_at(run).items()))
for times, near, far in ((smoke, north, south), (sparks, south, north)):
    assert all(times[id] < 50 for id in near) and all(3_000 < times[id] < 3_200 for id in far)

# %% [markdown]
# ## 4. Rumour mongering
# Flooding needs a topology, which is hard to maintain for thousands of nodes that come and go.
# **Rumour mongering** uses random peers instead.
#
# A new update starts as a **hot rumour**.
# In every round of 100 ms (`ROUND_MS`), a node sends its hot rumours to a few random peers, and the number of peers is called the **fan-out**.
# A peer that already had the rumour replies with `Known`.
# After *k* such replies, the node loses interest and stops spreading that rumour.
# In the code, *k* is `self.tired`, and `self.useless` counts the replies.
#
# In the scripted run below, n4 picks two peers that already have the rumour, and both reply with `Known`.

# %% run
from diagram_notes import known_replies

run = simulate(RumourExample, nodes=5, delay_ms=(10, 10))
display(spacetime(run, title="A scripted rumour with a fan-out of 2",
                  notes=known_replies))
show_source(Known, Monger)

# %% claim
assert [e.node for e in run.trace.of_kind("deliver") if isinstance(e.data, Known)] == ["n4", "n4"]

# %% [markdown]
# ### Exercise 3.3: one round of gossip

# %% exercise=3.3
@exercise("3.3", into=Monger)                   # about 6 lines
def spread(self) -> None:
    """Run one round of rumour mongering.

    - Remove a rumour from `self.hot` if `self.useless[rumour] >= self.tired`.
    - If no rumours remain, send nothing and set no timer.
    - Otherwise, send all of them in one News to each of `self.fanout` distinct
      peers (or to every peer, if there are fewer), and set the timer "round"
      to ROUND_MS.
    - Choose from `self.peers` with `self.random`, afresh in each round.
    """
    # STUB: drop old rumours, send the rest
    # BEGIN SOLUTION
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        news = News(tuple(sorted(self.hot)))
        count = min(self.fanout, len(self.peers))
        for peer in self.random.sample(self.peers, count):
            self.send(peer, news)
        self.set_timer("round", ROUND_MS)
    # END SOLUTION

# %% check=3.3
check("3.3")

# %% hints=3.3
# - There are three steps: drop rumours, send the rest, and schedule the next round. When does a node stop altogether?
# - Keep only the rumours with fewer than `self.tired` Known replies, and return if none is left. `self.random.sample(self.peers, k)` picks k distinct peers.
# - Use `self.hot = {r for r in self.hot if self.useless[r] < self.tired}`. Send `News(tuple(sorted(self.hot)))` to each of `self.random.sample(self.peers, min(self.fanout, len(self.peers)))`, and then set the timer.

# %% [markdown]
# We start one rumour among 100 nodes, with a fan-out of 2 (`FANOUT`) and *k* = 3.

# %% predict
predict("3.3", "Roughly how long does it take to reach half of the nodes?",
        key="half_informed", options=["0.2 s", "1 s", "2.5 s"])

# %% chart
run = simulate(Monger, nodes=100, client=Watcher, seed=4, until_ms=3_000,
               workload={"c1": [("post", "n1", "smoke in the north")]},
               delay_ms=(1, 3))
times = sorted(t for heard in heard_at(run).values() for t in heard.values())
half_ms = times[49] - times[0] if len(times) >= 50 else 3_000
display(reveal("half_informed",
               closest({"0.2 s": 200, "1 s": 1_000, "2.5 s": 2_500}, half_ms),
               f"It reached half of the nodes in {half_ms:.0f} ms."))
epidemic_figure(run, rate=FANOUT)

# %% [markdown]
# The rumour spreads like an epidemic.
# At first, almost every message reaches a new node, so the number of informed nodes grows exponentially, and reaching most of n nodes takes O(log n) rounds.
# Toward the end, almost every message is redundant.
# The **logistic curve** in the chart assumes that the rate of spread is proportional to the number of informed nodes times the number of uninformed ones.
# It treats time as continuous, so it only approximates our discrete rounds.
#
# A rumour can die out before it reaches everyone.
# A higher *k* makes that less likely, but never impossible.
# Real systems therefore combine rumours for speed with anti-entropy to reach the remaining nodes.

# %% claim solved
assert (FANOUT, TIRED) == (2, 3) and 150 < half_ms < 250 and len(times) > 95

# %% [markdown]
# ## 5. Topology and batching
# Flooding the 5 × 5 grid took 56 messages per update, although 24 would have been enough.
# A **spanning tree** connects 25 nodes with exactly 24 links, so a flood over it has no redundant messages.
# The shallowest such tree is a star.
# We compare it with the grid, using links with a delay of 100 ms and one update from each node.

# %% run
class StarTower(Tower):
    def on_start(self):
        super().on_start()
        self.neighbours = star(self.id, self.peers)

# %% chart
from measurements import report

one_each = {f"c{n}": [("post", f"n{n}", f"smoke {n}")] for n in range(1, 26)}
for name, node in (("grid", Tower), ("star", StarTower)):
    run = simulate(node, nodes=25, client=Watcher, workload=one_each,
                   delay_ms=(100, 100))
    report(name, run)

# %% [markdown]
# In the star, every node is at most two hops from any other, so it wins on both message count and latency.
# However, the hub is a bottleneck and a single point of failure.
# If it crashes, updates spread only through anti-entropy.
#
# To get below 24 messages per update, one message has to carry several updates.
# With **batching**, a node collects updates for 250 ms and then sends them together.
# Below, `Star` floods over a star and also runs anti-entropy, and its subclass `Courier` adds batching.

# %% claim solved
assert "grid: 56.0 messages per update, maximum latency 800 ms" in output
assert "star: 24.0 messages per update, maximum latency 200 ms" in output

# %% run
show_source(Courier)

# %% [markdown]
# ### Exercise 3.4: batch updates

# %% exercise=3.4
@exercise("3.4", into=Courier)                  # about 6 lines
def queue(self, source: NodeId, fresh: tuple[Sighting, ...]) -> None:
    """Queue the updates in `fresh` for all `self.neighbours` except `source`.

    - Append them to the list `self.outbox[neighbour]`, creating it if needed.
    - When the first updates enter an empty `self.outbox`, set the timer
      "flush" to `self.batch_ms`.
    - Never reset the timer while updates are waiting, or a steady stream of
      updates would delay the batch forever.
    - Send nothing here. `on_timer` sends the batches and empties the outbox.
    """
    # STUB: is a flush already scheduled?
    # BEGIN SOLUTION
    receivers = [peer for peer in self.neighbours if peer != source]
    if receivers and not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for neighbour in receivers:
        self.outbox.setdefault(neighbour, []).extend(fresh)
    # END SOLUTION

# %% check=3.4
check("3.4")

# %% hints=3.4
# - Which neighbours need these updates, and is a flush already scheduled?
# - Test `self.outbox` before you add to it: if it is empty, the timer is not running. `dict.setdefault` creates a list when there is none.
# - Write `if receivers and not self.outbox: self.set_timer("flush", self.batch_ms)`, and then `self.outbox.setdefault(neighbour, []).extend(fresh)` for each neighbour other than `source`.

# %% [markdown]
# Now 20 clients post 200 updates in total, about one every 10 ms.
# We run the star with and without batching, and with anti-entropy in the background in both cases.

# %% predict
predict("3.4", "With batching, how many messages does an update take?",
        key="batched_messages", options=["about 24", "about 12", "2 to 3"])

# %% run
busy = {f"c{n}": [("post", f"n{n}", f"smoke {n}.{turn}") for turn in range(10)]
        for n in range(1, 21)}
for name, node in (("unbatched", Star), ("batched", Courier)):
    run = simulate(node, nodes=25, client=Watcher, workload=busy,
                   until_ms=4_000, delay_ms=(100, 100))
    each = report(name, run)
display(
    reveal("batched_messages",
           closest({"about 24": 24, "about 12": 12, "2 to 3": 2.5}, each)))

# %% [markdown]
# Without batching, an update takes the flood's 24 messages plus a share of the anti-entropy traffic.
# Batching cuts the number of messages by a factor of almost ten.
# The price is latency: an update waits up to 250 ms at its origin, and up to 250 ms more at the hub.

# %% claim solved
assert "unbatched: 25.1 messages" in output and 2.51 < each < 3 and 600 < slowest_ms(run) <= 700

# %% [markdown]
# ## 6. A replicated counter
# The forest service also wants to know how many hikers have passed the towers in total.
# Any node should be able to count a hiker or report the total without waiting for the others.
#
# Gossiping a single number does not work.
# If one node reports 7 and another 9, we cannot tell how many hikers both numbers include.
# Instead, each node keeps one entry per node and increments only its own, and the total is the sum of the entries.
# This is a **G-counter** (grow-only counter), the simplest of the conflict-free replicated data types (CRDTs) in lab 06.
#
# Every 200 ms, each node sends its entries, `self.counts`, to a random peer.

# %% run
show_source(Counts, Counter.on_timer, Counter.pairs)

# %% [markdown]
# ### Exercise 3.5: merge two counters

# %% exercise=3.5
@exercise("3.5", into=Counter)                  # about 5 lines
def on_counts(self, source: NodeId, message: Counts) -> None:
    """Merge `message.counts` into the dict `self.counts`.

    - For each node, keep the higher count. A missing entry counts as 0.
    - Duplicate and stale messages must not change any count.
    - If `source` is behind in any entry, send it one `Counts(self.pairs())`
      after merging. Otherwise send nothing.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: merge, then respond if needed
    # BEGIN SOLUTION
    theirs = dict(message.counts)
    for node, count in theirs.items():
        self.counts[node] = max(count, self.counts.get(node, 0))
    if any(count > theirs.get(node, 0) for node, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 3.5</summary>
#
# - You may skip this node's own entry, in which no peer can be ahead.
# - If you store entries of 0, you may also respond when `source` lacks one.
#
# </details>

# %% check=3.5
check("3.5")

# %% hints=3.5
# - A node's own entry only grows, so the higher of two values is the newer one. What should happen if the same message arrives twice?
# - The maximum gives the same result in any order and with any number of repeats. After merging, compare your entries with those that you received.
# - Loop over `message.counts` with `self.counts[node] = max(count, self.counts.get(node, 0))`. Respond if `any(count > theirs.get(node, 0) for node, count in self.counts.items())`, where `theirs = dict(message.counts)`.

# %% [markdown]
# ### All together
# This check runs your protocols under message loss, duplication, partitions and crashes, and verifies that the nodes converge once the faults stop.
# It also measures efficiency on 25 nodes with 100 ms links, against targets adapted from Gossip Glomers, a set of distributed systems challenges (see the reading list).

# %% check=3.G
check("3.G")

# %% [markdown]
# ### Break it
# Why take the maximum?
# The class below adds up the counts that it receives instead.
# Five nodes count ten hikers each.

# %% predict
predict("3.5", "The true total is 50. What does n1 report after two seconds?",
        key="overcount",
        options={"tens": "less than 100", "hundreds": "100 to 999",
                 "thousands": "1,000 or more"})

# %% run
class Adding(Counter):
    def on_counts(self, source, message):
        for node, count in message.counts:
            if node != self.id:
                self.counts[node] = self.counts.get(node, 0) + count

hikers = {f"c{n}": [("add", f"n{n}", 1)] * 10 for n in range(1, 6)}

# %% chart
totals = {}
for counter in (Adding, Counter):
    run = simulate(counter, nodes=5, client=Watcher, workload=hikers, seed=1)
    totals[counter] = {id: sum(dict(run.observe(id)["counts"]).values())
                       for id in run.system.node_ids}
    print(f"{counter.__name__:>7}:", totals[counter])
total = totals[Adding]["n1"]
reveal("overcount",
       "tens" if total < 100 else "hundreds" if total < 1_000 else "thousands")

# %% [markdown]
# Every round of gossip counts the same hikers again, so the totals explode.
# Gossip delivers the same information many times and in any order.
# A merge function must therefore be **idempotent**, **commutative** and **associative**, as the maximum is.

# %% claim solved
assert min(totals[Adding].values()) > 1_000 and set(totals[Counter].values()) == {50}

# %% [markdown]
# ## 7. On real processes
# Now six processes run your flooding and anti-entropy.
# In this tour, you partition them and kill one with SIGKILL, and see how each update reaches each node.

# %% cluster recorded=gossip_tour
from tours import gossip
tour = await gossip.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# ## 8. How many nodes does a rumour miss?
# The share of nodes that never receive a rumour is called its **residue**.
# We spread 50 rumours among 100 nodes, and measure the residue and the message cost for *k* from 1 to 5.
# A message that carries several rumours counts once for each, so the cost does not depend on how many spread at once.

# %% chart
from labkit.figures import sweep
from measurements import messages_per_rumour

rows = []
work = {"c1": [("post", f"n{n}", f"rumour {n}") for n in range(1, 51)]}
for k in range(1, 6):
    node = type("Tuned", (Monger,), {"tired": k})
    run = simulate(node, nodes=100, client=Watcher, workload=work,
                   until_ms=4_000)
    reached = sum(len(times) for times in heard_at(run).values()) / (50 * 100)
    rows.append({"k": k,
                 "messages per rumour": messages_per_rumour(run),
                 "residue (%)": 100 * (1 - reached)})
sweep(rows, "messages per rumour", "residue (%)",
      title="Residue and message cost, from k = 1 (left) to k = 5 (right)")

# %% chart
import pandas

pandas.DataFrame(rows).set_index("k").round(2)

# %% [markdown]
# On average, each increase in *k* costs about 200 more messages: one more redundant `News` from each node, and its `Known` reply.
# The returns diminish: *k* = 1 already reaches about nine nodes in ten, and *k* = 5 costs about three times as much without guaranteeing the rest.
# So it is better to keep *k* small, and leave the last few nodes to anti-entropy.

# %% claim solved
cost, residue = ([row[column] for row in rows] for column in ("messages per rumour", "residue (%)"))
assert cost == sorted(cost) and 180 < (cost[4] - cost[0]) / 4 < 230 and 2.7 < cost[4] / cost[0] < 3.5
assert 7 < residue[0] < 14 and residue[0] - residue[1] > residue[1] - residue[4] > 0

# %% [markdown]
# ## 9. Summary
# Flooding and rumour mongering spread updates quickly, but either can miss nodes.
# Anti-entropy is slower, but ensures that connected replicas eventually converge.
# A tree saves messages at the expense of fault tolerance, and batching saves messages at the expense of latency.
#
# | term | meaning |
# |---|---|
# | flooding | Every node forwards each new update to all its neighbours except the sender. |
# | anti-entropy | Replicas periodically compare their state and exchange whatever is missing. |
# | digest | A compact summary of a replica's state. |
# | push, pull | Send a peer what it lacks; request what you lack. |
# | rumour mongering | A node pushes an update to random peers until too many of them already have it. |
# | fan-out | The number of peers that a node contacts in each round. |
# | residue | The share of nodes that a rumour never reaches. |
# | G-counter | A counter with one entry per node, merged by taking the maximum of each entry. |

# %% [markdown]
# ### Questions
# 1. Flooding over a tree takes only n − 1 messages. Why do we still need anti-entropy?
# 2. Why does `have()` stop at the first gap, instead of reporting the highest number?
# 3. In which phase of an epidemic is pull more effective than push?
# 4. A client reads the counter as 40 at one node, and then as 38 at another. Is that a bug?
#
# <details><summary>Answers</summary>
#
# 1. A tree has no redundant paths. If one message is lost, a whole subtree misses the update.
# 2. A node with updates 1, 2 and 4 would report 4, so no peer would ever send it update 3.
# 3. At the end. When most nodes have the update, a node that pulls almost always finds it, whereas a push almost never reaches one of the few nodes that lack it.
# 4. No. The counter is only *eventually consistent*: each node reports what it has received so far. The total at a single node never decreases, unless that node crashes. Lab 05 shows what a stronger guarantee costs.
#
# </details>
#
# ### In production
# - Cassandra spreads cluster state by push-pull gossip. Once a second, each node exchanges digests with up to three peers.
# - Gossip spreads errors as effectively as it spreads updates. In July 2008, Amazon S3 was down for hours after single-bit errors corrupted its gossiped system state.
# - Riak's counters combine two G-counters, one for increments and one for decrements.
#
# ### Going further
# - 15 min: instead of counting Known replies, drop a rumour with probability 1/2 on each one. How does the residue change?
# - 1 h: use two hubs, so that either one can fail. How many messages does an update take now?
# - An evening: let clients delete updates. Anti-entropy will bring them back, so read section 2 of Demers et al. and implement death certificates.
#
# ### Reading
# - Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (1987), section 1, for anti-entropy and rumour mongering.
# - van Renesse et al., *Efficient Reconciliation and Flow Control for Anti-Entropy Protocols* (2008), for digests of version numbers.
# - Fly.io and Kyle Kingsbury, *Gossip Glomers*, challenges 3a to 3e, for the efficiency targets.
#
# #### Reading guide
# Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (1987).
# Read the introduction with its motivation, and sections 1.1 to 1.5 (about 45 minutes).
# Skip the differential equations and the paragraphs on connection limits and hunting in section 1.4, and sections 2 and 3.
# Section and table numbers are those of the revised version, Xerox PARC report CSL-89-1.
#
# 1. Section 1.4 distinguishes blind from feedback, counter from coin, and push from pull. Classify your rumour mongering from exercise 3.3, and find the table that describes it. According to the paper, how many times must each node send an update, on average, to leave a residue of 1%? Would switching to a coin change that number?
# 2. Section 1.3 tries to make anti-entropy cheap by first comparing one checksum of the whole database. Why does that stop working as the network grows, and what is the paper's remedy? Does the digest of exercise 3.2 have the same problem, and what does it cost instead?
# 3. When anti-entropy repairs an update, your `on_news` floods it again. The Clearinghouse also redistributed repaired updates, and had to stop (section 1.5). What was its worst case? Estimate the number of messages that your nodes send in the same situation, and explain the difference.
#
# So far, we have not asked which nodes are actually running.
# In part b, you detect the ones that have crashed.
