# %% part=store

# %% [markdown]
# # Lab 10a: State-machine replication and client sessions
# > A customer places one order, and the shop delivers it twice. No server crashed, and all replicas agree. What went wrong?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 09, parts a to c; retries from lab 01 |
# | You will be able to | build a replicated state machine on Raft; use client sessions to execute a retried command exactly once; explain when a leader may reply, and what a client knows after a timeout |
# | Notes | The notes on client sessions state all the rules. Try exercise 10.1 before you read them. |

# %% setup
from labkit import KeyValue, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, replay, reveal, show_source
from labkit import simulate, spacetime, start_cluster
from labkit import hand_in
from labkit.figures import availability, sweep
from given import *

# %% [markdown]
# ## 1. A duplicate order
# Your Raft from lab 09 replicates a log.
# In this lab, each log entry is a command for a key-value store.
# An online shop uses the store: it records an order by appending the item to the customer's key.
#
# This is **state-machine replication**: if replicas start in the same state and apply the same deterministic commands in the same order, they stay identical.
# Consensus provides the order.
# The commands must not depend on anything outside the log, such as a local clock or a random number.
#
# Below, Ana and Ben order six items each.
# The network loses one message in five, and a client that gets no reply retries its request.

# %% predict
predict("10.1",
        "All 12 orders are acknowledged. How many of the items are stored "
        "more than once in a typical run?",
        key="duplicated_items",
        options={"few": "at most 4",
                 "half": "5 to 8",
                 "most": "9 or more"})

# %% run
items = ("tea", "jam", "tar", "oil", "rye", "fig")
orders = {who: [("append", who, f"{item};") for item in items]
          for who in ("ana", "ben")}
runs = [simulate(NaiveStore, nodes=3, client=NaiveClerk, workload=orders,
                 seed=seed, loss=0.2, until_ms=9_000) for seed in range(9)]
run = runs[3]

# %% chart
def copies(run):
    data = dict(run.observe("n1")["data"])
    return [data.get(who, "").count(item) for who in orders for item in items]

repeats = sorted(sum(count > 1 for count in copies(one)) for one in runs)
repeated = repeats[len(runs) // 2]  # the median
data = dict(run.observe("n1")["data"])
reveal("duplicated_items",
       "few" if repeated <= 4 else "half" if repeated <= 8 else "most",
       f"Nine runs repeat {repeats} items. One store holds {data}.")

# %% [markdown]
# In that store, Ana's rye appears twice.
# Raft worked correctly: Ana sent the request twice, so the log contains it twice, on every replica.
# Raft cannot know that the two entries are the same order.
# Retries alone give **at-least-once** semantics.
#
# Next we add a third client that reads both keys, and run the linearizability checker from lab 05.
# Each key can be checked on its own, so we draw only the operations on Ana's key.

# %% claim solved
assert data["ana"].count("rye") == 2 and min(copies(run)) == 1 and 1 <= repeated <= 4
assert all(op.outcome == "ok" for op in run.history) and len(run.history) == 12
for node in ("n1", "n2", "n3"):
    commands = [entry.command for entry in run.observe(node)["log"]]
    assert commands.count(("ana", 5, "append", "ana", "rye;")) == 2

# %% run
from demos import history_of_key

with_reads = orders | {"staff": [("get", "ana"), ("get", "ben")] * 4}
run = simulate(NaiveStore, nodes=3, client=NaiveClerk, workload=with_reads,
               seed=3, loss=0.2, until_ms=9_000)
history = history_of_key(run, "ana")
judgement = check_linearizable(history, KeyValue())
history_figure(history, judgement,
               title=f"Linearizability of Ana's key: {judgement.verdict}")

# %% claim solved
assert "rye;rye;fig;: cannot be ordered" in history_figure(history, judgement).svg()

# %% [markdown]
# No order of the operations explains the marked read: Ana appended rye once, but the read returns it twice.
# Linearizability requires each operation to take effect at a single instant between its request and its response.
# An operation that takes effect twice violates it.

# %% claim solved
assert judgement.verdict == "violation" and "rye;rye;" in output

# %% [markdown]
# The store must recognize a duplicate, but it still has to reply to it.
# Consider a *compare-and-swap*, which changes a value only if it is the expected one, and returns whether it did.
# Section 3 tests your guess.

# %% predict
predict("10.1", "A compare-and-swap from a to b succeeds. "
                "What should its duplicate return?", key="duplicate_cas",
        options={"true": "True", "false": "False, because the value is now b",
                 "error": "an error"})

# %% [markdown]
# ## 2. Client sessions
# This scripted run shows how a request is normally handled.
# Ana first contacts a follower, which redirects her to the leader, n1.
# The leader appends her command, waits until a majority has it, applies it, and replies.

# %% run
import demos

spacetime(demos.normal_write(), title="A write in normal operation",
          notes=demos.write_notes)

# %% [markdown]
# These are the two messages between client and store, and the given methods of `Store` that you need to know.
# `self.take(command)` appends a command to the leader's log and starts to replicate it.
# `NOOP` is a command that does nothing; part b explains its purpose.

# %% run
show_source(Request, Reply, Store.propose, Store.apply, Store.perform,
            Store.refuse)

# %% [markdown]
# Every command carries the id of its client and a **sequence number**, `number`.
# A client numbers its requests from 1 and has only one outstanding at a time.
# To detect duplicates, the store therefore needs very little per client: the latest sequence number that it executed, and the result.
# This pair is the client's **session**, and `self.sessions` is the **session table**.
#
# The table is part of the replicated state, just like the data.
# Every replica builds it from the log, so the next leader has it too.

# %% [markdown]
# ## 3. Exactly-once execution
# Suppose that Ana's request 7 is in the log at indexes 12 and 15.
# Entry 12 is executed, and entry 15 must have no effect.
# But Ana may still be waiting for a reply to entry 15, because the first reply may have been lost.

# %% [markdown]
# ### Exercise 10.1: execute a command exactly once
#
# **A case to think through.** The log holds Ana's request 7, a get; then Ben's put to the same key; then Ana's requests 7, 8 and 7.
# Which of Ana's four entries are executed? For which can she still be waiting, and what should each return?

# %% exercise=10.1
@exercise("10.1", into=Store)                     # about 5 lines
def execute(self, command: Command) -> Any:
    """Execute a committed command at most once, and return its result.

    `command` is (client, number, f, key, value). The log may hold a request
    many times, and arbitrarily late. A client's numbers may have gaps. See
    Ongaro's dissertation, section 6.3.

    - Safety: each client's requests take effect at most once, and in the order
      of their numbers. A request that cannot take effect changes no state.
    - Progress: every request takes effect unless safety forbids it.
    - Transparency: a client that may still be waiting cannot tell from the
      result which copy of its request was answered. This includes gets. If the
      client has provably moved on, the result is None.

    `self.perform(f, key, value)` runs an operation and returns its result.
    Later exercises rely on `self.sessions[client]` being the pair (number,
    result) of the client's latest executed command. A new client has no entry.
    """
    # STUB: may this request take effect?
    # BEGIN SOLUTION
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number >= last else None
    # END SOLUTION

# %% check=10.1
check("10.1")

# %% hints=10.1
# - A client has one request outstanding at a time. Once its request 8 has been executed, what do you know about a copy of request 8, and about a copy of request 7?
# - Compare the number with the one in the session. Only the latest request can still have a client waiting, and its result cannot be recomputed, because the data may have changed.
# - If the client is new or the number is higher than its session's, perform the operation, store the number and the result, and return the result. If the number is equal, return the stored result. If it is lower, return None.

# %% [markdown]
# The store executes a command only if its number is higher than the one in the client's session.
# An equal number gets the stored result, and a lower one needs no result.
# [The notes on client sessions](../notes/10_replicated_store.md#State-machine-replication-and-client-sessions) show why this makes the store linearizable.

# %% [markdown]
# To check your prediction from section 1, the next cell applies a compare-and-swap twice on your store.

# %% run
demos.reveal_from("duplicate_cas", demos.duplicate_cas)

# %% claim solved
assert demos.duplicate_cas()[0] == "true"

# %% [markdown]
# ## 4. Replying after a leader change
# A leader appends Ana's command at index 12 and records in `self.waiting` that she is waiting for that entry.
# The leader is then partitioned away.
# The other nodes elect a new leader, which commits Ben's command at index 12.
# When the old leader rejoins as a follower, it replaces its own entry 12 with Ben's and applies it, while Ana is still waiting.

# %% predict
predict("10.2",
        "The new leader has also committed a duplicate of Ana's request at "
        "index 13. The old leader applies entries 12 and 13 in one go. What "
        "does it send Ana?",
        key="moved_entry",
        options={"done": "her result",
                 "retry": "a refusal, so that she retries",
                 "both": "a refusal and then her result"})

# %% [markdown]
# ### Exercise 10.2: reply to the waiting client

# %% exercise=10.2
@exercise("10.2", into=Store)                     # about 5 lines
def answer(self, index: int, command: Command, result: Any) -> None:
    """Reply to the client that is waiting for the applied entry `index`.

    The entry held `command` and returned `result`. `self.waiting[index]` is
    the (client, number) of the request that this node appended there as
    leader.

    - Send exactly one Reply, and remove the request from `self.waiting`.
    - If `command` has that client and number, send a Reply with done=True,
      `result`, and `self.leader_id` as the leader hint.
    - Otherwise, another leader has replaced the entry, possibly with NOOP. The
      request may still be executed elsewhere: call
      `self.refuse(client, number)`.
    """
    # STUB: whose command was applied?
    # BEGIN SOLUTION
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)
    # END SOLUTION

# %% check=10.2
check("10.2")

# %% hints=10.2
# - Which fields of a command identify the request that it came from?
# - A command starts with its client and sequence number, and `self.waiting` stores the same pair.
# - Get the pair with `self.waiting.pop(index)`, and compare it with `command[:2]`.

# %% [markdown]
# Here is what your old leader tells Ana when Ben's command replaces hers.

# %% run
demos.reveal_from("moved_entry", demos.moved_entry)

# %% claim solved
assert demos.moved_entry()[0] == "retry"

# %% [markdown]
# Ana is refused although her command has been executed, because she was waiting only for entry 12.
# A refusal therefore means "retry", never "failed", and her retry gets the result from her session.

# %% [markdown]
# ## 5. The client
# Exactly-once semantics takes cooperation between the client and the store.
# The client retries, so that its command is executed at least once, and the store discards duplicates, so that it is executed at most once.
#
# A timeout tells the client nothing about its command: it may have been executed already, it may be executed later, or it may be lost.
# The client class is called `Clerk`, as in MIT's 6.5840 labs.
# Its timeout is `PATIENCE_MS` (300 ms), and it makes at most `TRIES_MAX` (100) attempts per operation.

# %% predict
predict("10.3",
        "A request times out at n1, and the client retries at n2, which "
        "refuses it. Then n1's delayed reply arrives and reports success. "
        "What does the client do?",
        key="late_success",
        options={"completes": "it completes the operation",
                 "ignores": "it ignores the reply and keeps retrying"})

# %% [markdown]
# ### Exercise 10.3: handle replies and timeouts
# `go_on` is the client's handler for both events: it completes the operation, retries it or gives up.

# %% exercise=10.3
@exercise("10.3", into=Clerk)                     # about 9 lines
def go_on(self, reply: Reply | None) -> None:
    """Handle a reply, or a timeout (after PATIENCE_MS) if `reply` is None.

    - Ignore a stale reply: one whose number is not `self.number`, or one that
      arrives while `self.pending` is None.
    - If the reply says that the request is done, complete the operation.
    - Otherwise, retry the same request with the same number. Retry at the
      reply's `leader_id`. After a timeout, or without a hint, retry at the
      next node.
    - Do not retry if the client has already made TRIES_MAX attempts. The
      outcome is then unknown: call `self.give_up(self.pending)`, then
      `self.stop()`.

    `self.pending` is the current operation, and `self.tries` counts its
    attempts. `self.end(result)` completes it. `self.asked` is the node that
    the client tried last. To retry, set it to the new target and call
    `self.ask_soon()`, which resends the request after a pause.
    `self.after(node)` returns the node that follows `node`.
    """
    # STUB: is the reply stale?
    # BEGIN SOLUTION
    is_stale = reply is not None and reply.number != self.number
    if self.pending is None or is_stale:
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()
    # END SOLUTION

# %% check=10.3
check("10.3")

# %% hints=10.3
# - There are four cases: a stale reply, success, too many attempts, and a retry. Test them in that order.
# - `reply` may be None, so test that before you read `reply.done`. A successful operation can have the result False or None.
# - To retry, set `self.asked = (reply and reply.leader_id) or self.after(self.asked)` and call `self.ask_soon()`.

# %% [markdown]
# Here is your client in the situation from the prediction.

# %% run
demos.reveal_from("late_success", demos.late_success)

# %% claim solved
assert demos.late_success()[0] == "completes" and (PATIENCE_MS, TRIES_MAX) == (300, 100)

# %% [markdown]
# ### The same orders with client sessions

# %% run
run = simulate(Store, nodes=3, client=Clerk, workload=with_reads, seed=3,
               loss=0.2, until_ms=9_000)
history = demos.history_of_key(run, "ana")
judgement = check_linearizable(history, KeyValue())
print(dict(run.observe("n1")["data"]))
verdict = run.violation.what if run.violation else judgement.verdict
history_figure(history, judgement,
               title=f"Linearizability of Ana's key: {verdict}")

# %% [markdown]
# Every item is stored once, and the history is linearizable.
# The log still contains the duplicates, so it has more entries than there were operations.

# %% claim solved
assert set(dict(run.observe("n1")["data"]).values()) == {"tea;jam;tar;oil;rye;fig;"}
assert check_linearizable(run.history, KeyValue()).verdict == "ok"
assert verdict == "ok" and len(run.observe("n1")["log"]) > len(run.history)

# %% run
view = run.observe("n1")
print(len(view.get("log", ())), "log entries for", len(run.history),
      "operations")
print("session table:", dict(view["sessions"]))

# %% [markdown]
# ## 6. Test the whole store
# The next check runs scenarios modelled on the tests of MIT's 6.5840 key-value lab, whose names appear in parentheses.
# They combine concurrent clients, partitions, crashes and lossy links.
# Every history must be linearizable, and no command may be executed twice.
#
# Once it passes, you can run `check("10.S", on="ray")` in a new cell, to test your store on real processes under SIGKILL, pauses and partitions. That takes a minute or two, and earns no points.

# %% check=10.S
check("10.S")

# %% [markdown]
# ## 7. Break it
# A tempting shortcut is to treat a command as a duplicate only if its sequence number *equals* the client's latest.
# The class `Hasty` takes this shortcut.

# %% run
class Hasty(Store):
    """Detects a duplicate only if it repeats the client's latest command."""

    def execute(self, command):
        client, number = command[:2]
        if client in self.sessions and self.sessions[client][0] != number:
            del self.sessions[client]  # your method now sees a new command
        return Store.execute(self, command)

# %% predict
predict("10.1",
        "One network loses 20% of the messages, but has a constant delay. "
        "Another loses nothing, but has one slow link. On which does Hasty "
        "execute a command twice?",
        key="faults_for_hasty",
        options={"loss": "the lossy one",
                 "delay": "the one with the slow link",
                 "both": "both",
                 "neither": "neither"})

# %% run
def slow_link(run):
    """Delay Ana's requests to n2 by up to a second."""
    run.network.set_link("ana", "n2", delay_ms=(100, 1_000))

appends = {"ana": [("append", "ana", f"{n};") for n in range(12)]}
networks = {"loss": dict(loss=0.2, delay_ms=(5, 5)),
            "delay": dict(script=slow_link)}
broken = []
for name, network in networks.items():
    for seed in range(5 if name == "loss" else 30):
        run = simulate(Hasty, nodes=3, client=Clerk, workload=appends,
                       seed=seed, until_ms=8_000, **network)
        stored = dict(run.observe("n1")["data"]).get("ana", "").split(";")[:-1]
        if len(stored) != len(set(stored)):
            broken.append(name)
            break
    print(f"{name}, seed {seed}: the store holds {' '.join(stored)}")
reveal("faults_for_hasty",
       "both" if len(broken) == 2 else broken[0] if broken else "neither")

# %% [markdown]
# Loss causes duplicates, but they all arrive before the client's next request, so `Hasty` recognizes them.
#
# On the other network, Ana sent a request over the slow link, timed out, and retried.
# One copy of the request got through, and she moved on.
# The other copy arrived after her next command had been executed, so `Hasty` took it for a new command.
# Replace `Hasty` with `Store` in the cell above, and the duplicates disappear.

# %% claim solved
assert broken == ["delay"] and not list(run.trace.of_kind("crash"))
assert all(one != other for one, other in zip(stored, stored[1:]))
fixed = simulate(Store, nodes=3, client=Clerk, workload=appends, seed=seed, script=slow_link, until_ms=8_000)
assert dict(fixed.observe("n1")["data"])["ana"] == "".join(f"{n};" for n in range(12))

# %% [markdown]
# ## 8. On real processes
# In this tour, three processes run your `Store`, and two more run your `Clerk`.
# You drop the replies to one order for a few seconds, and kill the leader with SIGKILL during another.

# %% predict
predict("10.S",
        "How many operations end without a result, so that their "
        "client cannot tell whether they took effect?",
        key="unknown_outcomes",
        options={"none": "none",
                 "few": "1 to 4: those that a fault interrupted",
                 "many": "5 or more"})

# %% cluster recorded=sessions_tour
from tours import sessions
tour = await sessions.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# ## 9. The cost of retries
# A duplicate has no effect, but it still takes up a log entry.
# How many entries does an operation need on a lossy network?

# %% chart
from measurements import entries_per_operation

records = [entries_per_operation(loss, seed)
           for loss in (0, 0.05, 0.1, 0.2, 0.3) for seed in range(5)]
sweep(records, "loss rate", "entries per operation",
      title="The cost of retries")

# %% chart
import pandas as pd

medians = pd.DataFrame(records).groupby("loss rate").median()
medians.round(2)

# %% [markdown]
# When 30% of the messages are lost, an operation needs about 1.5 log entries.
# A leader could look at its session table before appending a request, and reply at once if the command has already been executed.
# That is only an optimization.
# The test in `execute` is still needed, because the first copy may be in the log but not yet applied.

# %% claim solved
assert medians.iloc[0, 0] == 1 and 1.4 < medians.iloc[-1, 0] < 1.6

# %% [markdown]
# ## 10. Summary
# Raft gives every replica the same log, but that log can contain a command twice.
# The state machine therefore keeps each client's latest sequence number and result as part of its replicated state.
# A leader replies only after applying an entry, and reports success only if the entry holds the client's command.
# A client retries with the same sequence number until it gets a result, or gives up and reports an unknown outcome.
#
# | term | meaning |
# |---|---|
# | state-machine replication | Replicas apply the same deterministic commands in the same order. |
# | exactly-once semantics | A request that gets a result took effect once, however often it was sent. |
# | session table | The replicated record of each client's latest sequence number and result. |
# | duplicate | A command whose sequence number is not higher than the one in its client's session. |
# | leader hint | The node that a replica believes to be the leader. It may be out of date. |
# | unknown outcome | The client got no result, so its command may or may not take effect. |

# %% [markdown]
# ### Questions
# 1. Suppose that the duplicate of a successful compare-and-swap returned False. What would the client wrongly conclude?
# 2. Why must the session table be replicated, rather than kept only in the leader's memory?
# 3. A client crashes, restarts with the same id, and numbers its requests from 1 again. What happens?
# 4. The table has an entry for every client that has ever sent a request. When can an entry be removed, and who decides?
# 5. Why must a client not report *failure* when it gives up?
#
# <details><summary>Answers</summary>
#
# 1. That its compare-and-swap had no effect and another client changed the value, when in fact it changed the value itself.
# 2. A retry may go to the next leader, which would otherwise execute the command again.
# 3. Its new requests look like duplicates, so they are not executed, and it gets None or an old result. It needs a new id, or it must persist its sequence number.
# 4. Only when the client will never retry, which the store cannot know. In practice, sessions expire after a timeout. The leader writes its time into the log, so that all replicas expire a session at the same index.
# 5. A copy of its command may be in some log and may still be committed. Failure would mean that it never takes effect.
#
# </details>
#
# ### In production
# - etcd does not deduplicate requests. A retried put can take effect twice, so applications guard their writes with compare-and-swap transactions.
# - Kafka's idempotent producer uses the same idea: brokers track a sequence number for each producer and partition, and remember the last five batches (lab 13).
# - ZooKeeper's sessions have a timeout, and their expiry is an entry in the replicated log.
#
# ### Going further
# - 15 min: in `on_request`, consult the session table before appending a request. How does the chart in section 9 change?
# - 1 h: let a client have three requests in flight. What must its session hold now?
# - An evening: expire sessions, using timestamps that the leader writes into the log.
#
# ### Reading
# - Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach: A Tutorial* (1990), and Lampson, *How to Build a Highly Available System Using Consensus* (1996), for state-machine replication.
# - The Raft paper, section 8, and Ongaro's dissertation (2014), section 6.3, for sessions and their expiry.
# - Lee et al., *Implementing Linearizability at Large Scale and Low Latency* (2015), for exactly-once RPC as a reusable layer.
# - Helland, *Idempotence Is Not a Medical Condition* (2012), for what the application still has to handle.
#
# So far, every read goes through the log as if it were a write.
# In part b, reads bypass it.
