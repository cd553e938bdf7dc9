# %% part=caching

# %% [markdown]
# # Lab 27b: Caching and leases
# > Every write deletes the cached copy. Is that enough to keep a cache correct?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of labs 04 and 05, but none of their answers; section 6 uses the PACELC chart of lab 07 |
# | You will be able to | find the races in a look-aside cache; protect a database from bursts of misses; make client caches linearizable with leases; choose a TTL or a lease term |
# | Notes | The notes on look-aside caching and read leases state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import history_figure, solution, spacetime, start_cluster
from labkit import hand_in
from given_b_database import *
from given_b_look_aside import *
from given_b_read_leases import *

# %% [markdown]
# ## 1. A look-aside cache
# The ticket shop reads its prices far more often than it changes them, and the reads are overloading its database.
# It adds a cache server, which keeps copies in memory.
# Here, prices are integer values under keys such as `x`, and every key starts at 0.
#
# A **look-aside cache** (or *cache-aside*) never talks to the database. The clients do all the work:
#
# - A **get** asks the cache first. On a *hit*, the cache has the value. On a *miss*, the client reads the database, and *fills* the cache by sending it a *set*.
# - A **put** writes to the database, and then deletes the key from the cache. This is **cache invalidation**. The put completes when both servers have responded.
#
# Each response repeats the id of its request.

# %% run
from support import caching_demos as demos
from support import caching_plots as plots
from support.diagram_notes import fill_and_hit

spacetime(demos.miss_then_hit(), title="A miss, a fill and a hit",
          nodes=("cache", "reader", "db"), notes=fill_and_hit)

# %% [markdown]
# Now a get overlaps with a put.
# The reader misses and reads x = 0 from the database, but its set is slow.
# Meanwhile, a writer completes a put of x = 1.
# No message is lost, and nothing crashes.

# %% predict
predict("27.4", "An hour later, the writer gets x. What is the result?",
        key="get_after_slow_fill", options=["0", "1"])

# %% run
from support.diagram_notes import stale_set

run = demos.slow_fill(NaiveCache)
display(spacetime(demos.messages(run), title="A slow set and a put",
                  nodes=("reader", "cache", "db", "writer"), notes=stale_set))
value = demos.read_an_hour_later(run)
reveal("get_after_slow_fill", str(value))

# %% claim
assert output.index("stores x = 1") < output.index("nothing to delete") < output.index("stores x = 0")

# %% claim
assert value == 0
assert dict(run.observe(DATABASE)["rows"]) == {"x": 1}

# %% [markdown]
# The delete found nothing to remove, and the old value arrived after it.
# This is a **stale set**.
# Every later get is a hit, so nobody consults the database: unless x is written again, the cache is wrong forever.
#
# Next, consider a popular key that has just been deleted.
# A round trip takes 2 ms to the cache and 20 ms to the database.

# %% predict
predict("27.4", "Twenty clients get the key, 1 ms apart. How many of them read "
                "the database?", key="reads_after_delete",
        options=["1", "2", "10", "20"])

# %% run
reads = demos.herd_reads(NaiveCache)
reveal("reads_after_delete", str(reads))

# %% claim
assert reads == 20

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Every get misses until the first set arrives.
# This is a **thundering herd**, or *cache stampede*.
# It can feed itself: the extra load slows the database, which delays the fill and lets more clients miss.
#
# </details>
#
# ## 2. Memcache's leases
# Facebook's memcache solves both problems with one mechanism.
# A miss grants the client a *lease*, which is permission to fill that key.
# The lease is identified by a **lease token**, which the client repeats in its set.
# The cache may ignore a set, and it may answer a get with `CacheWait`; that client retries after `CACHE_WAIT_MS` = 15 ms.
#
# Here are the messages and the naive cache server, whose last four methods you will replace.

# %% run
show_source(CacheGet, CacheHit, CacheMiss, CacheWait, CacheSet, CacheDelete,
            CacheDeleted, NaiveCache)

# %% [markdown]
# ### Exercise 27.4: prevent stale sets and thundering herds
# You get the requirements; the state and the tokens are your design.
# A client can crash while it holds a lease, so leases expire after `FILL_LEASE_MS` = 100 ms.
#
# **A case to think through.** c1 misses and reads 0 from the database. A put of 1 completes. Then c2 misses and reads 1. c1's set arrives first. What should the cache do with each set? What if it restarted just before c2's miss?

# %% claim
assert (CACHE_WAIT_MS, FILL_LEASE_MS) == (15, 100)

# %% exercise=27.4
@exercise("27.4", into=Memcache)                # about 15 lines in all
def init_cache_server(self) -> None:
    """Create the state of an empty cache, at boot and after each restart.

    Each CacheMiss grants a lease on its key. The lease is *active* until its
    set arrives, the key is deleted, the cache restarts, or FILL_LEASE_MS
    have passed. Together, the four methods must guarantee:

    - No stale sets: a hit returns a value whose lease was granted after the
      key's last delete and after the cache's last restart.
    - No thundering herd: a key has at most one active lease.
    - Caching: after a set with an active lease, every get of that key is a
      hit, until the key is deleted or the cache restarts.
    - Progress: a get is told to wait only if a lease on its key was granted
      within the last FILL_LEASE_MS.

    A set can be lost, duplicated, or delayed for any time, even across a
    restart. Several requests can arrive at the same instant, and different
    clients can use the same request id.

    You may use `self.now_ms`, `self.random` and `self.storage`, but no timers.
    """
    # STUB: what must the cache remember besides values?
    # BEGIN SOLUTION
    self.values = {}
    self.leases = {}  # key -> (token, expiry time)
    # END SOLUTION

@exercise("27.4", into=Memcache)
def on_cache_get(self, request: CacheGet) -> CacheHit | CacheMiss | CacheWait:
    """Return the response to a get, with the request's id."""
    # STUB: a hit, a miss, or a wait?
    # BEGIN SOLUTION
    key = request.key
    if key in self.values:
        return CacheHit(request.id, self.values[key])
    if key in self.leases and self.now_ms < self.leases[key][1]:
        return CacheWait(request.id)
    token = self.random.getrandbits(63)  # a counter would repeat after a crash
    self.leases[key] = token, self.now_ms + FILL_LEASE_MS
    return CacheMiss(request.id, token)
    # END SOLUTION

@exercise("27.4", into=Memcache)
def on_cache_set(self, request: CacheSet) -> None:
    """Accept or ignore a set. It gets no response."""
    # STUB: could this value be stale?
    # BEGIN SOLUTION
    lease = self.leases.get(request.key)
    if lease is not None and lease[0] == request.token:
        self.values[request.key] = request.value
        del self.leases[request.key]
    # END SOLUTION

@exercise("27.4", into=Memcache)
def on_cache_delete(self, request: CacheDelete) -> None:
    """Invalidate a key, which may not be cached. The caller responds."""
    # STUB: what is out of date now?
    # BEGIN SOLUTION
    self.values.pop(request.key, None)
    self.leases.pop(request.key, None)
    # END SOLUTION

# %% check=27.4
check("27.4")

# %% hints=27.4
# - A client misses, the key is deleted, and a second client misses. Two sets are now in flight. How can the cache tell them apart, even if it has restarted in between?
# - Remember one lease per key, and make a delete cancel it. A new token must differ from every cancelled one, which neither the time nor a counter in memory guarantees.
# - On a get of an uncached key, tell the client to wait if there is an unexpired lease. Otherwise record a large random token with its expiry time. Accept a set only if it has the recorded token, and change nothing if it does not. A delete removes both the value and the lease.

# %% [markdown]
# A delete cancels the key's token, and a set needs the current token. So a cached value was always read from the database after the last delete, as [the notes on look-aside caching](../notes/27_coordination_and_storage.md#Look-aside-caching) explain.
#
# Here are both experiments with your cache.

# %% run
print("x after an hour:", demos.read_an_hour_later(demos.slow_fill(Memcache)))
print("Database reads for 20 clients:", demos.herd_reads(Memcache))

# %% claim solved
assert output.splitlines() == ["x after an hour: 1", "Database reads for 20 clients: 1"]

# %% [markdown]
# ## 3. Client caches
# A hit still costs a round trip to the cache server.
# A cache in the client's own memory needs no message at all, but now there are many copies, and some may be unreachable.
#
# The simplest design keeps each value for a fixed **time to live (TTL)**, and never tells other clients about a write.
# Below, the TTL is 200 ms. A reader caches x and is cut off from the database, and then a writer changes x.

# %% run
run = demos.isolated_reader("TTL")
stale = {get.id: "stale" for get, _ in demos.stale_reads(run.history)}
history_figure(run, highlight=stale, title="A client cache with a TTL")

# %% claim
assert len(stale) == 1

# %% [markdown]
# The second get starts after the put has completed, and returns the old value, so this history is not linearizable.
# Sending an invalidation would not help, since the reader cannot receive it.
# Waiting for its acknowledgement would be safe, but one crashed client could then block writes forever.
#
# Gray and Cheriton's answer is the **read lease**.
# With a value, the database sends a promise: for a limited time, the **lease term**, it will not change that key without the holder's approval.
# A write waits until each holder has acknowledged an invalidation, or its lease has expired.
# Despite the name, this is a different mechanism from memcache's lease, which never delays a write.

# %% run
from support.diagram_notes import revocation

spacetime(demos.lease_and_write(), title="A write revokes the lease L",
          notes=revocation, to_scale=True)

# %% [markdown]
# The given code stores the data, retries requests, and queues writes.
# The database polls its waiting writes, which explains the gap after the acknowledgement.
# It answers a read at once: with `LeasedValue` if you grant a lease, and otherwise with `DbValue`, which the client uses without caching it.

# %% run
show_source(DbRead, DbValue, DbWrite, DbWritten, LeasedValue, Invalidate,
            InvalidateAck, ReadLeaseDatabase.on_db_read,
            ReadLeaseDatabase.on_timer)

# %% [markdown]
# ### Exercise 27.5: linearizable client caches
# Design both sides of the protocol: four short methods of the database, and four of the client.
# The checks run them together, and look only at results and latencies, so you decide what the `lease` fields contain.
# Get the normal case working first, and then take the faults one at a time.
#
# | name | value | meaning |
# |---|---|---|
# | `self.term_ms` | 200 or 1,000 in the checks | the lease term, which is the same on all nodes |
# | `MAX_CLOCK_RATIO` | 1.1 | no clock runs more than this many times as fast as another |
# | `WRITE_POLL_MS` | 25 | how often the database reconsiders a waiting write |
# | `DATABASE` | `"db"` | the database's node id |
#
# **A case to think through.** The term is 200 ms. A client sends a read at 0 on its own clock, and gets a lease at 150. What is the earliest time on that clock at which the database may consider the lease expired? What if the client acknowledged an invalidation of the key at 100?

# %% claim
assert (ReadLeaseClient.term_ms, LongTermClient.term_ms) == (200, 1_000)
assert (MAX_CLOCK_RATIO, WRITE_POLL_MS, DATABASE) == (1.1, 25, "db")

# %% exercise=27.5
@exercise("27.5", into=ReadLeaseDatabase)       # about 30 lines in all
def init_lease_table(self) -> None:
    """Create the database's lease state, at boot and after each restart.

    Messages can be lost, delayed, reordered and duplicated. Any node can
    restart. Clocks have any offset, drift within MAX_CLOCK_RATIO, and keep
    running during a crash, but never jump. The eight methods guarantee:

    - Safety: gets and puts are linearizable.
    - No starvation: a write waits at a running database for at most 1.5
      terms, however often its key is read.

    With timely messages, once the database has been up for 1.5 terms:

    - Caching: for 0.75 terms from the start of a miss, that client's gets of
      the key are hits, unless it restarts or a write of this key intervenes.
    - Fast writes: a write waits at most 2 * WRITE_POLL_MS if the clients with
      a lease on its key are reachable, even if they have restarted.

    Both sides may use `self.term_ms`, `self.now_ms`, `self.send`,
    `self.random` and `self.storage`, but no timers or new message classes.
    """
    # STUB: what has the database promised, and to whom?
    # BEGIN SOLUTION
    self.holders = {}  # key -> {client: expiry time}
    self.recovered_ms = self.now_ms + self.term_ms
    # END SOLUTION

@exercise("27.5", into=ReadLeaseDatabase)
def grant_read_lease(self, client: str, key: str) -> object:
    """Return a lease (any plain data) for a read, or None to grant none.

    Called for every DbRead that arrives, including duplicates.
    `key in self.waiting_writes` tells you whether a write of it is waiting.
    """
    # STUB: may this client cache the value?
    # BEGIN SOLUTION
    if key in self.waiting_writes:
        return None
    expiry_ms = self.now_ms + self.term_ms
    self.holders.setdefault(key, {})[client] = expiry_ms
    return expiry_ms  # it also identifies the lease, even across restarts
    # END SOLUTION

@exercise("27.5", into=ReadLeaseDatabase)
def ready_to_write(self, key: str) -> bool:
    """Return whether the waiting writes of `key` may be applied now.

    Called when a write arrives, and then every WRITE_POLL_MS until it returns
    True. Send your Invalidate messages from here. The writer may hold a lease
    too: a put does not touch its client's cache.
    """
    # STUB: could any client still serve the old value?
    # BEGIN SOLUTION
    holders = {client: until_ms
               for client, until_ms in self.holders.get(key, {}).items()
               if self.now_ms < until_ms}
    for client, lease in holders.items():
        self.send(client, Invalidate(key, lease))
    return not holders and self.now_ms >= self.recovered_ms
    # END SOLUTION

@exercise("27.5", into=ReadLeaseDatabase)
def on_invalidate_ack(self, client: str, ack: InvalidateAck) -> None:
    """Handle an InvalidateAck that your `on_invalidate` sent."""
    # STUB: which lease has ended?
    # BEGIN SOLUTION
    if self.holders.get(ack.key, {}).get(client) == ack.lease:
        del self.holders[ack.key][client]
    # END SOLUTION

@exercise("27.5", into=ReadLeaseClient)
def init_client_cache(self) -> None:
    """Create the client's cache, at boot and after each restart."""
    # STUB: what must the client remember?
    # BEGIN SOLUTION
    self.entries = {}  # key -> (value, expiry time)
    self.invalidated_ms = {}
    # END SOLUTION

@exercise("27.5", into=ReadLeaseClient)
def cached_value(self, key: str) -> int | None:
    """Return the result of a get (a hit), or None to read the database."""
    # STUB: is the lease still valid?
    # BEGIN SOLUTION
    if key in self.entries and self.now_ms < self.entries[key][1]:
        return self.entries[key][0]
    return None
    # END SOLUTION

@exercise("27.5", into=ReadLeaseClient)
def on_leased_value(self, key: str, reply: LeasedValue, sent_ms: float) -> None:
    """Handle a value with a lease. The caller then completes the get with it.

    Called only for the first reply to the client's latest DbRead, which it
    sent at `sent_ms` on its own clock.
    """
    # STUB: may the value be cached, and until when?
    # BEGIN SOLUTION
    if key not in self.invalidated_ms or self.invalidated_ms[key] < sent_ms:
        safe_ms = self.term_ms / MAX_CLOCK_RATIO
        self.entries[key] = reply.value, sent_ms + safe_ms
    # END SOLUTION

@exercise("27.5", into=ReadLeaseClient)
def on_invalidate(self, request: Invalidate) -> None:
    """Handle an Invalidate. Send any InvalidateAck to DATABASE yourself."""
    # STUB: what does an acknowledgement promise?
    # BEGIN SOLUTION
    self.entries.pop(request.key, None)
    self.invalidated_ms[request.key] = self.now_ms
    self.send(DATABASE, InvalidateAck(request.key, request.lease))
    # END SOLUTION

# %% check=27.5
check("27.5")

# %% hints=27.5
# - Whenever a client considers its lease valid, the database must do so too. How could a slow reply, a reply that an invalidation overtakes, an old acknowledgement or a restart break this invariant?
# - Each side assumes the worst. The client counts from the earliest moment at which the lease could have been granted, on a clock that may be slow. Its acknowledgement also covers replies that are still in flight, but no later lease. A restarted database may have granted a lease just before it crashed.
# - The database records an expiry time per key and client, which can also identify the lease. It grants no lease while a write waits, accepts only an acknowledgement of the recorded lease, and applies no write for one term after it starts. The client counts from when it sent the read, and divides the term by the clock ratio. On any invalidation it drops the key, notes the time and acknowledges. It does not cache the reply to a read that was sent up to that time.

# %% [markdown]
# A client must stop using its copy before the database stops waiting for it.
# It therefore counts from when it *sent* the read, and only for the term divided by `MAX_CLOCK_RATIO`.
# A restarted database that has forgotten its leases waits for a whole term before it writes.
# [The notes on read leases](../notes/27_coordination_and_storage.md#Read-leases) add the rules for invalidations, and the proof.
#
# Here is the same partition with your leases.

# %% run
run = demos.isolated_reader("read leases")
history_figure(run, to_scale=True, title="A client cache with a read lease")

# %% claim solved
assert demos.last_result(run) == 1
assert 175 < demos.latencies(run, "put")[0] < 250
assert demos.latencies(run, "get")[1] > 50

# %% [markdown]
# The put waits for the lease to expire.
# By then the reader has stopped using its copy, so its get waits for the partition to heal, and returns the new value.
#
# The next check runs both of your designs with random partitions, restarts, clock drift and unreliable links.

# %% check=27.C
check("27.C")

# %% [markdown]
# ## 4. Break it
# We repeat that partition three times, each time with a different fault in the reader's clock.

# %% predict
predict("27.5", "Which clock makes the reader return a stale value?",
        key="unsafe_reader_clock",
        options={"offset": "one that is an hour ahead",
                 "fast": "one that runs four times too fast",
                 "slow": "one that runs four times too slowly",
                 "other": "none, or more than one"})

# %% run
clocks = {"offset": {"skew_ms": 3_600_000}, "fast": {"drift_ppm": 3_000_000},
          "slow": {"drift_ppm": -750_000}}
unsafe = []
for name, clock in clocks.items():
    run = demos.isolated_reader("read leases", **clock)
    print(f"{name}: after the put of 1, the get returns {demos.last_result(run)}")
    if demos.stale_reads(run.history):
        unsafe.append(name)
display(reveal("unsafe_reader_clock",
               unsafe[0] if len(unsafe) == 1 else "other"))

# %% claim solved
assert unsafe == ["slow"]

# %% [markdown]
# A constant offset cancels out, because each node measures a duration on its own clock.
# A fast client gives up its lease early, which only costs hits.
# A slow client still trusts a lease that has expired at the database.
# The *safety* of read leases therefore depends on bounded clock drift.
#
# It also depends on clocks that never jump.
# `self.now_ms` is a wall clock (lab 02a), which NTP or an operator can set back.
# In the next run nothing drifts, but the reader's clock is set back by 150 ms just before its second get.

# %% run
run = demos.isolated_reader("read leases", set_back_ms=150)
print(f"After the put of 1, the get returns {demos.last_result(run)}.")

# %% claim solved
assert demos.last_result(run) == 0
assert len(demos.stale_reads(run.history)) == 1

# %% [markdown]
# The expired lease looks valid again, and the get is stale. Setting the database's clock *forward* is just as unsafe.
# Real code must time its leases with a **monotonic clock**, which cannot be set, and must choose one that keeps counting while the machine is suspended.

# %% claim solved
jumped = demos.start(demos.DESIGNS["read leases"], ["reader", "writer"])
jumped.run(400).invoke("reader", "get", "x")
jumped.run(425).set_clock(DATABASE, skew_ms=1_000)
jumped.invoke("writer", "put", "x", 1)
jumped.run(460).invoke("reader", "get", "x")
assert demos.stale_reads(jumped.run(500).history)

# %% [markdown]
# ## 5. On real processes
# The database and two clients are now real processes.
# In this tour, you compare two puts: one while the lease holder is running, and one while it is frozen with SIGSTOP.

# %% cluster recorded=read_lease_tour
from support.tours import read_leases
tour = await read_leases.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# A put needs an acknowledgement from each lease holder, or must wait for the rest of the term.
# The pause is safe, because the reader's clock keeps running while its process is stopped.
#
# ## 6. Choosing a term
# A few keys usually receive most of the requests.
# In a **Zipf distribution** with exponent 1, the k-th most popular key is requested in proportion to 1/k.
# We draw from 10 keys in this way, for four readers with 20 gets per second each and a writer with 5 puts per second.
# A round trip to the database takes 20 ms.
#
# The **hit rate** is the share of gets that the cache answers, and *staleness* is how long a returned value had already been overwritten.
# The first three panels have no faults. The fourth repeats the partition of section 3.

# %% chart
rows = demos.term_sweep()
plots.term_trade_off(rows)

# %% claim solved
ttl, leases = rows[:5], rows[5:]
for series in (ttl, leases):
    assert [row["hit_rate"] for row in series] == sorted(row["hit_rate"] for row in series)
assert all(a["hit_rate"] >= b["hit_rate"] for a, b in zip(ttl, leases, strict=True))
assert all(row["staleness_ms"] < row["term_ms"] for row in ttl)
assert ttl[-1]["staleness_ms"] > 1_200
assert all(row["write_ms"] == row["blocked_write_ms"] == 20 for row in ttl)
assert all(row["staleness_ms"] == 0 and 20 < row["write_ms"] <= 45 for row in leases)
assert all(abs(row["blocked_write_ms"] - row["term_ms"]) <= 25 for row in leases)

# %% [markdown]
# A longer term raises the hit rate of both designs, with diminishing returns.
# With a TTL, readers pay for it: staleness grows with the TTL, and writes never wait.
# With leases, writers pay: a write normally waits for one round of invalidations, but for about a whole term if a holder is unreachable.
# Leases also have fewer hits, because invalidations remove the copies that a TTL would keep serving.
#
# Finally, we measure lab 07's PACELC trade-off for all the designs, with the same workload and a term of one second.
# The partition cuts two of the four readers off from all servers for one second. The writer stays connected.
# Availability is the share of that second's reads or writes that succeed within 50 ms, over eight runs.

# %% chart
points = demos.pacelc_points()
plots.pacelc(points)

# %% claim solved
none, aside, ttl, leases = points
assert aside["read_ms"] < ttl["read_ms"] < leases["read_ms"] < none["read_ms"]
assert leases["write_ms"] > 1.5 * ttl["write_ms"]
assert none["read_availability"] == aside["read_availability"] == 0.5
assert 0.6 < leases["read_availability"] < 0.75
assert abs(ttl["read_availability"] - leases["read_availability"]) < 0.05
assert leases["write_availability"] < 0.6 < ttl["write_availability"] == 1
assert [point["store"] for point in points if point["stale_reads"]] == ["TTL"]
# A reader with an expired lease sees the new value, while the delete is in flight.
run = demos.start(demos.look_aside(Memcache), ["slow", "other", "writer"])
read = run.hold(lambda source, _, sent: source == "slow" and isinstance(sent, DbRead))
run.hold(lambda _, __, sent: isinstance(sent, CacheDelete))
run.invoke("slow", "get", "x")
run.at(110, run.invoke, "other", "get", "x").at(200, run.invoke, "writer", "put", "x", 1)
run.at(230, read.release).at(300, run.invoke, "other", "get", "x").run(400)
first, _, _, last = run.history
assert (first.result, last.result) == (1, 0)
assert first.returned < last.invoked

# %% [markdown]
# - The **TTL** gives up consistency for availability and latency (PA/EL). Every write succeeds, although an isolated client can read only what it has cached.
# - **Read leases** keep consistency in both cases (PC/EC). Isolated clients serve hits until their leases expire, so reads are about as available as with a TTL. Writes of those keys must wait meanwhile, so many time out, even though the writer is connected.
# - The **look-aside cache** has the fastest reads here, because it is only a 2 ms round trip away, its values never expire, and one client's fill serves everyone. It does nothing for a client that is cut off. A get sees every completed put, but gets that overlap a put can see the new value and then the old one, so it is not linearizable.
#
# ## 7. Summary
# A cache is a replica, and an invalidation can race with a fill.
# Memcache's lease tokens detect that race, and let one client fill a key for all the others.
# Read leases make local reads linearizable, at the price of slower writes and the assumption that clocks drift little and never jump.
#
# ### Questions
# 1. Why does a look-aside writer delete the key instead of setting the new value? Why not delete it before writing to the database?
# 2. A look-aside writer crashes between its write and its delete. Do lease tokens help?
# 3. Both kinds of lease expire. Which guarantees of exercise 27.4 depend on the clock?
# 4. A key is written more often than any client reads it. Which lease term is best?
# 5. An operator restarts the database to shorten the term from 60 s to 10 s. What can go wrong?
#
# <details><summary>Answers</summary>
#
# 1. The sets of two writers can reach the cache in a different order than their writes reached the database, whereas deletes are idempotent and commute. If the delete came first, a reader could get a valid lease and fill in the old value before the write.
# 2. No. The cache never hears of the write, and keeps the old value. A TTL limits the damage, and deriving the deletes from the database's commit log removes the cause.
# 3. Only those about load and waiting. A fast clock sends more clients to the database, and a slow one makes them wait longer for a crashed client. Rejecting a stale set takes only a comparison of tokens.
# 4. Zero, which means no lease. Most copies would be invalidated before their first hit, so leases would only delay the writes.
# 5. A database that waits for one term after a restart now resumes writes after 10 s, while old leases last for up to 60 s. It must persist the longest term that it has granted, or the leases themselves.
#
# </details>

# %% [markdown]
# ### In production
# - Memcache uses 64-bit tokens, and by default issues one per key every 10 seconds. For keys prone to thundering herds, leases cut the peak database load from 17,000 to 1,300 queries per second (Nishtala et al. 2013, section 3.2.1).
# - Facebook has many copies of a key, and a daemon called *mcsqueal* invalidates them asynchronously from the commit log (section 4.1). Unlike our single cache server, that system allows stale reads.
# - Chubby blocks a write while it invalidates its clients' caches. Meanwhile it answers reads of that file, but does not let clients cache them (Burrows 2006).
# - Real caches have limited memory, and evict entries, often the least recently used. Ours never do.
#
# ### Going further
# - 15 min: plot `demos.term_sweep([1_000, 2_000, 4_000])`. What limits the hit rate of read leases?
# - An evening: replace the lease on each key with one lease per client, renewed by heartbeats. What must a client do before it may renew after a partition?
#
# ### Reading
# - Gray and Cheriton, *Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache Consistency* (1989).
# - Nishtala et al., *Scaling Memcache at Facebook* (2013).
# - Burrows, *The Chubby Lock Service for Loosely-Coupled Distributed Systems* (2006).
