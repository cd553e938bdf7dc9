# %% part=file_system

# %% [markdown]
# # Lab 27c: A distributed file system
# > A file has three replicas. What does a reader need them to agree on?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of labs 04 and 05, but none of their answers; slicing Python `bytes` |
# | You will be able to | detect stale replicas with chunk versions; implement record append and its reader; state the consistency model of GFS; plan re-replication across racks |
# | Notes | The notes on the Google File System state the rules and explain why they work. Try each exercise first. |

# %% setup
import zlib

from labkit import KeyValue, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import solution, spacetime, start_cluster
from labkit import hand_in
from given_c_api import *
from given_c_chunkserver import *
from given_c_client import *
from given_c_master import *

# %% [markdown]
# ## 1. One master, many chunkservers
# The ticket shop's web servers all log their sales to one file, which is too large for one disk.
# They are the clients of a distributed file system, modelled on the **Google File System** (GFS).
#
# - A file is a sequence of **chunks**, each identified by a *handle* such as `"sales#0"`.
# - **Chunkservers** store the replicas of each chunk, and list them in their heartbeats.
# - A single *master* keeps the *namespace*, which maps files to chunks, and tells clients where the replicas are. File data never passes through it.
# - Before a chunk is written, the master grants one replica a *lease*, the right to act as the chunk's *primary* for a limited time. The other live replicas are its *secondaries*. A client reads from the nearest replica that the master lists.
#
# | constant | here | in GFS |
# |---|---|---|
# | `CHUNK_SIZE` | 64 bytes | 64 MB |
# | `REPLICATION_GOAL` | 3 replicas | 3 by default |
# | `CHUNK_LEASE_MS` | 400 ms | 60 s, extensible |
#
# Our chunkservers send a heartbeat every 100 ms, and count as failed after 300 ms of silence.
# Clients retry after 100 ms.
# Messages can be lost, delayed, reordered and duplicated, and clocks are synchronized.
# In the diagram, cs1 already holds the lease.

# %% run
from support import file_system_demos as demos
from support.diagram_notes import record_append
from support.file_system_plots import replica_figure

spacetime(demos.normal_append(), title="Client c1 appends a record",
          notes=record_append)

# %% claim
assert (CHUNK_SIZE, REPLICATION_GOAL, CHUNK_LEASE_MS) == (64, 3, 400)
assert (CHUNK_REPORT_MS, CHUNKSERVER_TIMEOUT_MS, GFS_RETRY_MS) == (100, 300, 100)

# %% [markdown]
# Our first system does only what is described above.
# A client appends record A, and cs3 crashes.
# Records B and C are appended under a new lease.
# Then cs3 restarts with its disk intact, and client c3, which is nearest to it, reads the file.

# %% predict
predict("27.6", "Which records does c3 read?", key="read_after_outage",
        options={"ABC": "A, B and C", "A": "only A", "none": "none"})

# %% run
run = demos.outage(VersionlessMaster)
server, records = demos.last_read(run)
display(replica_figure(demos.disks(run), "The replicas after the outage"))
reveal("read_after_outage", records or "none", f"c3 read from {server}.")

# %% claim
assert (server, records) == ("cs3", "A")
assert all(operation.outcome == "ok" for operation in run.history)

# %% [markdown]
# Two acknowledged records are missing, and the reader gets no error.
# cs3 has a **stale replica**, but its heartbeat looks like the others'.
#
# ## 2. Chunk versions
# The master does not see writes, but it does know who took part in each lease.
# It therefore gives each lease a new **chunk version**, which the participating replicas record on disk before any write.
# Heartbeats report these versions, and the master ignores replicas that are not *current*.
#
# Changing the version is itself a distributed operation, and can fail halfway.
# Here is the chunkserver's side.

# %% run
show_source(ChunkReplica, SetVersion, VersionRecorded,
            Chunkserver.on_set_version)

# %% [markdown]
# ### Exercise 27.6: detect stale replicas
# You decide how to number the versions, and what to persist when.
# The given code handles timeouts and waits for old leases to expire, so you need no timers and no clock.
#
# **A case to think through.** All three replicas have version 1. The master sends version 2, and crashes when only cs3 has recorded it. Which replicas are current? After its restart, it tries again without cs3. What goes wrong if it sends version 2 again?

# %% exercise=27.6
@exercise("27.6", into=GfsMaster)               # about 6 lines
def prepare_lease(self, handle: str, servers: tuple[str, ...]) -> None:
    """Start an attempt to give a chunk a new version and a lease.

    `servers` are one or more chunkservers with current replicas; contact no
    others. If the attempt stalls, this is called again, possibly with other
    servers, which abandons the earlier attempt. Chunks are independent, and
    all replicas start at version 0. A server can get a copy of a current
    replica, with its version, and take part again. Your methods guarantee:

    - Safe leases: `self.grant_lease(handle, version, servers)` is called at
      most once per attempt, never for an abandoned one, and only when all of
      its servers have that version. Each lease raises the chunk's version.
    - Progress: the latest attempt gets its lease, unless one of its messages
      is lost or the master crashes.
    - Detection: a replica that was left out of a granted lease is not
      current, whichever of your messages it has received or receives later.
    - No false alarms: a replica stays current until an attempt that leaves it
      out has been acknowledged by all of that attempt's servers.
    - All of this holds if the master crashes, even in the middle of a method.

    `self.volatile` and `self.durable` are dicts for your use, empty at first.
    A crash empties the first, and resets the second to its contents at the
    last `self.persist()`, which accepts numbers, strings and tuples of them.
    """
    # STUB: which version number is safe to use?
    # BEGIN SOLUTION
    version = self.durable.get(("issued", handle), 0) + 1
    self.durable["issued", handle] = version
    self.persist()
    self.volatile[handle] = (version, servers, set(servers))
    for server in servers:
        self.send(server, SetVersion(handle, version))
    # END SOLUTION

@exercise("27.6", into=GfsMaster)               # about 10 lines
def on_version_recorded(self, server: str, reply: VersionRecorded) -> None:
    """Handle a chunkserver's reply, which may be late or a duplicate."""
    # STUB: when do the other replicas become stale?
    # BEGIN SOLUTION
    if reply.handle not in self.volatile:
        return
    version, servers, waiting = self.volatile[reply.handle]
    if reply.version == version:
        waiting.discard(server)
    if not waiting:
        del self.volatile[reply.handle]
        self.durable["granted", reply.handle] = version
        self.persist()
        self.grant_lease(reply.handle, version, servers)
    # END SOLUTION

@exercise("27.6", into=GfsMaster)               # about 1 line
def is_current(self, handle: str, version: int) -> bool:
    """Return whether a replica that has `version` on its disk is current."""
    # STUB: which versions can a current replica have?
    # BEGIN SOLUTION
    return version >= self.durable.get(("granted", handle), 0)
    # END SOLUTION

# %% check=27.6
check("27.6")

# %% hints=27.6
# - cs3 records version 2, but its reply is lost, and the master tries again without it. Which version can that lease have? And which replicas are current if no `SetVersion` arrives at all?
# - One number per chunk is not enough. The highest version that you have ever sent and the version of the latest lease are different facts, and both must survive a crash.
# - For each attempt, take a number that you have never sent, and persist it before sending. Collect the servers that acknowledge exactly this number. When all have, end the attempt, persist the number as the granted version, and then grant the lease. A replica is current if it has at least the granted version.

# %% [markdown]
# The master never uses a version for two attempts, so it persists each number before sending it.
# It separately persists the version of the last lease that it granted. A replica is current if it has at least that version.
#
# Here is the same outage with your master.

# %% run
run = demos.outage(GfsMaster)
server, records = demos.last_read(run)
print(f"c3 read {records} from {server}.")
replica_figure(demos.disks(run), "The same outage with chunk versions")

# %% claim solved
assert records == "ABC"
assert server != "cs3"
assert demos.disks(run)["cs3"].version < demos.disks(run)["cs1"].version

# %% [markdown]
# cs3 still lacks B and C, but its version now shows that it is stale, so the master sends c3 elsewhere.
#
# ## 3. Record append
# If clients chose the offsets of their writes, they would need a lock to avoid overwriting each other.
# In a **record append**, the client supplies only the data, and the primary chooses the offset.
# A record never spans two chunks: if it does not fit, the rest of the chunk becomes *padding*, and the client moves on to the next chunk.
#
# So far, a simplified primary has assumed that nothing goes wrong.
# You now write the real one; the secondary's side is given.

# %% run
show_source(ChunkLease, RecordAppend, AppendResult, WriteChunk, ChunkWritten,
            Chunkserver.on_write_chunk, Chunkserver.write)

# %% [markdown]
# ### Exercise 27.7: append at the primary
# You need no timers and no retransmissions: a client that gets no reply retries.
#
# **A case to think through.** A chunk has 40 of its 64 bytes filled. Three records of 10 bytes arrive before any secondary has replied. Where does each go? One secondary then acknowledges the first record twice. Which clients can you answer?

# %% exercise=27.7
@exercise("27.7", into=Chunkserver)             # about 20 lines
def on_record_append(self, client: str, request: RecordAppend) -> None:
    """Append a record to a chunk, and answer the client with an AppendResult.

    - Authority: a request that arrives without a valid lease gets "not
      primary" and changes no replica. A lease is valid while `self.now_ms`
      is below its `expires_ms` and its version is that of the local replica.
    - Durability: from the moment you reply "ok", the record is at the reply's
      offset on this server and on all of the lease's secondaries (there may
      be none). It is never overwritten, even if this server crashes in the
      middle of a method and then receives the same lease again.
    - Space: records take consecutive ranges, in order of arrival. One that
      would end beyond CHUNK_SIZE gets "full", and all replicas are padded to
      CHUNK_SIZE with zero bytes.
    - Progress: a request is answered unless one of its own messages is lost,
      its lease ends or this server crashes. Many can be in flight at once.

    You may treat a duplicate or a retry as a new request. Between two leases,
    another primary may extend the local replica, or the master may have it
    replaced with another server's shorter copy.

    `self.leases` maps handles to the last ChunkLease received, and
    `self.replicas` maps them to ChunkReplica objects; use `self.write` to
    change one. `self.volatile` is a dict for your use. A crash empties
    `self.leases` and `self.volatile`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: where does the record go, and when is it safe to say so?
    # BEGIN SOLUTION
    handle, lease = request.handle, self.leases.get(request.handle)
    if (lease is None or self.now_ms >= lease.expires_ms
            or lease.version != self.replicas[handle].version):
        self.send(client, AppendResult(request.request_id, "not primary"))
        return
    offset = len(self.replicas[handle].data)
    fits = offset + len(request.data) <= CHUNK_SIZE
    data = request.data if fits else bytes(CHUNK_SIZE - offset)
    self.write(handle, offset, data)
    for server in lease.secondaries:
        self.send(server, WriteChunk(handle, lease.version, offset, data))
    result = AppendResult(request.request_id, "ok", offset)
    if not fits:
        self.send(client, AppendResult(request.request_id, "full"))
    elif lease.secondaries:
        key = (handle, lease.version, offset)
        self.volatile[key] = (client, result, set(lease.secondaries))
    else:
        self.send(client, result)
    # END SOLUTION

@exercise("27.7", into=Chunkserver)             # about 7 lines
def on_chunk_written(self, secondary: str, reply: ChunkWritten) -> None:
    """Handle a secondary's reply, which may be late or a duplicate."""
    # STUB: which append does this reply belong to?
    # BEGIN SOLUTION
    key = (reply.handle, reply.version, reply.offset)
    if key in self.volatile:
        client, result, waiting = self.volatile[key]
        waiting.discard(secondary)
        if not waiting:
            del self.volatile[key]
            self.send(client, result)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 27.7</summary>
#
# - The reply "full" need not wait for the secondaries.
# - If the local replica was already full, you need not contact the secondaries.
#
# </details>

# %% check=27.7
check("27.7")

# %% hints=27.7
# - A second request arrives while the first still waits for a secondary, or just after a crash. How do you know which offsets are taken?
# - Writing to your own replica before you send anything reserves the range durably. Appends then never overlap, so each can succeed or fail on its own. The handle, version and offset together identify one.
# - Validate the lease. Write the record, or the padding, at the end of the local replica, and then send the same write to the secondaries. Reply "full" at once. For a record, remember the client, its reply and the set of secondaries that have yet to answer, and reply when that set is empty, which it may be from the start.

# %% [markdown]
# The primary reserves a range by writing to its own replica first, and replies "ok" only when every secondary has acknowledged that write.
#
# Now an append fails.
# After A, client c1 appends B, but the write to cs3 is lost.
# Client c2 appends C, and then c1 times out and retries B successfully.

# %% predict
predict("27.7", "What does cs3 hold in the end?", key="replica_after_retry",
        options={"ABC": "A B C", "ACB": "A C B", "ABCB": "A B C B",
                 "A-CB": "A zeros C B"})

# %% run
from labkit import your_code

disks = demos.disks(demos.failed_append())
held = {server: demos.letters(one.data) for server, one in disks.items()}
display(replica_figure(disks, "The replicas after a failed append and its retry"))
with your_code():
    display(reveal("replica_after_retry", held.get("cs3", "")))

# %% claim solved
assert held == {"cs1": "ABCB", "cs2": "ABCB", "cs3": "A-CB"}
assert len({one.version for one in disks.values()}) == 1

# %% [markdown]
# With a primary that treats a retry as a new request, as in GFS, two replicas have B twice and the third has a hole.
# All three are current, and nothing will repair the difference.
# GFS promises only that an acknowledged record is written **at least once**, in one piece, at the same offset on every replica.
# GFS calls such a region *defined*, and the region of a failed append *inconsistent*.
# [The notes on the Google File System](../notes/27_coordination_and_storage.md#The-Google-File-System) show why an acknowledged record survives every change of primary.
#
# ## 4. Reading records
# The reader has to cope with duplicates, holes and padding, and also with *fragments*.
# If cs3 had become the primary right after missing B, its next record would have overwritten B on the others, perhaps only in part.
#
# The client library therefore gives each record a *checksum* and a unique id, which stays the same in a retry.
# The header has `RECORD_HEADER_SIZE` = 8 bytes, and starts with `RECORD_MAGIC` = `b"\xfe"`.

# %% run
print(encode_record(1, b"A").hex(" "))
show_source(encode_record)

# %% claim
assert len(encode_record(1, b"")) == RECORD_HEADER_SIZE == 8
assert output.startswith("fe ")

# %% [markdown]
# ### Exercise 27.8: read each record once
# **A case to think through.** A fragment's header announces 20 bytes of payload, but an intact record starts 3 bytes after that header. What happens if you trust the length? What if you note the fragment's id as seen?

# %% exercise=27.8
@exercise("27.8")                               # about 14 lines
def read_records(chunks: tuple[bytes, ...]) -> list[bytes]:
    """Return the payloads of a file, given one replica of each of its chunks.

    A record is intact if its bytes are exactly as `encode_record` made them.

    - Return one payload for each id that has an intact record, in the order
      of their first intact copies, and nothing else.
    - Any amount of zeros, fragments and damaged records can come before,
      between and after the intact records. Chunks can have any length.
    - A payload can be any bytes, even an encoded record, which then does not
      count as a record of the file. Assume that such a payload occurs only
      in intact records, and that damage never produces an intact record.

    `int.from_bytes(data, "big")` decodes a number.
    """
    # STUB: how do you find the next record after damage?
    # BEGIN SOLUTION
    payloads = {}
    for chunk in chunks:
        at = 0
        while at + RECORD_HEADER_SIZE <= len(chunk):
            record_id = int.from_bytes(chunk[at + 5:at + 7], "big")
            end = at + RECORD_HEADER_SIZE + chunk[at + 7]
            payload = chunk[at + RECORD_HEADER_SIZE:end]
            if chunk[at:end] == encode_record(record_id, payload):
                payloads.setdefault(record_id, payload)
                at = end
            else:
                at += 1
    return list(payloads.values())
    # END SOLUTION

# %% check=27.8
check("27.8")

# %% hints=27.8
# - A header announces 10 bytes of payload, but the checksum does not match. Where could the next intact record start?
# - You can trust neither the length nor the id until the checksum matches. After damage, a record could start at any byte.
# - At each position with room for a header, extract the id and the payload, encode them again, and compare. On a match, keep the payload if its id is new in this file, and jump past the record. Otherwise, advance by one byte.

# %% [markdown]
# A reader trusts no header until its checksum matches. After damage, it looks for a record at every following byte.
#
# We repeat the failed append.
# After all three appends have been acknowledged, c1 reads from cs1 and c3 reads from cs3, both with your reader.
# The checker compares the history with a single file that supports `append` and `get`.

# %% predict
predict("27.8", "Is this history linearizable?", key="gfs_linearizable",
        options={"ok": "yes", "violation": "no"})

# %% run
run = demos.failed_append(read_records)
judgement = check_linearizable(run.history, KeyValue())
reads = [one.result for one in run.history if one.f == "get"]
display(history_figure(run, judgement, title="Two reads of the same file"))
with your_code():
    display(reveal("gfs_linearizable", judgement.verdict,
                   f"The reads returned {reads}."))

# %% claim solved
assert reads == ["ABC", "ACB"]
assert judgement.verdict == "violation"

# %% [markdown]
# Both readers get every record once, but with the replicas of section 3, they disagree on the order of B and C.
# Either order alone would be legal, because the two appends overlap, but no single file has both.
# GFS gives up linearizability, and in return a failed append needs no rollback and blocks no other append.
#
# That suits MapReduce (lab 15d), which keeps its input and output in such a file system: a word count does not depend on the order of the records.
# It would not suit the log of a replicated state machine.
#
# ## 5. Re-replication
# Every failed chunkserver and every stale replica leaves chunks below their replication goal.
# In **re-replication**, the master has such a chunk *cloned* from one chunkserver to another.
# Clones compete with clients for disks and bandwidth, so the master plans only a few per round.
#
# The machines of a *rack* share a switch and a power circuit, and can fail together.
# **Rack-aware placement** therefore spreads a chunk's replicas over several racks.
#
# The given code carries out your plan.
# It first moves the chunk to a new version that has no primary, so that the copy cannot miss a write.

# %% run
show_source(Clone)

# %% [markdown]
# ### Exercise 27.9: plan a round of clones
# **A case to think through.** Chunk P is only on cs1, and chunk Q is on cs1 and cs2. The goal is three replicas, and there are four servers, each in its own rack. Which chunk is cloned if the limit is 1? Which sources and targets let both be cloned if it is 2?

# %% exercise=27.9
@exercise("27.9", into=CloningMaster)           # about 17 lines
def plan_clones(self, replicas: dict[str, tuple[str, ...]],
                racks: dict[str, str], goal: int, limit: int) -> list[Clone]:
    """Return the clones for one round, in any order.

    `replicas` maps each handle to the servers with a current replica, which
    may have failed. `racks` maps each live server, and no other, to its rack.
    Only replicas on live servers count below. Rounds are independent.

    - Usefulness: a clone copies a chunk with fewer than `goal` replicas from
      a live server that has it to a live server that does not.
    - Placement: a target shares a rack with a replica of the chunk only if
      every rack in `racks` has one, even if the chunk must therefore wait.
    - Throttling: there are at most `limit` clones. Each chunk is part of at
      most one, and so is each server, whether as source or as target.
    - Priority: a chunk is left out only if these rules would allow no clone
      for it even after removing the clones of all chunks that have more
      replicas than it has.
    """
    # STUB: which chunk is closest to being lost?
    # BEGIN SOLUTION
    live = {handle: [server for server in servers if server in racks]
            for handle, servers in replicas.items()}
    plan, busy = [], set()
    for handle in sorted(live, key=lambda handle: len(live[handle])):
        holders = live[handle]
        if len(holders) >= goal or len(plan) >= limit:
            break
        used = {racks[server] for server in holders}
        others = [server for server in racks if server not in holders]
        spread = [server for server in others if racks[server] not in used]
        sources = [server for server in holders if server not in busy]
        targets = [server for server in spread or others if server not in busy]
        if sources and targets:
            source, target = sources[0], self.random.choice(targets)
            plan.append(Clone(handle, source, target))
            busy.update((source, target))
    return plan
    # END SOLUTION

# %% check=27.9
check("27.9")

# %% hints=27.9
# - Two chunks need the same server, and one of them is down to its last replica. Which should choose first? What can you do for a chunk with no live replica?
# - A greedy plan is enough, if chunks with fewer live replicas choose first. Decide which racks are allowed before you look at which servers are busy.
# - Drop the failed servers, and sort the chunks by their number of replicas. For each chunk below the goal, list the servers in racks without a replica or, if there are none, all servers without one. Pick an idle source and an idle target, and mark both busy. If either is missing, continue with the next chunk. Stop at the limit.

# %% [markdown]
# A greedy plan meets these rules: the chunks with the fewest live replicas choose their servers first.
#
# How high should the limit be?
# We place 480 chunks on 24 chunkservers in four racks, fail two servers in different racks, and run your planner until every chunk has recovered.
# Each clone occupies two of the 22 remaining servers.

# %% chart
from labkit.figures import sweep

times = demos.recovery_times()
sweep(times, "limit (clones per round)", "rounds", by="until every chunk has",
      title="Recovery time after two chunkservers fail")

# %% claim solved
two, three = ([row["rounds"] for row in times[start::2]] for start in (0, 1))
assert three[0] == 98
assert three[-1] < 20
assert two[0] == 4

# %% [markdown]
# One clone at a time leaves 20 servers undisturbed, but full recovery takes one round for each lost replica: 98 with this placement.
# Eleven at a time take fewer than 20 rounds, and can occupy every server.
# Priorities make a low limit affordable, because few chunks lose two replicas. Here there are four, and even with a limit of one, they have a second replica after four rounds.
#
# ## 6. The whole file system
# This check combines your four answers on a lossy network.
# It restarts a chunkserver and the master while clients append, and then fails another chunkserver for good.
# Each read must return every record that was acknowledged before it began, exactly once, and each chunk must return to three replicas.

# %% check=27.F
check("27.F")

# %% [markdown]
# ## 7. On real processes
# The master, four chunkservers and a client now run as real processes.
# In this tour, you kill a chunk's primary, and watch the master restore the third replica.

# %% cluster recorded=chunk_failure_tour
from support.tours import chunk_failure
tour = await chunk_failure.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# A chunkserver's card shows the file's first chunk on its disk, and assumes one letter per record. A retried append can leave a duplicate, or a hole, which is shown as `-`.
#
# ## 8. Break it
# Our client asks the master before every operation, which would overload the master of a large cluster.
# `StickyClient` behaves like a client that caches locations: it keeps reading from the first replica that it chose.
# We repeat the outage of section 1 with your master; c3 has also read the file once before the outage.

# %% run
class StickyClient(GfsClient):
    cached = None

    def choose_replica(self, servers):
        self.cached = self.cached or GfsClient.choose_replica(self, servers)
        return self.cached

for client in (GfsClient, StickyClient):
    server, records = demos.last_read(demos.outage(GfsMaster, client))
    print(f"{client.__name__} read {records} from {server}.")

# %% claim solved
assert "GfsClient read ABC" in output
assert "StickyClient read A from cs3" in output

# %% [markdown]
# The stale read is back, because cs3 does not know that it is stale.
# Sending the cached version with the read would not help: it is as old as cs3's.
# Real GFS clients do cache locations, and accept such reads until the cache entry expires or the file is reopened (section 2.7.1 of the paper).
#
# ## 9. Summary
# The master handles only metadata, and delegates the order of writes to a primary with a lease.
# Chunk versions expose the replicas that missed a lease, and re-replication replaces them.
# Record append is at-least-once, so replicas can differ, and readers need checksums and record ids.
#
# ### Questions
# 1. Why can the master not simply treat the longest replica as current?
# 2. The master persists versions, but not the locations of replicas. Why are heartbeats enough for one and not for the other?
# 3. A primary's clock is slow, so it keeps using its lease after the master has granted a new one without it. Can it get a new record acknowledged?
# 4. Why does the primary wait for all secondaries, when lab 05 needed only a quorum?
#
# <details><summary>Answers</summary>
#
# 1. Failed appends also add bytes. A stale replica can be the longest, and two current replicas can have different lengths.
# 2. A chunkserver knows best what is on its disk, but not what it has missed. If only stale replicas came back after a power failure, the highest reported version would look current.
# 3. No. At least one of its secondaries has moved to a newer version, and ignores its writes. The version acts as a fencing token.
# 4. A reader contacts one replica, so read and write quorums intersect only if a write reaches all of them. The price is that appends stall after a failure, until the master grants a lease without the failed server.
#
# </details>

# %% [markdown]
# ### In production
# - GFS separates data from control. The client first pushes the data along a chain of chunkservers, and then sends the primary a small request (section 3.2). It also supports overwrites, which the primary orders with serial numbers (section 3.1).
# - When the authors killed a chunkserver with 600 GB, recovery took 23.2 minutes. When they killed two, 266 chunks were left with one replica, and all had a second within 2 minutes (section 6.2.5).
# - **HDFS**, Hadoop's file system, has the same architecture: its *NameNode*, *DataNodes* and *blocks* are the master, chunkservers and chunks. It allows only one writer per file at a time. By default, it puts three replicas on two racks, which needs less traffic between racks than our rule.
#
# ### Going further
# - 15 min: keep the last copy of each record instead of the first. The readers of section 4 now agree. Find a schedule in which two reads still violate linearizability.
# - An evening: make record append exactly-once. What must a new primary find out before it accepts a request?
#
# ### Reading
# - Ghemawat, Gobioff and Leung, *The Google File System* (2003): sections 2.7 (consistency), 3.3 (record append), 4.3 (re-replication) and 4.5 (stale replicas).
# - Apache Hadoop documentation, *HDFS Architecture*.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("27")
