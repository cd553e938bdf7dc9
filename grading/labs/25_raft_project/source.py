# %% [markdown]
# # Lab 25: Raft project
# > Three servers hold the only copies of a database. Any of them can lose power at any moment, and the network between them loses and delays messages. Clients must see one database that never forgets a write. You get the algorithm, the message formats and an empty class.
#
# | | |
# |---|---|
# | Time | about {estimate}, in five milestones |
# | You need | lab 01: messages, timers and retries. [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches the debugger. You do not need labs 09 and 10. |
# | You will be able to | implement Raft from a description of its rules; build a linearizable key-value store on it; test a protocol with invariants and directed schedules; measure failover on real processes |

# %% setup
from labkit import Node, System, check, check_project, debug, expect, hint
from labkit import load_project, message, predict, reach, replay, reveal
from labkit import scenarios, simulate, spacetime, verify
from labkit import hand_in
from given import *

# %% [markdown]
# ## What you will build
# The story describes **state-machine replication**: servers that execute the same commands in the same order hold the same data.
# Raft is a **consensus** algorithm that makes them agree on this order, which they record in a **replicated log**.
#
# Here is a recorded run of a finished solution, with three servers and three clients as real processes.
# A third of the way through, we killed the leader, the server that orders the commands.

# %% run
from support.under_load import kill_leader_under_load, recorded_run
from support.run_charts import timeline
from support.traces import failover, latest_leader, leaders

recording = recorded_run()
print("A recorded run of the reference solution.")
for term, server in leaders(recording).items():
    print(f"{server} is the leader of term {term}.")
timeline(recording)

# %% claim
from checks.limits import KeyValueModel
from labkit import check_linearizable
from support.under_load import RECORDING

(crash,) = recording.trace.of_kind("crash")
first, second = leaders(recording).values()
assert first == crash.node != second
assert (len(recording.system.node_ids), len(recording.system.client_ids)) == (3, 3)
assert {op.outcome for op in recording.history} == {"ok"}
assert check_linearizable(recording.history, KeyValueModel())
assert 0.3 < sum(op.returned_us < crash.time_us for op in recording.history) / len(recording.history) < 0.4
slowest = sorted(recording.history, key=lambda op: op.returned_us - op.invoked_us)
assert all(op.returned_us - op.invoked_us > 100_000 for op in slowest[-3:])
assert RECORDING.stat().st_size < 1_000_000
assert not recording.bundle.sections
assert not recording.trace.of_kind("save", "set_timer", "timer", "fact")
assert all(set(state) <= {"role"} for state in recording.observations.values())

# %% [markdown]
# Throughput drops to zero until the other two servers have elected a new leader.
# Operations that fall into this gap are slow, but none fails and no write is lost.
# The slow operations at the start, if there are any, waited for the first election.
#
# ### Raft in brief
# - Time is divided into numbered **terms**. In each term, at most one server is the **leader**, and the others are **followers**.
# - The leader sends periodic **heartbeats**. A follower that hears none for an **election timeout** becomes a **candidate**: it starts the next term and asks for votes. Votes from a majority of the servers make it the leader.
# - The leader appends each client command to its log as an **entry**, and replicates the entry to the followers. An entry is **committed** once every future leader is certain to have it. Each server then **applies** it to its **state machine**, here a key-value store.
# - Any two majorities share a server. This is how a new leader comes to hold everything that earlier leaders committed.
#
# The next diagram shows the normal case, an election and then one put, with the messages that you will use.
# Time runs to the right, and each arrow is a message.

# %% run
from support.normal_case import election_and_put

spacetime(election_and_put(), title="An election, then one put")

# %% claim
sends = election_and_put().of_kind("send")
kinds = [type(send.data).__name__ for send in sends]
after = sends[kinds.index("ClientRequest") : kinds.index("ClientReply")]
assert sum(isinstance(send.data, AppendEntriesReply) for send in after) == 1
assert [send.data.leader_commit for send in sends[-2:]] == [1, 1]

# %% [markdown]
# The leader, n1, answers the client after one follower has acknowledged the entry, because two of three servers are a majority.
# The followers learn from the next heartbeat that the entry is committed.
#
# This summary is not enough to implement Raft, and the rest of this page specifies only *what* your servers must do.
# For *how*, read [the notes on Raft](../notes/09_raft.md#Raft-in-outline) up to and including *Snapshots*, and keep their numbered rules at hand. They describe the Raft of lab 09; where its messages or limits differ, this page applies. Membership changes are not part of the project.
# Section and figure numbers, here and in the checks' reports, cite the Raft paper, which is optional further reading.

# %% [markdown]
# ## The service
# Write one node class, `Raft`. Every server runs it. A cluster has 1, 3, 4, 5 or 7 servers, and
# `self.peers` lists the other servers (never the clients).
# Only the first check of each of milestones 2 to 4 uses a cluster of one, after the larger clusters have passed.
#
# **Clients.** A client sends `ClientRequest(command)` to any server. The leader answers
# `ClientReply(command.sequence, result)` once the command is committed and applied. Any other server answers
# `NotLeader(command.sequence, leader_id)`, with None if it knows no leader. A client that gets no answer sends the same
# command again, to the same server or another, so you may leave a request unanswered when leadership changes.
# A client works on one command at a time, and its sequence numbers increase. It may abandon a command and go on to the
# next, so a server can see gaps, and an old command after a newer one. An abandoned command needs no reply.
#
# | command | effect | result |
# |---|---|---|
# | get | none | the key's value, or None |
# | put | sets the key's value | None |
# | append | appends to the key's value | the length of the new value |
#
# **The state machine.** Create one `StateMachine(self)` in `on_start`. Tell it about every committed entry, once and in
# index order from 1, on every server:
#
# - `apply(index, entry.command)` executes the command and returns its result. Call it for no-op entries too, whose command is None.
# - `skip(index, entry.command)` replaces `apply` for a command that must not be executed (milestone 4).
# - `snapshot()` returns its contents, and `restore(state)` jumps forward to such contents (milestone 5). It never moves backwards.
# - `read(key)` returns a value without a log entry, and `last_applied` is the last index that it was told about.
#
# **Messages.** Elections and replication use the messages in `given.py`, with the meanings that the notes give them.
# The checks read them as follows:
#
# - `term` is always the sender's current term.
# - A server that sends `RequestVote` is a candidate and has voted for itself. It describes its log truthfully.
# - A server that sends `AppendEntries` or `InstallSnapshot` is the leader of that term. Any `AppendEntries` counts as a heartbeat, with or without entries.
# - `match_index` in a successful `AppendEntriesReply`, or in an `InstallSnapshotReply`, acknowledges the leader's log up to
#   that index. It is required from milestone 2. A leader learns what its followers hold only from these acknowledgements,
#   and a follower learns what is committed only from `leader_commit` or a snapshot.
#
# **Your choices.** The checks see only messages, client histories, the state machine's reports, and the total size of your
# storage and attributes. Attribute names, timers and the storage layout are yours.
# *Optional designs*, after the milestones, has the rules for extra messages and for extensions such as Pre-Vote and batching.
#
# ### The given code
# [`given.py`](given.py) has the state machine, the client (`KVClient`) and these message classes. Read it before you start, and do not edit it.
# Fields in brackets have default values.
#
# | class | fields |
# |---|---|
# | `Command` | client, sequence, f (`"get"`, `"put"` or `"append"`), key, [value] |
# | `LogEntry` | term, [command] |
# | `RequestVote` | term, candidate_id, last_log_index, last_log_term |
# | `RequestVoteReply` | term, vote_granted |
# | `AppendEntries` | term, leader_id, prev_log_index, prev_log_term, entries, leader_commit, [request_id] |
# | `AppendEntriesReply` | term, success, [match_index, rejected_index, conflict_index, conflict_term, last_log_index, request_id] |
# | `InstallSnapshot` | term, leader_id, last_included_index, last_included_term, data, [offset, done, request_id] |
# | `InstallSnapshotReply` | term, [match_index, offset, request_id] |
# | `ClientRequest` | command |
# | `ClientReply` | sequence, [result] |
# | `NotLeader` | sequence, [leader_id] |

# %% [markdown]
# ## Fault model
# A **safety** property says that something bad never happens, and a **liveness** property says that something good eventually does.
# The checks run your servers in a simulator, which controls the network, the crashes and a virtual clock.
#
# - A **healthy** network delivers every message after 1 to 10 ms, not necessarily in order.
# - A faulty network loses, duplicates and reorders messages, and delays them for any length of time. It can cut any link, in one
#   direction or both. It never corrupts or invents a message.
# - A server can pause or stop for good. From milestone 3 it can also crash and restart, and then keeps only `self.storage`.
#   A crash can happen inside a handler, between any two sends or saves. One call of `storage.save(...)` is atomic and durable.
# - Clocks can run at different rates. Safety must never depend on time, which rules out **leader leases** (a leader's right to answer reads alone until a deadline).
#
# Safety properties must hold under all of these faults. Time limits apply while a majority of the servers is up and connected
# by a healthy network, with accurate clocks, and the other servers are down or cut off in both directions. All times are virtual.

# %% [markdown]
# ## The node API
# A node is a set of handlers. The runtime calls one at a time, and a handler never waits: it updates attributes, sends messages, sets timers and returns.
#
# | you write | it is called |
# |---|---|
# | `on_start(self)` | at boot and after every restart, on a new instance. Set attributes here; `__init__` is not allowed. |
# | `on_message(self, source, message)` | when a message arrives from the server or client `source` |
# | `on_timer(self, name)` | when the timer `name` fires |
# | `facts(self)` | after every event, if you define it, to check your own invariants (see *Testing and debugging*) |
#
# | you use | meaning |
# |---|---|
# | `self.id`, `self.peers` | this server's ID, such as `"n1"`, and a tuple of the other servers' IDs |
# | `self.send(node, message)`, `self.broadcast(message)` | Send to one server or client, or to all peers. |
# | `self.set_timer(name, ms)`, `self.set_timer(name, least_ms, most_ms)` | Fire once, after a fixed or a random delay. This replaces a pending timer of that name. |
# | `self.cancel_timer(name)` | Cancel the timer, if it is pending. A crash cancels all timers. |
# | `self.storage.save(name=value, ...)` | Write these values to stable storage, atomically. Other names keep their values. |
# | `self.storage.get(name, default)` | the value that was last saved under this name |
# | `self.random`, `self.now_ms` | a seeded `random.Random`, and the local clock. Do not use the `random` or `time` modules, or global variables that change. |
# | `@message` | a class decorator that makes an immutable dataclass, which you can send and save |
# | `print(...)` | The output appears in reports and in the debugger, under the step that printed it. |
#
# A message is an instance of a `@message` class. Its fields, and the values that you save, must be immutable: None, numbers, strings, bytes, enums, tuples, frozensets and other messages.
# Attributes can also be lists, dicts, sets and objects of your own.
# Sends and saves take effect in the order in which you call them.

# %% [markdown]
# ## Your program
# One program grows through all five milestones. Write it in one of two places, but not in both:
#
# - **In the cell below.** Run the cell after each change.
# - **In files.** Choose File > New > Python File, name it `raft.py`, and keep it beside this notebook. Paste the cell below into it, and leave the cell as it is. Any editor will do: each check reads the saved files again.
#
# You may add helper functions, classes and messages.
# In your own experiments, get your class from `load_project().Raft`, which works in both cases.
#
# Your program can import modules of your own from this folder, such as `log.py`. They follow the same rules as `raft.py`, and are handed in with it.
#
# | in this folder | contents |
# |---|---|
# | `given.py`, `given_test_clients.py` | the given code |
# | `checks/` | the public checks, which you may read |
# | `support/` | the experiments and charts of this page, and the reports' scenarios, which you need not read |

# %% project=raft.py
from labkit import Node, message
from given import *


class Raft(Node):
    """A server of a replicated key-value store.

    The milestones below state the requirements:

    1. Elect one leader per term. Keep a vote until the term changes.
    2. Replicate the log, repair it in a few round trips, and apply committed entries to a StateMachine.
    3. Survive crashes and restarts.
    4. Serve gets, puts and appends linearizably, and exactly once, even if they change nothing.
    5. Keep the log short with snapshots.
    """

    def on_start(self):
        raise NotImplementedError("Exercise 25.1: write your Raft node")


# %% [markdown]
# ## Milestones
# Each milestone has its own check and points, and uses no faults of a later one. A program that stops after milestone 2 gets the points for 1 and 2.
# A check stops at its first failure, and the same code always gets the same verdict.
# Besides scripted and random faults, each milestone has **sweeps**, which repeat a short run with a late message, a lost one, a restart or a long outage at each moment in turn.
# The grader adds hidden checks, worth 14 of the 100 points. They have further cases and seeds, but no further requirements.
#
# ### How to test
# You do not have to finish a milestone to run your code. As soon as your server sets a timer, run this in a new cell. It simulates three servers for two seconds, and opens the run in the debugger.
#
# ```python
# run = simulate(load_project().Raft, 3, until_ms=2_000)
# debug(run)
# ```
#
# Each milestone below has a `check` cell. A change for one milestone can break an earlier one, so run `check_project()` in a new cell from time to time. It checks all five.
# You can also run the checks on your saved files from a terminal (File > New > Terminal):
#
# | command | effect |
# |---|---|
# | `labkit check 25` | runs the checks of all milestones |
# | `labkit check 25.2 -x` | runs those of milestone 2, and stops at the first failure |
# | `labkit check 25 --list` | lists the checks |
# | `labkit check 25 -k snapshot` | runs the checks whose name or title contains "snapshot" |
# | `labkit check 25.2 --seeds 100` | tries 100 seeds on all cores, to find a rare bug |
# | `labkit check 25.2 --seed 17` | repeats the runs of one seed |
# | `labkit check 25.2 --replay` | replays the latest failure on your current code; add `--all-steps` for every step of the run, or `--node n1` for one node's |
#
# When a check fails, it also runs short **scenarios**, in which scripted peers test one rule on one or two of your servers.
# If one fails, the report starts with it: the inputs, what your server did, what it had to do, and the rule's number in the notes. Fix that first.
# The check's own failure follows, and may have a different cause. Scenarios never change a verdict or your points.
#
# *Testing and debugging*, after the milestones, shows how to read a failure, state invariants and write tests for `pytest`. For more on the terminal, see `docs/projects.md` in the repository.
#
# ### Limits
# This table collects the limits. The milestones give the exact conditions for each.
#
# | quantity | limit | requirement |
# |---|---|---|
# | election timeout | 150 to 500 ms, in a range at least 150 ms wide | 25.1 Timeouts |
# | interval between heartbeats | 25 to 75 ms | 25.1 Timeouts |
# | interval between ticks, if you count them | 10 to 25 ms | Optional designs |
# | time for a connected majority to elect a leader | 5 s | 25.1 Liveness |
# | median time to replace a failed leader | 1 s | 25.1 Liveness |
# | messages for the first election among three servers | 30 per server and term | 25.1 Cost |
# | messages in an idle cluster | 100 per follower per second | 25.1 Cost |
# | time to complete a command | 5 s | 25.2 Liveness |
# | further time until every connected server has applied it | 5 s | 25.2 Liveness |
# | times that a leader lowers `prev_log_index` to repair a log | 10 | 25.2 Log repair |
# | mean latency of a command, with links of 2 ms | 30 ms | 25.2 Cost, 25.4 Cost |
# | messages per command, beyond the limit for an idle cluster | 6 per follower | 25.2 Cost, 25.4 Cost |
# | bytes per put of 5,000 characters | 10,000 per follower | 25.2 Cost |
# | applied entries in the log | twice the snapshot threshold | 25.5 |
# | size of a server's storage, with a threshold of 10 | 20,000 bytes | 25.5 Bounded state |
# | size of a server's attributes, with a threshold of 10 | 40,000 bytes | 25.5 Bounded state |
# | time for a follower to catch up from a snapshot | 5 s | 25.5 Catching up |
# | your cap on the entries in one message, if you have one | at least 8 | Optional designs |
# | events (deliveries and timers) in one run | 30,000, and more in the longest runs | all |
# | CPU time of one call of a handler | 2 s | all |
# | size of your program's files, in total | 200,000 bytes | all |
# | modules of your own that the program imports | 20 | all |

# %% [markdown]
# ### Milestone 1: leader election (15 points)
# There are no clients and no restarts yet.
#
# - **Election Safety.** A term has at most one leader, which has received votes from a majority of the cluster in that term.
#   A server votes for at most one candidate per term, and its term never decreases. Only a higher term frees its vote: a timeout, a pre-vote, a change of role or a snapshot does not.
# - **Terms.** A server that receives a higher term in one of the given messages adopts it and stops leading or campaigning.
#   It accepts no request from an older term. (*Optional designs* says when it may ignore a `RequestVote`.)
# - **Timeouts.** Election timeouts are random, and drawn again for each election. Choose a range that is at least 150 ms wide and lies between 150 and 500 ms.
#   A server waits a full timeout after it grants a vote or hears from the leader of its current term. Send heartbeats every 25 to
#   75 ms. To count the ticks of one periodic timer instead, see *Optional designs*.
# - **Liveness.** A connected majority has a leader within 5 s. After a leader fails, the median time to the next one is at most 1 s.
#   A server whose log is outdated, or a **deposed** leader (one from an older term) that keeps sending, must not keep the others from starting an election,
#   however often its messages arrive. (So neither a refused `RequestVote`, even with a higher term, nor a request from an older term
#   restarts a follower's election timeout. The first case is checked from milestone 2, where logs differ.)
# - **Stability.** Without faults, there is no election once every server has heard from the leader.
# - **Cost.** A new cluster of three sends at most 30 messages per server until all have heard from a leader, and as many again for each further term that this takes. An idle cluster sends at most 100 messages per follower
#   per second, replies included.

# %% check=25.1
check("25.1")

# %% hints=25.1
# - Before you write code, make a table with the three roles as rows, and each message and timeout as a column. What happens in each cell if the message's term is lower than yours, equal to it, or higher?
# - A reply can arrive twice, or several terms late. Which replies may a candidate count? How many votes are a majority of four servers, and when does a cluster of one get its leader?
# - If elections never end or never start, search the debugger for the steps that set one server's election timer. Which events do the notes allow to reset it? Which timers are still pending after a change of role?

# %% [markdown]
# ### Milestone 2: log replication (25 points)
# Clients send puts and appends. There are still no restarts. A retried command may be executed more than once until milestone 4.
#
# - **Leader Append-Only, Log Matching, Leader Completeness and State Machine Safety**, which the table below defines. A server votes
#   only for a candidate whose log is at least as up-to-date as its own (section 5.4.1).
# - **Acknowledgements.** A follower acknowledges only entries that it holds, and drops entries only if they conflict with its leader's.
# - **Commitment.** An entry from the leader's current term is committed once a majority has acknowledged it; the leader may count itself.
#   That also commits all earlier entries. For an entry from an earlier term, a majority alone is not enough (section 5.4.2).
#   Only committed entries are applied, announced in `leader_commit`, or confirmed to a client.
#   A `ClientReply` carries the result that the state machine returned for that very command.
# - **Liveness.** With a connected majority, a client's command completes within 5 s. While that leader stays, every connected server applies it
#   within another 5 s, even if no more commands arrive. (A new leader without a no-op entry may wait for the next command.)
# - **Log repair.** A leader finds the point where a follower's log diverges from its own by lowering
#   `prev_log_index` at most 10 times, even if the follower has 60 conflicting entries from one term, or lacks 60 entries.
#   A value counts as lowering if it is below all that the leader has sent to that follower in its term. A value that does not match the follower's log
#   also counts if it is below all earlier ones that did not match, so a heartbeat at index 0 hides no step.
# - **Cost.** With one client, no faults and a delay of 2 ms on every link, a command takes at most 30 ms on average. It costs at most 6 messages
#   per follower, on top of the 100 per follower per second that an idle cluster may send. A put of 5,000 characters costs at most 10,000 bytes per follower. These limits are averages too.
#
# These are the four properties in the first item, which [the notes on log replication and commitment](../notes/09_raft.md#Log-replication) prove:
#
# | property | meaning |
# |---|---|
# | Leader Append-Only | A leader never overwrites or deletes entries in its log. |
# | Log Matching | If two logs have an entry with the same index and term, they are identical up to that index. |
# | Leader Completeness | A committed entry is in the log of the leader of every later term. |
# | State Machine Safety | No two servers apply different entries at the same index. |

# %% check=25.2
check("25.2")

# %% hints=25.2
# - Log indexes start at 1. Can you keep all index arithmetic in one place? Milestone 5 will remove the front of the log. Get one command through a healthy cluster before you think about conflicts.
# - Suppose that an old, short AppendEntries arrives after a newer, longer one. What may the follower delete, what may it acknowledge, and how far may it advance its commit index? What does a late or duplicated reply tell the leader?
# - If servers apply different entries, find the step at which the first of them was committed. Who held it then, and from which term was it? If a cost limit fails, follow one follower in the debugger: is an entry sent again while it is still in flight? What could a rejection say that lets the leader skip a whole term?

# %% [markdown]
# ### Milestone 3: persistence (20 points)
# Everything above still holds when servers crash and restart: at any point, any number of them, and all at once.
#
# - A server never forgets a term that it has sent in a given message, a vote that it has cast (also for itself), or an entry that it
#   has acknowledged. A leader counts itself towards a majority only for entries that would survive its crash.
# - No command that was confirmed to a client is lost. This includes schedules in which a later leader overwrites an entry that a majority holds. [The notes on commitment](../notes/09_raft.md#Commitment) show one, which the checks call "figure 8".
# - After a restart the state machine is empty, and the server applies the committed entries again once it knows that they are committed.

# %% check=25.3
check("25.3")

# %% hints=25.3
# - Which state do the notes mark as persisted? List every place where your code changes it. Why may the rest be lost?
# - Each message that you send is a promise. If the server crashes right after the send, does its storage already back that promise? If it crashes between two saves, is the stored state one that it could legally be in?
# - In the debugger, go to the last step before the crash, and compare the server's attributes with its storage. What differs, and who has already been told about it? In the notes' example of commitment, ask why the leader in (c) may not commit an entry that a majority holds.

# %% [markdown]
# ### Milestone 4: a linearizable key-value service (20 points)
# Clients also send gets. All the faults above occur.
#
# - **Linearizability.** Every history of gets, puts and appends is linearizable. In particular, neither a deposed leader nor a newly elected
#   one returns a stale value. Gets may go through the log or bypass it.
# - **Exactly-once semantics.** A put or append is executed at most once, however often it is retried or appears in the log, across leader
#   changes and restarts. Its retry gets the result of the original execution; a get may be executed again. A put or append is not executed after a later put or append of
#   the same client. Every server skips the same puts and appends, and never one that is newer than all of its client's earlier entries.
#   A put of the key's current value and an append of the empty string are writes like any other.
# - **Cost.** With one client, no faults and a delay of 2 ms on every link, a get takes at most 30 ms on average, like any other command.
#   It costs at most 6 messages per follower on average, on top of the 100 per follower per second that an idle cluster may send.
#
# A **history** is the record of all client operations, with their start and end times and their results.
# It is **linearizable** if each operation appears to take effect at one instant between its start and its end, as if there were only one copy of the data.
# [The notes on the replicated store](../notes/10_replicated_store.md#State-machine-replication-and-client-sessions) discuss both retries and reads.
#
# Once this milestone passes, you can run `check("25.4", on="ray")` in a new cell, to test your service on real processes under SIGKILL, pauses and partitions. That takes a few minutes, and earns no points.

# %% check=25.4
check("25.4")

# %% hints=25.4
# - A leader commits an append and crashes before it replies. The client retries at the next leader. How can that server know that the command was executed, and what its result was?
# - The same command can be in the log twice. Is it enough to look for duplicates when a request arrives? What must the decision to skip depend on, if every server is to make the same one, also after a restart?
# - For a stale get, find the step that sent the reply. How did that server know that it was still the leader, and that it had applied everything committed before the get began? For a wrong result, is the entry that was applied at that index still the command that the client was waiting for?

# %% [markdown]
# ### Milestone 5: snapshots (20 points)
# The state machine's `snapshot_threshold` is None until a client sets it, with an ordinary put to the key `"snapshot_threshold"`.
# Only this milestone does so. While it is None, keep the whole log. Otherwise take a snapshot when the log holds about that many applied
# entries, and discard them. The threshold can be as low as 1. To help slow followers, the log may hold up to twice the threshold of applied entries in all.
#
# - **Bounded state.** With a threshold of 10, and 3 clients that put and get values of 200 characters under 3 keys, a server's storage never exceeds
#   20,000 bytes and its attributes never exceed 40,000, however many commands run, and even while a follower is down. (A leader that is cut off from the majority is exempt.) Sizes are those
#   of the values as JSON. Storage names and None values are not counted, so saving None deletes a name. An object of your own class counts as its `repr`.
# - **Catching up.** A follower that needs discarded entries gets an `InstallSnapshot`, and within 5 s has applied the entries that were committed when it returned.
#   *Optional designs* says when it need not call `restore`.
# - **Recovery.** A restarted server continues from its snapshot and the rest of its log, wherever the crash happened.
# - Everything above still holds. In particular, exactly-once semantics survive snapshots, and a late or duplicated `InstallSnapshot`
#   neither moves a state machine backwards nor discards acknowledged entries.
#
# [The notes on snapshots](../notes/09_raft.md#Snapshots) describe **log compaction**: a snapshot of the state replaces the entries that produced it. They also give the rules for `InstallSnapshot`. In this project, its reply is an `InstallSnapshotReply`.
#
# Once this milestone passes, you can run `check("25.5", on="ray")` in a new cell, to test your snapshots on real processes under SIGKILL, pauses and partitions. That takes a few minutes, and earns no points.

# %% check=25.5
check("25.5")

# %% hints=25.5
# - Once entries are discarded, which parts of your code still ask for their index or term? Try a threshold of 1, where the log is often empty. What does a RequestVote say then?
# - Apart from the key-value pairs, what else did your server learn from the discarded entries? If a size limit fails, which attribute or saved value grows with the number of commands?
# - What should a follower do with a snapshot that is older than its state, or that covers only part of its log? What about an AppendEntries that starts before its snapshot? If it crashes between saving a snapshot and saving the shortened log, what does it recover?

# %% [markdown]
# ## Optional designs
# You can pass every milestone without anything in this section. It lists further designs that the checks accept, and their conditions.
#
# You may define more messages for extensions such as the following, which are described in the dissertation under *Reading*.
#
# | extension | meaning |
# |---|---|
# | no-op entry | an entry without a command, which a new leader appends so that it can commit earlier entries at once |
# | Pre-Vote | A server asks whether a majority would vote for it before it increments its term. |
# | CheckQuorum | A leader steps down when it no longer hears from a majority. |
# | ReadIndex | A leader serves a get without a log entry, after a majority has confirmed that it still leads. |
# | pipelining | sending more entries before the earlier ones are acknowledged |
# | batching | sending or saving many entries at once |
#
# - **Pre-Vote.** A pre-vote must not use `RequestVote` or `RequestVoteReply`. The limits on election timeouts then apply to the start of the pre-vote. A server abandons its pre-vote when it hears from the leader, and answering a pre-vote does not restart its election timeout.
# - **Ignoring candidates** (25.1 Terms). A server may ignore a `RequestVote` while it leads or has a live leader, as in section 6, and for up to one election timeout after a restart.
# - **Ticks** (25.1 Timeouts). If you count ticks of one periodic timer, tick every 10 to 25 ms.
# - **Extra messages.** You may repeat a `RequestVote` within a term, and send extra `AppendEntries` between heartbeats.
# - **Batches.** If you cap the entries per message, allow at least 8.
# - **Acknowledgements.** The `match_index` of a reply may lie beyond the request's last entry.
# - **Duplicates** (25.4). A design that keeps commands that must not be executed out of the log never calls `skip`.
# - **Snapshots** (25.5). An `InstallSnapshot` may replace a heartbeat, and you may reject an outdated one with either kind of reply. A follower that already holds the snapshot's last entry may apply its own entries instead of calling `restore`.

# %% [markdown]
# ## Testing and debugging
# ### Your own invariants
# An **invariant** is a condition that must hold after every event. To state one, give your class a method `facts` that yields (key, value) pairs.
# A run fails as soon as one key has had two different values, on any servers and at any times.
# This finds a bug at the step where it happens, often long before a client could notice it.
#
# The class below is not Raft, but a broken election for three servers. Its `facts` method states that a term has only one leader.


# %% run
class GenerousVoter(Node):
    def on_start(self):
        self.term, self.is_leader = 0, False
        self.set_timer("election", 150, 300)

    def on_timer(self, name):
        self.term += 1
        self.broadcast(RequestVote(self.term, self.id, 0, 0))

    def on_message(self, source, message):
        if isinstance(message, RequestVote):
            self.cancel_timer("election")
            self.send(source, RequestVoteReply(message.term, True))
        else:
            self.is_leader = True  # one vote and its own make a majority

    def facts(self):
        if self.is_leader:
            yield f"leader of term {self.term}", self.id


# %% predict
predict(
    "25.1",
    "GenerousVoter grants every request for a vote. In how many "
    "of 100 runs without faults are two leaders elected?",
    key="generous_voter",
    options={"none": "none", "few": "1 to 20", "many": "more than 20"},
)

# %% run
runs = [simulate(GenerousVoter, 3, seed=seed) for seed in range(100)]
failed = [run for run in runs if run.violation]
reveal(
    "generous_voter",
    "none" if not failed else "few" if len(failed) <= 20 else "many",
    f"{len(failed)} of 100 runs had two leaders in one term.",
)

# %% claim
assert 0 < len(failed) <= 20
assert all(len(run.trace.of_kind("timer")) >= 2 for run in failed)

# %% [markdown]
# The bug shows only if two servers time out almost together, so most runs look fine. Most bugs in Raft are like that.
# The checks also evaluate the `facts` of your `Raft` class, so state only what is always true.
#
# ### Reading a failure
# `verify` runs a test of your own, and reports a failure in the same form as `check`. The cell leaves out the last line, which says where the run was saved.


# %% run
def one_second(program):
    system = System.of(3, "GenerousVoter")
    scenarios(program, system, lambda run: run.run(1_000), runs=100)


try:
    verify(one_second, GenerousVoter)
except AssertionError as failure:
    print(str(failure).partition("\nTo open this run")[0])

# %% claim
import re

assert output.startswith("there is one leader of term 1: failed")
assert re.search(r"\b1  n2's timer 'election' fires", output)
assert re.search(r"\b4  n1 → n2  RequestVote\(term=1", output)
assert "sends n1 RequestVoteReply(1, True)" in output

# %% [markdown]
# The first lines name the violated property. Below them is a **counterexample**: the steps that lead to the violation.
# Each step shows an event at one server, its effects in order, and the attributes that changed.
# Look for the first step that you disagree with, which is rarely the last one.
# Here it is step 4: n2 votes for n1, although it voted for itself in step 1.
#
# The report of a long run shows only an excerpt. The debugger has every step, with each server's attributes and storage.
# The next cell opens it on one of the failed runs, at the violation.

# %% run
run = failed[0]
debug(run)

# %% claim
assert "Violation at step" in output

# %% [markdown]
# Move with ← and →. Click an attribute's name to go to the step that last changed it, and press S to go from a message's delivery to its send.
#
# | after a failed check | effect |
# |---|---|
# | `debug("25.2")`, or **Open the debugger** below the report | opens the failing run of milestone 2 |
# | `replay("25.2")` | repeats that run on your current code, with the output of any `print` calls that you have added |
#
# Reports and the debugger show your servers side by side, but they do not guess what an attribute means.
# To see your log by index, with its terms and its commit point, declare it in a method of `Raft`. Adapt the names to yours:
#
# ```python
# def __display__(self, show):
#     show.log("log", first_index=self.snapshot.index + 1, commit_index=self.commit_index)
#     show.field("current_term", "term")
#     show.leads(self.role == "leader")
# ```
#
# ### Your own tests
# Random faults rarely produce five unlucky events in the right order. A **directed schedule** arranges them: it uses a **driver** to invoke operations, inject faults and advance virtual time.
# In this one, no server can reach another, so a put has to wait until the network is repaired.
# Save it as `test_raft.py` beside this notebook, and run `pytest` in a terminal in that folder.
#
# ```python
# from labkit import System, drive, load_project, verify
#
# SYSTEM = System.of(3, "Raft", client="KVClient", workload={"c1": []})
#
#
# def lose_the_majority(driver):
#     driver.call("put", "x", "1")
#     driver.partition("n1", ["n2", "n3"])
#     driver.partition("n2", "n3")
#     driver.invoke("c1", "put", "x", "2")
#     driver.wait(1_000)
#     assert driver.pending("c1") == 1, "a put completed without a majority"
#     driver.repair()
#     driver.finish()  # fails unless the put completes
#
#
# def test_a_put_waits_for_a_majority():
#     verify(lambda program: drive(program, SYSTEM, lose_the_majority), load_project())
# ```
#
# The test reads your saved program, and `drive` runs the schedule under ten seeds. It passes once you have finished milestone 2.
# A failure shows a counterexample, and ends with a line that opens the run in the debugger.
# `driver.wait_for_leader()` returns the leader, if your `__display__` calls `show.leads`.
# `seen = driver.watch(to="c1")` only observes messages. Like the rules from `drop` and `hold`, it lists them in `seen.messages`, as `(source, destination, message)` tuples.
# After `from labkit import Driver`, `help(Driver)` lists the other steps, such as `hold`: `held = driver.hold(...)` keeps messages back until you call `held.release()`.
#
# **Write a test of your own.** Keep copies of a client's requests with `copies = driver.hold("c1", copy=True)`, complete two appends, and then call `copies.release()`. What must a get return, and from which milestone on?

# %% [markdown]
# ### A test in the notebook
# A test can also be a cell, and can control the simulation directly, without a driver.
# In this one, a put is confirmed while only the leader and one follower hold it. Both crash, and only the follower comes back.


# %% run
def results(run):
    return [op.result for op in run.history if op.outcome == "ok"]


def put_crash_get(run, disk="kept"):
    reach(run, "a leader", lambda: latest_leader(run), within_ms=5_000)
    leader = latest_leader(run)
    holder, other = [id for id in run.system.node_ids if id != leader]
    rule = run.drop(lambda _source, destination, _message: destination == other, f"messages to {other}")
    run.invoke("c1", "put", "x", "1")
    reach(run, "the put is confirmed", lambda: results(run), within_ms=5_000)
    run.crash(leader)
    run.crash(holder, disk=disk)
    run.restart(holder)
    rule.lift()
    run.invoke("c1", "get", "x")
    run.run_until(lambda: len(results(run)) == 2, run.now_ms + 5_000)


# %% run
from labkit import your_code


def schedule(run):
    put_crash_get(run)
    expect(results(run) == [None, "1"], f"the put and the get returned {results(run)}, not [None, '1']")


def put_survives(program):
    system = System.of(3, "Raft", client="KVClient", workload={"c1": []})
    scenarios(program, system, schedule, runs=5)


try:
    with your_code():
        print(verify(put_survives, load_project().Raft, KVClient))
except AssertionError as failure:
    print(failure)

# %% claim solved
assert "5 runs" in output
assert "10 of 10 goals reached" in output

# %% [markdown]
# This test passes once you have finished milestone 4. A run that misses a goal of `reach` ends without a failure, so read the count of goals.
# To change the schedule, edit the cell and run it again. `held = run.hold(...)` keeps messages back until `held.release()`, `run.crash_after_sending(...)` crashes a server inside a handler, and `run.partition(...)` splits the network. For the details, try `help(run.hold)`.
#
# Now we break the fault model on purpose: the follower comes back with an empty disk, as if it had been replaced by a new machine.

# %% predict
predict(
    "25.3",
    "The follower loses its disk while the leader is down. What happens to the get?",
    key="wiped_disk",
    options={
        "fresh": 'it returns "1"',
        "lost": "it returns None",
        "blocked": "it waits until the old leader is back",
    },
)

# %% run
from labkit import GoalMissed

wiped = simulate(load_project().Raft, 3, client=KVClient, workload={"c1": []}, until_ms=0)
try:
    put_crash_get(wiped, disk="wiped")
except GoalMissed as missed:
    print(missed)
if len(results(wiped)) == 2:
    value = results(wiped)[1]
    display(reveal("wiped_disk", "fresh" if value == "1" else "lost", f"The get returned {value!r}."))
elif wiped.violation:
    print(f"The run stopped: {wiped.violation.what}")
else:
    print("The get did not complete. Pass the test above first.")

# %% claim solved
assert results(wiped) == [None, None]
assert len(leaders(wiped)) >= 2

# %% [markdown]
# The two running servers are a majority, and neither has heard of the put. They elect a leader, and a confirmed write is lost.
# Raft's safety depends on stable storage, so a server that has lost its disk must not simply rejoin under its old identity.

# %% [markdown]
# ## Scorecard
# The scorecard compares your program with the reference solution on three simulated servers. It carries no points.
# Links take 2 ms, except in the first row, where they take 1 to 10 ms. Message and byte counts include heartbeats.
# The last column has the limit that the checks enforce on similar runs, if there is one. A row that your program cannot run yet shows a dash, and the reason is below the table.

# %% run
from support.scorecard import scorecard

card = scorecard(load_project().Raft)
card

# %% claim solved
assert not card.problems
assert card.yours == card.reference  # if not, run: python -m grading build --record 25
assert 8 <= card.yours["mean latency of a put (ms)"] <= 30
assert "too high" not in output

# %% [markdown]
# A put cannot take less than 8 ms here: one round trip from the client to the leader, and one from the leader to a follower.
# The other rows are trade-offs. Shorter election timeouts give faster failover, but need more frequent heartbeats. Batching saves messages, but adds latency.

# %% [markdown]
# ## Your store on Ray
# After milestone 4, your class can run unchanged as real processes, one for each server and client.
# In this tour, you partition and kill them while clients append to one key.

# %% cluster recorded=raft_tour
from support.tours import raft
tour = await raft.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# The tour infers each log from the entries that the server has sent or acknowledged. Your own attributes are under *Break things yourself*, in *Other state*.
# Compare the latency of c2's append with your election timeout, which is doubled here. The client also needs time to find the new leader.
# On a busy machine, a server may be delayed for longer than an election timeout, so you may see extra elections.
#
# To chart a failover under load, as at the top of this page, run `timeline(await kill_leader_under_load(load_project().Raft))` in a new cell.
# Each client waits 40 ms between operations; for more load, pass `operations=300, gap_ms=0`.
#
# ### Your store in the CAP explorer
# The **CAP theorem** says that during a network partition, a store cannot be both linearizable and available on every side.
# The explorer of notebook 07a runs two stores in five regions of the world: your Raft on the left, and on the right a store that always answers from the nearest replica.
# Round trips between regions can outlast your election timeout, so your servers' clocks run at a third of their normal speed here. Clients give up after 3 s.

# %% run
from support.cap import raft_explorer

explorer = raft_explorer()
explorer

# %% claim solved
tour = explorer.tour()
steps = tour.steps
assert steps["write"].cp.status == "acknowledged"
assert (steps["read"].cp.status, steps["conflict"].cp.status) == ("unavailable", "unavailable")
assert (steps["read"].ap.status, steps["conflict"].ap.status) == ("stale", "acknowledged")
assert tour.cp.linearizable
assert not tour.ap.linearizable
assert steps["connected"].cp.latency_ms > 100 > 10 > steps["connected"].ap.latency_ms

# %% [markdown]
# Follow the guided tour.
#
# <details><summary>What the tour showed (open it after the tour)</summary>
#
# While Asia is cut off, your store still accepts a write in Amsterdam, on the side with three of the five servers. If the leader was in Asia, that takes an election first. Requests in Singapore time out.
# The other store answers in Singapore too, but with a stale value.
# Even without a partition, your store is much slower, because every operation waits for a majority.
#
# </details>

# %% [markdown]
# To run both stores on Ray, as 20 processes, call `raft_explorer(on="ray")` in a new cell. Press **Stop processes** when you are done.

# %% [markdown]
# ## Serve your store
# Your store can serve real Redis clients. Save your work, open a terminal in this lab's folder (File > New > Terminal), and run `labkit serve 25`.
# If the terminal cannot find `labkit`, run `import sys; print(sys.executable)` in a cell, and use that path followed by `-m labkit serve 25`.
#
# The command prints how to connect with `redis-cli`, and has a prompt with the same commands. There, each reply names the server that gave it.
#
# 1. `SET x old`, and note which server answers: it is the leader. Steps 2 and 3 call it n2, so use its name instead.
# 2. `ISOLATE n2`. Clients can still reach it, but the other servers cannot. Repeat `SET x new` until it returns `OK`.
# 3. `@n2 GET x` sends a get to n2 first. A leader that reads only its own state returns the stale value `old`. Which server answers in your store, and why does it take longer?
# 4. `HEAL`. If you have `redis-benchmark`, run the printed command in another terminal, and `CRASH` the leader meanwhile.
#
# `SHUTDOWN` checks the whole history for linearizability. The data ends with the command, and none of this is graded.

# %% [markdown]
# ## Design document
# Explain your design in 600 to 1,000 words, for a reader who knows Raft but has not seen your code. Your instructor marks it separately from the checks.
# Double-click the next cell, and replace each prompt with your answer. It is handed in with the notebook.

# %% [markdown] editable
# ### My design document
# **Structure.** How is the program organized? Which state is persistent, and when is it saved?
#
# **Safety.** Why is a confirmed append never lost or executed twice, and why is a get never stale?
# Name the methods that each argument relies on.
#
# **Trade-offs.** Describe two choices that the specification left to you. What was the alternative,
# and what do your scorecard and your run on Ray show?
#
# **Testing.** Describe one invariant or test that you added, and your hardest bug: the schedule
# that exposed it, its cause and the fix.
#
# **Limits.** What is unfinished, and what would have to change before production use?

# %% [markdown]
# ## Handing in
# Save the notebook and your Python files. Then run this in a new cell:
#
# ```python
# from labkit import hand_in
# hand_in()
# ```
#
# It checks your program and writes one file, `lab25-hand-in.zip`, with the notebook, your program and every module of yours that it imports. Read any line that starts with `!`, and then upload that file.
# In a terminal, `labkit hand-in 25` does the same. You can hand in an unfinished project.

# %% [markdown]
# ## Questions
# 1. A cluster grows from three servers to four. How many failures does it tolerate now?
# 2. A leader is cut off from all other servers, but not from its clients. Why can it not answer a get from its own state machine?
# 3. A server saves its term and its log, but not its vote. What can go wrong?
# 4. Why does the commit index not have to be saved?
# 5. A follower is cut off for a minute, and then reconnects. What does this do to a healthy leader, and how could you prevent it?
#
# <details><summary>Answers</summary>
#
# 1. Still one. A majority of four is three, so the fourth server adds messages but no fault tolerance.
# 2. The others may have elected a new leader and committed a put, so its value may be stale. It must first hear from a majority, after the get has arrived. It can put the get in the log, or use **ReadIndex**: once it has committed an entry of its own term, it notes its commit index, confirms its leadership with a round of heartbeats, and answers when it has applied that index.
# 3. It can vote for one candidate, restart, and vote for another in the same term. Both can then have a majority.
# 4. Whether an entry is committed depends on the logs, which are saved. Once a leader commits an entry of its own term, all earlier entries are committed too, and it tells the followers.
# 5. The follower has timed out many times, so its term is high. That term makes the leader step down, which causes a needless election. With **Pre-Vote**, a server first asks whether a majority would vote for it, and only then increments its term.
#
# </details>
#
# ### In production
# - [etcd's Raft library](https://github.com/etcd-io/raft), which Kubernetes depends on, has the same shape as your class: a deterministic state machine that takes messages and timer ticks. The application supplies the network and the disk.
# - That library has batching, pipelining, ReadIndex and CheckQuorum. It also adds what this project leaves out: flow control, membership changes and leadership transfer.
# - Our `storage.save` is atomic and takes no time. A real disk offers neither. In etcd 3.5.0, the index of the last applied entry was not saved atomically with the data, so a server that crashed at the wrong moment skipped a committed entry ([postmortem](https://github.com/etcd-io/etcd/blob/main/Documentation/postmortems/v3.5-data-inconsistency.md), 2022).
#
# ### Reading
# - Ongaro and Ousterhout, [*In Search of an Understandable Consensus Algorithm (Extended Version)*](https://raft.github.io/raft.pdf) (2014), the Raft paper: sections 5, 7 and 8.
# - Ongaro, [*Consensus: Bridging Theory and Practice*](https://github.com/ongardie/dissertation) (dissertation, 2014): chapter 5 for log compaction, chapter 6 for retries and reads, section 9.6 for Pre-Vote, and section 10.2 for batching and pipelining.
# - Gjengset, [*Students' Guide to Raft*](https://thesquareplanet.com/blog/students-guide-to-raft/) (2016), for common mistakes in implementing Raft.
