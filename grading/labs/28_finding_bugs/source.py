# %% [markdown]
# # Lab 28: Finding bugs
# > Nine pull requests each change one method of a replicated log. All nine work as long as nothing fails, and all nine are wrong. Their authors will believe you when you show them a run that goes wrong.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of Raft, from lab 09 or project 25, but none of your answers |
# | You will be able to | check a history that has timeouts; state an invariant of a replicated log; write a random fault generator; turn a suspicious line of code into a short failing test |

# %% setup
from random import Random

from labkit import check, debug, exercise, hint, history_figure, predict
from labkit import reveal, show_source, solution, start_cluster, your_code
from labkit import hand_in
from given import *
from given_observations import *
from given_schedules import *
from given_simulation import *
from given_suspects import *

# %% [markdown]
# Until now, you wrote the protocol and our checks found the counterexample. In this lab, the roles are reversed.
# You get a correct `Server` and nine *suspects*, `SuspectA` to `SuspectI`, with one bug each.
#
# A test has two parts. A **fault schedule** says what happens to the system, and a **test oracle** decides whether the system behaved correctly.
# A test *exposes* a suspect if the oracle reports a violation for it, and never for the correct server.
# You will write two oracles and two kinds of schedule, and each will expose suspects that survived the tests before it.
# Measuring tests against deliberate bugs like this is called **mutation testing**.
#
# ## 1. Viewstamped Replication in one page
# The servers n1, n2 and n3 replicate a list, which starts empty. The clients c1 and c2 can `append` a value, such as v1, or `read` the whole list.
# The protocol is a variant of **Viewstamped Replication** (VR), a close relative of Raft. Our variant uses a disk; in the published protocol, a restarted server recovers its state from the others.
#
# | Raft | VR |
# |---|---|
# | term, leader, follower | view, primary, backup |
# | `AppendEntries`, its reply, a heartbeat | `Prepare`, `PrepareOk`, `Commit` |
# | Any server may win a term. | The servers take turns: n1 is the primary of view 0, n2 of view 1, n3 of view 2, n1 of view 3, and so on. |
# | Only a server with an up-to-date log is elected. | The next primary fetches an up-to-date log. |
# | `commitIndex` | `commit`: how many entries this server knows to be committed |
# | the term of the last entry | `normal_view`: the latest view whose log this server has adopted |
#
# **Normal operation.** The primary adds each request to its log, *reads included*, and sends a `Prepare` to the backups. It does not add a retry again.
# Every server saves an entry before it acknowledges it.
# With one `PrepareOk`, two of the three servers have the entry, so the primary commits it and replies. The backups learn of the commit from its next `Prepare` or `Commit`.
#
# A **view change** replaces the primary:
#
# 1. A backup that hears nothing from its primary for 300 ms broadcasts `StartViewChange`. When it and one other server have both timed out, it enters the next view. From then on, it ignores the messages of earlier views.
# 2. The backup sends its log to the new primary, in a `DoViewChange`.
# 3. The new primary now has two logs, including its own. It takes the one with the higher `normal_view` or, if those are equal, the longer one. Any two majorities overlap, so that log has every committed entry.
# 4. The new primary sends this log to the others in a `StartView`, and they replace theirs. If the view does not start within 300 ms, for example because its primary is down, the servers time out again and try the next view.
#
# A server that sees a message of a later view enters that view. If it has missed the `StartView`, it asks for one with `GetState` before it accepts entries.
# A crash preserves `view`, `normal_view` and the saved log, and resets `commit` to 0. A primary that restarts is still the primary of its view.
#
# This given schedule causes a view change:
#
# ```python
# failover = [("append", "c1"), ("wait", 50), ("crash", "n1"), ("wait", 350)]
# ```

# %% run
from support.views import diagram, timeline

run = run_schedule(Server, failover)
diagram(run, "One append, then a view change")

# %% claim
assert [(s.is_up, s.normal_view, s.log) for s in run.states[-1]] == [(False, 0, ("v1",)), (True, 1, ("v1",)), (True, 1, ("v1",))]
assert (DELAY_MS, HEARTBEAT_MS, VIEW_TIMEOUT_MS, RETRY_MS, GIVE_UP_MS) == (10, 100, 300, 200, 1000)
assert (STEPS_MAX, DURATION_MAX_MS, run.events_max) == (500, 30_000, 30_000)
assert [op.returned_us for op in run.history] == [40_000]

# %% [markdown]
# n2 is now the primary of view 1, and the value v1 is still in the log. n2 cannot know that n1 has replied, so it replies again.
# The whole server is in [given.py](given.py), and you may read [the suspects](given_suspects.py) at any time.
#
# ## 2. Schedules
# `failover` is a schedule: a list of at most 500 steps, whose waits add up to at most 30,000 ms.
#
# | step | effect |
# |---|---|
# | `("append", "c1")`, `("read", "c2")` | The client begins an operation. The appends get the values v1, v2 and so on. |
# | `("wait", 50)` | 50 ms pass. **No other step takes time, and the run ends with the last step.** |
# | `("crash", "n1")`, `("restart", "n1")` | The server stops, or starts again from its disk. A step that does not apply, such as restarting a running server, does nothing. |
# | `("partition", "n1", "c1")` | The listed nodes, one or more, still reach each other, but are cut off from all other servers *and clients*. Earlier partitions and cuts remain. |
# | `("cut", "n1", "n2")` | Messages from n1 to n2 are lost. The other direction still works. |
# | `("heal",)` | All partitions and cuts end. Crashed servers stay down, and holding and copying continue. |
# | `("hold", "n1", "n2", "Prepare")` | From now on, messages of this type from n1 to n2 are held back. The types are those of section 1, `Request` and `Reply`. |
# | `("copy", "n1", "n2", "Prepare")` | From now on, messages of this type from n1 to n2 arrive as usual, but the network keeps a duplicate of each. |
# | `("release",)` | All holding and copying ends. The kept messages arrive at once, even from a crashed sender. They are lost if a partition or cut is in their way, or their receiver is down. |
#
# Nothing in this simulation is random, so **the same schedule always gives the same run**. An *event* is one call of a handler, for example for a message or a timer. A run is limited to 30,000 of them, which is ample.
#
# - Every message takes 10 ms, so an operation takes 40 ms.
# - A message is lost, and not held or copied, if a partition or cut is in its way when it is sent or due, or if its receiver is down when it is due. It survives its sender's crash.
# - Every 100 ms, the primary sends each backup a heartbeat, or the entries that it has not acknowledged.
# - A failover takes up to 400 ms, and 300 ms more for each further timeout. A waiting client then still needs its next retry.
# - A client sends its request to all servers every 200 ms, and gives up after 1,000 ms. It runs one operation at a time, and queues the others.
#
# ### A worked example
# The author of `SuspectA` wants faster reads: if the primary's whole log is committed, it answers without asking a backup.

# %% run
show_source(SuspectA)

# %% [markdown]
# To expose a bug, work backwards from the harm.
#
# 1. *What would a client see?* A read that lacks a completed append.
# 2. *Which state makes this code do that?* A server believes that it is the primary, while a newer primary commits an append.
# 3. *Which faults lead to that state?* A partition with the old primary and one client on the same side.
#
# ```python
# stale_read = [
#     ("partition", "n1", "c1"), ("wait", 800),   # n2 takes over
#     ("append", "c2"), ("wait", 400),            # n2 and n3 commit v1
#     ("read", "c1"), ("wait", 1100),             # c1 reaches only n1
# ]
# ```
#
# `timeline` shows the state after every step. It will be your main tool for developing schedules.

# %% run
timeline(SuspectA, stale_read)

# %% claim
assert "c2: append v1 → ok" in output
assert "c1: read → []" in output

# %% [markdown]
# c1 reads an empty list after c2's append has returned. Before you blame the suspect, run the same schedule on the correct server.

# %% predict
predict("28.1", "What happens to c1's read on the correct server?",
        key="correct_read",
        options={"fresh": "it returns [v1]", "stale": "it returns []",
                 "timeout": "it times out"})

# %% run
display(timeline(Server, stale_read))
result = run_schedule(Server, stale_read).ops[-1].result
reveal("correct_read",
       "timeout" if result is None else "fresh" if result else "stale")

# %% claim
assert result is None

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The correct n1 also believes that it is the primary, but it cannot commit the read. A timeout is not a safety violation, and neither are two primaries in different views.
#
# </details>
#
# ## 3. The first oracle: client histories
# You cannot read thousands of timelines, so a program has to judge them. The first oracle sees only the **history**, the clients' operations in `run.ops`.
# That makes it a **black-box test**, which works for any implementation.

# %% run
display(show_source(Op))
run_schedule(SuspectA, stale_read).ops

# %% [markdown]
# A history is **linearizable** if its operations can be put in one order such that:
#
# - each read returns exactly the values that were appended before it, in that order; and
# - if `a.returned < b.invoked`, then `a` comes before `b`.
#
# A general checker searches for this order, which can take exponential time.
# Our workload is designed to make the search unnecessary: every value is unique, and a read reveals the order of all appends before it.
#
# ### Exercise 28.1: a history checker
# **A case to think through.** c1's append of v1 times out. Afterwards, c2 reads three times. Can v1 be in none of the results? Only in the last two? Only in the second?
#
# <details><summary>Answer</summary>
#
# Yes, yes and no. The request may be lost, or may take effect late. But once a read has returned v1, every later read must.
#
# </details>

# %% exercise=28.1
@exercise("28.1")                               # about 20 lines
def find_anomaly(history: tuple[Op, ...]) -> str | None:
    """Return None if `history` is linearizable, or else say what is wrong.

    The history is in order of invocation. It may be empty, and may have any
    number of clients. No two appends have the same value, and a value's name
    says nothing about its order. A faulty read can return any strings.

    - An append with a response took effect exactly once.
    - An append without a response took effect at most once. That can be at any
      time after its invocation, even after later operations of the same client.
    - A read without a response says nothing.
    - Report every history that is not linearizable, and no other. Any
      non-empty string will do, but you will read these messages later.
    - Judge 120 operations within 2 s. Comparing all pairs is fast enough.
    """
    # STUB: describe an anomaly, or return None
    # BEGIN SOLUTION
    reads = [op for op in history if op.result is not None]
    appends = {op.value: op for op in history if op.f == "append"}
    longest = max((read.result for read in reads), key=len, default=())
    for value in longest:
        if value not in appends or longest.count(value) > 1:
            return f"{value} appears more often than it was appended"
    places = []                                 # (place in the order, op, text)
    for read in reads:
        if read.result != longest[:len(read.result)]:
            return f"the reads {list(read.result)} and {list(longest)} disagree"
        places.append((len(read.result), read, f"read {list(read.result)}"))
    for value, append in appends.items():
        index = longest.index(value) if value in longest else len(longest)
        places.append((index + 0.5, append, f"append {value}"))
    for place, op, text in places:
        for later_place, later, later_text in places:
            is_before = op.returned is not None and op.returned < later.invoked
            if is_before and place > later_place:
                return f"{text} returned before {later_text} began"
    return None
    # END SOLUTION

# %% check=28.1
check("28.1")

# %% hints=28.1
# - The list only grows. How must the results of any two reads be related? What does the longest result tell you about the order of the appends?
# - First test the results alone: each is a prefix of the longest, which has no duplicate and no invented value. That fixes each operation's place in the order. Then test real time, for all four kinds of pair: append and read, read and append, two reads, two appends.
# - Give a read of k values the place k, and the append of the value at index i of the longest read the place i + 0.5. All appends that no read saw share one place after everything else. Report a pair in which one operation returned before the other was invoked, but has a higher place. An operation without a response never returned before anything.

# %% [markdown]
# ### The scoreboard
# `single_faults()` is a typical handwritten test suite. Each of its 24 schedules injects one crash, partition or cut, runs a few operations, repairs the fault, and reads the list.
# The scoreboard runs them on `Server` and on each suspect, and your oracle judges each run.

# %% predict
predict("28.1", "How many of the nine suspects will this suite expose?",
        key="single_faults",
        options={"few": "at most 3", "some": "4 to 6", "most": "7 or more"})

# %% run
from support.scoreboard import Scoreboard

board = Scoreboard()    # running this cell again clears the board

# %% run
with your_code():
    board.test("single faults", single_faults(), history=find_anomaly)
    found = len(board.exposed(("single faults", "history")))
    display(reveal("single_faults",     # compare with your prediction
                   "few" if found <= 3 else "some" if found <= 6 else "most"))

# %% claim solved
assert board.exposed() == [SuspectA, SuspectB, SuspectC]
assert len(single_faults()) == 24
no_faults = [("append", "c1"), ("wait", 100), ("read", "c2"), ("wait", 100)]
assert all(run_schedule(suspect, no_faults).ops[-1].result == ("v1",) for suspect in SUSPECTS)

# %% [markdown]
# `board.show` opens any exposure, after **shrinking** it: it removes steps and shortens waits for as long as your oracle still reports a violation.
# Work out C's bug from this run before you read its code, and then try `SuspectB`. To step through the run, put `debug(run)` in a new cell.

# %% run
run = board.show(SuspectC)

# %% claim solved
assert run.ops[-1].result.count(run.ops[0].value) > 1

# %% [markdown]
# <details><summary>The bugs of B and C</summary>
#
# C looks for a retry only among its uncommitted entries. If the reply to a committed append is lost, the retry appends the value again.
# B confirms an append before it is committed, so an isolated primary confirms a value that the next view does not have.
#
# </details>
#
# ### Break it: treat a timeout as a failure
# Many test harnesses discard the operations that did not succeed. Here, your checker gets such a history from the *correct* server, after the network has lost the replies to c1.
#
# ```python
# lost_replies = [("cut", "n1", "c1"), ("append", "c1"), ("wait", 1100),
#                 ("read", "c2"), ("wait", 100)]
# ```

# %% run
everything = run_schedule(Server, lost_replies).ops
successes = tuple(op for op in everything if op.returned is not None)
with your_code():
    print("the whole history:", find_anomaly(everything))
    print("without timeouts: ", find_anomaly(successes))

# %% claim solved
assert find_anomaly(everything) is None
assert find_anomaly(successes)

# %% [markdown]
# The append timed out, but took effect. Without it, v1 seems to come from nowhere: a **false alarm**.
# A test that accuses correct code proves nothing about a suspect, so a false alarm cancels its whole column of the scoreboard, and fails the exercise.
#
# ## 4. The second oracle: an invariant
# Replication hides damage. If one backup's log is wrong, no client notices until further faults make the system depend on that log.
# A **white-box test** need not wait for that. It looks inside the servers after every event, and tests an **invariant**: a condition that holds in every state that the correct protocol can reach.

# %% run
display(show_source(ServerState))
run_schedule(Server, stale_read).states[-1]

# %% claim
n1, n2, n3 = run_schedule(Server, stale_read).states[-1]
assert (n1.view, n2.view, n1.log, n2.log) == (0, 1, ("c1.read1",), ("v1",))

# %% [markdown]
# This state of the *correct* server has two primaries, whose logs differ in the first entry. Your invariant must allow that, and still be strong enough to catch real damage.
#
# ### Exercise 28.2: an invariant over memory and disks
# Try it without reading the suspects: ask what "committed" promises.

# %% exercise=28.2
@exercise("28.2")                               # about 7 lines
def find_violation(servers: tuple[ServerState, ...]) -> str | None:
    """Return None if your invariant holds, or else say what is wrong.

    `servers` has the states of n1, n2 and n3 at one instant, between two
    events. You choose the invariant, and it may have several conditions.

    - It holds in every state that the correct server can reach, under any
      schedule.
    - SuspectD and SuspectE each violate it in some state of the runs of
      `single_faults()`. Treat all servers alike: the check also rotates their
      roles, so that n2 or n3 is the first primary.
    - Keep nothing between calls: the states come from many runs, in any order.
    """
    # STUB: describe a violation, or return None
    # BEGIN SOLUTION
    for server in servers:
        committed = server.log[:server.commit]
        holders = [other.id for other in servers
                   if other.saved_log[:server.commit] == committed]
        if len(holders) < MAJORITY:
            return f"{server.id} committed {list(committed)}, saved by {holders}"
    return None
    # END SOLUTION

# %% check=28.2
check("28.2")

# %% hints=28.2
# - One suspect breaks durability: a committed entry must survive a power failure followed by the loss of any one server. The other breaks agreement: no two servers may commit different entries at the same index.
# - Only `log[:commit]` is promised. The rest of a log may be replaced, and one server may lag or disagree for any length of time. A crashed server's disk still counts.
# - For each server, take the committed prefix of its log, and count the servers whose saved log begins with that prefix. Require a majority. This implies agreement too, because two majorities share a disk.

# %% [markdown]
# Add your invariant to the scoreboard.

# %% run
with your_code():
    board.test("single faults", single_faults(), invariant=find_violation)

# %% claim solved
assert board.exposed(("single faults", "invariant")) == [SuspectD, SuspectE]
assert len(board.findings(SuspectD, "single faults", "invariant")) == 24

# %% [markdown]
# These are the same runs as before. The reference invariant catches D in all 24, while the history shows nothing in any.
# But it misses A and B, whose logs are fine and whose *replies* are wrong, and C, whose servers all agree on the duplicate. You need both oracles.
# To open one particular cell of the board, name its column: `board.show(SuspectE, "single faults", "invariant")`.
#
# ## 5. Random schedules
# The remaining suspects do no damage in these runs, so a better oracle will not help. They need other schedules, such as a second fault before the system has recovered from the first.
# There are too many combinations to write by hand, so you will generate them. This is **fuzzing**, and Jepsen calls the part that injects faults the **nemesis**.
#
# ### Exercise 28.3: a nemesis
# **A case to think through.** One nemesis crashes a random server every 20 ms, and rarely restarts one. Another repairs each fault, and then waits for a second. Which parts of the protocol does each of them never reach?
#
# <details><summary>Answer</summary>
#
# The first soon has no majority, so nothing commits and no view starts. The second lets every server catch up, so a view change hardly ever has to choose between different logs.
#
# </details>

# %% exercise=28.3
@exercise("28.3")                               # about 15 lines
def nemesis(seed: int) -> list[tuple]:
    """Return a random schedule of client operations, faults and waits.

    The check calls this with the seeds 0 to 199, and so does the grader.

    - Every schedule is valid: it has at most 500 of the steps in section 2,
      and waits for at most 30,000 ms in total.
    - The same seed gives the same schedule. Draw from `rng = Random(seed)`,
      and choose from lists or tuples, because the order of a set can vary.
    - At least 100 of the 200 schedules are different.
    - At least 10 of them give SuspectF a history that is not linearizable, and
      at least 10 do so for SuspectG. A violated invariant does not count here.

    `SERVERS` and `CLIENTS` are tuples of the nodes' ids.
    """
    # STUB: generate a schedule
    # BEGIN SOLUTION
    rng = Random(seed)
    repair = [("heal",)] + [("restart", server) for server in SERVERS]
    steps = []
    for _ in range(12):
        if rng.random() < 0.8:
            steps += repair
        server = rng.choice(SERVERS)
        faults = [("crash", server), ("partition", server),
                  ("partition", server, rng.choice(CLIENTS))]
        steps.append(rng.choice(faults))
        for client in rng.sample(CLIENTS, 2):
            steps.append((rng.choice(["append", "read"]), client))
            steps.append(("wait", rng.randint(10, 600)))
    return steps + repair + [("wait", 2000), ("read", "c1"), ("wait", 500)]
    # END SOLUTION

# %% check=28.3
check("28.3")

# %% hints=28.3
# - F breaks the rule that a server ignores earlier views, so an old primary must come back and get a request. G breaks the rule that a new primary takes the best log, so the next primary must be behind when the view changes. Look at `timeline(Server, nemesis(0))`: do views change, and do operations complete?
# - Keep a majority working most of the time, and let many faults last longer than a failover. Run operations during the faults. Begin the next fault at the moment of a repair, because a lagging server catches up within about 100 ms.
# - Repeat a dozen times: usually heal and restart everything; without waiting, crash or partition a random server, sometimes together with a client; give each client a random operation, followed by a random wait of up to 600 ms. Finally repair everything, wait, read, and wait again.

# %% [markdown]
# Which other suspects does your nemesis find? The next cell tests its first 20 schedules, or as many as it needs to expose F and G. That takes several seconds.

# %% run
from support.suites import random_suite

with your_code():
    schedules = random_suite(nemesis, at_least=20)      # try more
    board.test("random", schedules,
               history=find_anomaly, invariant=find_violation)
    display(board.chart("random"))

# %% claim solved
counts = {suspect: len(board.findings(suspect, "random", "history")) for suspect in SUSPECTS}
assert min(counts[SuspectF], counts[SuspectG]) >= 8, counts
assert max(counts[SuspectC], counts[SuspectD], counts[SuspectH]) <= 4, counts
assert SuspectI not in board.exposed(), counts

# %% [markdown]
# Your numbers depend on your design. For comparison, the reference nemesis exposes F and G in about half of its runs. Its histories rarely show the bugs of C, D and H, and nothing shows the bug of `SuspectI`.
# An invariant can miss a loss that the history shows, because it sees one state at a time: if the only server that knew of a commit crashes, its `commit` is reset.
#
# The chart shows how many runs each further suspect cost you.
# If a bug shows in a fraction *p* of the runs, you need about 3/*p* runs to find it with 95% probability. If it needs a fault that your nemesis never injects, no number of runs is enough.
#
# A random schedule is too long to read, so this is where shrinking pays off. Find the step in which G loses a committed entry.

# %% run
run = board.show(SuspectG)

# %% [markdown]
# ## 6. Directed schedules
# When you distrust one particular line, you need not wait for luck. A **directed schedule** builds exactly the state in which that line matters, and later serves as a regression test.
# Use the three questions of section 2. In each of these exercises, a *client* must see the damage: the check judges only the history, with a checker of its own.
# A shrunk schedule from your nemesis is accepted too, but try to derive one from the code first.
# You may build on the given schedules `failover`, `stale_read` and `lost_replies`, as in `stale_read + [("heal",)]`.
#
# ### Exercise 28.4: turn a violated invariant into data loss
# Each listing shows the correct method first.

# %% run
show_source(Server.extend_log, SuspectD)

# %% [markdown]
# Your invariant has exposed D, but its author is not convinced: "The primary has saved the entry, and the backups have it in memory. No client will ever notice."

# %% exercise=28.4
@exercise("28.4")                               # about 10 steps
def schedule_for_d() -> list[tuple]:
    """Return a schedule that gives SuspectD a history that is not linearizable.

    Use at most 25 steps, and wait for at most 30,000 ms in total.
    """
    # STUB: return a list of steps
    # BEGIN SOLUTION
    steps = [("append", "c1"), ("wait", 100)]           # only n1 saves v1
    steps += [("crash", server) for server in SERVERS]  # a power failure
    steps += [("restart", "n2"), ("restart", "n3")]
    steps += [("wait", 500)]                            # view 1 lacks v1
    return [*steps, ("read", "c2"), ("wait", 100)]
    # END SOLUTION

# %% [markdown]
# Run this timeline after each edit, and compare each row with your plan.

# %% run
with your_code():
    display(timeline(SuspectD, schedule_for_d()))

# %% check=28.4
check("28.4")

# %% hints=28.4
# - D breaks the rule that a server saves an entry before it acknowledges it. After an append has returned, where are the copies of its entry, and what destroys each?
# - The next view must be formed by two servers that both lack the entry. They must lose it before a view change saves it, and the old primary must get no chance to send it again.
# - Reach these states in turn: an append has returned; its entry exists only on the old primary, which the others cannot hear; a new view has started; a read has returned. A crash erases memory, and faults without a wait between them happen at once.

# %% [markdown]
# ### Exercise 28.5: the choice of a log
# `SuspectH` changes step 3 of the view change.

# %% run
show_source(Server.best_offer, SuspectH)

# %% [markdown]
# Its author says: "The longer log has more of the clients' data, so it is the safer choice."

# %% exercise=28.5
@exercise("28.5")                               # about 11 steps
def schedule_for_h() -> list[tuple]:
    """Return a schedule that gives SuspectH a history that is not linearizable.

    Use at most 25 steps, and wait for at most 30,000 ms in total.
    """
    # STUB: return a list of steps
    # BEGIN SOLUTION
    steps = [("partition", "n1", "c1")]
    steps += [("append", "c1"), ("append", "c1")]       # only n1 gets these
    steps += [("wait", 2100)]                           # both time out
    steps += [("append", "c2"), ("wait", 100)]          # view 1 commits v3
    steps += [("crash", "n2"), ("heal",)]
    steps += [("wait", 1000)]                           # view 2 takes n1's log
    return [*steps, ("read", "c2"), ("wait", 100)]
    # END SOLUTION

# %% [markdown]
# In the timeline, compare the two logs that take part in the last view change.

# %% run
with your_code():
    display(timeline(SuspectH, schedule_for_h()))

# %% check=28.5
check("28.5")

# %% hints=28.5
# - H breaks the rule that a log from a later view beats any log from an earlier one. Which server can make its log longer without committing anything?
# - You need two view changes. In the second, a strictly longer log from view 0 must meet a log with an entry that was committed in view 1. The longer log is replaced as soon as its server can talk to the primary of view 1.
# - Reach these states in turn: the first primary has two entries that nobody else has; the second view has committed one append; the first primary and the third server form a view, which can take a second; a read has returned. A client can add a second entry once its first operation has timed out.

# %% [markdown]
# ### Exercise 28.6: the last suspect
# `SuspectI` changes when a backup replaces its log.

# %% run
show_source(Server.on_start_view, Server.should_adopt, SuspectI)

# %% [markdown]
# Its author says: "A `StartView` comes from the current primary, and I make sure that it never removes a committed entry."

# %% exercise=28.6
@exercise("28.6")                               # about 11 steps
def schedule_for_i() -> list[tuple]:
    """Return a schedule that gives SuspectI a history that is not linearizable.

    Use at most 25 steps, and wait for at most 30,000 ms in total.
    """
    # STUB: return a list of steps
    # BEGIN SOLUTION
    steps = [("copy", "n2", "n3", "StartView")]
    steps += [("crash", "n1"), ("wait", 450)]           # view 1 starts empty
    steps += [("append", "c1"), ("wait", 45)]           # n2 commits v1
    steps += [("crash", "n2")]                          # before it tells n3
    steps += [("release",)]                             # n3 drops v1
    steps += [("restart", "n1"), ("wait", 1000)]        # view 2 lacks v1
    return [*steps, ("read", "c2"), ("wait", 100)]
    # END SOLUTION

# %% [markdown]
# The timeline shows whether a log ever loses an entry.

# %% run
with your_code():
    display(timeline(SuspectI, schedule_for_i()))

# %% check=28.6
check("28.6")

# %% hints=28.6
# - This suspect breaks the rule that a backup's log never gets shorter within a view. How can a `StartView` of the current view be shorter than the backup's log? And does a backup's `commit` cover every entry that is committed?
# - A duplicate of the `StartView` must arrive after the backup has acknowledged an append, while its `commit` does not include that entry: before the next heartbeat, or after a restart. Then the next view must be formed without any other server that has the entry.
# - Reach these states in turn: a view has started without one server, and the network has a duplicate of its `StartView`; an append has returned, but has no ✓ at the backup; the backup has lost that entry; the backup and the absent server form a view, which can take a second; a read has returned.

# %% [markdown]
# Now complete the scoreboard. This cell uses the directed schedules that you have written so far.

# %% run
from support.suites import directed_suite

with your_code():
    directed = directed_suite(schedule_for_d, schedule_for_h, schedule_for_i)
    board.test("directed", directed, history=find_anomaly)

# %% claim solved
assert board.exposed() == list(SUSPECTS)
assert set(board.exposed(("directed", "history"))) > {SuspectD, SuspectH, SuspectI}

# %% [markdown]
# With all six exercises solved, no suspect is left. A directed schedule is cheap to run, and may catch related bugs too. But you had to read the faulty line to write it, which your nemesis did not.
#
# ## 7. On real processes
# A black-box test needs no simulator. Here, the `stale_read` schedule of section 2 runs on five operating system processes, at a third of the speed.
# It carries over because it needs only a partition and long waits. A schedule that must hit a gap of 10 ms would succeed only sometimes.

# %% cluster recorded=stale_read
cluster = start_cluster(SuspectA, 3, client=ListClient, time_scale=3,
                        workload={"c1": [], "c2": []}, recorded="stale_read")
injector = Injector(cluster)
for step in stale_read:
    if step[0] == "wait":
        await cluster.run(cluster.now_ms + step[1])
    else:
        injector.apply(step)
cluster.close()
history_figure(cluster, title="SuspectA on real processes")

# %% claim
append, read = ops_of(cluster.history)
assert read.result == ()
assert append.returned < read.invoked

# %% run
with your_code():
    print("Your checker says:", find_anomaly(ops_of(cluster.history)))

# %% [markdown]
# c1's read is stale here too, and your checker needed no change.
#
# ### Test your own project
# The same tools fit your Raft from project 25, whose store can append to a string.
# Save this as `test_nemesis.py` in that project's folder, paste your `nemesis` and `find_anomaly` below it without their `@exercise` lines, and run `pytest test_nemesis.py` there.
# It skips the steps that name VR's messages.
#
# ```python
# from dataclasses import replace
# from random import Random
# from labkit import Operation as Op, System, drive, load_project, verify
#
# SERVERS, CLIENTS = ("n1", "n2", "n3"), ("c1", "c2")
# SYSTEM = System.of(3, "Raft", client="KVClient", workload={"c1": [], "c2": []})
#
# def as_list_operation(op):      # the store keeps the list as "v1 v2 "
#     if op.f == "append":
#         return replace(op, value=op.value.strip(), result=None)
#     values = tuple((op.result or "").split())
#     return replace(op, result=values if op.outcome == "ok" else None)
#
# def scenario(driver):
#     seed = driver.random.between(0, 1_000_000)
#     for number, step in enumerate(nemesis(seed)):
#         match step:
#             case "append", client:
#                 driver.invoke(client, "append", "x", f"v{number} ")
#             case "read", client:
#                 driver.invoke(client, "read", "x")
#             case "wait", ms:
#                 driver.wait(ms)
#             case "partition", *nodes:
#                 driver.partition(nodes)
#             case "crash" | "restart" | "cut" | "heal" as fault, *nodes:
#                 getattr(driver.run, fault)(*nodes)
#     anomaly = find_anomaly(tuple(map(as_list_operation, driver.run.history)))
#     assert anomaly is None, anomaly
#
# def test_random_faults():
#     verify(lambda program: drive(program, SYSTEM, scenario, runs=30), load_project())
# ```

# %% [markdown]
# ## 8. Summary
# | tool | finds | misses |
# |---|---|---|
# | a history checker | wrong results, in any implementation | damage that no client has seen yet |
# | an invariant | damage to the state, at the event that causes it | wrong replies from a correct state, and damage that no single state shows |
# | random schedules | combinations that nobody thought of | long chains of rare events, and faults that the generator lacks |
# | a directed schedule | one suspected bug, every time | bugs that need other faults |
#
# <details><summary>The nine bugs</summary>
#
# | suspect | bug |
# |---|---|
# | A | The primary reads locally, although it may have been replaced. |
# | B | The primary confirms an append before it is committed. |
# | C | The retry of a committed request is executed again. |
# | D | A backup acknowledges entries that it has not saved. |
# | E | A server that has missed a view change continues with its old log. |
# | F | A server acknowledges the entries of a replaced primary. |
# | G | A new primary keeps its own log. |
# | H | A new primary prefers a longer log to a more recent one. |
# | I | A late `StartView` removes entries that the backup has acknowledged. |
#
# </details>
#
# ### Questions
# 1. A tenth suspect never replies to anyone. Which of your oracles exposes it? What would you add?
# 2. Why does the workload append unique values to a list, instead of writing 0 or 1 to a register?
# 3. Your nemesis finds nothing in 3,000 runs of a new server. What can you conclude?
# 4. Which rules of Raft correspond to those that H and I break?
#
# <details><summary>Answers</summary>
#
# 1. Neither: both test safety, and a history of timeouts is linearizable. Add a liveness test: repair all faults, wait, and require that a new operation completes.
# 2. A write to a register erases the evidence of earlier writes, so a lost or repeated one often goes unnoticed. With repeated values, the checker must also search for the write that each read saw.
# 3. With 95% confidence, fewer than 1 in 1,000 of *this generator's* schedules make *these oracles* report something. That says nothing about other faults. For example, the reference nemesis never delays a message, which your schedule for `SuspectI` had to do.
# 4. For H, the election restriction, which compares the terms of the last entries before the lengths. For I, the rule that a follower truncates its log only at a conflicting entry, so that a late `AppendEntries` removes nothing.
#
# </details>

# %% [markdown]
# ### In production
# - **Jepsen** tests real databases as in section 7: clients record a history while a nemesis injects faults, and a checker judges it afterwards. Its checker Elle also appends unique values to lists, to recover their order without a search.
# - **Deterministic simulation testing** runs the production code on a simulated network, disk and clock, so that a seed reproduces any failure. FoundationDB is built this way. So is TigerBeetle, which uses Viewstamped Replication, and calls its simulator the VOPR.
#
# Real systems have had the suspects' bugs, or close relatives:
#
# | like | system | bug |
# |---|---|---|
# | A | etcd, 2014 | A server that believed itself the leader answered reads locally. Jepsen found stale reads in about 20 seconds ([issue 741](https://github.com/etcd-io/etcd/issues/741)). |
# | B | etcd, 2022 | A cluster of one server could confirm a write before saving it, and lose it in a crash ([issue 14370](https://github.com/etcd-io/etcd/issues/14370)). |
# | F | Elasticsearch, 2016 | Primary terms were added so that replicas reject the operations of a replaced primary ([pull request 17044](https://github.com/elastic/elasticsearch/pull/17044)). |
#
# ### Going further
# - 30 min: teach your nemesis to copy and release messages, until it exposes `SuspectI`. Which oracle notices first?
# - 20 min: write a subclass of `Server` with a bug of your own, and see whether it survives: `board.test("mine", schedules, history=find_anomaly, suspects=[MySuspect])`.
# - Lab 22b runs Jepsen-style tests against real etcd, Redis and PostgreSQL servers.
#
# ### Reading
# - Liskov and Cowling, *Viewstamped Replication Revisited* (2012), sections 4.1 and 4.2. The top of `given.py` lists how our server differs.
# - Kingsbury and Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations* (2020).
# - Zhou and others, *FoundationDB: A Distributed Unbundled Transactional Key Value Store* (2021), on simulation testing.
