# %% part=leader_election

# %% [markdown]
# # Lab 23a: Leader election on a ring
# > Thirty-two people sit around a table and must agree on who pays the bill. Each knows only their own name and the name of the person on their right. Passing every name all the way around takes 1,024 messages. Can you do it with 150?
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 01: messages and timers |
# | You will be able to | design a protocol from its requirements; elect a leader without FIFO channels; trade message complexity against time |

# %% setup
from labkit import Client, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import start_cluster
from labkit import hand_in
from given import *
from given_a_leader_election import *

# %% [markdown]
# This lab has seven independent challenges, and none has a skeleton to fill in.
# Each gives you a client API, the required properties, a cost to minimize, and a **fault model**: the list of things that may go wrong.
# The properties always include both **safety** (nothing bad happens) and **liveness** (something good eventually does), because a node that does nothing is perfectly safe.
#
# ## 1. A first design
# The story describes **leader election** on a unidirectional ring: the people are nodes, and the person on the right is a node's successor.
# In this design, each node waits for its own ID to come back, and then elects the highest ID that it has seen.

# %% run
from scoring import score, scores_to_beat

show_source(CirculatingId, FifoRingNode)

# %% run
from diagram_notes import winners

def elect(ring, **options):
    return simulate(IdleNode, 1, client=FifoRingNode, until_ms=10_000,
                    workload=ring_workload(ring), **options)

table = elect([f"n{number}" for number in range(10, 42)], delay_ms=(50, 50))
print(len(table.trace.of_kind("send")), "messages for 32 nodes")
ring = ["n12", "n31", "n25"]
spacetime(elect(ring, delay_ms=(50, 50)), nodes=ring, notes=winners,
          title="Every ID travels around a ring of three (n1 is not in it)")

# %% claim
assert "elects n31" in output
assert len(table.trace.of_kind("send")) == 1024
assert {op.result for op in table.history} == {"n41"}

# %% [markdown]
# The diagram shows a ring of three.
# (The idle node n1 takes no part, and is not drawn. The ring nodes are its clients, so that `self.peers` does not reveal who is in the ring.)
# The **message complexity**, the number of messages as a function of the number of nodes, is n².
#
# So far every message took exactly 50 ms, which made each link a **FIFO channel**: messages arrived in the order in which they were sent.

# %% predict
predict("23.1", "With delays of 1 to 100 ms, in how many of 100 runs does a "
                "ring of three disagree about the leader?", key="split_share",
        options={"few": "at most 5", "some": "6 to 50", "most": "more than 50"})

# %% run
runs = [elect(["n12", "n31", "n25"], delay_ms=(1, 100), seed=seed)
        for seed in range(100)]
split = sum(len({op.result for op in run.history}) > 1 for run in runs)
reveal("split_share", "few" if split <= 5 else "some" if split <= 50 else "most",
       f"{split} of 100 runs had more than one leader.")

# %% claim
assert 10 < split < 40

# %% [markdown]
# A node's own ID can overtake a higher one, and the node then decides too early.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `CirculatingId`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** messages per node + seconds until the last node completes, on rings of 32.
# The IDs are in random, ascending and descending order, and the worst of the three counts.
#
# **Not required:** that the highest ID wins, that every node becomes a candidate, or that any particular node sends first.

# %% run
scores_to_beat("23.1")

# %% [markdown]
# ### Exercise 23.1: design the election
# Your class has this interface:
#
# | purpose | methods and attributes |
# |---|---|
# | handlers that you write | `on_start()` in place of `__init__`, `on_invoke(operation)`, `on_message(source, message)` and `on_timer(name)` |
# | messages | `self.send(node, message)`. This node is `self.id`. |
# | timers | `self.set_timer(name, after_ms)` fires once, and replaces a pending timer of that name. `self.cancel_timer(name)` cancels it. `self.now_ms` is the local clock. |
# | your own invariants (optional) | `facts()` yields (key, value) pairs, and a run fails as soon as one key has had two values, on any nodes. `observe()` returns the state to display, by default all public attributes. |
#
# Message fields and timer names must be plain data: None, booleans, numbers, strings, bytes, messages, and tuples or frozensets of these.
# Convert a list, set or dict first, for example with `tuple(table.items())`.

# %% exercise=23.1
# BEGIN SOLUTION
@message
class Candidate:
    node: str


@message
class Elected:
    leader: str
# END SOLUTION


@exercise("23.1")
class RingNode(Client):
    """Elect a leader on a unidirectional ring of 2 to 32 nodes.

    `on_invoke(operation)` is called once on each node, with the operation
    "elect". `operation.value` is the ID of the node's successor. IDs are
    distinct strings of any form, and `self.peers` does not list the ring.

    - Every node calls `self.complete(operation, leader)` once, within 60 s.
    - All nodes return the same leader, which is the ID of a node in the ring.
    - A node sends messages only to its successor.

    Faults: messages take 1 to 100 ms and may be reordered, but none is lost
    or duplicated, and no node crashes. "elect" is invoked on different nodes
    up to 200 ms apart, so a message may arrive before it.
    """

    # STUB: design the election
    # BEGIN SOLUTION
    def on_start(self):
        self.operation = self.best = None
        self.early = []

    def on_invoke(self, operation):
        self.operation = operation
        self.set_timer("run for leader", 0, 8_000)
        for early in self.early:
            self.on_message(None, early)

    def on_timer(self, name):
        if self.best is None:
            self.best = self.id
            self.send(self.operation.value, Candidate(self.id))

    def on_message(self, source, message):
        if self.operation is None:
            self.early.append(message)
        elif isinstance(message, Elected):
            if message.leader != self.id:
                self.announce(message.leader)
        elif message.node == self.id:
            self.announce(self.id)
        elif self.best is None or message.node > self.best:
            self.best = message.node
            self.send(self.operation.value, message)

    def announce(self, leader):
        self.send(self.operation.value, Elected(leader))
        self.complete(self.operation, leader)
    # END SOLUTION

# %% check=23.1
check("23.1")

# %% hints=23.1
# - For correctness, let a message carry everything that its sender needs to decide, and keep messages that arrive before `elect`. For cost: once you have seen a higher ID, who still needs to hear from you?
# - Can half of the remaining candidates drop out in each round? A candidate would have to compare itself with its neighbours among the candidates.
# - Does every node have to be a candidate? Let each node wait for a random time first, and let it only forward messages if another candidate reaches it before then.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.1")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# A design is on the **Pareto frontier** if no other design is better in one cost without being worse in the other.
# Tuning a timer usually moves you along that frontier, whereas a better algorithm moves the frontier itself.

# %% chart
score("23.1")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# First we run the design of section 1 on a ring of four processes, and then your class on the same ring.
# Delays differ from the simulator's, so these runs have no score.

# %% cluster recorded=fifo_ring
work = ring_workload(["n12", "n31", "n25", "n17"])
cluster = start_cluster(IdleNode, 1, client=FifoRingNode, workload=work,
                        launcher="subprocess", recorded="fifo_ring")
await cluster.until(lambda: len(cluster.trace.of_kind("deliver")) == 16)
cluster.close()
print(len(cluster.trace.of_kind("send")), "messages")

# %% claim
assert "16 messages" in output

# %% run
from processes import run_on_processes

history = await run_on_processes(IdleNode, 1, RingNode, work)

# %% claim solved
assert len(history) == 4
assert len({op.result for op in history}) == 1
assert history.operations[0].result in work

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. If the highest ID must win, how many of the 32 nodes have to become candidates?
# 2. Why can no deterministic algorithm elect a leader if the nodes have no IDs?
#
# <details><summary>Answers</summary>
#
# 1. One is enough. Its message can collect the highest ID on one lap and announce it on a second. The difficulty is that no node knows whether it is the only one to start.
# 2. All nodes start in the same state. If their messages take equally long, they stay in equal states forever, so either all of them become leader or none does.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# Raft uses randomized election timeouts for the same reason as the best reference design: usually one node starts well before the others, and no competition takes place (lab 09).
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# Chang and Roberts, *An Improved Algorithm for Decentralized Extrema-Finding in Circular Configurations of Processes* (1979). Peterson, *An O(n log n) Unidirectional Algorithm for the Circular Extrema Problem* (1982).
#
# </details>
