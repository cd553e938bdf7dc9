# %% part=chord_stabilization

# %% [markdown]
# # Lab 14b: Stabilization, and making Chord correct
# > A newcomer joins the book-lending circle, says hello to a neighbour, and moves away. Why do people keep knocking on that door forever?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the identifier ring and `between` from part a (but not its exercises) |
# | You will be able to | maintain a ring under joins and failures; state its safety and liveness properties; read a model checker's counterexample; explain which assumptions the corrected protocol needs |
# | Read first | Stoica et al. 2001, *Chord*, section 5.1 with figure 7, and section 5.2 |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime, start_cluster
from labkit import hand_in
from given import *
from given_b_stabilization import *

# %% [markdown]
# ## 1. Chord as published
# People join and leave the circle without telling everyone, so each member regularly checks on the next one.
# In Chord, this periodic repair is called **stabilization**.
#
# A new node contacts any member, its **bootstrap node**, and finds its place on the ring from there.
# After that, the protocol has three rules:
#
# - **Join:** the new node sets its successor.
# - **Stabilize:** every node periodically asks its successor for that node's predecessor. If that is a node in between, it becomes the new successor.
# - **Notify:** the node then tells its successor about itself, so that the successor can update its predecessor.
#
# In the normal case below, n30 joins between n20 and n50, and then n30 and n20 each send n50 a "stabilize" request.

# %% run
import demos
from diagram_notes import JOIN_LABELS, join_notes

spacetime(demos.published_join(), notes=join_notes, labels=JOIN_LABELS,
          title="n30 joins, then n30 and n20 stabilize")

# %% claim
assert "successor = n50" in output
assert "predecessor = n30" in output
assert "successor = n30" in output

# %% [markdown]
# Here are the messages, and the rules of figure 7 in the 2001 paper, extended with the successor lists that its section 5.2 describes in prose.
# Each successor list has at most `self.r` entries.
# When a successor does not reply, the node moves on to the next entry.

# %% run
show_source(Request, Reply, Notify, PublishedJoin.on_join_reply,
            PublishedStabilize.on_stabilize_reply, PublishedNotify.on_notify)

# %% [markdown]
# What does it mean for this protocol to be correct?
#
# - **Safety:** follow each member's first live successor. These pointers form exactly one ring, the ring is in identifier order, and every other member leads into it. This is an **invariant**: it must hold after every step.
# - **Liveness:** if joins and failures stop, stabilization produces the **ideal ring**, in which every predecessor and every successor list is correct.
#
# We test both by **model checking**: a breadth-first search through every order of joins, failures and stabilizations.
# The model has six nodes and r = 2, and starts from the ideal ring of n10, n20 and n50, which never fail.
# It makes generous assumptions:
#
# - Each step, such as one node's stabilization with all its messages, is atomic.
# - No message is lost, and only requests to failed nodes time out.
# - A node fails only if every other member still has a live node in its successor list.

# %% predict
predict("14.R", "How many steps does it take to break the published protocol?",
        key="published_steps",
        options={"few": "fewer than 5", "some": "5 to 10",
                 "many": "more than 10"})

# %% run
published = demos.model_check(PublishedNode)
steps = len(published.steps)
display(demos.draw(published))
reveal("published_steps",
       "few" if steps < 5 else "some" if steps <= 10 else "many",
       f"The shortest counterexample has {steps} steps.")

# %% [markdown]
# This **counterexample** has three steps: n30 joins, notifies n50, and fails.
# The last panel shows the result in red: n20 has adopted the failed n30 as its first successor, and n50 still has it as its predecessor.
# The ring is never repaired, and n20's list permanently wastes one of its two entries.
#
# The paper proves that stabilization handles concurrent joins, but that proof does not cover failures.
# The authors' 2003 version removes this particular counterexample, but has others.
# In 2012, Pamela Zave used the Alloy model analyzer to show that no published version is correct, and she later proved a corrected version.
#
# You will now repair the protocol yourself, one counterexample at a time.
# Each exercise contains a published handler as a comment: uncomment it, find the line that the counterexample exploits, and change it.
# The exercise's check tests that handler alone, including cases that the model leaves out, such as very small rings.
# The search after it runs your repairs so far, together with the remaining published handlers.

# %% claim
assert published.violated == "liveness"
assert published.steps == ["n30 joins after n20", "n30 stabilizes", "n30 fails"]
last = published.frames[-1][1]
assert last["n50"].predecessor == "n30"
assert last["n20"].successors == ("n30", "n50")

# %% [markdown]
# ## 2. Joining
# We start with safety, because stabilization cannot repair a ring that has fallen apart.
# This search ignores liveness, so it continues past the first counterexample.

# %% run
unsafe = demos.model_check(PublishedNode, liveness=False)
demos.draw(unsafe)

# %% claim
assert unsafe.violated == "safety"
assert unsafe.steps[-2:] == ["n40 fails", "n30 joins after n20"]
assert "n30 has no live successor" in unsafe.reason

# %% [markdown]
# Read a counterexample backwards: find the bad pointer in the last panel, and then the step that set it.
# Why does n20 survive the failure of n40, while n30 does not?
#
# The given code sends `Request("join")` along the ring until it finds the new node's predecessor, and then calls your handler.
# A node answers requests only while `self.is_member` is true.
# To the others, a node that has restarted but not yet joined therefore still looks failed.
#
# ### Exercise 14.3: repair the join

# %% exercise=14.3
@exercise("14.3", into=ChordNode)               # about 3 lines
def on_join_reply(self, source: str, reply: Reply) -> None:
    """Become a member, using the reply of this node's predecessor, `source`.

    - Whichever other nodes have failed, or fail next, this node has the same
      first live successor as `source` (or none, if `source` has none).
    - Its predecessor may be unknown (None), but is never wrong.

    This node lies between `source` and `reply.successors[0]`, and is not in
    `reply.successors`. Its state is `self.is_member`, `self.predecessor` and
    `self.successors`, a tuple of distinct nodes with the nearest first.
    """
    # As published:
    # self.predecessor = None
    # self.successors = reply.successors[:1]
    # self.is_member = True
    # STUB: repair the published join
    # BEGIN SOLUTION
    self.predecessor = source
    self.successors = reply.successors
    self.is_member = True
    # END SOLUTION

# %% check=14.3
check("14.3")

# %% hints=14.3
# - In the last panel, what does n20 know that n30 does not? Was it in the reply?
# - The first successor may have failed before anyone has noticed, so a new member needs its fallbacks from the start.
# - Take over the whole successor list of the reply, and add nothing to it. Make the sender the predecessor, or leave that to its next `Notify`. Then mark the node as a member.

# %% [markdown]
# ## 3. Stabilize and rectify
# Did your repair work?
# The next cell puts your join into the published protocol, and searches first for a safety violation and then for any violation.

# %% run
with demos.your_code():
    repaired = demos.published_with("on_join_reply")
    print("Safety:", demos.model_check(repaired, liveness=False))
    found = demos.model_check(repaired)
    display(demos.draw(found))

# %% claim solved
assert "Safety: no violation in all" in output
assert (found.steps, found.reason) == (published.steps, published.reason)

# %% [markdown]
# With a correct join, the invariant holds, but the counterexample of section 1 remains.
# Trace one round of n20 from the last panel.
# Its request to n30 times out, so it moves on to n50: why is n30 back in its list when the round ends?
#
# A *round* starts every `STABILIZE_MS` (500 ms), when the given code sends the first successor a "stabilize" request.
# If the reply names a predecessor that lies strictly between the two nodes, we call that node a **candidate**.
#
# Your handlers can send requests too.
# `self.send_request(peer, purpose)` sends a `Request`, unless the same one is already in flight.
# If no reply arrives within 200 ms, the given code calls `on_timeout(peer, purpose)`.
#
# | purpose | what the given code does with the reply |
# |---|---|
# | `"stabilize"`, `"check_candidate"` | It calls `on_stabilize_reply`, if the sender is the first successor or is closer than it. |
# | `"check_predecessor"` | It only cancels the timeout. |
#
# ### Exercise 14.4: repair stabilize

# %% claim
assert (STABILIZE_MS, TIMEOUT_MS) == (500, 200)

# %% exercise=14.4
@exercise("14.4", into=ChordNode)               # about 8 lines
def on_stabilize_reply(self, source: str, reply: Reply) -> None:
    """Handle a reply from `source`, the nearest node known to be alive.

    - Safety: a failed candidate never becomes the first successor.
    - The successor list is as long (up to `self.r`) and as recent as this
      reply allows, with nothing left over from older replies. In a small
      ring, it ends before it comes back to this node.
    - Progress: a live candidate becomes the first successor in this round.
    - Progress: if `source` does not have this node as its predecessor, it is
      notified in this round, whether a candidate is alive or not.
    - Cost: "stabilize" and "check_candidate" requests go only to a node that
      could be a closer successor.

    `reply.predecessor` may be None, and a node that has failed may rejoin.
    Leave `self.predecessor` unchanged. Use `self.send_request(peer, purpose)`
    and `self.send(peer, Notify())`; no other handler sends a `Notify`.
    """
    # As published:
    # successors = [source, *reply.successors]
    # x = reply.predecessor
    # if x is not None and between(self.id, x, source):
    #     successors.insert(0, x)
    # self.successors = tuple(successors[:self.r])
    # self.send(self.successors[0], Notify())
    # STUB: repair the published stabilize
    # BEGIN SOLUTION
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id):]
    self.successors = tuple(successors[:self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")
    # END SOLUTION

# %% check=14.4
check("14.4")

# %% hints=14.4
# - Which line trusts a node that has not replied? And who gets the `Notify` if that node has failed?
# - Only a reply shows that a candidate is alive. If you send it a request and it replies, this handler runs again with the candidate as `source`.
# - Build the list from the sender and its successors, and cut it twice: before this node, and at r entries. Notify the sender. If there is a candidate, send it a "check_candidate" request instead of adopting it.

# %% [markdown]
# Search again, now with two of your handlers.

# %% run
with demos.your_code():
    repaired = demos.published_with("on_join_reply", "on_stabilize_reply")
    found = demos.model_check(repaired)
    display(demos.draw(found))

# %% claim solved
assert found.steps == published.steps
assert "n50 has the predecessor n30 instead of n20" in found.reason

# %% [markdown]
# If your repair works, the same three steps now end differently: the successor lists recover, but the predecessor of n50 does not.
# n20 notifies n50 in every round, so why does nothing change?
# Before you make n50 believe every `Notify`, consider what it would do with the same message after step 2.
#
# Zave calls the repaired operation **rectify**.
#
# ### Exercise 14.5: repair notify

# %% exercise=14.5
@exercise("14.5", into=ChordNode)               # about 6 lines
def on_notify(self, source: str) -> None:
    """Handle the claim of `source` to be this node's predecessor.

    - Safety: a live predecessor is given up only for a closer node.
    - Progress: a closer claim succeeds at once; any node is closer than None.
    - Progress: after a claim by another node, a failed predecessor is gone
      within one timeout.
    - Cost: a claim by the predecessor itself has no effect.

    Leave `self.successors` unchanged. You may rely on exercise 14.6: if the
    predecessor does not answer a "check_predecessor" request, `on_timeout`
    replaces it with None or with `self.claimant`. In that attribute, you may
    record a node whose claim is undecided. The given code resets it to None
    when the last such request ends.
    """
    # As published:
    # old = self.predecessor
    # if old is None or between(old, source, self.id):
    #     self.predecessor = source
    # STUB: repair the published notify
    # BEGIN SOLUTION
    old = self.predecessor
    if old is None or between(old, source, self.id):
        self.predecessor = source
    elif source != old:
        self.claimant = source
        self.send_request(old, "check_predecessor")
    # END SOLUTION

# %% check=14.5
check("14.5")

# %% hints=14.5
# - A node that is farther away than your predecessor claims its place. What are the two possible reasons?
# - Either the sender has not heard of your predecessor yet, or your predecessor has failed. Only a request to the predecessor can tell these apart.
# - Keep the published case. If the sender is neither closer nor the predecessor itself, keep the predecessor for now, and send it a "check_predecessor" request. Recording the sender as the claimant saves a round if that request times out.

# %% [markdown]
# ## 4. Failures
# Only the timeout handler is still the published one.

# %% run
with demos.your_code():
    repaired = demos.published_with("on_join_reply", "on_stabilize_reply",
                                    "on_notify")
    print(demos.model_check(repaired))

# %% claim solved
assert "n50 has the predecessor n30" in " ".join(output.split())

# %% [markdown]
# The violation remains, even with a correct `on_notify`: the published timeout handler knows nothing of the requests that you have added.
#
# Your version must also work outside the model's assumptions.
# A request to a live node can time out, and other messages can change the pointers while a request is in flight.
#
# ### Exercise 14.6: repair the timeout handler

# %% exercise=14.6
@exercise("14.6", into=ChordNode)               # about 7 lines
def on_timeout(self, peer: str, purpose: str) -> None:
    """Repair the pointers after a request to `peer` has timed out.

    - Safety: the successor list never becomes empty and gains no entries.
      Pointers to nodes other than `peer` stay as they are.
    - Progress: a first successor that does not answer "stabilize" is gone,
      if safety permits, and the same round continues with the next one.
    - Progress: a predecessor that does not answer "check_predecessor" is no
      longer the predecessor.

    `purpose` is "stabilize", "check_candidate" or "check_predecessor". The
    predecessor can be replaced only by None or by `self.claimant`.
    """
    # As published:
    # if purpose == "stabilize" and peer == self.successors[0]:
    #     self.successors = self.successors[1:]
    #     if self.successors:
    #         self.send_request(self.successors[0], "stabilize")
    # STUB: repair the published timeout handler
    # BEGIN SOLUTION
    if purpose == "stabilize":
        if peer == self.successors[0] and len(self.successors) > 1:
            self.successors = self.successors[1:]
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.predecessor = self.claimant
    # END SOLUTION

# %% check=14.6
check("14.6")

# %% hints=14.6
# - For each purpose, which pointer led to the request? Does it still point to `peer`?
# - A candidate was never adopted, so there is nothing to undo. In the other two cases, compare `peer` with the current pointer before you change it.
# - Drop a silent first successor only if the list has another entry, and send that one a "stabilize" request. When a check of the predecessor times out, and `peer` still is the predecessor, replace it with the claimant.

# %% [markdown]
# ## 5. Model checking your ring
# All four handlers are now yours.
# The next check repeats the search of section 1 on them, and again with r = 3.
# In every reachable state, it tests the invariant, and then runs up to 12 rounds of stabilization to test liveness.
# If it finds a violation, it lists the steps, and a command that draws them.
# It also simulates crashes and rejoins with message delays, so that the steps overlap in time.

# %% check=14.R
check("14.R")

# %% [markdown]
# Once this passes, you have in essence Zave's corrected protocol (`given_b_stabilization.py` lists two small differences).
# A node adopts a successor only together with a whole list, and never on hearsay.
# Here is the round in which n20 finds n30, as the reference solution runs it. (n20 also notifies n50, which is not drawn.)

# %% run
from diagram_notes import candidate_notes

spacetime(demos.candidate_check(), notes=candidate_notes,
          title="n20 contacts n30 before adopting it")

# %% claim
assert "hears of n30" in output
assert "adopts n30" in output

# %% [markdown]
# A later repair can make an earlier one unnecessary.
# n20 kept adopting n30 because n50 kept reporting it, and your n50 can now get rid of a failed predecessor.
# `PublishedStabilize` is your node with only the stabilize rule changed back.

# %% predict
predict("14.R", "What does the model checker find in PublishedStabilize?",
        key="stabilize_reverted",
        options={"none": "no violation", "safety": "a safety violation",
                 "liveness": "a liveness violation"})

# %% run
with demos.your_code():
    reverted = demos.model_check(PublishedStabilize)
    print(reverted)
    display(reveal("stabilize_reverted", reverted.violated or "none"))

# %% [markdown]
# Both repairs are needed.
# With the published rule, n20 sends its `Notify` to the failed n30, so n50 never has a reason to check its predecessor.
# The ring stays connected, so a test of the invariant alone would miss this bug.

# %% claim solved
assert (reverted.violated, reverted.steps) == ("liveness", published.steps)
assert not demos.model_check(PublishedStabilize, liveness=False).violated

# %% [markdown]
# ## 6. Break it on real processes
# The counterexample needs no unlucky timing, so it is easy to reproduce.
# Six processes run your node with the published stabilize rule, with r = 4.
# We kill two of them with SIGKILL, and wait for six rounds.

# %% cluster recorded=published_ring
six = ["n10", "n20", "n30", "n40", "n50", "n60"]
cluster = start_cluster(PublishedStabilize, six, recorded="published_ring")
for node in ("n30", "n40"):
    cluster.crash(node)
await cluster.run(cluster.now_ms + 6 * STABILIZE_MS)
ring = demos.draw_ring(cluster, "With the published stabilize rule")
cluster.close()
ring

# %% [markdown]
# n50 still has n40 as its predecessor, and the failed node keeps returning to the successor lists.
#
# Now we repeat the experiment with your own stabilize rule.
# When the ring is ideal again, n30 restarts and joins through a bootstrap node.

# %% claim solved
# On a busy machine, a false timeout can change the real run, so test the same scenario in virtual time.
twin = simulate(PublishedStabilize, six, until_ms=30_000,
                script=lambda run: run.at(100, run.crash, "n30").at(100, run.crash, "n40"))
members = demos.members_of(twin)
assert members["n50"].predecessor == "n40"
assert "n40" in members["n20"].successors
assert twin.observe("n10")["r"] == 4

# %% cluster recorded=corrected_ring
six = ["n10", "n20", "n30", "n40", "n50", "n60"]
cluster = start_cluster(ChordNode, six, recorded="corrected_ring")
for node in ("n30", "n40"):
    cluster.crash(node)
await cluster.until(lambda: demos.is_ideal(cluster, 4))
cluster.restart("n30")
await cluster.until(lambda: demos.is_ideal(cluster, 5))
ring = demos.draw_ring(cluster, "With your stabilize rule")
cluster.close()
ring

# %% [markdown]
# The ring is ideal: n30 is back in its place, and no pointer to n40 is left.

# %% claim solved
assert ring.frames[0][0] == "ideal ring"
assert "n40" not in ring.frames[0][1]
assert len(ring.frames[0][1]) == 5

# %% [markdown]
# ## 7. When any node may fail
# So far, three nodes of the model never failed.
# The last search drops that assumption: it has four nodes, starts from a ring of three, and lets any node fail and rejoin.
# As before, a node fails only if every other member keeps a live successor.

# %% predict
predict("14.R", "What does the search find if any node may fail?",
        key="without_base",
        options={"holds": "no violation", "cut off": "a node is cut off",
                 "split": "two separate rings",
                 "out of order": "one ring, in the wrong order"})

# %% run
with demos.your_code():
    four = ("n10", "n20", "n30", "n40")
    small = demos.model_check(ChordNode, nodes=four, initial=four[:3], base=(),
                              liveness=False)
    display(demos.draw(small))
    if small.violated:
        print(demos.first_wrapped_list(small))
    kinds = [kind for kind in ("cut off", "split", "out of order")
             if kind in small.reason]
    display(reveal("without_base", kinds[0] if kinds else "holds",
                   f"The search visited {small.states:,} states."))

# %% [markdown]
# The result depends on your code, and some designs survive this small model, which proves nothing about larger ones.
# The reference solution fails, and three steps of its counterexample are decisive:
#
# - In step 6, only n10 and n30 are on the ring itself, and n30 has not adopted n40. n40 builds the list [30 10], which goes all the way around the ring and skips n40 itself.
# - In step 12, n20 joins and inherits that list, whose second entry skips the live n40.
# - In step 14, n30 fails, and n20 falls back on that entry. Going clockwise from each member to its successor now takes two full turns.
#
# Zave's 2015 proof therefore assumes a **stable base**: r + 1 members that never leave.
# She shows that no successor list ever skips a base member, so a list of r entries is too short to reach around the ring.
# The anomalies need a ring of about r members, so a large network can do without a designated base.
# A new network, however, must not start from a single node.

# %% claim solved
assert small.violated == "safety"
assert "out of order" in small.reason
assert "After step 6, the list of n40 (n30, n10)" in output
assert small.frames[6][1]["n30"].successors[0] == "n10"
assert small.frames[12][1]["n20"].successors == ("n30", "n10")
assert small.steps[11:] == ["n20 joins after n40", "n40 stabilizes", "n30 fails"]

# %% [markdown]
# ## 8. Summary
# The published protocol looks obviously right, yet it breaks after three steps.
# The corrected one copies whole successor lists, contacts a candidate before adopting it, and checks its predecessor when another node claims that place.
#
# | term | meaning |
# |---|---|
# | stabilization | The periodic exchange with the successor that repairs a node's pointers. |
# | rectify | Handling a `Notify`: adopt a closer predecessor, or check the current one. |
# | ideal ring | The state in which every predecessor and successor list is correct. |
# | stable base | r + 1 members that never leave. |
#
# ### Questions
# 1. Why does a successor list end at the node itself, instead of just skipping that entry?
# 2. The model checker found no violation in your code. What has it not shown?
# 3. A partition splits the nodes into two groups for a minute, and each group forms its own ring. What happens when it heals?
# 4. Why does a stale predecessor matter, if lookups use only successors and fingers?
#
# <details><summary>Answers</summary>
#
# 1. The later entries have gone around the ring once. In a ring with at most r members, the nodes would copy a failed node's name from each other forever.
# 2. It has shown nothing about larger rings, lost messages, false suspicions or steps that overlap. The simulations sample some overlapping steps, and Zave's proof covers rings of any size, under her assumptions.
# 3. Nothing. Neither ring has a successor pointer into the other, so stabilization cannot merge them. That needs another mechanism, such as periodically looking up one's own identifier through a bootstrap node.
# 4. Stabilization turns predecessors into successors: a node learns about a new neighbour only from its successor's predecessor pointer. A failed predecessor that is never replaced hides every live node that joins just before it.
#
# </details>
#
# ### In production
# - A later paper by some of Chord's authors claimed seven invariants. Zave (2012) found that none of them holds for the 2001 protocol once nodes can fail.
# - Her counterexamples, like yours, need only a handful of nodes. The experience that most design errors already appear in small configurations is called the *small scope hypothesis*, and it is why model checking pays off in practice.
#
# ### Going further
# - 15 min: in section 7, use five nodes and start from n10, n30 and n50. Can the ring split in two? (The search takes a few seconds.)
# - 1 h: add a timer that refreshes one finger in each round, using your lookup from part a.
#
# ### Reading
# - Zave, *Using Lightweight Modeling to Understand Chord* (2012), for the counterexamples.
# - Zave, *How to Make Chord Correct* (2015), for the stable base.
# - Zave, *Reasoning about Identifier Spaces: How to Make Chord Correct* (2017), for the corrected operations and the invariant. [Her page on Chord](https://www.pamelazave.com/chord.html) lists an erratum for this paper.
#
# Chord needs a dedicated protocol to keep its ring exact.
# In part c, Kademlia does without a ring, and maintains its tables as a side effect of lookups.
