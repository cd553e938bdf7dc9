# %% part=wide_area_broadcast

# %% [markdown]
# # Lab 23c: Broadcast across datacenters
# > A stolen password must be blocked on 25 servers in five datacenters. Every second counts, but so does the bill for traffic between continents.
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 03: gossip |
# | You will be able to | build reliable broadcast that survives crashes and partitions; exploit the network topology; trade message cost against latency |

# %% setup
from labkit import Node, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_c_wide_area_broadcast import *

# %% [markdown]
# ## 1. A first design
# In **reliable broadcast**, if one correct node delivers a message, then every correct node does, even if the sender crashes.
# This challenge states its requirement from the client's side: once a value has been acknowledged, every node must eventually have it.
#
# A client sends `Request(request_id, f, key, value)` to its home node, which is part of the client's ID: `c1@n3` uses n3.
# That node, and no other, responds with `Reply(request_id, result)`.
# Several clients may share a node. Each numbers its own requests from 1 and has one operation in progress at a time.
# It retries with the same request ID every 400 ms, and gives up 400 ms after its third attempt.

# %% run
from scoring import score, scores_to_beat
from starters import SendOnce

show_source(SendOnce)

# %% predict
predict("23.3", "The network loses 2% of all messages. How many of 100 values "
                "reach all 25 nodes?", key="complete_broadcasts",
        options={"most": "more than 90", "many": "75 to 90",
                 "some": "50 to 74", "few": "fewer than 50"})

# %% run
work = {"c1@n1": [("broadcast", None, str(n)) for n in range(100)]}
run = simulate(SendOnce, 25, client=RetryingClient, workload=work, loss=0.02,
               until_ms=20_000)
held = {e.node: set(e.data["values"]) for e in run.trace.of_kind("save")}
complete = len(set.intersection(*held.values()))
reveal("complete_broadcasts", "most" if complete > 90 else
       "many" if complete >= 75 else "some" if complete >= 50 else "few",
       f"{complete} values reach every node.")

# %% claim
assert (len(held), len(held["n1"])) == (25, 100)
assert 50 <= complete < 75
assert round(0.98**24, 2) == 0.62

# %% [markdown]
# All 24 messages must arrive, which has a probability of 0.98²⁴, or 62%.
# Waiting does not help. Below, n3 is cut off for 50 ms during a broadcast, and a client reads from it 6 s later.

# %% run
from diagram_notes import LABELS, missed_broadcast

def cut_off(run):
    run.at(0, run.isolate, "n3").at(50, run.heal)
    run.at(6_000, run.invoke, "c2@n3", "read")

work = {"c1@n1": [("broadcast", None, "block 42")], "c2@n3": []}
run = simulate(SendOnce, 3, client=RetryingClient, workload=work,
               script=cut_off, until_ms=7_000)
display(spacetime(run, title="n3 is cut off for 50 ms, and never catches up",
                  nodes=("c1@n1", "n1", "n2", "c2@n3", "n3"),
                  notes=missed_broadcast, labels=LABELS))
values = run.history.operations[-1].result
print(f"The read returns {values}.")

# %% claim
assert "still has no value" in output
assert values == ()

# %% [markdown]
# n2 receives the value, but nobody notices that n3 has missed it.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `Request` and `Reply`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** message cost per broadcast × dissemination time in seconds.
# A message between nodes costs 1 unit within a datacenter and 10 units between datacenters, whatever its size.
# The dissemination time is the mean time from a broadcast until a node's reads include it; a probe reads at every node every 100 ms.
# Clients broadcast about 25 values per second in total.
#
# **Not required:** any delivery order, or immediate propagation.

# %% run
scores_to_beat("23.3")

# %% [markdown]
# ### Exercise 23.3: design the broadcast
# Your class has this interface:
#
# | purpose | methods and attributes |
# |---|---|
# | handlers that you write | `on_start()` in place of `__init__` (it also runs after a restart), `on_message(source, message)` and `on_timer(name)` |
# | messages | `self.send(node, message)`, and `self.broadcast(message)` to `self.peers`, which lists all nodes except `self.id` |
# | timers | `self.set_timer(name, after_ms)` fires once, and replaces a pending timer of that name. `self.cancel_timer(name)` cancels it. `self.now_ms` is the local clock. |
# | stable storage | `self.storage.save(name=value, ...)` is atomic, and `self.storage.get(name, default)` reads a value. A crash loses all attributes and timers. |
# | your own invariants (optional) | `facts()` yields (key, value) pairs, and a run fails as soon as one key has had two values, on any nodes. `observe()` returns the state to display, by default all public attributes. |
#
# Message fields, saved values and timer names must be plain data: None, booleans, numbers, strings, bytes, messages, and tuples or frozensets of these.
# Convert a list, set or dict first, for example with `tuple(table.items())`.

# %% exercise=23.3
# BEGIN SOLUTION
@message
class Compare:
    values: frozenset


@message
class Missing:
    values: frozenset
# END SOLUTION


@exercise("23.3")
class BroadcastNode(Node):
    """Deliver every value to five datacenters of five nodes each.

    Node IDs look like "eu1" to "eu5", and `datacenter_of("eu3")` is "eu".
    The operation "broadcast" submits any string `value`, and its result is
    ignored. "read" returns the node's values as a tuple or frozenset.

    - While there are no faults, every operation succeeds.
    - Every acknowledged value is readable at every node 6 s after the faults
      end, and stays readable unless there are new faults.
    - Reads return only values that were submitted, acknowledged or not.

    Messages take 5 to 10 ms within a datacenter, and 80 to 120 ms between
    datacenters. Faults last up to 4 s: 2% message loss between nodes,
    partitions, and crashes of any number of nodes, possibly in the middle of
    a handler. Nodes restart with their storage. Client links are reliable.
    """

    # STUB: design the broadcast
    # BEGIN SOLUTION
    # The nodes form a tree: a root, one gateway per datacenter, and the
    # rest. Each node regularly compares its values with its parent's.
    def on_start(self):
        self.values = self.storage.get("values", frozenset())
        nodes = sorted([self.id, *self.peers])
        gateway = next(node for node in nodes
                       if datacenter_of(node) == datacenter_of(self.id))
        self.parent = nodes[0] if self.id == gateway else gateway
        if self.parent != self.id:
            self.set_timer("compare", 0, 150)

    def on_timer(self, name):
        self.send(self.parent, Compare(self.values))
        self.set_timer("compare", 150)

    def learn(self, values):
        if not values <= self.values:
            self.values |= values
            self.storage.save(values=self.values)

    def on_message(self, source, message):
        if not isinstance(message, Request):
            self.learn(message.values)
            if isinstance(message, Compare) and self.values != message.values:
                self.send(source, Missing(self.values - message.values))
        elif message.f == "broadcast":
            self.learn({message.value})
            self.send(source, Reply(message.request_id, None))
        else:
            self.send(source, Reply(message.request_id, self.values))
    # END SOLUTION

# %% check=23.3
check("23.3")

# %% hints=23.3
# - Save a value before you acknowledge it, and keep offering it until the receiver has saved it too, also after a restart. What does it cost to send the same message to one datacenter five times?
# - One node in each datacenter can relay a value to the other four. Who detects that a relay has crashed? Can one message carry many values?
# - Do you need to push values at all? Let pairs of nodes regularly compare what they have, and choose the pairs so that few of them span two datacenters.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.3")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# Use it to see whether a change has only traded one cost for the other.

# %% chart
score("23.3")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# The next cell runs your class with one process for each node and client.
# To keep it small, it has two datacenters of two nodes, so it works only if your class finds the other nodes in `self.peers`.
# Delays differ from the simulator's, so this run has no score.

# %% run
from processes import run_on_processes

nodes = ["eu1", "eu2", "us1", "us2"]
work = {"c1@eu2": [("broadcast", None, "block 42")], "c2@us2": ["read"] * 4}
history = await run_on_processes(BroadcastNode, nodes, RetryingClient, work,
                                 gap_ms=400)

# %% claim solved
assert [op.outcome for op in history] == ["ok"] * 5

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. You double the interval between your batches. Why does the score change so little?
# 2. The score ignores the size of a message. Which designs does that flatter?
#
# <details><summary>Answers</summary>
#
# 1. The cost per broadcast roughly halves, and the dissemination time nearly doubles. You have moved along the trade-off curve instead of shifting it.
# 2. Those that send all their values every time, because their messages grow without bound. A real system would send a digest, such as a version vector, and then only the missing values.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# Cassandra sends a write to one replica in each remote datacenter, which forwards it to the other replicas there (DataStax documentation, *Multiple datacenter write requests*).
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (1987).
#
# </details>
