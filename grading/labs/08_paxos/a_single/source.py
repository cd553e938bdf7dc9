# %% part=single

# %% [markdown]
# # Lab 08a: Single-decree Paxos
# > Two ticket offices, one seat left, and nobody in charge. Each office has a buyer at the counter.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01, for persisting state before replying; lab 05, for why two majorities intersect |
# | You will be able to | define consensus, safety and liveness; implement the acceptor and the proposer of Paxos; explain why a proposer may have to adopt another value; say what FLP rules out and what model checking proves |

# %% setup
from labkit import (check, check_linearizable, exercise, history_figure, hint,
                    predict)
from labkit import replay, reveal, show_source, simulate, spacetime
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. The consensus problem
# Seat 12 is the last free seat on the night train, and two ticket offices each have a passenger who wants it.
# Three booking desks each record who holds the seat, so that sales can continue if one desk closes.
# In the terms of Paxos, the offices are the **proposers** p1 and p2, the desks are the **acceptors** a1, a2 and a3, and a passenger's name is a **value**.
#
# Here is a first attempt.
# A proposer sends its value to all three acceptors, and sells the seat as soon as two of them have accepted it.
# Any two majorities share an acceptor, so this looks safe.
# In the run below, p1 proposes Ana and p2 proposes Ben (the workload `SEAT_12`).
# p1 is close to a1, and p2 is close to a3.
# Ignore the `ballot` field of the messages for now.

# %% predict
predict("8.2", "p1 proposes Ana, and p2 proposes Ben. How many people get "
        "seat 12?", key="naive_seat",
        options={"1": "one", "2": "two", "0": "nobody"})

# %% run
from diagram_notes import TWO_MAJORITIES, decisions, within_majority

naive = dict.fromkeys(["a1", "a2", "a3"], "NaiveAcceptor")
run = simulate(NaiveAcceptor, naive, client=NaiveProposer, workload=SEAT_12,
               script=far_offices, until_ms=120)
display(spacetime(run,
                  title="Two proposers and three naive acceptors",
                  notes=decisions, nodes=TWO_MAJORITIES, show=within_majority,
                  labels={"Accept": "accept {0.value}", "Accepted": "ok"}))
decided = {op.client: op.result for op in run.history if op.outcome == "ok"}
reveal("naive_seat", str(len(set(decided.values()))),
       f"The decisions are {decided}.")

# %% claim
assert all(f"{verb} {name}" in output for verb in ("accepts", "decides") for name in ("Ana", "Ben"))

# %% claim
assert decided == {"p1": "Ana", "p2": "Ben"}
assert [e.data.value for e in run.trace.of_kind("send") if e.node == "a2"] == ["Ana", "Ben"]

# %% [markdown]
# The two majorities do intersect, in a2.
# But a2 accepted Ana and then accepted Ben as well, because no rule told it to refuse.
#
# The proposers are trying to solve **consensus**, which has three requirements.
#
# - **Agreement**: no two nodes decide different values.
# - **Validity**: a decided value was proposed by some node.
# - **Termination**: every node that does not crash eventually decides. In this notebook, the nodes that decide are the proposers.
#
# Agreement and validity are **safety** properties: they say that nothing bad ever happens, and a finite run like the one above can violate them.
# Termination is a **liveness** property: it says that something good eventually happens, so no finite run can disprove it.
#
# What if each acceptor kept the *first* value that it received?
# That is safe, because two values could never both have a majority.
# But it is not live: with three proposers, each acceptor might keep a different value, and none would ever get a majority.
# Acceptors must be able to change their votes, without ever overturning a decision.
# Paxos achieves this.

# %% [markdown]
# ## 2. The acceptor
# Paxos assumes that messages can be lost, duplicated, reordered and delayed without limit, but not corrupted.
# Nodes can crash and restart, and their disks survive.
# *Single-decree* Paxos decides one value.
#
# Each attempt by a proposer has a unique **ballot** (Lamport's *proposal number*), which is a pair of a number and the proposer's id.
# Ballots compare as tuples, so `(4, "p2") > (4, "p1") > (3, "p9")`.
# A *proposal* is a ballot together with a value.
# Each ballot has two phases.
#
# 1. The proposer sends `Prepare`. An acceptor replies with a `Promise` not to accept any lower ballot, and reports the last proposal that it has accepted.
# 2. Once a majority has promised, the proposer picks a value and sends `Accept`. An acceptor replies with `Accepted`, unless it has promised a higher ballot in the meantime.
#
# A value is **chosen** when a majority of the acceptors has accepted it in the same ballot.
# Here is a scripted run with one proposer and no faults.

# %% run
from demos import scripted_paxos, standalone, your_code
from diagram_notes import majorities

scripted = scripted_paxos()
spacetime(scripted,
          title="Paxos in normal operation: two round trips (scripted)",
          notes=majorities)

# %% [markdown]
# These are the four messages of that run, the `Nack` that rejects a ballot, and the given part of the acceptor.
# Paxos would be just as safe if acceptors ignored low ballots, but ours tell the proposer, so that it need not wait for a timeout.
# `NO_BALLOT` is `(0, "")`, which is lower than every real ballot; an acceptor that has accepted nothing reports it with the value None.

# %% run
show_source(Prepare, Promise, Accept, Accepted, Nack, Acceptor)

# %% predict
predict("8.1",
        "A new acceptor receives Prepare for (5, 'p2'), (5, 'p1'), (6, "
        "'p1'), (6, 'p1') and (5, 'p2'), in that order. How many Promise "
        "messages does it send?",
        key="promise_count",
        options=["0", "1", "2", "3", "4", "5"])

# %% [markdown]
# ### Exercise 8.1: handle Prepare

# %% exercise=8.1
@exercise("8.1", into=Acceptor)                 # about 5 lines
def on_prepare(self, source: NodeId, request: Prepare) -> None:
    """Reply to `source` with exactly one Promise or one Nack (phase 1b).

    - If a higher ballot has been promised, send a Nack with the request's
      ballot and the promised ballot, and change nothing.
    - Otherwise, set `self.promised` to the request's ballot, and persist it
      under the name "promised" before you reply.
    - The Promise contains the request's ballot, `self.accepted_ballot` and
      `self.accepted_value`.
    - A request for exactly the promised ballot is a duplicate. Send a Promise
      again.

    Helper: `self.storage.save(name=value)`.
    """
    # STUB: compare, save, and then send
    # BEGIN SOLUTION
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(
        source,
        Promise(self.promised, self.accepted_ballot, self.accepted_value))
    # END SOLUTION

# %% check=8.1
check("8.1")

# %% hints=8.1
# - The request's ballot can be lower than, equal to or higher than the promised ballot. What is the reply in each case?
# - Reject only if `request.ballot < self.promised`. The promise must be on disk before the reply is sent.
# - Otherwise, set `self.promised`, call `self.storage.save(promised=self.promised)`, and then `self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))`.

# %% [markdown]
# We can test the prediction on your acceptor.
# The next cell delivers those five messages to it, without a network.

# %% run
with your_code():
    a1 = standalone(Acceptor, "a1", ["a2", "a3"])
    ballots = (5, "p2"), (5, "p1"), (6, "p1"), (6, "p1"), (5, "p2")
    sent = [type(reply).__name__ for ballot in ballots
            for reply in a1.deliver(ballot[1], Prepare(ballot))]
    display(reveal("promise_count", str(min(sent.count("Promise"), 5)),
                   f"a1 sent {', '.join(sent)}."))

# %% claim solved
assert sent == ["Promise", "Nack", "Promise", "Promise", "Nack"]

# %% [markdown]
# ### Exercise 8.2: handle Accept
# An acceptor may receive an `Accept` without having seen that ballot's `Prepare`, because the proposer needs promises from only a majority.
# It may still accept the proposal.
# But once it has accepted in ballot 5, it must reject ballot 4, just as if it had promised ballot 5.

# %% exercise=8.2
@exercise("8.2", into=Acceptor)                 # about 6 lines
def on_accept(self, source: NodeId, request: Accept) -> None:
    """Reply to `source` with exactly one Accepted or one Nack (phase 2b).

    - If a higher ballot has been promised, send a Nack as in exercise 8.1, and
      change nothing.
    - Otherwise, accept: store the request's ballot and value in
      `self.accepted_ballot` and `self.accepted_value`, and set `self.promised`
      to that ballot as well.
    - Persist these three attributes under their own names, in a single save,
      before you reply.
    - The Accepted message contains the request's ballot and value.
    - Treat a duplicate like any other request.
    """
    # STUB: as in 8.1, with a single save
    # BEGIN SOLUTION
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value
    self.storage.save(promised=self.promised,
                      accepted_ballot=self.accepted_ballot,
                      accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, request.value))
    # END SOLUTION

# %% check=8.2
check("8.2")

# %% hints=8.2
# - The structure is the same as in exercise 8.1. What would go wrong if accepting a ballot did not also promise it?
# - `promised`, `accepted_ballot` and `accepted_value` change together. With separate saves, a crash could leave only some of them on disk.
# - Update the attributes, call `self.storage.save(promised=request.ballot, accepted_ballot=request.ballot, accepted_value=request.value)`, and then `self.send(source, Accepted(request.ballot, request.value))`.

# %% [markdown]
# ## 3. The proposer
# The given method `begin` starts a new ballot and sends `Prepare` to every acceptor.
# The proposer then waits for promises, and starts another ballot if it has no decision after one to two times `RETRY_MS` (60 ms).

# %% run
show_source(Proposer)

# %% claim
assert (RETRY_MS, BACKOFF_MS, DOUBLINGS_MAX) == (60, 20, 6)

# %% [markdown]
# Once a majority has promised, the proposer can start phase 2, but with which value?
# Suppose that a1 reports that it accepted Ana in ballot 3, and a3 does not respond.
# Perhaps a3 also accepted Ana, in which case Ana is already chosen and may even have her ticket.
# The proposer cannot rule this out, so it must abandon its own value and propose Ana.
#
# This is the key invariant of Paxos: **if a value is chosen in some ballot, every higher ballot proposes that same value.**
# Your proposer must maintain it, and may assume that the proposers of all lower ballots did.

# %% predict
predict("8.3", "a1 reports Ana, accepted in ballot 3, and a2 reports Ben, "
        "accepted in ballot 4. Which value must the proposer use?",
        key="which_value",
        options={"Ana": "Ana", "Ben": "Ben", "own": "its own value",
                 "either": "either Ana or Ben"})

# %% [markdown]
# ### Exercise 8.3: handle Promise
# This exercise states the properties that must hold, and leaves the algorithm to you.

# %% exercise=8.3
@exercise("8.3", into=Proposer)                 # about 8 lines
def on_promise(self, source: NodeId, promise: Promise) -> None:
    """Handle a promise, and start phase 2 of `self.ballot` when that is safe.

    Promises may be duplicated or arrive very late, even after a restart.

    - Agreement: if a value is or may yet be chosen in a lower ballot, this
      ballot proposes no other value. Assume that a reported value may be
      chosen, however few report it, unless the key invariant rules that out.
    - Validity: the proposal has a value that this ballot's promises report, or
      the proposer's own if they report none. Any string is a value.
    - Progress: phase 2 starts at the moment when a majority of the acceptors
      has promised this ballot, provided that an operation is pending.
    - One proposal per ballot: phase 2 sends each acceptor exactly one Accept.
      Nothing else is sent.

    The acceptors are `self.peers`. `self.pending` is the pending operation or
    None, and `self.pending.value` is the proposer's own value. `self.value`
    must hold the value proposed in this ballot, if any. The dict
    `self.promises` is yours to use; `begin` resets both. Leave the other given
    attributes alone. Helpers: `majority(count)`, `self.broadcast(message)`.
    """
    # STUB: which value is safe, and when?
    # BEGIN SOLUTION
    if (self.pending is None or promise.ballot != self.ballot
            or self.value is not None):
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(),
                  key=lambda promise: promise.accepted_ballot)
    reported = highest.accepted_value
    self.value = self.pending.value if reported is None else reported
    self.broadcast(Accept(self.ballot, self.value))
    # END SOLUTION

# %% check=8.3
check("8.3")

# %% hints=8.3
# - Two promises report different values. What did the proposer of the later one know about the earlier one? And which promises say nothing about `self.ballot` at all?
# - Of all reported values, only the one with the highest accepted ballot can have been chosen. The first majority settles the proposal, whatever later promises report.
# - Ignore the promise if no operation is pending, if it is for another ballot, or if this ballot already has a value. Otherwise, record it under its sender. At a majority, take the value with the highest accepted ballot, or your own if that value is None. Store it in `self.value`, and broadcast the Accept.

# %% [markdown]
# In the next cell, your proposer wants to propose Cem, and receives the two promises from the prediction.

# %% run
with your_code():
    p1 = standalone(Proposer, "p1", ["a1", "a2", "a3"], highest=4)
    p1.invoke("propose", None, "Cem")
    p1.deliver("a1", Promise((5, "p1"), (3, "p2"), "Ana"))
    for accept in p1.deliver("a2", Promise((5, "p1"), (4, "p3"), "Ben"))[:1]:
        value = "own" if accept.value == "Cem" else accept.value
        display(reveal("which_value", value, f"p1 sent {accept}."))

# %% claim solved
assert accept == Accept((5, "p1"), "Ben")

# %% [markdown]
# The proposer must use the value of the *highest* ballot that is reported.
# To see why, consider the proposer of ballot 4, which had its own majority of promises.
# Any two majorities intersect, so if Ana had been chosen in ballot 3, at least one of those acceptors would have reported her, and ballot 4 would have proposed Ana.
# It proposed Ben, so Ana was not chosen in ballot 3, and she never will be, because a majority has promised to reject that ballot.
# Ben, however, may have been chosen.
#
# The general proof is an induction on ballots.
# Suppose that v is chosen in ballot b, that c is a higher ballot, and that every proposal between them has the value v.
#
# 1. The majority that promised c shares an acceptor with the majority that accepts b.
# 2. That acceptor accepted b *before* it promised c, because afterwards it would have rejected b. So it reported ballot b or a higher one.
# 3. The highest reported ballot is therefore at least b. It is also below c, or its acceptor would not have promised c.
# 4. Every proposal in that range has the value v, so ballot c proposes v too.
#
# A value must be proposed to be chosen, so no higher ballot can choose a different value.

# %% [markdown]
# ## 4. The learner
# A **learner** is a node that finds out which value was chosen.
# Our acceptors reply to the proposer, so each proposer also acts as a learner.
#
# Be careful when you count.
# An acceptor that replies twice is still one acceptor.
# Acceptances from different ballots do not add up, even for the same value: a value is chosen only by a majority in a *single* ballot.

# %% predict
predict("8.4",
        "p1 is in ballot 7, with three acceptors. Accepted messages for Ana "
        "arrive: a1 in ballot 3, a2 in 5, a1 in 3, a3 in 3, and a3 in 5. "
        "After which message does p1 decide?",
        key="deciding_reply",
        options={"1": "the first",
                 "2": "the second",
                 "3": "the third",
                 "4": "the fourth",
                 "5": "the fifth",
                 "never": "none of them"})

# %% [markdown]
# ### Exercise 8.4: handle Accepted

# %% exercise=8.4
@exercise("8.4", into=Proposer)                 # about 5 lines
def on_accepted(self, source: NodeId, reply: Accepted) -> None:
    """Record an acceptance, and decide once one ballot has a majority.

    - `self.accepted` maps each ballot to the set of acceptors that have
      accepted it. It starts empty.
    - Count each acceptor once per ballot, and never add up different ballots.
    - Any of this proposer's ballots can reach a majority, not only the current
      one.
    - At a majority, call `self.decide(value)` with the accepted value, unless
      no operation is pending.
    """
    # STUB: keep one set for each ballot
    # BEGIN SOLUTION
    acceptors = self.accepted.setdefault(reply.ballot, set())
    acceptors.add(source)
    if (self.pending is not None
            and len(acceptors) >= majority(len(self.peers))):
        self.decide(reply.value)
    # END SOLUTION

# %% check=8.4
check("8.4")

# %% hints=8.4
# - What must the messages that you count together have in common?
# - `setdefault` creates the empty set for a new ballot. Compare the size of that one set with the majority.
# - Call `self.accepted.setdefault(reply.ballot, set()).add(source)`. If an operation is pending and that set is large enough, call `self.decide(reply.value)`.

# %% [markdown]
# In the next cell, your proposer times out four times before those five replies arrive.

# %% run
with your_code():
    p1 = standalone(Proposer, "p1", ["a1", "a2", "a3"], highest=2)
    operation = p1.invoke("propose", None, "Ana")
    for _ in range(4):
        p1.fire("retry")
    decided = []
    for id, number in ("a1", 3), ("a2", 5), ("a1", 3), ("a3", 3), ("a3", 5):
        p1.deliver(id, Accepted((number, "p1"), "Ana"))
        decided.append(bool(p1.outcome(operation)))
    display(reveal("deciding_reply",
                   str(decided.index(True) + 1) if any(decided) else "never",
                   f"Has p1 decided, after each message? {decided}"))

# %% claim solved
assert p1.outcome(operation) == ("ok", "Ana") and p1.observe()["ballot"] == (7, "p1")
assert decided == [False, False, False, True, True]

# %% [markdown]
# ## 5. Dueling proposers and backoff
# Paxos is safe however the messages are timed, but it does not always terminate.
# Suppose that p1 completes phase 1 for ballot 1, and then p2 prepares ballot 2, so p1's `Accept` is rejected.
# p1 prepares ballot 3, so p2's `Accept` is rejected in turn.
# These **dueling proposers** can preempt each other forever, which is a livelock.
# The diagram shows one acceptor; the others receive the messages in the same order, and each proposer waits for them before it sends `Accept`.

# %% chart
from demos import scripted_duel
from diagram_notes import preemptions

duel = scripted_duel()
spacetime(duel, title="Dueling proposers (scripted)", notes=preemptions,
          labels={"Promise": "promise", "Nack": "rejected"})

# %% claim solved
acceptor = standalone(Acceptor, "a1", ["a2", "a3"])
for event in duel.of_kind("deliver"):
    if event.node == "a1":
        acceptor.deliver(event.peer, event.data)
assert acceptor.sent == [(e.peer, e.data) for e in duel.of_kind("send") if e.node == "a1"]
assert acceptor.observe()["accepted_value"] is None and "preempted by (4, p2)" in output

# %% [markdown]
# Paxos terminates once a single proposer can talk to a majority for long enough without being preempted.
# To make that likely, a rejected proposer waits before it retries.
# It uses **randomized exponential backoff**: the wait is random, and its upper bound doubles after each rejection.
# The shortest wait is `BACKOFF_MS` (20 ms), and the bound doubles at most `DOUBLINGS_MAX` (6) times.

# %% predict
predict("8.5",
        "An acceptor rejects p1's ballot 3, because it has promised (8, "
        "'p2'). p1 crashes during its backoff, restarts, and proposes "
        "again. Which ballot number does it use?",
        key="ballot_after_restart",
        options={"low": "3 or lower",
                 "next": "4",
                 "high": "a higher one"})

# %% [markdown]
# ### Exercise 8.5: handle Nack
# Several acceptors may reject the same ballot, but the proposer should back off only once for it.
# The timer `"retry"` calls `begin`, which uses the ballot number `self.highest + 1`.

# %% exercise=8.5
@exercise("8.5", into=Proposer)                 # about 7 lines
def on_nack(self, source: NodeId, nack: Nack) -> None:
    """Remember the higher ballot number, and back off after a rejection.

    - For every Nack, raise `self.highest` to at least the number of
      `nack.promised`.
    - Back off only for the first Nack of `self.ballot`, and only while an
      operation is pending. Other Nacks set no timer and are not counted.
    - To back off, increment `self.refusals`, then set the timer "retry" to a
      random time from BACKOFF_MS to BACKOFF_MS * 2 ** min(self.refusals,
      DOUBLINGS_MAX).
    - Send nothing, and do not abandon the ballot: a majority may still accept
      it.

    `self.refusals` counts the rejected ballots. Store the last rejected ballot
    in `self.refused`. `self.set_timer(name, least_ms, most_ms)` picks a random
    time in that range.
    """
    # STUB: update highest, then back off
    # BEGIN SOLUTION
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot:
        return
    if nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    most_ms = BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX)
    self.set_timer("retry", BACKOFF_MS, most_ms)
    # END SOLUTION

# %% check=8.5
check("8.5")

# %% hints=8.5
# - The method has two jobs: update the highest known ballot number (always), and back off (once per ballot).
# - `nack.promised[0]` is the ballot number. A Nack is a new rejection if it is for `self.ballot` and `self.refused` is not yet that ballot.
# - After updating `self.refused` and `self.refusals`, call `self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))`.

# %% [markdown]
# Here is the situation from the prediction.

# %% run
with your_code():
    p1 = standalone(Proposer, "p1", ["a1", "a2", "a3"], highest=2)
    p1.invoke("propose", None, "Ana")
    p1.deliver("a1", Nack((3, "p1"), (8, "p2")))
    p1.restart()
    p1.invoke("propose", None, "Ana")
    number = p1.sent_to("a1", Prepare).ballot[0]
    display(reveal("ballot_after_restart",
                   "low" if number < 4 else "next" if number == 4 else "high",
                   f"Your proposer started ballot {number}."))

# %% [markdown]
# `begin` persists the numbers that p1 has used, because reusing a ballot is unsafe.
# A number that p1 has only seen need not survive a crash: forgetting it costs just one more rejection.
#
# Your Paxos is now complete.
# Its rules, a worked example and the proof are in [the notes on single-decree Paxos](../notes/08_paxos.md#Single-decree-Paxos).

# %% claim solved
assert number == 4

# %% claim solved
# The scripted figure above shows the same messages as the real implementation.
real = simulate(Acceptor, dict.fromkeys(naive, "Acceptor"), client=Proposer,
                workload={"p1": SEAT_12["p1"]}, delay_ms=(5, 5))
def messages(run):
    return sorted(str((e.node, e.peer, e.data)) for e in run.trace.of_kind("send"))
assert messages(real) == messages(scripted)

# %% [markdown]
# ## 6. Two competing proposers
# We repeat the run of section 1 with your acceptors and proposers.
# p2 preempts p1's first ballot after only a1 has accepted Ana.
# The diagram shows p1's second ballot; `spacetime(run, notes=reports)` draws the whole run.
# What do a1 and a2 report in their promises, and which value does p1 then propose?

# %% run
from diagram_notes import in_later_ballot, later_reports, reports

acceptors = dict.fromkeys(["a1", "a2", "a3"], "Acceptor")
run = simulate(Acceptor, acceptors, client=Proposer, workload=SEAT_12,
               script=far_offices, until_ms=600)
spacetime(run, title="p1's second ballot", notes=later_reports,
          show=in_later_ballot, nodes=("a1", "p1", "a2"))

# %% claim solved
assert output.index("reports Ben") < output.rindex("proposes Ben")
assert all(label in output for label in ("starts (2, p1)", "reports Ana in (1, p1)", "reports Ben in (1, p2)"))
omitted = len(run.trace.of_kind("send")) - 8  # two round trips to each of two acceptors are drawn
assert f"Not shown: {omitted} messages" in spacetime(run, show=in_later_ballot, nodes=("a1", "p1", "a2")).svg()

# %% run
print(*run.history, sep="\n")

# %% [markdown]
# a1 reports Ana in ballot `(1, 'p1')`, and a2 reports Ben in ballot `(1, 'p2')`.
# Ben's ballot is higher, so p1 proposes Ben instead of its own passenger.
# Ben had in fact already been chosen.
# p1 could not know that from these two promises, but the rule made it propose the right value anyway.

# %% claim solved
sends = run.trace.of_kind("send")
second = [e for e in sends if e.data.ballot == (2, "p1")]
told = {e.node: (e.data.accepted_ballot, e.data.accepted_value) for e in second
        if isinstance(e.data, Promise)}
assert (told["a1"], told["a2"]) == (((1, "p1"), "Ana"), ((1, "p2"), "Ben"))
assert [op.result for op in run.history] == ["Ben", "Ben"]
earlier = [e.node for e in sends if e.data == Accepted((1, "p2"), "Ben")
           and e.time_us < second[0].time_us]
assert len(earlier) >= 2
assert [e.node for e in sends if e.data == Accepted((1, "p1"), "Ana")] == ["a1"]

# %% [markdown]
# ### Model checking
# One run tells us little about an algorithm whose bugs depend on rare orders of events.
# A **model checker** explores *every* reachable state of a small system, and tests an invariant in each.
# The next check does this for your code, with three acceptors and two proposers that each use one ballot.
# Any message can be delayed, duplicated or lost, and one crash can occur anywhere, even in the middle of a handler.
# The check also simulates larger systems with random schedules, partitions and more ballots.

# %% check=8.S
check("8.S")

# %% claim solved
assert "search complete within the bounds" in output

# %% [markdown]
# Once the check passes, click "details" at the end of its result to see what it explored.
# There, a *priority-based* schedule orders events by random priorities, which is good at finding bugs that need one message to be delayed for a long time.
# Transitions that *exceeded the bounds*, such as starting a second ballot, were not followed.
#
# A complete search proves that agreement holds *within its bounds*.
# It says nothing about a bug that needs a third proposer, a second ballot or a second crash, or about faults that the model leaves out, such as a corrupted disk.
# This search also checks only safety, so a proposer that never sends anything would pass it.
# The random simulations reach larger systems and test for progress, but they only sample the possible runs.
# To cover every size, you need a proof such as the induction in section 3.

# %% [markdown]
# ## 7. Break it
# Why must an acceptor persist its promise?
# The class below is your acceptor, except that it discards the saved promise when it restarts, as if it had kept the promise only in memory.

# %% run
class Forgetful(Acceptor):
    """Recovers its last vote after a crash, but no later promise."""

    def on_start(self):
        Acceptor.on_start(self)
        if self.promised != self.accepted_ballot:
            self.promised = self.accepted_ballot
            self.storage.save(promised=self.promised)  # lose it on disk too

# %% [markdown]
# Now we arrange an unlucky schedule.
# a1 and a2 promise ballot (1, p1), but a2's reply is slow.
# Meanwhile, a2 and a3 promise the higher ballot (1, p2), and report that they have accepted nothing.
# Then a2 crashes and restarts, just before p1 sends its `Accept`.

# %% predict
predict("8.S",
        "p1's Accept for Ana reaches a2 after the restart, and p2's Accept "
        "for Ben follows. Which of them does a2 accept?",
        key="votes_after_crash",
        options={"Ana": "only Ana",
                 "Ben": "only Ben",
                 "both": "both",
                 "neither": "neither"})

# %% run
from diagram_notes import TWO_MAJORITIES, forgotten_promise, within_majority

def crash_a2(run):
    delays_ms = {("p1", "a3"): 300, ("p2", "a1"): 300, ("p2", "a2"): 10,
                 ("p2", "a3"): 10, ("a1", "p1"): 3, ("a2", "p1"): 9}
    for (sender, receiver), ms in delays_ms.items():
        run.network.set_link(sender, receiver, delay_ms=(ms, ms))
    run.at(12, run.crash, "a2").at(13, run.restart, "a2")

forgetful = dict.fromkeys(["a1", "a2", "a3"], "Forgetful")
run = simulate(Forgetful, forgetful, client=Proposer, workload=SEAT_12,
               script=crash_a2, delay_ms=(5, 5), until_ms=40)
spacetime(run, title="a2 loses its promise in a crash",
          notes=forgotten_promise, nodes=TWO_MAJORITIES, show=within_majority)

# %% claim solved
assert all(f"{verb} {name}" in output for verb in ("accepts", "decides") for name in ("Ana", "Ben"))

# %% run
print(*run.history, sep="\n")
from_a2 = [
    event.data for event in run.trace.of_kind("send") if event.node == "a2"]
values = {reply.value for reply in from_a2 if isinstance(reply, Accepted)}
display(reveal(
    "votes_after_crash",
    "both" if len(values) > 1 else min(values, default="neither")))

# %% [markdown]
# Agreement is violated: p1 decides Ana and p2 decides Ben, each with a majority.
# A correct a2 would have rejected p1's lower ballot.
# To see this, rerun the two cells with `Acceptor` in place of `Forgetful`, and with `until_ms=600`.
# a2 then sends a `Nack`, and p1 starts a higher ballot and learns that Ben was chosen.

# %% claim solved
assert values == {"Ana", "Ben"} and [op.result for op in run.history] == ["Ana", "Ben"]
fixed = simulate(Acceptor, acceptors, client=Proposer, workload=SEAT_12,
                 script=crash_a2, delay_ms=(5, 5), until_ms=600)
assert [op.result for op in fixed.history] == ["Ben", "Ben"]
assert any(e.node == "a2" and isinstance(e.data, Nack) for e in fixed.trace.of_kind("send"))

# %% [markdown]
# ## 8. The cost of contention
# How much does backoff help?
# We run between one and eight proposers at the same time, and compare yours with one that retries immediately after a `Nack`.

# %% run
class NoBackoff(Proposer):
    """Starts a new ballot as soon as the current one is rejected."""

    def on_nack(self, source, nack):
        self.highest = max(self.highest, nack.promised[0])
        if self.pending is not None and nack.ballot == self.ballot:
            self.begin()

# %% chart
from itertools import product
from labkit.figures import charts
from demos import decision_times

policies = {"backoff": Proposer, "no backoff": NoBackoff}
rows = []
for policy, count, seed in product(policies, (1, 2, 3, 4, 6, 8), range(8)):
    work = {f"p{n}": [("propose", None, f"passenger {n}")]
            for n in range(1, count + 1)}
    run = simulate(Acceptor, dict.fromkeys(["a1", "a2", "a3"], "Acceptor"),
                   client=policies[policy], workload=work, seed=seed,
                   delay_ms=(1, 10), until_ms=3_000)
    rows.append({"proposers": count, "policy": policy,
                 "messages": len(run.trace.of_kind("send")),
                 **decision_times(run)})
charts.sweep(rows, "proposers", "messages", by="policy",
             title="Messages sent until every proposer has decided")

# %% chart
import pandas as pd

groups = pd.DataFrame(rows).groupby(["proposers", "policy"])
medians = groups.median().unstack()
medians.round()

# %% [markdown]
# The table shows the median number of messages, and the median times until the first and the last proposer decide.
# A single proposer needs 12 messages, for two round trips to three acceptors.
# With eight proposers, the median is about 250 messages with backoff, and over 1,000 without.
#
# With backoff, the first decision takes about two round trips, however many proposers compete.
# Without it, eight proposers keep preempting each other, and the first decision takes much longer.
# The *last* decision often comes sooner without backoff, because a proposer that waits also learns the result later.
# Treat that advantage with caution: simulated acceptors process messages in zero time, whereas real ones would be slowed down by the extra load.
#
# Backoff limits the cost of contention, but does not remove it.
# It is better to have only *one* active proposer, which is the idea of part b.

# %% claim solved
messages, first, last = (medians[name] for name in ("messages", "first decision (ms)", "last decision (ms)"))
assert set(messages.loc[1]) == {12}
assert 200 < messages["backoff"][8] < 300 and messages["no backoff"][8] > 1_000
assert first["backoff"].max() < 30 and first["no backoff"][8] > 2 * first["backoff"][8]
assert all(last["no backoff"][count] < last["backoff"][count] for count in (2, 3, 4))

# %% [markdown]
# ## 9. The FLP impossibility result
# Could a better algorithm rule out the duel of section 5?
# In an **asynchronous** system, there is no bound on message delays, so a crashed node is indistinguishable from a slow one.
# The **FLP impossibility result** (Fischer, Lynch and Paterson 1985) says that in such a system, no deterministic consensus algorithm can guarantee termination if even one node may crash.
# This holds even if the network delivers every message exactly once.
#
# The duel shows the pattern: no message is lost in it, and no node crashes.
# But p2 cannot tell whether p1 has crashed, so it must be allowed to preempt p1, and it may do so just before p1 would have succeeded.
# Every state of that run is **bivalent**, which means that both decisions are still possible.
# For any safe, deterministic algorithm that can decide despite one crash, some order of events keeps the state bivalent forever; the argument is in [the notes on FLP](../notes/08_paxos.md#The-FLP-impossibility-result).
#
# FLP says that such a run exists, not that it is likely, and it does not prevent an algorithm from being safe in every run.
# Practical algorithms assume **partial synchrony** (Dwork, Lynch and Stockmeyer 1988): the network may misbehave for any length of time, but eventually message delays stay within some bound.
# Only liveness depends on this assumption.

# %% [markdown]
# ## 10. Summary
# An acceptor rejects every ballot below its promise, and reports the last proposal that it has accepted.
# A proposer collects promises from a majority, and adopts the value of the highest reported ballot.
# Together, these rules ensure that once a value is chosen, every higher ballot proposes it.
# Safety depends on acceptors persisting their state before they reply, and never on timing.
# Timeouts and backoff affect only liveness.
#
# | term | meaning |
# |---|---|
# | consensus | Nodes decide on one of the proposed values, with agreement, validity and termination. |
# | safety, liveness | Nothing bad ever happens; something good eventually happens. |
# | ballot | A unique, totally ordered number for one attempt by one proposer. |
# | promise | An acceptor's durable commitment not to accept a lower ballot. |
# | chosen | A majority has accepted the value in one ballot. This is permanent. |
# | FLP | No deterministic consensus algorithm can guarantee termination in an asynchronous system where a node may crash, even if no message is lost. |
# | partial synchrony | Message delays are eventually bounded. |
# | model checking | Testing an invariant in every reachable state of a bounded system. |

# %% [markdown]
# ### Questions
# 1. One of three acceptors has accepted a value. Is the value chosen? Can it still be chosen? Can it be lost?
# 2. The last proposal that a1 accepted is Ana in ballot 2, and the last that a2 accepted is Ana in ballot 5. The third acceptor has accepted nothing. Is Ana chosen?
# 3. Why does a proposer persist its ballot number before it sends `Prepare`?
# 4. What could go wrong if an acceptor that has accepted (5, p1) could still accept (4, p2)?
# 5. With five acceptors, how many can fail permanently without preventing a decision? How many crashes with a restart can Paxos tolerate?
#
# <details><summary>Answers</summary>
#
# 1. It is not chosen. If the next proposer's majority includes that acceptor, the value is proposed again and may be chosen. If not, another value may be chosen instead.
# 2. You cannot tell. If these are the only acceptances so far, she is not, because no single ballot has a majority. But a2 may have accepted ballot 2 before ballot 5, and then she was chosen in ballot 2.
# 3. After a crash, it could otherwise reuse a ballot with a different value. Paxos relies on each ballot having at most one value.
# 4. Ballot 4 may have a different value. The acceptor would replace a value that may be chosen in ballot 5, and a later proposer might then never hear of that value.
# 5. Two can fail permanently. Paxos tolerates any number of restarts, as long as the disks survive and three acceptors are eventually up together for long enough.
#
# </details>
#
# ### In production
# - Google's Chubby and Spanner are built on Paxos.
# - Cassandra's lightweight transactions, such as `INSERT ... IF NOT EXISTS`, run a variant of single-decree Paxos for each update. Under contention, they suffer from dueling proposers.
#
# ### Going further
# - 15 min: when could a proposer tell from its promises alone that a value is already chosen, and skip phase 2?
# - 1 h: add a separate learner to which acceptors also send `Accepted`. How many messages does that add, and how much sooner does it learn the value than if the proposer told it?
# - An evening: let a proposer adopt the most frequently reported value instead of the one with the highest ballot. Which step of the proof in section 3 fails? Construct a run with five acceptors in which two values are chosen.
#
# ### Reading
# - Lamport, *Paxos Made Simple* (2001), section 2, which derives the algorithm from its requirements.
# - Lamport, *The Part-Time Parliament* (1998), sections 1 and 2, for the original presentation and proof.
# - Fischer, Lynch and Paterson, *Impossibility of Distributed Consensus with One Faulty Process* (1985).
# - Dwork, Lynch and Stockmeyer, *Consensus in the Presence of Partial Synchrony* (1988).
#
# In part b, you extend Paxos from one value to a replicated log.

# %% claim solved
# Question 2: a2 ends in the same state whether or not it helped to choose Ana in ballot 2.
states = []
for numbers in ((5,), (2, 5)):
    a2 = standalone(Acceptor, "a2", ["a1", "a3"])
    for number in numbers:
        assert a2.deliver("p1", Accept((number, "p1"), "Ana")) == [Accepted((number, "p1"), "Ana")]
    states.append(a2.observe())
assert states[0] == states[1]
