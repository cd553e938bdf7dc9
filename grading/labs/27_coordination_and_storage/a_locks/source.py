# %% part=locks

# %% [markdown]
# # Lab 27a: Locks and coordination
# > Two workers add lines to the same report, so each takes a lock first. This works for months. Then one of them stops for garbage collection while it holds the lock.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of labs 04 and 05, but none of their answers; Python generators, which section 2 reviews |
# | You will be able to | use ZooKeeper's sessions, versions and watches; recover from a request whose outcome is unknown; build a fair lock without the herd effect; protect a resource with fencing tokens |
# | Notes | The notes on ZooKeeper, locks and fencing state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, start_cluster
from labkit import hand_in
from given_a_api import *
from given_a_client import *
from given_a_files import *
from given_a_naive import *
from given_a_zookeeper import *

# %% [markdown]
# ## 1. A lock holder pauses
# Few applications implement consensus themselves.
# Most keep their locks, leader elections and configuration in a **coordination service**, a small replicated store such as ZooKeeper, Chubby or etcd.
# Here, the node `zk` stands for the whole service: it is linearizable and never crashes.
#
# A crashed client must not keep a lock forever, so each lock belongs to a **session**.
# The client sends a ping every 100 ms.
# If `zk` hears nothing from it for 400 ms, the session expires and its locks are freed.
#
# The workers c1 and c2 each acquire the lock, read a file from a separate storage server, and write it back with one more line: A for c1, and B for c2.
# c1 goes first, but pauses for 760 ms just before its write.

# %% predict
predict("27.1", "Which lines does the file contain in the end?",
        key="paused_holder",
        options={"AB": "both A and B", "A": "only A", "B": "only B"})

# %% run
from support import lock_demos as demos
from support import lock_plots as plots

run = demos.paused_holder(SimpleLock, UnfencedStore)
display(plots.timeline(run, "A lock holder pauses", tokens=False))
reveal("paused_holder", "".join(sorted(demos.final_file(run))))

# %% [markdown]
# c1's session expired during the pause, so c2 acquired the lock and wrote B.
# Then c1 resumed, unaware of the expiry, and overwrote the file.
# The storage server accepted both writes, but B is gone: a **lost update**.
#
# Asking `zk` just before the write would not help, because the pause can begin just after the reply.
# A **distributed lock** gives **mutual exclusion**, at most one holder at a time, only among clients whose sessions are live.
# You will first build a counter and a lock on the service, and then protect the file.

# %% claim
assert demos.final_file(run) == ("A",)
assert list(demos.write_results(run).items()) == [("c2", "accepted"), ("c1", "accepted")]
assert (ZK_PING_MS, SESSION_TIMEOUT_MS, ZK_REQUEST_TIMEOUT_MS) == (100, 400, 60)
paused, resumed = run.trace.of_kind("pause", "resume")
assert resumed.time_us - paused.time_us == 760_000

# %% [markdown]
# ## 2. The ZooKeeper API
# ZooKeeper has no lock operation.
# It stores a tree of **znodes**, with paths such as `/lock/holder`.
# Each znode has a little data and a version, which starts at 0 and increases by one with each `SetData`.
#
# - An **ephemeral znode** is deleted when the session that created it expires.
# - A **sequential znode** gets a ten-digit number appended to its name: `/lock/x-` becomes `/lock/x-0000000007`. Under one parent, the numbers start at 0, increase, and are never reused.
# - A read with `watch=True` also sets a **watch**: the client gets one event at the next change, and the watch is then removed.
#
# | request | fields of the reply | notes |
# |---|---|---|
# | `Create(path, data=None, ephemeral=False, sequential=False)` | `path`, with any number | The parent must exist. |
# | `Delete(path, version=-1)` | | Version -1 matches any version. |
# | `SetData(path, data, version=-1)` | the new `version` | Data is immutable: use numbers, strings and tuples, not lists or dicts. |
# | `GetData(path, watch=False)` | `data`, `version` | The watch fires when the znode is written or deleted. |
# | `Exists(path, watch=False)` | `version` | The same watch. On a missing znode, the error is `NO_NODE`, and the watch waits for its creation. |
# | `GetChildren(path, watch=False)` | `children`: a tuple of names, not paths, in no particular order | The watch fires when any child is created or deleted. |
# | `WaitForEvent()` | the watched `path` | Takes the session's next watch event, waiting if necessary. Events are queued, and never lost. |
#
# Real ZooKeeper promises slightly less about watches and sequence numbers, as *In production* explains.
#
# Every reply is a `ZkReply`, whose unused fields are `None`.
#
# | `reply.error` | meaning |
# |---|---|
# | `None` | The request succeeded. |
# | `NO_NODE = "NoNode"` | The znode does not exist. |
# | `NODE_EXISTS = "NodeExists"` | `Create` found the path taken. |
# | `BAD_VERSION = "BadVersion"` | The znode has another version, so nothing was changed. |
# | `CONNECTION_LOSS = "ConnectionLoss"` | No reply came within 60 ms. **The request may or may not have been executed.** |
#
# ZooKeeper guarantees **FIFO client order**: it executes the requests of a session in the order in which they were sent.
# So once a later request has been answered, the uncertain one has either been executed or never will be.
#
# A client-side algorithm on this API is called a **recipe**.
# You write recipes as Python generators: `reply = yield request` sends the request and suspends the function until its reply arrives.
# Other clients can act at every `yield`.
# To call a helper that also yields, write `result = yield from helper(...)`.
# Here is the lock from section 1, and a handover without faults.

# %% run
display(show_source(SimpleLock))
run = demos.handover()
plots.requests(run, "c1 releases the simple lock while c2 waits")

# %% [markdown]
# c2's first `Create` fails, so it sets a watch and waits.
# c1's `Delete` fires the watch, and c2's second `Create` succeeds.
#
# A client runs one recipe at a time.
# If it restarts or learns that its session has expired, the library abandons the running recipe and opens a new session, so your code never sees an expiry.
# After a restart, the old session and its ephemeral znodes remain until the session times out.
# Every recipe may use these attributes:
#
# | attribute | meaning |
# |---|---|
# | `self.id` | the client, such as `"c1"` |
# | `self.session` | its current session, such as `"c1.2"` |
# | `self.call_id` | the current call of a recipe, such as `"c1.2.5"`; no other call has the same id |
# | `self.memory` | a dict for your own use, empty at the start of each session |
# | `reply = yield from self.retry(request)` | repeats the request until the error is not `CONNECTION_LOSS`, so it may be executed several times |

# %% claim
replies = [e.data for e in run.trace.of_kind("deliver") if e.node == "c2"]
assert replies[0].body.error == NODE_EXISTS
assert isinstance(replies[2], WatchEvent)
assert replies[3].body == ZkReply(path="/lock/holder")

# %% [markdown]
# ## 3. Conditional writes and unknown outcomes
# `SetData` with a version is a **conditional write**: it succeeds only if nobody has written since you read that version.
# This counter uses it to issue invoice numbers without a lock.

# %% run
show_source(SimpleCounter)

# %% [markdown]
# The counter is at 0, and its only client calls `increment` once. The network loses the reply to the first `SetData`.

# %% predict
predict("27.1", "What does the call return?", key="lost_increment_reply",
        options={"1": "1", "2": "2", "None": "it never returns"})

# %% run
run = demos.lost_reply()
display(plots.requests(run, "One increment with a lost reply"))
(call,) = run.history
reveal("lost_increment_reply", str(call.result))

# %% [markdown]
# The first write took effect, but the client treated it as a failure and incremented again. Invoice 1 is never issued.
# Assuming success is no better: if the request was lost instead, two invoices get the same number.
# The client has to find out what happened, while other clients keep incrementing.
#
# ### Exercise 27.1: an atomic counter
# **A case to think through.** You read 4, try to write 5, and get no reply. Your next read shows 8. Describe one run in which your call must return 5, and one in which it must not. What would let you tell them apart?

# %% claim
assert call.result == 2

# %% exercise=27.1
@exercise("27.1", into=AtomicCounter)           # about 12 lines
def increment(self, path: str):
    """Add one to the counter at `path`, and return its new value.

    The znode exists, and starts with data None, which stands for 0. All clients
    run your code, so the format of the data is up to you.

    - Exactly once: the calls on one counter return 1, 2, 3 and so on, with no
      duplicates or gaps, whichever requests and replies are lost. Only a call
      that is abandoned with its session may leave a gap, of one number.
    - Order: a call returns more than any call that ended before it began.
    - Progress: never give up, and never wait for another client.
    - Space: the data may grow with the number of clients or sessions, but not
      with the number of calls. With two clients, it must be less than twice as
      large after 36 calls as after 6.

    Send only GetData and SetData, on `path`. There are several counters.
    """
    # STUB: increment exactly once
    # BEGIN SOLUTION
    while True:
        read = yield from self.retry(GetData(path))
        value, entries = read.data or (0, ())
        latest = dict(entries)
        call_id, result = latest.get(self.id, (None, None))
        if call_id == self.call_id:
            return result
        latest[self.id] = (self.call_id, value + 1)
        data = (value + 1, tuple(latest.items()))
        written = yield SetData(path, data, read.version)
        if written.error is None:
            return value + 1
    # END SOLUTION

# %% check=27.1
check("27.1")

# %% hints=27.1
# - You tried to write 5 and got no reply. Now you read 8. What else would the znode have to contain for you to know who wrote 5?
# - Write the evidence together with the value, and have every client preserve the evidence of the others. A client runs one call at a time, so only its latest call matters, as in the duplicate detection of lab 01.
# - Store the value and, for each client, the id and result of its latest call. In a loop, read the znode, and return the stored result if your entry names this call. Otherwise write the next value and your new entry, on condition of the version that you read. After any error, read again.

# %% [markdown]
# A client can find out only if its write leaves evidence. The reference solution stores each client's latest call id and result beside the value, as [the notes on ZooKeeper](../notes/27_coordination_and_storage.md#ZooKeeper) describe.
#
# ## 4. A fair lock
# `SimpleLock` has four weaknesses:
#
# - It is unfair. The fastest client wins each race, so a distant one can wait forever.
# - Every release wakes all waiters, although only one can succeed. This is the **herd effect**.
# - If the reply to a successful `Create` is lost, the client waits for its own znode to disappear. Its pings keep the session live, so everyone waits forever. A lost `Delete` also blocks the lock for good.
# - Other servers cannot tell the current holder from an earlier one. They need a **fencing token**, a number that increases with each acquisition.
#
# ### Exercise 27.2: a fair lock without the herd effect
# **A case to think through.** c1 holds the lock, and c2, c3 and c4 wait, in that order. c2's session expires. Who should be woken, and does that client now hold the lock? How does c4 find its place if the reply to its `Create` was lost?

# %% claim
stuck = demos._start(SimpleLock, ["c1", "c2"])
stuck.drop(lambda _, __, packet: isinstance(getattr(packet, "body", None), Delete))
stuck.invoke("c1", "acquire", "/lock")
stuck.at(20, stuck.invoke, "c1", "release", "/lock").at(100, stuck.invoke, "c2", "acquire", "/lock")
assert [op.client for op in stuck.run(5_000).history if op.outcome == "ok"] == ["c1", "c1"]

# %% exercise=27.2
@exercise("27.2", into=FairLock)                # about 20 lines
def acquire(self, path: str):
    """Wait until this client holds the lock `path`. Return a fencing token.

    The znode `path` exists, and starts without children. A client holds the
    lock until it calls `release`, crashes, or its session expires. It may hold
    several locks, but never acquires one that it already holds.

    Whichever requests and replies are lost, and whichever clients restart:

    - Mutual exclusion: a lock has at most one holder.
    - Progress: if a lock has no holder, a waiter gets it, at the latest when
      the sessions of crashed clients have expired. Never give up.
    - Fairness: a client that has begun to wait (with WaitForEvent) gets the
      lock before any client that calls `acquire` after that.
    - No herd effect: a release or a session expiry sends a watch event to at
      most one waiter of the lock. Waiters do not poll.
    - The token is an integer >= 0, higher than all earlier ones of this lock.

    `sequence_number(name)` returns the number at the end of a sequential
    znode's name or path.
    """
    # STUB: wait for your turn, and return a token
    # BEGIN SOLUTION
    prefix = f"{self.call_id}-"
    create = Create(f"{path}/{prefix}", ephemeral=True, sequential=True)
    yield create
    while True:
        listing = yield from self.retry(GetChildren(path))
        queue = sorted(listing.children, key=sequence_number)
        own = next((name for name in queue if name.startswith(prefix)), None)
        if own is None:                         # the request was lost
            yield create
            continue
        if own == queue[0]:
            break
        ahead = queue[queue.index(own) - 1]
        reply = yield Exists(f"{path}/{ahead}", watch=True)
        if reply.error is None:
            yield WaitForEvent()
    self.memory[path] = own
    return sequence_number(own)
    # END SOLUTION

@exercise("27.2", into=FairLock)                # about 2 lines
def release(self, path: str):
    """Release the lock `path`, which this client acquired in this session.

    The requirements of `acquire` apply here too.
    """
    # STUB: let the next waiter proceed
    # BEGIN SOLUTION
    name = self.memory.pop(path)
    yield from self.retry(Delete(f"{path}/{name}"))
    # END SOLUTION

# %% check=27.2
check("27.2")

# %% hints=27.2
# - Which kind of znode puts clients in order? In a queue, whose departure does each waiter need to hear about? How would you recognize your own znode if you never got the reply with its name?
# - Queue up with ephemeral sequential znodes whose names identify the call or the session, and watch only your predecessor. Its deletion does not prove that you are first: it may have been a waiter whose session expired. It can also disappear before you set the watch.
# - Create your znode. Then, in a loop, list the children and sort them by sequence number. If yours is missing, create it again. If it is first, remember its name and return its number. Otherwise watch the one before it, and wait only if that request succeeded. To release, repeat the deletion until you get a reply.

# %% [markdown]
# The standard recipe is a queue of ephemeral sequential znodes. The lowest number holds the lock, and is its fencing token.
# Each waiter watches only its predecessor, and lists the queue again when it is woken.
#
# ### The cost of a release
# We count all messages except pings, from one release until the next client holds the lock and the others are waiting again.

# %% predict
predict("27.2", "With 20 waiters, how many messages does one release of "
        "SimpleLock cause?", key="herd_messages",
        options={"20": "about 20", "40": "about 40", "100": "about 100",
                 "400": "about 400"})

# %% run
messages = demos.messages_per_release(SimpleLock, waiters=20)
reveal("herd_messages", str(messages), f"It causes {messages} messages.")

# %% claim
assert messages == 100

# %% chart
costs = demos.release_costs()
plots.herd_chart(costs)

# %% [markdown]
# The simple lock costs five messages per waiter: an event, then a `Create` and an `Exists` with their replies.
# (The winner needs no `Exists`, which makes up for the `Delete`.)
# Serving a whole queue therefore takes a quadratic number of messages.
# The reference solution needs five messages per release, however many clients wait.
# In return, it takes two round trips instead of one to acquire a free lock, and its `GetChildren` replies grow with the queue.

# %% claim solved
assert all(row["messages per release"] == 5 * (row["waiters"] if row["lock"] == "simple lock" else 1) for row in costs)
first_calls = [next(iter(demos.paused_holder(lock, UnfencedStore).history)) for lock in (SimpleLock, FileWorker)]
assert [op.returned_us - op.invoked_us for op in first_calls] == [10_000, 20_000]

# %% [markdown]
# ## 5. Fencing at the storage server
# A fair lock cannot stop a paused holder either. Only the storage server can, because it sees the late request arrive.
# Each request therefore carries its holder's fencing token. Chubby calls such a token a **sequencer**.
#
# Each file has its own lock, so the tokens of different files are unrelated.
# A *holder* here means one acquisition, with one token.
# It may read and write its file many times, in any order.
# It sends one request at a time, and resends it until a reply arrives, so the network may still contain duplicates of its earlier requests.
# Its request numbers are positive and increase, possibly with gaps. The next holder may start again at 1.

# %% run
show_source(FencedRead, FencedWrite, FencedReply)

# %% [markdown]
# ### Exercise 27.3: enforce fencing tokens
# **A case to think through.** The holder of token 7 writes A in request 1, and B in request 2. The server restarts. Then a duplicate of request 1 arrives, followed by a write with token 6. What must the file contain, and what must the server have saved?

# %% exercise=27.3
@exercise("27.3", into=FencedStore)             # about 1 line
def on_start(self) -> None:
    """Initialize your attributes, at boot and after every restart.

    `self.storage.save(name=value, ...)` persists immutable values atomically,
    and `self.storage.get(name, default)` reads one.
    """
    # STUB: restore your state
    # BEGIN SOLUTION
    self.files = dict(self.storage.get("files", ()))
    # END SOLUTION

@exercise("27.3", into=FencedStore)             # about 12 lines
def on_message(self, source: str, message: FencedRead | FencedWrite) -> None:
    """Answer a request with `self.send(source, FencedReply(...))`.

    - Holders never interleave: once a holder has accessed a file, all requests
      of that file's earlier holders are rejected and have no effect. This
      includes their retries.
    - Any other request is accepted, and so is its retry. A read returns the
      lines of the latest write, or () if the file has never been written.
    - A duplicate that arrives after a later request of the same holder has no
      effect. Nobody waits for its reply, so you may send any reply or none.
    - All of this holds across crashes, which can occur between any two saves
      or sends.

    The server cannot contact ZooKeeper.
    """
    # STUB: accept or reject the request
    # BEGIN SOLUTION
    token, number, lines = self.files.get(message.file, (0, 0, ()))
    if message.token < token:
        self.send(source, FencedReply(message.number, False))
        return
    if (message.token, message.number) > (token, number):
        if isinstance(message, FencedWrite):
            lines = message.lines
        self.files[message.file] = (message.token, message.number, lines)
        self.storage.save(files=tuple(self.files.items()))
    self.send(source, FencedReply(message.number, True, lines))
    # END SOLUTION

# %% check=27.3
check("27.3")

# %% hints=27.3
# - When does the server first learn that a file has a new holder? And how can it order two writes that carry the same token?
# - The pair (token, number) orders all requests for a file. Reads advance it too, so even a read may have to save something before its reply.
# - For each file, keep the highest pair and the lines. Reject a lower token. If the request's pair is higher, record it, take the lines if it is a write, and persist both in one save. Then reply with the file's lines.

# %% [markdown]
# For each file, the server persists the highest token and request number. It rejects lower tokens, and applies no request twice. [The notes on locks and fencing](../notes/27_coordination_and_storage.md#Locks-and-fencing) have the rules for both sides.
#
# We repeat the run of section 1 with your server and `FileWorker`, a worker that uses your lock.

# %% run
run = demos.paused_holder(FileWorker, FencedStore)
plots.timeline(run, "The same pause, with fencing tokens")

# %% [markdown]
# With fencing, c1's write is rejected and B survives. To add its line, c1 must acquire the lock and read the file again.
# The next check adds a third worker, lost and duplicated messages, and restarts of the storage server.

# %% claim solved
assert demos.write_results(run) == {"c1": "rejected", "c2": "accepted"}
assert demos.final_file(run) == ("B",)

# %% check=27.L
check("27.L")

# %% [markdown]
# ### Break it: check tokens only on writes
# A read does not change the file, so why check its token?
# `WriteFencedStore` ignores the tokens of reads, and rejects a write if an earlier write had a higher token.
# This time c2 is slower: c1 resumes and writes between c2's read and c2's write.

# %% predict
predict("27.L", "What happens to c1's line A?", key="write_only_fencing",
        options={"rejected": "it is rejected", "kept": "it is accepted and kept",
                 "lost": "it is accepted, then lost"})

# %% run
run = demos.paused_holder(FileWorker, WriteFencedStore, c2_writes_ms=1100)
display(plots.timeline(run, "Only writes are fenced"))
is_accepted = demos.write_results(run).get("c1") == "accepted"
display(reveal("write_only_fencing", "rejected" if not is_accepted else
               "kept" if "A" in (demos.final_file(run) or ()) else "lost"))

# %% [markdown]
# The writes arrive in token order, so both are accepted. But c2 computed its write from a read that did not include A, and the lost update is back.
# A new holder must shut out its predecessors *before* it relies on what it has read.

# %% claim solved
assert list(demos.write_results(run).items()) == [("c1", "accepted"), ("c2", "accepted")]
assert demos.final_file(run) == ("B",)

# %% [markdown]
# ## 6. On real processes
# Now the two servers and the two workers are operating system processes.
# In this tour, you stop the holder with SIGSTOP after its read, and continue it with SIGCONT once c2 has read the file too.

# %% cluster recorded=fencing_tour
from support.tours import fencing
tour = await fencing.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# To `zk`, a stopped process looks like a crashed one. Only the storage server can stop the old holder's write.
#
# ## 7. Summary
# | problem | mechanism |
# |---|---|
# | concurrent updates of a znode | a conditional write |
# | a request with an unknown outcome | an identifier in the data or the name, which a later read can find |
# | a crashed holder | a session and an ephemeral znode |
# | unfairness and the herd effect | a queue of sequential znodes, each watched by its successor |
# | a paused holder, or its delayed request | a fencing token that the resource checks |
#
# ### Questions
# 1. With fencing in place, what do you gain and lose by shortening the session timeout?
# 2. A worker resends a write, and the reply says "rejected". Can it conclude that its line is not in the file?
# 3. The protected action is sending an email, and the mail server knows nothing about tokens. What does the lock guarantee?
# 4. A real ZooKeeper replica answers reads locally, so they can be stale, although a session always sees its own writes. Can a stale `GetChildren` give the queue lock two holders?
#
# <details><summary>Answers</summary>
#
# 1. The lock of a crashed holder is freed sooner. But shorter pauses now expire healthy sessions, whose work must be repeated, and clients must ping more often. The file is safe with any timeout.
# 2. No. The first copy may have been accepted and its reply lost, before the next holder arrived. As in exercise 27.1, the worker needs an identifier in the data to find out.
# 3. It makes duplicate emails rare, but not impossible: a paused holder can still send one. A guarantee needs help from the receiver, such as detecting duplicates by message id.
# 4. No. A list that includes your znode reflects all earlier creations. A stale list may still show a deleted predecessor, which only makes you wait longer. It may also show your own znode after your session has expired, which is the case that fencing covers.
#
# </details>

# %% [markdown]
# ### In production
# - ZooKeeper's own documentation once gave a lock recipe that ignored a lost reply to `create` (bug report ZOOKEEPER-1262). HBase's `RecoverableZooKeeper` handles the case by putting a process identifier in the name of each sequential znode.
# - Our service never loses a watch event, but real ZooKeeper can. A disconnected client gets no events, and its watches are registered again when it reconnects. If a missing znode is both created and deleted in between, a watch for its creation never fires (*Programmer's Guide*, "ZooKeeper Watches").
# - Our sequence numbers grow without limit. ZooKeeper's counter is a signed 32-bit integer in the parent znode, and overflows from 2147483647 to -2147483648 (*Programmer's Guide*, "Sequence Nodes"). From then on, the numbers neither order a lock's queue nor work as fencing tokens.
# - Chubby provides locks directly. Its sequencer contains the lock's name, its mode and a generation number.
# - For servers that cannot check sequencers, Chubby offers a **lock-delay**: after a holder fails, nobody can take its lock for up to a minute. This reduces the risk from late requests, but does not remove it.
#
# ### Going further
# - 30 min: turn your lock into a read-write lock. Which znode should a reader watch, and when is it right to wake several waiters?
# - Lab 15b applies leases and fencing tokens to leader election.
#
# ### Reading
# - Hunt, Konar, Junqueira and Reed, *ZooKeeper: Wait-free coordination for Internet-scale systems* (2010). Section 2.4 has recipes for locks, group membership and barriers.
# - Apache ZooKeeper, *ZooKeeper Programmer's Guide*, for the exact guarantees of sessions, watches and sequential znodes.
# - Burrows, *The Chubby lock service for loosely-coupled distributed systems* (2006), section 2.4 on sequencers and section 2.8 on sessions.
