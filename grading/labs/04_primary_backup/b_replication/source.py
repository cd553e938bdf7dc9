# %% part=replication

# %% [markdown]
# # Lab 04b: Primary-backup replication
# > n1 is no longer the primary. Nobody has told n1.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a of this lab; at-most-once execution from lab 01 |
# | You will be able to | build a linearizable store that survives the crash of one server; compare state-machine replication with state transfer; use fencing to stop a deposed primary, even for reads |

# %% setup
from labkit import KeyValue, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from given import *

use_answers("4.1", "4.2", "4.3", "4.4")

# %% [markdown]
# ## 1. A replicated state machine
# Ann orders a coffee.
# The primary sends the order to the backup and crashes before it can reply.
# Ann's client retries, and the backup, now the primary, records a second coffee.
#
# In lab 01, the server detected duplicates with a table of its latest replies.
# To survive a failover, that table must be replicated along with the data.
#
# We treat the data and the reply table together as a deterministic **state machine**.
# If two replicas start in the same state and execute the same requests in the same order, they end in the same state and produce the same replies.
# This is **state-machine replication** (Schneider 1990).
# The primary's job is to choose the order.
# (In another common form of primary-backup, called passive replication, only the primary executes requests, and it sends the backup the resulting changes.)

# %% run
show_source(Request, Reply)

# %% [markdown]
# ### Exercise 4.5: execute each request at most once
# Your method belongs to `Pair`, the class that both the primary and the backup run.

# %% exercise=4.5
@exercise("4.5", into=Pair)                     # about 5 lines
def execute(self, request: Request) -> Reply:
    """Execute `request` unless it is a duplicate, and return its Reply.

    - A request is new if its session has no reply yet, or if its number is
      higher than that of the session's latest reply. Execute it and record its
      Reply.
    - A duplicate of the latest request gets the recorded Reply, even if it is
      a get.
    - An older request changes nothing. Return any Reply, since no client
      awaits it.
    - Do not send messages or change `self.executed`. The caller does both.

    `self.answered` is the reply table: it maps each session to its latest
    Reply. `apply(self.data, request)` executes a request and returns its
    result.
    """
    # STUB: look it up in self.answered
    # BEGIN SOLUTION
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number,
                                               result)
    return self.answered[request.session]
    # END SOLUTION

# %% check=4.5
check("4.5")

# %% hints=4.5
# - This is exercise 1.7 without sending the reply. How do you recognize a new request?
# - Look up the session's latest reply. Execute the request only if there is none, or if its number is lower than the request's.
# - Under `if last is None or request.number > last.number:`, call `apply` and store `Reply(request.session, request.number, result)`. In every case, return `self.answered[request.session]`.

# %% [markdown]
# ## 2. Synchronous replication
# In normal operation, a request takes four messages.

# %% run
from diagram_notes import executions
from diagrams import replicated_write

scripted = replicated_write()
spacetime(scripted, title="One request in normal operation (scripted run)",
          notes=executions)

# %% [markdown]
# 1. The client sends a `Request` to the primary, n1.
# 2. The primary assigns it the next **index** and forwards it to the backup, n2.
# 3. The backup executes it and acknowledges the index with a `ForwardReply`.
# 4. The primary executes it too, and replies to the client.
#
# Between steps 2 and 4, the request is **pending**.
# If the primary crashes, a pending request may or may not survive, but a request that got its reply is already on the backup.
#
# In the given code, `self.waiting` holds the pending requests by index, and `self.executed` is the index of the last executed request.
# `self.settled` is the number of the latest view that this server has acknowledged.

# %% claim
sent = [(e.node, e.peer, type(e.data)) for e in scripted.trace.of_kind("send")]
assert sent == [("ann", "n1", Request), ("n1", "n2", Forward), ("n2", "n1", ForwardReply), ("n1", "ann", Reply)]

# %% run
show_source(Forward, ForwardReply, Pair.perform, Pair.settle, Pair.forward)

# %% predict
predict("4.6", "Suppose the primary executed writes at once, delayed only "
        "their replies, and served reads from its own state. What could go "
        "wrong?", key="eager_primary",
        options={"nothing": "nothing",
                 "order": "the backup could execute writes in another order",
                 "dirty": "a read could see a write that is later lost"})

# %% [markdown]
# ### Exercise 4.6: order and forward requests

# %% exercise=4.6
@exercise("4.6", into=Pair)                     # about 5 lines
def on_request(self, source: NodeId, request: Request) -> None:
    """On the primary, assign the next index to a request and replicate it.

    - Indexes are consecutive: they continue from `self.executed`, the index of
      the last executed request, through all pending requests.
    - Record the request as pending: `self.waiting[index] = (source, request)`.
    - If `self.view.backup` is None, execute it and reply with
      `self.settle(index)`.
    - Otherwise, call `self.forward()`, and do not execute it or reply yet.
    - Treat a get like any other request, and send no other messages.
    - A client's retry may get a new index, but need not. It must get a reply.
    """
    # STUB: count executed and pending ones
    # BEGIN SOLUTION
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()
    # END SOLUTION

# %% check=4.6
check("4.6")

# %% hints=4.6
# - Which index comes after all executed requests and all pending ones?
# - The index is `self.executed + len(self.waiting) + 1`. Record the request, then branch on whether there is a backup.
# - Store `(source, request)` in `self.waiting[index]`. Then call `self.settle(index)` if `self.view.backup is None`, and `self.forward()` otherwise.

# %% [markdown]
# ### Exercise 4.7: execute in order on the backup
# Every `Forward` carries all pending requests, so the backup may see a request several times.
# The network can also duplicate and reorder messages.
#
# Suppose that the backup has executed indexes 1 and 2. It receives a `Forward` with 2 to 4, and then a delayed one with 2 and 3.
# What does it execute each time, and what does it acknowledge?

# %% exercise=4.7
@exercise("4.7", into=Pair)                     # about 4 lines
def on_forward(self, source: NodeId, forward: Forward) -> None:
    """On the backup, execute the forwarded requests and acknowledge them.

    - Execute requests in index order, each index once. Never skip an index.
    - Send `source` one ForwardReply(forward.view, self.executed). Do so even
      if nothing was new, because the previous acknowledgement may have been
      lost.
    - If a gap precedes the forwarded requests, the acknowledgement is
      optional.
    - Never reply to a client.

    The first of `forward.requests` has index `forward.after + 1`.
    `self.perform(index, request)` executes a request and advances
    `self.executed`.
    """
    # STUB: indexes start at forward.after+1
    # BEGIN SOLUTION
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))
    # END SOLUTION

# %% check=4.7
check("4.7")

# %% hints=4.7
# - At any moment, the backup can execute only one index. Which one?
# - Number the requests with `enumerate`, and compare each index with `self.executed + 1`. Send the acknowledgement after the loop.
# - Inside `for index, request in enumerate(forward.requests, forward.after + 1):`, write `if index == self.executed + 1: self.perform(index, request)`. Then call `self.send(source, ForwardReply(forward.view, self.executed))`.

# %% [markdown]
# ### Exercise 4.8: reply to the clients
# Suppose that indexes 4, 5 and 6 are pending. An acknowledgement of 5 arrives, followed by a delayed one of 4.
# After each, which requests would certainly survive a crash of the primary?

# %% exercise=4.8
@exercise("4.8", into=Pair)                     # about 3 lines
def on_forward_reply(self, source: NodeId, reply: ForwardReply) -> None:
    """On the primary, handle an acknowledgement from the backup.

    - Safety: a request stays pending until it is certain to survive a
      failover. Both servers execute the requests in the same order.
    - Progress: no request stays pending any longer than that.
    - Acknowledgements may be lost, duplicated and reordered. `reply.index` is
      the last index that the backup had executed when it sent this one.

    `self.waiting` holds the pending requests by index. `self.settle(index)`
    removes one of them, executes it and replies to its client.
    """
    # STUB: which indexes, in which order?
    # BEGIN SOLUTION
    for index in sorted(self.waiting):
        if index <= reply.index:
            self.settle(index)
    # END SOLUTION

# %% check=4.8
check("4.8")

# %% hints=4.8
# - An acknowledgement of index 5 also covers indexes 1 to 4.
# - Complete every pending request up to and including `reply.index`, in index order. Iterate over a sorted copy of the keys of `self.waiting`, because `settle` removes entries.
# - Inside `for index in sorted(self.waiting):`, write `if index <= reply.index: self.settle(index)`.

# %% [markdown]
# Acknowledgements are *cumulative*: the backup never skips an index, so the primary completes every pending request up to the acknowledged one, in index order.
#
# Now test your prediction with a primary that executes requests eagerly.
# Ann's write never reaches the backup, and she goes offline when the primary crashes.
# Bob reads once before the crash and once after the failover.

# %% run
class Eager(Pair):
    def on_request(self, source, request):
        reply = self.execute(request)
        if request.f == "get":
            self.send(source, reply)
        else:
            Pair.on_request(self, source, request)

def unreplicated_write(run):
    run.at(140, run.cut, "n1", "n2").at(
        150, run.invoke, "ann", "put", "cup", "coffee")
    run.at(250, run.crash, "n1").at(250, run.isolate, "ann")
    for at_ms in (200, 600):
        run.at(at_ms, run.invoke, "bob", "get", "cup")

run = simulate(Eager, nodes=members("Eager"), client=StoreClient,
               delay_ms=(5, 5), workload={"ann": [], "bob": []},
               script=unreplicated_write)
reads = [op.result for op in run.history if op.client == "bob"]
reveal("eager_primary", "dirty" if reads == ["coffee", None] else "nothing",
       f"Bob's reads returned {reads}.")

# %% [markdown]
# Bob sees the coffee, and then it disappears.
# The primary must not reveal the effect of a write to *any* client until the backup has that write.

# %% claim solved
assert reads == ["coffee", None] and not check_linearizable(run.history, KeyValue())

# %% [markdown]
# ## 3. State transfer
# So far, the backup has seen every request from the start.
# In the next run, n2 crashes after ten requests and restarts with empty memory.
# The view service makes its new incarnation the backup.

# %% predict
predict("4.9", "The primary forwards request 11 to the restarted backup. "
        "What does the client get?", key="empty_backup",
        options={"late": "its reply, a little later",
                 "never": "no reply, ever", "wrong": "a wrong result"})

# %% run
from diagrams import waiting_figure

def restart_backup(run):
    run.at(300, run.crash, "n2").at(350, run.restart, "n2")

coffees = [("append", "ann", f"{n};") for n in range(1, 25)]
restart = dict(client=StoreClient,
               workload={"ann": [*coffees, ("get", "ann")]},
               script=restart_backup, delay_ms=(4, 4))
run = simulate(Pair, nodes=members("Pair"), until_ms=800, **restart)
verdict = check_linearizable(run.history, KeyValue())
display(waiting_figure(run, verdict))
finished = all(op.outcome == "ok" for op in run.history)
reveal("empty_backup",
       "wrong" if not verdict else "late" if finished else "never")

# %% [markdown]
# The numbered dots are the linearization points that the checker found.
# The history is linearizable, but the last operation never completes: n2 cannot execute request 11 without requests 1 to 10, and the primary no longer has those.
#
# There are two ways to bring a replica up to date.
#
# | approach | the primary sends | advantage | drawback |
# |---|---|---|---|
# | state-machine replication | each request | Requests are usually small. | Execution must be deterministic, and the backup needs every request. |
# | **state transfer** | its state | The backup needs no history. | The state can be large. |
#
# Like most real systems, ours combines them.
# Every view with a backup starts with a state transfer, which includes the reply table, and then continues with individual requests.
# Until the backup confirms the transfer, the primary does not execute or forward requests, and does not acknowledge the view.

# %% claim solved
assert verdict and [op.outcome == "ok" for op in run.history] == [True] * 10 + [False]
assert (run.observe("n1")["executed"], run.observe("n2")["executed"]) == (10, 0)
assert "-800.0 ms" in output and "still waiting" in output
assert sum(op.outcome == "ok" for op in run.run(5_000).history) == 10

# %% run
show_source(View, State, StateReply, RejoiningStore.on_state_reply)

# %% [markdown]
# ### Exercise 4.9: enter a new view
# A server reports `self.settled` in its pings.
# The primary therefore acknowledges a view by setting `self.settled` to the view's number.

# %% exercise=4.9
@exercise("4.9", into=RejoiningStore)           # about 9 lines
def enter(self, view: View) -> None:
    """Make `view`, which is newer than `self.view`, the current view.

    - A server that is not the new primary drops its pending requests
      (`self.waiting`) and sets `self.settled` to `view.number`.
    - A primary without a backup also sets `self.settled`, and completes its
      pending requests in order with `self.settle_all()`.
    - A primary with a backup only calls `self.send_state()`. It keeps its
      pending requests and the old value of `self.settled`. The given code
      retransmits the State if necessary, and resumes forwarding when the
      backup confirms it.

    `self.is_primary` tells whether this incarnation is the primary of
    `self.view`.
    """
    # STUB: update self.view, then the cases
    # BEGIN SOLUTION
    self.view = view
    if self.is_primary and view.backup is not None:
        self.send_state()
        return
    self.settled = view.number
    if self.is_primary:
        self.settle_all()
    else:
        self.waiting = {}
    # END SOLUTION

# %% check=4.9
check("4.9")

# %% hints=4.9
# - In which of the three cases must the server wait before it acknowledges the view?
# - Set `self.view` first, because `is_primary` depends on it. A primary with a backup only sends its state. The other two cases set `self.settled` at once.
# - Start with `if self.is_primary and view.backup is not None: self.send_state(); return`. Then set `self.settled = view.number`, and finish with either `self.settle_all()` or `self.waiting = {}`.

# %% [markdown]
# Here is the same crash and restart with your state transfer.

# %% run
run = simulate(RejoiningStore, nodes=members("RejoiningStore"), **restart)
for server in ("n1", "n2"):
    print(server, *dict(run.observe(server)["data"]).values())

# %% [markdown]
# Both servers end up with all 24 coffees, each exactly once.

# %% claim solved
assert all(dict(run.observe(id)["data"]) == {"ann": "".join(f"{n};" for n in range(1, 25))} for id in ("n1", "n2"))

# %% [markdown]
# ## 4. A deposed primary
# The view service chooses one primary per view, but it cannot guarantee that the old primary hears about a new view.
# In the next run, the primary and Ann lose their links to the view service, and Bob loses his link to the primary.
# The two servers can still reach each other.
#
# After about 200 ms, the view service promotes the backup.
# Bob's client switches to the new primary, while Ann's keeps using the old one.

# %% predict
predict("4.10", "The old primary still forwards every request and waits for "
        "the acknowledgement. Does that keep the store linearizable?",
        key="unfenced",
        options={"yes": "yes, the new primary receives every request",
                 "no": "no, the new primary assigns the same indexes itself"})

# %% run
from diagram_notes import missed_entries

def depose(run):
    old = primary_of(run)
    run.partition([old, "ann"], ["vs"])
    run.cut("bob", old)

shop = {who: [("append", "list", f"{who[0]}{n} ") if n % 3 else ("get", "list")
              for n in range(1, 40)] for who in ("ann", "bob")}
split = dict(client=StoreClient, script=lambda run: run.at(150, depose, run),
             delay_ms=(6, 12), until_ms=700)
run = simulate(RejoiningStore, nodes=members("RejoiningStore"), workload=shop,
               **split)
verdict = check_linearizable(run.history, KeyValue())
display(history_figure(run, verdict,
                       highlight=missed_entries(run.history, verdict)))
reveal("unfenced", "yes" if verdict else "no")

# %% claim solved
assert "[get lacks a" in output and "[get lacks b" in output

# %% [markdown]
# The split brain is back.
# (In the figure's label, `|` separates the two sides of a partition, and ✗ marks a failed link.)
# From about 380 ms on, both clients get replies, each from a different primary, and neither sees the other's new writes.
# The new primary has already used the indexes that the old one forwards.
# It mistakes those requests for duplicates and acknowledges them without executing them.
#
# The solution is **fencing**: every message between servers carries the sender's view number, and a server ignores messages from any other view.
# Other systems call this number an **epoch**, a term or a fencing token.
# The old primary may still believe that it is the primary, but without acknowledgements it cannot complete any request.

# %% claim solved
assert verdict.verdict == "violation"
last = {op.client: op.result.split() for op in run.history if op.f == "get" and op.outcome == "ok"}
late = [op for op in run.history if op.f == "append" and op.outcome == "ok" and op.invoked_us > 380_000]
assert {op.client for op in late} == {"ann", "bob"}
assert not any(op.value.strip() in last["bob" if op.client == "ann" else "ann"] for op in late)

# %% [markdown]
# ### Exercise 4.10: reject messages from other views

# %% exercise=4.10
@exercise("4.10", into=Store)                   # about 3 lines
def belongs(self, message: Forward | ForwardReply | State | StateReply) -> bool:
    """Return whether this server may accept `message` from another server.

    - `message.view` must equal the number of `self.view`.
    - Only the backup of that view accepts a Forward or a State.
    - The primary accepts a ForwardReply or a StateReply. Any other server may
      accept or reject them, since they have no effect there.
    - Do not change the view or the data. The caller handles the message.

    `self.me` is this server's (id, incarnation). A restarted server does not
    inherit the role of its previous incarnation.
    """
    # STUB: which role is this message for?
    # BEGIN SOLUTION
    is_for_backup = isinstance(message, Forward | State)
    recipient = self.view.backup if is_for_backup else self.view.primary
    return message.view == self.view.number and recipient == self.me
    # END SOLUTION

# %% check=4.10
check("4.10")

# %% hints=4.10
# - You need two conditions: one on the view number, and one on this server's role.
# - `isinstance(message, Forward | State)` tells you whether the message is for the backup. Compare `self.me` with `self.view.backup` or `self.view.primary`.
# - Set `recipient = self.view.backup if isinstance(message, Forward | State) else self.view.primary`, then return `message.view == self.view.number and recipient == self.me`.

# %% [markdown]
# ### All together
# This check runs your servers and your view service through crashes, restarts, partitions, and lost and duplicated messages.
# It tests safety: every history is linearizable, and a deposed primary completes no new request.
# It also tests liveness: the store recovers from one failure at a time.
#
# Once it passes, you can run `check("4.P", on="ray")` in a new cell, to test your store on real processes under SIGKILL, pauses and partitions. That takes a minute or two, and earns no points.

# %% check=4.P
check("4.P")

# %% [markdown]
# ## 5. The same partition, with fencing
# We repeat the run of section 4 with `Store`, which drops every message that your `belongs` rejects.

# %% run
run = simulate(Store, nodes=members("Store"), workload=shop, **split)
history_figure(run, check_linearizable(run.history, KeyValue()))

# %% [markdown]
# The history is now linearizable.
# Once the backup has entered the new view, the old primary gets no more acknowledgements, so Ann's last operation stays open.
# When the partition heals, her client will learn the new view and retry.
# Bob's last operation is open only because the run ends.

# %% claim solved
assert check_linearizable(run.history, KeyValue())
last = {op.client: op for op in run.history}
assert last["ann"].outcome != "ok" and last["ann"].invoked_us < 350_000
assert last["bob"].outcome != "ok" and last["bob"].invoked_us > 670_000
healed = simulate(Store, nodes=members("Store"), workload=shop, **split)
healed.heal()
assert all(op.outcome == "ok" for op in healed.run(3_000).history)

# %% [markdown]
# ### Break it
# A round trip to the backup for every read looks wasteful, since reads change nothing.
# The class below is your store, except that the primary serves reads from its own state.

# %% predict
predict("4.10", "Writes are still fenced. What can go wrong with reads on "
        "the old primary?", key="local_reads",
        options={"nothing": "nothing", "stale": "they return stale values",
                 "future":
                     "they return values that have not been written yet"})

# %% run
class LocalReads(Store):
    def on_request(self, source, request):
        if request.f == "get" and self.settled == self.view.number:
            value = self.data.get(request.key)
            self.send(source, Reply(request.session, request.number, value))
        else:
            Store.on_request(self, source, request)

work = {"ann": [("get", "list")] * 40,
        "bob": [("append", "list", f"b{n} ") for n in range(1, 20)]}
run = simulate(LocalReads, nodes=members("LocalReads"), workload=work, **split)

# %% chart
verdict = check_linearizable(run.history, KeyValue())
title = f"Local reads: {'linearizable' if verdict else 'not linearizable'}"
display(history_figure(run, verdict, title=title,
                       highlight=missed_entries(run.history, verdict)))
done = [op for op in run.history if op.outcome == "ok"]
written = sum(op.f == "append" for op in done)
seen = max((len(op.result.split()) for op in done if op.result), default=0)
reveal("local_reads",
       "stale" if seen < written - 1
       else "future" if seen > written + 1 else "nothing",
       f"Bob completed {written} appends, and Ann saw {seen} of them.")

# %% [markdown]
# Bob's writes complete on the new primary, while Ann keeps reading the old primary's state.
# These **stale reads** violate linearizability.
# The round trip to the backup is how a primary verifies that it has not been replaced.
# With monotonic clocks whose drift is bounded, a *lease* can make local reads safe (lab 10).
#
# The [notes on synchronous replication](../notes/04_primary_backup.md#Synchronous-replication) state the whole protocol, prove that it is linearizable, and compare it with chain replication.

# %% claim solved
assert "not linearizable" in output and seen == 2 and written > 10
assert "[get lacks b3 and " in output

# %% [markdown]
# ## 6. On real processes
# Now your view service, three of your servers, and the clients of Ann and Bob each run in their own process.
# In this tour, you kill a primary with SIGKILL in the middle of a request, and then depose its successor.

# %% cluster recorded=failover_tour
from tours import failover
tour = await failover.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# A failover is not instant.
# Clients stall while the view service detects the failure, the new primary transfers its state,
# and the clients learn the new view.

# %% [markdown]
# ## 7. Measure the cost
# The next cell measures the median latency of 150 appends on the asynchronous store, and on your store with and without a backup.

# %% chart
from measurements import median_ms

latency = {
    "asynchronous": median_ms(AsyncStore, 2, FailoverClient),
    "primary and backup": median_ms(Store, members("Store"), StoreClient),
    "primary alone": median_ms(Store, members("Store", 1), StoreClient)}
for name, ms in latency.items():
    print(f"{name:18} {ms:5.1f} ms")

# %% [markdown]
# Synchronous replication adds a round trip to the backup to every operation, which doubles the latency here.
# This is why a synchronous backup is usually close to its primary, and replicas on other continents are usually asynchronous.

# %% claim solved
assert abs(latency["primary alone"] - latency["asynchronous"]) < 1
assert 1.9 < latency["primary and backup"] / latency["asynchronous"] < 2.1

# %% [markdown]
# ## 8. Summary
# The primary orders requests, and replies only after the backup has executed them, so every acknowledged write survives the crash of either one.
# While there is no up-to-date backup, the primary has the only copy.
# The reply table is part of the replicated state, so a retry after a failover is not executed twice.
# A new backup gets a state transfer before the primary acknowledges the view.
# Fencing prevents a deposed primary from completing new requests, including reads.
#
# | term | meaning |
# |---|---|
# | state-machine replication | Replicas execute the same deterministic operations in the same order. |
# | synchronous replication | The primary replies only after the backup has acknowledged the request. |
# | state transfer | One replica copies its state to another. |
# | fencing | Servers reject messages from a primary that has been replaced. |
# | epoch | A number that increases whenever the primary changes; here, the view number. |

# %% [markdown]
# ### Questions
# 1. A primary without a backup is cut off from the view service. Can it safely keep serving requests?
# 2. What happens if the primary and the backup crash within 10 ms of each other?
# 3. Suppose the store had an operation that appends the current time. What would go wrong, and how would you fix it?
# 4. The backup n2 has executed Ann's append, but n1 crashed before replying. Trace her retry through the new primary.
# 5. What could go wrong if the primary acknowledged a view as soon as it learned of it?
#
# <details><summary>Answers</summary>
#
# 1. Yes. The view service may appoint a backup, but it cannot promote that backup until this primary acknowledges the new view.
# 2. The data is lost, because both copies were in memory. The store becomes unavailable, but it never serves requests from an empty state. Tolerating f crashes takes f + 1 copies, provided that a separate service, here the view service, decides which copies count. The majority quorums of lab 05 need no such service, but take 2f + 1.
# 3. The two servers would read different times, and their states would diverge. The primary must choose the time and forward it with the request, or forward the resulting state instead.
# 4. n2 finds her session and request number in its reply table, and returns the recorded reply. The list contains her entry once.
# 5. If the primary crashed during the state transfer, the view service would promote a backup that lacks the data.
#
# </details>
#
# ### In production
# - DRBD mirrors a disk to a second machine, and calls its synchronous mode protocol C. With `synchronous_commit = remote_apply`, PostgreSQL waits until its synchronous standbys have applied a transaction.
# - VMware FT replicates a whole virtual machine as a state machine. An atomic test-and-set on shared storage decides which replica continues after a failure.
# - In HDFS, the JournalNodes fence an old NameNode by its epoch number. Operators can configure further fencing methods, such as killing the process or cutting the machine's power.
#
# ### Going further
# - 15 min: reply to a duplicate request from the reply table, without contacting the backup. Is that safe, even for a get?
# - 1 h: when a backup rejoins in the same incarnation, send it only what it missed. What must each server remember?
# - An evening: build chain replication with three servers, where writes enter at the head and the tail serves reads. Which messages do you save, and which servers need fencing?
#
# ### Reading
# - Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach: A Tutorial* (1990).
# - Budhiraja, Marzullo, Schneider and Toueg, *The Primary-Backup Approach* (1993), for a specification and for bounds on failover time.
# - Scales, Nelson and Venkitachalam, *The Design of a Practical System for Fault-Tolerant Virtual Machines* (2010), sections 2 and 3.
# - van Renesse and Schneider, *Chain Replication for Supporting High Throughput and Availability* (2004).
#
# #### Reading guide
# van Renesse and Schneider, *Chain Replication for Supporting High Throughput and Availability* (2004).
# Read sections 2 to 4 (about 40 minutes).
# Skip the simulations in section 5, and everything after them.
#
# 1. The tail answers queries from its own state, but local reads broke your primary in "Break it". Which assumption in section 3 makes the difference? Give a run in which a chain returns a stale value if its master detects failures as your view service does.
# 2. Count the message delays from a client's request to its reply, for an update and for a query, in a chain of t servers. Do the same for your store, extended to t − 1 backups that the primary contacts in parallel. Which is faster for t = 2, and for t = 5?
# 3. Compare "Extending a Chain" in section 3 with the state transfer of exercise 4.9. What happens to client requests during the copy in each? What must the old tail remember, and which step plays the role of the primary's acknowledgement of a view?
#
# The view service is still a single point of failure: without it, no failover is possible.
# Leaderless replication avoids it by using quorums instead of a primary, and in Raft the servers elect their own leader.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("04")
