# %% part=prevote

# %% [markdown]
# # Lab 09e: Raft Pre-Vote
# > Somebody trips over the network cable of one of the shop's five machines, and plugs it back in two seconds later. The shop keeps running while the cable is out. Why does it stop when the cable goes back in?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a |
# | You will be able to | recognize a disruptive node in a trace; implement Pre-Vote; name a fault that Pre-Vote does not handle |
# | Notes | The notes on Pre-Vote state all the rules. Try exercise 9.16 before you read them. |

# %% setup
from labkit import check, exercise, hint, panel, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from labkit.figures import sweep
from given import *

use_answers("9.1", "9.2", "9.3", "9.4")

# %% [markdown]
# ## 1. Disruptive nodes
# The unplugged machine is a **partitioned follower**, n5.
# It hears no heartbeats, so it starts one election after another, and increments its term each time.
# Meanwhile, the other four nodes keep their leader.

# %% predict
predict("9.15",
        "The leader is in term 1 when n5 is partitioned for 2 s. Which term "
        "are the other nodes in shortly after n5 rejoins?",
        key="term_after_rejoining",
        options={"same": "still 1",
                 "few": "2 to 5",
                 "many": "6 to 20",
                 "more": "more than 20"})

# %% run
from examples import elections, recorded_result, recorded_run, sent

def partition_n5(run):
    run.at(500, run.isolate, "n5").at(2_500, run.heal)

def print_elections(run):
    for event in elections(run.trace):
        (_, term), winner = event.data
        print(f"{event.time_us / 1000:6,.0f} ms: {winner} wins term {term}")

run = simulate(Raft, nodes=5, seed=3, script=partition_n5, until_ms=3_200)
print_elections(run)

# %% run
term = run.observe("n1")["current_term"]
display(reveal(
    "term_after_rejoining",
    "same" if term <= 1 else "few" if term <= 5 else
    "many" if term <= 20 else "more", f"n1 is in term {term}."))

# %% [markdown]
# n1 was healthy and could reach a majority, but it had to step down when it saw n5's higher term.
# The cluster then had no leader until the next election, which n5 happened to win.
# The dissertation calls such a node **disruptive**.
#
# This is a problem of availability, not of safety.
# We cannot drop the rule that a higher term wins, because it is how stale leaders are removed.
# Instead, we stop a node from incrementing its term when it has no chance of being elected.

# %% claim solved
assert [e.node for e in elections(run.trace)] == ["n1", "n5"] and 5 < term <= 20 and run.observe("n1")["role"] is Role.FOLLOWER
assert run.observe("n5")["current_term"] > 5

# %% [markdown]
# ## 2. The Pre-Vote phase
# With **Pre-Vote**, a node whose election timer fires first asks its peers whether they *would* vote for it.
# This round changes no term, casts no vote and writes nothing to disk.
# The node starts a real election only if a majority grants the pre-vote.

# %% run
from diagram_notes import no_heartbeats, pre_votes

pre_vote = recorded_run("pre-vote")
spacetime(pre_vote, title="Pre-Vote (recorded run of the reference solution)",
          notes=pre_votes, show=no_heartbeats)

# %% claim
assert "wins term 1" in output

# %% [markdown]
# The election now takes two round trips: PreVote, then RequestVote.
# Nothing is written to disk until the second round trip begins.

# %% claim
order = list(dict.fromkeys(type(e.data).__name__ for e in pre_vote.of_kind("send")))
assert order[:5] == ["PreVote", "PreVoteReply", "RequestVote", "RequestVoteReply", "AppendEntries"]
assert pre_vote.of_kind("save")[0].time_us == sent(pre_vote, RequestVote)[0].time_us

# %% run
show_source(PreVote, PreVoteReply, PreVoteRaft.on_pre_vote_reply)

# %% [markdown]
# A PreVote carries `next_term`, the term that the sender proposes, and receivers do not adopt it.
# `PreVoteRaft` calls your `ask_first` when the election timer fires.
# It collects the granted pre-votes in the set `self.willing`, and calls your `stand_for_election` once they form a majority.

# %% predict
predict("9.15",
        "A node in term 1 has just received a majority of pre-votes when it "
        "is partitioned for several minutes. What is its term afterwards?",
        key="term_after_pre_vote",
        options={"1": "1",
                 "2": "2",
                 "higher": "much higher"})

# %% run
reveal("term_after_pre_vote", *recorded_result("term_after_pre_vote"))

# %% claim
assert recorded_result("term_after_pre_vote")[0] == "2"

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The node starts one real election. When that times out, it needs a new round of pre-votes, which it cannot get.
#
# </details>
#
# ### Exercise 9.15: request pre-votes

# %% exercise=9.15
@exercise("9.15", into=PreVoteRaft)             # about 4 lines
def ask_first(self) -> None:
    """Start a round of Pre-Vote after an election timeout (dissertation, 9.6).

    - Reset `self.willing` to a set that holds only this node.
    - Send every peer a PreVote. Its `next_term` is the current term plus one,
      and its log fields are the same as in a RequestVote.
    - Reset the election timer, so that the node retries if the round fails.
    - Change nothing else: keep the term and the vote, and do not become a
      candidate. Do not save.

    Use `self.last_log_index`, `self.last_log_term`, `self.broadcast(message)`
    and `self.restart_election_timer()`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: adapt stand_for_election
    # BEGIN SOLUTION
    self.willing = {self.id}
    self.restart_election_timer()
    last_index, last_term = self.last_log_index, self.last_log_term
    request = PreVote(self.current_term + 1, self.id, last_index, last_term)
    self.broadcast(request)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 9.15</summary>
#
# - You may forget the leader.
# - A candidate may abandon its election.
#
# </details>

# %% check=9.15
check("9.15")

# %% hints=9.15
# - Start from your answer to exercise 9.2, and remove everything that changes the term, the vote, the role or the leader.
# - You need to reset one set, reset one timer and broadcast one message.
# - Use `self.willing = {self.id}`, `self.restart_election_timer()` and `self.broadcast(PreVote(self.current_term + 1, ...))`.

# %% [markdown]
# ## 3. Granting a pre-vote
# Suppose that n5 rejoins and sends a PreVote to n2.
# Their logs are equal, so the voting rule of part a would grant it.
# But n2 heard from the leader 30 ms ago, and there is no reason to hold an election.
# Protecting a working leader in this way is often called *leader stickiness*.

# %% predict
predict("9.16",
        "n2 last heard from the leader 160 ms ago, and its own election "
        "timer will fire after 280 ms. n5, whose log is equal, requests a "
        "pre-vote now. What should n2 do?",
        key="pre_vote_before_timeout",
        options={"grant": "grant it",
                 "deny": "deny it until its own timer has fired"})

# %% run
reveal("pre_vote_before_timeout", *recorded_result("pre_vote_before_timeout"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# A node trusts a silent leader only for the *minimum* election timeout, 150 ms.
# Otherwise, every failover would have to wait until a majority of the timers had fired.
#
# </details>
#
# ### Exercise 9.16: decide whether to grant a pre-vote
#
# **A case to think through.** n2 is in term 4, has voted for n3, and has not heard from a leader for a second. n5, whose log is equal, requests a pre-vote for term 5.
# Would n2 grant a real vote in that term? What if n5 proposed term 4? What if the reason for the silence is that n2 is itself the leader?

# %% claim
assert recorded_result("pre_vote_before_timeout")[0] == "grant"

# %% exercise=9.16
@exercise("9.16", into=PreVoteRaft)             # about 4 lines
def is_willing(self, request: PreVote) -> bool:
    """Return whether to grant this pre-vote request (dissertation, 9.6).

    - Stability: a node that has evidence of a working leader never helps
      anybody to start an election.
    - Accuracy: otherwise, the answer is True exactly if the sender's election
      would take this node to a new term and win its vote there.
    - Not binding: answering changes no state or timer, so it affects no later
      vote or pre-vote.

    The node may be in any role. `self.hears_leader` is True if it has received
    a leader's message within the minimum election timeout, and older messages
    are no evidence. `self.up_to_date(request)` also accepts a PreVote.
    """
    # STUB: how would the real election go?
    # BEGIN SOLUTION
    if self.hears_leader or self.role is Role.LEADER:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)
    # END SOLUTION

# %% check=9.16
check("9.16")

# %% hints=9.16
# - Follow a real RequestVote for `next_term` through `become_follower` and `grants_vote`. Which conditions can still fail? And which node knows of a working leader without hearing from one?
# - A new term resets the vote, so `self.voted_for` is irrelevant. A leader does not receive its own heartbeats, so `self.hears_leader` does not cover it.
# - Deny the request if this node is the leader or hears from one. Otherwise, grant it if the proposed term is higher than the current term and the sender's log is up-to-date.

# %% [markdown]
# A node denies a pre-vote if it is the leader, or has heard from one within the minimum election timeout.
# Otherwise, it needs only a higher proposed term and an up-to-date log, because a new term would clear its vote.
# [The notes on Pre-Vote](../notes/09_raft.md#Pre-Vote) state the whole protocol.

# %% [markdown]
# ### The same partition, with Pre-Vote

# %% run
run = simulate(PreVoteRaft, nodes=5, seed=3, script=partition_n5,
               until_ms=3_200)
print_elections(run)
print("Final terms:",
      {id: run.observe(id)["current_term"] for id in ("n1", "n5")})

# %% claim solved
assert len(elections(run.trace)) == 1 and "{'n1': 1, 'n5': 1}" in output

# %% run
from diagram_notes import between, rejoining

def partition_n3(run):
    run.at(300, run.isolate, "n3").at(600, run.heal)

run = simulate(PreVoteRaft, nodes=3, seed=1, script=partition_n3, until_ms=800)
spacetime(run, title="n3 is partitioned, and rejoins without disruption",
          notes=rejoining, show=between(300, 660))

# %% [markdown]
# The run with five nodes now has only one election, and n5 stays in term 1.
# The diagram shows a shorter run with three nodes.
# n3's PreVote messages are lost during the partition, and afterwards it simply accepts the next heartbeat.

# %% claim solved
assert len(elections(run.trace)) == 1 and run.observe("n3")["current_term"] == 1
assert any(e.node == "n3" and 300_000 < e.time_us < 600_000 for e in sent(run.trace, PreVote))
assert next(e for e in run.trace.of_kind("send") if e.node == "n3" and e.time_us > 600_000).data.success

# %% [markdown]
# ## 4. Testing Pre-Vote
# Check 9.V first repeats the tests of part a: Election Safety must hold, and a failed leader must still be replaced in time.
# It then checks that a healthy leader is not disrupted by a follower that rejoins, that cannot receive messages, or that reaches every node except the leader.

# %% check=9.V
check("9.V")

# %% [markdown]
# ## 5. Break it: comparing only the logs
# Is the condition about the leader really necessary?
# A partitioned node usually misses some entries, so the log comparison alone would reject it.
# Let us hide the leader's messages from your `is_willing`, and try an idle cluster, in which all logs stay equal.

# %% run
class LogCheckOnly(PreVoteRaft):
    """Grants a pre-vote even while it hears from a leader."""

    def is_willing(self, request):
        self.hears_leader = False
        return PreVoteRaft.is_willing(self, request)

# %% predict
predict("9.V", "The link between the leader and n5 fails, but both can reach "
               "the other three nodes. With LogCheckOnly, how many elections "
               "are won in 11 s?", key="partial_partition",
        options={"one": "only the first one",
                 "few": "two to ten",
                 "many": "more than ten"})

# %% run
def cut_one_link(run):
    run.run(1_000)
    for event in elections(run.trace)[-1:]:  # the current leader
        follower = "n4" if event.node == "n5" else "n5"
        run.cut(event.node, follower)
        run.cut(follower, event.node)

won = {}
for node in (Raft, LogCheckOnly, PreVoteRaft):
    run = simulate(node, nodes=5, seed=3, script=cut_one_link, until_ms=11_000)
    won[node] = [event.node for event in elections(run.trace)]
    print(f"{node.__name__:12}  elections won: {len(won[node])}")
count = len(won[LogCheckOnly])
reveal("partial_partition",
       "one" if count == 1 else "few" if count <= 10 else "many")

# %% [markdown]
# This fault is a **partial partition**.
# n5 cannot hear n1, so it times out, and the other three grant its pre-vote because its log is up-to-date.
# Once n5 is the leader, n1 cannot hear it and does the same.
# Leadership bounces between the two almost as often as in basic Raft.
# With both conditions, the first leader stays in place.
#
# Protecting the leader is harmful if that leader can no longer commit anything.
# Production systems therefore add **CheckQuorum**: a leader steps down if it has not heard from a majority within an election timeout.

# %% claim solved
assert won[LogCheckOnly][:4] == ["n1", "n5", "n1", "n5"] and set(won[LogCheckOnly]) == {"n1", "n5"}
assert count > 10 and 0.8 < count / len(won[Raft]) <= 1 and won[PreVoteRaft] == ["n1"]

# %% [markdown]
# ## 6. On real processes
# We isolate one of five processes for 2.5 seconds, and then let it rejoin.

# %% cluster recorded=cable
cluster = start_cluster(PreVoteRaft, nodes=5, delay_ms=(1, 10),
                        recorded="cable")
winners = lambda: [event.node for event in elections(cluster.trace)]
await cluster.until(winners)
follower = next(id for id in cluster.system.node_ids
                if id not in winners()[-1:])
cluster.isolate(follower)
await cluster.run(cluster.now_ms + 2_500)
cluster.heal()

# %% run
await cluster.run(cluster.now_ms + 1_000)
cluster.close()
print_elections(cluster)
print("Final terms:", {id: cluster.observe(id).get("current_term")
                       for id in cluster.system.node_ids})

# %% [markdown]
# You should see a single election, with every node in the same term.
# On a busy machine, heartbeats can be late enough for a majority to time out, and Pre-Vote then rightly allows another election.
# If that happened, look for the granted `PreVoteReply` messages in `cluster.trace`.

# %% claim solved
assert cluster.violation is None and winners()

# %% [markdown]
# ## 7. Measure: benefit and cost
# First, how fast does the term of a partitioned follower grow?

# %% chart
from measurements import term_after

rows = [{"partition (s)": s, "term": term_after(node, s, seed),
         "class": node.__name__}
        for node in (Raft, PreVoteRaft) for s in range(0, 11, 2)
        for seed in range(5)]
sweep(rows, "partition (s)", "term", by="class",
      title="Term of a partitioned follower")

# %% [markdown]
# In basic Raft, the term grows by four or five every second.
# With Pre-Vote, it does not grow at all.
#
# Second, how much does Pre-Vote slow down failover when the leader really crashes?

# %% claim solved
terms = lambda name, s: [row["term"] for row in rows if (row["class"], row["partition (s)"]) == (name, s)]
assert all(40 <= term <= 51 for term in terms("Raft", 10)) and terms("PreVoteRaft", 10) == terms("PreVoteRaft", 0)

# %% chart
import pandas as pd
from measurements import failover_time_ms

times = pd.DataFrame({node.__name__: [failover_time_ms(node, s, crash=True)
                                      for s in range(40)]
                      for node in (Raft, PreVoteRaft)})
times.agg(["median", "max"]).round().rename_axis("failover (ms)")

# %% [markdown]
# The median grows only a little, by one or two round trips.
# Pre-Vote adds one, and the first node to time out can be denied by peers that have heard from the leader too recently.
# The worst case depends on rare split votes, so 40 runs are too few to compare it.
# The cluster pays this price only when it needs a new leader.

# %% claim solved
extra = times.PreVoteRaft.median() - times.Raft.median()
assert 5 < extra < 25

# %% [markdown]
# ## 8. Summary
# A higher term forces the leader to step down, so a node should increment its term only if it can win.
# Pre-Vote tests this first.
# A node grants a pre-vote if it has not heard from a leader recently and the sender's log is up-to-date.
# Pre-votes are not binding, so they improve availability without affecting safety.
#
# | concept | meaning |
# |---|---|
# | disruptive node | A node whose higher term deposes a healthy leader. |
# | Pre-Vote | A trial election that runs before a node increments its term. |
# | partial partition | Two nodes cannot communicate, although both can reach a third. |
# | CheckQuorum | A leader steps down if it does not hear from a majority. |

# %% [markdown]
# ### Questions
# 1. Suppose that `is_willing` always returns True. Which of Raft's safety properties can be violated?
# 2. The leader's heartbeats reach every follower, but it receives no messages. What happens with and without Pre-Vote?
# 3. Why does a PreVoteReply carry the responder's current term?
# 4. Why may a node grant two pre-votes for one term, but only one vote?
#
# <details><summary>Answers</summary>
#
# 1. None. Pre-Vote only decides when an election starts, and Raft is safe whenever elections start.
# 2. In both cases, the followers never time out and nothing commits. In basic Raft, one follower that misses a few heartbeats ends the stalemate by starting an election. With Pre-Vote, the others deny its request. This is why Pre-Vote is paired with CheckQuorum.
# 3. The sender may have missed several terms. Unless it learns the current one, its `next_term` will always be too low.
# 4. Two votes could elect two leaders. Two pre-votes can only produce two candidates, who still need real votes.
#
# </details>
#
# ### In production
# - etcd uses CheckQuorum, and has enabled Pre-Vote by default since version 3.5. TiKV and CockroachDB also use Pre-Vote.
# - Cloudflare's incident of 2020 (part a) was a partial partition like the one in section 5. Jensen, Howard and Mortier emulated it, and found that etcd's optimizations make it behave differently from the postmortem's account. They suggest that Pre-Vote might have prevented the outage.
#
# ### Going further
# - 15 min: make a node deny pre-votes for one election timeout after it restarts. Which disruption does that prevent, and what does it cost when all nodes start together?
# - 1 h: implement CheckQuorum, and test it on the scenario of question 2.
# - An evening: find a set of failed links for which five nodes with Pre-Vote, but without CheckQuorum, make no progress although a majority is connected. Compare yours with the example by Howard and Abraham.
#
# ### Reading
# - Ongaro's dissertation (2014), sections 4.2.3 and 9.6, on disruptive servers.
# - Howard and Abraham, [*Raft does not Guarantee Liveness in the face of Network Faults*](https://decentralizedthoughts.github.io/2020-12-12-raft-liveness-full-omission/) (2020).
# - Jensen, Howard and Mortier, *Examining Raft's Behaviour During Partial Network Failures* (2021).
#
# So far, the set of nodes has been fixed. In part f, you change it while the cluster is running.
