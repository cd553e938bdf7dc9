# %% part=proof_of_stake

# %% [markdown]
# # Lab 16c: Proof of stake, finality and slashing
# > No protocol can stop enough liars from confirming two histories. Can it at least prove who lied?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of parts a and b, but none of their code; lab 11a: Byzantine quorums |
# | You will be able to | implement Casper FFG's justification and finalization; protect a validator from being slashed; extract evidence after a safety violation; compare three kinds of finality |
# | Read first | Buterin and Griffith 2017, *Casper the Friendly Finality Gadget*, section 2 |

# %% setup
from collections.abc import Sequence
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, your_code
from labkit import hand_in
from given_c_casper import *

# %% [markdown]
# ## 1. Voting with stake
# Bob would like a moment after which the payment for his boat is final, and proof of work never gives him one.
# A vote would, if we could keep Alice from voting under a thousand names.
#
# In **proof of stake**, a **validator** locks up a deposit, its **stake**, and its votes are weighted by that stake.
# Splitting a deposit among many names gains nothing.
# Our five validators have 90 shells in all: v1 has 30, v2 and v3 have 20 each, and v4 and v5 have 10 each.
#
# We implement **Casper FFG**, which adds finality to a chain that some other mechanism produces.
# Validators vote only on **checkpoints**, one block per *epoch* (2 s here).
# A checkpoint's *height* is the number of checkpoints before it, so the root of the tree, `ROOT`, has height 0.
# Real checkpoints are identified by their hashes; we name each by its path in the tree, so `aa` and `ab` are the children of `a`.
# Two checkpoints **conflict** if neither is an ancestor of the other.
#
# In our first attempt, validators vote for every proposal, and a majority of the stake makes a checkpoint final.
# The client c1 proposes the conflicting checkpoints `a` and `b`, each to validators of its choice.

# %% predict
predict("16.8", "What is the least stake that has to vote for both "
                "checkpoints, for both to become final?",
        key="least_overlap",
        options=["10", "30", "50"])

# %% run
import demos_c
from demos_c import NaiveValidator, run_epochs

display(show_source(NaiveValidator))
overlap, for_a, for_b = demos_c.least_overlapping_majorities()
run = run_epochs(NaiveValidator, [(for_a, "a"), (for_b, "b")])
print("votes for a:", *for_a, "\nvotes for b:", *for_b)
final = demos_c.finalized(run, "v1")
reveal("least_overlap", str(overlap), f"v1 has finalized {final}.")

# %% [markdown]
# One of the smallest validators is enough, and it pays nothing.
# A miner has to divide its hash rate between two branches, but a validator can sign both for free.
# If votes earn rewards, it even has a reason to.
# This is the **nothing-at-stake** problem.
# The remedy is **slashing**: a validator that signs contradictory votes loses some or all of its deposit.
#
# ## 2. Links and slashing conditions
# A Casper vote names two checkpoints: a *target*, and an ancestor of it, the *source*.
#
# - A **supermajority link** from a source to a target exists when validators with at least two thirds of the stake have voted for exactly that pair.
# - A checkpoint is **justified** if it is the root, or the target of a supermajority link from a justified source.
# - A checkpoint is **finalized** if it is the root, or if it is justified and is the source of a supermajority link to one of its direct children.
#
# The two steps resemble *prepared* and *committed* in PBFT, except that each vote serves as the first step for its target and as the second for its source.

# %% claim
assert final == ["a", "b"]
assert overlap == 10

# %% run
demos_c.example_links()

# %% [markdown]
# Checkpoint `a` is finalized, because a supermajority link leads to its child `aa`.
# Checkpoint `aa` is only justified, because its link to `aaaa` skips a height.
#
# There are two **slashing conditions**. A validator must never sign:
#
# 1. a **double vote**: two distinct votes whose targets have the same height. This is the equivocation of lab 11.
# 2. a **surround vote**: two votes of which one has a strictly lower source *and* a strictly higher target than the other. For example, heights 0 → 3 surround 1 → 2.
#
# Both conditions compare heights only, whatever branches the checkpoints are on.
# Slashing does not ask about intent, so an honest validator must check every vote before signing it, even after a crash.

# %% run
show_source(Checkpoint, Vote, Validator.on_propose, Validator.cast)

# %% [markdown]
# ### Exercise 16.8: slashing protection
# You get the requirements, and decide what to store.

# %% exercise=16.8
@exercise("16.8", into=Validator)               # about 6 lines
def may_sign(self, vote: Vote) -> bool:
    """Return whether to sign `vote`. After True, the caller signs and sends.

    - Refuse a vote that forms a double vote or a surround vote with any vote
      that you have allowed before. Either of the two may be the outer one.
    - This must hold across crashes, which erase all attributes.
    - Allow the vote if, compared with every vote that you have allowed, its
      target is higher and its source is at least as high.
    - You may allow or refuse any other safe vote, including a repeated one.

    `vote.source.height` is always less than `vote.target.height`.
    `self.storage.save(name=value, ...)` persists numbers, votes and tuples.
    `self.storage.get(name, default)` returns a saved value.
    """
    # STUB: what must survive a crash?
    # BEGIN SOLUTION
    source, target = self.storage.get("last_link", (0, 0))
    if vote.source.height < source or vote.target.height <= target:
        return False
    self.storage.save(last_link=(vote.source.height, vote.target.height))
    return True
    # END SOLUTION

# %% check=16.8
check("16.8")

# %% hints=16.8
# - You could store every vote and test both conditions against each. But you may also refuse safe votes that go backwards. How little is then enough to remember?
# - If sources never decrease and targets always increase, no two votes have the same target height, and none surrounds another. So the heights of the last allowed vote suffice. Save them before you return True, and only then.
# - Load the source and target heights of the last allowed vote, with 0 for both if there is none. Refuse a vote whose source is lower, or whose target is not higher. Otherwise, save its heights and allow it.

# %% [markdown]
# ## 3. Justification and finalization
# Every validator counts the votes for itself.
# The given code verifies signatures and discards duplicates.
# Votes can arrive in any order, and Byzantine validators can sign any pair of checkpoints.

# %% run
show_source(is_descendant, Validator.receive)

# %% [markdown]
# ### Exercise 16.9: count the votes

# %% exercise=16.9
@exercise("16.9", into=Validator)               # about 12 lines
def on_vote(self, vote: Vote) -> None:
    """Update the sets `self.justified` and `self.finalized` after a new vote.

    - A supermajority link needs votes with the same source and the same
      target from at least two thirds of the total stake.
    - Ignore a link unless `is_descendant(target, source)`.
    - A supermajority link from a justified source justifies its target. If
      the target is exactly one higher, the link also finalizes its source.
    - Votes may arrive before their source is justified. They must take effect
      as soon as it is.
    - Add no other checkpoints, not even ancestors, and remove none.

    `self.votes` lists all distinct votes so far, including this one; do not
    change it. A validator's vote counts even if it has also signed others.
    `self.stakes` maps every validator to its stake, an int.
    Both sets start as {ROOT}.
    """
    # STUB: which links count?
    # BEGIN SOLUTION
    support = {}
    for v in self.votes:
        link = v.source, v.target
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (3 * support[source, target] >= 2 * total
                and source in self.justified
                and is_descendant(target, source)):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)
    # END SOLUTION

# %% check=16.9
check("16.9")

# %% hints=16.9
# - The votes for a → aa and aa → aaa have arrived, and now the last vote for root → a does. How many checkpoints become justified?
# - Recompute from `self.votes` every time. Add up the stake for each (source, target) pair. Then go through the links in order of their source's height, or repeat until nothing changes.
# - A link counts if `3 * stake >= 2 * total and source in self.justified and is_descendant(target, source)`. Then add the target to `self.justified`, and add the source to `self.finalized` if `target.height == source.height + 1`.

# %% [markdown]
# In the normal case, every validator broadcasts one vote per epoch.

# %% predict
predict("16.9", "In a second run, five checkpoints form a chain. The "
                "proposal of the third is lost, and the others get "
                "everyone's vote. How many of the five end up in "
                "self.finalized?",
        key="skipped_epoch",
        options={"2": "two",
                 "3": "three",
                 "4": "four"})

# %% run
run = run_epochs(Validator, demos_c.one_chain(4))
display(demos_c.links(run, "v1", "Four epochs without faults"))
proposals = demos_c.one_chain(5)
skipped = run_epochs(Validator, proposals[:2] + proposals[3:])
display(demos_c.links(skipped, "v1", "The third proposal is lost"))
count = len(demos_c.finalized(skipped, "v1"))
if count in (2, 3, 4):
    display(reveal("skipped_epoch", str(count)))

# %% [markdown]
# Without faults, each epoch justifies its own checkpoint and finalizes the previous one.
# The lost proposal also keeps its parent `aa` out of the set, although both are settled once their descendant `aaaa` is finalized.
#
# ## 4. Accountable safety
# Any two supermajorities overlap in at least a third of the stake.
# Suppose that two conflicting checkpoints are finalized, and that the lower one, at height $h$, was finalized by a link $h \to h+1$.
# The other one is justified by a chain of supermajority links from the root, and that chain has to reach or pass height $h$.
#
# - If it has a link that ends at height $h$ or $h+1$, then two different supermajority links have the same target height. Everyone in their overlap has signed a double vote.
# - Otherwise, one of its links jumps from below $h$ to above $h+1$. It surrounds $h \to h+1$, and everyone in the overlap has signed a surround vote.
#
# So conflicting checkpoints can be finalized only if validators with at least a third of the stake violate a slashing condition, and their own signatures prove it.
# This property is **accountable safety**.
# As in PBFT, safety holds while less than a third is Byzantine, but Casper also says what happens beyond that bound.
#
# The slashing conditions cannot deadlock the protocol either, a property that the paper calls *plausible liveness*.
# Honest validators can always vote from the highest justified checkpoint to a descendant above all earlier targets, and then from that descendant to its child.
#
# ### Exercise 16.10: find the offenders

# %% claim solved
assert demos_c.finalized(run, "v1") == ["a", "aa", "aaa"]
assert demos_c.finalized(skipped, "v1") == ["a", "aaaa"]
assert len(run.observe("v1")["justified"]) == 5

# %% exercise=16.10
@exercise("16.10")                              # about 10 lines
def find_slashable(votes: Sequence[Vote]) -> dict[str, tuple[Vote, Vote]]:
    """Map each validator that violated a slashing condition to the evidence.

    - The evidence is any two of its votes, in either order, that form a double
      vote or a surround vote.
    - Include every validator against which there is evidence, and no other.
      Voting on a losing branch, or changing branches, is not an offence.
    - A vote is evidence even if its target does not descend from its source.
    - `votes` comes from untrusted nodes. It is in any order, and may contain
      duplicates and forgeries. Only votes that pass `is_authentic(vote)` are
      evidence.
    """
    # STUB: compare votes in pairs
    # BEGIN SOLUTION
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a != b and a.target.height == b.target.height
            surround = (a.source.height < b.source.height
                        and b.target.height < a.target.height)
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence
    # END SOLUTION

# %% check=16.10
check("16.10")

# %% hints=16.10
# - You do not need to know which checkpoints were finalized. Each slashing condition is a property of two votes by one validator.
# - Discard the forgeries first. Then test all ordered pairs of votes by the same validator, so that you need to write the surround condition in only one direction. Two copies of one vote are not a double vote.
# - For votes `a` and `b` of one validator, test `a != b and a.target.height == b.target.height`, and `a.source.height < b.source.height and b.target.height < a.target.height`. If either holds, set `evidence[a.validator] = (a, b)`.

# %% [markdown]
# The next check attacks your validators with a proposer that offers two branches, and with Byzantine validators that sign everything.
# With less than a third of the stake, the attack must fail.
# With a third, it succeeds, and your `find_slashable` must then identify a third of the stake without accusing an honest validator.

# %% check=16.F
check("16.F")

# %% [markdown]
# ## 5. Break it
# ### A third of the stake is Byzantine
# The Byzantine v1 holds exactly a third of the stake.
# Its accomplice, the proposer, shows branch `a` to v2 and v4, and branch `b` to v3 and v5.
# It proposes `a`, `aa`, `bbb` and `bbbb`, in that order, and v1 votes for all four.

# %% predict
predict("16.F", "How many of the six pairs of v1's votes violate a slashing "
                "condition?",
        key="slashable_pairs",
        options={"0": "none",
                 "1": "one",
                 "2": "two",
                 "3": "three or more"})

# %% run
from itertools import combinations

first, second = ("v1", "v2", "v4"), ("v1", "v3", "v5")
attack = run_epochs(UnmonitoredValidator, byzantine=["v1"], proposals=[
    (first, "a"), (first, "aa"), (second, "bbb"), (second, "bbbb")])
display(demos_c.links(attack, "v2", "Two conflicting finalized checkpoints"))
with your_code():
    evidence = find_slashable(demos_c.votes_of(attack))
    for validator, votes in evidence.items():
        print(f"evidence against {validator}:")
        for vote in votes:
            print(f"  {vote.source.name} -> {vote.target.name},",
                  f"signature {vote.signature[:16]}...")
    own = [v for v in demos_c.votes_of(attack) if v.validator == "v1"]
    pairs = sum(len(find_slashable([*pair])) for pair in combinations(own, 2))
    display(reveal("slashable_pairs", str(min(pairs, 3))))

# %% [markdown]
# Both `a` and `bbb` are finalized, so safety is lost, and the protocol cannot choose between them.
# All four targets have different heights, so there is no double vote.
# But v1's vote from the root to `bbb` surrounds its vote from `a` to `aa`.
# Anyone can verify these two signatures, and the attack costs v1 its 30 shells.
#
# ### More than a third of the stake goes offline
# Next, some validators crash for epochs 4 to 7, while checkpoints are still being proposed.

# %% claim solved
assert demos_c.finalized(attack, "v2") == ["a", "bbb"]
assert list(evidence) == ["v1"]
assert (len(own), pairs) == (4, 1)
assert {(vote.source.path, vote.target.path) for vote in evidence["v1"]} == {("", "bbb"), ("a", "aa")}

# %% chart
from labkit.figures import charts

rows = demos_c.outage(["v4", "v5"]) + demos_c.outage(["v1", "v5"])
charts.sweep(rows, "epoch", "finalized height", by="stake offline",
             title="Two of five validators are offline in epochs 4 to 7")

# %% [markdown]
# Two validators are down in both runs, but only their stake matters.
# With 40 of the 90 shells offline, there is no supermajority, and finality stalls while the chain keeps growing.
# After the validators return, they need a few epochs to fetch the votes that they missed and to form new links.
# Finalizing one new checkpoint then settles all of its ancestors too.
# Applications can choose between the tip, which is always available but may be reverted, and the finalized checkpoint, which is safe but may stop advancing.

# %% claim solved
heights = {label: [row["finalized height"] for row in rows if row["stake offline"] == label] for label in ("20 of 90", "40 of 90")}
assert heights["20 of 90"] == list(range(11))
assert heights["40 of 90"][2:7] == [2] * 5
assert heights["40 of 90"][-1] == 10

# %% [markdown]
# ## 6. Time to finality
# How long after a block is proposed can Bob rely on it?
# We compare three protocols with link latencies of 20 to 200 ms.
# PBFT runs its three phases among four replicas, and Casper runs your validators.
# For proof of work, we sample the time until a block has six confirmations, with a block every 2 s on average and no forks.

# %% chart
rows = demos_c.times_to_finality()
demos_c.finality_chart(rows)

# %% [markdown]
# PBFT needs three message delays, and Casper needs one epoch plus two message delays.
# Proof of work is usually the slowest, varies the most, and still leaves a risk.
# The times for Casper and proof of work depend on our epoch length and block interval, which are far longer in Ethereum and Bitcoin.
#
# | | PBFT | Casper FFG | proof of work |
# |---|---|---|---|
# | who takes part | a fixed set of replicas | anyone who deposits stake | anyone who computes hashes |
# | safe against | less than 1/3 of the replicas | less than 1/3 of the stake | less than 1/2 of the hash rate, with high probability, if delays are short |
# | without a quorum | stops | the chain grows, but finality stalls | needs none: each side of a partition grows, and one is reverted |

# %% claim solved
times = {name: sorted(row["seconds"] for row in rows if row["protocol"] == name) for name in ("PBFT", "Casper FFG", "proof of work")}
assert times["PBFT"][-1] <= 0.6
assert times["Casper FFG"][0] > 2
assert times["Casper FFG"][-1] <= 2.4
assert times["proof of work"][2] > 2.4
assert times["proof of work"][-1] > 2 * times["proof of work"][0]

# %% [markdown]
# ## 7. Summary
# | term | meaning |
# |---|---|
# | validator | A node whose votes are weighted by the stake that it has deposited. |
# | supermajority link | A source and a target for which at least two thirds of the stake has voted. |
# | justified | The root, or the target of a supermajority link from a justified checkpoint. |
# | finalized | The root, or a justified checkpoint with a supermajority link to a direct child. |
# | double vote | Two distinct votes by one validator with the same target height. |
# | surround vote | Two votes by one validator, of which one has a lower source and a higher target. |
# | accountable safety | If conflicting checkpoints are finalized, at least a third of the stake is provably at fault. |

# %% [markdown]
# ### Questions
# 1. An operator runs a standby copy of a validator, with the same key and its own disk. What can go wrong?
# 2. Why does our finalization rule require a link to a *direct* child?
# 3. Validators that withdrew their deposits long ago sign a different history, starting from the time when they held two thirds of the stake. What does slashing achieve?
# 4. Can two conflicting checkpoints be justified although every validator is honest?
#
# <details><summary>Answers</summary>
#
# 1. If both copies are ever active, they may see different proposals and sign a double vote. Each copy's `may_sign` knows only its own votes. For a validator, some downtime is much cheaper than split brain.
# 2. Suppose that 1 → 3 finalized its source. The links 0 → 2 and 2 → 4 on another branch would finalize a conflicting checkpoint, and no two of these votes are a double vote or a surround vote. Between heights h and h+1, there is no room for such interleaving.
# 3. Nothing, because they have no deposit left to lose. This is a *long-range attack*. Withdrawals are therefore delayed, and a node that has been offline for longer than that delay needs a recent checkpoint from a source that it trusts.
# 4. Yes, at different heights. All validators can vote root → a, and then root → bb. This is why a justified checkpoint is not yet final.
#
# </details>

# %% [markdown]
# ### In production
# - Ethereum combines Casper FFG with a fork-choice rule derived from GHOST. Its votes are called *attestations*, and an epoch lasts 6.4 minutes. Its finalization rule is more general than the one in this notebook, which follows the 2017 paper: a link that spans two epochs also finalizes its source, if the checkpoint in between is justified.
# - Ethereum's slashing penalty grows with the number of offenders. Since the Electra upgrade, a slashed validator initially loses 1/4096 of its stake. It loses everything only if about a third of all stake is slashed in the same period (consensus specifications, `slash_validator` and `process_slashings`).
# - On 11 May 2023, Ethereum kept producing blocks but finalized none for about 25 minutes, because too few attestations arrived. A longer incident on the next day triggered the *inactivity leak*, which reduces the stake of validators that do not vote until the others have a supermajority again (Offchain Labs, *Post-Mortem Report: Ethereum Mainnet Finality*).
# - EIP-3076 defines a file format for moving a validator's signing history to another client. Its minimal strategy keeps only the latest source and target, which is one solution to exercise 16.8.

# %% [markdown]
# ### Going further
# - 15 min: in the attack of section 5, make v2 Byzantine instead of v1. Can you find any groups that finalize both branches?
# - 1 h: add an inactivity leak. Then partition the validators for a long time. Can both sides finalize, and is anyone slashable?
# - An evening: run Casper on top of your miners from part b, and restrict their fork choice to descendants of the highest justified checkpoint.
#
# ### Reading
# - Buterin and Griffith, *Casper the Friendly Finality Gadget* (2017), section 2. Theorem 1 is accountable safety.
# - Buterin et al., *Combining GHOST and Casper* (2020), for the protocol that Ethereum runs.
