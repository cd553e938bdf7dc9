# %% part=clocks

# %% [markdown]
# # Lab 02a: Logical clocks
# > A customer asks what happened to her parcel, and the answer is spread over the logs of three computers. How do you put events in order when every computer has its own clock?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01, or familiarity with nodes that exchange messages |
# | You will be able to | define happens-before; implement Lamport clocks, vector clocks and hybrid logical clocks; tell from two vector timestamps whether events are concurrent; bound the error of a hybrid clock; explain how NTP works and when to use a monotonic clock |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Physical clocks and happens-before
# A shop runs on three computers: n1 takes an order and notifies n2, which packs the parcel and notifies n3, which delivers it.
# Each one logs its step with a timestamp from its own **physical clock**, also called its wall clock.
# To trace a parcel, we merge the three logs and sort them by timestamp.
#
# The clock on n1 is 40 ms fast.
# Such an offset is called **clock skew**.
# It arises from **clock drift**: no two clocks tick at exactly the same rate.

# %% predict
predict("2.1", "Each message takes 5 to 10 ms. What does the sorted log show?",
        key="sorted_log",
        options={"correct": "ordered → packed → delivered",
                 "order_last": "packed → delivered → ordered",
                 "varies": "it depends on the delays"})

# %% run
from diagram_notes import log_lines

fast = lambda run: run.set_clock("n1", skew_ms=40)
runs = [simulate(NaiveShop, seed=seed, delay_ms=(5, 10), script=fast)
        for seed in range(20)]
late = sum(run.observe("n1")["lines"] > run.observe("n3")["lines"]
           for run in runs)
run = runs[2]
print_by_time(run)
outcome = {0: "correct", 20: "order_last"}.get(late, "varies")
display(reveal("sorted_log", outcome,
               f"n1's entry comes last in {late} of 20 runs."))
spacetime(run, title="The true order of events", notes=log_lines(run),
          to_scale=True)

# %% claim
assert "logs 50 ms: the customer orders" in output
assert "logs 15 ms: the parcel is packed" in output

# %% [markdown]
# The diagram shows true time, which only the simulator knows.
# The customer ordered at 10 ms, but n1 logged the time as 50 ms, so the log puts the effects before their cause.
# This can happen whenever the skew exceeds the message delay.
# Synchronizing the clocks, for example with the Network Time Protocol (NTP), reduces the skew but cannot eliminate it, as section 7 explains.
#
# We do not need clocks to tell which events could have influenced each other.
# Lamport (1978) defined the **happens-before** relation, written a → b, by three rules.
#
# 1. If a and b occur on the same node and a comes first, then a → b.
# 2. If a is the sending of a message and b is its receipt, then a → b.
# 3. If a → b and b → c, then a → c.
#
# In a space-time diagram, a → b means that you can get from a to b by moving forward along lines and arrows.
# Two distinct events with neither a → b nor b → a are **concurrent**.
# Happens-before is therefore only a *partial* order.

# %% claim
assert late == 20 and "50.0 ms  n1  the customer orders" in output
assert run.trace.of_kind("send")[0].time_us == 10_000

# %% [markdown]
# ## 2. Lamport clocks
# A **logical clock** assigns timestamps that satisfy the **clock condition**: if a → b, then a has a smaller timestamp than b.
# The simplest one is the **Lamport clock**, a single counter on each node.
# Every message carries the timestamp of its send event.
#
# In our code, a node is called a `Clerk` and a message is a `Letter`.
# Clerks perform local events and send messages at random.
# Here is the start of one run, with the Lamport timestamp that each event should get.
# The slanted lines are messages, travelling from left to right, and the colours show how each event relates to the black diamond.

# %% run
example = simulate(WallClerk, nodes=3, seed=3, delay_ms=(4, 15))
timestamp_figure(example, chain_lengths(example), chosen=10)

# %% [markdown]
# Timestamps increase along every node's line and across every message.
# Here we computed them afterwards from the whole diagram.
# Your node has to compute them as it goes, from its own counter and the timestamps that it receives.

# %% claim
stamps = chain_lengths(example)
assert all(stamps[a] < stamps[b] for b, past in enumerate(causal_pasts(example)) for a in past)

# %% run
show_source(Letter, LamportClerk)

# %% [markdown]
# ### Exercise 2.1: the Lamport clock

# %% exercise=2.1
@exercise("2.1", into=LamportClerk)             # about 2 lines
def next_time(self, received: int | None) -> int:
    """Advance the Lamport clock `self.time` for one event, and return it.

    - `received` is the message's timestamp for a receive, and otherwise None.
    - The new value is the smallest integer greater than both `self.time` and
      `received` (Lamport 1978, rules IR1 and IR2).
    """
    # STUB: update self.time and return it
    # BEGIN SOLUTION
    self.time = max(self.time, received or 0) + 1
    return self.time
    # END SOLUTION

# %% check=2.1
check("2.1")

# %% hints=2.1
# - Every event comes after the node's previous event. A receive also comes after the send.
# - Take the `max` of the two timestamps and add one. For a local event or a send, there is only one timestamp.
# - Use `self.time = max(self.time, received or 0) + 1`, then return `self.time`.

# %% [markdown]
# Events on different nodes can have the same timestamp.
# Breaking ties by node name gives a *total* order that never puts an effect before its cause, and part b relies on that.
# But does the converse of the clock condition hold?

# %% predict
predict("2.3", "If a has a smaller Lamport timestamp than b, does a → b hold?",
        key="smaller_timestamp",
        options={"yes": "always", "no": "never", "maybe": "only sometimes"})

# %% run
stamps, pasts = chain_lengths(example), causal_pasts(example)
events = range(len(stamps))
ordered = [a in pasts[b] for a in events for b in events
           if stamps[a] < stamps[b]]
outcome = "yes" if all(ordered) else "maybe" if any(ordered) else "no"
display(
    reveal("smaller_timestamp", outcome,
           f"Of {len(ordered)} such pairs in the run above, {sum(ordered)} have "
           "a → b. The others are concurrent."))

# %% claim
assert outcome == "maybe"

# %% claim solved
assert [e.stamp for _, _, e in events_of(simulate(LamportClerk, nodes=3, seed=3, delay_ms=(4, 15)))] == stamps

# %% [markdown]
# ## 3. Vector clocks
# A busy node can count up to 7 while an idle one is at 3, without any message passing between them.
# So, in general, Lamport timestamps cannot tell us whether two events are concurrent.
#
# A **vector clock** (Fidge 1988; Mattern 1989) can, because it has one entry for each node.
# An event's **causal past** consists of the event itself and all the events that happened before it.
# Entry *i* of its vector counts how many of those occurred on node *i*.
# Here is the same run with vector timestamps, written in the order n1, n2, n3.

# %% run
display(timestamp_figure(example, events_seen(example), chosen=10))
show_source(VectorClerk)

# %% [markdown]
# ### Exercise 2.2: the vector clock
# Suppose that n2 has the vector (1, 4, 2), and receives a message with the vector (3, 2, 0).
# How many of n1's events are in the causal past of the receive: one, three or four? How many of n2's, and of n3's?

# %% exercise=2.2
@exercise("2.2", into=VectorClerk)              # about 5 lines
def next_vector(self, received: tuple[int, ...] | None) -> tuple[int, ...]:
    """Advance the vector clock `self.vector` for one event, and return it.

    - `received` is the message's vector for a receive, and otherwise None.
    - Entry i of the new vector is the number of node i's events in the causal
      past of this event, which includes the event itself.
    - This node's own entry is at index `self.place`.
    - The result is a tuple.
    """
    # STUB: which events are in its past?
    # BEGIN SOLUTION
    known = list(map(max, self.vector, received or self.vector))
    known[self.place] += 1
    self.vector = tuple(known)
    return self.vector
    # END SOLUTION

# %% check=2.2
check("2.2")

# %% hints=2.2
# - The causal past of a receive includes the node's own past and the past of the send.
# - On a receive, first take the element-wise maximum of the two vectors. For every event, then increment this node's own entry. Tuples are immutable, so build a list and convert it back. `map(max, a, b)` gives the element-wise maximum.
# - Start with `known = list(map(max, self.vector, received or self.vector))` and `known[self.place] += 1`. Then store and return `tuple(known)`.

# %% [markdown]
# ### Exercise 2.3: compare two vectors
# One vector is *smaller* than another if it is smaller in at least one entry and larger in none.
# With this definition, a → b holds *if and only if* a's vector is smaller than b's.

# %% exercise=2.3
@exercise("2.3")                                # about 8 lines
def compare(left: tuple[int, ...], right: tuple[int, ...]) -> Order:
    """Return the order of two events, given their vector timestamps.

    - Order.SAME if the vectors are equal.
    - Order.BEFORE if they differ and `left` is not larger in any entry.
    - Order.AFTER if they differ and `right` is not larger in any entry.
    - Order.CONCURRENT if each vector is larger in some entry.
    """
    # STUB: compare entry by entry
    # BEGIN SOLUTION
    ahead = any(a > b for a, b in zip(left, right))
    behind = any(a < b for a, b in zip(left, right))
    match ahead, behind:
        case False, False:
            return Order.SAME
        case False, True:
            return Order.BEFORE
        case True, False:
            return Order.AFTER
    return Order.CONCURRENT
    # END SOLUTION

# %% check=2.3
check("2.3")

# %% hints=2.3
# - Ask two questions: has `left` seen an event that `right` has not, and vice versa?
# - `any(a > b for a, b in zip(left, right))` answers the first question. The two answers give four cases.
# - If neither is larger anywhere, return SAME; if only `right` is, BEFORE; if only `left` is, AFTER; otherwise CONCURRENT. Do not compare the tuples with `<`, which looks only at the first difference.

# %% [markdown]
# ### The causal past of an event
# The next figure uses your own code on a run with four nodes.
# Your vector clock produces the timestamps, and your `compare` colours each event relative to event 20.
# Change the number to choose another event.

# %% run
run = simulate(VectorClerk, nodes=4, seed=3, delay_ms=(4, 25))
past_figure(run, 20, compare)

# %% [markdown]
# Some grey events lie well to the left of the diamond.
# They occurred earlier in true time, but no chain of messages connects them to it, so they could not have influenced it.
#
# You can also explore this in any space-time diagram: open **Explore this run**, and click an event to highlight its causal past and future.

# %% claim solved
vectors, past = [e.stamp for _, _, e in events_of(run)], causal_pasts(run)[19]
assert vectors == events_seen(run)
assert {a for a, vector in enumerate(vectors) if compare(vector, vectors[19]) is Order.BEFORE} == past
assert set(range(12)) - past

# %% run
from diagram_notes import causal_past

spacetime(run, title="The messages that lead to event 20",
          **causal_past(run, 20))

# %% [markdown]
# ## 4. Hybrid logical clocks
# Vector clocks are exact but large: with a thousand nodes, every message carries a thousand numbers.
# Lamport timestamps are small, but unrelated to the time of day, so you cannot use them to query a database "as of 9:00".
#
# A **hybrid logical clock** (HLC; Kulkarni et al. 2014) satisfies the clock condition with timestamps that are based on physical time.
# Its timestamp is a pair `(l, c)`.
#
# - `l` is the highest physical time that the node has seen, on its own clock or in a message.
# - `c` is a counter that orders events with the same `l`.
#
# Timestamps are compared lexicographically, like Python tuples: `(100, 7) < (101, 0)`.
# For example, a node whose physical clock reads 100 receives a message with the timestamp `(140, 0)`.
# It timestamps the receive `(140, 1)` and its next event `(140, 2)`, and resets the counter once its own clock passes 140.

# %% run
show_source(HybridClerk)

# %% [markdown]
# ### Exercise 2.4: the hybrid logical clock

# %% exercise=2.4
@exercise("2.4", into=HybridClerk)              # about 4 lines
def next_hybrid(self, received: tuple[int, int] | None) -> tuple[int, int]:
    """Advance the clock `(self.l, self.c)` for one event, and return the pair.

    - `received` is the message's pair for a receive, and otherwise None.
    - The new l is the maximum of the old l, the received l and physical time.
    - If the physical time is greater than both other values, the new c is 0.
    - Otherwise the new l came from the old pair or the received pair, and the
      new c is that pair's c plus one. If both have that l, use the higher c.
    - The clock never goes backward, even if the physical clock is set back.

    `self.wall_ms()` returns the physical time.
    """
    # STUB: find the new l, then the new c
    # BEGIN SOLUTION
    wall = self.wall_ms()
    l, c = max((self.l, self.c), received or (0, 0))
    self.l, self.c = (wall, 0) if wall > l else (l, c + 1)
    return self.l, self.c
    # END SOLUTION

# %% check=2.4
check("2.4")

# %% hints=2.4
# - This is a Lamport clock on pairs, with one extra case for the physical time.
# - The `max` of two pairs is the one with the higher l, or the one with the higher c if their l is equal.
# - Start with `l, c = max((self.l, self.c), received or (0, 0))`. If the physical time exceeds `l`, the new pair is `(self.wall_ms(), 0)`, and otherwise `(l, c + 1)`. Store it and return it.

# %% [markdown]
# ### All together
# This check runs all three clocks while messages are duplicated and reordered.
# The physical clocks have skew and drift, and are sometimes set back.
# The check derives happens-before from the messages themselves and compares it with your timestamps.

# %% check=2.C
check("2.C")

# %% [markdown]
# A node adopts the higher `l` of any message that it receives.
# Could the nodes keep pushing each other further and further into the future?

# %% predict
predict("2.4", "One clock is 40 ms fast. How far ahead of true time can l be?",
        key="hybrid_error",
        options={"skew": "at most 40 ms",
                 "growing": "further with every message"})

# %% run
run = simulate(LongHybridClerk, nodes=5, delay_ms=(1, 10), until_ms=3_000,
               script=lambda run: run.set_clock("n1", skew_ms=40))
errors = [entry.stamp[0] - true_ms for true_ms, _, entry in events_of(run)]
worst = max(errors, default=0)
display(
    reveal("hybrid_error", "skew" if worst <= 40 else "growing",
           f"Over {len(errors)} events, l was at most {worst:.1f} ms ahead."))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Every value of `l` was read from some node's physical clock, and only `c` is ever incremented.
# So `l` can never get ahead of the fastest clock, and a hybrid clock stays close to physical time.
#
# </details>

# %% claim solved
assert 39 < worst <= 40

# %% [markdown]
# ## 5. Break it
# The class below uses your hybrid clock, but ignores the timestamps of incoming messages.
# We call a message *inverted* if the timestamp of its receive is not greater than that of its send.
# Each inverted message violates the clock condition.
# There are five nodes, two of their clocks are fast by 15 and 30 ms, and messages take 1 to 10 ms.

# %% predict
predict("2.4", "How many of the messages are inverted?", key="inverted_share",
        options={"none": "none", "some": "some, but at most half",
                 "most": "more than half"})

# %% run
class IgnoresMessages(HybridClerk):
    def stamp(self, received):
        return self.next_hybrid(None)

def two_fast(run):
    run.set_clock("n2", skew_ms=15)
    run.set_clock("n4", skew_ms=30)

# %% chart
share = {}
for node in (IgnoresMessages, HybridClerk):
    run = simulate(node, nodes=5, delay_ms=(1, 10), script=two_fast)
    count = inversions(run)
    share[node] = count["hybrid"] / max(1, count["messages"])
    print(f"{node.__name__}:",
          f"{count['hybrid']} of {count['messages']} messages inverted")
broken = share[IgnoresMessages]
reveal("inverted_share",
       "most" if broken > 0.5 else "some" if broken else "none")

# %% [markdown]
# About a third of the messages are inverted.
# A database that picked the newest version by these timestamps could keep an old value and discard the write that was meant to replace it.
# With the same physical clocks, the complete hybrid clock has no inversions.
#
# The [notes on logical clocks](../notes/02_time_and_order.md#Logical-clocks) state the rules of each clock, and prove that vector timestamps capture happens-before exactly.

# %% claim solved
assert 0.3 < broken < 0.37 and share[HybridClerk] == 0

# %% [markdown]
# ## 6. On real processes
# Now three processes run your hybrid clock, and send a message whenever the client c1 asks for one.
# In this tour, you change a physical clock while they run, and compare the two kinds of timestamp.

# %% cluster recorded=clocks_tour
from tours import clocks
tour = await clocks.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# With physical timestamps, a message is inverted when the sender's clock is ahead of the receiver's
# by more than the delay.
# With hybrid timestamps it never is, although the nodes do not synchronize their physical clocks.
# That is why `labkit` itself uses a hybrid clock to merge the traces of a cluster's nodes.
#
# There is a price: one fast clock drags `l` ahead on every node that hears from it, until physical time catches up.

# %% [markdown]
# ## 7. The cost of clock skew
# In this final experiment, n1's clock is correct, n5's is fast by a given skew, and the other three are spread evenly in between.
# The table gives the percentage of inverted messages.
# The chart shows how far ahead of true time the timestamps are on average.

# %% chart
import pandas
from labkit.figures import charts
from measurements import skewed

rows, counts = [], []
read = {"physical": lambda entry: entry.wall,
        "hybrid": lambda entry: entry.stamp[0]}
for skew_ms in (0, 10, 20, 40, 80, 160):
    for seed in range(5):
        run = simulate(HybridClerk, nodes=5, seed=seed, delay_ms=(1, 20),
                       script=lambda run: skewed(run, skew_ms))
        for clock in read:
            errors = [read[clock](entry) - true_ms
                      for true_ms, _, entry in events_of(run)] or [0]
            rows.append({"skew (ms)": skew_ms, "clock": clock,
                         "mean error (ms)": sum(errors) / len(errors)})
        counts.append({"skew (ms)": skew_ms, **inversions(run)})
table = pandas.DataFrame(counts).groupby("skew (ms)").sum()
inverted = 100 * table[list(read)].div(table.messages.clip(lower=1), axis=0)
print(inverted.round(1).T)
charts.sweep(rows, "skew (ms)", "mean error (ms)", by="clock",
             title="How far timestamps are ahead of true time")

# %% [markdown]
# As the skew grows, about half of the messages are inverted with physical timestamps, and none with hybrid ones.
# The price is accuracy.
# Hybrid timestamps are further ahead of true time, because every node that hears from a fast clock adopts its value.
# Their error still never exceeds the skew, because every `l` was read from some node's physical clock.
#
# ### How clocks are synchronized
# A clock that drifts by 20 parts per million (ppm) gains or loses 1.7 seconds a day, so it must be corrected regularly.
# An NTP client asks a time server, but the answer is already old when it arrives.
# To allow for that, the client uses four timestamps.
#
# | timestamp | event | clock | example |
# |---|---|---|---|
# | t1 | the request is sent | client | 140 ms |
# | t2 | the request arrives | server | 105 ms |
# | t3 | the reply is sent | server | 106 ms |
# | t4 | the reply arrives | client | 151 ms |
#
# The two messages spent (t4 − t1) − (t3 − t2) = 10 ms in the network.
# Each of these differences uses only one clock, so the skew cancels out.
# If both directions took 5 ms, the server's clock showed 111 ms when the client's showed 151 ms, so the client is 40 ms fast.
# In general, it adds ((t2 − t1) + (t3 − t4)) / 2 to its clock.
#
# But the client cannot know how the 10 ms were divided.
# If the request took 9 ms and the reply 1 ms, a clock that is 44 ms fast would give the same four timestamps.
# The estimate can be wrong by up to *half the round-trip delay*, and drift adds to that error until the next exchange.
# So even synchronized clocks cannot reliably order events that are close together.
#
# ### Wall clocks and monotonic clocks
# NTP corrects a small error by *slewing*: it runs the clock slightly faster or slower for a while.
# It corrects a large one, by default over 128 ms, by *stepping*: the clock jumps, possibly backwards.
# If you time an operation by subtracting two readings of the wall clock, the result can therefore be far too large, or negative.
# Operating systems provide a second clock for this purpose, the **monotonic clock**.
#
# | | wall clock | monotonic clock |
# |---|---|---|
# | in Python | `time.time()` | `time.monotonic()` |
# | counts from | 1 January 1970 (UTC) | an arbitrary point, often the last boot |
# | can go backwards | yes | no |
# | comparable between machines | yes, up to the skew | no |
# | use it for | dates and times of day | timeouts, latencies and other durations |
#
# A monotonic clock still drifts, and on Linux it stops while the machine is suspended.
# In these labs, `self.now_ms` behaves like a wall clock, which a test can skew or set back.
# Timers measure durations, so such a jump does not affect them.

# %% claim solved
assert inverted.hybrid.max() == 0 and 45 < inverted.physical[160] < 50
mean = pandas.DataFrame(rows).groupby(["skew (ms)", "clock"])["mean error (ms)"].mean()
assert all(mean[skew, "physical"] < mean[skew, "hybrid"] <= skew for skew in (10, 20, 40, 80, 160))

# %% [markdown]
# ## 8. Summary
# Happens-before captures which events could have influenced each other, without reference to physical time.
# All three logical clocks satisfy the clock condition: if a → b, then a has the smaller timestamp.
#
# | clock | size | detects concurrency | close to physical time |
# |---|---|---|---|
# | Lamport clock | one number | no | no |
# | vector clock | one number per node | yes | no |
# | hybrid logical clock | two numbers | no | yes, within the clock skew |

# %% [markdown]
# ### Questions
# 1. Two different events both have the Lamport timestamp 4. What do you know about them?
# 2. Do these clocks still work if messages are lost, duplicated or reordered?
# 3. A node crashes and restarts with a vector of zeros. What goes wrong?
# 4. One node's physical clock jumps ten years ahead for a second, and it sends a message. What happens to the hybrid clocks, and how would you guard against it?
#
# <details><summary>Answers</summary>
#
# 1. They are concurrent. If one had happened before the other, its timestamp would be smaller.
# 2. Yes. Timestamps describe the events that did occur. A lost message causes no receive event, and a duplicate causes another one.
# 3. The node reuses old values of its own entry, so a new event can look identical to an old one, or even earlier. It must either persist the vector before sending, or use a new name in each incarnation, as in exercise 1.2.
# 4. Every clock that hears of it jumps ten years ahead, and only the counter advances until physical time catches up. To guard against this, reject timestamps that are too far ahead of the local physical clock. CockroachDB also has a node shut itself down if its clock is too far from those of at least half of the others.
#
# </details>
#
# ### In production
# - CockroachDB, YugabyteDB and MongoDB use hybrid logical clocks.
# - Spanner instead bounds the error of its physical clocks, and waits out that uncertainty before a commit becomes visible.
# - At the leap second before 1 January 2017, Cloudflare's DNS server measured a negative duration with the wall clock, and [some lookups failed](https://blog.cloudflare.com/how-and-why-the-leap-second-affected-cloudflare-dns/).
# - Dynamo and Riak detect conflicting writes with version vectors, a variant of vector clocks (lab 06).
#
# ### Going further
# - 15 min: if you know which node event a occurred on, you can test a → b by comparing a single entry of the two vectors. Which entry, and why is it enough?
# - 1 h: protect `HybridClerk` against timestamps that are far in the future. What should it do with such a message?
# - An evening: let nodes join and leave. When can a vector entry be dropped? See Almeida et al., *Interval Tree Clocks* (2008).
#
# ### Reading
# - Lamport, *Time, Clocks, and the Ordering of Events in a Distributed System* (1978), for happens-before and logical clocks.
# - Mattern, *Virtual Time and Global States of Distributed Systems* (1989), for vector clocks.
# - Kulkarni et al., *Logical Physical Clocks* (2014), section 3, for the algorithm of exercise 2.4.
# - RFC 5905, *Network Time Protocol Version 4* (2010), section 8, for the four timestamps.
#
# In part b, you use these clocks to deliver messages in the right order.
