# %% [markdown]
# # Lab 26: Sharded store project
# > A bank has outgrown its three database servers. You add more while customers keep paying each other, and one of the old servers dies halfway through the move. No account may be lost, and no payment may happen twice or only in part.
#
# | | |
# |---|---|
# | Time | about {estimate}, in five milestones |
# | You need | replicated logs and client sessions, from project 25 or lab 10. Lab 12 introduces sharding and two-phase commit. You need none of your answers to them. |
# | You will be able to | migrate shards between replica groups under load; keep operations exactly-once across a move; run two-phase commit over replicated groups; test a store for strict serializability |

# %% setup
from labkit import Node, System, check, check_project, debug, expect, hint
from labkit import load_project, message, predict, replay, reveal
from labkit import scenarios, simulate, spacetime, verify
from labkit import hand_in
from given import *

# %% [markdown]
# ## What you will build
# The story needs **sharding**, which divides the keys among groups of servers; **replication**, which lets each group survive a crash; and **transactions**, which change keys in several groups atomically.
#
# Here is a recorded run of a finished solution on real processes: three groups of three replicas, a controller with three replicas, and three clients under load.
# Groups g1 and g2 start with five shards each. Then g3 joins, and we kill the leader of g2 while shards are moving. To be sure of that timing, we drop g2's messages to g3 until the kill.

# %% run
from support.run_charts import timeline
from support.under_load import describe, join_and_kill_leader, recorded_run, verdict

recording = recorded_run()
print("A recorded run of the reference solution.")
describe(recording)
print(verdict(recording))
timeline(recording)

# %% claim
from support.traces import configurations, handoffs, in_transit, is_report, time_ms, view_starts
from support.under_load import RECORDING
(crash,) = recording.trace.of_kind("crash")
killed_ms = time_ms(crash)
assert len(recording.system.node_ids) == 12
assert sorted(configurations(recording)[0][1].shards) == ["g1"] * 5 + ["g2"] * 5
leaders = [send for send in view_starts(recording) if group_of(send.node) == "g2"]
assert [send.node for send in leaders if time_ms(send) < killed_ms][-1] == crash.node
elected_ms = min(time_ms(send) for send in leaders if time_ms(send) > killed_ms)
moves = handoffs(recording)
assert len(moves) == 3
assert in_transit(recording, killed_ms) == [move for move in moves if move.source == "g2"] != []
assert all(move.end_ms > elected_ms for move in moves if move.source == "g2")
assert {op.outcome for op in recording.history} == {"ok"}
assert verdict(recording)
slowest = {id: max(op.returned_us - op.invoked_us for op in recording.history
                   if op.client == id and op.returned_us / 1000 > moves[0].start_ms) for id in ("c1", "c2", "c3")}
assert slowest["c1"] < 100_000 < 300_000 < min(slowest["c2"], slowest["c3"])
assert RECORDING.stat().st_size < 1_000_000
assert not recording.bundle.sections
assert not any(recording.observations.values())
assert not recording.trace.of_kind("save", "set_timer", "timer")
assert all(is_report(fact) and fact.data[1].entry is None for fact in recording.trace.of_kind("fact"))
assert {type(send.data).__name__ for send in recording.trace.of_kind("send")} <= {
    "ClientRequest", "ClientReply", "NotLeader", "WrongGroup", "Aborted", "VRCommit"}

# %% [markdown]
# Three shards move to g3. A shard is *in transit* from the request to join until its new owner has installed it, and g2's part of the migration has to wait for g2's new leader.
# Client c1 uses only shards that stay in g1, and notices nothing. Clients c2 and c3 stall, but none of their operations fails.
# The history is **strictly serializable**: every operation and transaction appears to take effect at one instant between its start and its end.
#
# ### The normal case
# In these diagrams, time runs to the right, and each line is a whole group. A group commits each step to its replicated log before it acts on it.
# The messages between groups are only examples; you design your own.
#
# In a **shard migration**, the controller has assigned shard 3 to g2. Its old owner, g1, stops serving it and hands it over. A client with the old configuration is refused, asks the controller, and retries at g2.

# %% run
from support.normal_case import migration, transfer

spacetime(migration(), title="Shard 3 moves from g1 to g2")

# %% [markdown]
# In **two-phase commit** (2PC), one group is the *coordinator*. It asks each other *participant* to prepare: to lock its keys and vote. If all vote yes, it decides to commit. A participant that has voted yes keeps its locks until it learns the decision.
# Here g1 coordinates a transfer from one of its own keys to a key in g2.

# %% run
spacetime(transfer(), title="A transaction across two groups")

# %% [markdown]
# The project is about everything that these diagrams leave out: any of these messages can be lost or arrive twice, any leader can crash between two of them, and a shard can move during a transaction.
# The rest of this page specifies *what* your servers must do, and leaves *how* to you.
# For the building blocks, see [the notes on client sessions](../notes/10_replicated_store.md#State-machine-replication-and-client-sessions) and [the notes on shard handoff, two-phase commit and two-phase locking](../notes/12_transactions.md#Shard-handoff). They describe the simpler systems of labs 10 and 12; where those differ, this page applies.
#
# ## The service
# You build a key-value store whose keys are divided into 10 *shards*. Each shard belongs to one *replica group*. A replicated
# *shard controller* decides which, in a numbered sequence of *configurations*. Shards migrate between groups while clients
# use them, and a transaction can span several groups.
#
# Write two node classes: **`Controller`** and **`ShardServer`**. Everything between groups is your
# design: how groups learn configurations, push or pull migration, sessions, garbage collection, locks, two-phase commit and deadlock handling.
#
# ## The system
#
# - A server's id is its group's id and a letter. The controller group is `CONTROLLER` (`"ctl"`), with servers `ctla`, `ctlb`, `ctlc`, which run
#   `Controller`. Shard groups are `g1`, `g2`, ..., with servers `g1a`, `g1b`, ..., which run `ShardServer`. Clients' ids end in a digit: `c1`, `a1`.
# - A group has 1 or 3 replicas, and groups of both sizes may be mixed. A group's replicas never change.
# - `group_of(self.id)` is your group, and `replicas_of(self, group)` lists a group's servers. `self.peers` has the servers of *all* groups, so avoid `self.broadcast`.
# - All groups run from the start, whether or not they have joined. A group that has left keeps running, and may join again.
# - `shard_of(key)` is a key's shard, from 0 to `SHARDS - 1`, where `SHARDS` is 10. Key `"x3"` is in shard 3. Keys and values are strings.
#
# ### Faults
#
# Messages may be lost, duplicated, reordered and delayed for any length of time. Any link may be cut, in one or both directions. Any servers,
# even all at once, may pause, or crash and restart; a crash may happen inside a handler, between any two sends or saves. A crash loses attributes and timers,
# but not storage. A client may stop forever in the middle of an operation. Clocks are not synchronized, so safety must not depend on them. No node is malicious.
#
# **Safety requirements hold under all of these faults. Progress is required only under these conditions:**
#
# - A group is *available* if a majority of its replicas are running and can exchange messages with each other, with the clients and with the majorities of
#   the other available groups, without loss and within 5 ms. Each of its other replicas is down, or cut off from that majority in both directions. Such a replica may still
#   be reachable from outside and believe that it is the leader, so never keep retrying at one replica only.
# - The system is *healthy* if the controller and all shard groups are available.
# - Time limits are in virtual time. They count from the invocation, the last fault or repair, or the last configuration change, whichever is latest.
# - A configuration is *settled* once the system has been healthy, with no further change, for the *settling time*: **5 s, plus 1 s for each configuration since the
#   last settled one**. Polling and retrying every 50 to 200 ms meets all limits.
# - A run fails as a *message storm* if it exceeds 30,000 events (deliveries and timers, including the log's), plus about 400 per server per second.

# %% [markdown]
# ## The given code
#
# Import everything from `given`. The files `given_api.py`, `given_clients.py`, `given_log.py` and `given_store.py` are part of that module.
# Do not reuse the name of a given class for one of your own: `Config`, `Join`, `Leave`, `Move`, `Query`, `Command`, `Step`, `Transfer`, `Transaction`, `ClientRequest`,
# `ClientReply`, `NotLeader`, `WrongGroup`, `Aborted`, `StoreClient`, `StateMachine`, `ReplicatedLog`, `LogSnapshot`, `ApplyReport`, `ShardStore`, `ShardData`, `StoreChange`,
# `FrozenCollection`, and names that begin with `VR`.
#
# ### The replicated log
#
# Each server embeds one `ReplicatedLog`, which replicates a state machine within its group. It is Viewstamped Replication with snapshots. Unlike the
# paper's protocol, it persists its state, so a group survives the crash of all its replicas. You need not use `self.storage` yourself.
#
# ```python
# class ShardServer(Node):
#     def on_start(self):
#         self.log = ReplicatedLog(self)
#         self.store = ShardStore(self.log)
#         ...                        # the rest of the initial state
#         self.log.start(self)       # any object with apply, snapshot and restore; may call restore at once
#
#     def on_message(self, source, message):
#         if self.log.on_message(source, message):
#             return
#         ...
#
#     def on_timer(self, name):
#         if self.log.on_timer(name):
#             return
#         ...
#
#     def apply(self, index, entry): ...
#     def snapshot(self): ...
#     def restore(self, state): ...
# ```
#
# | the log offers | meaning |
# |---|---|
# | `submit(entry)` | Proposes any plain data, usually a message. Returns False and does nothing unless `is_leader`. An accepted entry is applied at one index or never: it can be lost in a view change. It is never applied before `submit` returns. You may call `submit` in `apply`. |
# | `is_leader` | Whether this replica accepts entries. It can change in any event, without notice. **A deposed leader may believe that it leads for any length of time**, and its state is then stale. |
# | `leader_id` | The probable leader, or None. |
# | `view` | The view number. It only grows, and a view has at most one leader. |
#
# | your state machine offers | requirement |
# |---|---|
# | `apply(index, entry)` | Called on every replica for each committed entry, in index order. Its effect on the replicated state must depend only on that state and the entry: not on `self.id`, `is_leader`, the clock, random numbers or the iteration order of a set. It may also send messages, set timers and change unreplicated attributes; usually only the leader sends. Its result is ignored. |
# | `snapshot()` | Returns *all* replicated state as plain data, and nothing else. Replicas that have applied the same entries must return equal values. |
# | `restore(state)` | Replaces all replicated state, so that `snapshot()` returns `state` again. Called in `start` after a restart, and at any time on a replica that lags, which then never sees the entries in between. |
#
# - The log takes a snapshot and discards the applied entries at every 16th index, and at most 500 ms after it has applied an entry.
# - After a restart, a replica goes back to its last snapshot, and applies the later entries again.
# - An entry can be applied while no replica `is_leader`, for example during a view change. So whatever you send from `apply` may never be sent, and needs a retry.
# - The log does not detect duplicates: an entry that you submit twice may be applied twice. The state may change between `submit` and `apply`.
# - An available group has a leader within about 1.5 s, and commits an entry within 20 ms. Replica `a` leads at first. Timer and storage names that begin with `vr_` are the log's.
# - `freeze(value)` turns nested dicts, lists, sets and tuples into plain data, and `thaw` turns that back into new ones. They preserve the order of dicts, and leave messages as they are.
#   Convert other objects yourself.
#
# ### The store
#
# Keep all keys and values in one `ShardStore` per shard server; the checks require the given store and log. The store knows nothing about configurations, sessions or locks. It starts with no shards, and raises an error if you use a
# shard that it does not hold, or change it outside `apply` and `restore`.
#
# | method | meaning |
# |---|---|
# | `execute(command)` | Executes a `Command`, or a `Transaction` whose keys are all here, and returns the result. |
# | `read(key)`, `write(key, value)` | Access one key. None means no value. |
# | `create(shard)` | Adds an empty shard. Only the owners in configuration 1 do this. |
# | `export(shard)`, `install(data)`, `delete(shard)` | Copy a shard out as a `ShardData`, add or replace one, and remove one. A shard's data moves between groups only as a whole, in this way. |
# | `shards`, `snapshot()`, `restore(state)` | The shards that it holds, and its part of your snapshot. |
#
# `evaluate(command, values)` is the pure function behind `execute`. From `{key: value or None}` for all of `command.keys`, it returns `(result, writes)`, where `writes` is `{key: new value}`.
#
# ### Clients
#
# A `StoreClient` sends `ClientRequest(command)`. Each command has a `client` and a `sequence` number. `Join`, `Leave`, `Move` and `Query` go to the controller. A `Command` or `Transaction` goes to the group
# that owns the shard of `command.keys[0]` in the latest configuration that the client knows. That may be out of date, or newer than the group's: **any `Command` or `Transaction` can arrive at any shard server at any time**.
#
# A client numbers its commands for the controller 1, 2, 3, ..., and separately those for the shard groups, so one group or shard sees gaps. It sends the next command only after `ClientReply` or `Aborted` for
# the previous one, except that it may abandon a `Query`. Old requests can still arrive later, and need no answer.
#
# | answer, sent to `command.client` | meaning | the client then |
# |---|---|---|
# | `ClientReply(sequence, result)` | The command took effect. | completes the operation |
# | `NotLeader(sequence, leader_id)` | A hint, which promises nothing. | tries `leader_id`, or the next replica |
# | `WrongGroup(sequence)` | A hint, which promises nothing: the shard is elsewhere, in transit or busy. | queries the controller, and retries the same command after 20 to 160 ms |
# | `Aborted(sequence)` | Only for a `Transaction`: it has had no effect under this sequence number, **and never will**, even if its request arrives again. | sends the same steps under the next sequence number, after a random pause whose limit doubles from 20 to 1,280 ms |
# | none | | retries the same command every 100 ms, at the group's replicas in turn, and queries the controller |
#
# Send clients nothing else. Servers may use these messages among themselves too, such as a `Query` with a server's id as `client`, or any messages that you define.

# %% [markdown]
# ### The given messages
# They are defined in [`given_api.py`](given_api.py). Read it before you start, and do not edit the given files. Fields in brackets have default values.
#
# | class | fields |
# |---|---|
# | `Config` | [number, shards, groups]; `shards[s]` is the group that owns shard `s` |
# | `Join`, `Leave` | client, sequence, groups |
# | `Move` | client, sequence, shard, group |
# | `Query` | client, sequence, [number] |
# | `Command` | client, sequence, f (`"get"`, `"put"` or `"append"`), key, [value] |
# | `Transaction` | client, sequence, steps |
# | `Step` | f, key, [value] |
# | `Transfer` | source, target, amount |
# | `ShardData` | shard, [version, items] |
# | `ClientRequest` | command |
# | `ClientReply` | sequence, [result] |
# | `NotLeader` | sequence, [leader_id] |
# | `WrongGroup`, `Aborted` | sequence |
#
# A get returns the key's value or None, a put returns None, and an append returns the length of the new value. A transaction returns a tuple with each step's result.
#
# ## The node API
# A node is a set of handlers. The runtime calls one at a time, and a handler never waits.
#
# | name | meaning |
# |---|---|
# | `on_start(self)` | Called at boot and after every restart, on a new instance. Set attributes here; `__init__` is not allowed. |
# | `on_message(self, source, message)` | Called when a message arrives from the server or client `source`. |
# | `on_timer(self, name)` | Called when the timer `name` fires. |
# | `facts(self)` | Optional: your own invariants (see *Testing and debugging*). |
# | `self.id` | this server's id, such as `"g1a"` |
# | `self.send(node, message)` | Send an instance of a `@message` class to one server, which may be this one, or to one client. |
# | `self.set_timer(name, ms)`, `self.set_timer(name, least_ms, most_ms)` | Fire once, after a fixed or a random delay. This replaces a pending timer of that name. |
# | `self.cancel_timer(name)` | Cancel the timer, if it is pending. |
# | `self.random`, `self.now_ms` | a seeded `random.Random`, and the local clock. Do not use the `random` or `time` modules, or global variables that change. |
# | `@message` | a class decorator that makes an immutable dataclass |
# | `print(...)` | The output appears in reports and in the debugger, under the step that printed it. |
#
# Log entries, snapshots and the fields of messages must be **plain data**, which is immutable: None, numbers, strings, bytes, enums, tuples, frozensets and messages, including the given ones. Attributes can also be lists, dicts, sets and objects of your own.

# %% [markdown]
# ## Your program
# Write your program in one of two places, but not in both:
#
# - **In the cell below.** Run the cell after each change.
# - **In files.** Choose File > New > Python File, name it `sharded_store.py`, and keep it beside this notebook. Paste the cell below into it, and leave the cell as it is. Any editor will do: each check reads the saved files again.
#
# You may add helper functions, base classes and messages. Leave `ShardServer` as it is until milestone 2.
# In your own experiments, get your classes from `load_project()`, which works in both cases.
#
# Your program can import modules of your own from this folder, such as `controller.py`. They follow the same rules as `sharded_store.py`, and are handed in with it.
#
# | in this folder | contents |
# |---|---|
# | `given.py`, `given_*.py` | the given code |
# | `checks/` | the public checks, which you may read |
# | `support/` | the experiments and charts of this page, which you need not read |

# %% project=sharded_store.py
from labkit import Node, message
from given import *


class Controller(Node):
    """A replica of the shard controller.

    1. Answer Join, Leave, Move and Query with balanced configurations.
    """

    def on_start(self):
        raise NotImplementedError("Exercise 26.1: write your Controller")


class ShardServer(Node):
    """A replica of a shard group.

    2. Serve gets, puts and appends on the group's own shards.
    3. Migrate shards when the configuration changes.
    4. Keep serving during a migration, and delete shards that have moved.
    5. Run transactions across groups with two-phase commit.

    The requirements also cover a write that leaves a value as it is.
    """

    def on_start(self):
        raise NotImplementedError("Exercise 26.2: write your ShardServer")

# %% [markdown]
# ## Milestones
#
# One program grows through the milestones. A milestone's checks use no later milestone's operations or limits, and all earlier requirements continue to hold unless stated otherwise.
# The checks observe clients' histories, messages, the reports of the given log and store, and the contents of storage and attributes as a whole. They never rely on the names of your attributes or messages.
#
# A program that stops after milestone 2 gets the points for 1 and 2. A check stops at its first failure, and the same code always gets the same verdict.
# The grader adds hidden checks, worth 17 of the 100 points. They have further cases and seeds, but no further requirements.
#
# Requirements are numbered: 26.2.6 is requirement 6 of milestone 2. Read milestones 4 and 5 before you design your migration.
#
# ### How to test
# You do not have to finish a milestone to run your code. As soon as your controller starts its log, run this in a new cell. It simulates three replicas and one `Join`, and opens the run in the debugger.
#
# ```python
# run = simulate(load_project().Controller, ["ctla", "ctlb", "ctlc"],
#                client=StoreClient, workload={"a1": [("join", None, ("g1",))]})
# debug(run)
# ```
#
# Each milestone below has a `check` cell. A change for one milestone can break an earlier one, so run `check_project()` in a new cell from time to time. It checks all five.
# Each check tries its smallest clusters first, and a report lists the nodes of the cluster that failed.
# You can also run the checks on your saved files from a terminal (File > New > Terminal):
#
# | command | effect |
# |---|---|
# | `labkit check 26` | runs the checks of all milestones |
# | `labkit check 26.2 -x` | runs those of milestone 2, and stops at the first failure |
# | `labkit check 26 --list` | lists the checks |
# | `labkit check 26 -k restart` | runs the checks whose name or title contains "restart" |
# | `labkit check 26.2 --seeds 100` | tries 100 seeds on all cores, to find a rare bug |
# | `labkit check 26.2 --seed 17` | repeats the runs of one seed |
# | `labkit check 26.2 --replay` | replays the latest failure on your current code; add `--all-steps` for every step of the run, or `--node g1a` for one node's |
#
# *Testing and debugging*, after the milestones, shows how to read a failure, state invariants and write tests for `pytest`. For more on the terminal, see `docs/projects.md` in the repository.
#
# ### Limits
# This table collects the limits. The milestones give the exact conditions for each.
#
# | quantity | limit | requirement |
# |---|---|---|
# | time to complete a command at the controller | 5 s | 26.1.6 |
# | time to complete a get, put or append in a settled configuration | 5 s | 26.2.3, 26.2.4 |
# | the same during a migration, on a shard that stays | 5 s | 26.4.1 |
# | settling time, in which shards move and their old copies are deleted | 5 s, plus 1 s for each configuration since the last settled one | 26.3.3, 26.4.2, 26.4.3, 26.5.5 |
# | latency of a get, put or append without faults | 100 ms | 26.2.5, 26.4.1 |
# | growth of a server's storage when a workload is repeated | 1,000 bytes | 26.2.6 |
# | growth of a server's attributes when a workload is repeated | 2,000 bytes | 26.2.6 |
# | messages in an idle system, except the log's | 150 per shard group per second | 26.2.7 |
# | log entries in an idle system | 30 per shard group per second | 26.2.7 |
# | your own timers in an idle system | 100 per server per second | 26.2.7 |
# | time to complete a transaction, if no other operation is pending | 5 s | 26.5.3 |
# | time between completed operations, under contention | 10 s | 26.5.3 |
# | events (deliveries and timers) in one run | 30,000, plus about 400 per server per second | all |
# | CPU time of one call of a handler | 2 s | all |
# | size of your program's files, in total | 200,000 bytes | all |
# | modules of your own that the program imports | 20 | all |

# %% [markdown]
# ### 26.1 The controller (15 points)
#
# Only `Controller` servers run, so `replicas_of` is empty for every shard group; in later milestones, every group that joins has servers. Up to 13 groups may be members at once. Configuration 0 is `Config()`. Each valid `Join`, `Leave` or `Move` creates exactly one configuration, with the next
# number, and returns it. An invalid one changes nothing and returns None. `Config.groups` lists the members in sorted order, including those that own no shard.
#
# | command | valid if | effect |
# |---|---|---|
# | `Join(groups)` | `groups` is not empty, has no repeats, and has no current member | adds them and rebalances |
# | `Leave(groups)` | `groups` is not empty, has no repeats, has only current members, and at least one member remains | removes them and rebalances |
# | `Move(shard, group)` | `0 <= shard < SHARDS`, and `group` is a member, even if it owns the shard already | assigns that shard to `group`, and changes no other |
# | `Query(number)` | always | returns configuration `number`; the latest one if `number` is None, negative or greater than the latest number |
#
# 1. **Balance.** After a `Join` or `Leave`, every shard belongs to a member, and the members' shard counts differ by at most one.
# 2. **Minimal movement.** No balanced assignment changes the owner of fewer shards, even if earlier `Move`s left the configuration unbalanced. Ties are yours to break.
# 3. **Determinism.** The same sequence of commands gives the same configurations, on every replica and in every run.
# 4. **Replicas agree.** Replicas of a group that have applied the same entries, before or after a restart, have equal snapshots and have made the same changes to their stores.
# 5. **Linearizability, exactly once.** The controller's history is linearizable, queries and invalid commands included. A retried `Join`, `Leave` or `Move` takes effect once and returns its original result, even if that was None; a retried `Query` may be executed again. A configuration never changes, and is never forgotten.
# 6. **Progress.** While the controller is available, each command completes within **5 s**, whatever the state of the shard groups.

# %% check=26.1
check("26.1")

# %% hints=26.1
# - Write the rebalancing as a pure function, and try it in a cell before you write a server. With 10 shards and 3 groups, one group gets 4. Which one should it be? What happens with 13 groups, or after several Moves to one group?
# - A Join is committed, its reply is lost, and the client sends it again. The group is now a member. What must the retry return, and where must that be remembered so that a new leader knows it too?
# - If replicas disagree, look for a set that you iterate over, or state that snapshot() omits. If a Query returns an old configuration, find the step that sent the reply: how did that server know that it was still the leader?

# %% [markdown]
# ### 26.2 Static shards (15 points)
#
# One `Join` of one or more groups creates configuration 1, and there is no other change. Clients may start before it. They send only `Command`s: get, put and append.
#
# 1. **Linearizability, exactly once.** The history of gets, puts and appends is linearizable. A retried command takes effect once, and a retried write returns its original result; a retried get may be executed again. This includes writes that seem to change nothing: a put of the key's current value, and an append of the empty string.
# 2. **Ownership.** A group creates, installs or writes a shard, or sends a `ClientReply` for a `Command` on it, only if some configuration that the controller has created so far assigns that shard to it.
# 3. **Progress.** In a healthy system, each operation completes within **5 s**, or within the settling time if configuration 1 is not settled yet.
# 4. **Independence.** Once configuration 1 is settled, an operation needs only the group that owns its key. It completes within 5 s while that group is available, even if that group has restarted
#    and all others are down. That includes the controller, if the client already knows the configuration.
# 5. **Latency.** In a settled configuration without faults, an operation takes at most **100 ms** once the client knows the configuration and the leader.
# 6. **Bounded state.** State does not grow with the number of operations. If each client repeats its puts and gets, with the same keys and lengths of values, a shard server's storage, measured after 2 idle seconds,
#    grows by at most **1,000 bytes** of JSON, and its attributes by at most **2,000**.
# 7. **Idle cost.** In a settled configuration, with all servers running and no operations, the whole system sends at most **150 messages per second for each shard group**, not counting the log's own messages. All logs together commit at
#    most **30 entries per second for each shard group**. No server's own timers fire more than **100 times per second**. Groups that are not members count too.

# %% check=26.2
check("26.2")

# %% hints=26.2
# - List your state in two columns: replicated, and local to one replica. In which column is the configuration? How does it get there, so that all replicas start to serve a shard at the same log index?
# - Anything that you test when a request arrives can be false by the time its entry is applied, and the entry can be in the log twice. Which tests must apply() make? Can a get skip the log?
# - If nothing happens after a crash or a new leader, ask which timer is still running, and at which replicas it retries. If a limit on idle cost fails, look at one idle second in the debugger: who polls, and does an answer with no news become a log entry?

# %% [markdown]
# ### 26.3 Migration (30 points)
#
# `Join`, `Leave` and `Move` now happen at any time: under load, during faults, and faster than shards can move. A group may be down during many changes, and a shard may return to an earlier owner.
#
# 1. **Linearizability, exactly once, across moves.** No write is lost or repeated, and no read is stale. A write that one group has executed returns its original result if it is retried at a later owner.
# 2. **One owner at a time.** The writes to a shard form a single sequence: no group writes to a copy that lacks an earlier write. Each shard visits its owners in the order of the configurations.
#    *Optional designs*, after the milestones, says how a handover may vary, for example by skipping an owner.
# 3. **Progress.** In a healthy system, each operation completes within the settling time. Migration does not wait for a client to ask for the shard.
# 4. **Shards really move.** In a settled configuration, each shard is in its owner's store, and only the owner executes new commands on it.
#    A group that is not a member of a settled configuration may be shut down permanently; later changes that do not involve it must still settle, as if the system were healthy.
#    Every settled configuration also has the independence, latency and idle cost of the first one:
#    - An operation completes within 5 s while the group that owns its key is available, even if that group has restarted and all others are down. That includes the controller, if the client already knows the configuration.
#    - Without faults, an operation takes at most 100 ms once the client knows the configuration and the leader.
#    - With all servers running and no operations, the whole system sends at most 150 messages (not counting the log's) and commits at most 30 log entries per second for each shard group. Groups that are not members count too.
#      No server's own timers fire more than 100 times per second.
#
# Once this milestone passes, you can run `check("26.3", on="ray")` in a new cell, to test migration on real processes under SIGKILL, pauses and partitions. That takes a few minutes, and earns no points.

# %% check=26.3
check("26.3")

# %% hints=26.3
# - Draw the states of one shard in one group, and the log entry that causes each transition. At which index does the old owner stop serving it? May a group begin configuration 5 while it still waits for a shard of configuration 4?
# - An append is executed, its reply is lost, and the shard moves. What must travel with the keys? If the new owner already knows that client from another shard, which record is right?
# - Take each of your messages between groups, and deliver it three configurations late, after the shard has left and come back. Then deliver it one configuration early. How does the receiver tell? For a migration that never ends, find the last message about that shard, and ask who sends it again after a leader change.

# %% [markdown]
# ### 26.4 Availability and clean-up (15 points)
#
# 1. **Shards that stay are served throughout.** If a shard has had the same owner since the last settled configuration, operations on it complete within 5 s while that group is available, even if the group's other
#    shards cannot arrive or leave because another group is unavailable. The group may have restarted, and the controller may be down if the client knows the owner.
#    Without faults, an operation on such a shard takes at most 100 ms even during a migration, once the client knows the owner and its leader.
# 2. **Moves are independent.** In the first configuration after a settled one, a move needs only the old owner, the new owner and the controller. If those are available, operations on that shard complete
#    within the settling time, even if other moves of that configuration are stuck. Later configurations may wait for the stuck moves.
# 3. **Moved shards are deleted.** Once a configuration is settled, no server has the values of a shard that its group does not own: not in its store, its other attributes or its storage. This includes the controller's servers, and holds even if messages were
#    lost or servers crashed during the migration. A replica that is down or cut off has the settling time from its return. Sessions are exempt: for each client, or for each client and shard, a server may still remember
#    the last command that it knows of and its result, even if that shard has moved away.

# %% check=26.4
check("26.4")

# %% hints=26.4
# - Does your server decide whether to serve a key from the state of the whole group, or of that key's shard? If it expects shards from two groups and one is down, what happens to those from the other?
# - When is it safe for the old owner to delete a shard: when it has sent it, when the new leader has received it, or later? If that news is lost, who repeats it, even after moving on to later configurations?
# - If a deleted value is still found, open the debugger at the end of the run, and read that server's attributes and storage. Is there a copy in a queue of outgoing messages, in a cache that only a former leader has, or in the results of old commands?

# %% [markdown]
# ### 26.5 Transactions (25 points)
#
# Clients now also send `Transaction`s, mixed with single-key commands, configuration changes and all faults. A transaction has 1 to 10 steps, which may use any keys, even the same key twice.
# A `Step` is a get, put or append. A `Transfer(source, target, amount)` moves an amount between two balances only if the source covers it, so a write in one group can depend on a value in another.
# A transfer that is not covered returns False; that is a result, not an abort. `transaction.keys` lists all keys in advance, and `evaluate` computes the result and the writes.
#
# Use two-phase commit among the groups that own the keys. Operations *contend* if they use the same shard.
# The coordinator, the locks and the handling of conflicts are your choice; *Optional designs* lists the alternatives.
#
# 1. **Strict serializability.** Transactions and single-key commands appear to take effect atomically, one at a time, each between its invocation and its response. The kit's isolation checker judges histories of gets and appends.
#    In a bank, every transaction that reads all accounts sees the same total. A step that changes nothing, such as a put of the current value or a refused transfer, is ordered like any other.
# 2. **Atomicity, exactly once.** A transaction takes effect in all of its groups or in none, and at most once, however its request is retried and its shards move. Every `ClientReply` for it has the same result, unless all its steps are gets.
#    No sequence number gets both `Aborted` and a `ClientReply`, and an aborted attempt leaves no visible write.
# 3. **No deadlock or livelock.** In a healthy system with a settled configuration, a transaction completes within **5 s**, counting all its attempts, if no other operation is pending. With up to 5 clients contending for the same keys, in any order,
#    *some* pending operation completes at least every **10 s**. Wherever transactions contend, this is the only time limit, even for single-key commands: an individual operation may starve while others complete. After a configuration change, add the settling time to both limits.
# 4. **Nothing blocks forever.** Once the system is healthy again, a transaction that runs alone completes within 5 s, and under contention some operation completes every 10 s (plus the settling time after a configuration change).
#    This holds whichever servers crashed at whichever step of two-phase commit. It also holds if a transaction's client has stopped, so releasing locks must not depend on its retries.
# 5. **Migration continues.** In a healthy system, a configuration settles within the settling time even while transactions keep using the shards that move. A move may wait for a transaction that is blocked by an unavailable group, and so may the other moves and later configurations.
#    Once the configuration is settled, a group that has left may be shut down permanently, so no transaction or retry may need it.
# 6. **Independence.** In a settled configuration, a transaction needs only the groups that own its keys. If they are available and its client knows the configuration, it makes progress even while other groups or the controller are unavailable:
#    it completes within 5 s if no other operation is pending, and under contention some pending operation completes at least every 10 s.
#
#    The one exception is that any operation may wait for a *blocked* shard, whichever of its keys it uses. That includes a single-key command, despite the 5 s of 26.2.4 and 26.3.4.
#    A transaction that involves an unavailable group can block shards; *Optional designs* says exactly which.
#
# In runs with transactions, these earlier requirements do not apply:
#
# - the limit of 100 ms on latency;
# - the limit on the growth of a server's state, so records of finished transactions need not be deleted;
# - all of milestone 4: serving the shards that stay, independent moves, and deleting moved shards.
#
# The limits on an idle system's messages, log entries and timers apply again 5 s after the last transaction.
#
# The checks assume no coordinator, so they give each group each role. The last one also has an **adversary**: it watches your messages, withholds some, and delivers old ones around new ones, while shards move and servers restart.
# The adversary uses the same seeds in the grader as in this notebook. If an operation stalls, the report lists what each group still holds on its keys, and the messages that the groups kept sending. Look there for a leftover lock or a repeated refusal.
#
# Once this milestone passes, you can run `check("26.5", on="ray")` in a new cell, to test your transactions on real processes under SIGKILL, pauses and partitions. That takes a few minutes, and earns no points.

# %% check=26.5
check("26.5")

# %% hints=26.5
# - Start with transactions in one group, then two groups without faults. For each message of two-phase commit, ask what it promises, and which log entry backs that promise. Could a new leader finish every open transaction from the replicated state alone? Must a read, or a single-key command, respect a lock?
# - Two transactions lock the same two keys in opposite orders. Who gives way, and can both keep giving way forever? What happens if a request to prepare arrives after that transaction's abort, or a decision arrives twice?
# - What happens to a locked shard that has to move, and can a stream of new transactions keep it locked? If the coordinator's shard moves after the decision, where does the client's retry go, and how does that group know the outcome? For a stuck run, find the oldest lock, and ask who is supposed to release it.

# %% [markdown]
# ## Optional designs
# This section lists alternatives that the checks accept. It adds no requirements.
#
# **Migration** (26.3.2)
#
# - A shard may skip some of its owners.
# - The old owner may keep writing until it exports the copy that it hands over, even if it already knows the new configuration. It may keep that copy outside its store.
#
# **Transactions** (26.5)
#
# - Any of the groups that own the keys may coordinate, and any shard server may send the answer.
# - You may lock keys or whole shards, and may wait, abort with `Aborted`, or retry internally.
# - Locks may hold up a shard's move, or move with it.
# - A command on a locked key may wait, or get `WrongGroup`.
#
# **Blocked shards** (26.5.6). Two kinds of transaction may block all the shards that they use, even those in available groups:
#
# - A transaction that involves an unavailable group. It may do so even if its client already has the result, unless the system was healthy for at least 5 s between its completion and the fault.
# - A transaction that is itself waiting for a blocked shard.
#
# For example, g3 fails during a transaction on shards 1 (in g1) and 3 (in g3). A second transaction, on shards 1 and 2, may wait for it, and may block shard 2 meanwhile. A get in either shard may then wait too. A third transaction, on other shards of g1 and g2, must still complete.

# %% [markdown]
# ## Testing and debugging
# ### Your own invariants
# An **invariant** is a condition that must hold after every event. To state one, give your class a method `facts` that yields (key, value) pairs.
# A run fails as soon as one key has had two different values, on any servers and at any times. The checks evaluate your `facts` too, so state only what is always true.
#
# The class below is a complete, small user of the log. Its leader submits one vote at a random time in the first 300 ms, and the group aborts if the vote is applied after a deadline.
# Its `facts` method states that all replicas reach the same decision.

# %% run
class Deadline(Node):
    def on_start(self):
        self.decision = None
        self.log = ReplicatedLog(self)
        self.log.start(self)
        self.set_timer("vote", 0, 300)
    def on_message(self, source, message):
        self.log.on_message(source, message)
    def on_timer(self, name):
        if not self.log.on_timer(name):
            self.log.submit("yes")
    def apply(self, index, entry):
        self.decision = "commit" if self.now_ms < 200 else "abort"
    def snapshot(self):
        return self.decision
    def restore(self, state):
        self.decision = state
    def facts(self):
        if self.decision:
            yield "decision", self.decision

# %% predict
predict("26.1", "There are no faults, and all clocks are exact. In how many "
        "of 100 runs do the replicas disagree?", key="deadline",
        options={"none": "none", "few": "1 to 15", "many": "more than 15"})

# %% run
replicas = ["g1a", "g1b", "g1c"]
runs = [simulate(Deadline, replicas, seed=seed, until_ms=500)
        for seed in range(100)]
failed = [run for run in runs if run.violation]
reveal("deadline",
       "none" if not failed else "few" if len(failed) <= 15 else "many",
       f"The replicas disagreed in {len(failed)} of 100 runs.")

# %% claim
assert len(failed) > 15
assert VR_HEARTBEAT_MS == 100
assert all(run.observe("g1a")["decision"] == "commit" for run in failed)

# %% [markdown]
# Replicas apply the same entry at different times: here the backups learn that it is committed from the next heartbeat, 100 ms after the leader.
# So `apply` must not read the clock. To act on a timeout, let the leader submit an entry that says so.
#
# ### Reading a failure
# `verify` runs a test of your own, and reports a failure in the same form as `check`. The cell leaves out the last line, which says where the run was saved.

# %% run
def half_a_second(program):
    system = System.of(replicas, "Deadline")
    scenarios(program, system, lambda run: run.run(500), runs=20)

try:
    verify(half_a_second, Deadline)
except AssertionError as failure:
    print(str(failure).partition("\nTo open this run")[0])

# %% claim
assert output.startswith("there is one decision: failed")
assert "commit according to g1a, but abort according to" in output
assert output.index("submits 'yes' to the log") < output.index("g1a applies 'yes'")
assert "VR" not in output

# %% [markdown]
# The first lines name the violated property. Below them is a **counterexample**: the steps that lead to the violation.
# Each step shows an event at one server, its effects in order, and the attributes that changed.
# The log's own messages, timers and state are left out: you see where a server *submits* an entry, and where each replica *applies* it.
# A report writes command number 4 of client c1 as `c1#4`.
#
# The report of a long run shows only an excerpt. The debugger, which [lab 00b](../00_start_here/00b_debugging.ipynb) teaches, has every step, with each server's attributes and storage.

# %% run
run = failed[0]
debug(run)

# %% claim
assert "Violation at step" in output

# %% [markdown]
# Move with ← and →. Click an attribute's name to go to the step that last changed it, and press S to go from a message's delivery to its send.
# In a run with many servers, pick one shard or one transaction, and follow it through the leaders only.
#
# | after a failed check | effect |
# |---|---|
# | `debug("26.3")`, or **Open the debugger** below the report | opens the failing run of milestone 3 |
# | `replay("26.3")` | repeats that run on your current code, with the output of any `print` calls that you have added |
#
# Reports and the debugger show your servers side by side, but they do not guess what an attribute means.
# To see the important ones first, declare them in a method of `ShardServer`. Adapt the names to yours:
#
# ```python
# def __display__(self, show):
#     show.field("config.number", "configuration")
#     show.table("locks")  # a dict, with one column for each key
#     show.leads(self.log.is_leader)
# ```
#
# ### Your own tests
# Random faults rarely produce five unlucky events in the right order. A **directed schedule** arranges them: it uses a **driver** to invoke operations, inject faults and advance virtual time.
# In this one, a whole group crashes, and only two of its three replicas come back.
# Save it as `test_sharded_store.py` beside this notebook, and run `pytest` in a terminal in that folder.
#
# ```python
# from labkit import System, drive, load_project, verify
#
# SERVERS = {"ctla": "Controller", "g1a": "ShardServer", "g1b": "ShardServer", "g1c": "ShardServer"}
# SYSTEM = System.of(SERVERS, client="StoreClient", workload={"c1": []})
#
#
# def restart_the_group(driver):
#     driver.call("join", None, ("g1",))
#     driver.call("append", "x1", "a")
#     driver.crash("g1a", "g1b", "g1c")
#     driver.invoke("c1", "append", "x1", "b")
#     driver.wait(500)
#     driver.restart("g1b", "g1c")
#     driver.finish()
#     value = driver.call("get", "x1").result
#     assert value == "ab"
#
#
# def test_appends_survive_a_restart_of_the_group():
#     verify(lambda program: drive(program, SYSTEM, restart_the_group), load_project())
# ```
#
# The test reads your saved program, and `drive` runs the schedule under ten seeds. It passes once you have finished milestone 2.
# A failure shows a counterexample, and ends with a line that opens the run in the debugger.
# `driver.wait_for_leader(["g1a", "g1b", "g1c"])` returns that group's leader, if your `__display__` calls `show.leads`.
# `seen = driver.watch(to="c1")` only observes messages. Like the rules from `drop` and `hold`, it lists them in `seen.messages`, as `(source, destination, message)` tuples.
# After `from labkit import Driver`, `help(Driver)` lists the other steps, such as `hold`: `held = driver.hold(...)` keeps messages back until you call `held.release()`.
#
# **Write a test of your own.** After milestone 3, add a group g2, and let it join while `held = driver.hold(...)` delays all messages from g1's servers to g2's. Call `held.release()` much later. Does every key still have its value?

# %% [markdown]
# ### A test in the notebook
# A test can also be a cell. This one uses the checks' own driver, from [`checks/driver.py`](checks/driver.py), which adds steps such as `join` and `move`.
# That module has its own `drive`, which also checks every run's history, and that replicas agree and shards have one owner at a time.
# Here g1 executes an append, but the client never hears the reply. Then the shard moves, and the client retries at g2.

# %% run
from checks.driver import drive
from labkit import your_code

def retry_after_move(driver):
    driver.join("g1", "g2")
    key = driver.key_of("g1")
    lost = driver.drop(source="g1", to="c1", kinds=ClientReply)
    driver.invoke("c1", "append", key, "a")
    driver.reach("g1 replies", lambda: lost.messages)
    driver.move(shard_of(key), "g2")
    driver.finish("c1")
    value = driver.call("get", key).result
    expect(value == "a", f"the get returned {value!r}, not 'a'")

def exactly_once(program):
    drive(program, retry_after_move, groups=(3, 3), runs=3)

project = load_project()
try:
    with your_code():
        print(verify(exactly_once, project.Controller,
                     project.ShardServer, StoreClient))
except AssertionError as failure:
    print(failure)

# %% claim solved
assert "3 runs" in output
assert "3 of 3 goals reached" in output

# %% [markdown]
# This test passes once you have finished milestone 3. A run that misses a goal of `reach` ends without a failure, so read the count of goals. The test fails if every run ends that way.
# To change the schedule, edit the cell and run it again. `driver.depose("g1")` replaces a leader without telling it, and `driver.reboot("g1")` restarts a whole group.
#
# Next, a whole group fails. A client puts a value in g1, and all three of g1's replicas crash. The operator removes g1 with a `Leave`, so that g2 owns every shard.

# %% predict
predict("26.3", "g2 and the controller are available. What happens to a "
        "get of that key?", key="dead_group",
        options={"fresh": "it returns the value", "lost": "it returns None",
                 "blocked": "it waits until g1 is back"})

# %% run
def remove_dead_group(driver):
    driver.join("g1", "g2")
    key = driver.key_of("g1")
    driver.call("put", key, "a")
    driver.crash("g1")
    driver.leave("g1")
    driver.invoke("c1", "get", key)
    driver.wait(10_000)
    waited = driver.pending("c1") > 0
    driver.restart("g1")
    driver.finish("c1")
    value = driver.operations("c1")[-1].result
    display(reveal(
        "dead_group", "blocked" if waited else "fresh" if value else "lost",
        f"The get returned {value!r} {'after' if waited else 'before'} "
        "g1 was restarted, 10 s later."))

project = load_project()
try:
    with your_code():
        verify(lambda program: drive(program, remove_dead_group, groups=(3, 3)),
               project.Controller, project.ShardServer, StoreClient)
except AssertionError as failure:
    print(failure)

# %% claim solved
assert "The get returned 'a' after g1 was restarted" in output

# %% [markdown]
# A configuration says who should own a shard, but the only copies of the data are on g1's disks. If g2 started with an empty shard, it would lose a confirmed write.
# Nor can g2 tell a crashed group from one that is cut off and still serving clients. Replication within a group provides fault tolerance; reconfiguration does not.

# %% [markdown]
# ## Scorecard
# The scorecard compares your program with the reference solution, on three simulated groups of three replicas and links that take 2 ms. It carries no points.
# Under contention, four clients append to the same three keys, one in each group.
# The last column has the limit that the checks enforce, if there is one. A row that your program cannot run yet shows a dash, and the reason is below the table.

# %% run
from support.scorecard import latency_chart, scorecard, transaction_latency

card = scorecard(load_project())
card

# %% claim solved
assert not card.problems
assert card.yours == card.reference  # if not, run: python -m grading build --record 26
assert card.yours["mean latency of a put (ms)"] == 8
assert "too high" not in output

# %% [markdown]
# A put takes at least 8 ms here: one round trip from the client to the leader, and one from the leader to a backup.
# The other rows are trade-offs. Frequent polling starts a migration sooner, but costs idle messages. Waiting for a lock avoids aborts, but needs a defence against **deadlock**, in which transactions wait for each other in a cycle.
#
# ### The cost of a distributed transaction
# Projects 24 and 25 end in lab 07's CAP explorer. It places the five replicas of one group in five regions, so it cannot show a store with several groups and a controller.
# During a partition, each of your groups behaves like the Raft store there: only the side with a majority makes progress.
# Sharding adds a trade-off of its own. More groups can serve more requests, but more transactions then span several groups.
# The next cell measures a transaction that appends to one key in each of 1 to 5 groups.

# %% run
latencies = transaction_latency(load_project())
latency_chart(latencies)

# %% claim solved
assert not latencies.problems
assert latencies.yours == latencies.reference  # if not, run: python -m grading build --record 26
assert list(latencies.reference.values()) == [8, 20, 24, 24, 24]

# %% [markdown]
# The reference solution takes 8 ms within one group, like a put, and 20 ms as soon as a second group takes part. From three groups on, it stays at 24 ms, because the participants prepare in parallel. (The extra 4 ms are a second log commit at the coordinator, for the votes that arrive while it commits the first.)
# If your line keeps rising, your groups take their turns one after another. Count the round trips and log commits between your client's request and its reply: which of them could overlap?

# %% [markdown]
# ## Your store on Ray
# After milestone 5, your classes can run unchanged as real processes, one for each server and client. The first three steps of this tour need only milestone 4.
# A migration or a transaction can be over in a fraction of a second, so the tour holds each one open with a partition, and then kills a leader.

# %% cluster recorded=bank_tour
from support.tours import bank
tour = await bank.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# A server's card shows the shards in its store, and the balance of its first account. A recording leaves out the messages between groups. Your own attributes, such as locks, are under *Break things yourself*, in *Other state*.
# Divide the time that the migration took into its parts: the view change in g1, your own polling or retry interval, and the log commits in both groups.
#
# To chart a migration under load, as at the top of this page, run `timeline(await join_and_kill_leader(load_project()))` in a new cell. After milestone 4, pass `transactions=False`.
# Its 16 processes need up to 2 GB of memory, so close other notebooks first. The clients' pauses limit the throughput, so that chart does not show your store's capacity.

# %% [markdown]
# ## Serve your store
# Your store can serve real Redis clients. Save your work, open a terminal in this lab's folder (File > New > Terminal), and run `labkit serve 26`.
# If the terminal cannot find `labkit`, run `import sys; print(sys.executable)` in a cell, and use that path followed by `-m labkit serve 26`.
#
# The command prints how to connect with `redis-cli`, and has a prompt with the same commands:
#
# 1. `SET x9 hello`. At first, g1 owns every shard.
# 2. `JOIN g2`, then `LEAVE g1`. All shards migrate to g2.
# 3. Find g2's leader with `INFO`. If that is g2a, `CRASH g2a`. `GET x9` must still return `hello`.
#
# `SHUTDOWN` checks the whole history for linearizability. The data ends with the command, and none of this is graded.
#
# ### Extra: use your own Raft
# If you have done project 25, your Raft can replace the given log, without a change to either program: run `labkit check 26 --own-raft`, then `labkit serve 26 --own-raft`.
# This does not count as progress, and the grader always uses the given log. [`support/raft_adapter.py`](support/raft_adapter.py) connects the two programs.

# %% [markdown]
# ## Design document
# Explain your design in 800 to 1,200 words, for a reader who knows this page but has not seen your code. Your instructor marks it separately from the checks.
# Double-click the next cell, and replace each prompt with your answer. It is handed in with the notebook.

# %% [markdown] editable
# ### My design document
# **Structure.** Which state is replicated, and which is local? List your log entries and your messages
# between groups, and say who retries each message.
#
# **Safety.** Why does a shard never have two owners that serve it? Why is a retried append executed once,
# even after a move? Why is a transaction atomic and isolated, even if a leader crashes or one of its
# shards has to move? Name the methods that each argument relies on.
#
# **Progress.** Why can transactions not deadlock, or keep a migration waiting forever?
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
# It checks your program and writes one file, `lab26-hand-in.zip`, with the notebook, your program and every module of yours that it imports. Read any line that starts with `!`, and then upload that file.
# In a terminal, `labkit hand-in 26` does the same. You can hand in an unfinished project.

# %% [markdown]
# ## Questions
# 1. Why does a group put a configuration change in its log, instead of letting each replica switch when it hears of it?
# 2. Two-phase commit is a blocking protocol. What has replication changed about that, and what has it not?
# 3. A participant has voted yes, and has heard nothing for a minute. Why may it not release its locks?
# 4. Every group is linearizable. Why can a client not read two accounts with two gets, and expect their sum to be right?
# 5. One key receives half of all requests. How much does it help to add groups?
#
# <details><summary>Answers</summary>
#
# 1. The replicas must agree on which commands came before the change. Otherwise one replica executes a write that another refuses, and the copy that is handed over may lack a confirmed write.
# 2. The coordinator's and the participants' records survive the loss of a minority of each group, so a new leader can finish the protocol. If the coordinator's group loses its majority, prepared participants still have to wait for it.
# 3. The coordinator may have committed and answered the client, so aborting could break atomicity. It may also have aborted, so committing could too. The participant has to learn the decision.
# 4. Linearizability covers one operation at a time. A transfer can commit between the two gets, which then count its amount twice or not at all. Both reads must be in one transaction.
# 5. Little. One group still serves that key, so the total throughput cannot exceed twice that group's. Moving other shards away from it helps up to that limit. Beyond it, the application has to split the key, or read from replicas.
#
# </details>
#
# ### In production
# - **Spanner** has the same structure: data is sharded over Paxos groups, and a transaction that spans groups runs two-phase commit among their leaders. It avoids deadlock with **wound-wait**: an older transaction aborts a younger one that holds a lock it needs, and a younger one waits for an older one.
# - Our shards are small enough for one message, and are unavailable while they move. Spanner copies the data in the background, and then uses a transaction to move the small remainder and switch the owner.
# - Our read-only transactions take part in two-phase commit like any other. Spanner keeps timestamped versions and bounds the error of its clocks, so that they need no locks.
# - **CockroachDB** shortens the commit from two rounds of consensus to one, by writing a provisional transaction record in parallel with the last writes ([Parallel Commits](https://github.com/cockroachdb/cockroach/blob/master/docs/RFCS/20180324_parallel_commit.md), 2018).
# - Our controller balances the number of shards. [MongoDB's balancer](https://www.mongodb.com/docs/manual/core/sharding-balancer-administration/), which runs on the primary of a replicated configuration service, balances the amount of data.
#
# ### Reading
# - Corbett et al., *Spanner: Google's Globally-Distributed Database* (OSDI 2012): section 2 for groups and moving data, and section 4.2 for transactions.
# - Gray and Lamport, [*Consensus on Transaction Commit*](https://arxiv.org/abs/cs/0408036) (2006): section 3 for two-phase commit and why it blocks. The rest derives Paxos Commit, which does not.
# - Liskov and Cowling, *Viewstamped Replication Revisited* (2012), for the protocol in [`given_log.py`](given_log.py).
