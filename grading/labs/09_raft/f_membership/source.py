# %% part=membership

# %% [markdown]
# # Lab 09f: Raft membership changes
# > The shop's owner has bought two new machines and wants to retire two old ones, without closing the shop. Every machine has a list of the machines that may vote. In what order can the owner update these lists?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | parts a to c |
# | You will be able to | change the membership of a running cluster; show how two configurations can have disjoint majorities; explain the bug in the published algorithm and its fix |
# | Notes | The notes on membership changes state all the rules. Try exercise 9.19 before you read them. |

# %% setup
from labkit import check, exercise, hint, panel, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster, use_answers
from labkit import hand_in
from labkit.figures import availability, log_table, sweep
from given import *

use_answers("9.1", "9.2", "9.3", "9.4", "9.5", "9.6", "9.7", "9.8", "9.9",
            "9.10", "9.11")

# %% [markdown]
# ## 1. Switching configurations directly
# The list of voting members is the cluster's **configuration**, and the owner is an **administrator** who requests a **membership change**.
# Our cluster starts with the members n1 to n3 and two spare nodes, s1 and s2.
#
# In the naive approach, the administrator sends the new configuration of five nodes to each node in turn, and each one adopts it immediately.
# The update reaches s1, s2 and n3.
# Then all nodes restart, and a partition separates n1 and n2 from the other three.
# We run this scenario with ten seeds.

# %% predict
predict("9.17", "How many leaders can one term have now?",
        key="leaders_per_term",
        options={"1": "one", "2": "two", "3": "three"})

# %% run
from collections import Counter
from examples import elections, recorded_result, recorded_run, sent

def interrupted_update(run):
    run.at(0, lambda: [run.network.cut("owner", id) for id in ("n1", "n2")])
    run.at(700, run.partition, ("n1", "n2", "till1"),
           ("n3", "s1", "s2", "till2"))
    for id in run.system.node_ids:
        run.at(700, run.crash, id).at(701, run.restart, id)

five = ("n1", "n2", "n3", "s1", "s2")
work = {"owner": [("submit", id, ("members", *five))
                  for id in ("s1", "s2", "n3", "n2", "n1")]}
work |= {client: [("submit", None, f"{client} {n}") for n in range(20)]
         for client in ("till1", "till2")}
runs = [simulate(NaiveMembers, nodes=five, client=ShopClient, workload=work,
                 seed=seed, script=interrupted_update, until_ms=3_000)
        for seed in range(10)]

# %% chart
for run in runs:
    print(run.violation.what if run.violation
          else "No invariant was violated.")
leaders = Counter((run, term) for run in runs for term, _ in
                  {(e.data.term, e.node)
                   for e in sent(run.trace, AppendEntries)})
reveal("leaders_per_term", str(max(leaders.values(), default=1)))

# %% [markdown]
# Every run violates Election Safety or State Machine Safety.
# (In this output, `a new leader` is the command that each leader appends when it is elected.)
# n1 and n2 are a majority of the old configuration, while n3, s1 and s2 are a majority of the new one, so each side elects a leader and commits entries.
#
# Raft's safety rests on any two majorities overlapping, but that is guaranteed only for majorities of the *same* configuration.
# The nodes cannot all switch at the same instant, so we need a protocol that is safe while they disagree.

# %% claim solved
assert {run.violation.rule for run in runs} == {"there is one leader of term", "there is one command at index"}
assert max(leaders.values()) == 2

# %% [markdown]
# ## 2. Configurations in the log
# Raft replicates the configuration like any other command.
# A **configuration entry** lists all members, as in `("members", "n1", "n2", "n3", "s1")`.

# %% run
from diagram_notes import CLIENT_FIRST, new_member, one_change

joining = recorded_run("membership")
spacetime(joining, title="Adding s1 (recorded run of the reference solution)",
          notes=new_member, show=one_change, nodes=(*CLIENT_FIRST, "s1"))

# %% [markdown]
# The administrator, c1, asks the leader to add s1.
# The leader appends the entry and uses the new configuration immediately, so it needs three of four nodes to commit: it waits for replies from both n2 and n3.
# Its next heartbeat also goes to s1, and brings that node up to date.

# %% claim
(reply,) = sent(joining, SubmitReply)
before = [e.peer for e in joining.of_kind("deliver") if isinstance(e.data, AppendEntriesReply) and e.time_us <= reply.time_us]
assert sorted(before) == ["n2", "n3"] and reply.data.index == 2
assert len(next(e for e in sent(joining, AppendEntries) if e.peer == "s1").data.entries) == 2

# %% run
show_source(members_in, MemberRaft.changes_pending, MemberRaft.committable)

# %% [markdown]
# `MemberRaft` extends `DurableRaft`, and your earlier answers work unchanged.
#
# - `self.peers` now lists the other members of the current configuration.
# - Elections and commits both use your `is_majority`.
# - A new leader immediately appends a **no-op entry**, with the command `NEW_LEADER` (`"a new leader"`).
# - A removed node may never learn of its removal and keep starting elections. A leader or follower therefore ignores RequestVote from a non-member whose log is less up-to-date than its own.

# %% [markdown]
# ## 3. The current configuration
# A follower first stores a configuration entry, and only later learns whether it was committed.
# It may have to start an election in between.

# %% predict
predict("9.17",
        "n1, a follower among n1 to n3, stores an uncommitted entry that "
        "adds s1. Then the leader crashes, and n1 times out. How many votes "
        "does n1 need, including its own?",
        key="uncommitted_configuration",
        options=["2", "3", "4"])

# %% run
reveal("uncommitted_configuration",
       *recorded_result("uncommitted_configuration"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# n1 already counts s1 as a member, so it needs three of four votes.
#
# </details>
#
# ### When a configuration takes effect
# An ordinary command takes effect when it is committed.
# But the leader may start the next change only when a majority has adopted the current configuration.
# If nodes waited for the commit, the leader would also have to track which of them had learned of it.
# If they adopt a configuration as soon as they store it, then committing the entry is proof enough.
# A node therefore uses the **latest configuration in its log, committed or not**.
#
# That entry may still be deleted, so the node must be able to fall back.
# The simplest way is to derive the configuration from the log on every call.
#
# ### Exercise 9.17: find the current configuration

# %% claim
assert recorded_result("uncommitted_configuration")[0] == "3"

# %% exercise=9.17
@exercise("9.17", into=MemberRaft)              # about 5 lines
def configuration(self) -> tuple[NodeId, ...]:
    """Return the members of the current configuration (section 4.1).

    - Use the latest configuration entry in the log, whether or not it is
      committed.
    - If the log has none, return `self.first_members`.
    - Entries may have been appended, deleted or replaced since the last call.
    - Do not change any state.

    `members_in(entry)` returns the members in a configuration entry, and None
    for any other entry.
    """
    # STUB: search self.log from the end
    # BEGIN SOLUTION
    for entry in reversed(self.log):
        members = members_in(entry)
        if members is not None:
            return members
    return self.first_members
    # END SOLUTION

# %% check=9.17
check("9.17")

# %% hints=9.17
# - You need the *latest* configuration entry. From which end of the log should you search?
# - Do not cache the result in an attribute, because the entry may be deleted later.
# - In `for entry in reversed(self.log):`, return `members_in(entry)` if it is not None. After the loop, return `self.first_members`.

# %% [markdown]
# ## 4. Counting a majority
# A leader can remove itself.
# It appends a configuration that excludes it, and steps down once that entry is committed.
# Until then, it manages a cluster of which it is not a member.

# %% predict
predict("9.18", "n1 is the leader of n1 to n4, and removes itself. How many "
                "of n2, n3 and n4 must store the entry to commit it?",
        key="removed_leader_quorum",
        options={"1": "one, because n1 has it too", "2": "two", "3": "three"})

# %% run
reveal("removed_leader_quorum", *recorded_result("removed_leader_quorum"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The entry needs a majority of the new configuration, and n1's own copy does not count.
#
# </details>
#
# ### Exercise 9.18: test for a majority

# %% claim
assert recorded_result("removed_leader_quorum")[0] == "2"

# %% exercise=9.18
@exercise("9.18", into=MemberRaft)              # about 2 lines
def is_majority(self, nodes: set[NodeId]) -> bool:
    """Return whether `nodes` includes a majority of the current configuration.

    `nodes` holds the nodes that voted for this one, or that store one of its
    entries.

    - Count only members (section 4.2.2). `nodes` may also contain spare nodes
      and removed nodes, and this node may be one of those.
    - A majority is more than half, so a single member is a majority of itself.
    - Do not modify `nodes` or any state.

    Use `self.configuration()`.
    """
    # STUB: count the members in `nodes`
    # BEGIN SOLUTION
    members = set(self.configuration())
    return 2 * len(members & set(nodes)) > len(members)
    # END SOLUTION

# %% check=9.18
check("9.18")

# %% hints=9.18
# - You need two numbers: how many members are in `nodes`, and how many members there are.
# - This node needs no special case. Like any other, it counts only if it is a member.
# - With `members = set(self.configuration())`, return `2 * len(members & nodes) > len(members)`.

# %% [markdown]
# ## 5. Single-server changes
# Growing from three members to five allowed disjoint majorities.
# Growing from three to four does not: a majority of the old configuration has two nodes, a majority of the new one has three, and there are only four nodes in total.
# The same holds for any two configurations that differ by one node.
#
# This gives the dissertation's algorithm of **single-server changes**: add or remove one node at a time, and start a change only when the previous one is committed.
# In July 2015, Ongaro announced that this algorithm has a bug.
# Here is one way to trigger it, starting from the configuration n1 to n4.
# The table shows each node's configuration, and an empty cell means the original one.
#
# | step | n1 | n2 | n3 | n4 |
# |---|---|---|---|---|
# | n1 leads term 1, removes n4, and is partitioned | {n1, n2, n3} | | | |
# | n2 leads term 2, removes n1, and replicates that to n4 | {n1, n2, n3} | {n2, n3, n4} | | {n2, n3, n4} |
#
# Each leader changed one node, but both started from the same configuration, so the two new ones differ by two nodes.
# n1 and n3 are a majority of one, and n2 and n4 are a disjoint majority of the other.
#
# n2 cannot see n1's entry, and cannot wait for n1, which may have crashed.
# In the exercise, you fix the algorithm: what can n2 wait for that guarantees that n1's entry will never take effect?

# %% [markdown]
# ### Exercise 9.19: decide whether a change may start
#
# **A case to think through.** In the table above, n2 has just won term 2, and is asked to remove n1. Its own log has no configuration entry.
# n1 could win term 3 with one more vote, from n2 or n3. What must their logs contain for both to refuse, and how can n2 know that they do?

# %% exercise=9.19
@exercise("9.19", into=MemberRaft)              # about 4 lines
def may_change(self, members: tuple[NodeId, ...]) -> bool:
    """Return whether this leader may append the configuration `members`.

    - Only single-server changes are allowed (section 4.1). The order of the
      nodes does not matter.
    - Safety: a change starts only from a settled configuration. The entries
      that this leader has committed must prove that no future leader can fall
      back to an older configuration, or use a competing one that an earlier
      leader may have appended without this node's knowledge.
    - Progress: every single-server change from a settled configuration is
      allowed, even while commands are in flight or a minority is down.
    - Do not change any state. The caller appends the entry or rejects the
      request.

    You may use `self.configuration()`, `self.changes_pending()`, and the
    attributes and log helpers of parts a and b.
    """
    # STUB: when is a configuration settled?
    # BEGIN SOLUTION
    committed_in_term = self.term_at(self.commit_index) == self.current_term
    differing = set(members) ^ set(self.configuration())
    one_node = len(differing) == 1
    return committed_in_term and not self.changes_pending() and one_node
    # END SOLUTION

# %% check=9.19
check("9.19")

# %% hints=9.19
# - In the table above, n1 can still win n3's vote. What would n3's log have to contain to prevent that? Where did you meet this problem in part b?
# - As in Figure 8, an entry from an earlier term can come back until a majority stores an entry from the current term. The no-op entry gives every leader one to commit.
# - Test three conditions: the entry at the commit index is from the current term, no configuration entry is uncommitted, and exactly one node is in one of the two configurations but not in the other.

# %% [markdown]
# ### Ongaro's fix
#
# The fix is one more condition: a leader must **commit an entry from its current term** before it appends a configuration entry.
# n2 would first commit its no-op entry on three of the four original members.
# After that, the election restriction prevents n1 from winning with its uncommitted configuration.
# [The notes on membership changes](../notes/09_raft.md#Membership-changes) prove that the three conditions are enough.
#
# ### Joint consensus
# The Raft paper uses another method, **joint consensus**, which can change any number of members at once.
# The leader first appends a *joint configuration* that lists both the old and the new members.
# A node that uses it needs a majority of the old members *and* a majority of the new ones, to win an election or to commit an entry.
# Once that entry is committed, the old configuration can no longer decide alone, and the leader appends the new one.
# In section 1, the side with n3, s1 and s2 could then have decided nothing, because it has only one of the three old members.
# We stay with single-server changes.
#
# ### A safe reconfiguration
# Now the administrator asks the leader for one change at a time: add s1, add s2, and remove n1.
# A client submits commands meanwhile.
# The chart labels each configuration entry with the change that it makes, and the cell after it prints the full commands.

# %% run
configurations = [("n1", "n2", "n3", "s1"), five, five[1:]]
work = {"owner": [("submit", None, ("members", *ids))
                  for ids in configurations],
        "till": [("submit", None, f"tea {n}") for n in range(4)]}
run = simulate(MemberRaft, nodes=five, client=ShopClient, workload=work,
               seed=2)

# %% chart
labels = {("members", *ids): label for ids, label in
          zip(configurations, ("add s1", "add s2", "drop n1"))}
labels[NEW_LEADER] = "no-op"
states = {id: dict(run.observe(id)) for id in five}
for state in states.values():
    state["log"] = [LogEntry(e.term, labels.get(e.command, e.command))
                    for e in state.get("log", ())]
log_table(states, title="The logs after three changes")

# %% run
for op in sorted(run.history, key=lambda op: op.result or 0):
    print(f"index {op.result}: {op.value}")

# %% [markdown]
# The configuration entries are interleaved with ordinary commands, and each term starts with a no-op entry.
# n1 was the leader, so it stepped down after committing its own removal.
# The next leader sends it nothing, so its log ends there.

# %% claim solved
assert run.violation is None and all(op.outcome == "ok" for op in run.history)
first, second = elections(run.trace)
removed, log = run.observe("n1"), run.observe("n2")["log"]
assert first.node == "n1" and removed["role"] is Role.FOLLOWER and members_in(removed["log"][-1]) == five[1:]
assert log[0].command == log[len(removed["log"])].command == NEW_LEADER

# %% [markdown]
# ## 6. Testing membership changes
# In check 9.M, nodes are added and removed, and leaders remove themselves, while clients submit commands and nodes crash.
# The names in parentheses are those of the corresponding tests in TinyKV, PingCAP's Raft course.

# %% check=9.M
check("9.M")

# %% [markdown]
# ## 7. Break it: dropping a condition
# Each of these classes gives up one guarantee of exercise 9.19, by misleading your `may_change`.

# %% run
class ManyAtOnce(MemberRaft):
    """Allows any number of nodes to change in one entry."""

    def may_change(self, members):
        # Ask about the removal of a single node instead.
        return MemberRaft.may_change(self, self.configuration()[1:])

class WithoutFix(MemberRaft):
    """The 2014 algorithm: does not first commit an entry from its own term."""

    def may_change(self, members):
        real_index = self.commit_index
        if not self.changes_pending():  # pretend that the no-op is committed
            self.commit_index = self.last_log_index
        allowed = MemberRaft.may_change(self, members)
        self.commit_index = real_index
        return allowed

# %% [markdown]
# As with Figure 8, we use a guided search.
# For `ManyAtOnce`, it reproduces the failure of section 1, even though the configuration now goes through the log.

# %% run
from diagram_notes import VOTES, changes_and_terms, decisive

run = find_loss(ManyAtOnce, two_at_once)
print(run.violation.what)
spacetime(run, title="Disjoint majorities: two of three, and three of five",
          notes=changes_and_terms, show=decisive(run), labels=VOTES)

# %% claim solved
assert output.count("wins term 2") == 2

# %% [markdown]
# s1 wins term 2 with three of the five new members, and n2 wins the same term with two of the three old ones.
# Next, the search follows the scenario of section 5 with `WithoutFix`.

# %% claim solved
assert run.violation.rule == "there is one leader of term"
votes = {(e.node, e.peer) for e in sent(run.trace, RequestVoteReply) if e.data == RequestVoteReply(2, True)}
assert votes == {("n3", "s1"), ("s2", "s1"), ("n1", "n2")}

# %% predict
display(predict("9.19", "What goes wrong first?", key="bug_of_2015",
                options={"two_leaders": "a term has two leaders",
                         "lost_entry": "a committed entry is overwritten",
                         "no_leader": "no leader can be elected"}))
predict("9.19", "How many elections does the counterexample need?",
        key="elections_needed",
        options={"two": "two", "few": "three or four",
                 "many": "more than four"})

# %% run
from diagram_notes import VOTES, changes_and_terms, decisive

run = find_loss(WithoutFix, two_leaders_change)
print(run.violation.what)
display(spacetime(run, title="The single-server membership bug",
                  notes=changes_and_terms, show=decisive(run), labels=VOTES))
two_leaders = "leader of term" in run.violation.rule
display(reveal("bug_of_2015", "two_leaders" if two_leaders else "lost_entry"))
count = len({(event.node, event.data.term)
             for event in sent(run.trace, AppendEntries)})
display(reveal(
    "elections_needed",
    "two" if count <= 2 else "few" if count <= 4 else "many",
    f"It has {count} successful elections."))

# %% claim solved
assert output.count("wins term 3") == 2

# %% [markdown]
# The diagram shows only granted votes and replicated entries; "Explore this run" has every step.
# n1 wins term 3 with n3's vote, and n4 wins the same term with n2's vote.
# Each has a majority of the configuration in its own log.
# Other schedules for this bug overwrite a committed entry instead, as in Ongaro's announcement.
#
# Your class cannot even reach this scenario, because a leader refuses to start a change until its no-op entry is committed.

# %% claim solved
assert two_leaders and count == 4
votes = {(e.node, e.peer) for e in sent(run.trace, RequestVoteReply) if e.data == RequestVoteReply(3, True)}
assert votes == {("n3", "n1"), ("n2", "n4")}
import pytest
with pytest.raises(LookupError, match="stage 2"):
    find_loss(MemberRaft, two_leaders_change)

# %% [markdown]
# ## 8. On real processes
# While two clients submit commands, the administrator replaces n1 and n2 with s1 and s2 in four single-server changes.
# Then we kill n1 and n2.

# %% predict
predict("9.M",
        "Which of the two removed nodes see the entry that removes them?",
        key="sees_own_removal",
        options={"both": "both",
                 "one": "only one",
                 "neither": "neither"})

# %% cluster recorded=new_members
steps = [("n1", "n2", "n3", "s1"), five, ("n2", "n3", "s1", "s2"),
         ("n3", "s1", "s2")]
work = {client: [("submit", None, f"{client} {n}") for n in range(1, 61)]
        for client in ("tea", "jam")}
work |= {"owner": [("submit", None, ("members", *ids)) for ids in steps]}
cluster = start_cluster(MemberRaft, nodes={id: "MemberRaft" for id in five},
                        client=ShopClient, workload=work, gap_ms=40,
                        delay_ms=(1, 10), recorded="new_members")
done = lambda *clients: [op for op in cluster.history
                         if op.outcome == "ok" and op.client in clients]
await cluster.until(lambda: len(done("owner")) == 4
                    and len(done("tea", "jam")) >= 60, timeout_s=90)
cluster.crash("n1")
cluster.crash("n2")
await cluster.until(lambda: cluster.finished, timeout_s=90)
cluster.close()

# %% [markdown]
# The next cell lists when each change was committed, and charts the share of requests that succeed within 100 ms.

# %% run
for op in done("owner"):
    print(f"{op.returned_us / 1000:7,.0f} ms  members:",
          ", ".join(op.value[1:]))
display(availability(cluster, within_ms=100))
commands = len(done("tea", "jam"))
print(f"{commands} of 120 commands were acknowledged.")
removal = {"n1": steps[2], "n2": steps[3]}
informed = sorted({e.node for e in cluster.trace.of_kind("send", "deliver")
                   for entry in getattr(e.data, "entries", ())
                   if members_in(entry) == removal.get(e.node, ())})
display(reveal(
    "sees_own_removal", ("neither", "one", "both")[len(informed)],
    f"Nodes that saw their own removal: {', '.join(informed) or 'none'}."))

# %% [markdown]
# The outcome varies between runs, because nothing guarantees that a node learns of its removal.
# The leader stops sending it heartbeats on appending the entry, so the node sees that entry only if it is the leader itself, or if it was in the middle of an exchange with the leader.
#
# n1 and n2 were no longer members, so losing them does not affect the majority.
# Apart from startup, availability drops to zero wherever the leader removed itself and the remaining members had to elect a new one.

# %% claim solved
assert commands == 120 and len(done("owner")) == 4 and cluster.violation is None

# %% [markdown]
# ## 9. Measure: adding a node with an empty log
# A new member counts toward the size of the majority before it has any entries.
# With all three old members up, they can still commit on their own.
# If one of them is down, a majority of four needs the new node, so nothing commits until it has caught up.

# %% chart
from measurements import time_to_add

records = [time_to_add(down, commands, seed) for down in (0, 1)
           for commands in (40, 120, 240) for seed in range(3)]
sweep(records, "log length", "time to commit (ms)", by="members down",
      title="Time to commit the entry that adds a node")

# %% chart
import pandas as pd

times = pd.DataFrame(records).pivot_table(
    index="log length", columns="members down", values="time to commit (ms)",
    aggfunc="median")
times.round()

# %% [markdown]
# With all members up, the change commits in one round trip, whatever the length of the log.
# With one member down, the time grows with the log, which the new node receives in batches of 64 entries.
# With gigabytes of data, this would be a real outage.
# Production systems therefore add a node as a non-voting **learner** first, and promote it once it has caught up (dissertation, section 4.2.1).

# %% claim solved
assert times[0].between(10, 20).all() and times[0][40] < times[1][40] < times[1][120] < times[1][240]
assert BATCH_MAX == 64

# %% [markdown]
# ## 10. Summary
# The configuration is a log entry, and each node uses the latest one in its log, even if it is uncommitted.
# Configurations that differ by one node have overlapping majorities.
# To prevent nodes from using configurations that differ by more than that, a leader starts a change only after it has committed the previous change and an entry from its own term.
#
# | concept | meaning |
# |---|---|
# | configuration | The set of voting members. |
# | single-server change | A membership change that adds or removes one node. |
# | no-op entry | An entry that a new leader appends in order to commit something in its term. |
# | learner | A node that receives entries but does not count toward majorities. |
# | joint consensus | The paper's alternative: during a change, decisions need majorities of both the old and the new configuration. |

# %% [markdown]
# ### Questions
# 1. Prove that if two configurations differ by one node, any majority of one overlaps any majority of the other.
# 2. Why would it be unsafe for each node to use the latest configuration that it knows to be *committed*, with no other changes to the algorithm?
# 3. A node is removed while it is partitioned. It rejoins and requests votes with a high term. The members ignore it. Why do they not ignore every node that is outside their configuration?
# 4. Two of three members are destroyed. Can the administrator add two new ones and continue?
# 5. You want to replace n3 with s1 in a cluster of three. Should you add first or remove first if n3 is healthy? What if n3 has failed?
#
# <details><summary>Answers</summary>
#
# 1. Let the sizes be n and n + 1. The majorities have at least ⌊n/2⌋ + 1 and ⌊(n + 1)/2⌋ + 1 nodes, which adds up to n + 2. There are only n + 1 nodes, so they share one.
# 2. Nodes learn of commits at different times. One node could still be using the first configuration while another uses the third, and those may have disjoint majorities.
# 3. The voter's configuration may be the stale one. It may lack the entry that added the candidate, or hold a removal that was never committed. That candidate may be the only node that can win, so `MemberRaft.is_disruptive` ignores a non-member only if its log could not win the vote anyway. The dissertation (section 4.2.3) instead ignores every RequestVote while a node is hearing from a leader.
# 4. No. The survivor cannot be elected or commit anything without a majority of the current configuration. Recovery needs an unsafe manual override, such as etcd's `--force-new-cluster`, which can lose committed entries.
# 5. If n3 is healthy, add first: four members tolerate one failure, whereas two tolerate none. If n3 has failed, remove it first. Adding s1 would raise the majority to three while only two members work, so if s1 failed to start, nothing could commit, not even a change that removes it again.
#
# </details>
#
# ### In production
# - etcd changes one member at a time, and its Raft library also supports joint consensus. Unlike the dissertation, it activates a configuration when the entry is *applied*, which needs additional safeguards.
# - CockroachDB and TiKV add a learner, send it a snapshot, and then use joint consensus to swap it with an old replica.
# - The bug of 2015 was found by Huanchen Zhang and Brandon Amos while they were formalizing the algorithm for a class project at CMU. Joint consensus is not affected.
#
# ### Going further
# - 15 min: remove the no-op entry (`NEW_LEADER`) from `MemberRaft.become_leader` in `given.py`, and run `check("9.M")`. Is safety or liveness at stake? Ignore the advice about 9.18, whose checks count that entry. Then undo the change.
# - 1 h: add learners, and promote them when they have nearly caught up.
# - An evening: implement joint consensus (dissertation, section 4.3), with an `is_majority` that covers two configurations.
#
# ### Reading
# - Ongaro's dissertation (2014), chapter 4. Section numbers in the exercises refer to it.
# - Ongaro, [*bug in single-server membership changes*](https://groups.google.com/g/raft-dev/c/t4xj6dJTP6E) (raft-dev mailing list, July 2015).
# - Lamport, Malkhi and Zhou, *Reconfiguring a State Machine* (2010), for a survey of approaches.
# - Schultz, Zhou, Dardik and Tripakis, *Design and Analysis of a Logless Dynamic Reconfiguration Protocol* (2021), for MongoDB's protocol.
#
# Removing the leader still costs an election timeout. In part g, you avoid that pause.

# %% claim solved
def committed_without_n3_and_s1(*members):
    def script(run):
        run.at(0, run.crash, "n3").at(0, run.crash, "s1")
    work = {"owner": [("submit", None, ("members", *members))], "till": sales(30)}
    run = simulate(MemberRaft, nodes=five[:4], client=ShopClient, workload=work, seed=0, script=script, until_ms=5_000)
    return all(op.outcome == "ok" for op in run.history if op.client == "till")
assert committed_without_n3_and_s1("n1", "n2") and not committed_without_n3_and_s1(*five[:4])
