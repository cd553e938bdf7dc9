# %% [markdown]
# # Lab 29: Consensus from scratch
# > Five ticket offices sell one last seat. Their lines drop calls, their computers reboot, and each has a customer waiting to hear who got it. This time, nobody has written the protocol for you.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of single-decree Paxos from lab 08, but none of your answers |
# | You will be able to | turn a specification into messages, state and handlers; decide what must be persisted, and when; debug your own protocol from a counterexample; say what a passed test does not prove |

# %% setup
from labkit import Node, check, debug, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *

# %% [markdown]
# The story describes **consensus**: the offices are servers, and the customers are clients that each propose a value.
# In lab 08, you filled in single handlers of a given protocol. Here you get only a specification and an empty class, and you write about 70 lines, with your own messages.
#
# ## 1. The clients, and a first design
# Each server has one client. It sends `Propose` to that server every 300 ms, until it receives `Decided`.

# %% run
show_source(Propose, Decided, Asker)

# %% [markdown]
# In the simplest design, each server decides on the first value that it receives, and tells the others.

# %% run
show_source(FirstValue, FirstValueWins)

# %% run
def run_with(server, proposals, **options):
    """Simulate three servers. `proposals` maps clients to their values."""
    workload = {"c1": [], "c2": [], "c3": []}
    for client, value in proposals.items():
        workload[client] = [("propose", None, value)]
    return simulate(server, 3, client=Asker, workload=workload, **options)

alone = run_with(FirstValueWins, {"c1": "Ana"}, until_ms=100)
spacetime(alone, nodes=("c1", "n1", "n2", "n3"), title="One client, and no faults")

# %% claim
assert [operation.result for operation in alone.history] == ["Ana"]

# %% [markdown]
# With one client, every server ends up with its value. Now let two clients compete.

# %% predict
predict("29.1", "c1 and c2 propose different values at once, and nothing fails. "
                "In how many of 100 runs do they get different decisions?",
        key="disagreements",
        options={"few": "at most 5", "some": "6 to 50", "most": "more than 50"})

# %% run
runs = [run_with(FirstValueWins, {"c1": "Ana", "c2": "Ben"}, seed=seed, until_ms=100)
        for seed in range(100)]
split = sum(len({op.result for op in run.history}) > 1 for run in runs)
reveal("disagreements", "few" if split <= 5 else "some" if split <= 50 else "most",
       f"The decisions differed in {split} of 100 runs.")

# %% claim
assert split > 60

# %% [markdown]
# A server answers before it knows what the others have heard.
#
# ## 2. The specification
# The docstring of the exercise states the three required properties, and the **fault model**: everything that may go wrong.
# Any protocol that has these properties is accepted. The checks judge only the proposals and the `Decided` messages, so they cannot tell you which rule of your protocol is missing. They show you a run that goes wrong, in your own messages.
#
# Build your design in this **order of work**. The checks run in the same order, and the report explains the first that fails.
#
# | step | make it work with | points |
# |---|---|---|
# | 1 | no faults, and one client after another | 2 |
# | 2 | competing clients, which propose at the same time | 1 |
# | 3 | lost, duplicated and delayed messages, and partitions | 2 for agreement, 3 for termination |
# | 4 | crashes and restarts as well | 9 for agreement, 3 for termination |
#
# The points for agreement also require step 1, because a server that never answers never disagrees. Those of step 4 also require agreement in step 3.
# Step 4 ends by searching schedules with and without crashes.
# Grading repeats the runs of your `check`, so a pass here earns all 20 points.
#
# ### Exercise 29.1: write the server
# Your class has this interface:
#
# | purpose | methods and attributes |
# |---|---|
# | handlers that you write | `on_start()` runs at boot and after every restart, in place of `__init__`. The others are `on_message(source, message)` and `on_timer(name)`. |
# | messages | `self.send(node, message)`, and `self.broadcast(message)` to all of `self.peers`. This server is `self.id`, and is not among its peers. It may send to itself, but that message can be lost or delayed like any other. |
# | timers | `self.set_timer(name, after_ms)` fires once, and replaces a pending timer of that name. `self.set_timer(name, least_ms, most_ms)` chooses a random delay. `self.cancel_timer(name)` cancels it. |
# | stable storage | `self.storage.save(name=value, ...)` writes all its values atomically, before the handler's next send. `self.storage.get(name, default)` reads one. |
# | randomness | `self.random`, which is seeded so that runs are repeatable |
#
# Define your messages with `@message` above the class, in the same cell, under any names except those of section 1.
# To show a field in diagrams, give the class a line such as `__label__ = "Offer {0.value}"`.
# Message fields, saved values and timer names must be plain data: None, booleans, numbers, strings, bytes, messages, and tuples or frozensets of these.
# Servers may communicate only through messages.
# A run fails if a handler raises an exception, or as a message storm after 30,000 events (messages handled and timers fired). Long faults never exhaust it.

# %% exercise=29.1
# BEGIN SOLUTION
@message
class Prepare:
    ballot: tuple


@message
class Promise:
    ballot: tuple
    accepted: tuple | None


@message
class Accept:
    ballot: tuple
    value: str


@message
class Accepted:
    ballot: tuple


@message
class Nack:
    promised: tuple
# END SOLUTION


@exercise("29.1")
class Peer(Node):
    """Decide on one value among 3, 4 or 5 servers, named n1, n2 and so on.

    Client c1 sends `Propose(value)` to n1, c2 to n2, and so on. A client
    may start at any time, or never. It has one value, a non-empty
    string, and repeats its request until it receives `Decided(value)`.
    Send a client no other message.

    - Agreement: all `Decided` messages that are ever sent have the same
      value, even those that are lost.
    - Validity: a client has proposed that value.
    - Termination: a waiting client receives the decision within 5 s, once
      its server belongs to a majority of servers that stay up and can reach
      each other, and they and the client lose no more messages. Their new
      messages then take 1 to 10 ms, and timers are punctual. The other
      servers may stay down or cut off, and earlier faults may have lasted
      for any length of time. A server may have fallen far behind, even by
      thousands of rounds.

    Agreement and validity must hold under all of these faults:

    - Any message may be lost, duplicated, reordered or delayed without limit.
    - Any server may crash at any time, even between two sends or saves of a
      handler. It may restart, with its storage but without its attributes
      and timers. Clients may pause, but do not crash.
    - A timer may fire early or late, and there is no clock: do not use
      `self.now_ms`.
    """

    # STUB: design the consensus protocol
    # BEGIN SOLUTION
    def on_start(self):
        self.promised = self.storage.get("promised", (0, ""))
        self.accepted = self.storage.get("accepted")
        self.round = self.storage.get("round", 0)
        self.client = self.own_value = self.decision = None
        self.ballot = self.value = None

    def send_to_all(self, message):
        for server in (self.id, *self.peers):
            self.send(server, message)

    def is_majority(self, servers):
        return 2 * len(servers) > len(self.peers) + 1

    def on_timer(self, name):
        self.round = max(self.round, self.promised[0]) + 1
        self.storage.save(round=self.round)
        self.ballot, self.value = (self.round, self.id), None
        self.promises, self.acceptances = {}, set()
        self.send_to_all(Prepare(self.ballot))
        self.set_timer("retry", 100, 200)

    def on_message(self, source, message):
        match message:
            case Propose() if self.decision is not None:
                self.send(source, Decided(self.decision))
            case Propose(value) if self.client is None:
                self.client, self.own_value = source, value
                self.on_timer("retry")
            case Prepare(ballot) | Accept(ballot) if ballot < self.promised:
                self.send(source, Nack(self.promised))
            case Prepare(ballot):
                self.promised = ballot
                self.storage.save(promised=ballot)
                self.send(source, Promise(ballot, self.accepted))
            case Accept(ballot, value):
                self.promised, self.accepted = ballot, (ballot, value)
                self.storage.save(promised=ballot, accepted=self.accepted)
                self.send(source, Accepted(ballot))
            case Promise(ballot, accepted) if ballot == self.ballot:
                self.on_promise(source, accepted)
            case Accepted(ballot) if ballot == self.ballot:
                self.on_accepted(source)
            case Nack(promised):
                self.round = max(self.round, promised[0])

    def on_promise(self, source, accepted):
        self.promises[source] = accepted
        if self.value is None and self.is_majority(self.promises):
            reported = [one for one in self.promises.values() if one]
            self.value = max(reported)[1] if reported else self.own_value
            self.send_to_all(Accept(self.ballot, self.value))

    def on_accepted(self, source):
        self.acceptances.add(source)
        if self.decision is None and self.is_majority(self.acceptances):
            self.decision = self.value
            self.cancel_timer("retry")
            self.send(self.client, Decided(self.decision))
    # END SOLUTION

# %% [markdown]
# Use the next cell to watch your design as you build it. Add `"c2": "Ben"` for step 2, and `loss=0.2` for step 3.

# %% run
mine = run_with(Peer, {"c1": "Ana"}, seed=0, until_ms=1_000)
print(mine)
spacetime(mine, title="Your design")

# %% claim solved
assert [operation.result for operation in mine.history] == ["Ana"]

# %% check=29.1
check("29.1")

# %% hints=29.1
# - A server cannot wait for all the others, but any two majorities share a server. What must a server find out from a majority before it pushes a value, and what must that majority stop doing afterwards? The section "Single-decree Paxos" of lab 08's notes develops the idea.
# - Let every server play all three roles of lab 08: proposer for its own client, acceptor for everyone, and learner. Number the attempts so that no two are equal, even on different servers or across a restart. Put that number in every request and reply, because a reply may belong to an earlier attempt. Do not ignore a request whose number is too low: reject it with your own number, so that a server that is far behind catches up in one step. The table "State" in lab 08's notes says what must survive a crash.
# - An outline. On the first `Propose`, and on each randomized timeout, start a higher ballot and forget the replies to the old one. Run the two phases with all servers, including yourself, and count each sender once. As an acceptor, save before you reply, and tell a rejected proposer which ballot to beat. Once you know the decision, stop retrying, and answer every `Propose` with it. After a restart, the client's next `Propose` starts you again. Compare your handlers with rules 1 to 6 in lab 08's notes.

# %% [markdown]
# To read a violation of agreement, start at the two decisions and work backwards.
# Which servers took part in both? What did such a server know at the first decision, and why did that not prevent the second?
# `debug("29.1")` opens the whole run, with every server's state at each step. [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches the debugger.
# If you need an algorithm to start from, read [the notes on single-decree Paxos](../notes/08_paxos.md#Single-decree-Paxos).
#
# Once the check passes, you can run `check("29.1", on="ray")` in a new cell, to test your server on real processes under SIGKILL, pauses and partitions. That takes a minute or two, and earns no points.
#
# ## 3. What a decision costs
# The charts show your design on five servers, with one client and with five competing ones.
# Each point is the median of 15 runs, which end after 3 s at the latest.

# %% chart
from support.costs import cost_chart, measure_costs

costs = measure_costs(Peer)
cost_chart(costs)

# %% claim solved
assert costs[0]["time_ms"] < 100 < costs[3]["time_ms"]
assert costs[0]["messages"] < costs[4]["messages"]

# %% [markdown]
# Make your timeouts five times as long, and run the exercise's cell and the charts again. Then try a fifth of their original length.
# A long timeout wastes time after a loss, and a short one can interrupt an attempt that was about to succeed. Neither may affect agreement.
# Afterwards, restore your timeouts and run the check again.
#
# ## 4. Real processes
# Now each server and client is a process on Ray, and a crash is a real SIGKILL. The run has four steps:
#
# 1. Kill n3.
# 2. c1 proposes Ana, and waits for the decision.
# 3. Kill n1 and n2. Restart n2 and n3.
# 4. c3 proposes Cem, and waits for the decision.
#
# Only n2's disk connects the two halves. First, the design of section 1:

# %% cluster recorded=first_value_wins
from support.processes import kill_and_restart

await kill_and_restart(FirstValueWins, recorded="first_value_wins")

# %% claim
assert "c1 proposed Ana, and got the decision Ana" in output
assert "c3 proposed Cem, and got the decision Cem" in output
assert "Agreement is violated" in output

# %% [markdown]
# It sells the seat twice. Your class runs next. In its diagram, find the message that tells n3 about Ana.

# %% run
await kill_and_restart(Peer)

# %% claim solved
assert "c1 proposed Ana, and got the decision Ana" in output
assert "c3 proposed Cem, and got the decision Ana" in output
assert "Agreement holds in this run" in output

# %% [markdown]
# ## 5. What you have shown, and what you have not
# **Why termination has a condition.** Agreement must hold in every run, but termination only once messages and timers are timely. That assumption is called **partial synchrony**, and no cleverer design could simply drop it.
# Without a bound on delays, a server cannot tell a crashed peer from a slow one. If it waits, it may wait forever. If it goes on, the slow peer's late messages can set it back, again and again.
# The **FLP impossibility result** proves that every deterministic protocol that keeps agreement and validity has a run that never decides, if even one server may crash, and even if no message is lost.
# Random choices can give such runs probability zero, but they cannot guarantee a deadline.
# [The notes on FLP](../notes/08_paxos.md#The-FLP-impossibility-result) have the argument.
#
# **What a pass does not prove.** The checks try about 3,000 prepared runs and a limited search, on at most five servers.
# They are a sample, so a pass is no proof: a bug that needs a longer or different schedule survives them.
# Nor do they test corrupted disks, servers that lie, or a change of membership.
# Agreement in *every* run takes a proof. Try one for your own code: why can no later attempt use another value, once a value is decided?
#
# ### Questions
# 1. Does a server have to persist the decision before it sends `Decided`?
# 2. Suppose that n1 saves the first proposal that it hears of, and that all other servers ask n1. Which of the three properties does this design have?
# 3. Why may a server whose disk was erased not simply rejoin under its old name?
#
# <details><summary>Answers</summary>
#
# 1. No, provided that a majority has persisted enough to force every later attempt to the same value. A restarted server can then run the protocol again. Saving the decision only makes that faster.
# 2. Agreement and validity, but not termination: a connected majority cannot decide while n1 is down or cut off.
# 3. It may be the only server that two majorities share, as n2 is in section 4. The second majority would then find no trace of the first decision.
#
# </details>

# %% [markdown]
# ### In production
# Most systems need a sequence of decisions, so they keep a stable leader and replicate a log, as Multi-Paxos and Raft do. Project 25 has you write Raft in the same way as this lab.
# Cassandra's lightweight transactions instead run single-decree Paxos for each conditional update, and the server that receives the request is the proposer.
#
# ### Reading
# - Lamport, *Paxos Made Simple* (2001), section 2.
# - Fischer, Lynch and Paterson, *Impossibility of Distributed Consensus with One Faulty Process* (1985).
# - Dwork, Lynch and Stockmeyer, *Consensus in the Presence of Partial Synchrony* (1988).
