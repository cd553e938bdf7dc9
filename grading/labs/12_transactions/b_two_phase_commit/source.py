# %% part=two_phase_commit

# %% [markdown]
# # Lab 12b: Two-phase commit
# > One transfer updates two servers, and the clerk's computer can crash at any moment.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01, for persisting state before replying |
# | You will be able to | implement both roles of two-phase commit (2PC), with crash recovery; identify the commit point; show why 2PC blocks; explain how atomic commit differs from consensus |
# | Notes | The notes on two-phase commit state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, exercise, hint, history_figure, predict, reveal
from labkit import replay, show_source, simulate, solution, spacetime
from labkit import start_cluster
from labkit import hand_in
from given import *
from given_b_two_phase_commit import *

# %% [markdown]
# ## 1. A transfer between two shards
# Ana and Ben have €500 each, in accounts on different shards.
# To transfer €100, a clerk debits Ana's account, waits for the acknowledgement, and then credits Ben's.
# Each shard (`NaiveDrawer`) applies an update as soon as it arrives.
# Each message takes 5 ms, and the clerk's computer crashes after 7 ms.
# When it restarts, it has forgotten the transfer.

# %% predict
predict("12.4", "How much money do Ana and Ben have in total after the crash?",
        key="total_after_crash", options=["1000", "900", "1100"])

# %% run
from diagram_notes import half_transfer

def crash_the_clerk(run):
    run.at(7, run.crash, "c1").at(15, run.restart, "c1")

shards = {"s1": "NaiveDrawer", "s2": "NaiveDrawer"}
run = simulate(NaiveDrawer, shards, client=NaiveClerk, script=crash_the_clerk,
               workload={"c1": [("pay", None, 100)]}, delay_ms=(5, 5),
               until_ms=100)
spacetime(run, title="The clerk crashes after 7 ms", notes=half_transfer,
          nodes=("s1", "c1", "s2"))

# %% run
balances = {name: balance for id in shards
            for name, balance in dict(run.observe(id)["accounts"]).items()}
display(reveal("total_after_crash", str(sum(balances.values())),
               f"Ana has €{balances['ana']} and Ben has €{balances['ben']}."))

# %% [markdown]
# A hundred euros have vanished.
# Crediting first would not help, because the same crash would then create a hundred euros.
#
# The two updates need to form a **transaction** that is **atomic**: either both take effect (it **commits**) or neither does (it **aborts**).
# Guaranteeing this across several nodes is the **atomic commit** problem.
#
# Atomicity is the first of the four **ACID** properties.
# The others are *consistency* (a transaction preserves the application's invariants), *isolation* (concurrent transactions do not interfere, the subject of part c) and *durability* (a commit survives crashes).

# %% claim
assert balances == {"ana": 400, "ben": 500} and "Outcome:    900" in output

# %% [markdown]
# ## 2. The protocol
# **Two-phase commit (2PC)** solves it with a **coordinator**, here `k1`.
# The shards that the transaction touches are its **participants**.
# The diagram shows a transfer when nothing fails.
# Its transaction id, `k1/c1.1`, names the coordinator, the client and the client's request number.

# %% run
from diagram_notes import phases
from diagrams import two_phase_commit

spacetime(two_phase_commit(), title="Two-phase commit, normal case",
          notes=phases)

# %% [markdown]
# 1. **Prepare phase.** The coordinator asks each participant whether it can commit. A participant votes yes or no. After a yes vote it is **prepared**, and the keys that the transaction writes are locked.
# 2. **Commit phase.** If all votes are yes, the coordinator decides to commit, and otherwise to abort. It writes the decision to disk and then announces it. The participants carry it out.
#
# A yes vote is a promise.
# The participant gives up its right to abort, and must remain able to commit even after a crash.

# %% predict
predict("12.6", "Both participants voted yes, and each knows that the other "
                "did. The coordinator is down. Can they decide without it?",
        key="both_voted_yes",
        options={"commit": "they can commit because all voted yes",
                 "abort": "they can abort because neither has committed",
                 "no": "they cannot decide"})

# %% run
show_source(Prepare, Vote, Decision)

# %% [markdown]
# The value of each key is a list, and a write appends to it.
# An account is a list of amounts, so a transfer appends −100 to one key and +100 to another.
# The coordinator gives each committed transaction a **commit timestamp**, taken from a counter, which part c will use to order transactions.
# A `Participant` has the following state.
#
# | attribute | meaning |
# |---|---|
# | `self.versions` | key → tuple of (commit timestamp, value), one for each committed append |
# | `self.prepared` | transaction id → its `Prepare`, from the yes vote until the decision |
# | `self.decided` | transaction id → commit timestamp, or `None` for an abort |
# | `self.locks` | key → id of the prepared transaction that writes it |
#
# `self.keep()` persists the first three in one atomic write.
# After a restart, the given code rebuilds the locks from `self.prepared`.
#
# ### Exercise 12.4: the participant
# Messages can be delayed and duplicated, so a `Prepare` may even arrive after the decision.
#
# **A case to think through.** A participant votes yes on T, which writes x, and restarts. Then it receives T's `Prepare` again, a `Prepare` for U that also writes x, and two copies of T's commit. How does it vote each time, and what does x hold in the end?

# %% exercise=12.4
@exercise("12.4", into=Participant)             # about 12 lines
def on_prepare(self, source: NodeId, prepare: Prepare) -> None:
    """Vote on a transaction.

    The properties of both methods must hold despite duplicate and reordered
    messages, and a crash at any point.

    - Promise: after a yes vote, this participant remains able to commit, and
      never votes otherwise, until it learns the decision.
    - Isolation: no two prepared transactions write the same key.
    - Finality: a transaction whose decision has arrived is never prepared
      afterwards, and gets no yes vote if it aborted.
    - Progress: `source` gets one Vote for each Prepare of an undecided
      transaction. Vote yes unless that would violate isolation, or the
      transaction fails validation. You may repeat an earlier no.

    A transaction passes validation if `self.may_prepare(prepare)` is true; it
    must pass to become prepared. The result can change over time (part c).
    Other code reads the four dicts in the table above, so keep them accurate.
    """
    # STUB: what does a yes vote promise?
    # BEGIN SOLUTION
    transaction = prepare.transaction
    if transaction in self.decided:
        return
    if transaction not in self.prepared:
        keys = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in keys) or not self.may_prepare(prepare):
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(keys, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send(source, Vote(transaction, True))
    # END SOLUTION

@exercise("12.4", into=Participant)             # about 9 lines
def on_decision(self, source: NodeId, decision: Decision) -> None:
    """Carry out the coordinator's decision to commit or abort.

    - Exactly once: each write of a committed transaction takes effect once, in
      order. A transaction may write a key several times. An aborted
      transaction writes nothing.
    - Durability: every decision that was handled survives a crash. A crash
      inside this method leaves all of the decision's effects or none.
    - Progress: a decided transaction no longer blocks any other.
    """
    # STUB: what may have happened before?
    # BEGIN SOLUTION
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()
    # END SOLUTION

# %% check=12.4
check("12.4")

# %% hints=12.4
# - What must a restarted participant know if it crashed just after sending a yes vote? What happens if a duplicate Prepare finds its own locks, or arrives after the decision?
# - A transaction is new, prepared or decided here, and never moves backwards. It can skip the middle state. Make each transition a single write to disk, before any message reveals it.
# - In `on_prepare`, ignore a decided transaction, and repeat the yes for a prepared one. Vote no on a new one if a written key is locked or validation fails. Otherwise lock its written keys, record it, persist, and vote yes. In `on_decision`, ignore a duplicate, and record any other decision. If the transaction is prepared, remove it, release its locks, and on a commit append its writes. Persist once, at the end.

# %% [markdown]
# ## 3. The commit point
# At what moment does the transaction commit?
# It is not when the last yes vote arrives, because a crash would erase the votes.
# The **commit point** is the moment at which the decision reaches the coordinator's disk.
# From then on the outcome is fixed, and the remaining messages only announce it.
#
# | attribute of `Coordinator` | meaning |
# |---|---|
# | `self.running` | transaction id → set of its participants; lost in a crash |
# | `self.votes` | transaction id → set of participants that have voted yes; lost in a crash |
# | `self.decided` | transaction id → commit timestamp, or `None` for an abort; persisted by `self.keep()` |
#
# The given code handles a client's `Submit`: it fills in `self.running`, creates an empty set in `self.votes`, sends the `Prepare` messages and starts a timer for the votes.
#
# ### Exercise 12.5: the coordinator

# %% exercise=12.5
@exercise("12.5", into=Coordinator)             # about 7 lines
def on_vote(self, source: NodeId, vote: Vote) -> None:
    """Count a vote, and call `self.decide` once the outcome is known.

    - Commit when every participant of the transaction has voted yes.
    - Abort on the first no.
    - Ignore votes for a transaction that is already decided.
    - Ignore votes for a transaction that is not in `self.running`. They answer
      Prepares that were sent before a crash.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: is the outcome known yet?
    # BEGIN SOLUTION
    transaction = vote.transaction
    if transaction in self.decided or transaction not in self.running:
        return
    if vote.is_yes:
        self.votes[transaction].add(source)
    if not vote.is_yes or self.votes[transaction] == self.running[transaction]:
        self.decide(transaction, vote.is_yes)
    # END SOLUTION

@exercise("12.5", into=Coordinator)             # about 4 lines
def decide(self, transaction: str, is_commit: bool) -> None:
    """Decide the outcome, unless it is already decided, and announce it.

    - Record the decision in `self.decided`: None for an abort, and for a
      commit a new timestamp from `self.next_time()`.
    - A decision never changes, and must be on disk before it is announced.
    - Announce the decision with `self.tell(transaction)`, whether it is new or
      not.

    The given code also calls `decide(transaction, False)` when the votes time
    out, and when it is asked about a transaction that is already decided or
    unknown.
    """
    # STUB: decide once, persist, announce
    # BEGIN SOLUTION
    if transaction not in self.decided:
        self.decided[transaction] = self.next_time() if is_commit else None
        self.keep()
    self.tell(transaction)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 12.5</summary>
#
# - `on_vote` may ignore a no from a participant whose yes it has already counted.
#
# </details>

# %% check=12.5
check("12.5")

# %% hints=12.5
# - What could go wrong if the coordinator announced a decision and then forgot it in a crash?
# - The votes are complete when the set of yes voters equals the set of participants. Persist an abort just like a commit, because late votes and client retries may still be in flight.
# - In `on_vote`, call `self.votes[transaction].add(source)` and compare the set with `self.running[transaction]`. In `decide`, if the transaction is not in `self.decided`, set it and call `self.keep()`. Always end with `self.tell(transaction)`.

# %% [markdown]
# ## 4. In doubt
# A participant that has voted yes and has not heard the decision is **in doubt**.
# The decision may have been lost, the coordinator may still be waiting for a vote, or the coordinator may have crashed.
#
# A participant in doubt can query the coordinator with an `Ask`.
# The coordinator's given code responds with a `Decision`, unless it is still collecting votes.
# Participants ask every `ASK_MS` (80 ms).

# %% run
show_source(Ask)

# %% [markdown]
# ### Exercise 12.6: recover the decision
# **A case to think through.** A participant's first `Ask` is lost, and its second arrives while the coordinator is down. What can it conclude from the silence, and what makes it ask a third time?

# %% exercise=12.6
@exercise("12.6", into=Participant)             # about 2 lines
def in_doubt(self, transaction: str) -> None:
    """Try to learn the decision for a transaction that is prepared here.

    The given code calls this when the timer ("ask", transaction) fires. It
    sets that timer after a yes vote and after every restart, and cancels it on
    a decision.

    - The participant must eventually learn the decision, even if messages are
      lost or the coordinator is down for an hour. Retry every ASK_MS
      milliseconds.
    - Until then, it must stay prepared and keep its locks.

    `coordinator_of(transaction)` returns the id of the transaction's
    coordinator.
    """
    # STUB: who knows the decision?
    # BEGIN SOLUTION
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)
    # END SOLUTION

# %% check=12.6
check("12.6")

# %% hints=12.6
# - Which node has the decision on its disk? What if the request or the response is lost?
# - Send an `Ask` to this transaction's coordinator, and set the timer again. Do not change any other state.
# - Call `self.send(coordinator_of(transaction), Ask(transaction))` and `self.set_timer(("ask", transaction), ASK_MS)`.

# %% [markdown]
# You now have the whole protocol, which [the notes on two-phase commit](../notes/12_transactions.md#Two-phase-commit) state in one place.
# In the next run, Ana again sends Ben €100.
# The coordinator crashes while the votes are in flight, and restarts at 85 ms, shortly before the participants ask.
# In a second run, it restarts at 50 ms. The client resubmits its transaction every 60 ms.

# %% predict
predict("12.5", "In how many of the two runs does the transfer commit?",
        key="two_restarts",
        options={"0": "neither",
                 "1": "one",
                 "2": "both"})

# %% run
transfer = ("txn", None, (("append", "ana", -100), ("append", "ben", 100)))

def run_transfer(script, until_ms, role=Participant):
    nodes = {"k1": "Coordinator", "s1": role.__name__, "s2": role.__name__}
    return simulate(role, nodes, client=Payer, workload={"c1": [transfer]},
                    script=script, delay_ms=(5, 5), until_ms=until_ms)

def restart_at(ms):
    return lambda run: run.at(12, run.crash, "k1").at(ms, run.restart, "k1")

run, early = (run_transfer(restart_at(ms), 140) for ms in (85, 50))

# %% chart
from diagram_notes import decisions
from measurements import outcome_at

display(spacetime(run, title="The coordinator restarts at 85 ms",
                  notes=decisions, nodes=("s1", "k1", "s2"),
                  show=lambda send: send.time_us < 120_000))
outcomes = [outcome_at(one, "s1") for one in (run, early)]
reveal("two_restarts", str(outcomes.count("commit")),
       f"Restart at 85 ms: {outcomes[0]}. Restart at 50 ms: {outcomes[1]}.")

# %% claim solved
assert output.count("votes yes") == 2 and "aborts" in output and "commits" not in output

# %% [markdown]
# In the first run, the restarted coordinator has no record of the transaction, so it answers "abort".
# This is safe because a commit is always persisted before it is announced: no record means that no one can have committed.
# The rule is called **presumed abort** (Mohan, Lindsay and Obermarck 1986).
#
# Databases use it to avoid disk writes, since the coordinator need not persist aborts at all.
# Ours does persist them, because our clients resubmit a transaction under the same id, and a forgotten abort could then turn into a commit.
#
# In the second run, the client's retry arrives before any `Ask`.
# The coordinator collects the votes again, the participants keep their promises, and the transfer commits.

# %% claim solved
assert [outcome_at(run, id) for id in ("k1", "s1", "s2")] == ["abort"] * 3 and [op.outcome for op in run.history] == ["fail"]
assert [e.data.is_yes for e in run.trace.of_kind("send") if isinstance(e.data, Vote)] == [True, True]
assert outcomes == ["abort", "commit"] and (ASK_MS, RETRY_MS) == (80, 60)
from diagrams import messages, two_phase_commit
assert messages(run_transfer(None, 50).trace) == messages(two_phase_commit())

# %% [markdown]
# ## 5. Model checking
# The next check explores the possible schedules of one transfer with up to two crashes, and of two transfers that compete for the same accounts.
# It looks for two nodes that disagree about an outcome, and for a participant that stays in doubt although every node is up.
# Finally, it runs a bank with three shards through repeated crashes, and checks that no money is lost.

# %% check=12.A
check("12.A")

# %% [markdown]
# ### Two-phase commit blocks
# What if the coordinator never comes back, as in your prediction in section 2?
# Here are two runs in which both participants vote yes, and then hear nothing more from the coordinator before it crashes for good.
# In the second run, the vote of `s2` is lost, so the coordinator times out.

# %% run
def lose_coordinator(lose_vote):
    def script(run):
        if lose_vote:
            run.at(7, run.cut, "s2", "k1")
        run.at(12, run.cut, "k1", "s1").at(12, run.cut, "k1", "s2")
        run.at(170, run.crash, "k1")
    return run_transfer(script, 1_000)

runs = {"both votes arrive": lose_coordinator(False),
        "one vote is lost": lose_coordinator(True)}

# %% chart
told, states = set(), []
for label, run in runs.items():
    outcome = "commit" if list(run.history)[0].outcome == "ok" else "abort"
    waiting = [id for id in ("s1", "s2") if run.observe(id)["prepared"]]
    print(f"{label}: the client was told {outcome}; still in doubt: {waiting}")
    told.add(outcome)
    states.append([run.observe("s1"), run.observe("s2")])
is_same = states[0] == states[1]
reveal("both_voted_yes", "no" if is_same and len(told) == 2 else min(told),
       f"Their states are {'the same' if is_same else 'different'}.")

# %% [markdown]
# The participants are in exactly the same state in both runs, yet one transaction has committed and the other has aborted, and the client knows it.
# Even if they pool everything they know, either decision could be wrong.
# They must wait, and the accounts stay locked: **two-phase commit is a blocking protocol**.
#
# The model checker finds the same situation.
# The next cell searches for a schedule after which both participants are in doubt and cannot finish without the coordinator.

# %% claim solved
assert [op.outcome for run in runs.values() for op in run.history] == ["ok", "fail"]
assert is_same and told == {"commit", "abort"} and "Outcome:    they cannot decide" in output
assert output.count("still in doubt: ['s1', 's2']") == 2 and "arrive: the client was told commit" in output
assert all(state["locks"] for state in states[0])

# %% run
schedule = dead_end("s1", "s2", all_voted=True)
print(*schedule or ["There is no such schedule."], sep="\n")

# %% [markdown]
# In this schedule, both participants receive their `Prepare` and vote yes, and no decision has reached them.
# If the coordinator fails at this point, they are blocked.
#
# ### Would a third phase help?
# **Three-phase commit (3PC)** adds a *pre-commit* round between the votes and the commit.
# If the coordinator fails, the surviving participants commit if any of them has received a pre-commit, and otherwise abort.
# That works only if a timeout proves a crash.
# Suppose that the pre-commit reaches `s1` but not `s2`, and a partition then separates all three nodes.
# Each participant takes itself for the only survivor, so `s1` commits and `s2` aborts.
# 3PC is safe again if a majority must record either outcome before anyone acts on it, but then the minority blocks.
#
# ### Atomic commit is not consensus
# In both problems, all nodes must reach the same decision, but they differ in which decisions are allowed.
#
# | | consensus (labs 08 and 09) | atomic commit |
# |---|---|---|
# | valid decision | any proposed value | commit only if *every* participant voted yes |
# | one node fails | a majority continues without it | a participant that fails before voting forces an abort |
# | typical use | replicas of the same data | shards with different data |
#
# The two work well together.
# If the coordinator records its decision in a replicated log, as in lab 09, then the failure of one machine no longer blocks anyone.

# %% claim solved
assert output.count("Prepare(") == 2 and "Decision(" not in output

# %% [markdown]
# ## 6. On real processes
# In this tour, your `Coordinator` and two of your `Participant`s each run in their own process.
# You kill the coordinator with SIGKILL when only one shard has heard its decision.

# %% cluster recorded=blocking_tour
from tours import blocking
tour = await blocking.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# Here, `s2` could have learned the outcome from `s1`, which is called **cooperative termination**.
# That does not help when every participant is in doubt, as in section 5.

# %% [markdown]
# ## 7. Break it: abort on a timeout
# Blocking is painful, so it is tempting to let a participant give up.
# This one asks three times and then aborts on its own.
# In the run, the coordinator commits Ana's transfer, but its decision reaches only `s1`, Ben's shard, before it crashes.

# %% run
class Impatient(Participant):
    """Treats the coordinator's silence as an abort."""

    def in_doubt(self, transaction):
        self.timeouts = (*getattr(self, "timeouts", ()), transaction)
        if self.timeouts.count(transaction) > 3:
            self.on_decision(self.id, Decision(transaction, None))
        else:
            Participant.in_doubt(self, transaction)

def outage(run):
    run.at(12, run.cut, "k1", "s2").at(25, run.crash, "k1")
    run.at(825, run.heal).at(825, run.restart, "k1")

def wider_outage(run):
    outage(run.at(12, run.cut, "k1", "s1"))

# %% predict
predict("12.A", "In a second run, the decision reaches neither shard, so "
                "both will give up. How many of the two runs violate atomic "
                "commit?",
        key="impatient_runs",
        options={"0": "neither",
                 "1": "one",
                 "2": "both"})

# %% run
for role in (Participant, Impatient):
    run = run_transfer(outage, 1_200, role)
    change = total(run.observe(id) for id in ("s1", "s2"))
    outcomes = {id: outcome_at(run, id) for id in ("s1", "s2")}
    print(f"{role.__name__}: {outcomes}, net change €{change}")
second = run_transfer(wider_outage, 1_200, Impatient)
violations = [one.violation for one in (run, second) if one.violation]
display(reveal("impatient_runs", str(len(violations))))

# %% [markdown]
# Your participant waits out the outage and then commits.
# The impatient `s2` aborts Ana's debit although `s1` has already committed Ben's credit, so the bank has created €100.
# In the second run, no money is created, but the client was told that the transfer committed, and it never happens.
# No choice of timeout is safe, because the coordinator can always stay down a little longer.

# %% claim solved
assert "Participant: {'s1': 'commit', 's2': 'commit'}, net change €0" in output
assert (outcomes, change) == ({"s1": "commit", "s2": "abort"}, 100) and not run.trace.of_kind("error")
assert len(violations) == 2 and [op.outcome for op in second.history] == ["ok"]
assert "abort" in [outcome_at(second, id) for id in ("s1", "s2")]
assert server_of("ana", ("s1", "s2")) == "s2" and 300 < run.now_ms < 350

# %% [markdown]
# ## 8. Summary
# A participant persists its yes vote before sending it, and the coordinator persists its decision before announcing it.
# The coordinator's write is the commit point.
# A prepared participant cannot decide on its own, so 2PC blocks for as long as the coordinator is down.
#
# | term | meaning |
# |---|---|
# | atomic commit | All participants commit or all abort, and a commit needs a yes vote from every one. |
# | two-phase commit | The coordinator collects votes, persists its decision, and announces it. |
# | prepared, in doubt | A participant has voted yes and does not know the decision. |
# | presumed abort | A transaction of which the coordinator has no record has aborted. |
# | blocking | Running nodes cannot proceed until a failed node recovers. |

# %% [markdown]
# ### Questions
# 1. A participant votes no. Does it have to persist that vote?
# 2. The coordinator persists a commit decision and crashes before it sends any message. Has the transfer happened?
# 3. Why is it safe to abort a transaction that the coordinator does not remember?
# 4. Two transfers need the same two accounts, and each obtains one of the locks. Do they deadlock?
#
# <details><summary>Answers</summary>
#
# 1. No. It has promised nothing, and the coordinator cannot commit without a yes from it. But once it has heard that the transaction aborted, it must not vote yes on a duplicate `Prepare`.
# 2. Yes. The transaction has passed its commit point. Each participant will learn this when the coordinator recovers, however long that takes.
# 3. A commit decision would be on the coordinator's disk. Since there is none, no participant can have committed.
# 4. No. Our participants vote no instead of waiting for a lock, so both transfers abort, and their clients should retry after a random backoff. A system that waits for locks needs deadlock detection or prevention.
#
# </details>
#
# ### In production
# - PostgreSQL can act as a participant, with `PREPARE TRANSACTION` and `COMMIT PREPARED`. The feature has been off by default since 2009, because a forgotten prepared transaction holds its locks indefinitely and can eventually halt the database.
# - Spanner, CockroachDB and TiDB run variants of 2PC across shards that are each replicated with Paxos or Raft, so no single machine can block a transaction.
#
# ### Going further
# - 15 min: in section 6, kill a participant instead of the coordinator. Which nodes wait, and for what?
# - 1 h: implement *cooperative termination*, in which a participant in doubt asks the other participants. When does that help, and when does it not?
# - An evening: replace the coordinator's disk with the replicated log of lab 09, and kill any one of its replicas.
#
# ### Reading
# - Gray and Lamport, *Consensus on Transaction Commit* (2006), section 3, for 2PC and why it blocks, and section 4 for Paxos Commit, which does not.
# - Mohan, Lindsay and Obermarck, *Transaction Management in the R\* Distributed Database Management System* (1986), for presumed abort.
#
# Atomicity is not enough when transactions run concurrently.
# In part c, two doctors each follow the rules and leave no one on call.
