# %% part=next_view

# %% [markdown]
# # Lab 11b: PBFT view changes
# > The primary has gone quiet. It may be slow, dead or malicious, and so may its successor.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a; exercise 8.3, where a Paxos proposer chooses its value |
# | You will be able to | replace a faulty primary without losing a committed request; validate a new view without trusting its primary; explain why liveness needs partial synchrony |
# | Notes | The notes on the view change state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, exercise, hint, history_figure, predict, reveal
from labkit import replay, show_source, simulate, solution, spacetime
from labkit import start_cluster, use_answers
from labkit import hand_in
from given import *
from given_liars import *

use_answers("11.1", "11.2", "11.3", "11.4")

# %% [markdown]
# ## 1. Replacing the primary
# A faulty primary cannot violate safety, but it can stop all progress by ignoring requests.
# PBFT restores liveness with a **view change**, which makes the next replica in line the primary.

# %% run
from diagrams import view_change

view_change()

# %% claim
assert "n1 is silent in view 0, and n2 takes over in view 1" in output

# %% [markdown]
# 1. A client that gets no reply resends its request to all replicas. Each replica starts a timer when it receives a request that it has not executed.
# 2. When its timer expires, a replica stops participating in the current view and broadcasts a **view-change** message for the next one.
# 3. Once the next primary has view-change messages from a quorum, it broadcasts a **new-view** message.
# 4. The three phases of part a resume under the new primary.
#
# The hard part is safety.
# One replica may already have executed request x at sequence number 1, while the others have not.
# The new primary must then assign x the same sequence number again, and the new primary may itself be faulty.
#
# Like a Paxos proposer (lab 08), the new primary first asks a quorum what it has accepted.
# In PBFT, however, every report needs proof.
#
# - A replica that claims to have prepared a request includes a **prepared certificate**: the signatures of 2f matching prepares from backups. (The paper's certificate also contains the signed pre-prepare.)
# - The new primary forwards the signed view-change messages that it used, so every backup can repeat its computation.
#
# A view-change message also reports the sender's last **stable checkpoint**, the sequence number up to which old certificates have been discarded.
# It stays at 0 until part c.

# %% run
show_source(Certificate, Stable, ViewChange, NewView)

# %% [markdown]
# ### Exercise 11.5: start a view change
# The given code calls `leave` when the view-change timer expires.
# That timer is named `"patience"`, and its timeout is `self.patience_ms`, initially 200.

# %% exercise=11.5
@exercise("11.5", into=Replica)                 # about 8 lines
def leave(self) -> None:
    """Stop participating in the current view, and ask for the next one.

    - Advance `self.view` by one, and set `self.is_active` to False.
    - Send every peer one ViewChange with the new view, `self.stable`, and a
      tuple of all certificates in `self.prepared`, sorted by sequence number.
      Include those from earlier views and those of executed requests.
    - Sign it with `self.seal(view, stable, certificates)`.
    - Count your own ViewChange, by calling
      `self.on_view_change(self.id, change)`.
    - Keep your certificates, and any ViewChanges and votes that arrived early.
    - Double `self.patience_ms`, and then set the timer "patience" to the new
      value.
    """
    # STUB: new view, ViewChange, timer
    # BEGIN SOLUTION
    self.view += 1
    self.is_active = False
    certificates = tuple(self.prepared[number] for number in sorted(self.prepared))
    fields = self.view, self.stable, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)
    # END SOLUTION

# %% check=11.5
check("11.5")

# %% hints=11.5
# - What does the next primary need to learn from this replica, and how can it verify the report?
# - Collect the certificates with `tuple(self.prepared[number] for number in sorted(self.prepared))`. The signature covers the message's other three fields.
# - Use `fields = self.view, self.stable, certificates` and `change = ViewChange(*fields, self.seal(*fields))`. Broadcast it, and pass it to `self.on_view_change(self.id, change)`.

# %% [markdown]
# **Why double the timeout?**
# A backup cannot tell a faulty primary from a slow network.
# In a fully asynchronous system, no deterministic consensus protocol can guarantee progress (the FLP result), so PBFT assumes **partial synchrony**: message delays eventually stay below some bound, although no one knows the bound or when it starts to hold.
# A timeout that keeps doubling will eventually be long enough for a correct primary to finish the view change, provided that a quorum is in its view.
# Only liveness depends on this assumption.
# PBFT is safe under any delays.
#
# **Our timer is simpler than the paper's.**
# You restart it as soon as you send a view-change message.
# In the PBFT paper, a replica starts it only after it has received 2f+1 view-change messages for the new view.
# That rule stops a replica that times out alone from running ahead through ever higher views.
# Ours can run ahead, and it then takes no part until the others reach its view.
# Also, a replica that has executed every request has no timer, so it never joins a view change that needs its vote.
# Either case can **stop progress forever**, even on a reliable network, although neither affects safety.
# The `TidyReplica` of part c adds the paper's rules for both cases to your code.
#
# ### Exercise 11.6: choose the new view's pre-prepares
# The new primary cannot find out which requests were executed, but any executed request was prepared by a quorum, so the view-change messages contain its certificate, or a stable checkpoint that covers it.
# They may also contain requests that were prepared and then abandoned in an earlier view change.
# Several requests may thus claim one sequence number, and a faulty primary may have given one request several sequence numbers, each of which counts.
# You may assume that every earlier view change was safe.
#
# Besides the clients' requests, the primary can propose a **null request**, a no-op that the code calls `NOTHING`.
# Replicas prepare and execute it like any other request.
#
# **A case to think through.** The view-change messages for view 3 hold three valid certificates: x at sequence number 1 from view 0, y at 1 from view 2, and z at 3 from view 2. Which of these requests may have been executed? What does a replica need before it can execute z?

# %% exercise=11.6
@exercise("11.6", into=Replica)                 # about 10 lines
def orders_for(self, changes: tuple[ViewChange, ...]) -> dict[int, Request]:
    """Return the requests that a new view starts with, by sequence number.

    - Safety: a request that may have been executed keeps its sequence number.
      Assume that a prepared request was executed, unless another certificate
      rules that out.
    - Progress: a replica at the latest stable checkpoint can execute the whole
      result without waiting for any other sequence number.
    - Economy: the result has no sequence number that is covered by a stable
      checkpoint or is not needed, and no client request without evidence.
    - Verifiability: every replica gets the same result from these `changes`.

    Faulty replicas may mix forgeries with real evidence. Every valid item
    counts, whoever sent it. `self.is_proved(item)` returns whether one
    Certificate or Stable is valid. At least one Stable in `changes` is.
    """
    # STUB: what may have been executed?
    # BEGIN SOLUTION
    low = max(c.stable.number for c in changes if self.is_proved(c.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        is_newer = not known or certificate.view > known.view
        if certificate.number > low and is_newer and self.is_proved(certificate):
            best[certificate.number] = certificate
    numbers = range(low + 1, max(best, default=low) + 1)
    return {n: best[n].request if n in best else NOTHING for n in numbers}
    # END SOLUTION

# %% check=11.6
check("11.6")

# %% hints=11.6
# - Sequence number 1 has a certificate for x from view 0, and one for y from view 2. If x had been executed in view 0, could y have been prepared? And what happens to sequence number 3 if nothing is proposed at 2?
# - This is exercise 8.3 for many sequence numbers at once: for each, only the valid certificate with the highest view matters. Replicas execute in order, so a gap needs a null request.
# - Find the highest valid checkpoint in `changes`. For each sequence number above it, keep the valid certificate with the highest view. Return every number after the checkpoint up to the last one that has a certificate, with that certificate's request or else `NOTHING`. Do not use this replica's own state.

# %% [markdown]
# ### Why the highest view wins
# For each sequence number above the latest stable checkpoint, the new primary proposes the request of **the valid certificate with the highest view**. It fills the gaps with null requests.
#
# Suppose that a correct replica executed x at such a sequence number, in view v.
#
# 1. It had 2f+1 commits, so f+1 correct replicas prepared x in view v.
# 2. Every quorum of view-change messages for a later view includes one of these replicas. The highest certificate is therefore from view v or later.
# 3. In view v, only x can have been prepared there, so the next view to start proposes x. Then x is the only request that can be prepared there in that view too, and by induction in all later ones.
#
# The highest certificate thus always names x. [The notes on the view change](../notes/11_byzantine.md#The-view-change) give the full proof, with checkpoints, and a run in which two certificates compete.
# Step 3 requires that even a faulty primary follows the rule, so the backups have to check it.
#
# ### Exercise 11.7: validate a new view
# A backup enters the new view only if the new-view message passes your test.

# %% exercise=11.7
@exercise("11.7", into=Replica)                 # about 8 lines
def is_justified(self, new_view: NewView) -> bool:
    """Return whether `new_view` is valid, which requires all of the following.

    - Every ViewChange in it is for `new_view.view` and is signed by its
      sender. A single bad one invalidates the whole message.
    - The senders include at least `self.enough` distinct members of
      `self.replicas`.
    - `new_view.orders` holds exactly the requests that `self.orders_for`
      computes from these ViewChanges, as PrePrepares for the new view, in
      sequence-number order.

    `is_sealed(seal, sender, view, stable, prepared)` verifies the signature of
    a ViewChange, given its sender and its fields.
    """
    # STUB: verify, then recompute
    # BEGIN SOLUTION
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)
    # END SOLUTION

# %% check=11.7
check("11.7")

# %% hints=11.7
# - A faulty primary can include too few ViewChanges, include one twice, alter one, or send pre-prepares that do not follow from them.
# - Verify the view and signature of each (sender, change) pair, count the distinct replicas among the senders, and then compute the pre-prepares yourself.
# - Compute `requests = self.orders_for(tuple(change for _, change in new_view.changes))`, and compare `new_view.orders` with `tuple(PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests))`.

# %% claim solved
from diagrams import view_change
silent = simulate(Replica, 4, client=Asker, workload={"c1": [("write", None, "x")]}, delay_ms=(5, 5), until_ms=500,
                  script=lambda run: run.at(1, run.pause, "n1"))
sent = {(type(e.data).__name__, e.node, e.peer) for e in silent.trace.of_kind("send")}
assert {arrow for arrow in sent if arrow[0] in view_change().phases} == view_change().messages()

# %% [markdown]
# ## 2. A faulty new primary
# In the next run, the correct replicas (`Waiting`) start with request y already pending.
# They all prepare it, but some commits are lost and only `n1` executes it.
# The others time out.
# The new primary `n2` (`Usurper`) is faulty.
# It tries two new-view messages: one proposes nothing, and the other proposes x in place of y.

# %% predict
predict("11.7", "What does n3 do after receiving these two messages?",
        key="after_bad_new_view",
        options={"back": "it returns to view 0",
                 "active": "it starts working in view 1",
                 "waits": "it keeps waiting for view 1",
                 "next": "it asks for view 2 at once"})

# %% run
def lose_commits(run):
    run.at(7, run.cut, "n1", "n3").at(7, run.cut, "n1", "n4").at(50, run.heal)

nodes = {"n1": "Waiting", "n2": "Usurper", "n3": "Waiting", "n4": "Waiting"}
run = simulate(Usurper, nodes, client=Asker, workload={"c1": [], "c2": []},
               script=lose_commits, delay_ms=(5, 5), until_ms=300)

# %% chart
received = [event.data for event in run.trace.of_kind("deliver")
            if event.node == "n3" and isinstance(event.data, NewView)]
is_fooled = run.observe("n3")["is_active"]
outcomes = {0: "back", 1: "active" if is_fooled else "waits"}
reveal("after_bad_new_view", outcomes.get(run.observe("n3")["view"], "next"),
       f"n3 received {len(received)} NewViews and accepted {int(is_fooled)}.")

# %% [markdown]
# `n3` rejects both messages without consulting anyone.
# It treats a lying primary like a silent one, and moves on only when its timer expires.
# The primary has to include a quorum of signed view-change messages, and every such quorum contains a certificate for y.
#
# The next check explores many schedules of this kind, first with a faulty old primary and then with a faulty new one.
# It also tests that clients get their replies in a few runs with a faulty primary or a slow network.

# %% claim solved
assert [[r.text for r in run.observe(id)["book"]] for id in ("n1", "n3", "n4")] == [["y"], [], []]
assert all(dict(run.observe(id)["prepared"])[1].request.text == "y" for id in ("n1", "n3", "n4"))
assert [[order.request.text for order in one.orders] for one in received] == [[], ["x"]]
assert not is_fooled and not run.violation and "Outcome:    it keeps waiting" in output and PATIENCE_MS == 200
for new_view in received:
    assert "y" not in [order.request.text for order in new_view.orders]
    assert "y" in [one.request.text for _, change in new_view.changes for one in change.prepared]
last_sent = [event.data for event in run.trace.of_kind("send") if event.node == "n3"][-1]
assert isinstance(last_sent, ViewChange)

# %% check=11.V
check("11.V")

# %% [markdown]
# ## 3. On real processes
# In this tour, four processes run your `Replica`, and a fifth runs your `Asker`.
# The primary leaves one backup out of a request, and then you suspend it with SIGSTOP.

# %% cluster recorded=view_change_tour
from tours import failover
tour = await failover.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# Requests that you send after the view change are slow, because our simple client always tries `n1` first and has to resend.
# In the paper, replies carry the view number, so clients can find the new primary.

# %% [markdown]
# ## 4. Break it: ignore the certificates
# Certificates make view changes expensive.
# What if each view simply started from scratch?
# We try this on 60 schedules, with an equivocating first primary (`Talker`) and a slow network.

# %% run
class Forgetful(Replica):
    """A replica that carries nothing over into a new view."""

    def orders_for(self, changes):
        return {}

    def is_justified(self, new_view):
        return True

# %% predict
predict("11.V", "In how many of the 60 runs do correct replicas execute "
                "different requests as log entry 1?",
        key="forgetful_runs",
        options={"none": "none",
                 "few": "fewer than half",
                 "most": "half or more"})

# %% run
nodes = {"n1": "Talker", **dict.fromkeys(("n2", "n3", "n4"), "Forgetful")}
work = {"c2": [("write", None, "y")], "c1": [("write", None, "x")]}
runs = [simulate(Forgetful, nodes, client=Asker, workload=work, seed=seed,
                 delay_ms=(1, 260), until_ms=3_000) for seed in range(60)]
logs = [[run.observe(id)["book"] for id in ("n2", "n3", "n4")] for run in runs]
diverged = [run for run, books in zip(runs, logs)
            if len({book[0] for book in books if book}) > 1]
outcome = "most" if len(diverged) >= 30 else "few" if diverged else "none"
display(reveal("forgetful_runs", outcome,
               f"Correct replicas diverged in {len(diverged)} of 60 runs."))

# %% [markdown]
# The new primary reuses sequence number 1 for another request, and the logs diverge.
# Most runs do not expose this bug.
# It takes an unlucky schedule, in which one replica executes a request just as the others time out.

# %% claim solved
assert 0 < len(diverged) < 30 and "Outcome:    fewer than half" in output
assert all(max(run.observe(id)["view"] for id in ("n2", "n3", "n4")) > 0 for run in diverged)

# %% [markdown]
# ## 5. Summary
# A replica starts a view change when its timer expires, and doubles the timeout each time, until it is long enough for the network.
# Progress also needs a quorum in the same view, which this timer alone does not guarantee.
# Prepared certificates carry every request that may have been executed into the next view, with the same sequence number.
# Where certificates compete for a sequence number, the one with the highest view wins.
# Backups do not trust the new primary: they recompute its pre-prepares from the view-change messages.
#
# | term | meaning |
# |---|---|
# | view | A period with one primary. The replicas take turns in round-robin order. |
# | view change | A quorum abandons a view and reports its prepared requests to the next primary. |
# | prepared certificate | Signed prepares that prove that a request was prepared. |
# | null request | A no-op that fills a gap in the sequence numbers. |
# | partial synchrony | Message delays are eventually bounded, but the protocol does not know when or by how much. |

# %% [markdown]
# ### Questions
# 1. Why does a view-change message include certificates for requests that the sender has already executed?
# 2. A faulty new primary receives four view-change messages and deliberately leaves one out. Can it erase a committed request?
# 3. What could go wrong with a fixed timeout?
#
# <details><summary>Answers</summary>
#
# 1. Other replicas may not have executed those requests yet, and the sender may be the only correct replica in the quorum that has the certificate.
# 2. No. A committed request was prepared by at least f+1 correct replicas, so any 2f+1 view-change messages include its certificate, or a stable checkpoint that covers it. The primary can drop only requests that no correct replica has executed.
# 3. If a view change takes longer than the timeout, the replicas abandon every view before it can execute anything. The system stays safe but never makes progress.
#
# </details>
#
# ### In production
# In 2019, a bug was reported in VMware's Concord-BFT: an invalid certificate from a malicious replica could make the view change ignore valid certificates from other replicas ([concord-bft pull request 50](https://github.com/vmware/concord-bft/pull/50)).
# The checks for exercise 11.6 look for the same mistake.
#
# ### Going further
# - 15 min: in section 3, suspend `n2` as well. What happens, and when does the system recover?
# - 1 h: repeat section 4 with `Replica` instead of `Forgetful`, and with `until_ms=60_000`. In a few runs, a write never completes. Use each replica's `view` and `book` to explain why. All 60 runs finish with `TidyReplica`, which has rules 8 and 9 of [the notes on the view change](../notes/11_byzantine.md#The-view-change). Which of the two rules do these runs need, and what does the other prevent?
#
# ### Reading
# - Castro and Liskov, *Practical Byzantine Fault Tolerance* (1999), sections 4.4 and 4.5, for view changes and their correctness.
# - Dwork, Lynch and Stockmeyer, *Consensus in the Presence of Partial Synchrony* (1988), for the timing model.
# - Yin et al., *HotStuff* (2019), for a view change that costs no more than normal operation.
#
# #### Reading guide
# Castro and Liskov, *Practical Byzantine Fault Tolerance* (1999).
# Read sections 2 and 3, and section 4 through 4.5 (about 60 minutes).
# Skip section 4.6, and everything from the optimizations in section 5 onwards.
#
# 1. Part a derived n ≥ 3f+1 from the intersection of two quorums. Section 3 argues from the replies that a single node can wait for. Reconstruct that argument, and apply it to the three desks of part a. Which assumption about the network does it need?
# 2. Exercise 11.2 accepts only sequence numbers within `WINDOW` (40) of the last stable checkpoint. What does the paper call the two bounds, which attack do they prevent, and when do they advance (sections 4.2 and 4.3)? Without them, what could one faulty primary make exercise 11.6 do in the next view?
# 3. Section 4.5.2 gives three means of ensuring liveness, and this notebook discusses the first. In the second, a replica joins a view change before its own timer expires. How many view-change messages does that take, and what would go wrong with a threshold of 1, or of 2f+1? For how many consecutive views can the primary be faulty, and what does that cost with the timer of exercise 11.5?
#
# So far, a replica keeps every certificate forever.
# In part c, you add garbage collection, and then you play the attacker.
