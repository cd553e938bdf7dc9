# %% [markdown]
# # Lab 01: Messages and failures
# > Table 4 disputes its bill. The waiter entered each order correctly, and the server did exactly what it was asked. What happened?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | Python classes and dictionaries; lab 00 is helpful but optional |
# | You will be able to | state a system model; explain why a timeout does not mean failure; implement RPC with retries and at-most-once execution; decide what a server must persist, and when; tell safety from liveness |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import history_figure, simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. A lost reply
# A café keeps a tab for each table on a small computer behind the bar.
# When table 4 orders an espresso, the waiter's handheld sends `append("table 4", "espresso;")` over the wireless network.
# The computer executes every order that it receives, and replies.
# If no reply arrives, the handheld sends the order again.
#
# The handheld is a **client** (`c1`), and the computer is a key-value **server** (`n1`).
# Each order is a **remote procedure call** (RPC): it looks like a function call to the caller, but consists of a request and a reply that cross the network.
# In the first run, the waiter orders an espresso and a tea and then reads the tab.
# The network drops messages at random, and in this run it drops just one: the reply to the first order.

# %% predict
predict("1.7", "What ends up on table 4's tab?", key="naive_tab",
        options={"once": "each order once", "duplicate": "one order twice",
                 "missing": "only one of the orders"})

# %% run
from diagram_notes import executions

waiter = {"c1": [("append", "table 4", "espresso;"),
                 ("append", "table 4", "tea;"),
                 ("get", "table 4")]}
run = simulate(NaiveServer, nodes=1, client=NaiveClient, workload=waiter,
               seed=0, loss=0.25)
spacetime(run, title="The reply to the first order is lost",
          notes=executions(run), labels={"Reply": "reply #{0.number}"})

# %% claim
assert output.count("executes espresso") == 2
assert "get returns espresso;espresso;tea;" in output

# %% [markdown]
# Each arrow is a message, and an arrow that ends in a cross was lost.
# The first request reaches n1 after 9.3 ms and is executed, but the reply is lost.
# After 60 ms, c1 times out and retries, and n1 executes the order again.
# The two later calls are normal RPCs, with one request and one reply each.
#
# The run's **history** lists each operation with the result that the client saw.

# %% claim
(lost,) = run.trace.of_kind("drop")
assert isinstance(lost.data, Reply) and round(lost.time_us / 1000, 1) == 9.3
assert [(e.time_us, e.data.number) for e in run.trace.of_kind("send") if e.node == "c1"][:2] == [(0, 1), (60_000, 1)]
assert len(run.trace.of_kind("send")) == 8

# %% run
def report_tab(run, key):
    """Print the history, and reveal the outcome of the prediction `key`."""
    print(*run.history, sep="\n")
    tab = list(run.history)[-1].result or ""
    counts = [tab.count(order) for order in ("espresso;", "tea;")]
    outcome = ("missing" if 0 in counts
               else "duplicate" if max(counts) > 1 else "once")
    return reveal(key, outcome, f"The tab is {tab!r}.")

report_tab(run, "naive_tab")

# %% claim
assert "The tab is 'espresso;espresso;tea;'" in output

# %% [markdown]
# To the client, a lost reply looks exactly like a lost request.
# More acknowledgements would not remove the doubt, because the last one could always be lost too.
# This is the **two generals problem**: two generals who communicate through messengers that may be captured can never both be certain that they have agreed to attack.
#
# What we can choose is whether the client retries and whether the server filters out duplicates.
# These choices determine the **delivery semantics**.
#
# | semantics | a request is executed | how to get it |
# |---|---|---|
# | **at most once** | once or not at all | never retry, or have the server filter out duplicates |
# | **at least once** | one or more times | retry until a reply arrives |
# | **exactly once** | once | retry until a reply arrives, *and* filter out duplicates |
#
# An operation is **idempotent** if executing it twice in a row has the same effect as executing it once.
# For such operations, retrying alone is enough, unless another write can come between the two executions.
# An append is not idempotent, so in this lab you will build both the retries and the duplicate filter.
#
# ### A remote call is not a local call
# An RPC library gives the caller a **stub**: a local function that encodes (*marshals*) its arguments into a request, and waits for the reply.
# That hides the messages, but not their consequences.
# A remote call is thousands of times slower than a local one, and its arguments are copied, because the two sides share no memory.
# Above all, the server or the network can fail while the caller keeps running, which is called a **partial failure**.
# A local call returns or raises an exception. A remote call can also time out, and then the caller does not know whether it was executed.
#
# ### The system model
# A protocol can be correct only relative to its assumptions, which are called the **system model**.
# This lab assumes the following.
#
# - **Network**: messages may be lost, delayed, duplicated or reordered, but not corrupted. If you keep resending a message to a running node, it eventually gets through (a **fair-loss link**).
# - **Timing**: there is no upper bound on message delay or processing time (the **asynchronous** model).
# - **Failures**: a server may crash, lose its memory and restart with its disk intact (**crash-recovery**). Clients do not restart. Two other common failure models are **crash-stop**, where a crashed node never returns, and **Byzantine**, where a faulty node may do anything (lab 11).

# %% [markdown]
# ## 2. Nodes and messages
# In this course, a **node** is a class with event handlers.
# The runtime calls a handler when a message arrives or a timer fires.
# The handler updates the node's state, sends messages and returns, without ever blocking or opening a socket.
# That is why the same class runs in the simulator, in a model checker and as a real process.
#
# A **message** is a small immutable value.
# Here are two message types and a server.
# `unwritten("1.1")` marks the method that you will supply.

# %% run
show_source(Echo, EchoReply, EchoServer)

# %% [markdown]
# ### Exercise 1.1: echo
# `self.send(peer, message)` returns immediately and does not tell you whether the message arrives.
# Replace the `raise` line with your code, run the cell with Shift+Enter, and then run the check below it.
# If a check fails, its report also shows anything that your handler printed.

# %% exercise=1.1
@exercise("1.1", into=EchoServer)               # about 1 line
def on_echo(self, source: NodeId, request: Echo) -> None:
    """Send `source` an EchoReply with `request.text`. Send nothing else."""
    # STUB: use self.send and EchoReply
    # BEGIN SOLUTION
    self.send(source, EchoReply(request.text))
    # END SOLUTION

# %% check=1.1
check("1.1")

# %% hints=1.1
# - A reply is an ordinary message that you have to send. The handler's return value is ignored.
# - `self.send` takes a destination and a message. `source` is the node that sent the request.
# - Call `self.send(source, EchoReply(...))` with `request.text`.

# %% [markdown]
# ## 3. Unique ids without coordination
# Distributed systems often need unique ids, for example to number receipts.
# A central counter would work, but no node could get an id while the counter was unreachable.
# We want each node to generate ids on its own.
#
# Each of our id servers has a name, `self.id`, and counts in `self.made` how many ids it has generated since it started.

# %% predict
predict("1.2", "Is the node's name plus self.made, as in n1-17, a unique id?",
        key="counter_ids",
        options={"yes": "yes", "nodes": "no: two nodes can collide",
                 "crashes": "no: a crash can cause a collision"})

# %% run
show_source(NewId, NewIdReply, IdServer)

# %% [markdown]
# To find out, we request ids from two nodes, crash and restart n1, and request one more.

# %% run
class CounterIds(IdServer):
    def new_id(self):
        return f"{self.id}-{self.made}"

def crash_then_request(run):
    run.at(200, run.crash, "n1").at(210, run.restart, "n1")
    run.at(300, run.invoke, "c1", "new_id", "n1")

requests = [("new_id", "n1"), ("new_id", "n2"), ("new_id", "n1")]
run = simulate(CounterIds, nodes=2, client=IdClient, script=crash_then_request,
               workload={"c1": requests})

# %% chart
*before, after = [operation.result for operation in run.history]
collision = "crashes" if after in before else "yes"
reveal("counter_ids", "nodes" if len(set(before)) < len(before) else collision,
       f"Before the crash: {', '.join(before)}. After the crash: {after}.")

# %% [markdown]
# The crash reset the counter, so n1 issued `n1-1` twice.
# Ordinary attributes do not survive a crash. Only `self.storage`, the node's **stable storage**, does.
# Each period from a start to the next crash is called an **incarnation** of the node, and `self.boots` numbers them.
#
# ### Exercise 1.2: generate a unique id
# Consider three calls: the first one at n1, the first one at n2, and the first one at n1 after a restart. What tells each pair apart?

# %% claim
assert (before, after) == (["n1-1", "n2-1", "n1-2"], "n1-1")

# %% exercise=1.2
@exercise("1.2", into=IdServer)                 # about 1 line
def new_id(self) -> str:
    """Return a string that no other call, on any node, ever returns.

    - Do not communicate with other nodes.
    - Do not rely on the clock: two calls can happen at the same instant, and a
      clock can be set back.

    You may use `self.id`, `self.boots`, `self.made` and `self.storage`. The
    server increments `self.made` before each call.
    """
    # STUB: what makes this call unique?
    # BEGIN SOLUTION
    return f"{self.id}-{self.boots}-{self.made}"
    # END SOLUTION

# %% check=1.2
check("1.2")

# %% hints=1.2
# - An id could collide with one from another node, from an earlier incarnation, or from an earlier call.
# - Give the id one part for each of these three cases, and put a separator between the parts.
# - Join `self.id`, `self.boots` and `self.made` with dashes in an f-string. Without separators, "n1" + "11" and "n11" + "1" are the same string.

# %% [markdown]
# ## 4. A key-value server
# The café's server maps each key, such as `"table 4"`, to a string.
# It supports three operations: get, put and append.
# The field `f` of a `Request` names the operation.
# Each client numbers its requests, and one client's sequence of requests is called a **session**.

# %% run
show_source(Request, Reply, KeyValueServer)

# %% [markdown]
# ### Exercise 1.3: get, put and append

# %% exercise=1.3
@exercise("1.3", into=KeyValueServer)           # about 7 lines
def apply(self, request: Request) -> str | None:
    """Execute `request` on the dict `self.tabs`, and return its result.

    - "get" returns the key's value, or None if the key was never written.
    - "put" sets the key to `request.value` and returns None.
    - "append" adds `request.value` to the end of the key's value and returns
      the new value. A missing key counts as the empty string.

    Execute every request, even a duplicate. Exercise 1.7 deals with those.
    """
    # STUB: handle each value of request.f
    # BEGIN SOLUTION
    match request.f:
        case "get":
            return self.tabs.get(request.key)
        case "put":
            self.tabs[request.key] = request.value
            return None
        case "append":
            old = self.tabs.get(request.key, "")
            self.tabs[request.key] = old + request.value
            return self.tabs[request.key]
    # END SOLUTION

# %% check=1.3
check("1.3")

# %% hints=1.3
# - `self.tabs` is an ordinary dict. What does `dict.get` return for a missing key?
# - There are three cases. A get only reads, a put only writes, and an append does both.
# - Use `match request.f:`. For an append, set `self.tabs[request.key] = self.tabs.get(request.key, "") + request.value` and return the new value.

# %% [markdown]
# ## 5. Timeouts and retries
# The runtime hands the client one operation at a time by calling `on_invoke`.
# The client must end each operation in one of three ways.
#
# | call | meaning |
# |---|---|
# | `self.complete(operation, result)` | The operation took effect, with this result. |
# | `self.fail(operation)` | It **certainly** did not take effect, and never will. |
# | `self.give_up(operation)` | The outcome is **unknown**: it may have taken effect, or may still do so. |
#
# `self.set_timer(name, after_ms)` schedules one call of `on_timer(name)`, and replaces any timer with the same name.
# `self.cancel_timer(name)` cancels it.
# Our client waits `RETRY_MS` (60 ms) for each reply, and makes at most `TRIES_MAX` (5) attempts in total.

# %% claim
assert (RETRY_MS, TRIES_MAX) == (60, 5)

# %% run
show_source(RetryingClient)

# %% [markdown]
# ### Exercise 1.4: send a request

# %% exercise=1.4
@exercise("1.4", into=RetryingClient)           # about 6 lines
def on_invoke(self, operation: Operation) -> None:
    """Send `operation` to `self.server` as a Request, and set the retry timer.

    - Give each operation the next sequence number, `self.number`: 1, 2, 3, ...
    - Use `self.id` as the request's session.
    - Store the operation in `self.pending` and the request in `self.request`,
      and set `self.tries` to 1. The next two exercises rely on these.
    - Set the timer "retry" to RETRY_MS.

    Like a Request, an Operation has the fields `f`, `key` and `value`.
    """
    # STUB: build, store and send a Request
    # BEGIN SOLUTION
    self.number += 1
    self.tries = 1
    self.pending = operation
    self.request = Request(self.id, self.number, operation.f, operation.key,
                           operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)
    # END SOLUTION

# %% check=1.4
check("1.4")

# %% hints=1.4
# - Everything that a retry will need must be stored in an attribute before this method returns.
# - Increment `self.number` first. Then build one Request, store it, send it and set the timer.
# - Use `self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)`, then `self.send(self.server, self.request)` and `self.set_timer("retry", RETRY_MS)`.

# %% [markdown]
# ### Exercise 1.5: handle a timeout
# When the timer fires, the request or the reply may have been lost, or one of them may just be slow.
# After the last attempt, which of the three outcomes can the client truthfully report?
#
# Compare a run in which all five requests are lost with one in which all five replies are lost. What does the client see in each, and what is on the tab?

# %% exercise=1.5
@exercise("1.5", into=RetryingClient)           # about 7 lines
def on_timer(self, name: str) -> None:
    """Retry the pending request, or end the operation if no attempts are left.

    - Make at most TRIES_MAX attempts in total.
    - To retry, resend the same request with the same sequence number,
      increment `self.tries`, and set the timer "retry" to RETRY_MS again.
    - When the last attempt times out, report the outcome that matches what the
      client knows. Set `self.pending` to None, and leave no timer set.
    """
    # STUB: are any attempts left?
    # BEGIN SOLUTION
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
    else:
        self.tries += 1
        self.send(self.server, self.request)
        self.set_timer("retry", RETRY_MS)
    # END SOLUTION

# %% check=1.5
check("1.5")

# %% hints=1.5
# - The server can recognize a retry only if it is identical to the original request.
# - There are two branches, depending on whether any attempts are left. Only one of them sets a timer.
# - After the last attempt, call `self.give_up(self.pending)` and set `self.pending = None`. A timeout proves neither success nor failure.

# %% [markdown]
# ### Exercise 1.6: match replies to requests
# Replies can be delayed or duplicated.
# A late reply to request 3 must not complete operation 4.

# %% exercise=1.6
@exercise("1.6", into=RetryingClient)           # about 5 lines
def on_reply(self, reply: Reply) -> None:
    """Complete the pending operation if `reply` belongs to it.

    - The operation's result is `reply.result`.
    - Ignore any other reply, such as a late one or a duplicate.
    - On completion, cancel the timer "retry" and set `self.pending` to None.

    You may assume that every reply is for this client's own session.
    """
    # STUB: is this the expected reply?
    # BEGIN SOLUTION
    if self.pending is None or reply.number != self.number:
        return  # a reply to an operation that has already ended
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None
    # END SOLUTION

# %% check=1.6
check("1.6")

# %% hints=1.6
# - There are two reasons to ignore a reply: no operation is pending, or the pending one has a different sequence number.
# - Return early in those cases. Otherwise cancel the timer, complete the operation and clear `self.pending`.
# - Start with `if self.pending is None or reply.number != self.number: return`.

# %% [markdown]
# ### All together: every operation terminates
# This check runs your client and server on a network that loses 15% of the messages, duplicates another 15%, and delays a few beyond the timeout.

# %% check=1.R
check("1.R")

# %% [markdown]
# ## 6. At-most-once execution
# Your client now retries, but your server still executes every request that it receives.
# In the next run, the network duplicates messages as well as losing them.

# %% run
from diagram_notes import executions, is_about_an_order

run = simulate(KeyValueServer, nodes=1, client=RetryingClient, workload=waiter,
               seed=3, loss=0.2, duplication=0.3)
spacetime(run, title="The server executes a retry as a new order",
          notes=executions(run), show=is_about_an_order)

# %% claim solved
assert output.count("executes tea") == 2

# %% [markdown]
# Look at the second order, the tea.
# Its request arrives at 22.1 ms, and the reply is lost.
# The retry arrives at 77.3 ms and is executed as well.
#
# The server needs **duplicate detection**, and the pair (session, sequence number) identifies each request.
# Remembering every request forever would use unbounded memory.
# Before you start, think about what the server can safely forget, given that a client has only one operation outstanding at a time.

# %% claim solved
teas = [e for e in run.trace.of_kind("deliver") if e.node == "n1" and e.data.number == 2]
assert [round(e.time_us / 1000, 1) for e in teas] == [22.1, 77.3]
assert run.trace.of_kind("drop")[0].data == Reply("c1", 2, "espresso;tea;")
assert list(run.history)[-1].result == "espresso;tea;tea;"

# %% run
show_source(AtMostOnceServer)

# %% [markdown]
# ### Exercise 1.7: filter out duplicates
# This exercise gives you the requirements and leaves the design to you.
#
# Suppose that request 1 of c1 is a get, and its reply is lost. Another client then appends to that key.
# Now c1's retry arrives, then its request 2, and then one more copy of request 1.
# Which of the three does the server execute, and what does it reply to each?

# %% exercise=1.7
@exercise("1.7", into=AtMostOnceServer)         # about 6 lines
def on_request(self, source: NodeId, request: Request) -> None:
    """Handle a request so that it is executed at most once.

    - A request is new if its number is higher than any seen in its session.
      Numbers may have gaps. Execute a new request and reply to `source`.
    - Every retry of a session's latest request gets the original Reply.
    - Any older request has no effect and gets no reply.
    - Use a constant number of entries per session, not one per request.

    `self.apply(request)` executes a request and returns its result. The dict
    `self.answered` is there to map each session to its latest Reply. Exercise
    1.8 restores it after a crash, so if you find a Reply in it, that request
    has already been executed.
    """
    # STUB: is this request new?
    # BEGIN SOLUTION
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    if request.number == last.number:
        self.send(source, last)
    # END SOLUTION

# %% check=1.7
check("1.7")

# %% hints=1.7
# - Once a client sends request 5, it no longer needs the reply to request 4. So one reply per session is enough, and its number tells you whether a request is new, a retry or stale.
# - Execute a new request and store the whole Reply in `self.answered` under its session. If the number equals the stored one, resend the stored reply. If it is lower, do nothing.
# - Start with `last = self.answered.get(request.session)`. If `last is None or request.number > last.number`, execute the request and update both `last` and the dict. End with `if request.number == last.number: self.send(source, last)`.

# %% [markdown]
# ### All together: safety under any message order
# Correctness properties come in two kinds.
# A **safety** property says that nothing bad ever happens, such as "no order is executed twice".
# A violation happens at a specific step and can never be undone.
# A **liveness** property says that something good eventually happens, such as "every operation terminates".
# We need both, since a server that does nothing is perfectly safe.
#
# Check 1.R tested liveness, using a generous deadline in place of "eventually".
# The next check tests safety.
# It runs two clients against your server under many random **schedules**, or orders of events, in which messages are reordered, duplicated or never delivered.
# It then verifies that the results are **linearizable**: each completed operation appears to take effect exactly once, at some instant between its invocation and its response.
# An operation with an unknown outcome may take effect once, or not at all.

# %% check=1.A
check("1.A")

# %% [markdown]
# ### Break it
# The server below is yours, except that it clears `self.answered` before each request.
# We run it with the same seed as before.

# %% predict
predict("1.7", "What ends up on the tab with the forgetful server?",
        key="forgetful_tab",
        options={"once": "each order once", "duplicate": "one order twice",
                 "missing": "only one of the orders"})

# %% run
class Forgetful(AtMostOnceServer):
    def on_request(self, source, request):
        self.answered = {}
        AtMostOnceServer.on_request(self, source, request)

run = simulate(Forgetful, nodes=1, client=RetryingClient, workload=waiter,
               seed=3, loss=0.2, duplication=0.3)
report_tab(run, "forgetful_tab")

# %% [markdown]
# The duplicate tea is back, unless your server also keeps its replies somewhere else.
# With retries, at-most-once execution depends entirely on the server remembering what it has executed.

# %% claim solved
assert "The tab is 'espresso;tea;tea;'" in output
fixed = simulate(AtMostOnceServer, nodes=1, client=RetryingClient, workload=waiter, seed=3, loss=0.2, duplication=0.3)
assert list(fixed.history)[-1].result == "espresso;tea;"

# %% [markdown]
# ## 7. Crash recovery
# So far, the server keeps its replies and the tabs only in memory.
# Suppose the café has a power cut: the server crashes at 100 ms and restarts 30 ms later.

# %% run
from diagram_notes import lost_orders

def power_cut(run):
    run.at(100, run.crash, "n1").at(130, run.restart, "n1")

run = simulate(AtMostOnceServer, nodes=1, client=RetryingClient,
               workload=waiter, seed=8, loss=0.2, script=power_cut)
spacetime(run, title="A crash loses acknowledged orders", notes=lost_orders)

# %% claim solved
assert "executes tea" in output
assert "get returns None" in output

# %% [markdown]
# The server acknowledged both the espresso and the tea, yet the final `get` returns None.
# The orders were not **durable**.
#
# `self.storage.save(name=value, ...)` writes to stable storage, and `self.storage.get(name, default)` reads from it.
# Each call to `save` is **atomic**: either all of its values survive a crash or none do.
# However, a crash can occur between two saves, or between a save and a send.
#
# Storage accepts only immutable values, so you cannot save a dict directly.
# `pairs(d)` converts a dict to a tuple of pairs, and `dict(...)` converts it back.

# %% claim solved
assert [(op.outcome, op.result) for op in run.history] == [("ok", "espresso;"), ("ok", "espresso;tea;"), ("ok", None)]

# %% [markdown]
# We start with recovery.
# Whenever the server starts, it reads back what its previous incarnation saved.

# %% run
show_source(RecoveringServer, DurableServer)

# %% [markdown]
# ### Exercise 1.8: recover after a crash

# %% exercise=1.8
@exercise("1.8", into=RecoveringServer)         # about 2 lines
def recover(self) -> None:
    """Restore the dicts `self.tabs` and `self.answered` from stable storage.

    - They were saved with `pairs(...)`, under the names "tabs" and "answered".
    - If nothing has been saved yet, both are empty.
    """
    # STUB: use self.storage.get
    # BEGIN SOLUTION
    self.tabs = dict(self.storage.get("tabs", ()))
    self.answered = dict(self.storage.get("answered", ()))
    # END SOLUTION

# %% check=1.8
check("1.8")

# %% hints=1.8
# - What should `self.storage.get` return when nothing has been saved under that name?
# - Pass an empty tuple as the default: `dict(())` is an empty dict.
# - Use `self.tabs = dict(self.storage.get("tabs", ()))`, and do the same for `answered`.

# %% [markdown]
# ### When to save
# A handler that accepts a write has two effects: it saves, and it sends a reply.
# The next experiment tries both orders on a tiny server, and crashes it between the two effects.

# %% predict
predict("1.9", "To keep every acknowledged write, when must the server save?",
        key="save_order",
        options={"before": "before it replies", "after": "after it replies",
                 "either": "either order works"})

# %% run
def crash_mid_handler(run):
    run.at(0.5, run.crash_within, "n1", 1)  # after the handler's first effect
    run.at(30, run.restart, "n1")

# %% chart
safe = []
for when, server in (("before", SaveThenReply), ("after", ReplyThenSave)):
    run = simulate(server, nodes=1, client=NaiveClient,
                   workload={"c1": [("put", "table 4", "cake;")]},
                   script=crash_mid_handler)
    (put,), tab = run.history, run.observe("n1")["tab"]
    print(f"{server.__name__}: the put's outcome is {put.outcome}, "
          f"the tab is {tab!r}")
    if put.outcome != "ok" or tab == "cake;":
        safe.append(when)
reveal("save_order", safe[0] if len(safe) == 1 else "either")

# %% [markdown]
# If the server saves first, the crash costs only a retry.
# If it replies first, the client believes in a write that no longer exists.
#
# ### Exercise 1.9: persist before replying

# %% claim
assert safe == ["before"] and "ReplyThenSave: the put's outcome is ok, the tab is None" in output
assert "SaveThenReply: the put's outcome is ok, the tab is 'cake;'" in output

# %% exercise=1.9
@exercise("1.9", into=DurableServer)            # about 7 lines
def on_request(self, source: NodeId, request: Request) -> None:
    """Handle a request as in exercise 1.7, but make its effects durable.

    - Keep each session's latest Reply in `self.answered`.
    - Save `self.tabs` and `self.answered` atomically before sending the reply.
      Use `pairs(...)` and the names "tabs" and "answered".
    - A retry gets the same reply after a crash as before it, even for a get.
    """
    # STUB: add a save to your 1.7 answer
    # BEGIN SOLUTION
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)
    # END SOLUTION

# %% check=1.9
check("1.9")

# %% hints=1.9
# - For each line, ask what the client has been told and what is on disk if the server crashes right after it.
# - Save before you send, and use a single save. With two saves, a crash could persist the order but not the record that it was executed.
# - After storing the reply, call `self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))`. Send the reply after that.

# %% [markdown]
# ### All together: crashes at any point
# This check adds crashes to the random schedules, including crashes in the middle of your handler.

# %% check=1.D
check("1.D")

# %% [markdown]
# The [notes on RPC and duplicate detection](../notes/01_messages_and_failures.md#Remote-procedure-calls) state the whole protocol, and prove that it executes each request at most once.
#
# What does a pass tell you?
# **Deterministic simulation** tests your actual code under far more faults than you could try by hand, and it can replay any failure.
# But it samples schedules, so it can miss a rare bug.
# **Model checking** explores every schedule, but only within bounds such as two clients and one crash.
# Neither says anything about faults outside the system model, such as a disk that loses saved data.

# %% [markdown]
# ## 8. On real processes
# Now your `DurableServer` and your `RetryingClient` each run in their own process.
# In this tour, you drop replies, kill the server with SIGKILL, and start a new process with the same storage.

# %% cluster recorded=retries_tour
from tours import retries
tour = await retries.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# ## 9. The cost of message loss
# How often do retries cause duplicates if the server does not filter them?
# We send a morning's orders (`datasets/cafe_orders`, a synthetic data set) to the naive server at increasing loss rates.

# %% chart
from labkit import dataset

orders = dataset("cafe_orders")
calls = [("append", f"table {row.table}", f"#{row.order} {row.item};")
         for row in orders.itertuples()]
print(len(calls), "orders, starting with", calls[0])

# %% chart
for loss in (0, 0.05, 0.1, 0.2, 0.3):
    run = simulate(NaiveServer, nodes=1, client=NaiveClient, loss=loss,
                   workload={"c1": calls}, until_ms=60_000)
    all_tabs = "".join(run.observe("n1")["tabs"].values())
    duplicated = sum(all_tabs.count(value) > 1 for _, _, value in calls)
    print(f"{loss:>4.0%} loss: {duplicated:>3} of {len(calls)} orders "
          "duplicated")

# %% [markdown]
# An order is duplicated when the reply to its first execution is lost, so we expect the share of duplicates to be close to the loss rate.
# With only 120 orders the match is rough: at 20% loss, we would expect 24 duplicates and get 18.
#
# Loss also increases **latency**, the time from invocation to response.
# `run.history.to_frame()` returns a pandas table with one row per operation.

# %% claim
assert "20% loss:  18 of 120" in output and " 0% loss:   0 of 120" in output

# %% chart
run = simulate(KeyValueServer, nodes=1, client=RetryingClient, loss=0.2,
               workload={"c1": calls[:60]}, until_ms=60_000)
frame = run.history.to_frame()
latency_ms = frame.returned_ms - frame.invoked_ms
print(latency_ms.describe().round(1).to_string())

# %% [markdown]
# The median latency (the row marked 50%) is about 13 ms.
# Each lost message adds a timeout of 60 ms, and the slowest operation waited for two of them.
# Loss therefore hurts the slowest operations, the **tail latency**, much more than the median.

# %% claim solved
assert round(latency_ms.median()) == 13 and 2 * RETRY_MS < latency_ms.max() < 3 * RETRY_MS

# %% [markdown]
# ## 10. Summary
# A client cannot tell a lost request from a lost reply, so after a timeout the outcome is unknown.
# Retries are safe if the server detects duplicates, and with one outstanding request per client, it needs to store only one reply per session.
# To keep that guarantee across crashes, the server must persist its data and its replies atomically before it responds.
#
# | term | meaning |
# |---|---|
# | system model | The assumptions that a protocol makes about the network, timing and failures. |
# | at most once | A request is executed once or not at all. |
# | at least once | A request is executed one or more times. |
# | idempotent | Repeating the operation has no further effect. |
# | session | One client's sequence of numbered requests. |
# | stable storage | Storage that survives a crash. |
# | safety, liveness | Nothing bad ever happens; something good eventually happens. |

# %% [markdown]
# ### Questions
# 1. Why must a retry carry the same sequence number as the original request?
# 2. The server stores only one reply per session. Which property of the client makes that sufficient?
# 3. Your client gives up after five attempts and moves on to the next order. Can the first order still appear on the tab later?
# 4. Do your client and server provide exactly-once semantics?
# 5. A put is idempotent. Does it still need duplicate detection?
#
# <details><summary>Answers</summary>
#
# 1. The server recognizes duplicates by their sequence number. With a new number, the retry would be a new order.
# 2. The client has only one operation outstanding. By the time it sends request 5, it has stopped waiting for the reply to request 4.
# 3. Yes. A delayed copy is executed if it reaches the server before any later request of that session does. That is why the outcome is unknown.
# 4. Only for operations that complete. An operation that the client gives up on is executed at most once. Exactly-once execution of every operation would require retrying indefinitely, and a server that eventually stays up.
# 5. Yes. A delayed duplicate of a put could overwrite a newer value, whether another client wrote it or the same one.
#
# </details>
#
# ### In production
# - [Stripe's API](https://docs.stripe.com/idempotency) accepts an idempotency key with a request. It stores the first response for at least 24 hours and returns it for every retry.
# - Kafka's idempotent producer attaches a producer id and a sequence number to each batch, and the broker discards duplicates.
# - TCP numbers bytes and discards duplicates, but only within one connection. After reconnecting, an application still cannot tell whether its last request was executed.
#
# ### Going further
# - 15 min: detect duplicates by hashing the operation instead of using its sequence number. What goes wrong?
# - 1 h: a client that restarts forgets its sequence number. Either persist the number or start a new session for each incarnation, and compare the costs.
# - An evening: allow each client up to eight outstanding operations. What must the server remember now, and for how long?
#
# ### Reading
# - Birrell and Nelson, *Implementing Remote Procedure Calls* (1984), section 3, for retries and duplicate detection.
# - Lampson, *Hints for Computer System Design* (1983), section 4, for end-to-end error recovery.
# - Helland, *Idempotence Is Not a Medical Condition* (2012), for the same problems in practice.
#
# #### Reading guide
# Saltzer, Reed and Clark, *End-to-End Arguments in System Design* (1984).
# Read from the introduction through "Identifying the ends" (about 25 minutes).
# Skip "Secure transmission of data", and everything from the history onwards.
#
# 1. The paper lists five threats to a careful file transfer. Which of them do your client and your server from exercise 1.9 handle, and which are outside this lab's system model? Which would a perfectly reliable network remove?
# 2. What would the ARPANET's RFNM tell the waiter's handheld, and what does your server's `Reply` tell it? "Delivery guarantees" also describes a host that acknowledges a message as soon as it accepts it. What would your server have to do before such an acknowledgement, and for which operations of exercise 1.3 would that be enough?
# 3. Your client reports an unknown outcome, so the waiter enters the espresso again. Use "Duplicate message suppression" to explain why exercise 1.7 cannot prevent a double charge. Where are the ends in this case, and what would you change?

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("01")
