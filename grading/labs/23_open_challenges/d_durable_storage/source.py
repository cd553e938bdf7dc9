# %% part=durable_storage

# %% [markdown]
# # Lab 23d: Durable storage with low overhead
# > A photo archive has six disks, and any two of them may fail on the same day. How much of their capacity can hold photos?
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 05: quorums |
# | You will be able to | decide when a write is durable; repair lost redundancy; reduce storage overhead below that of replication |

# %% setup
from labkit import Node, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_d_durable_storage import interpolate

# %% [markdown]
# ## 1. A first design
# **Durability** means that acknowledged data is not lost. Its price is **storage overhead**, the number of bytes on all disks per byte of data.
#
# A client sends `Request(request_id, f, key, value)` to its home node, which is part of the client's ID: `c1@n3` uses n3.
# That node, and no other, responds with `Reply(request_id, result)`.
# Several clients may share a node. Each numbers its own requests from 1 and has one operation in progress at a time.
# It retries with the same request ID every 400 ms, and gives up 400 ms after its twentieth attempt.

# %% run
from scoring import score, scores_to_beat
from starters import CopyEverywhere

show_source(CopyEverywhere)

# %% predict
predict("23.4", "One of three nodes has just acknowledged a put. How many "
                "disk failures is the value certain to survive?",
        key="failures_at_ack", options={"0": "none", "1": "one", "2": "two"})

# %% run
run = simulate(CopyEverywhere, 3, client=PersistentClient,
               workload={"c1@n1": [("put", "cat", b"photo")]})
ack = next(e for e in run.trace.of_kind("send") if isinstance(e.data, Reply))
disks = [e.node for e in run.trace.of_kind("save") if e.time_us <= ack.time_us]
reveal("failures_at_ack", str(len(disks) - 1),
       f"At that moment, the value is on these disks: {', '.join(disks)}.")

# %% claim
assert disks == ["n1"]

# %% [markdown]
# The other copies are still in flight, and the network may lose them.
# Now suppose that they arrive, and that the three disks are later replaced one by one, 10 s apart.

# %% run
from diagram_notes import LABELS, lost_copies, read_results

def replace_disks(run):
    for number, node in enumerate(["n1", "n2", "n3"], 1):
        run.run(10_000 * number)
        run.crash(node, disk="wiped")
        run.run(run.now_ms + 5_000)
        run.restart(node)
    run.invoke("c1@n1", "get", "cat")

run = simulate(CopyEverywhere, 3, client=PersistentClient, until_ms=36_000,
               workload={"c1@n1": [("put", "cat", b"photo")]},
               script=replace_disks)
display(spacetime(run, title="Each node restarts with an empty disk",
                  nodes=("c1@n1", "n1", "n2", "n3"),
                  notes=read_results(run, lost_copies), labels=LABELS))
value = run.history.operations[-1].result
print(f"get returns {value}.")

# %% claim
assert "disk wiped" in output
assert "finds nothing" in output
assert value is None

# %% [markdown]
# No two disks failed together, but nobody refilled the new ones. Redundancy lasts only if it is repaired.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `Request` and `Reply`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** the storage overhead for 12 random values, measured 2.5 s after the last `put` and again after a repair. The higher figure counts.
# A disk's size is that of the latest value saved under each name, plus the names.
# Strings, byte strings, tuples, sets and messages take one byte more than their contents, and an integer takes as many bytes as it needs.
#
# **Not required:** a particular data placement, low latency, or little network traffic.

# %% run
scores_to_beat("23.4")

# %% [markdown]
# ### Exercise 23.4: design the store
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
#
# You may also use `interpolate(fragments, x)`, although a correct design does not need it.
# `fragments` maps *k* points, which are integers from 0 to 255, to byte strings of equal length.
# They determine a polynomial of degree below *k* over the finite field of bytes, and the function returns its value at the point `x`, as a byte string of the same length.

# %% exercise=23.4
# BEGIN SOLUTION
@message
class SaveFragment:
    key: str
    fragment: bytes


@message
class FragmentSaved:
    key: str


@message
class Fetch:
    key: str | None  # None asks for all keys


@message
class Fragments:
    asked: str | None
    found: tuple
# END SOLUTION


@exercise("23.4")
class StorageNode(Node):
    """Store write-once values on six nodes, n1 to n6.

    The operation "put" stores `value`, 600 bytes, under a new string `key`.
    Its result is ignored. "get" returns the value of `key`, and is called
    only for acknowledged keys. Operations may overlap.

    - Every operation succeeds, at any node, even just after a disk failure.
    - From the moment that a put is acknowledged, every get returns its value.

    Faults: any two disks may fail at once, and any two again at least 2.5 s
    later, and so on. All other nodes may crash at the same moment, keeping
    their storage. Every node restarts after 50 ms, and a failed disk is then
    empty. No node fails during an operation. Messages between nodes take
    1 to 20 ms, and 2% are lost. Client links are reliable.
    """

    # STUB: design the store
    # BEGIN SOLUTION
    # Node number x stores the value at x of a polynomial whose values at
    # 0, 1, 2 and 3 are the four quarters of the data.
    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.disk = dict(self.storage.get("fragments", ()))
        self.puts, self.gets, self.collected = {}, {}, {}
        self.unheard = list(self.peers)
        self.on_timer("repair")

    def on_timer(self, name):
        for peer in self.unheard:
            self.send(peer, Fetch(None))
        if self.unheard:
            self.set_timer("repair", 200)

    def keep(self, key, fragment):
        self.disk[key] = fragment
        self.storage.save(fragments=tuple(self.disk.items()))

    def on_message(self, source, message):
        match message:
            case Request(request_id, "put", key, value):
                self.put(source, request_id, key, value)
            case Request(request_id, "get", key):  # the client retries
                self.gets.setdefault(key, {})[source] = request_id
                for node in self.nodes:
                    self.send(node, Fetch(key))
            case SaveFragment(key, fragment):
                self.keep(key, fragment)
                self.send(source, FragmentSaved(key))
            case FragmentSaved(key):
                self.on_saved(source, key)
            case Fetch(key):
                found = [item for item in self.disk.items()
                         if key in (None, item[0])]
                self.send(source, Fragments(key, tuple(found)))
            case Fragments(asked, found):
                if asked is None and source in self.unheard:
                    self.unheard.remove(source)
                for key, fragment in found:
                    self.collect(key, self.nodes.index(source), fragment)

    def put(self, client, request_id, key, value):
        quarters = {x: value[150 * x:150 * (x + 1)] for x in range(4)}
        _, saved = self.puts.setdefault(key, ((client, request_id), set()))
        for x, node in enumerate(self.nodes):
            if node not in saved or len(saved) == 6:
                self.send(node, SaveFragment(key, interpolate(quarters, x)))

    def on_saved(self, node, key, needed=6):
        if key in self.puts:
            (client, request_id), saved = self.puts[key]
            saved.add(node)
            if len(saved) >= needed:
                self.send(client, Reply(request_id, None))

    def collect(self, key, x, fragment):
        points = self.collected.setdefault(key, {})
        points[x] = fragment
        if len(points) < 4:
            return
        if key not in self.disk:
            self.keep(key, interpolate(points, self.nodes.index(self.id)))
        for client, request_id in self.gets.pop(key, {}).items():
            value = b"".join(interpolate(points, x) for x in range(4))
            self.send(client, Reply(request_id, value))
    # END SOLUTION

# %% check=23.4
check("23.4")

# %% hints=23.4
# - How many disks must hold a value before you acknowledge it? After every restart, ask the other nodes for what you should be holding, and retry until they answer.
# - What can you recover from one half of a value and the XOR of both halves? To survive two failures you need more: two points determine a line, and four determine a polynomial of degree 3.
# - The given `interpolate(fragments, x)` evaluates such a polynomial on bytes. Treat the four quarters of a value as `{0: q0, 1: q1, 2: q2, 3: q3}`, and give the six nodes the results for x = 0 to 5. Any four of those give back all the others.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.4")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# Use it to see whether a change has only traded one cost for the other.

# %% chart
score("23.4")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# The next cell runs your class with one process for each node and client.
# Delays differ from the simulator's, so this run has no score.

# %% run
from processes import run_on_processes

photo = b"cat" * 200
work = {"c1@n1": [("put", "cat", photo), ("get", "cat")]}
history = await run_on_processes(StorageNode, 6, PersistentClient, work)

# %% claim solved
assert history.operations[-1].result == photo

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. Can any correct design have an overhead below 1.5?
# 2. What does the lowest overhead cost?
#
# <details><summary>Answers</summary>
#
# 1. No. Any four disks must together hold all the data, so the average disk holds at least a quarter of it, and six disks hold 6/4.
# 2. A write must wait for all six nodes, and a read needs four. Rebuilding one fragment means reading four, whereas a replica is rebuilt from a single copy.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# Azure Storage chose its erasure code, with 12 data fragments and 4 parity fragments, to reach a storage overhead of 1.33 (Huang et al. 2012). **Erasure coding** stores fragments of which a subset is enough to reconstruct the data.
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# Reed and Solomon, *Polynomial Codes over Certain Finite Fields* (1960). Huang et al., *Erasure Coding in Windows Azure Storage* (2012).
#
# </details>
