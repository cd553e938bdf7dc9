# %% part=geo_replication

# %% [markdown]
# # Lab 23g: Low-latency geo-replicated storage
# > A shop keeps its prices in five regions. They are read all the time and rarely change, yet nobody may see an old price once someone has seen the new one.
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 05: the ABD register; ideally lab 10: leases |
# | You will be able to | provide linearizability across regions; make reads cheaper at the expense of writes; keep a fast path safe during outages |

# %% setup
from labkit import Node, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_g_geo_replication import *

# %% [markdown]
# ## 1. A first design
# **Geo-replication** keeps copies of the data in distant regions. **Linearizability** requires that they behave like a single copy.
#
# A client sends `Request(request_id, f, key, value)` to its home node, which is part of the client's ID: `c1@n3` uses n3.
# That node, and no other, responds with `Reply(request_id, result)`.
# Several clients may share a node. Each numbers its own requests from 1 and has one operation in progress at a time.
# It sends each request only once and waits 2.5 s, because a retried write could be applied twice.

# %% run
from scoring import score, scores_to_beat
from starters import LocalReads

show_source(LocalReads)

# %% predict
predict("23.7", "Europe and the US are 45 ms apart. Europe writes 9, and the "
                "US writes 7 about 20 ms later. Which values do they end up "
                "with?", key="crossing_writes",
        options={"7 7": "both 7", "9 9": "both 9",
                 "9 7": "Europe 9, the US 7", "7 9": "Europe 7, the US 9"})

# %% run
from diagram_notes import LABELS, read_results, update_notes

def two_regions(run):
    one_way_ms = round_trip_ms("n1", "n2") / 2
    run.set_link("n1", "n2", delay_ms=(one_way_ms, one_way_ms))
    run.set_link("n2", "n1", delay_ms=(one_way_ms, one_way_ms))
    run.at(12, run.invoke, "c2@n2", "read", "price")
    run.at(20, run.invoke, "c2@n2", "write", "price", "7")
    for client in ("c1@n1", "c2@n2"):
        run.at(80, run.invoke, client, "read", "price")

run = simulate(LocalReads, 2, client=SingleAttemptClient, delay_ms=(1, 1),
               workload={"c1@n1": [("write", "price", "9")], "c2@n2": []},
               script=two_regions)
display(spacetime(run, title="Writes in Europe (n1) and in the US (n2)",
                  nodes=("c1@n1", "n1", "n2", "c2@n2"),
                  notes=read_results(run, update_notes), labels=LABELS))
print(*run.history, sep="\n")
early, europe, us = (op.result for op in run.history if op.f == "read")
reveal("crossing_writes", f"{europe} {us}")

# %% claim
assert "finds nothing" in output
assert "overwritten with 7" in output
assert "overwritten with 9" in output
assert (early, europe, us) == (None, "7", "9")
assert round_trip_ms("n1", "n2") == 90
assert [e.time_us for e in run.trace.of_kind("save")] == [1_000, 21_000, 46_000, 66_000]
assert run.history.operations[0].returned_us == 2_000

# %% [markdown]
# Every operation takes only 2 ms, but the first read in the US (n2) misses a write that had already completed.
# The two updates then cross, and each overwrites the other region's own write, so the replicas do not even converge.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `Request` and `Reply`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** the mean latency in ms, with 12 keys and one write in twenty operations. An operation without a reply counts as 2.5 s.
# In each scored run, one region is down or partitioned for 1.5 s.
# The regions are those of lab 05, listed in `REGIONS`, and their round trips of 73 to 344 ms come from the data set `region_round_trips`.
#
# **Not required:** quorums, leaders, clocks, or a reply during a fault.

# %% run
print("REGIONS:", *(f"{n}: {r}" for n, r in REGIONS.items()), sep="\n  ")
scores_to_beat("23.7")

# %% [markdown]
# ### Exercise 23.7: design the store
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

# %% exercise=23.7
# BEGIN SOLUTION
LEASE_MS, RENEW_MS = 700, 200
UNWRITTEN = ((0, ""), None)  # (version, value)


@message
class Query:
    op: tuple
    key: str


@message
class Store:
    op: tuple
    key: str
    entry: tuple


@message
class Response:
    op: tuple
    phase: str
    body: tuple


@message
class Commit:
    key: str
    version: tuple


@message
class RenewLease:
    sent_ms: float


@message
class GrantLease:
    sent_ms: float
    table: tuple
# END SOLUTION


@exercise("23.7")
class GeoNode(Node):
    """Provide linearizable registers from five regions, n1 to n5.

    The operation "write" stores the string `value` under the string `key`,
    and its result is ignored. "read" returns the value of `key`, which is
    None at first.

    - The history is linearizable. A write without a reply may take effect at
      any later time, or never.
    - An operation succeeds unless it overlaps a fault or the second after it.

    A message takes half of `round_trip_ms(one, other)`, plus up to 10%. Clocks
    are seconds apart and drift by up to 100 ppm, but never jump.

    Faults affect one region at a time, for up to 1.5 s, with at least 300 ms
    between them: its node crashes between two handlers and restarts with its
    storage, or it is partitioned from the other nodes, or the messages that it
    sends take up to 1 s longer. Otherwise no message is lost, and none is ever
    duplicated. Messages may be reordered. Client links are reliable.
    """

    # STUB: design the store
    # BEGIN SOLUTION
    # ABD with read leases. A node that holds leases from a majority has
    # every completed write: a grant carries the grantor's table, and a
    # write waits for each lease holder until its lease has expired.
    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.majority = len(self.nodes) // 2 + 1
        self.table = dict(self.storage.get("table", ()))
        self.ops, self.committed, self.held = {}, {}, {}
        self.granted = dict.fromkeys(self.peers, self.now_ms + LEASE_MS)
        self.on_timer("renew")

    def has_lease(self):
        valid = sum(until > self.now_ms for until in self.held.values())
        return 1 + valid >= self.majority

    def merge(self, key, entry):
        if entry[0] > self.table.get(key, UNWRITTEN)[0]:
            self.table[key] = entry
            self.storage.save(table=tuple(self.table.items()))

    def on_timer(self, name):
        if name == "renew":
            self.broadcast(RenewLease(self.now_ms))
            self.set_timer("renew", RENEW_MS)
        elif name in self.ops:
            self.try_to_finish(name)
            if name in self.ops:
                self.transmit(name)

    def on_message(self, source, message):
        match message:
            case Request():
                op = source, message.request_id
                if self.has_lease():
                    self.execute(op, message)
                else:
                    self.begin(op, message, Query(op, message.key))
            case Query(op, key):
                entry = self.table.get(key, UNWRITTEN)
                self.send(source, Response(op, "Query", entry))
            case Store(op, key, entry):
                self.merge(key, entry)
                leases = tuple((holder, until - self.now_ms)
                               for holder, until in self.granted.items())
                self.send(source, Response(op, "Store", leases))
            case Response(op, phase) if op in self.ops:
                if phase == type(self.ops[op][1]).__name__:
                    self.on_response(source, op, message.body)
            case Commit(key, version):
                self.committed[key] = max(
                    version, self.committed.get(key, version))
            case RenewLease(sent_ms):
                self.granted[source] = self.now_ms + LEASE_MS
                table = tuple(self.table.items())
                self.send(source, GrantLease(sent_ms, table))
            case GrantLease(sent_ms, table):
                for key, entry in table:
                    self.merge(key, entry)
                self.held[source] = sent_ms + LEASE_MS - 1  # 1 ms for drift

    def execute(self, op, request):
        """Continue once the local table has every completed write."""
        version, value = self.table.get(request.key, UNWRITTEN)
        if request.f == "write":
            version, value = (version[0] + 1, self.id), request.value
            self.merge(request.key, (version, value))
        elif version == self.committed.get(request.key, UNWRITTEN[0]):
            self.send(op[0], Reply(op[1], value))
            return
        self.begin(op, request, Store(op, request.key, (version, value)))

    def begin(self, op, request, phase):
        self.ops[op] = request, phase, set(), {}
        self.transmit(op)

    def transmit(self, op):
        _, phase, responded, _ = self.ops[op]
        for node in self.nodes:
            if node not in responded:
                self.send(node, phase)
        self.set_timer(op, 400)

    def on_response(self, source, op, body):
        request, phase, responded, expiry = self.ops[op]
        if isinstance(phase, Query):
            self.merge(request.key, body)
        elif len(responded) < self.majority:
            for holder, remaining_ms in body:
                until = self.now_ms + remaining_ms + 1
                expiry[holder] = max(until, expiry.get(holder, until))
        responded.add(source)
        self.try_to_finish(op)

    def awaited(self, responded, expiry):
        return [holder for holder, until in expiry.items()
                if holder not in responded and until > self.now_ms]

    def try_to_finish(self, op):
        request, phase, responded, expiry = self.ops[op]
        if len(responded) < self.majority or self.awaited(responded, expiry):
            return
        del self.ops[op]
        if isinstance(phase, Query):
            self.execute(op, request)
            return
        for node in self.nodes:
            self.send(node, Commit(request.key, phase.entry[0]))
        self.send(op[0], Reply(op[1], phase.entry[1]))
    # END SOLUTION

# %% check=23.7
check("23.7")

# %% hints=23.7
# - Start with the ABD register of lab 05, run by the client's home node. When is the write-back phase of a read unnecessary?
# - Which replicas would a write have to reach for reads to be purely local? What may a replica return while a write is still in progress?
# - A write cannot wait forever for a replica that has crashed. Let a replica read locally only while it holds a lease from a majority, and let a write wait for each lease holder until it responds or its lease expires.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.7")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# Use it to see whether a change has only traded one cost for the other.

# %% chart
score("23.7")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# The next cell runs your class with one process for each node and client.
# Delays differ from the simulator's, so this run has no score.

# %% run
from processes import run_on_processes

work = {"c1@n1": [("write", "price", "9"), ("read", "price")],
        "c2@n3": [("read", "price")] * 2}
history = await run_on_processes(GeoNode, 5, SingleAttemptClient, work,
                                 gap_ms=300)

# %% claim solved
from labkit import Register, check_linearizable
assert [op.outcome for op in history] == ["ok"] * 4
assert check_linearizable(history, Register())

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. Which workload would make local reads a poor choice?
# 2. The clocks are seconds apart. Why can leases still be safe?
#
# <details><summary>Answers</summary>
#
# 1. One with many writes. Each write waits for the farthest region instead of the nearest majority, and reads of that key are not local while it is in progress.
# 2. A lease measures a duration, so it needs only clocks whose drift is bounded and that never jump. Real code uses a monotonic clock for this. The holder counts from when it asked and the grantor from when it granted, so with a small margin the holder's lease ends first.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# Google's Megastore makes the same trade: it is strongly consistent and serves most reads from the local replica, whereas every write crosses datacenters (Baker et al. 2011). A **quorum lease** allows a chosen set of replicas to read locally, and a write must notify them all or wait for the lease to expire.
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# Moraru et al., *Paxos Quorum Leases: Fast Reads Without Sacrificing Writes* (2014). Baker et al., *Megastore: Providing Scalable, Highly Available Storage for Interactive Services* (2011).
#
# </details>
