# %% part=order

# %% [markdown]
# # Lab 02b: Ordered broadcast and snapshots
# > Three tenants discuss a leaking boiler on their forum, and every post reaches everyone. Do they all read the same conversation?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a, or familiarity with happens-before and vector clocks |
# | You will be able to | implement causal and total-order broadcast and compare their costs; explain state-machine replication; take a consistent snapshot of a running system with the Chandy-Lamport algorithm |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Broadcast without ordering
# Each tenant's computer is a node with its own copy of the forum, and each post is **broadcast** to all the other nodes.
# Every node displays posts as soon as they arrive.
#
# At 10 ms, n1 posts "The boiler is leaking", and at 40 ms, "It is fixed."
# At 60 ms, having read both, n2 posts "Thank you!"
# Messages take about 5 ms, but from 30 ms on, those from n1 to n3 take 60 ms (the script `slow_stairs`).

# %% predict
predict("2.5", "In which order does n3 display the posts?", key="naive_feed",
        options={"thanks_last": "leaking → fixed → thank you",
                 "thanks_second": "leaking → thank you → fixed",
                 "thanks_first": "thank you → leaking → fixed"})

# %% run
from diagram_notes import numbered_posts

class House(NaiveForum):
    story = BOILER

def print_feeds(run):
    for id in run.system.node_ids:
        print(f"{id}:", " | ".join(run.observe(id)["feed"]))

run = simulate(House, delay_ms=(4, 6), script=slow_stairs)
print_feeds(run)

# %% chart
position = run.observe("n3")["feed"].index("Thank you!")
outcome = ("thanks_first", "thanks_second", "thanks_last")[position]
display(reveal("naive_feed", outcome))
spacetime(run, title="Three posts, displayed as they arrive",
          notes=numbered_posts(run), to_scale=True)

# %% claim
assert output.index("2. Thank you!") < output.index("3. It is fixed.")

# %% [markdown]
# To n3, it looks as if n2 were grateful for the leak.
# The reply took a faster route than the post that caused it.
# The numbers in the diagram give the order in which n3 displays the posts.
#
# The fix is to separate **receiving** a message from the network and **delivering** it to the application.
# In **causal broadcast**, a node delivers a message only after all the messages that happened before it.
# Concurrent messages may be delivered in different orders on different nodes.

# %% claim
assert run.observe("n3")["feed"] == ["The boiler is leaking.", "Thank you!", "It is fixed."]
assert not run.trace.of_kind("drop")

# %% [markdown]
# ## 2. Causal broadcast
# We follow Birman, Schiper and Stephenson (1991).
# Each node keeps a vector, `self.count`, of how many posts it has delivered from each member.
# A new post carries a copy of its author's vector, `post.clock`, in which the author's own entry already includes that post.
#
# The protocol needs no extra messages.
# Here are the three posts with their vectors, in the order in which they reach n3.

# %% run
class WithVectors(ForgetfulForum):
    story = BOILER
    may_deliver = lambda self, post: True  # no ordering yet

run = simulate(WithVectors, delay_ms=(4, 6), script=slow_stairs)
arrivals = [e for e in run.trace.of_kind("deliver") if e.node == "n3"]
for event in arrivals:
    print(f"{event.time_us / 1000:5.0f} ms  {event.data}")

# %% [markdown]
# The vector (2, 1, 0) tells n3 that "Thank you!" depends on two posts from n1.
# Since n3 has delivered only one, it must wait for the other.
#
# We build this in two steps.
# `ForgetfulForum` decides whether a post can be delivered, and simply drops it if not.
# `CausalForum` keeps it for later.

# %% claim
assert [event.data.clock for event in arrivals] == [(1, 0, 0), (2, 1, 0), (2, 0, 0)]

# %% run
show_source(Post, ForgetfulForum, CausalForum)

# %% [markdown]
# ### Exercise 2.5: the delivery condition
# This exercise and the next give you the requirements and leave the design to you.
#
# Suppose that n3 has the vector (2, 1, 1). Which of these posts can it deliver now, and why not the others?
#
# - From n1, with (2, 0, 0), with (3, 0, 0), or with (4, 1, 0).
# - From n2, with (3, 2, 0).

# %% exercise=2.5
@exercise("2.5", into=ForgetfulForum)           # about 4 lines
def may_deliver(self, post: Post) -> bool:
    """Return whether `post` can be delivered now.

    - Every post that happened before it must already have been delivered here.
      That includes its author's earlier posts.
    - It must not have been delivered already.
    - Nothing else may delay it. Do not change any state.

    `post.clock` and `self.count` both have their entries in the order of
    `self.members`.
    """
    # STUB: compare the two vectors
    # BEGIN SOLUTION
    author = self.members.index(post.author)
    others = [place for place in range(len(self.members)) if place != author]
    is_next = post.clock[author] == self.count[author] + 1
    return is_next and all(post.clock[i] <= self.count[i] for i in others)
    # END SOLUTION

# %% check=2.5
check("2.5")

# %% hints=2.5
# - Compare the two vectors entry by entry. Which entry needs a different rule from the others?
# - In the author's entry, `self.members.index(post.author)`, the post must be exactly the next one. In every other entry, this node must have delivered at least as many posts as the author had.
# - Require `post.clock[author] == self.count[author] + 1`, and `post.clock[i] <= self.count[i]` for every other index. Do not use `==` there, because the receiver may be ahead.

# %% [markdown]
# You have derived the **delivery condition** of causal broadcast.
# In the author's entry, the post's vector must be exactly one ahead of this node's, so it is that author's next post.
# In every other entry it must not be ahead, so this node has delivered everything that the author had.
#
# ### Exercise 2.6: the hold-back queue
# A post that arrives too early waits in a **hold-back queue**.
#
# Suppose that an author's posts arrive in the order 3, 2, 3, 1, 2. After each arrival, what has been delivered, and what is in the queue?

# %% exercise=2.6
@exercise("2.6", into=CausalForum)              # about 8 lines
def on_post(self, post: Post) -> None:
    """Handle an arriving post so that all posts are delivered in causal order.

    - Deliver each post exactly once, as early as causal order allows.
    - When you return, the list `self.held` contains exactly the posts that
      have arrived but have not been delivered, each of them once.
    - The network may duplicate posts. Different posts may have the same text,
      even if they have the same author.

    `self.may_deliver(post)` tests a post, and `self.deliver(post)` delivers it
    to the application.
    """
    # STUB: which posts are deliverable?
    # BEGIN SOLUTION
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return  # a duplicate
    self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])
    # END SOLUTION

# %% check=2.6
check("2.6")

# %% hints=2.6
# - Delivering one post can unblock a second, which can unblock a third. It is simplest to put every new post in the queue first. How do you recognize a post that is not new?
# - Keep delivering while any held post is deliverable. A single pass is not enough, because the first post in the list may be waiting for the last.
# - Return if the post is in `self.held` or `post.clock[author] <= self.count[author]`. Otherwise append it, and loop with `while ready := [p for p in self.held if self.may_deliver(p)]:`, removing and delivering `ready[0]`.

# %% [markdown]
# Here is the opening story again, with your causal broadcast.
# All three nodes should now deliver the posts in the right order.

# %% run
class CausalHouse(CausalForum):
    story = BOILER

run = simulate(CausalHouse, delay_ms=(4, 6), script=slow_stairs)
print_feeds(run)

# %% claim solved
assert output.count("The boiler is leaking. | It is fixed. | Thank you!") == 3

# %% [markdown]
# ### Break it
# A simpler idea is to number each author's posts and deliver them in that order, as TCP does with bytes.
# This is called **FIFO order**.
# The class below uses your hold-back queue, but checks only the author's entry of the vector.

# %% predict
predict("2.5", "With FIFO order, does n3 see the conversation correctly?",
        key="fifo_enough", options=["yes", "no"])

# %% run
class FifoOnly(CausalHouse):
    def may_deliver(self, post):
        author = self.members.index(post.author)
        return post.clock[author] == self.count[author] + 1

run = simulate(FifoOnly, delay_ms=(4, 6), script=slow_stairs)
feed = run.observe("n3")["feed"]
reveal("fifo_enough", "yes" if feed[-1:] == ["Thank you!"] else "no",
       f"n3 delivers: {' | '.join(feed)}")

# %% [markdown]
# FIFO order was never violated in this story.
# The dependency that matters is between posts by *different* authors, and only the other entries of the vector record it.

# %% claim solved
assert feed == ["The boiler is leaking.", "Thank you!", "It is fixed."]

# %% [markdown]
# ## 3. Total-order broadcast
# Causal order lets nodes deliver concurrent messages in different orders.
# That is fine for a forum, but not for a replicated bank account.
# Starting from €100, "add 10% interest" followed by "withdraw €50" leaves €60, while the opposite order leaves €55.
#
# In **total-order broadcast**, also called atomic broadcast, all nodes deliver the same messages in the same order.
# It is the basis of **state-machine replication**: if replicas start in the same state and apply the same deterministic commands in the same order, they stay identical.
# Paxos, Raft and PBFT (labs 08 to 11) all replicate a service in this way.
#
# In Lamport's algorithm, a post is called a *request* and carries a Lamport timestamp.
# Every node delivers the requests sorted by (timestamp, author).
# The hard part is knowing when to deliver.

# %% predict
predict("2.7", "n2 has received requests (1, n1) and (2, n1), and nothing "
        "from n3. Can it safely deliver both?",
        key="deliver_early", options=["yes", "no"])

# %% run
class NeverDelivers(TotalForum):
    story = {"n1": ((10, "a"), (12, "b")), "n3": ((10, "c"),)}
    next_stable = lambda self: None

run = simulate(NeverDelivers, delay_ms=(5, 5),
               script=lambda run: run.slow("n3", (40, 40)))
arrived = [(r.time, r.author) for r in run.observe("n2")["queue"]]
reveal("deliver_early", "yes" if arrived == sorted(arrived) else "no",
       f"The requests reach n2 in the order {arrived}.")

# %% [markdown]
# The request (1, n3) was still in flight, and it belongs before (2, n1).
# A request is **stable** once no smaller request can arrive, and only then is it safe to deliver.
#
# To establish that, the algorithm needs **FIFO channels**: messages from one node to another are handled once each, in the order in which they were sent.
# The given code provides these by numbering the messages and holding back any that arrive early.
#
# A node's timestamps only increase, so once you have received timestamp 8 from a peer, all its later messages will have higher ones.
# To keep a quiet node from blocking the others, every node acknowledges every request to all its peers.
# Here is the normal run for a single request.

# %% claim
assert arrived == [(1, "n1"), (2, "n1"), (1, "n3")]

# %% run
from diagram_notes import heard_from_both

class OnePost(NeverDelivers):
    story = {"n1": ((10, "hello"),)}

run = simulate(OnePost, delay_ms=(8, 16), seed=1)
spacetime(run, title="One request and its acknowledgements",
          notes=heard_from_both(run))

# %% [markdown]
# After the acknowledgements, each node has heard from both of its peers, so it can deliver the request.
# The given code sends these messages, and you decide when a request is stable.
# In this code, `tell_all` sends a message on the FIFO channel to every peer, and `on_next` handles the next message on a channel.

# %% claim
assert [type(e.data).__name__ for e in run.trace.of_kind("send")] == ["Request"] * 2 + ["Ack"] * 4
assert all(time >= 1 for id in run.system.node_ids for time in run.observe(id)["heard"].values())

# %% run
show_source(Request, Ack, TotalForum.write, TotalForum.on_next)

# %% [markdown]
# ### Exercise 2.7: find the next stable request

# %% exercise=2.7
@exercise("2.7", into=TotalForum)               # about 5 lines
def next_stable(self) -> Request | None:
    """Return the request that can be delivered next, or None if there is none.

    - Only the head, the request with the smallest (time, author), may be next.
    - The head is stable once every peer has sent a timestamp >= `head.time`.
      You may return it sooner, but only if no smaller request can arrive.
    - Do not remove the request from the queue. The caller does that.

    `self.queue` lists the undelivered requests in arrival order, and may be
    empty. `self.heard` maps every peer to the timestamp of its latest Request
    or Ack, or to 0 if none has arrived.
    """
    # STUB: is the head of the queue stable?
    # BEGIN SOLUTION
    if not self.queue:
        return None
    head = min(self.queue, key=lambda request: (request.time, request.author))
    is_stable = all(time >= head.time for time in self.heard.values())
    return head if is_stable else None
    # END SOLUTION

# %% check=2.7
check("2.7")

# %% hints=2.7
# - There are two steps: find the head, and decide whether a smaller request could still arrive.
# - Use `min` with a `key` to find the head. If a peer's latest timestamp is t, all its later messages have timestamps above t.
# - Use `head = min(self.queue, key=lambda r: (r.time, r.author))`, and return it if `all(time >= head.time for time in self.heard.values())`. Remember the empty queue.

# %% [markdown]
# ### All together: both broadcasts
# This check runs both protocols while messages are reordered, duplicated and delayed by up to 300 ms.
# It tests safety (no node delivers in a forbidden order) and liveness (every node delivers every post).

# %% check=2.O
check("2.O")

# %% [markdown]
# ## 4. When a node crashes
# Four nodes each broadcast 15 posts over three seconds.
# Halfway through, n4 crashes and does not come back.

# %% predict
predict("2.7", "Which protocol keeps delivering posts after n4 crashes?",
        key="after_crash",
        options={"both": "both", "causal": "only causal broadcast",
                 "total": "only total-order broadcast", "neither": "neither"})

# %% run
live = []
for name, forum in (("causal", LongCausalForum), ("total", LongTotalForum)):
    run = simulate(forum, nodes=4, delay_ms=(2, 10), until_ms=3_500,
                   script=lambda run: run.at(1_500, run.crash, "n4"))
    feed = run.observe("n1")["feed"]
    count = sum(not text.startswith("n4") for text in feed)
    print(f"{name}: n1 delivered {count} of the 45 posts by n1, n2 and n3")
    if count == 45:
        live.append(name)
display(
    reveal("after_crash",
           "both" if len(live) == 2 else live[0] if live else "neither"))

# %% [markdown]
# Causal broadcast carries on, because each of n4's posts reached all the survivors.
# Total-order broadcast blocks, because every new request waits for a timestamp from n4.
# It is still safe, but no longer live.
#
# The next two cells repeat the experiment on real processes, where the exact counts vary from run to run.

# %% claim solved
assert live == ["causal"] and 15 < count < 30

# %% cluster recorded=total_killed
async def crash_n4_halfway(cluster):
    written = lambda id: len(cluster.observe(id).get("read_before", ()))
    await cluster.until(lambda: written("n4") >= 7)
    cluster.crash("n4")
    survivors = ("n1", "n2", "n3")
    await cluster.until(lambda: all(written(id) == 15 for id in survivors))
    await cluster.run(cluster.now_ms + 300)  # let the last posts arrive
    cluster.close()
    for id in survivors:
        feed = cluster.observe(id).get("feed", ())
        print(f"{id} delivered {len(feed)} posts")

total_order = start_cluster(LongTotalForum, nodes=4, delay_ms=(2, 10),
                            recorded="total_killed")
await crash_n4_halfway(total_order)

# %% claim solved
feeds = sorted((total_order.observe(id)["feed"] for id in ("n1", "n2", "n3")), key=len)
assert all(feeds[-1][:len(feed)] == feed for feed in feeds) and len(total_order.trace.of_kind("crash")) == 1

# %% cluster recorded=causal_killed
causal_order = start_cluster(LongCausalForum, nodes=4, delay_ms=(2, 10),
                             recorded="causal_killed")
await crash_n4_halfway(causal_order)

# %% [markdown]
# These counts include the posts that n4 sent before it crashed.
#
# To continue without n4, the survivors would have to agree on which of its requests to deliver, and they cannot even be sure that it has crashed.
# Fault-tolerant total-order broadcast is equivalent to **consensus**, the subject of lab 08.
#
# The [notes on causal and total-order broadcast](../notes/02_time_and_order.md#Causal-broadcast) state both protocols in full, and prove them correct.

# %% [markdown]
# ## 5. Distributed snapshots
# Three bank branches start with €100 each and keep transferring money to one another.
# An auditor wants to confirm that the total is still €300, without stopping the bank.
# In a first attempt, n1 asks each branch for its balance and adds up the replies.

# %% predict
predict("2.8", "Which totals can such an audit report?", key="naive_audit",
        options={"exact": "always €300", "less": "€300 or less",
                 "either": "sometimes less and sometimes more"})

# %% run
totals = []
for seed in range(100):
    run = simulate(NaiveBank, seed=seed, delay_ms=(1, 20))
    balances = dict(run.observe("n1")["counted"])
    totals.append(sum(balances.values()))
print(f"{len(totals)} audits reported €{min(totals)} to €{max(totals)}:",
      f"{sum(euros < 300 for euros in totals)} were too low,",
      f"and {sum(euros > 300 for euros in totals)} too high.")
display(
    reveal("naive_audit", "either" if max(totals) > 300
           else "less" if min(totals) < 300 else "exact"))

# %% [markdown]
# The audit misses money that is in flight.
# Less often, it reports too much: money is counted twice if one branch reports its balance and then pays another branch that has not reported yet.
#
# Without synchronized clocks, the branches cannot all record their state at the same instant.
# Instead, each one records at its own point in time, and together these points form a **cut**.
# A cut is **consistent** if every message that is received before the cut was also sent before it.
# A **snapshot** consists of each node's state at a consistent cut, plus the messages in flight across it.
#
# The **Chandy-Lamport algorithm** (1985) takes a snapshot using FIFO channels and one extra message, the **marker**.
#
# When a node records its state, it sends a marker on every outgoing channel.
# The marker thus separates the messages that were sent before the cut from those that were sent after it.
# You will work out what the receiver must do.
#
# Here is a scripted example in which n1 starts the snapshot.
# Each message ends in a dot where it is delivered.

# %% claim
assert min(totals) < 300 < max(totals) and totals[15] == 352
assert sum(euros > 300 for euros in totals) < sum(euros < 300 for euros in totals)

# %% run
run = simulate(ScriptedSnapshot, delay_ms=(20, 20))
cut_figure(run, "A Chandy-Lamport snapshot")

# %% [markdown]
# The thick line is the cut: n1 records its state at 15 ms, and the others record theirs when its markers arrive at 35 ms.
# The first transfer, from n3 to n2, arrives before the cut, so it is part of n2's balance.
# The second, from n2 to n1, crosses the cut.
# It is in neither recorded balance, so n1 must record it as the state of that channel.

# %% claim
assert cut_of(run) == {"n1": 15, "n2": 35, "n3": 35}
traffic = [(row["source"], row["destination"], row["kind"]) for row in channel_traffic(run)]
assert [row for row in traffic if row[2] != "marker"] == [("n3", "n2", "transfer"), ("n2", "n1", "transfer in flight")]

# %% run
show_source(Transfer, Marker, Bank.on_next)

# %% [markdown]
# The first exercise gives you the steps. The other two give you only the properties that the snapshot must have.
#
# ### Exercise 2.8: start the snapshot

# %% exercise=2.8
@exercise("2.8", into=Bank)                     # about 4 lines
def begin_snapshot(self) -> None:
    """Record this branch's state, and send a Marker to every peer.

    - Store `self.balance` in `self.recorded`.
    - Start recording every incoming channel: make `self.open` the set of all
      peers, and give each peer its own empty list in the dict `self.channels`.
    - Send the markers with `self.tell_all`, which uses the FIFO channels.

    `self.peers` lists the other branches.
    """
    # STUB: record the state, send markers
    # BEGIN SOLUTION
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())
    # END SOLUTION

# %% check=2.8
check("2.8")

# %% hints=2.8
# - This method makes no decisions. It sets three attributes and sends the markers.
# - Every channel starts out open. Make sure that the peers do not share a single list.
# - Use `self.recorded = self.balance`, `self.open = set(self.peers)`, `self.channels = {peer: [] for peer in self.peers}` and `self.tell_all(Marker())`.

# %% [markdown]
# ### Exercise 2.9: receive a marker
# Suppose that n1 records €100, sends its markers, and then pays n2 €10.
# What would the snapshot's total be if n2 recorded its balance after that payment arrived?
# Later, n3's marker reaches n2 as well. What does n2 learn from it?

# %% exercise=2.9
@exercise("2.9", into=Bank)                     # about 3 lines
def on_marker(self, source: NodeId) -> None:
    """Handle the marker on the channel from `source`.

    - The cut must be consistent, whatever arrives next on this channel.
    - A branch records its state and sends its markers exactly once.
    - When you return, `self.open` holds exactly the peers from which a
      transfer that was sent before the cut could still arrive.
    - Change and send nothing else.

    `self.recorded` is None until `self.begin_snapshot()` has been called.
    """
    # STUB: what can follow this marker?
    # BEGIN SOLUTION
    if self.recorded is None:
        self.begin_snapshot()
    self.open.discard(source)
    # END SOLUTION

# %% check=2.9
check("2.9")

# %% hints=2.9
# - Has this branch already recorded its state, either on its own initiative or because of an earlier marker?
# - Start the snapshot unless this branch already has. In either case, then remove `source` from `self.open`. Test `self.recorded is None`. A recorded balance of 0 is falsy too, so `not self.recorded` would be wrong.
# - Write `if self.recorded is None: self.begin_snapshot()`, followed in both cases by `self.open.discard(source)`.

# %% [markdown]
# ### Exercise 2.10: record messages in flight
# Suppose that n2 receives €5 from n3 and then records its balance. After that, it receives €9, a marker and €11 from n3.
# Each amount must be in the snapshot exactly once. Which is in n2's recorded balance, which is in n3's, and which is in neither?

# %% exercise=2.10
@exercise("2.10", into=Bank)                    # about 2 lines
def note_transfer(self, source: NodeId, amount: int) -> None:
    """Account for a transfer that has just arrived from `source`.

    - The list `self.channels[source]` must end up with the amounts of exactly
      those transfers that were in flight across the cut, in arrival order.
    - This is called for every transfer: before, during and after the snapshot.
    - Change nothing else. The caller has already updated the balance.

    You may use the attributes of exercise 2.8. Before the snapshot,
    `self.open` and `self.channels` are empty.
    """
    # STUB: did it cross the cut?
    # BEGIN SOLUTION
    if source in self.open:
        self.channels[source].append(amount)
    # END SOLUTION

# %% check=2.10
check("2.10")

# %% hints=2.10
# - A transfer crosses the cut if it arrives between two events at this branch. Which two?
# - It must arrive after this branch records its state and before the channel's marker. That is exactly when `source` is in `self.open`.
# - Write `if source in self.open: self.channels[source].append(amount)`.

# %% [markdown]
# ### All together: the snapshot
# Your three methods are the whole algorithm.
#
# 1. To start, a node records its state and sends a marker on every outgoing channel.
# 2. A node that receives a marker does the same, unless it has already recorded its state.
# 3. After recording its state, a node records the messages on each incoming channel until that channel's marker arrives.
#
# The [notes on distributed snapshots](../notes/02_time_and_order.md#Distributed-snapshots) prove that the cut is always consistent.
#
# This check traces every transfer and marker, works out what the snapshot should contain, and compares that with what your branches recorded.

# %% check=2.S
check("2.S")

# %% [markdown]
# ### The audit, again
# With seed 15, the naive audit reports €352.
# Here is your snapshot with the same seed.

# %% run
import pandas

run = simulate(Bank, seed=15, delay_ms=(1, 20))
print(f"total: €{total(run)}")
pandas.DataFrame(money(run))

# %% [markdown]
# The total is exactly €300, including €6 in flight from n1 to n3.
# The figure below shows that transfer crossing the cut.
#
# The bank may never have been in the recorded state at any single instant.
# But it *could* have been: we can reorder concurrent events, in a way that no branch could detect, to get a run that passes through that state.
# This makes snapshots useful for detecting a **stable property**, one that stays true once it becomes true, such as deadlock.
# If it holds in the snapshot, it also holds in the real system by the time the snapshot is complete.

# %% claim solved
assert total(run) == 300
crossing = [row for row in channel_traffic(run) if row["kind"] == "transfer in flight"]
assert [(row["amount"], row["source"], row["destination"]) for row in crossing] == [(6, "n1", "n3")]
assert {"where": "from n1 to n3", "amount": 6} in money(run)

# %% run
cut_figure(run, "The cut that your snapshot recorded")

# %% [markdown]
# ## 6. The cost of ordering
# Finally, we compare the two broadcast protocols on four nodes, first with all of n4's links slow, and then with only its link to n3 slow.
# We measure the mean time until a post by n1, n2 or n3 is delivered at the other two, so these posts never need a slow link.

# %% chart
from itertools import product
from labkit.figures import charts
from measurements import mean_latency_ms, slow_link, slow_node

forums = {"causal": CausalForum, "total": TotalForum}
cases = {"All of n4's links are slow": slow_node,
         "Only the link from n4 to n3 is slow": slow_link}
rows = {case: [] for case in cases}
per_post = {}
for case, order, ms, seed in product(cases, forums, (2, 50, 100, 200), range(5)):
    run = simulate(forums[order], nodes=4, seed=seed, delay_ms=(2, 10),
                   script=lambda run: cases[case](run, ms))
    per_post[order] = len(run.trace.of_kind("send")) / (4 * Forum.posts)
    rows[case].append({"link delay (ms)": ms, "order": order,
                       "mean latency (ms)": mean_latency_ms(run)})
for order, count in per_post.items():
    print(f"{order} order: {count:.0f} messages per post")
for case in cases:
    display(charts.sweep(rows[case], "link delay (ms)", "mean latency (ms)",
                         by="order", title=case))

# %% [markdown]
# Each line is the median of five runs, and its band spans them all.
# Total-order broadcast slows down in both cases, because every post waits for a timestamp from n4.
# It also needs n(n − 1) messages per post instead of n − 1, which is 12 instead of 3 here.
#
# In causal broadcast, a post waits only for its own dependencies.
# That costs nothing in the first case, because n4's posts reach all the others at the same time.
# In the second, n1 and n2 see a post by n4 long before n3 does, and n3 must hold back their later posts until it arrives.

# %% claim solved
node, link = (pandas.DataFrame(found).groupby(["order", "link delay (ms)"])["mean latency (ms)"].median() for found in rows.values())
assert node["causal"].max() < 10 and node["total"].is_monotonic_increasing and node["total"][200] > 200
assert link["total"].is_monotonic_increasing and 3 * link["causal"][2] < link["causal"][200] < link["total"][200]
assert "causal order: 3 messages" in output and "total order: 12 messages" in output

# %% [markdown]
# ## 7. Summary
# Causal broadcast attaches a vector to each message and waits only for missing dependencies.
# Total-order broadcast makes state-machine replication possible, but Lamport's algorithm for it waits for every node and cannot tolerate a crash.
# The Chandy-Lamport algorithm records a consistent global state with one marker per channel, without pausing the system.
#
# | term | meaning |
# |---|---|
# | FIFO order | Each sender's messages are delivered in the order in which it sent them. |
# | causal order | No message is delivered before one that happened before it. |
# | total order | All nodes deliver messages in the same order. |
# | hold-back queue | Messages that have been received but cannot be delivered yet. |
# | state-machine replication | Replicas apply the same deterministic commands in the same order. |
# | consistent cut | A cut that includes the send of every message whose receipt it includes. |

# %% [markdown]
# ### Questions
# 1. One post never reaches n3. What happens to later posts under causal broadcast?
# 2. Does total order imply causal order? Does our algorithm provide both?
# 3. Why are acknowledgements sent to every node, and not just to the author?
# 4. What goes wrong in the snapshot if a marker overtakes a transfer?
# 5. Two branches start a snapshot at the same time. Why is the result still a single consistent snapshot?
#
# <details><summary>Answers</summary>
#
# 1. Every post that depends on it stays in n3's hold-back queue forever. The same happens if an author crashes partway through a broadcast. Real systems therefore build on **reliable broadcast**: nodes retransmit missing messages, so that if one correct node delivers a message, every correct node does.
# 2. No: all nodes could agree on an order that puts an effect before its cause. Our algorithm provides both, because Lamport timestamps satisfy the clock condition.
# 3. Each node decides for itself when a request is stable, so each needs a timestamp from every other node.
# 4. The money disappears from the snapshot. The sender's recorded balance no longer includes it, and it arrives after the receiver has recorded its own balance and stopped recording that channel.
# 5. Each branch still records its state exactly once, no later than its first marker, and sends one marker on each channel. The correctness argument does not depend on who started.
#
# </details>
#
# ### In production
# - ZooKeeper, etcd and each Kafka partition get a total order from a leader that numbers the messages. If the leader crashes, a new one must be chosen (lab 09).
# - MongoDB offers causally consistent sessions, and the research systems COPS and Cure replicate updates in causal order.
# - Apache Flink checkpoints running stream jobs with a variant of Chandy-Lamport, in which the markers are called barriers.
#
# ### Going further
# - 15 min: let a node skip its acknowledgement if it has already sent a message with a later timestamp. Why is that safe?
# - 1 h: let the bank take a second snapshot. What must a marker carry?
# - An evening: keep total-order broadcast live after a crash by changing the group's membership. What must the survivors agree on? See Birman and Joseph, *Exploiting Virtual Synchrony in Distributed Systems* (1987).
#
# ### Reading
# - Birman, Schiper and Stephenson, *Lightweight Causal and Atomic Group Multicast* (1991), section 5, for causal broadcast.
# - Lamport, *Time, Clocks, and the Ordering of Events in a Distributed System* (1978). Exercise 2.7 is based on its mutual exclusion algorithm.
# - Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach* (1990), for state-machine replication.
# - Chandy and Lamport, *Distributed Snapshots* (1985), for the algorithm and its proof.
#
# #### Reading guide
# Lamport, *Time, Clocks, and the Ordering of Events in a Distributed System* (1978).
# Read from the introduction through "Anomalous Behavior" (about 35 minutes).
# Skip "Physical Clocks" and the appendix.
#
# 1. "Ordering the Events Totally" rejects a central scheduler that grants requests in the order of their arrival. Which of the three conditions does it violate, and in what run? Would it be correct if every message were sent with your causal broadcast from exercise 2.6?
# 2. Which of the five rules of the mutual exclusion algorithm corresponds to exercise 2.7? The paper then restates the algorithm as a state machine. Use it to build a lock on your total-order broadcast: what are the commands and the state, and when does a node hold the lock? Why, according to the paper, can no logical clock tell the survivors in section 4 of this notebook that n4 has crashed?
# 3. In "Anomalous Behavior", a telephone call orders two requests. Which of your three clocks from part a, if any, is certain to give the second request the higher timestamp, and under what condition? How would you apply Lamport's first remedy with exercise 2.1?
#
# This lab assumed that every message eventually arrives.
# Gossip protocols spread information reliably even though messages are lost and nodes crash.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("02")
