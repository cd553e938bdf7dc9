# %% part=unique_ids

# %% [markdown]
# # Lab 23b: Unique, roughly ordered IDs
# > Five servers give every new post an ID, and the timeline sorts posts by it. No two posts may share an ID, and an answer should not appear above its question.
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 02: clocks |
# | You will be able to | generate unique IDs without coordination; tolerate clock skew and clock jumps; trade ordering accuracy against messages and disk writes |

# %% setup
from labkit import Node, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. A first design
# This is **unique ID generation**. Clocks look like the obvious tool, but **clock skew** makes them disagree, and a clock can jump when it is corrected.
#
# A client sends `Request(request_id, f, key, value)` to its home node, which is part of the client's ID: `c1@n3` uses n3.
# That node, and no other, responds with `Reply(request_id, result)`.
# Several clients may share a node. Each numbers its own requests from 1 and has one operation in progress at a time.
# It retries with the same request ID every 400 ms, and gives up 400 ms after its third attempt.

# %% run
from scoring import score, scores_to_beat
from starters import ClockIds

show_source(ClockIds)

# %% predict
predict("23.2", "All clocks are exact. Four requests arrive at once: two at "
                "n1, one at n2 and one at n3. How many different IDs result?",
        key="distinct_ids", options={"1": "1", "2": "2", "3": "3", "4": "4"})

# %% run
clients = ("c1@n1", "c2@n1", "c3@n2", "c4@n3")
run = simulate(ClockIds, 3, client=RetryingClient, delay_ms=(2, 2),
               workload={client: ["generate"] for client in clients})
ids = [op.result for op in run.history]
reveal("distinct_ids", str(len(set(ids))), f"The IDs are {ids}.")

# %% claim
assert sorted(ids) == [21, 21, 22, 23]

# %% [markdown]
# The last digit separates the nodes, but not two requests that one node handles in the same millisecond.
# Next, n1's clock is set back by 300 ms between two requests of one client.

# %% run
from diagram_notes import clock_readings, with_clock_step

step_ms = 300

def set_back(run):
    run.set_clock("n1", skew_ms=step_ms)
    run.at(6, lambda: run.set_clock("n1", skew_ms=0))

run = simulate(ClockIds, 1, client=RetryingClient, delay_ms=(2, 2),
               workload={"c1@n1": ["generate"] * 2}, script=set_back)
display(spacetime(with_clock_step(run, step_ms), notes=clock_readings,
                  title="The clock is set back, and the second ID is smaller",
                  labels={"Reply": "ID {0.result}"}))
first, second = (op.result for op in run.history)
print(f"The IDs are {first} and {second}.")

# %% claim
assert "clock set back by 300 ms" in output
assert second < first

# %% [markdown]
# The IDs go backwards, and about 300 ms later n1 is in danger of issuing the first one again.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `Request` and `Reply`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** mean ordering error in ms + 10 × (messages between nodes + calls of `storage.save`) per ID.
# The ordering error of an ID is how long before it some client had first received a higher ID, or 0 if none had.
#
# **Not required:** any use of a clock, IDs without gaps, or the same ID for a retried request.

# %% run
scores_to_beat("23.2")

# %% [markdown]
# ### Exercise 23.2: design the ID generator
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

# %% exercise=23.2
# BEGIN SOLUTION
@message
class ClockReading:
    tick: int
# END SOLUTION


@exercise("23.2")
class IdNode(Node):
    """Issue unique IDs from five nodes, n1 to n5.

    The operation "generate" returns an int from 0 to 2**64 - 1.

    - Clients never receive the same ID twice, however many ask at once.
    - The IDs that any one client receives increase.
    - An operation succeeds if its home node is up throughout, even if that
      node has been cut off from all other nodes since before it started.

    Faults: each clock (`self.now_ms`) is 0 to 400 ms ahead of true time, and
    may jump within that range at any moment. Nodes crash, possibly in the
    middle of a handler, and restart with their storage. Messages between
    nodes take 1 to 10 ms, and partitions drop them. A client's link to its
    home node is reliable.
    """

    # STUB: design the ID generator
    # BEGIN SOLUTION
    # An ID is a tick of 1 microsecond, followed by the node's rank.
    def on_start(self):
        self.rank = sum(peer < self.id for peer in self.peers)
        self.last = self.reserved = self.storage.get("reserved", 0)
        self.offset = self.storage.get("offset", 0)
        self.set_timer("share clock", 0, 100)

    def clock(self):
        return int(self.now_ms * 1000) + self.offset

    def on_timer(self, name):
        self.broadcast(ClockReading(self.clock()))
        self.set_timer("share clock", 900, 1100)

    def on_message(self, source, message):
        if isinstance(message, ClockReading):
            self.offset += max(0, message.tick - self.clock())
            return
        self.last = max(self.last + 1, self.clock())
        if self.last > self.reserved:
            self.reserved = self.last + 400_000
            self.storage.save(reserved=self.reserved, offset=self.offset)
        self.send(source, Reply(message.request_id, self.last * 8 + self.rank))
    # END SOLUTION

# %% check=23.2
check("23.2")

# %% hints=23.2
# - Make IDs from different nodes differ in their last digits, and never go below your own last ID. What must be on disk before you reply, and what can a node afford to forget in a crash?
# - What does a node learn when it sees a higher ID or clock value than its own? How often does it need to hear one?
# - Whose clock never needs correcting? Keep an offset to the fastest clock, so that you keep pace between messages. Save an upper bound on your IDs instead of every ID.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.2")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# Use it to see whether a change has only traded one cost for the other.

# %% chart
score("23.2")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# The next cell runs your class with one process for each node and client.
# Delays differ from the simulator's, so this run has no score.

# %% run
from processes import run_on_processes

work = {"c1@n1": ["generate"] * 3, "c2@n2": ["generate"] * 3}
history = await run_on_processes(IdNode, 5, RetryingClient, work)

# %% claim solved
assert len({op.result for op in history} - {None}) == 6

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. Why can the ordering error not always be zero?
# 2. If all clocks follow the fastest one, what does a single clock that is a year ahead do?
#
# <details><summary>Answers</summary>
#
# 1. A partitioned node must keep issuing IDs, and it cannot learn which IDs the other side has issued. It can only estimate them from its clock.
# 2. It drags every node's IDs a year ahead, for good. A real system should refuse clock values that are further ahead than its bound on skew.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# Snowflake IDs, introduced at Twitter, consist of a timestamp in milliseconds, a machine number and a sequence number. They are ordered only as well as the clocks are synchronized.
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# Kulkarni et al., *Logical Physical Clocks and Consistent Snapshots in Globally Distributed Databases* (2014), for the hybrid logical clock.
#
# </details>
