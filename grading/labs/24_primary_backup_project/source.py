# %% [markdown]
# # Lab 24: Primary-backup project
# > A shop keeps its orders on one server, with a copy on a second. The first server dies, and half a second later the shop is open again. A spare server gets a new copy, and then the second one dies too. No order is lost, and none is placed twice. In this project you build that store, starting from an empty class.
#
# | | |
# |---|---|
# | Time | about {estimate}, in four milestones |
# | You need | the ideas of lab 04, which [the notes on primary-backup replication](../notes/04_primary_backup.md#The-view-service) summarize, but none of your answers. [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches the debugger. |
# | You will be able to | design a replication protocol from its specification; keep a store linearizable through crashes and partitions; test a protocol with invariants and directed schedules; measure failover on real processes |

# %% setup
from labkit import Link, Node, System, check, check_project, debug, expect
from labkit import hint, load_project, message, predict, reach, replay, reveal
from labkit import scenarios, simulate, spacetime, verify, your_code
from labkit import hand_in
from labkit.testing import scripted
from given import *

# %% [markdown]
# ## What you will build
# The story describes **primary-backup replication**: one server, the **primary**, executes the clients' operations, and keeps a **backup** ready to take over.
#
# Here is a recorded run of a finished solution, with three servers and three clients as real processes.
# We killed the primary, restarted it with empty memory, and then did the same to its successor.

# %% chart
from support.failover import can_fail_over, kill_primaries, recorded_failover
from support.failover_chart import failover_chart

recording = recorded_failover()
failover_chart(recording)

# %% [markdown]
# After each crash, throughput drops to zero until the failure is detected and the backup takes over.
# The operations that were in flight wait for this **failover**; they are the slow ones in the bottom chart.
# The **history**, the record of all client operations, is **linearizable**: each operation appears to take effect at one instant between its invocation and its reply, as if there were a single store that never failed.

# %% claim
from support.failover import RECORDING, longest_outage_ms, verdict, views_of
from labkit import is_message
crashes, views = recording.trace.of_kind("crash"), views_of(recording)
assert len(crashes) == 2
assert verdict(recording).startswith("linearizable")
for crash in crashes:
    before = [view for time_us, view in views if time_us <= crash.time_us][-1]
    promoted_us, after = next((time_us, view) for time_us, view in views if time_us > crash.time_us)
    assert (before.primary.id, before.backup) == (crash.node, after.primary)
    assert not any(crash.time_us + 100_000 < (op.returned_us or 0) < promoted_us for op in recording.history)
assert 300 < longest_outage_ms(recording) < 1_500
assert not recording.bundle.sections
assert not recording.observations
assert RECORDING.stat().st_size < 1_000_000
assert {event.node for event in recording.trace.of_kind("save")} == {"vs"}
assert not any(is_message(event.data) for event in recording.trace)

# %% [markdown]
# ## The service
# You write one class, `Replica`, and design all messages between replicas.
# Import everything else from [`given.py`](given.py): the state machine, the client, the view service and their messages.
# Read that file before you start, and do not edit it.
#
# A system has one view service (node `"vs"`, the constant `VIEW_SERVICE`), one to four servers (`"n1"`, `"n2"`, ...) that all run your `Replica`, and up to five clients.
#
# | `Command` | effect | result |
# |---|---|---|
# | `get(key)` | none | the value, or `None` for a missing key |
# | `put(key, value)` | replaces the value | `None` |
# | `append(key, value)` | appends to the value; a missing key counts as `""` | the new length of the value |
#
# `KeyValueStore` implements these commands, with `apply`, `snapshot` and `restore`. It does not detect duplicates.
#
# A client has one operation in flight at a time. It sends `Request(client, sequence, command)` to the primary of the latest view that it knows, and waits for `Reply(sequence, result)`.
# Every 100 ms (`RETRY_MS`) without that reply, it asks the view service for the view and sends the same request again, possibly to another server.
# A client numbers its operations from 1, in `sequence`. It may give up on an operation and start its next one, so a server may see gaps in the numbers.
# Clients understand no other message from a server, and ignore a reply with any other `sequence`. A server may ignore a request, as long as the client's retries complete the operation in time.
#
# The diagram shows a client's first operation. What the primary n1 and the backup n2 say to each other is up to you.
# *Optional designs*, after the milestones, lists other ways to use the store and to reply.

# %% run
@message
class YourMessage:
    """Stands for the messages that you design."""

spacetime(scripted(("vs", "n1", "n2", "c1"), [
    (0, "c1", "vs", GetView()),
    (5, "vs", "c1", ViewReply(View(2, Server("n1", 1), Server("n2", 1)))),
    (10, "c1", "n1", Request("c1", 1, Command("append", "x", "a"))),
    (15, "n1", "n2", YourMessage()),
    (20, "n2", "n1", YourMessage()),
    (25, "n1", "c1", Reply(1, 1)),
]), title="The normal case")

# %% [markdown]
# ### The view service
# A **view** has a number, a primary and at most one backup. The other servers are idle. A view names a server as `Server(id, incarnation)`.
# The **incarnation** tells a restarted server, which has lost its data, from its former self: each server chooses its own, and it must be higher after every restart.
#
# Each server sends `Ping(incarnation, acknowledged)` to the view service every 100 ms (`PING_MS`), and gets a `ViewReply` with the current view. The view service sends nothing unasked.
# It **suspects** an incarnation after 400 to 500 ms without a ping, until it pings again. It suspects an incarnation at once, and for good, when a higher incarnation of the same server pings. A suspected server may well be running.
#
# The primary **acknowledges** view *v* with a ping whose `acknowledged` is *v*. This is a promise: *from now on, the backup of view v can take over without losing any completed operation.*
# The view service ignores the field in all other pings: those of other servers and incarnations, and those for any view but the current one. Send 0 if you have nothing to acknowledge.
#
# Each change of roles starts a view with the next number:
#
# 1. The first server to ping is the primary of view 1.
# 2. If the primary is not suspected, a suspected backup is removed, and an unsuspected idle server fills a vacancy. This does **not** wait for an acknowledgement.
# 3. If the primary is suspected, the backup becomes primary, and an unsuspected idle server (if any) becomes backup. This happens **only if** the current view is acknowledged and its backup is not suspected. Otherwise the view stays as it is.
#
# A server can therefore miss views entirely, and two servers can learn of a view at different times. Delayed, duplicated and reordered pings never break these rules.
# For other ways to ping and to learn of views, see *Optional designs*.
#
# Test your reading of these rules. The three servers below ping on time, but never acknowledge a view.

# %% predict
predict("24.2", "The primary crashes. Which server is primary 3 s later?",
        key="unacknowledged",
        options={"backup": "the backup", "idle": "the idle server",
                 "crashed": "still the crashed server"})

# %% run
class Pinger(Node):
    def on_start(self):
        self.on_timer("ping")

    def on_timer(self, name):
        self.send(VIEW_SERVICE, Ping(incarnation=1, acknowledged=0))
        self.set_timer("ping", PING_MS)

    def on_message(self, source, message):
        pass

run = simulate(Pinger, roles(0) | {f"n{n}": "Pinger" for n in (1, 2, 3)},
               client=StoreClient, until_ms=1_000)
before = run.observe("vs")["view"]
run.crash(before.primary.id)
after = run.run(4_000).observe("vs")["view"]
servers = {before.primary: "crashed", before.backup: "backup"}
reveal("unacknowledged", servers.get(after.primary, "idle"),
       f"The view number was {before.number}, and is now {after.number}.")

# %% [markdown]
# The view does not change.
# Without an acknowledgement, the view service cannot know that the backup has the data, so it gives up availability rather than risk losing a write.

# %% claim
assert before == after
assert before.backup is not None
assert run.violation is None

# %% [markdown]
# ## Fault model
# The checks run your servers in a simulator, which controls the network, the crashes and a virtual clock.
#
# Each milestone adds faults to those of the earlier ones. In a **healthy network**, every message arrives once, after 1 to 10 ms, so messages can still be reordered.
#
# | from milestone | faults |
# |---|---|
# | 1 | Messages between clients and other nodes are lost, duplicated, reordered and delayed for any length of time. |
# | 2 | So are messages between replicas. Servers crash at any point, even between two sends of one handler. |
# | 3 | Crashed servers restart, after any delay or none. They keep only `self.storage`. |
# | 4 | Messages between servers and the view service are lost, duplicated, reordered and delayed too. Any link can be cut, in one or both directions. Servers pause and resume. Clocks run at any speed. Messages from old views arrive. |
#
# Until milestone 4, a running server is never suspected if it pings on time, and messages from old views are lost.
# A message between replicas is from an old view if its receiver has had a `ViewReply` with a newer view than the sender had when it sent the message. Only replies from the view service since a server's last restart count.
# The view service and the clients never crash. Messages are never corrupted or forged.
#
# Replicas keep their data **in memory**: a server's storage may hold only 200 bytes. Some failures are therefore fatal. The system **may be stuck for good** exactly when the primary of the current view has crashed, and
# that view is unacknowledged, or has no backup, or its backup has crashed too. A restart does not undo a crash. A stuck system must still never give a wrong result.
#
# The system is **stable** while the network is healthy, all clocks run at normal speed, no server is paused, crashes or restarts, and it is not stuck for good. Crashed servers may stay down.
#
# ### What the checks see
# The checks observe only behaviour: the clients' history, the messages, and the total size of storage and attributes. They never interpret your own messages, and never rely on the name of an attribute, a timer or a storage key.
# They stop a run after 30,000 events (deliveries and timers) as a message storm, so do not repeat a timer more often than every 10 ms.

# %% [markdown]
# ## The node API
# A node is a set of handlers. The runtime calls one at a time, and a handler never waits: it updates attributes, sends messages, sets timers and returns.
#
# | you write | it is called |
# |---|---|
# | `on_start(self)` | at boot and after every restart, on a new instance. Set attributes here; `__init__` is not allowed. |
# | `on_message(self, source, message)` | when a message arrives from the node `source` |
# | `on_timer(self, name)` | when the timer `name` fires |
# | `facts(self)` | after every event, if you define it, to check your own invariants (see *Testing and debugging*) |
#
# | you use | meaning |
# |---|---|
# | `self.id`, `self.peers` | this server's ID, such as `"n1"`, and a tuple of the other servers' IDs **and** `"vs"` |
# | `self.send(node, message)` | Send to a server, a client or the view service. |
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
# One program grows through all four milestones. Write it in one of two places, but not in both:
#
# - **In the cell below.** Run the cell after each change.
# - **In files.** Choose File > New > Python File, name it `primary_backup.py`, and keep it beside this notebook. Paste the cell below into it, and leave the cell as it is. Any editor will do: each check reads the saved files again.
#
# You may add helper functions, classes and messages.
# In your own experiments, get your class from `load_project().Replica`, which works in both cases.
#
# Your program can import modules of your own from this folder, such as `sessions.py`. They follow the same rules as `primary_backup.py`, and are handed in with it.
#
# | in this folder | contents |
# |---|---|
# | `given.py` | the given code |
# | `checks/` | the public checks, which you may read |
# | `support/` | the experiments and charts of this page, which you need not read |

# %% project=primary_backup.py
from labkit import Node, message
from given import *


class Replica(Node):
    """A server that is primary, backup or idle, as the view service decides.

    - Ping the view service, and learn the current view from its replies.
    - As primary, answer each Request with a Reply, executing it exactly once.
    - Acknowledge a view only when its backup can take over.
    - Stay linearizable under all the faults of the fault model.
    - These rules also cover a write that leaves a value as it is.

    The milestones below state the requirements in full.
    """

    def on_start(self):
        raise NotImplementedError("Exercise 24.1: write your replica")

# %% [markdown]
# ## Milestones
# Each milestone has its own check and points, and uses no faults of a later one. A program that stops after milestone 2 gets the points for 1 and 2.
# A check stops at its first failure, and the same code always gets the same verdict.
# The grader adds hidden checks, worth 15 of the 100 points. They have further cases and seeds, but no further requirements.
#
# Every property must also hold in the later milestones. A handler must never raise an exception.
# The size of a message, of storage or of an attribute is about the length of its `repr`, and a message's field names do not count. All times are virtual.
#
# ### How to test
# You do not have to finish a milestone to run your code. As soon as your server pings, run this in a new cell. It simulates one server and one client, and opens the run in the debugger.
#
# ```python
# run = simulate(load_project().Replica, roles(1), client=StoreClient,
#                workload={"c1": [("put", "x", "a"), ("get", "x")]})
# debug(run)
# ```
#
# Each milestone below has a `check` cell. A change for one milestone can break an earlier one, so run `check_project()` in a new cell from time to time. It checks all four.
# Each check tries its smallest clusters first, and a report lists the nodes of the cluster that failed.
# You can also run the checks on your saved files from a terminal (File > New > Terminal):
#
# | command | effect |
# |---|---|
# | `labkit check 24` | runs the checks of all milestones |
# | `labkit check 24.2 -x` | runs those of milestone 2, and stops at the first failure |
# | `labkit check 24 --list` | lists the checks |
# | `labkit check 24 -k restart` | runs the checks whose name or title contains "restart" |
# | `labkit check 24.2 --seeds 100` | tries 100 seeds on all cores, to find a rare bug |
# | `labkit check 24.2 --seed 17` | repeats the runs of one seed |
# | `labkit check 24.2 --replay` | replays the latest failure on your current code; add `--all-steps` for every step of the run, or `--node n1` for one node's |
#
# *Testing and debugging*, after the milestones, shows how to read a failure, state invariants and write tests for `pytest`. For more on the terminal, see `docs/projects.md` in the repository.
#
# ### Limits
# This table collects the limits. The milestones give the exact conditions for each.
#
# | quantity | limit | requirement |
# |---|---|---|
# | time to complete an operation in a stable system | 1,500 ms | 1.2 |
# | the same, for `ImpatientClient` | 1,000 ms | 1.2 |
# | time between a server's pings | 150 ms | 1.3 |
# | messages from a server to the view service | 25 per second | 1.3 |
# | size of a server's attributes | 5,000 bytes | 1.4 |
# | size of a server's storage | 200 bytes | 1.4 |
# | time to acknowledge a view in a stable system | 1,500 ms | 2.2 |
# | mean latency of an operation without faults | 75 ms | 2.3 |
# | messages between replicas, per operation | 6 | 2.3 |
# | bytes between replicas, per operation | 2,000 | 2.3 |
# | messages between idle replicas | 50 per second | 2.4 |
# | bytes between idle replicas | 5,000 per second | 2.4 |
# | events (deliveries and timers) in one run | 30,000 | all |
# | CPU time of one call of a handler | 2 s | all |
# | size of your program's files, in total | 200,000 bytes | all |
# | modules of your own that the program imports | 20 | all |

# %% [markdown]
# ### Milestone 1: one server (20 points)
# The system has one server, which never crashes.
#
# - **1.1 Linearizable and exactly-once.** The clients' history is linearizable. A completed put or append takes effect exactly once, and an abandoned one at most once, at any time after its invocation. This includes writes that seem to change nothing: a put of the key's current value, and an append of the empty string.
# - **1.2 Progress.** While the system is stable, every operation completes within 1,500 ms of its invocation or of the start of the stable period, whichever is later. Some checks use `ImpatientClient`, which gives up after 1,000 ms; the operations that it starts in a stable system must complete before it does.
# - **1.3 Pings.** A running server with a normal clock never goes more than 150 ms without a ping, from the moment it starts. Without faults, it sends the view service at most 25 messages per second on average, busy or idle.
# - **1.4 Bounded memory.** Three clients run 1,200 operations on four keys whose values stay under 50 characters, and some messages then arrive a second time. After one more second, all attributes of any one server (private ones and the contents of helper objects included) take at most 5,000 bytes. Its storage never takes more than 200 bytes. From milestone 2, these limits apply to the backup too, and the repeated messages include those between replicas.

# %% check=24.1
check("24.1")

# %% hints=24.1
# - A client sends the same request twice. How does the server tell that from two equal commands, and what must the second reply contain?
# - A client has only one operation in flight. How much does the server have to remember about it? What should happen when an old request arrives after a newer one?
# - If no operation completes, look at the first steps in the debugger: does your server ping as soon as it starts, and again after that? If a result is wrong, search for its request and count how often the store changes.

# %% [markdown]
# ### Milestone 2: a backup (30 points)
# The system has two servers. Clients start only after a view with both of them is acknowledged, so both start from an empty store. At most one server crashes.
#
# - **2.1 Failover.** When the primary or the backup crashes, the history stays linearizable: no completed operation is lost, and none is executed again when its client retries at the new primary. Once the system is stable again, operations still complete within 1,500 ms.
# - **2.2 Acknowledgement.** When the system has been stable for 1,500 ms, the current view is acknowledged, even if it has no backup.
# - **2.3 Cost of an operation.** Without faults, three busy clients put and get values of 100 characters, while other keys hold 10 kB. An operation takes at most 75 ms on average. The replicas send each other at most 6 messages and 2,000 bytes per operation on average.
# - **2.4 Cost of being idle.** Without faults, from one second after the last operation and the last view change, the replicas together send each other at most 50 messages and 5,000 bytes per second.

# %% check=24.2
check("24.2")

# %% hints=24.2
# - Suppose that the primary crashes right after it sends a reply. What must the backup know by then, both to serve a read and to answer a retry?
# - Two operations travel to the backup, and the network swaps them, duplicates one or loses one. Do both servers still execute the same operations in the same order? Who sends a lost message again, and when does that stop?
# - If the store stalls, check two things in the report or the debugger. Is the view acknowledged? Is the primary still waiting for a backup that the current view no longer has?

# %% [markdown]
# ### Milestone 3: new backups (25 points)
# The system has up to four servers, which join, crash and restart at any time, while clients are busy. A new backup needs a copy of the primary's state, which is called a **state transfer**. When there are faults, the store holds at most 20 keys.
#
# - **3.1 State transfer.** All earlier properties hold when a server becomes backup of a store that is already in use, whether it is new, restarted or was idle. Once the primary has acknowledged the view, it may crash at any moment.
# - **3.2 Repeated failures.** The store survives any number of crashes, unless they leave it stuck for good: the current view's primary has crashed, and that view is unacknowledged, or has no backup, or its backup has crashed too.
# - **3.3 Incarnations.** All pings between two restarts of a server carry the same incarnation, which is higher than in any of its earlier pings. A restarted server does not take up the role of its earlier incarnation.

# %% check=24.3
check("24.3")

# %% hints=24.3
# - List everything that a server needs in order to take over as primary. Is the key-value data all of it? How does the primary know that it has arrived, before it acknowledges the view?
# - What happens to a request that arrives during a state transfer? What happens if a duplicate of the transfer arrives after later operations?
# - A server can restart before anyone suspects it, and then get a view that names its ID. Is that view about this incarnation? In the debugger, compare the two servers' states at the step that acknowledges the view.

# %% [markdown]
# ### Milestone 4: partitions (25 points)
# Running servers are now suspected, replaced, and later made backup again.
#
# - **4.1 No split brain.** A **deposed** primary, one that a newer view has replaced, may not know this, and clients may still reach it. It must not complete an operation that was invoked after its successor completed one, not even a read or a write that seems to change nothing. It may still deliver the result of an earlier operation that cannot be lost. Safety must not depend on clocks or timeouts, which rules out **leases** (the right to act alone until a deadline).
# - **4.2 Old messages are harmless.** All earlier properties hold however late a message arrives, and however often: from an earlier view, from earlier in the same view, or from the view service.
# - **4.3 Rejoining.** All earlier properties hold when a server that was primary or backup in an earlier view, and never crashed, becomes backup and then primary again.
#
# Once this milestone passes, you can run `check("24.4", on="ray")` in a new cell, to test your store on real processes under SIGKILL, pauses and partitions. That takes a few minutes, and earns no points.

# %% check=24.4
check("24.4")

# %% hints=24.4
# - A primary is cut off from the view service, and a client sends it a get. Which other node could know that it has been replaced?
# - Take each of your message types, and the view service's reply. What does its handler do with a copy from an earlier view, or from a view that the receiver has not heard of yet? Could an old acknowledgement pass for a new one?
# - A server can be backup in views 3 and 5, and never hear of view 4. Which of its attributes are then out of date? In the debugger, go to the delivery that did the damage, jump to its send, and compare the views at the two steps.

# %% [markdown]
# ## Optional designs
# You can pass every milestone without anything in this section. It lists further designs that the checks accept, and their conditions.
#
# - **The store.** You may use the `data` of `KeyValueStore` directly.
# - **Replies.** Any server may send the reply to a client.
# - **Pings.** Other intervals and extra pings are allowed, if no gap exceeds 150 ms and, without faults, the server sends the view service at most 25 messages per second on average.
# - **Views.** Replicas may pass views on to each other. Such views do not count when the fault model decides whether a message is from an old view.

# %% [markdown]
# ## Testing and debugging
# ### Your own invariants
# An **invariant** is a condition that must hold after every event. To state one, give your class a method `facts` that yields (key, value) pairs.
# A run fails as soon as one key has had two different values, on any servers and at any times.
# This finds a bug at the step where it happens, often long before a client could notice it.
#
# The class below is a minimal server, which executes every request that it receives.
# Its `facts` method states that each request has only one result.

# %% predict
predict("24.1", "The network loses 20% of messages, but duplicates none. Does "
        "the invariant hold for ten appends?", key="loss_only",
        options={"holds": "yes", "violated": "no"})

# %% run
class Forgetful(Pinger):
    def on_start(self):
        super().on_start()
        self.store, self.latest = KeyValueStore(), []

    def on_message(self, source, message):
        if isinstance(message, Request):
            result = self.store.apply(message.command)
            key = ("result", f"of request {message.sequence} from {source}")
            self.latest = [(key, result)]
            self.send(source, Reply(message.sequence, result))

    def facts(self):
        return self.latest

broken = simulate(Forgetful, roles(0) | {"n1": "Forgetful"}, loss=0.2,
                  client=StoreClient, until_ms=5_000,
                  workload={"c1": [("append", "x", "a")] * 10})
reveal("loss_only", "violated" if broken.violation else "holds",
       broken.violation.what if broken.violation else "")

# %% [markdown]
# A reply was lost, the client retried, and the server appended again.
# The checks also evaluate the `facts` of your `Replica` class, so state only what is always true. Attributes that you keep for them count towards the limit of 5,000 bytes on a server's attributes.

# %% claim
assert broken.violation.what.startswith("result of request")
requests = [event.data for event in broken.trace.of_kind("deliver") if isinstance(event.data, Request)]
lost = [event.data.sequence for event in broken.trace.of_kind("drop") if isinstance(event.data, Reply)]
assert requests[-1] == requests[-2]
assert requests[-1].sequence in lost

# %% [markdown]
# ### Reading a failure
# `verify` runs a test of your own, and reports a failure in the same form as `check`. The cell leaves out the last line, which says where the run was saved.

# %% run
def lossy_appends(program):
    system = System.of({"vs": "ViewService", "n1": "Forgetful"},
                       client="StoreClient",
                       workload={"c1": [("append", "x", "a")] * 10})
    scenarios(program, system, lambda run: run.run(5_000), link=Link(loss=0.2))

try:
    verify(lossy_appends, Forgetful, StoreClient)
except AssertionError as failure:
    print(str(failure).partition("\nTo open this run")[0])

# %% claim
assert output.startswith("there is one result: failed")
assert output.count("c1 → n1  Request(client='c1', sequence=1,") == 2

# %% [markdown]
# The first lines name the violated property. Below them is a **counterexample**: the steps that lead to the violation.
# Each step shows an event at one server, its effects in order, and the attributes that changed.
# Look for the first step that you disagree with, which is rarely the last one.
# Here it is the second delivery of the same request. In your store, the cause can lie much further back: a backup misses a write, and nobody notices until the next failover.
#
# The report of a long run shows only an excerpt. The debugger has every step, with each server's attributes and storage.
# The next cell opens it on the run of your prediction, at the violation.

# %% run
debug(broken)

# %% claim
assert "Violation at step" in output

# %% [markdown]
# Move with ← and →. Click an attribute's name to go to the step that last changed it, and press S to go from a message's delivery to its send.
#
# | after a failed check | effect |
# |---|---|
# | `debug("24.2")`, or **Open the debugger** below the report | opens the failing run of milestone 2 |
# | `replay("24.2")` | repeats that run on your current code, with the output of any `print` calls that you have added |
#
# Reports and the debugger show your servers side by side, but they do not guess what an attribute means.
# To see the important ones first, declare them in a method of `Replica`. Adapt the names to yours:
#
# ```python
# def __display__(self, show):
#     show.field("view.number", "view", agrees=True)
#     show.table("store.data", "store", agrees=True)  # mark the keys on which servers differ
#     show.leads(self.is_primary)
# ```
#
# ### Your own tests
# Random faults rarely produce five unlucky events in the right order. A **directed schedule** arranges them: it uses a **driver** to invoke operations, inject faults and advance virtual time.
# In this one, the reply to an append is lost, so the client sends its request again.
# Save it as `test_primary_backup.py` beside this notebook, and run `pytest` in a terminal in that folder.
#
# ```python
# from given import Reply, roles
#
# from labkit import System, drive, load_project, verify
#
# SYSTEM = System.of(roles(1), client="StoreClient", workload={"c1": []})
#
#
# def lose_a_reply(driver):
#     lost = driver.drop(to="c1", kinds=Reply)
#     driver.invoke("c1", "append", "x", "a")
#     driver.require("a reply is lost", lambda: lost.messages)
#     lost.lift()
#     driver.finish()  # the client retries
#     value = driver.call("get", "x").result
#     assert value == "a"
#
#
# def test_a_retried_append_takes_effect_once():
#     verify(lambda program: drive(program, SYSTEM, lose_a_reply), load_project())
# ```
#
# The test reads your saved program, and `drive` runs the schedule under ten seeds. It passes once you have finished milestone 1.
# A failure shows a counterexample, and ends with a line that opens the run in the debugger.
# `driver.wait_for_leader()` returns the primary, if your `__display__` calls `show.leads`.
# `seen = driver.watch(to="c1")` only observes messages. Like the rules from `drop` and `hold`, it lists them in `seen.messages`, as `(source, destination, message)` tuples.
# After `from labkit import Driver`, `help(Driver)` lists the other steps, such as `hold`: `held = driver.hold(...)` keeps messages back until you call `held.release()`.
#
# **Write a test of your own.** After milestone 2, use `roles(2)`, and wait until `driver.run.observe("vs")` shows an acknowledged view with a backup. Then drop all messages between the two servers, and invoke an append. May it complete? What must happen if the backup then crashes?

# %% [markdown]
# ### A test in the notebook
# A test can also be a cell, and can control the simulation directly, without a driver.
# This one loses the reply to an append and crashes the primary, so the client's retry goes to the new primary.

# %% run
def retry_after_failover(run):
    reach(run, "the backup can take over", lambda: can_fail_over(run),
          within_ms=2_000)
    lost = run.drop(lambda _source, _destination, sent: isinstance(sent, Reply),
                    "replies")
    run.invoke("c1", "append", "x", "a")
    reach(run, "a reply is lost", lambda: lost.messages, within_ms=2_000)
    run.crash(run.observe("vs")["view"].primary.id)
    lost.lift()
    run.run(run.now_ms + 1_500)
    results = [operation.result for operation in run.history]
    expect(results == [1], f"the results are {results}; expected [1]")

def my_test(program):
    system = System.of(roles(2), client="StoreClient", workload={"c1": []})
    scenarios(program, system, retry_after_failover, runs=10)

try:
    with your_code():
        print(verify(my_test, load_project().Replica, StoreClient))
except AssertionError as failure:
    print(failure)

# %% [markdown]
# This test passes once you have finished milestone 2. A run that misses a goal of `reach` ends without a failure, so read the count of goals.
# To change the schedule, edit the cell and run it again. `held = run.hold(...)` keeps messages back until `held.release()`, `run.crash_after_sending(...)` crashes a server inside a handler, and `run.partition(...)` splits the network. For the details, try `help(broken.hold)`.

# %% claim solved
assert "20 of 20 goals reached" in output

# %% [markdown]
# ## Scorecard
# The scorecard compares your program with the reference solution on two simulated servers. It carries no points.
# Lower is better in every row, and the last column has the limit that the checks enforce.
# A row that your program cannot run yet shows a dash, and the reason is below the table.

# %% run
from support.scorecard import scorecard

figures = scorecard(load_project())

# %% [markdown]
# The rows trade off against each other.
# For example, batching operations saves messages between replicas, but an operation must then wait for its batch.

# %% claim solved
from support.scorecard import measure
card = measure(load_project())
assert not card.problems
assert figures == card.yours == card.reference  # if not, run: python -m grading build --record 24
assert "too high" not in output

# %% [markdown]
# ## Your store on Ray
# After milestone 4, your class can run unchanged as real processes, one for each server and client.
# In this tour, your store loses two primaries: one to SIGKILL, and one to a partition.

# %% cluster recorded=failover_tour
from support.tours import failover
tour = await failover.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# A server's card shows its role in the last view that the view service told it. A recording leaves out the messages between servers. Your own attributes are under *Break things yourself*, in *Other state*; there, `n1#2` is n1 with incarnation 2.
# Most of a failover is the view service's wait for missing pings, which takes 1.2 to 1.5 s at this speed. What else must happen before a client gets its reply?
# On a busy machine, a delayed server looks like a crashed one, so you may see extra view changes.
#
# To chart two failovers under load, as at the top of this page, run `failover_chart(await kill_primaries(load_project().Replica))` in a new cell.
# Each client waits 20 ms between operations, so that chart does not show your store's maximum throughput.
#
# ### Your store in the CAP explorer
# The **CAP theorem** says that during a network partition, a store cannot be both linearizable and available on every side.
# The explorer of notebook 07a runs two stores in five regions of the world: your store on the left, and on the right a store that always answers from the nearest replica.
# Each region has one server and one client, which gives up after a second. The view service is in Amsterdam, so that region's server normally pings first and becomes the primary.

# %% run
from support.cap import store_explorer

explorer = store_explorer()
explorer

# %% [markdown]
# Follow the guided tour. Then choose **Explore on your own**, and isolate Amsterdam: which regions are still served?
#
# <details><summary>What the tour showed (open it after the tour)</summary>
#
# While Asia is cut off, the read in Singapore times out instead of returning a stale price.
# Unlike a quorum system, your store needs no majority: if you isolate Amsterdam, the view service removes the backup, and Amsterdam is the only region that is still served.
#
# </details>

# %% [markdown]
# The map shows "?" because it does not know your attributes. To see the prices, give `Replica` a method `observe` that returns `{**super().observe(), "data": self.store.data}`, with your own name for the store.
#
# To run both stores on Ray, as 21 processes, call `store_explorer(on="ray")` in a new cell. Processes start in any order, so the primary may then be in another region. Press **Stop processes** when you are done.

# %% claim solved
from support.cap import store_explorer
tour = explorer.tour()
assert (tour.steps["write"].cp.status, tour.steps["read"].cp.status) == ("acknowledged", "unavailable")
assert tour.cp.linearizable
assert tour.cp.stale_reads == 0
isolated = store_explorer()
isolated.isolate("Amsterdam")
assert isolated.write("Amsterdam")[0].status == "acknowledged"
for region in ("Virginia", "São Paulo", "Tokyo", "Singapore"):
    assert isolated.read(region)[0].status == "unavailable"

# %% [markdown]
# ## Serve your store
# Your store can serve real Redis clients. Save your work, open a terminal in this lab's folder (File > New > Terminal), and run `labkit serve 24`.
# If the terminal cannot find `labkit`, run `import sys; print(sys.executable)` in a cell, and use that path followed by `-m labkit serve 24`.
#
# The command prints how to connect with `redis-cli`, and has a prompt with the same commands. There, each reply names the server that gave it.
#
# 1. `SET x hello`, then `INFO` to find the primary. If that is n1, `CRASH n1`. `GET x` must still return `hello`, now from the former backup.
# 2. `RESTART` the crashed server, then `INFO`. Which role does it get?
# 3. `SET x old`, and note which server answers: it is the primary. Steps 4 and 5 call it n2, so use its name instead.
# 4. `ISOLATE n2`. Clients can still reach it, but the other servers and the view service cannot. Repeat `SET x new` until it returns `OK`.
# 5. `@n2 GET x` sends a get to n2 first. A primary that answers reads on its own returns the stale value `old`. Which server answers in your store, and why does it take longer?
#
# `SHUTDOWN` checks the whole history for linearizability. The data ends with the command, and none of this is graded.

# %% [markdown]
# ## Design document
# Explain your design in 600 to 1,000 words, for a reader who knows this page but has not seen your code. Your instructor marks it separately from the checks.
# Double-click the next cell, and replace each prompt with your answer. It is handed in with the notebook.

# %% [markdown] editable
# ### My design document
# **Structure.** What state does each role keep, and what does each of your messages mean?
#
# **Safety.** Why is a completed append never lost or executed twice, why can the backup take over
# once a view is acknowledged, and why is a get never stale? Name the methods that each argument relies on.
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
# It checks your program and writes one file, `lab24-hand-in.zip`, with the notebook, your program and every module of yours that it imports. Read any line that starts with `!`, and then upload that file.
# In a terminal, `labkit hand-in 24` does the same. You can hand in an unfinished project.

# %% [markdown]
# ## Questions
# 1. A get changes nothing. Why can the primary not answer it from its own copy while it has a backup?
# 2. A deposed primary gets a retry of a request that it has already answered. May it repeat that answer without asking anyone?
# 3. Why would it be wrong to identify a server by its ID alone, without an incarnation?
# 4. Your store survives one crash with two copies, but Raft needs three servers for that. What makes the difference?
#
# <details><summary>Answers</summary>
#
# 1. The backup may already be the new primary, and may have completed a write. A response from the backup in the same view shows that it had not taken over when the get arrived. A lease avoids this round trip, but depends on a bound on clock drift.
# 2. Yes. The operation took effect after its invocation and before the first reply was sent, so that result is still valid. The rule against split brain concerns only operations that were invoked after the successor completed one.
# 3. A primary that restarts within 400 ms is never suspected. It would find its ID in the current view, and serve requests from an empty store.
# 4. The view service. Two servers cannot tell a crash from a partition, so a third party decides which one continues. Here that party never fails. In practice it is replicated with a consensus protocol, and needs a majority itself.
#
# </details>

# %% [markdown]
# ## From primary-backup to chain replication
# Your store keeps two copies, so it survives only one crash at a time.
# With more backups, the primary would have to send every operation to each of them, and collect every acknowledgement.
# **Chain replication** (van Renesse and Schneider 2004) spreads that work by arranging the replicas in a line:
#
# - A write goes to the first server, the **head**, which orders it and passes it to its successor.
# - The last server, the **tail**, replies to the client. By then every replica has the write.
# - A read goes directly to the tail, which holds exactly the committed writes.

# %% run
write = Request("c1", 1, Command("put", "x", "a"))
spacetime(scripted(("head", "middle", "tail", "c1"), [
    (0, "c1", "head", write),
    (5, "head", "middle", write),
    (10, "middle", "tail", write),
    (15, "tail", "c1", Reply(1, None)),
    (25, "c1", "tail", Request("c1", 2, Command("get", "x"))),
    (30, "tail", "c1", Reply(2, "a")),
]), title="Chain replication: a write, then a read")

# %% [markdown]
# Each server passes a write on only once, however long the chain is, and the head does no work for reads.
# The price is latency: a write visits the replicas one after another.
#
# Each server's sequence of writes is a prefix of its predecessor's, which keeps recovery simple.
# A master, the counterpart of your view service, removes a failed server:
#
# | change | repair |
# |---|---|
# | The head fails. | Its successor becomes the head. Writes that only the old head had were never confirmed, so clients retry them. |
# | The tail fails. | Its predecessor becomes the tail. It has everything that the old tail had. |
# | A middle server fails. | Its predecessor resends the missing writes to its successor. For this, each server keeps a write until the tail's acknowledgement has travelled back up the chain. |
# | A server joins. | It gets a state transfer from the tail, and becomes the new tail. |
#
# A chain of f + 1 servers thus survives f crashes.
# Your store is close to a chain of two, and the problems that you solved remain: ordering, duplicates, state transfer and **fencing** (keeping a deposed server from completing operations).
# The paper assumes **fail-stop** servers, whose crashes are detected reliably.
# Under milestone 4's faults, a tail that was removed without knowing it would serve stale reads, just like a deposed primary.
# It needs a lease, or reads must pass through the whole chain.

# %% [markdown]
# ### In production
# - [Elasticsearch](https://www.elastic.co/docs/deploy-manage/distributed-architecture/reading-and-writing-documents) replicates each shard by primary-backup. A master node promotes only in-sync copies, and replicas reject the writes of a deposed primary.
# - Kafka's partition leaders wait for their in-sync replicas, and a controller plays the part of the view service (lab 13).
# - [3FS](https://github.com/deepseek-ai/3FS), DeepSeek's distributed file system, uses CRAQ: a variant of chain replication in which every replica serves reads.
#
# ### Reading
# - Budhiraja, Marzullo, Schneider and Toueg, *The Primary-Backup Approach* (1993), for a specification and for bounds on failover time.
# - van Renesse and Schneider, *Chain Replication for Supporting High Throughput and Availability* (2004).
# - Terrace and Freedman, *Object Storage on CRAQ* (2009), for reads from every server of a chain.
# - Lamport, Malkhi and Zhou, *Vertical Paxos and Primary-Backup Replication* (2009), for how this design relates to consensus.
#
# The view service is still a single point of failure. In Raft, the servers elect their own leader.
