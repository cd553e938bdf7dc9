# %% part=log

# %% [markdown]
# # Lab 09b: Raft log replication
# > The shop now has one machine in charge and three copies of its account book. A till rings up a sale, and the customer waits for the receipt. When is it safe to print it?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a |
# | You will be able to | implement log replication and repair a follower's log; decide whether an entry is committed; justify the commit rule; state Raft's five safety properties |
# | Notes | The notes on log replication and commitment state all the rules. Try exercise 9.5 before you read them. |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import compare_replicas, simulate, spacetime, start_cluster
from labkit import use_answers
from labkit import hand_in
from labkit.figures import log_table, sweep
from given import *

use_answers("9.1", "9.2", "9.3", "9.4")

# %% [markdown]
# ## 1. Naive replication
# The tills are **clients**, each sale is a **command**, and the account book is the **state machine**.
# Each node records the commands in a **log**, and replication must keep these logs identical.
#
# In our first attempt, the leader n1 appends each command to its log, forwards it to the followers, and acknowledges it immediately.
# Six clients submit one command each at the same time, and messages take between 1 and 40 ms.

# %% predict
predict("9.5", "No node crashes and no message is lost. How many of the three "
               "logs are identical at the end?", key="identical_logs",
        options={"all": "all three",
                 "two": "two",
                 "none": "no two are the same"})

# %% run
items = ("tea", "jam", "tar", "oil", "rye", "fig")
clients = {f"till{n}": [("submit", None, item)]
           for n, item in enumerate(items, 1)}
run = simulate(NaiveLog, nodes=3, client=ShopClient, workload=clients, seed=6,
               delay_ms=(1, 40))
states = {id: run.observe(id) for id in ("n1", "n2", "n3")}
display(compare_replicas(run, "log"))

# %% chart
distinct = len({state["log"] for state in states.values()})
reveal("identical_logs", {1: "all", 2: "two", 3: "none"}[distinct])

# %% [markdown]
# The network reordered the messages, so each node has the same six commands in a different order.
# There is a second problem: n1 acknowledges a command before any follower has it, so a crash of n1 can lose an acknowledged command.
#
# The leader must therefore assign each command a position in the log, and it must not acknowledge the command until no crash or change of leader can remove it from that position.

# %% claim
assert distinct == 3 and {len(state["log"]) for state in states.values()} == {6}
assert len({frozenset(state["log"]) for state in states.values()}) == 1

# %% [markdown]
# ## 2. The replicated log
# A **log entry** holds a command and the term in which the leader received it.
# Its position in the log, counted from 1, is its **index**.
# An entry is **committed** once the leader has made sure that every future leader will have it. Section 6 of this notebook gives the exact rule.
# Each node **applies** committed entries to its state machine in index order, and the leader then replies to the client.

# %% run
from diagram_notes import CLIENT_FIRST, between, commits
from examples import elections, recorded_result, recorded_run, sent

replication = recorded_run("replication")
spacetime(replication,
          title="One command (recorded run of the reference solution)",
          notes=commits, show=between(300, 320), nodes=CLIENT_FIRST)

# %% claim
assert output.count("commits tea") == 3

# %% [markdown]
# The client c1 submits a command to the leader, which sends it to both followers in an AppendEntries message.
# After the first reply, a majority has the entry, so the leader commits it and replies to the client.
# The followers learn of the commit from the `leader_commit` field of a later AppendEntries.

# %% claim
carrying = [e for e in sent(replication, AppendEntries) if e.data.entries]
assert {e.peer for e in carrying} == {"n2", "n3"}
(reply,) = sent(replication, SubmitReply)
stored = [e for e in replication.of_kind("deliver") if isinstance(e.data, AppendEntriesReply) and e.data.match_index == 1]
assert reply.data.index == 1 and reply.time_us == stored[0].time_us

# %% run
show_source(LogEntry, AppendEntries, AppendEntriesReply)

# %% [markdown]
# You will write five methods of `LogRaft`, which extends your `Raft` with the following state.
#
# | attribute | meaning |
# |---|---|
# | `log` | a tuple of `LogEntry` objects, in memory only until part c |
# | `commit_index` | the highest index known to be committed |
# | `last_applied` | the highest index applied to the state machine |
# | `book` | the state machine, which here is just the list of applied commands |
# | `next_index[peer]` | on the leader: the index of the next entry to send to `peer` |
# | `match_index[peer]` | on the leader: the highest index known to be replicated on `peer` |
#
# Access the log through `last_log_index` and the helpers below, not through `self.log[index - 1]`.
# They will keep working in part d, when the log no longer starts at index 1.

# %% run
show_source(LogRaft.term_at, LogRaft.entries_from, LogRaft.replace_from)

# %% [markdown]
# ## 3. The consistency check
# Every AppendEntries identifies the entry just before the new ones, by `prev_log_index` and `prev_log_term`.
# A follower rejects the request unless it has an entry with that index and term.
# This **consistency check** maintains another of Raft's properties:
#
# > **Log Matching**: if two logs contain an entry with the same index and term, then they are identical up to and including that index.
#
# A leader creates at most one entry per index in its term, so an index and a term identify an entry.
# The consistency check extends this to all earlier entries, by induction.
#
# A follower may hold uncommitted entries from an earlier leader that **conflict** with the new ones: they have the same index but a different term.
# It must delete those.
# Here is the given code that calls your method, `take_entries`, and the helper `refusal`, which builds a rejection.

# %% run
show_source(LogRaft.on_append_entries, LogRaft.refusal)

# %% predict
predict("9.5", "A follower has five entries. A delayed request from the same "
               "leader arrives with entries 2 and 3. How many entries should "
               "it keep?", key="delayed_append",
        options={"2": "two", "3": "three", "5": "five"})

# %% run
reveal("delayed_append", *recorded_result("delayed_append"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The follower may already have acknowledged entries 4 and 5, and the leader may have committed them on that basis.
# Truncating the log after every request is a classic Raft bug.
#
# </details>
#
# ### Exercise 9.5: handle AppendEntries on the follower
# This exercise specifies only the result, and the design is up to you.
# The hints describe one algorithm, unless your instructor has withheld them.
#
# From here on, some check titles end with a name in parentheses.
# It names a similar test in etcd, in MIT's 6.5840 Raft lab, or in TinyKV, PingCAP's Raft course.
#
# **A case to think through.** A follower's four entries have the terms 1, 1, 2, 2. A request from the leader of term 3 has `prev_log_index` 1 and `prev_log_term` 1.
# If it carries one entry, of term 1, what should the log be afterwards, and how far is it known to match the leader's?
# What if it carries two entries, of terms 1 and 3?

# %% claim
assert recorded_result("delayed_append")[0] == "5"

# %% exercise=9.5
@exercise("9.5", into=LogRaft)                  # about 8 lines
def take_entries(self, request: AppendEntries) -> AppendEntriesReply:
    """Merge the current leader's entries into the log, and return the reply.

    Requests may be delayed, duplicated or reordered (section 5.3).

    - If the request fails the consistency check, leave the log unchanged and
      return `self.refusal(request.prev_log_index)`. Index 0 with term 0 always
      passes.
    - Otherwise, the log must end up with every entry of the request at its
      index.
    - No entry that conflicts with the request may remain, nor any old entry
      that followed it. Every other entry must be kept.
    - A successful reply carries the current term. Its `match_index` is the
      highest index at which this request proves that the two logs match.
    - Return the reply. The caller sends it.

    Use `self.term_at`, `self.entries_from`, `self.replace_from` and
    `self.last_log_index`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: design your own algorithm
    # BEGIN SOLUTION
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True,
                              prev + len(request.entries))
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 9.5</summary>
#
# - The reply's `match_index` may be higher than the request proves, if the entry there is committed or from the current
#   term.
# - If `request.prev_log_index` is below `self.commit_index`, you may leave the log unchanged and report a match up to
#   `self.commit_index`.
#
# </details>

# %% check=9.5
check("9.5")

# %% hints=9.5
# - What does a request prove about the entries before it, at its indexes, and after it? Could the follower have acknowledged more than this request contains?
# - Only a conflict justifies deleting entries. The request says nothing about the log beyond its own last entry.
# - Reject the request unless the term at `prev_log_index` is `prev_log_term`. Then go through its entries with their indexes. From the first index where the log has a different term or no entry, replace the rest of the log with the rest of the request. Report a match up to the request's last entry, or up to `prev_log_index` if it has none.

# %% [markdown]
# A follower deletes entries only from the first conflict onwards, because a request says nothing about the log beyond its own last entry.
# For the same reason, the request proves a match only up to that entry.

# %% [markdown]
# ## 4. Sending entries
# A new leader does not know what its followers have.
# It optimistically sets each `next_index` to just past the end of its own log, and lets the consistency check correct it.
# A heartbeat is an ordinary AppendEntries, so it runs the consistency check even when there are no entries to send.

# %% predict
predict("9.6", "The leader has 7 entries, and next_index is 8 for a follower. "
               "What does its heartbeat contain?", key="heartbeat_fields",
        options={"7_empty": "prev_log_index 7 and no entries",
                 "8_empty": "prev_log_index 8 and no entries",
                 "7_entry": "prev_log_index 7 and entry 7"})

# %% run
reveal("heartbeat_fields", *recorded_result("heartbeat_fields"))

# %% claim
assert recorded_result("heartbeat_fields")[0] == "7_empty"

# %% [markdown]
# ### Exercise 9.6: build an AppendEntries request
# The given code calls `news_for(peer)` to build each AppendEntries that the leader sends to `peer`.
# A request carries at most `BATCH_MAX` (64) entries.

# %% exercise=9.6
@exercise("9.6", into=LogRaft)                  # about 4 lines
def news_for(self, peer: NodeId) -> AppendEntries:
    """Return the leader's next AppendEntries for `peer` (section 5.3).

    - `entries` holds the entries from `self.next_index[peer]` onwards, in
      order: as many as there are, up to BATCH_MAX. It may be empty.
    - `prev_log_index` and `prev_log_term` identify the entry just before them.
    - `leader_commit` is `self.commit_index`.
    - Do not change any state.

    Use `self.current_term`, `self.id`, `self.term_at` and `self.entries_from`.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: what precedes the new entries?
    # BEGIN SOLUTION
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev),
                         entries, self.commit_index)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 9.6</summary>
#
# - You may cap `leader_commit` at the index where this request ends.
#
# </details>

# %% check=9.6
check("9.6")

# %% hints=9.6
# - Which index comes just before the entries that you send, and what is the term of that entry?
# - `self.term_at(0)` is 0, so the start of the log needs no special case.
# - Set `prev = self.next_index[peer] - 1`, then pass all six fields to `AppendEntries(...)`.

# %% [markdown]
# ## 5. Handling replies
# A successful reply tells the leader how far the two logs match.
# A rejection tells it that `next_index` was too high.
# Decrementing `next_index` by one would eventually repair any log, but 10,000 conflicting entries would take 10,000 round trips.
# We use a common optimization: a rejection carries `conflict_index`, which lets the leader skip a whole term at a time.
#
# The picture shows this **log repair** in a run of the reference solution.
# n2 led terms 2 and 3 but replicated none of its entries, and n1 has just won term 5.
#
# ![The leader lowers its next index for n2 from 9 to 7, 5 and 3. The consistency check then passes at index 2, and n2 replaces its entries of terms 2 and 3 with the leader's.](../notes/figures/09_log_repair.svg)
#
# The first rejection skips the missing entries, and each later one skips a term.
# n2 deletes nothing until a request passes the consistency check.
#
# After a reply, the given code sends the follower's missing entries, but only if that reply changed one of its two indexes.
# If every reply triggered a request, each heartbeat would start one more exchange, and under load the messages would multiply.
# The next heartbeat retransmits whatever is lost.

# %% predict
predict("9.7",
        "n2 has acknowledged all 9 of the leader's entries. Then a "
        "rejection that n2 sent earlier in this term arrives, with "
        "conflict_index 4. What should next_index be?",
        key="delayed_rejection",
        options=["4", "9", "10"])

# %% run
reveal("delayed_rejection", *recorded_result("delayed_rejection"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Within one term, a follower never loses entries that match the leader's log, so `match_index` only increases, and nothing up to it needs to be sent again.
#
# </details>
#
# ### Exercise 9.7: update next_index and match_index

# %% claim
assert recorded_result("delayed_rejection")[0] == "10"

# %% exercise=9.7
@exercise("9.7", into=LogRaft)                  # about 8 lines
def note_reply(self, source: NodeId, reply: AppendEntriesReply) -> None:
    """Record the progress of the follower `source` (section 5.3).

    Replies may be delayed, duplicated or reordered.

    - Ignore the reply if it is from an older term, or if this node is not the
      leader.
    - On success, raise `self.match_index[source]` to `reply.match_index`.
      Never decrease it. Set `self.next_index[source]` to the index after
      `match_index`.
    - On rejection, lower `next_index` to `reply.conflict_index`. Never
      increase it, always keep it above `match_index`, and leave `match_index`
      unchanged.
    - Do not send anything. The caller sends the next request.

    For optional variations, see "Also accepted" below this cell.
    """
    # STUB: ignore stale replies first
    # BEGIN SOLUTION
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return  # a reply to an earlier leadership
    if reply.success:
        self.match_index[source] = max(self.match_index[source],
                                       reply.match_index)
        wanted = self.next_index[source]
    else:
        wanted = min(self.next_index[source], reply.conflict_index)
    self.next_index[source] = max(wanted, self.match_index[source] + 1)
    # END SOLUTION

# %% [markdown]
# <details><summary>Also accepted in exercise 9.7</summary>
#
# - On success, you may leave `next_index` alone if it is already higher than the index after `match_index`.
# - On rejection, if this log has entries of `reply.conflict_term`, you may use the index after the last of them instead
#   of `reply.conflict_index`.
# - You may ignore a rejection whose `conflict_index` is at most `match_index`.
#
# </details>

# %% check=9.7
check("9.7")

# %% hints=9.7
# - Start with a guard for the first requirement. Two cases remain.
# - "Never decrease" is a `max`, and "never increase" is a `min`. Given `match_index`, what is the lowest useful `next_index`?
# - On rejection, use `max(min(self.next_index[source], reply.conflict_index), self.match_index[source] + 1)`. On success, use one `max` for each index.

# %% [markdown]
# ## 6. Committing entries
# When is an entry committed?
# Recall the **election restriction** from exercise 9.1: a node votes only for a candidate whose log is at least as **up-to-date** as its own.
# The log with the later last term is more up-to-date, and if the last terms are equal, the longer one is.
#
# It is tempting to conclude that an entry is safe once a majority stores it, since every future leader needs a vote from at least one of those nodes.
# A famous scenario, called **Figure 8** after its place in the Raft paper, puts this argument to the test.
# Here is a version with three nodes, in which each strip is one node's log.
# In (a) and (b), the leader is partitioned before it can replicate its new entry.
# In (c), n1 leads again, and a majority now stores `a`.

# %% chart
from diagrams import figure_8_start

figure_8_start()

# %% claim
assert [output.count(entry) for entry in ("t1 a", "t2 b")] == [4, 2] and "[t" not in output  # nothing is committed

# %% predict
predict("9.8", "n1 is partitioned again, and n3 starts an election for "
               "term 4. Does n2 vote for it?", key="figure_8_vote",
        options={"missing_entry": "no: n3 lacks entry a",
                 "grant": "yes",
                 "already_voted": "no: n2 has voted for n1"})

# %% run
reveal("figure_8_vote", *recorded_result("figure_8_vote"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# n3's last entry has term 2 and n2's has term 1, so n3's log is more up-to-date.
# n3 wins and overwrites `a`, even though a majority stored it.
#
# </details>

# %% [markdown]
# The scenario can continue in two ways.
# In (e), n1 appends a new command `c` and replicates it before the partition.

# %% chart
from diagrams import figure_8_endings

figure_8_endings()

# %% claim
overwritten, kept = output.split("(e)")
assert overwritten.count("t2 b") == 3 and "t1 a" not in overwritten
assert "[t1 a]" in kept and "[t3 c]" in kept

# %% [markdown]
# Raft's **commit rule** tells these two cases apart: a leader counts replicas only for entries of **its current term**.
# Once a majority stores such an entry, no candidate without it can win.
# By Log Matching, all earlier entries are then committed as well.
#
# ### Exercise 9.8: the commit rule

# %% claim
assert recorded_result("figure_8_vote")[0] == "grant"

# %% exercise=9.8
@exercise("9.8", into=LogRaft)                  # about 4 lines
def committable(self) -> int:
    """Return the highest index that this leader may commit (section 5.4.2).

    - The entry at that index must be stored on a majority of all nodes,
      counting the leader, and it must be from the current term.
    - If no index above `self.commit_index` qualifies, return
      `self.commit_index` or any lower index.
    - Do not change any state.

    Use `self.match_index`, which has one value per peer, `self.last_log_index`
    and `self.term_at`.
    """
    # STUB: handle any cluster size
    # BEGIN SOLUTION
    matches = sorted([self.last_log_index, *self.match_index.values()])
    index = matches[(len(matches) - 1) // 2]  # a majority stores this entry
    is_current = self.term_at(index) == self.current_term
    return index if is_current else self.commit_index
    # END SOLUTION

# %% check=9.8
check("9.8")

# %% hints=9.8
# - Suppose that five nodes store entries up to 7, 7, 5, 3 and 0. What is the highest index that three of them store?
# - Sort these n numbers in ascending order. A majority stores the index at position `(n - 1) // 2`. Try it with four nodes, too.
# - Start with `matches = sorted([self.last_log_index, *self.match_index.values()])`, pick the index at that position, and test `self.term_at(index) == self.current_term`.

# %% [markdown]
# ## 7. Applying entries
# A follower learns the commit index from `leader_commit`.
# Suppose that a follower still holds entries 4 and 5 from an earlier leader, and that it accepts a heartbeat with `prev_log_index` 3 and `leader_commit` 5.

# %% predict
predict("9.9", "Which entries may this follower apply?",
        key="follower_applies",
        options={"3": "up to index 3", "5": "up to index 5", "0": "none"})

# %% run
reveal("follower_applies", *recorded_result("follower_applies"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# `leader_commit` refers to the leader's log, and the heartbeat proves a match only up to index 3.
# The follower's entries 4 and 5 may differ from the committed ones.
#
# </details>
#
# ### Exercise 9.9: advance the commit index and apply entries

# %% claim
assert recorded_result("follower_applies")[0] == "3"

# %% exercise=9.9
@exercise("9.9", into=LogRaft)                  # about 4 lines
def learn_commit(self, leader_commit: int, verified: int) -> None:
    """Advance the commit index and apply the committed entries (section 5.3).

    The leader has committed its entries up to `leader_commit`. This node's log
    is known to match the leader's only up to `verified`.

    - Raise `self.commit_index` to the smaller of the two. Never decrease it.
    - Apply every committed entry exactly once, in index order.
    - Keep `self.last_applied` at the index of the last applied entry.

    `self.apply(index)` applies one entry and replies to its client, if one is
    waiting.
    """
    # STUB: update commit_index, then apply
    # BEGIN SOLUTION
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    while self.last_applied < self.commit_index:
        self.last_applied += 1
        self.apply(self.last_applied)
    # END SOLUTION

# %% check=9.9
check("9.9")

# %% hints=9.9
# - You need one `min`, one `max` and one loop.
# - Loop while `last_applied` is less than `commit_index`. Do you increment first, or apply first?
# - Set `self.commit_index = max(self.commit_index, min(leader_commit, verified))`. In the loop, do `self.last_applied += 1` and then `self.apply(self.last_applied)`.

# %% [markdown]
# ### The same workload, with Raft
# Your nodes now serve the six clients of section 1, and the network also loses 10% of all messages.
# Committed entries have a dark border.

# %% run
run = simulate(LogRaft, nodes=3, client=ShopClient, workload=clients, seed=6,
               delay_ms=(1, 40), loss=0.1)
states = {id: run.observe(id) for id in ("n1", "n2", "n3")}
log_table(states, title="The logs after Raft replication")

# %% [markdown]
# All three nodes have the commands in the same order.
# A command can still appear twice in the log: if a reply is lost, the client retries, and the leader treats the retry as a new command.
# Lab 10 adds deduplication.

# %% claim solved
assert len({state["log"] for state in states.values()}) == 1
assert len({entry.command for entry in states["n1"]["log"]}) == 6

# %% [markdown]
# ## 8. The five safety properties
# Your implementation should now satisfy all five of Raft's safety properties.
#
# | property | statement | enforced by |
# |---|---|---|
# | **Election Safety** | At most one leader is elected in a term. | one vote per term |
# | **Leader Append-Only** | A leader never overwrites or deletes its own entries. | only followers truncate their logs |
# | **Log Matching** | Two logs with the same term at an index are identical up to that index. | the consistency check |
# | **Leader Completeness** | A committed entry is in the log of the leader of every later term. | the election restriction and the commit rule |
# | **State Machine Safety** | No two nodes apply different entries at the same index. | applying only committed entries |
#
# State Machine Safety is the property that state-machine replication needs, and the other four are steps in its proof.
#
# Check 9.R tests all five as invariants, mostly by observing the messages that your nodes send.
# It runs scenarios modelled on the tests of MIT's 6.5840 Raft lab, followed by random schedules.
# The *priority-based* ones give each link and timer a random priority, so that some messages are delayed for a long time.

# %% check=9.R
check("9.R")

# %% [markdown]
# ## 9. Break it: Figure 8
# The class below drops the condition on the term from the commit rule.
# It calls your `committable` on a copy of the log in which every entry appears to be from the current term.

# %% run
class CommitsAnyTerm(LogRaft):
    """Commits any entry that a majority stores, whatever its term."""

    def committable(self):
        real_log = self.log
        self.log = tuple(LogEntry(self.current_term, entry.command)
                         for entry in real_log)
        index = LogRaft.committable(self)
        self.log = real_log
        return index

# %% [markdown]
# Random testing rarely finds this bug, because it needs four elections at just the right moments.
# `find_loss` runs a guided search instead.
# It steers the cluster through the steps of section 6, checks the invariants in every state that it visits, and shrinks any counterexample that it finds.

# %% predict
predict("9.8", "How many steps (message deliveries, timeouts and client "
               "requests) does the counterexample have?", key="figure_8_steps",
        options={"10": "about 10", "30": "about 30", "100": "about 100"})

# %% run
from diagram_notes import VOTES, appends, decisive

run = find_loss(CommitsAnyTerm, figure_8)
print(run.violation.what)
display(spacetime(run,
                  title="Figure 8: an entry on a majority is overwritten",
                  notes=appends, show=decisive(run), labels=VOTES))

# %% claim solved
assert all(f"wins term {term}" in output for term in (1, 2, 3, 4))
assert output.index("commits tea") < output.index("commits jam")

# %% chart
steps = len(run.trace.of_kind("deliver", "timer", "invoke"))
reveal("figure_8_steps", "10" if steps < 18 else "30" if steps < 55 else "100",
       f"It has {steps} steps.")

# %% [markdown]
# The diagram shows only granted votes, entries and their acknowledgements; "Explore this run" has every step.
# Here `tea` and `jam` play the parts of `a` and `b`.
# In term 3, n1 replicates `tea` to n2, commits it and acknowledges it to the client.
# Then n3 wins term 4 with n2's vote and commits `jam` at the same index.
# This violates Leader Completeness, and then State Machine Safety.
#
# Now run the same search on your own class.

# %% claim solved
assert run.violation.rule == "there is one command at index" and 18 <= steps < 55
assert sorted((e.data[0][1], e.node) for e in elections(run.trace)) == [(1, "n1"), (2, "n3"), (3, "n1"), (4, "n3")]
assert [(e.node, e.peer, e.data.index) for e in sent(run.trace, SubmitReply)] == [("n1", "c1", 1), ("n3", "c2", 1)]

# %% run
found = find_loss(LogRaft, figure_8)
print(found.violation.what if found else "The search found no violation.")

# %% [markdown]
# With the correct commit rule, n1 never commits `tea`, so overwriting it does no harm.
# Keep in mind that this search follows a single scenario with three nodes, two commands and four terms.
# It is a good regression test for Figure 8, but it is not a proof.
#
# ### Why Leader Completeness holds
# Suppose that the leader of term T commits an entry e from its own term, and that a candidate wins a later term.
# A majority stored e and a majority voted, so some voter had e, and the candidate's log is at least as up-to-date as that voter's.
# If their last terms are equal, the candidate's log includes all of the voter's.
# Otherwise, its last entry comes from a leader after T. By induction on terms, that leader had e, and by Log Matching so does the candidate.
# [The notes on commitment](../notes/09_raft.md#Commitment) give every step of this proof.
#
# State Machine Safety follows.
# A node applies only committed entries, and every later leader has the same entries at those indexes, so no other entry can ever be committed there.

# %% claim solved
assert found is None

# %% [markdown]
# ## 10. On real processes
# Five processes run your `LogRaft` and serve two clients: c1 orders tea, and c2 orders jam.
# In this tour, you partition the leader and the client c1 from everybody else, test the election restriction, and then heal the network.

# %% predict
predict("9.R", "During the partition, the client c1 can reach only the old "
               "leader. What happens to its commands?",
        key="minority_client",
        options={"delayed": "all succeed after a delay",
                 "failed": "some never succeed",
                 "diverged": "some are acknowledged and then lost"})

# %% cluster recorded=replication_tour
from tours import replication
tour = await replication.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# In the terms of lab 07, Raft is CP: during a partition, the minority side is unavailable.
# This class keeps its log in memory, so a node that you kill restarts with an empty one. Part c fixes that.

# %% [markdown]
# ## 11. Measure: batching
# How many messages does a command cost?
# While a follower's reply is outstanding, new entries accumulate at the leader, and the next AppendEntries carries all of them.
# We count the AppendEntries messages that carry entries, in a cluster of five nodes with more and more concurrent clients.
# The count starts once a leader is serving them, and every client stays busy until it ends.

# %% chart
from measurements import messages_per_command

records = [messages_per_command(clients, seed)
           for clients in (1, 2, 4, 8, 16, 32) for seed in range(3)]
sweep(records, "clients", "messages per command",
      title="The effect of batching")

# %% chart
import pandas as pd

cost = pd.DataFrame(records).groupby("clients").median()
cost.round(1)

# %% [markdown]
# With one client, each command needs one message to each of the four followers, plus a duplicate when a heartbeat repeats an entry that is in flight.
# With 32 clients, a command costs about half a message.
# This **batching** needs no tuning, because the batches grow with the load.

# %% claim solved
per_command = cost["messages per command"]
assert 4 < per_command[1] < 5.5 and 0.4 < per_command[32] < 0.65
assert per_command.loc[2:].is_monotonic_decreasing

# %% [markdown]
# ## 12. Summary
# The leader assigns each command an index, and the consistency check makes every follower's log converge on the leader's.
# A follower deletes entries only when they conflict with the leader's.
# An entry is committed when it, or a later entry, is from the leader's current term and is stored on a majority.
# The election restriction then ensures that every later leader has it.
#
# | concept | meaning |
# |---|---|
# | consistency check | A follower accepts entries only if it has the entry that precedes them. |
# | `next_index` | The leader's guess at the next entry that a follower needs. |
# | `match_index` | The highest index known to be replicated on a follower. |
# | election restriction | A node votes only for a candidate whose log is at least as up-to-date as its own. |
# | committed | The entry will be in the log of every future leader. |
# | applied | The entry's command has been executed by the state machine. |

# %% [markdown]
# ### Questions
# 1. In the Figure 8 scenario, suppose that n1 had also replicated an entry of term 3 to n2. Could n3 still win term 4?
# 2. Why can `match_index` never decrease within a term, although a follower may lose entries in a later term?
# 3. A follower accepts a heartbeat whose `prev_log_index` is lower than its own last index. Why must it not truncate its log there?
# 4. A wrong `next_index` cannot violate safety. Why not? Why is a wrong `match_index` dangerous?
# 5. A new leader has 100 uncommitted entries from earlier terms. They are on every node, but no client submits anything. When can the leader apply them?
#
# <details><summary>Answers</summary>
#
# 1. No. The last entries of n1 and n2 would have term 3, and n3's has term 2, so both would deny their votes.
# 2. Within a term, a follower deletes only entries that conflict with this leader's log, and by Leader Append-Only that log only grows.
# 3. The heartbeat may have been delayed. The later entries may have come from the same leader, and may already be committed.
# 4. `next_index` only determines what the leader sends, and the follower verifies that with the consistency check. The commit rule trusts `match_index` without any further check.
# 5. Not until a client submits a command, because the commit rule needs an entry from the current term. That is why a real leader appends a **no-op entry** as soon as it is elected. Linearizable reads rely on this entry too (lab 10, part b).
#
# </details>
#
# ### In production
# - etcd and TiKV **pipeline** AppendEntries: the leader advances `next_index` without waiting for a reply, and falls back to one request at a time after a rejection.
# - Kafka's KRaft keeps the cluster's metadata in a variant of Raft in which followers pull entries from the leader.
#
# ### Going further
# - 15 min: make a new leader append a no-op entry. Which checks fail because they count messages or expect particular indexes?
# - 1 h: pipeline AppendEntries. What must happen to `next_index` when a message is lost?
# - An evening: let followers fetch entries from each other when the leader's bandwidth is limited. Keep all checks passing.
#
# ### Reading
# - The Raft paper, sections 5.3 and 5.4, for log replication and the safety argument.
# - Ongaro's dissertation (2014), section 3.6, for a longer discussion, and appendix B for the TLA+ specification and proof.
# - Howard and Mortier, *Paxos vs Raft* (2020), for how Paxos treats entries from earlier terms.
#
# #### Reading guide
# Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm* (2014, extended version).
# Read section 5, with Figures 2 and 3 at hand (about 60 minutes).
# Skip sections 3, 4 and 9, and leave sections 6 to 8 for the later parts and lab 10.
#
# 1. Suppose that the leader in Figure 7 crashes for good before it sends any entries. For each of the followers (a) to (f), list the nodes whose logs allow them to vote for it under exercise 9.1. Which followers could become leader? Could the entries of term 7 survive, and could they be lost?
# 2. Now let the leader in Figure 7 repair follower (f), starting with a `next_index` of 11. How many AppendEntries requests are rejected if it decrements the index by one, and how many with the optimization that you used in exercise 9.7? Which entries does (f) delete? Why do the authors doubt that the optimization is needed?
# 3. In the safety argument of section 5.4.3, which step uses exercise 9.1? Suppose that S1 in Figure 8(c), the leader of term 4, treated index 2 as committed, as the class in "Break it" would. With S3 as the voter and S5 as the later leader, which step of the argument fails, and why?
#
# So far, the log exists only in memory. In part c, you make it survive crashes.
