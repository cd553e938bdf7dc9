# %% part=election

# %% [markdown]
# # Lab 09a: Raft leader election
# > Three machines keep the accounts of a small shop, and one of them is in charge. Its network link stalls for half a second. The other two assume that it has crashed and take over. Then the link recovers. Who records the next sale?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | majority quorums (lab 05, part b) and crash recovery (lab 01) |
# | You will be able to | implement Raft's leader election; explain why a term has at most one leader; diagnose a failed election from its trace; say what Raft guarantees with and without timing assumptions |
# | Notes | The notes on leader election state all the rules. Try exercise 9.2 before you read them. |

# %% setup
from labkit import check, exercise, hint, panel, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Why replicas need a leader
# The shop's accounts are a **state machine**: a state, and deterministic commands that change it.
# If every replica applies the same commands in the same order, they all go through the same states, and the service can survive the loss of some of them.
# This is **state-machine replication**.
# The hard part is agreeing on the order, which is the consensus problem of lab 08.
#
# **Raft** elects a leader and lets it choose the order.
# You build it in seven parts: leader election (a), log replication (b), persistence (c), log compaction (d), Pre-Vote (e), membership changes (f) and leadership transfer (g).
# You do not need the Raft paper, because the notes state the whole algorithm.
# For further reading, exercises and checks cite the paper's sections and figures: its Figure 2 corresponds to rules 1 to 15 of the notes, and its *servers* are our *nodes*.
#
# We use the paper's **system model**.
# Messages can be delayed, reordered, duplicated or lost.
# Nodes can crash and restart, keeping only what they wrote to disk, but they never deviate from the protocol.
#
# Let us start with a naive election: a node that hears nothing from the leader for 200 ms declares itself leader, and never steps down.
# n1 is the first leader, and it is partitioned from n2 and n3 between 300 and 800 ms.

# %% predict
predict("9.1", "How many leaders are there at the end of the run?",
        key="naive_leaders", options={"1": "one", "2": "two", "3": "three"})

# %% run
from diagram_notes import between, self_appointed

run = simulate(NaiveElection, nodes=3, seed=11, partition_ms=(300, 800),
               until_ms=1_000)
spacetime(run, title="Naive election: a timeout makes a node leader",
          notes=self_appointed, show=between(200, 801))

# %% run
leaders = [id for id in ("n1", "n2", "n3")
           if run.observe(id)["role"] is Role.LEADER]
display(reveal(
    "naive_leaders", str(len(leaders)),
    f"The leaders are {', '.join(leaders)}."))

# %% [markdown]
# The grey band is the partition, and a node's line is tinted while it considers itself the leader.
# n2 and n3 time out within 2 ms of each other, so each declares itself leader before it hears from the other.
# When the partition heals, nothing tells n1 that it has been replaced.
# All three would now accept commands, a failure known as **split brain**.

# %% claim
assert leaders == ["n1", "n2", "n3"]
n2_us, n3_us = (next(e.time_us for e in run.trace.of_kind("send") if e.node == id) for id in ("n2", "n3"))
assert abs(n2_us - n3_us) < 2_000 and 300_000 < n2_us < 800_000

# %% [markdown]
# ### How Raft elects a leader
# Raft divides time into numbered **terms**, which act as a logical clock.
# Each node stores the highest term that it has seen, and every message between nodes carries the sender's term.
# A node is always in one of three roles.
#
# - A **follower** only responds to requests. If it hears from no leader for a while, it becomes a candidate.
# - A **candidate** starts a new term and requests votes. Each node votes for at most one candidate per term.
# - A candidate that receives votes from a **majority** of the cluster becomes the **leader** of that term. It then sends periodic **heartbeats**, which are AppendEntries messages without log entries.
#
# ![A node starts as a follower. An election timeout makes it a candidate, and votes from a majority make it the leader. A higher term makes any node a follower, and a candidate also follows the leader of its own term.](../notes/figures/09_roles.svg)
#
# Any two majorities have a node in common, and that node votes only once per term.
# This gives the first of Raft's five safety properties:
#
# > **Election Safety**: at most one leader can be elected in a given term.
#
# Here is an election without failures.

# %% run
from diagram_notes import terms
from examples import elections, recorded_result, recorded_run, sent

election = recorded_run("election")
spacetime(election,
          title="A normal election (recorded run of the reference solution)",
          notes=terms)

# %% claim
assert "wins term 1" in output

# %% [markdown]
# n1 times out first and sends RequestVote to both peers.
# The first reply, together with its own vote, gives it a majority, and it starts sending heartbeats every 50 ms.

# %% claim
assert [(e.node, e.peer) for e in sent(election, RequestVote)] == [("n1", "n2"), ("n1", "n3")]
vote = next(e for e in election.of_kind("deliver") if isinstance(e.data, RequestVoteReply))
beats = sorted({e.time_us for e in sent(election, AppendEntries)})
assert beats == [vote.time_us, vote.time_us + 50_000]

# %% [markdown]
# ## 2. Voting
# You will write four methods of the class `Raft`.
# These are its attributes.
#
# | attribute | meaning | after a crash |
# |---|---|---|
# | `current_term` | the highest term that this node has seen | read from disk |
# | `voted_for` | the candidate that it voted for in that term, or None | read from disk |
# | `log` | its log entries; empty until part b | read from disk, from part c on |
# | `role` | `Role.FOLLOWER`, `Role.CANDIDATE` or `Role.LEADER` | follower |
# | `leader_id` | the leader of the current term, or None if it is unknown | None |
# | `votes` | the set of nodes that have voted for it in its current election | empty |
#
# The next cell shows the two election messages and the given code that handles a request.
# To read the whole class, call `show_source(Raft)`.

# %% run
show_source(RequestVote, RequestVoteReply, Raft.on_request_vote,
            Raft.up_to_date)

# %% [markdown]
# `on_request_vote` writes the vote to disk before it sends the reply, and section 7 of this notebook shows why it must.
# It leaves the decision itself to your `grants_vote`.
# One of the conditions is that the candidate's **log**, its list of commands, is not behind the voter's.
# `up_to_date` tests this for you, and part b explains why it matters.

# %% predict
predict("9.1", "A node votes for n2. Then n2's request arrives again, in the "
               "same term. What should the node do?", key="repeated_request",
        options={"grant": "grant the vote again", "deny": "deny it"})

# %% run
reveal("repeated_request", *recorded_result("repeated_request"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The first reply may have been lost, and repeating a vote for the same candidate cannot elect a second leader.
#
# </details>
#
# ### Exercise 9.1: decide whether to grant a vote

# %% claim
assert recorded_result("repeated_request")[0] == "grant"

# %% exercise=9.1
@exercise("9.1", into=Raft)                     # about 3 lines
def grants_vote(self, request: RequestVote) -> bool:
    """Return whether this node may vote for `request.candidate_id`.

    - Deny a request from a term older than `self.current_term` (section 5.1).
    - Vote for at most one candidate per term, first come, first served. Grant
      a repeated request from the candidate that already has the vote
      (section 5.2).
    - Deny a candidate whose log is less up-to-date than this node's
      (section 5.4.1).
    - Do not change any state.

    `self.voted_for` is this node's vote in the current term, or None.
    `self.up_to_date(request)` compares the logs. Use it instead of `self.log`,
    which no longer starts at index 1 in part d. `request.term` is never newer
    than `self.current_term`, because the node adopts a newer term before this
    is called.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: check the term, vote and log
    # BEGIN SOLUTION
    current = request.term == self.current_term
    free = self.voted_for in (None, request.candidate_id)
    return current and free and self.up_to_date(request)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 9.1</summary>
#
# - You may skip the comparison of the logs for a repeated request.
# - Once the term has a known leader, you may deny every request.
#
# </details>

# %% check=9.1
check("9.1")

# %% hints=9.1
# - There are three reasons to deny a request: its term, an earlier vote, and the candidate's log.
# - Which two values of `self.voted_for` allow a vote for this candidate?
# - Combine `self.voted_for in (None, request.candidate_id)` with the other two conditions, using `and`.

# %% [markdown]
# ## 3. Starting an election
# A follower that hears from no leader for an **election timeout** starts an election.
# The timeout is only a guess that the leader has failed.
# A follower behind a slow link will challenge a healthy leader, and Raft must stay correct when that happens.
#
# How should the nodes choose their timeouts?

# %% predict
predict("9.2", "All nodes start together, and every timeout is exactly "
               "200 ms. Who wins term 1?", key="equal_timeouts",
        options={"fastest": "the fastest node",
                 "nobody": "nobody",
                 "two": "two nodes"})

# %% run
reveal("equal_timeouts", *recorded_result("equal_timeouts"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Every node has voted for itself before any request reaches it, so nobody gets a majority.
#
# </details>

# %% claim
assert recorded_result("equal_timeouts")[0] == "nobody" and "term 10 and elect no leaders" in output
assert ELECTION_MS == (150, 300)

# %% [markdown]
# ### Randomized election timeouts
# When several nodes become candidates together, none of them may get a majority.
# Such a **split vote** is safe, but it can repeat in every term.
# Raft breaks the symmetry with **randomized election timeouts**: each node draws a new timeout from the range `ELECTION_MS` (150 to 300 ms) whenever it resets its timer.
# One node usually times out first, and wins before the others become candidates.
#
# ### Exercise 9.2: start an election
#
# This exercise states the properties that must hold. Work out which state has to change, and in which order.
#
# **A case to think through.** n1 voted for n2 in term 4, and now its election timer fires.
# Suppose that it crashes just after its first request leaves, and that after the restart n3 asks for its vote in term 5. What must n1 find on its disk?
# Suppose instead that it first erases its old vote from the disk, and crashes before it saves the new term. What happens when n3 asks for its vote in term 4?

# %% exercise=9.2
@exercise("9.2", into=Raft)                     # about 7 lines
def stand_for_election(self) -> None:
    """Start an election for the next term (section 5.2).

    The election timer has just fired, on a follower or on a candidate. The
    node may crash between any two statements.

    - Election Safety: this node votes for itself in the new term, and no vote
      from an earlier election counts.
    - Durability: once a peer can know of this election, no crash makes this
      node forget the new term or its vote.
    - One vote per term: if this node has voted in the old term, no crash
      leaves its disk with that term and no vote.
    - Progress: every peer is asked once, and can judge this node's log. If
      nobody wins, this node tries again after a random time in ELECTION_MS.

    On return, every attribute in the table of section 2 must be correct for
    the new term. A restart reads the persistent ones under their own names.
    Those must also be correct in memory whenever you send, because from part c
    on, sending a message saves them.

    Use `self.id`, `self.last_log_index`, `self.last_log_term`,
    `self.storage.save(name=value, ...)` and `self.broadcast(message)`.
    `self.restart_election_timer()` sets the timer "election" to a random
    timeout.
    """
    # STUB: what changes with the term?
    # BEGIN SOLUTION
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    last_index, last_term = self.last_log_index, self.last_log_term
    request = RequestVote(self.current_term, self.id, last_index, last_term)
    self.broadcast(request)
    # END SOLUTION

# %% check=9.2
check("9.2")

# %% hints=9.2
# - Go through the table of section 2: which attributes still describe the old term? What must the node remember if it crashes just after its first request leaves?
# - A candidate's vote for itself is a vote like any other: it counts toward the majority, and it must be on disk, with its term, before any message is sent.
# - Increment the term, become a candidate, and forget the old leader. Vote for this node, and make it the only member of `self.votes`. Save the term and the vote. Then broadcast a RequestVote, and restart the election timer.

# %% [markdown]
# A candidate's vote for itself is a vote like any other, so it must be on disk before any request leaves.
# Saving the term and the vote together ensures that a crash cannot leave the old term without its vote.

# %% [markdown]
# ## 4. Counting votes
# Replies can be reordered, duplicated or lost.
# A vote from term 3 may even arrive in term 5, when this node happens to be a candidate again.

# %% predict
predict("9.3",
        "In a cluster of three, n2 votes for n1 in term 1, and then elects "
        "n3 in term 2. n1 has heard nothing of term 2 when n2's vote "
        "finally arrives. What is n1's role now?",
        key="overtaken_vote",
        options=["follower", "candidate", "leader"])

# %% run
reveal("overtaken_vote", *recorded_result("overtaken_vote"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The vote is still valid for term 1, so n1 wins that term, although it is a stale leader from the start.
#
# </details>

# %% [markdown]
# A candidate needs more than half of the votes, because two halves need not overlap.
# A cluster of 2f + 1 nodes still has a majority when f of them fail.
#
# ### Exercise 9.3: count the votes

# %% claim
assert recorded_result("overtaken_vote")[0] == "leader"

# %% exercise=9.3
@exercise("9.3", into=Raft)                     # about 4 lines
def on_request_vote_reply(self, source: NodeId, reply: RequestVoteReply) -> None:
    """Count a vote, and become leader once a majority has voted (section 5.2).

    - Count the vote of `source` only if it was granted and belongs to the
      current term. Any other reply changes nothing.
    - Count each node once, however often its reply arrives.
    - Call `self.become_leader()` once, when more than half of all nodes have
      voted for this one and it is still a candidate. Its own vote counts.

    `self.votes` is the set of votes so far. `self.peers` lists the other
    nodes.
    """
    # STUB: filter the reply, then count it
    # BEGIN SOLUTION
    if self.role is not Role.CANDIDATE or reply.term != self.current_term:
        return  # that election is over
    if reply.vote_granted:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.become_leader()
    # END SOLUTION

# %% check=9.3
check("9.3")

# %% hints=9.3
# - Start with a guard. A denial, an old term and a role other than candidate are three reasons to return immediately.
# - `self.votes` already contains this node, and the cluster has `len(self.peers) + 1` nodes.
# - Call `self.votes.add(source)`, then `if 2 * len(self.votes) > len(self.peers) + 1: self.become_leader()`.

# %% [markdown]
# ## 5. Stepping down
# One rule is still missing: the one that tells a stale leader that it has been replaced.
# A node that sees a higher term in any message adopts that term and becomes a follower.
# `on_message` applies this rule before it does anything else.

# %% run
show_source(AppendEntries, Raft.on_message, Raft.on_append_entries)

# %% [markdown]
# Notice that `on_append_entries` also calls `become_follower` for every heartbeat of the *current* term.
# A heartbeat tells a candidate that it has lost, and it tells a follower that the leader is still alive.
# Your method must therefore distinguish a new term from the current one.
#
# The election timer needs care, too.
# A follower resets it only when it hears from the current leader or grants a vote.
# If every higher term reset it, a candidate with a stale log, which can never win, could keep delaying the nodes that can.
# That would be slow but not unsafe, so the exercise allows either choice.

# %% predict
predict("9.4",
        "A follower missed the election of term 4, and learns from a "
        "heartbeat that n2 won. Then n3's delayed RequestVote for term 4 "
        "arrives, with an equal log. What does Raft's voting rule do?",
        key="vote_after_election",
        options={"grant": "grant the vote",
                 "deny": "deny it"})

# %% run
reveal("vote_after_election", *recorded_result("vote_after_election"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Following a leader is not a vote, so this node's vote is still free.
# That is harmless only because the majority that elected n2 cannot vote again: a vote must last for the whole term, whatever heartbeats arrive.
#
# </details>
#
# ### Exercise 9.4: become a follower

# %% claim
assert recorded_result("vote_after_election")[0] == "grant"

# %% exercise=9.4
@exercise("9.4", into=Raft)                     # about 7 lines
def become_follower(self, term: int, leader_id: NodeId | None = None) -> None:
    """Become a follower in `term`, which is current or higher (section 5.1).

    - If `term` is higher, adopt it and reset `self.voted_for` to None. Persist
      `current_term` and `voted_for`, under those names, in a single save.
    - If `term` is the current term, keep the vote.
    - Set `self.role` to Role.FOLLOWER, and set `self.leader_id` to
      `leader_id`, which is None if the leader of `term` is unknown.
    - On return, the timer "heartbeat" must be off and the timer "election"
      running.
    - Reset the election timer if `leader_id` is given.

    Use `self.storage.save(...)`, `self.cancel_timer(name)` and
    `self.restart_election_timer()`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: handle a higher term first
    # BEGIN SOLUTION
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=self.current_term,
                          voted_for=self.voted_for)
    if leader_id is not None or self.role is Role.LEADER:
        self.restart_election_timer()
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 9.4</summary>
#
# - If `leader_id` is None, you may either reset the election timer or leave it alone if it is already running, as it is
#   on every node except a leader.
#
# </details>

# %% check=9.4
check("9.4")

# %% hints=9.4
# - Split the requirements into two groups: those for a higher term, and those for every call.
# - Reset the vote in the same `if` and the same save as the term. What could go wrong if you reset it on every call?
# - Under `if term > self.current_term:`, set and save both values. Next, `if leader_id is not None or self.role is Role.LEADER: self.restart_election_timer()`. Only then set the role and the leader, and call `self.cancel_timer("heartbeat")`.

# %% [markdown]
# ### The same partition, with Raft
# The election is complete, and [the notes on leader election](../notes/09_raft.md#Leader-election) list its seven rules.
# Now your nodes face the partition of section 1.

# %% predict
predict("9.E", "Which term are the nodes in at the end of the run?",
        key="final_term",
        options={"1": "1", "2": "2", "3": "3", "higher": "4 or higher"})

# %% run
from diagram_notes import no_acknowledgements, step_down

run = simulate(Raft, nodes=3, seed=2, partition_ms=(300, 800), until_ms=1_000)
spacetime(run, title="A stale leader steps down when the partition heals",
          notes=step_down, show=no_acknowledgements)

# %% claim solved
assert [*filter(None, map(step_down, run.trace))] == ["wins term 1", "wins term 2", "follows in term 2"]

# %% run
states = {id: run.observe(id) for id in ("n1", "n2", "n3")}
for id, state in states.items():
    print(f"{id}: {state['role'].value} in term {state['current_term']}")
term = max(state["current_term"] for state in states.values())
display(reveal(
    "final_term", str(term) if 1 <= term <= 3 else "higher"))

# %% [markdown]
# n1 wins term 1.
# During the partition, n2 times out and wins term 2 with n3's vote, while n1 keeps sending heartbeats that nobody receives.
# Find the first message that reaches n1 after the partition: it carries term 2, so n1 steps down.
#
# For about 300 ms, two nodes believed that they were the leader.
# This does not violate Election Safety, because they led different terms.
# In part b, you will see that the stale leader cannot commit anything.

# %% claim solved
assert [e.node for e in elections(run.trace)] == ["n1", "n2"]
assert 450_000 < elections(run.trace)[1].time_us < 550_000
assert [(s["role"].value, s["current_term"]) for s in states.values()] == [("follower", 2), ("leader", 2), ("follower", 2)]
assert states["n3"]["voted_for"] == "n2"
assert next(e for e in run.trace.of_kind("deliver") if e.node == "n1" and e.time_us > 800_000).data.term == 2

# %% [markdown]
# ## 6. Safety and liveness
# Election Safety is a **safety** property: it says that something bad never happens, so a single finite run can refute it.
# Check 9.E states it as an **invariant**, a condition that must hold after every step, and looks for a violation in two ways.
#
# - **Randomized testing** runs many schedules in which messages are delayed, duplicated or lost, and nodes crash, even in the middle of a handler.
# - **Model checking** goes through the schedules systematically, within bounds: here for three nodes, up to term 2 and with at most one crash.
#
# The check works out who leads and who voted from the messages that your nodes send, so it does not have to trust their attributes.
# Its report counts the injected faults: *cut* messages were dropped by a partition or a broken link, and *late* ones were delayed.

# %% check=9.E
check("9.E")

# %% [markdown]
# What does a pass prove?
# A complete search proves that no execution *within the bounds* violates the invariants.
# To save time, this check stops after a fixed number of states. If it reports "search incomplete", it has covered only the states that it visited.
# Even a complete search says nothing about four nodes, a third term or a second crash, nor about faults outside the model, such as a corrupted disk.
# Small bounds find many real bugs, because many bugs have a small counterexample, but correctness for every cluster size needs a proof.
#
# Safety is not enough, since a cluster that never elects anybody is perfectly safe.
# We also want a **liveness** property, which says that something good eventually happens: a leader is eventually elected.
#
# The **FLP** result (lab 08) says that in an asynchronous system, no deterministic consensus algorithm can guarantee termination if even one node may crash.
# Raft is safe whatever the timing, but it relies on **partial synchrony** for liveness: the network must eventually deliver messages well within an election timeout, and for long enough.
# Randomized timeouts make repeated split votes unlikely during such a period.
# They do not remove the timing assumption: if every message takes longer than the longest timeout, no election finishes.
#
# No finite run can refute "eventually", so check 9.L sets a deadline.
# Once all faults have ended, the cluster must have a stable leader within 20 election timeouts.

# %% check=9.L
check("9.L")

# %% [markdown]
# ## 7. Break it: a vote that is not persisted
# Election Safety depends on each node voting once per term, even across a crash.
# The class below votes as yours does, but it does not write its vote to disk.

# %% run
class VolatileVote(Raft):
    """Keeps its vote in memory only."""

    def on_request_vote(self, source, request):
        granted = self.grants_vote(request)
        if granted:
            self.voted_for = request.candidate_id
            self.restart_election_timer()
        self.send(source, RequestVoteReply(self.current_term, granted))

# %% [markdown]
# We cut the link between n2 and n3, so that both depend on n1's vote.
# n2 times out first and wins term 1.
# Then n1 crashes, and restarts 15 ms later.

# %% predict
predict("9.E",
        "We run this script with 20 other seeds, which change the timeouts "
        "and message delays. In how many runs does a term get two leaders?",
        key="seeds_with_two_leaders",
        options={"few": "at most 5",
                 "half": "6 to 14",
                 "most": "15 or more"})

# %% run
from diagram_notes import no_heartbeats, votes

def crash_voter(run):
    run.at(0, run.partition, ("n2",), ("n3",))
    run.at(170, run.crash, "n1").at(185, run.restart, "n1")

run = simulate(VolatileVote, nodes=3, seed=0, script=crash_voter, until_ms=400)
spacetime(run, title="n1 votes twice in term 1", notes=votes,
          show=no_heartbeats)

# %% claim solved
assert "votes for n2" in output
assert "votes for n3" in output
assert output.count("wins term 1") == 2

# %% run
print(run.violation.what if run.violation else "No invariant was violated.")
others = [simulate(VolatileVote, nodes=3, seed=seed, script=crash_voter,
                   until_ms=400) for seed in range(1, 21)]
count = sum(other.violation is not None for other in others)
display(reveal(
    "seeds_with_two_leaders",
    "few" if count <= 5 else "half" if count < 15 else "most",
    f"Election Safety is violated in {count} of the 20 other runs."))

# %% [markdown]
# In the diagram, n2 never sees n3's request, because their link is down.
# n1 has forgotten its vote, so it votes again, and term 1 has two leaders.
# The simulator stops at that moment: each leader reports itself through `Raft.facts`, and two different leaders for one term violate the invariant.
#
# The crash has to fall between the two requests, and most other seeds do not trigger the bug even with this script.
# This is why check 9.E searches systematically instead of waiting for an unlucky run.
#
# Now break your own code.
# In exercise 9.4, move `self.voted_for = None` out of its `if`, run the cell, and run `check("9.E")`.
# Read the counterexample until you can explain it in one sentence, then undo the change.

# %% claim solved
assert run.observe("n2")["role"] is Role.LEADER and run.violation.rule == "there is one leader of term"
assert [(e.node, e.peer) for e in sent(run.trace, RequestVoteReply) if e.data.vote_granted] == [("n1", "n2"), ("n1", "n3")]
assert count < 10

# %% [markdown]
# ## 8. On real processes
# So far, the network and the crashes were simulated.
# This tour runs your `Raft` in five real processes, and kills the leader with SIGKILL, which gives it no chance to clean up.

# %% predict
predict("9.L", "How long after the leader is killed is a new one elected?",
        key="failover_time",
        options={"fast": "in under 50 ms", "timeout": "in a few hundred ms",
                 "slow": "in a second or more"})

# %% cluster recorded=election_tour
from tours import election
tour = await election.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# Replacing a failed leader is called **failover**.
# A shorter election timeout would make it faster, but it would also mistake a slow leader for a crashed one more often.

# %% [markdown]
# ## 9. Measure: choosing the election timeout
# The next cell isolates the leader and measures the time until a new one is elected.
# It tries five timeout ranges with 50 runs each, on links with a delay of 1 to 10 ms.
# It also counts the elections in five seconds *without* any fault, where one should be enough.

# %% chart
import pandas as pd
from measurements import elections_without_faults
from measurements import failover_time_ms, with_timeout

RANGES = ((12, 24), (50, 100), (150, 300), (150, 160), (600, 1_200))
rows = [{"timeout (ms)": f"{low} to {high}",
         "ms": failover_time_ms(with_timeout(low, high), seed)}
        for low, high in RANGES for seed in range(50)]
failover = pd.DataFrame(rows).groupby("timeout (ms)", sort=False)["ms"]
failover = failover.agg(["median", "max"]).round()
table = failover.add_suffix(" failover (ms)")
table["elections without faults"] = [
    elections_without_faults(with_timeout(low, high), seed=0)
    for low, high in RANGES]
table

# %% [markdown]
# Shorter timeouts generally give faster failover, with two caveats.
#
# - The two fastest ranges are unstable. Heartbeats leave every 50 ms and their delays vary, so even a timeout of 50 to 100 ms can expire between two of them. Followers keep deposing healthy leaders, as the last column shows.
# - The range 150 to 160 ms has too little randomness. The nodes often time out almost together and split the vote, so the worst case is far slower than with 150 to 300 ms.
#
# Raft's timing requirement is *broadcast time ≪ election timeout ≪ mean time between failures*, where the broadcast time is a round trip to all peers in parallel.

# %% claim solved
median = failover["median"]
assert median["12 to 24"] < median["50 to 100"] < median["150 to 300"] < median["600 to 1200"]
assert failover["max"]["150 to 160"] > 1.5 * failover["max"]["150 to 300"]
held = list(table["elections without faults"])
assert held[0] > held[1] > 3 and held[2:] == [1, 1, 1]

# %% [markdown]
# ## 10. Summary
# Each node votes at most once per term and persists its vote.
# Because any two majorities overlap, a term has at most one leader.
# Leaders of different terms can coexist, but the stale one steps down as soon as it sees the higher term.
# Safety never depends on timing, whereas liveness does.
#
# | concept | meaning |
# |---|---|
# | state-machine replication | Replicas apply the same deterministic commands in the same order. |
# | term | A numbered period that starts with an election and has at most one leader. |
# | majority | More than half of all nodes. Any two majorities overlap. |
# | election timeout | The randomized time that a follower waits before it becomes a candidate. |
# | split vote | An election in which no candidate gets a majority. |
# | heartbeat | An AppendEntries message without entries. |
# | model checking | Exploring every execution of a small system, up to fixed bounds. |

# %% [markdown]
# ### Questions
# 1. In the run of section 1, which Raft rule would have made n1 step down? Which would have stopped n2 and n3 from both becoming leader?
# 2. How many failures does a cluster of four nodes tolerate? What does it gain over three nodes?
# 3. A candidate persists `current_term` but not `voted_for`. Describe a run in which its term gets two leaders.
# 4. How can a node believe for several seconds that it is the leader while another node also leads? Why is this not a bug?
# 5. A follower can send messages but cannot receive any. How does it affect the cluster, and for how long?
# 6. How could you simplify your code if nodes never crashed? What if messages were never duplicated?
#
# <details><summary>Answers</summary>
#
# 1. n1 would step down on seeing a higher term. n2 and n3 would each need the other's vote, since n1 is unreachable, and neither can vote twice in one term.
# 2. It tolerates one failure, just like three nodes, because a majority of four is three. The fourth node adds messages but no fault tolerance.
# 3. n1 wins term 1 with n3's vote, crashes, and restarts in term 1 with no recorded vote. A delayed request from n2, also a candidate in term 1, now gets n1's vote, and n2 becomes leader as well.
# 4. It is partitioned, so no message tells it about the newer term. A majority has moved on to that term and rejects its requests, so it cannot commit anything.
# 5. It keeps starting elections with higher terms, and each one forces the leader to step down. In basic Raft, this lasts as long as the fault does. Part e fixes it.
# 6. Without crashes, you could remove both saves. Without duplicates, a counter could replace the set `votes`, because a candidate asks each peer only once per term. The term comparisons would have to stay, because a message can still arrive late.
#
# </details>
#
# ### In production
# - [etcd](https://etcd.io/docs/v3.5/tuning/), which stores the state of Kubernetes, defaults to a heartbeat interval of 100 ms and an election timeout of 1,000 ms. It also uses Pre-Vote and CheckQuorum, which you meet in part e.
# - CockroachDB and TiKV run one Raft group per shard, with thousands of groups on each machine. Both can suspend idle groups to save heartbeats.
# - In November 2020, a switch at Cloudflare partially failed for six minutes. According to the postmortem, one of three etcd nodes lost contact with the leader but not with the third node, and its repeated elections blocked writes. This triggered a database failover, which degraded Cloudflare's API for more than six hours.
#
# ### Going further
# - 15 min: change `restart_election_timer` so that n1 always has the shortest timeout. What do you gain? What do you lose when n1 is slow?
# - 1 h: make a leader step down if it has not heard from a majority for an election timeout. Why do the checks pass without this rule, and who benefits from it?
# - An evening: add election priorities, so that a node in a preferred datacenter wins more often if its log is up-to-date. Keep all checks passing.
#
# ### Reading
# - Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm* (2014, extended version), sections 5.1 and 5.2. This is the Raft paper.
# - The Raft paper, section 9.3, and Ongaro, *Consensus: Bridging Theory and Practice* (dissertation, 2014), chapter 9, for measurements of leader election.
# - Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach* (1990).
# - Howard and Mortier, *Paxos vs Raft: Have We Reached Consensus on Distributed Consensus?* (2020), for how the two differ in leader election.
# - Lianza and Snook, *A Byzantine Failure in the Real World* (2020), for the Cloudflare incident. Despite the title, the fault was a partial network partition.
#
# In part b, the leader starts replicating commands.
