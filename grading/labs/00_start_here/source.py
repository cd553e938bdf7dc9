# %% [markdown]
# # Lab 00: Start here
# > A crew of five needs one captain, and the rule is simple: the most senior member still on board takes command. What could go wrong?
#
# | | |
# |---|---|
# | Time | about {estimate}, with no code to write |
# | You need | no background; press Shift+Enter to run each cell |
# | You will be able to | start a cluster of real processes, crash a node and partition the network; read a space-time diagram and a counterexample; explain why a timeout cannot tell a crash from a partition |

# %% setup
from labkit import check, panel, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. A cluster of five nodes
# Each crew member is a **node**: a separate process that communicates with the others only by sending messages.
# The captain is their **leader**, and choosing one is called **leader election**.
#
# Our first attempt at it is naive.
# Every 100 ms, each node sends a **heartbeat** message to all the others.
# A node that has not heard from a peer for 350 ms suspects that the peer has crashed.
# Each node follows the lowest-numbered node that it does not suspect, which may be itself.
#
# Before each experiment, we ask you to predict the result.
# Run the collapsed cell below to see the question, and click an answer.
# A collapsed cell shows only its first line, because you do not need to read its code.

# %% predict
predict("0.C", "After n1 crashes, which node becomes the leader, and how?",
        key="after_crash",
        options={"vote": "n2 after a vote",
                 "timeout": "n2 once each node times out on n1",
                 "nobody": "none of them"})

# %% [markdown]
# In a second experiment, no node crashes.
# Instead, we cut every link between two groups: n1 and n2 on one side, and n3, n4 and n5 on the other.
# This fault is called a **network partition**.

# %% predict
predict("0.C", "How many leaders are there once the timeouts have expired?",
        key="leaders_in_partition", options=["none", "one", "two"])

# %% [markdown]
# The next cell starts the five processes on your machine, and guides you through both experiments.
# It uses **Ray**, a framework that runs Python code in other processes, and each node is a Ray **actor**: an object with a process of its own.
# The first cluster in a notebook takes several seconds, because Ray has to start first.

# %% cluster recorded=naive_election_tour
from tours import naive_election
tour = await naive_election.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# Under "Break things yourself", click a link to cut it, or click a node to crash it.
# Click again to undo the damage.
# These faults affect only the five processes, not the rest of your machine.

# %% [markdown]
# ## 2. Inject faults from code
# Everything in the tour is also available in Python.
# The next cell replaces the tour's cluster with a new one, and `await cluster.until(...)` waits until all nodes follow n1.
# To watch it, run `panel(cluster)` in a new cell.

# %% cluster recorded=crew
cluster = start_cluster(Crew, nodes=5, delay_ms=(2, 12), recorded="crew")
await cluster.until(lambda: all_follow(cluster, "n1"))
print(describe(leaders(cluster)))

# %% [markdown]
# `cluster.crash("n1")` kills n1's process with SIGKILL, so it has no chance to warn the others.

# %% run
cluster.crash("n1")
survivors = ("n2", "n3", "n4", "n5")
await cluster.until(lambda: all_follow(cluster, "n2", survivors))
following = leaders(cluster, while_down="n1")
print(describe(following))

# %% claim
assert following["n2"] == "n2" and "n1" not in following
assert {type(event.data).__name__ for event in cluster.trace.of_kind("send")} == {"Hello"}

# %% [markdown]
# `cluster.restart("n1")` starts it in a new process, and it becomes the leader again.

# %% run
cluster.restart("n1")
await cluster.until(lambda: all_follow(cluster, "n1"))
print(describe(leaders(cluster)))

# %% claim
assert leaders(cluster)["n1"] == "n1"

# %% [markdown]
# ## 3. Split brain
# `cluster.partition(...)` cuts the links between groups of nodes, and `cluster.close()` stops all processes.

# %% run
repair(cluster)  # undo any faults of your own
cluster.partition(("n1", "n2"), ("n3", "n4", "n5"))
await cluster.until(lambda: all_follow(cluster, "n3", ("n3", "n4", "n5")))
cluster.close()
following = leaders(cluster)
print(describe(following))

# %% [markdown]
# Every node followed the protocol, yet the cluster now has two leaders.
# This is called **split brain**.
# If the leader were in charge of your bank account, each side could pay out the same money.
#
# Below is the end of that run as a **space-time diagram**, with three of the nodes and a few of their messages.
# Each node has a horizontal line, time runs from left to right, and each arrow is a heartbeat, called `Hello` in the code.
# An arrow that ends in a cross was lost, and the grey band marks the partition.
# A node's line is tinted while its heartbeats say that it is the leader.
#
# Follow n3's line: n1's heartbeats stop arriving, and so do n2's, so n3 times out and declares itself the leader.
# **Explore this run**, below the diagram, has all five nodes and all their messages.

# %% claim
assert (following["n1"], following["n3"]) == ("n1", "n3")
from diagrams import around_partition
drawn = spacetime(around_partition(cluster.trace)).scene
assert {"n1 leads", "n3 leads"} <= {span.text for span in drawn.leaders}
assert any(span.kind == "cut" for span in drawn.spans)

# %% run
from diagrams import around_partition, draw_takeover

draw_takeover(around_partition(cluster.trace),
              title="A partition causes split brain")

# %% [markdown]
# From n3's point of view, a crash of n1 and a broken link to n1 look exactly the same: the heartbeats stop.
# A very slow n1 would look the same too.
# No timeout can tell these cases apart, and much of this course is about building systems that are correct anyway.

# %% [markdown]
# ## 4. The same code in a simulator
# No two runs on real processes are alike, which makes bugs hard to reproduce.
# Fortunately, the node's code does not depend on processes or sockets.
# It is a class with three **event handlers**: one for starting up, one for an expired timer, and one for an incoming message.
# `self.set_timer(name, ms)` asks for a call of `on_timer(name)` after that delay, and setting the same timer again restarts it.

# %% run
show_source(Hello, Crew)

# %% [markdown]
# The same class can therefore run in a **deterministic simulator**.
# Time is virtual, and every random choice, such as a message's delay, comes from a **seed**.
# The same code with the same seed always produces the same run.
#
# Here are 1.4 simulated seconds, with the same partition from 300 to 900 ms.
# Again, n3 takes over its side, and it steps down when the partition heals.

# %% run
from diagrams import draw_takeover

def partition_and_heal(run):
    run.at(300, run.partition, ("n1", "n2"), ("n3", "n4", "n5"))
    run.at(900, run.heal)

run = simulate(Crew, nodes=5, seed=7, until_ms=1_400, delay_ms=(2, 12),
               script=partition_and_heal)
draw_takeover(run.trace, title="The same partition in the simulator")

# %% claim
as_leader = [e.time_us / 1000 for e in run.trace.of_kind("send") if e.node == "n3" and e.data == Hello("n3")]
assert 300 < min(as_leader) < 900 and set(leaders(run).values()) == {"n1"}
again = simulate(Crew, nodes=5, seed=7, until_ms=1_400, delay_ms=(2, 12), script=partition_and_heal)
assert list(again.trace) == list(run.trace)
def brief_partition(run):
    run.at(300, run.partition, ("n1", "n2"), ("n3", "n4", "n5"))
    run.at(500, run.heal)
brief = simulate(Crew, nodes=5, seed=7, until_ms=1_400, delay_ms=(2, 12), script=brief_partition)
assert not [e for e in brief.trace.of_kind("send") if e.node == "n3" and e.data == Hello("n3")]
assert not any(span.text == "n3 leads" for span in draw_takeover(brief.trace, title="").scene.leaders)

# %% [markdown]
# **Try it.** In the cell above, change `900` to `500`, and run it again with Shift+Enter. Does n3 still take over?
# Then click in the cell, and press Ctrl+Z (⌘Z on a Mac) until your edit is undone.
# You can change any experiment in this course, and it never costs you points.
#
# <details><summary>Answer</summary>
#
# No. The partition now lasts 200 ms, so a heartbeat from n1 arrives before n3's timeout of 350 ms expires.
#
# </details>

# %% [markdown]
# ## 5. Find the bug automatically
# We found the split brain because we guessed which fault to inject.
# A **check** does the guessing for us.
# It takes an **invariant**, a condition that must hold at every moment, and tries many different orders of events to violate it.
# If it succeeds, it shrinks the failing run to a short **counterexample**.
#
# Our invariant is "at most one leader", and we expect this check to fail.

# %% check=0.C
check("0.C", should="fail")

# %% [markdown]
# The report names the broken rule, and marks the two values that violate it in red.
# The counterexample below them has a single step: n2's timer for n1 expires before n1's first heartbeat arrives.
# It needs no crash and no partition, only a slow message.
#
# Click **Replay** in the report's last row to see a `replay(...)` command, which you can paste into a new cell.
# In later labs, you will use it to rerun a counterexample after changing your code.
#
# One counterexample proves that a protocol is wrong, but a passing check does not prove that it is right.
# It shows only that the invariant held in the runs that were tried.
# Some later checks use **model checking**, which explores *every* order of events, but only for a small system with a bounded number of faults.
#
# In Raft (lab 09), a leader needs the support of a majority of the nodes.
# Two nodes may still both believe that they are the leader, but only one of them can get new commands accepted.

# %% claim
assert "n1 and n2 both claim to be the leader" in output and "1 step" in output and 'replay("0.C"' in output

# %% [markdown]
# ## 6. How the labs work
# 1. **Predict** the result of an experiment, then run it. Predictions are never graded.
# 2. **Write** the function that an exercise asks for. Its docstring lists the requirements.
# 3. **Check** your answer. ○ means not written yet, ✓ means passed, and ✗ comes with an explanation of what went wrong. ◐ means correct so far: some cases need a later exercise, and run automatically once that one passes.
# 4. Ask for a **hint** if you are stuck. Each exercise has three, which you open one at a time, and the last one is close to the solution. Your instructor may withhold some or all of them.
#
# `progress()` shows how many checks you have passed in each lab, and where to continue. Run it again whenever you want an update.

# %% run
from labkit import progress

progress()

# %% [markdown]
# You have finished this lab.
# Click **Continue** in the card above to open your next lab, or first take the optional tour of the debugger.

# %% part=debugging

# %% [markdown]
# # Lab 00b: Debugging a distributed run
# > Two customers arrive at a concert with the same ticket number. The office that sold the second ticket did nothing wrong. Who did?
#
# | | |
# |---|---|
# | Time | about {estimate}, with one line of code to move |
# | You need | lab 00: nodes, invariants and space-time diagrams |
# | You will be able to | trace an invariant violation back to its cause; test a hypothesis on a branch; compare two versions of your code on the same schedule |

# %% setup
from labkit import Node, debug, hand_in, show_source

# %% [markdown]
# ## 1. A run that fails
# Two ticket offices, n2 and n3, sell numbered tickets.
# They order the numbers in blocks of ten (`BLOCK_SIZE`) from an allocator, n1.
# The invariant is that every ticket has only one seller.

# %% run
from tickets import BLOCK_SIZE, Block, Office, sell_tickets

show_source(Office)

# %% [markdown]
# The allocator must never hand out a number twice.
# A crash erases a node's attributes, so it also keeps its counter in `self.storage`, which survives.
#
# We have planted a bug in it.
# Even if you can see the bug, follow the steps below: they work just as well on a protocol of 300 lines.

# %% run
class Allocator(Node):
    def on_start(self):
        self.next_free = self.storage.get("next_free", 1)

    def on_message(self, source, message):
        block = Block(first=self.next_free)
        self.storage.save(next_free=self.next_free)
        self.next_free += BLOCK_SIZE
        self.send(source, block)


run = sell_tickets(Allocator)
debugger = debug(run)
debugger

# %% claim
assert "Violation at step 384: seller of ticket 281 is n2" in output
assert debugger.step.title() == "n3's timer 'sale' fires"

# %% [markdown]
# ## 2. Find the cause
# The debugger has opened at step 384, where n3 sells ticket 281, which n2 has already sold.
# A **step** is one event at one node: a message arrives, a timer fires, or the node boots.
# Below the diagram, you see what the step changed and sent, and then the state and storage of every node after it.
#
# The step that violates an invariant is rarely the one with the bug, so work backwards:
#
# 1. Click **Back** and **Forward** a few times, or click in the debugger and press ← and →. Nothing nearby looks wrong.
# 2. Type `281` into the search box and press Enter. The list now shows only the steps that mention this number. Select the one in which n3 receives `Block(281)`.
# 3. Click **sent at step ...** to go to the step that sent this message. Which value did n1's `next_free` have before it?
# 4. In n1's box, click the name `next_free`. This goes to the step that **last changed this field**. What happened to n1 there?
# 5. Go back one more change, and compare n1's `next_free` with the copy in its storage.
#
# Choose "faults" next to **Forward** to list the crashes and partitions.
# Only one of the run's two faults matters.
#
# Everything that you can click also works from code, which is useful when you want to repeat it.

# %% run
debugger.search(281)

# %% claim
assert "step 306 at 3,097.5 ms: n3 receives Block(281) from n1" in output
cursor = debugger.copy().goto(306).to_send()
assert cursor.last_change("n1", "next_free").step.title() == "n1 restarts"
cursor.last_change("n1", "next_free")
assert (cursor.state("n1"), cursor.storage("n1")) == ({"next_free": 291}, {"next_free": 281})
assert [step.event.kind for step in debugger.faults] == ["net", "net", "crash", "start"]

# %% [markdown]
# ## 3. Test your hypothesis
# You probably suspect the crash by now.
# If you are right, the run should be fine without it, and a crash at another time should break it too.
#
# From any step, you can start a **branch**: deliver or drop a message, fire a timer or crash a node, and continue from there.
# The invariant is checked after every step, and the original run stays as it is.

# %% run
without_crash = debug(run).goto(295).run(1_000)
print("without the crash:", without_crash.violation)

early_crash = debug(run).goto(40).crash("n1").restart("n1").run(1_000)
print("with an early crash:", early_crash.violation and early_crash.violation.what)

# %% claim
assert "without the crash: None" in output and "with an early crash: seller of ticket" in output
assert debugger.faults[2].number == "295a"

# %% [markdown]
# Now do the same by clicking.
# In the debugger above, go to a step of your choice, open **What if ...**, crash and restart n1, and continue for 1,000 steps.
# The line at the bottom of the debugger reproduces your branch in any cell.
#
# Does every crash of n1 lead to a duplicate sale?
# What if the office that received the last block also orders the next one?

# %% [markdown]
# ## 4. Fix the bug
# The next cell has a copy of the allocator, still with the bug.
# Fix it by moving one line, and run the cell.
#
# `rerun` gives the new code the same events in the same order, and stops at the first step at which it behaves differently.
# That should be a step that you meant to change, and the violation should be gone.

# %% run
class FixedAllocator(Allocator):
    def on_message(self, source, message):
        block = Block(first=self.next_free)
        self.storage.save(next_free=self.next_free)
        self.next_free += BLOCK_SIZE
        self.send(source, block)


debugger.rerun(FixedAllocator)

# %% claim
assert "behaves the same at every step" in output and "Violation at step 384" in output


class Fixed(Allocator):
    def on_message(self, source, message):
        block = Block(first=self.next_free)
        self.next_free += BLOCK_SIZE
        self.storage.save(next_free=self.next_free)
        self.send(source, block)


fixed = debugger.rerun(Fixed)
assert fixed.violation is None and fixed.difference.after == ["storage next_free = 11"]

# %% [markdown]
# ## 5. Debug a failed check
# In the other labs, a check finds the failing run for you.
# Click **Open the debugger** below its report, or pass the exercise's number, as in `debug("1.7")`.
# Then use the same method:
#
# 1. Read the violation, and pick the value that is wrong.
# 2. Follow that value backwards, through field changes and messages, to the first step that you did not expect.
# 3. If the problem is that something *never* happens, go to the last fault instead, and look at each node's state and timers. Which node should act next, and what would make it do so?
# 4. Edit your exercise, run its cell, and click **Rerun on my current code** under **What if ...**.
# 5. Run the check again. One fixed run does not show that all the others pass.
#
# Anything that you `print` in a handler appears under its step, and the search finds it.
