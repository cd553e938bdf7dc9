# %% part=proof_of_work

# %% [markdown]
# # Lab 16b: Proof of work, forks and double spending
# > Anyone may join, under as many names as they like. How can such a network agree on the next block?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a, exercise 16.3; binomial coefficients |
# | You will be able to | implement Nakamoto consensus with reorgs and difficulty adjustment; compute the risk of accepting a payment; explain selfish mining |
# | Read first | Nakamoto 2008, sections 4, 5 and 11 |

# %% setup
import math
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime, start_cluster, use_answers
from labkit import your_code
from labkit import hand_in
from given import *
from given_b_chain import *
from given_b_miner import *
from given_b_models import *
from given_b_roles import *

use_answers("16.3")

# %% [markdown]
# ## 1. Proof of work
# Part a ended with two valid chains: in one, Alice pays Bob, and in the other, she pays Carol.
# Raft and PBFT would settle this by a vote among known replicas.
# In an open network, Alice could win any vote by creating thousands of identities, which is a **Sybil attack**.
#
# **Proof of work** makes influence depend on computation instead.
# A block is valid only if its hash, read as a number, is below a **target**.
# The only way to find such a block is to try many values of the header's **nonce** (which is unrelated to the nonce of an account).
# The **difficulty** is the expected number of attempts, so a smaller target means a higher difficulty.
# Every hash is below `MAX_TARGET`, $2^{256}$. The next cell mines 100 blocks at each of three difficulties.

# %% run
display(show_source(mine))
for bits in (4, 8, 12):
    blocks = [mine(make_block(GENESIS, f"n{n}", target=MAX_TARGET // 2**bits))
              for n in range(100)]
    attempts = [block.header.nonce + 1 for block in blocks]
    print(f"difficulty {2**bits:>5,}: mean {sum(attempts) / 100:>5,.0f}",
          f"attempts ({min(attempts)} to {max(attempts):,}),",
          f"hashes like {blocks[0].hash[:8]}...")

# %% [markdown]
# The mean is close to the difficulty, but single blocks vary widely.
# Finding a block takes many hashes, but verifying it takes one.
# Each attempt is an independent lottery ticket, so a miner's chance of finding the next block is its share of the total **hash rate**, the number of hashes per second.
# The time until it succeeds is exponentially distributed.
# Our simulated miners therefore use a low difficulty and wait for a random timer, such that the network finds a block every 2 s on average.
#
# In the normal case, a miner finds a block and broadcasts it, and the others continue mining on top of it.

# %% claim
assert 0.8 < sum(attempts) / 100 / difficulty(blocks[0].header) < 1.2
assert max(attempts) > 20 * min(attempts)
assert (MAX_TARGET, BLOCK_INTERVAL_MS, RETARGET_PERIOD) == (2**256, 2_000, 20)

# %% run
from diagram_notes import mined_blocks

run = simulate(FirstSeenMiner, 3, seed=2, until_ms=3_900, delay_ms=(20, 200))
spacetime(run, title="Three miners extend one chain", notes=mined_blocks(run))

# %% claim
assert "finds block 2 on n1's block 1" in output
assert len({run.observe(id)["tip"] for id in ("n1", "n2", "n3")}) == 1
assert run.observe("n1")["height"] >= 2

# %% [markdown]
# ## 2. Forks
# Sometimes a miner finds a block before it has received the latest one.
# Two blocks then have the same parent, which is a **fork**.
# `FirstSeenMiner` keeps whichever block it sees first, and never changes its mind.
# The last block of a miner's chain is its **tip**.

# %% predict
predict("16.4", "Five such miners run for a minute. Messages take up to 400 "
                "ms, and none is lost. How many different tips do they end "
                "with, in the median of 21 runs?",
        key="distinct_tips",
        options={"one": "one",
                 "few": "two or three",
                 "many": "four or five"})

# %% run
from diagrams import BlockTreeDiagram

def count_tips(run):
    return len({run.observe(id)["tip"] for id in run.system.node_ids})

runs = sorted((simulate(FirstSeenMiner, 5, seed=seed, until_ms=60_000,
                        delay_ms=(100, 400)) for seed in range(21)),
              key=count_tips)
run = runs[len(runs) // 2]
tree = BlockTreeDiagram(run, "Miners that never switch branches (median run)")
display(tree)
tips = count_tips(run)
reveal("distinct_tips", "many" if tips > 3 else "few" if tips > 1 else "one",
       f"The median is {tips} tips, and the range is {count_tips(runs[0])} "
       f"to {count_tips(runs[-1])}.")

# %% [markdown]
# Every fork splits these miners for good.
# They need a **fork-choice rule**, which selects one branch as the **main chain**.
# In **Nakamoto consensus**, each miner follows the chain with the most work: the highest sum of difficulties.
# This is often called the longest-chain rule, but counting blocks would let an attacker win with many easy ones.
# A tie lasts only until one branch gets ahead, and the blocks of the other branch become **stale blocks**.
#
# Blocks can also arrive out of order, or be lost.
# An **orphan block** is one whose parent the miner has not stored yet.
# A miner can ask a peer for missing blocks with a `GetBlocks` message.
# The given code answers such requests, and passes each block of the reply to your `on_block`.
# It also drops any block whose transactions do not match its header, so two blocks with the same hash are always identical.

# %% claim
assert tips in (2, 3)
assert not tree.stale

# %% run
show_source(BlockHeader, Miner.connect, Miner.set_tip)

# %% [markdown]
# ### Exercise 16.4: follow the chain with the most work
# How you organize the orphans is up to you.

# %% exercise=16.4
@exercise("16.4", into=Miner)                   # about 14 lines
def on_block(self, source: NodeId, block: Block) -> None:
    """Handle a block from `source`, which may be this miner itself.

    Blocks arrive in any order, may be repeated, and may be invalid.

    - Completeness: a valid block is stored as soon as it and all its ancestors
      have arrived. A crash may erase blocks that are not stored yet.
    - Fork choice: no stored chain has more work than the main chain.
    - Stability: the tip changes only to gain work.
    - Recovery: the sender is asked for blocks exactly when its block reveals a
      gap. Assume that all earlier requests were lost.

    Blocks are identified by `block.hash` and `block.header.parent_hash`.
    `self.orphans` starts as an empty dict, and only your code uses it.
    `self.has_block(hash)` tells whether a block is stored; GENESIS always is.
    `self.connect(block)` stores a block if it is valid, and returns a bool.
    `self.request_blocks(source)` sends a GetBlocks.
    `self.chain_work(hash)` is the total work up to a stored block.
    `self.tip` is the hash of the tip; change it with `self.set_tip(hash)`.
    """
    # STUB: what does this block complete?
    # BEGIN SOLUTION
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])
    # END SOLUTION

# %% check=16.4
check("16.4")

# %% hints=16.4
# - Blocks 3, 2 and 1 arrive in that order. What must happen when block 1 arrives? What if two different orphans have the same parent?
# - Let `self.orphans` map a parent's hash to a list of blocks. Whenever you connect a block, compare its chain work with the tip's, and then process the orphans that were waiting for it, with a work list or by recursion.
# - Ignore a block that is already stored. If its parent is not stored, keep it and request blocks, even if you have seen it before. Otherwise put it on a work list. For each block on the list that connects, make it the tip if it has strictly more work, and add the orphans that were waiting for it to the list.

# %% [markdown]
# Here is the same network with your fork-choice rule.

# %% run
run = simulate(EmptyBlockMiner, 5, seed=5, until_ms=60_000,
               delay_ms=(100, 400))
tree = BlockTreeDiagram(run, "Miners that follow the most work")
tree

# %% [markdown]
# Forks still occur, but the miners abandon one branch and converge. At any moment, they may still disagree about the last few blocks.
#
# ## 3. Reorgs and the mempool
# Switching to another branch is a reorganization, or **reorg**.
# Unlike a committed Raft entry, a block on the main chain can be undone.
# The balances need no repair, because the miner keeps a `Ledger` for every block.
# But the transactions of the abandoned branch must not be lost.
#
# A miner holds pending transactions in its **mempool**, and fills its next block with those that `Ledger.apply` accepts.
# If a reorg removes a payment from the main chain, the payment is pending again, unless the new branch contains it too.
# (To stay independent of your Merkle tree, these blocks use the flat `transactions_root` from the start of part a.)
#
# ### Exercise 16.5: update the mempool

# %% claim solved
assert len(set(tree.tips.values())) == 1
assert tree.stale

# %% exercise=16.5
@exercise("16.5", into=Miner)                   # about 5 lines
def reorg(self, old_tip: str, new_tip: str) -> None:
    """Update `self.mempool`, a list of transactions, after the tip changed.

    This is called on every change, even if the new tip extends the old one.

    - No transaction of the new main chain may be in the mempool.
    - Every other transaction that was in the mempool or in the old main chain
      must be in the mempool, exactly once. The order does not matter.
      This includes transactions that the ledger would reject at the moment.
    - As an exception, you may drop a transaction if the new main chain has
      another one with the same sender and nonce.

    `self.chain(tip)` returns the blocks from the genesis block to `tip`.
    Transactions can be compared, and can be members of sets.
    """
    # STUB: what is pending now?
    # BEGIN SOLUTION
    old = [tx for block in self.chain(old_tip) for tx in block.transactions]
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in old + self.mempool if tx not in new]
    # END SOLUTION

# %% check=16.5
check("16.5")

# %% hints=16.5
# - A transaction can be in the old branch, in the new branch, in both or in neither. Where must it be afterwards in each case?
# - You need not find the fork point. The candidates are the mempool and all transactions of the old chain. Remove those that are anywhere in the new chain.
# - Compute `new = {tx for block in self.chain(new_tip) for tx in block.transactions}` and a list `old` in the same way. Then set `self.mempool = [tx for tx in old + self.mempool if tx not in new]`.

# %% [markdown]
# A transaction has one **confirmation** when it is in the last block of the main chain, and gains one with each further block.
#
# Now Alice buys the boat while n1 and n2 are partitioned from the other three miners for 40 s.
# She pays Bob through n1, and spends the same shells through n3.
# Meanwhile, Bob pays Dave 5 shells of his own through n1.

# %% predict
predict("16.5", "Both payments through n1 get confirmations during the "
                "partition. How many of them are on the main chain 25 s "
                "after it heals?",
        key="surviving_payments",
        options={"0": "neither",
                 "1": "one",
                 "2": "both"})

# %% run
import demos_b

run, rows = demos_b.double_spend(seed=1)
display(BlockTreeDiagram(run, "A partition of 40 s"))
display(demos_b.confirmations_chart(rows))
boat = [0] + [row["confirmations"] for row in rows
              if row["payment"] == "alice pays bob"]
last = {row["payment"]: row["confirmations"] for row in rows}
reveal("surviving_payments", str(sum(count > 0 for count in last.values())),
       f"Alice's had {max(boat)} confirmations, and now has {boat[-1]}.")

# %% [markdown]
# Both sides kept mining, so the system stayed available during the partition.
# Afterwards, the smaller side's branch became stale, and both of its payments lost their confirmations.
# Bob's payment to Dave returned to the mempool and was mined again.
# Alice's payment to Bob is invalid on the new main chain, where her payment to Carol has used the same nonce.

# %% claim solved
other = [row["confirmations"] for row in rows if row["payment"] == "bob pays dave"]
assert max(boat) >= 6
assert 6 < len(BlockTreeDiagram(run).partitioned) < len(BlockTreeDiagram(run).headers) - 6
assert boat[-1] == 0
assert other[-1] > 0
assert any(other[n] == 0 < other[n - 1] for n in range(1, len(other)))

# %% [markdown]
# ## 4. Difficulty adjustment
# Miners come and go.
# If blocks become too frequent, forks do too, and if they become too rare, payments stall.
# **Difficulty adjustment** keeps the mean interval at `BLOCK_INTERVAL_MS` (2,000 ms).
# After every `RETARGET_PERIOD` blocks (20 here), each miner computes a new target from the timestamps in the chain, so all miners on a branch get the same result.
#
# Each timestamp comes from one miner's clock, which may be wrong.
# A more robust measure is the **median time past**, the median timestamp of the last 11 blocks.

# %% run
show_source(median_time_past)

# %% [markdown]
# ### Exercise 16.6: adjust the target

# %% exercise=16.6
@exercise("16.6", into=Miner)                   # about 6 lines
def next_target(headers: Sequence[BlockHeader]) -> int:
    """Return the target for the next `RETARGET_PERIOD` blocks, as an int.

    - Scale the current target, `headers[-1].target`, so that blocks would have
      come every `BLOCK_INTERVAL_MS` on average during the last period. The
      span that you measure may end up to five blocks early, and its length may
      be off by one block.
    - Never change the target by more than a factor of 4 in either direction.
      Treat a measured duration that is zero or negative as very short.
    - Up to three timestamps per period may be an hour off, even in a row.
      They must have little effect.

    `headers` is the whole chain from the genesis block, and ends with a
    complete period. At the first adjustment, it has only RETARGET_PERIOD + 1
    headers, and any int within the factor of 4 is acceptable.
    """
    # STUB: time the last period
    # BEGIN SOLUTION
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = (median_time_past(headers)
                 - median_time_past(headers[:-RETARGET_PERIOD]))
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * actual_ms // expected_ms
    # END SOLUTION

# %% check=16.6
check("16.6")

# %% hints=16.6
# - If the last period took twice as long as it should, must the target grow or shrink? Which two moments do you compare to find out how long it took?
# - Subtract the median time past of the chain as it was one period ago from that of the whole chain. Clamp this duration to between a quarter of the expected one and four times it. Then multiply the target by actual / expected.
# - The duration is `median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])`. After clamping, return `headers[-1].target * actual_ms // expected_ms`.

# %% [markdown]
# We now change the hash rate abruptly, and average each period's block interval over 50 simulated chains.

# %% predict
predict("16.6", "The hash rate changes by a factor of 8. Which change takes "
                "more seconds to correct?", key="slower_recovery",
        options={"up": "an increase", "down": "a decrease",
                 "same": "both take about as long"})

# %% chart
with your_code():
    rows = demos_b.retargeting(next_target)
    display(demos_b.retargeting_chart(rows))
    up, down = (RETARGET_PERIOD * sum(
        row["interval (s)"] for row in rows
        if row["hash rate"] == label and row["period"] in (3, 4))
        for label in ("8 times higher", "8 times lower"))
    slower = "down" if down > 2 * up else "up" if up > 2 * down else "same"
    display(reveal("slower_recovery", slower,
                   f"The next two periods take {up:.0f} s after the increase, "
                   f"and {down:.0f} s after the decrease."))

# %% [markdown]
# In both directions, two adjustments bring the interval to within a factor of two of 2 s.
# But a period is measured in blocks, not in seconds.
# When seven of eight miners leave, the adjustment that would help takes eight times as long to arrive.
#
# The adjustment also overshoots a little, because the median time past lags five blocks behind the tip.
# After that, both lines stay near 2 s. They keep fluctuating, because 20 blocks give only a noisy estimate of the hash rate.

# %% claim solved
assert slower == "down"
assert all(1 < row["interval (s)"] < 4 for row in rows if row["period"] == 5)
assert 14 < max(row["interval (s)"] for row in rows) < 19
settled = [row["interval (s)"] for row in rows if row["period"] >= 7]
assert 2 < sum(settled) / len(settled) < 2.4
assert all(1.8 < row["interval (s)"] < 2.4 for row in rows if row["period"] >= 8)

# %% [markdown]
# ## 5. How many confirmations are enough?
# Alice does not need a partition if she owns a share $q$ of the hash rate.
# She pays Bob, and secretly mines a branch that pays Carol instead.
# Bob waits for $n$ confirmations and hands over the boat.
# Alice keeps mining until her branch has caught up, and then publishes it.
# Like Nakamoto, we count a tie as a win for her. Our miners keep their tip on a tie, so against them she would need one more block, which she could mine before paying.

# %% run
show_source(simulate_attack)

# %% [markdown]
# Each new block is Alice's with probability $q$, and honest with probability $p = 1 - q$.
# The attack has two phases:
#
# 1. While the honest miners find $n$ blocks, Alice finds some number $m$. The last of these $m + n$ blocks is honest, and the others can come in any order, so $m$ has a *negative binomial* distribution: $P(m) = \binom{m+n-1}{m} p^n q^m$.
# 2. If she is still behind, her deficit performs a random walk. For $q < p$, the probability that she ever makes up a deficit of $z$ blocks is $(q/p)^z$, as in the *gambler's ruin* problem.
#
# With half of the hash rate or more, she always catches up eventually.
# This is a **51% attack**.
#
# ### Exercise 16.7: compute the risk

# %% exercise=16.7
@exercise("16.7")                               # about 8 lines
def double_spend_probability(attacker_share: float,
                             confirmations: int) -> float:
    """Return the probability that the attack of `simulate_attack` succeeds.

    - Both branches start at the same block. The seller waits until the honest
      branch has `confirmations` blocks.
    - The attacker wins if its branch is *at least as long* as the honest one,
      then or at any later time. It never gives up. (Some papers require a
      longer branch, which changes the result.)
    - Compute the exact value, to within 1e-6. Do not simulate.

    `attacker_share` is from 0 to 1, and `confirmations` is from 0 to 100.
    `math.comb(n, k)` is the binomial coefficient.
    """
    # STUB: combine the two phases
    # BEGIN SOLUTION
    q, p, n = attacker_share, 1 - attacker_share, confirmations
    if q >= p:
        return 1.0
    failure = 0.0
    for m in range(n):
        progress = math.comb(m + n - 1, m) * p**n * q**m
        failure += progress * (1 - (q / p) ** (n - m))
    return 1 - failure
    # END SOLUTION

# %% check=16.7
check("16.7")

# %% hints=16.7
# - The attacker's progress m has no upper limit. For which values of m can the attack still fail?
# - Compute the probability of failure, which is a finite sum: the attacker has m < n blocks, and then never makes up its deficit of n - m. Treat a share of 0.5 or more separately.
# - Sum `math.comb(m + n - 1, m) * p**n * q**m * (1 - (q / p) ** (n - m))` over `m in range(n)`, and subtract the result from 1.

# %% [markdown]
# Nakamoto's white paper assumes that the honest blocks take exactly their expected time, which gives $m$ a Poisson distribution.
# The chart compares that approximation with your formula and with simulated attacks.

# %% predict
predict("16.7", "The attacker has 30% of the hash rate. How many "
                "confirmations bring the risk below 0.1%?", key="safe_depth",
        options={"few": "at most 10", "some": "11 to 25", "many": "over 25"})

# %% chart
def needed(risk):
    return next((n for n in range(100) if risk(0.3, n) < 0.001), 100)

with your_code():
    display(demos_b.double_spend_chart(double_spend_probability))
    exact = needed(double_spend_probability)
    display(reveal("safe_depth",
                   "few" if exact <= 10 else "some" if exact <= 25 else "many",
                   f"It takes {exact}. The white paper's formula gives "
                   f"{needed(demos_b.nakamoto_approximation)}."))

# %% [markdown]
# The risk falls exponentially with the number of confirmations, but never reaches zero.
# This is **probabilistic finality**: the seller trades waiting time for safety.
# Six confirmations leave a risk of 0.06% against an attacker with 10% of the hash rate, but 16% against one with 30%.
# For the latter, the white paper's approximation gives only 13%.

# %% claim solved
assert (exact, needed(demos_b.nakamoto_approximation)) == (32, 24)
assert round(double_spend_probability(0.1, 6), 4) == 0.0006
assert round(double_spend_probability(0.3, 6), 2) == 0.16
assert round(demos_b.nakamoto_approximation(0.3, 6), 2) == 0.13

# %% [markdown]
# ## 6. Nakamoto consensus under faults
# The next check runs whole networks of your miners, with partitions, crashes, lost messages and a double spend.
# Forks are legal, so "the block at height h never changes" is not an invariant.
# Instead, after the faults have ended, the miners must agree on all but their last three blocks, and must not report both conflicting payments to a client as confirmed.

# %% check=16.W
check("16.W")

# %% [markdown]
# ## 7. On real processes
# Five processes now compute real hashes, 2,000 at a time so that they can handle messages in between.
# Their clocks run 20 times faster than real time, so the cell takes about 5 s after they have started.
# The difficulty starts at $2^{14}$, and your `next_target` adapts it to your machine.
# At height 25, we partition n1 and n2 from the rest, until the larger side has mined 15 more blocks.

# %% cluster recorded=miners
cluster = start_cluster(HashingMiner, 5, time_scale=0.05, delay_ms=(20, 100),
                        recorded="miners")
live = display(BlockTreeDiagram(cluster), display_id=True)

async def mine_up_to(height):
    await cluster.until(
        lambda: cluster.observe("n5").get("height", 0) >= height, timeout_s=60)
    live.update(BlockTreeDiagram(cluster))

for height in range(5, 55, 5):
    await mine_up_to(height)
    if height == 25:
        cluster.partition(["n1", "n2"], ["n3", "n4", "n5"])
    elif height == 40:
        cluster.heal()
cluster.close()
live.update(BlockTreeDiagram(cluster))

# %% run
tree = BlockTreeDiagram(cluster)
headers = [tree.headers[key] for key in tree.chain(tree.tips["n1"])][::-1]
for header in headers[1::RETARGET_PERIOD]:
    print(f"from height {header.height:3}, the difficulty is",
          f"{difficulty(header):,.0f}")

# %% [markdown]
# The partition appears as a long fork of underlined blocks, and the reorg makes one of its branches stale.
# That is usually the branch of n1 and n2, but mining is a lottery, and your run may differ.
# On a busy machine, messages are slow, so there are more short forks, and the miners may stop at different tips.

# %% claim solved
assert cluster.violation is None
assert tree.stale
assert len(headers) > RETARGET_PERIOD

# %% [markdown]
# ## 8. Break it: selfish mining
# The protocol assumes that miners publish their blocks at once.
# In **selfish mining**, a miner keeps its blocks secret, and lets the others waste work on a branch that it can override.
# When they find a block, it publishes just enough to match them, or everything if its lead has shrunk to one.
# Our honest miner always sees its own block first, so the selfish miner wins a tie only by finding the next block.

# %% run
show_source(SelfishMiner)

# %% [markdown]
# This run shows the mechanism: n1 publishes its secret branches, and n2's blocks become stale.
# It is far too short to show whether the attack pays.

# %% run
tree = BlockTreeDiagram(demos_b.selfish_run(0.4, blocks=45, seed=5),
                        "The selfish n1 overrides blocks of the honest n2")
tree

# %% claim solved
assert sum(tree.headers[key].miner == "n2" for key in tree.stale) > len(tree.stale) / 2

# %% predict
predict("16.W", "A selfish miner has 40% of the hash rate. What share of the "
                "main chain's blocks does it mine in the long run?",
        key="selfish_share",
        options={"less": "less than 38%", "same": "38% to 42%",
                 "more": "more than 42%"})

# %% run
import pandas as pd

table = pd.DataFrame(demos_b.selfish_mining([0.2, 0.3, 0.4], seed=0))
display(table.set_index("hash rate (%)"))
share = table["main chain (%)"].iloc[-1]
reveal("selfish_share",
       "less" if share < 38 else "same" if share <= 42 else "more")

# %% [markdown]
# Each row is one run of 2,000 block intervals, so it is noisy: with another `seed`, the last row often moves by several percentage points.
# The *formula* column is the long-run share that Eyal and Sirer derived.
# By that formula, selfish mining pays above a third of the hash rate: 35% earns 36.7% of the main chain.
# The threshold is lower still for a miner whose blocks win some ties.
#
# Now compare the last two columns.
# The selfish miner earns *fewer* blocks per hour than it would honestly, because some of its own blocks become stale too.
# Its share rises only because the honest miners lose even more.
# The attack becomes profitable after the next difficulty adjustment, which sees a slower chain and makes blocks easier to find (Grunspan and Pérez-Marco 2018).

# %% claim solved
assert share > 42
assert (abs(table["main chain (%)"] - table["formula (%)"]) < 4).all()
assert (table["blocks/hour"] < table["blocks/hour if honest"]).all()
assert round(100 * demos_b.selfish_revenue(0.35), 1) == 36.7
assert abs(demos_b.selfish_revenue(1 / 3) - 1 / 3) < 1e-9

# %% [markdown]
# ## 9. Summary
# Nakamoto consensus needs no list of members, and keeps producing blocks during a partition.
# In exchange, no block is ever certain to be final.
#
# | term | meaning |
# |---|---|
# | proof of work | A nonce that brings a block's hash below the target. |
# | fork-choice rule | The rule that selects the main chain; here, the most work. |
# | orphan block | A block whose parent is not stored yet. |
# | stale block | A valid block that is not on the main chain. |
# | reorg | A switch of the main chain to another branch. |
# | mempool | The transactions that are waiting to be included in a block. |
# | confirmations | The number of main-chain blocks from a transaction's block to the tip. |
# | probabilistic finality | The chance of a reversal shrinks with each confirmation, but never reaches zero. |

# %% [markdown]
# ### Questions
# 1. Why not shorten the block interval to 100 ms, so that six confirmations take less than a second?
# 2. An attacker has 60% of the hash rate. Can it spend Bob's shells?
# 3. Bob's payment had more than six confirmations in section 3, and Alice did not mine at all. Which assumption of section 5 was violated? Could Bob have noticed?
# 4. Why must a miner check that a block's target is the one that `next_target` prescribes, although easy blocks add little work?
#
# <details><summary>Answers</summary>
#
# 1. Once the interval is close to the network delay, many blocks are mined on outdated tips and become stale. That honest work is wasted, while an attacker who mines on its own branch wastes none, so it needs much less than half of the hash rate.
# 2. No. That needs Bob's signature, and other nodes reject an invalid block however much work it has. The attacker can reverse recent payments, including its own, and keep transactions out of the chain.
# 3. That the honest miners hear of each other's blocks quickly, and so work on one chain. Bob could have noticed that blocks were arriving at less than half of the usual rate.
# 4. Every block earns the full reward. A miner could extend the tip with easy blocks, create shells almost for free, and fill everyone's disk.
#
# </details>

# %% [markdown]
# ### In production
# - Bitcoin aims for a block every 10 minutes, adjusts its target every 2,016 blocks, and limits each adjustment to a factor of 4. Unlike ours, its adjustment subtracts the timestamps of the period's first and last blocks, so it measures only 2,015 intervals. The median time past serves as a lower bound on a new block's timestamp.
# - On 31 July and 1 August 2020, an attacker replaced more than 3,500 blocks of Ethereum Classic with a privately mined chain, and double-spent about 807,000 ETC. It had rented the hash rate, for about 17.5 BTC (Bitquery's analyses of the attack). Two more attacks followed that month. A chain with a low hash rate is vulnerable, because a majority is cheap to rent.
# - For a risk below 0.1% against 30% of the hash rate, the table in the white paper calls for 24 confirmations. The exact formula requires 32.

# %% [markdown]
# ### Going further
# - 15 min: raise `delay_ms` in section 2 to one, two and four seconds, and plot the fraction of stale blocks.
# - 1 h: give `SelfishMiner` and its opponent `retargets = True`. After how many periods has the selfish miner made up its initial loss?
# - An evening: implement GHOST, which at each fork follows the subtree with the most work, and repeat the experiment with long delays.
#
# ### Reading
# - Nakamoto, *Bitcoin: A Peer-to-Peer Electronic Cash System* (2008), sections 4, 5 and 11.
# - Rosenfeld, *Analysis of Hashrate-Based Double-Spending* (2014), for the exact formula.
# - Eyal and Sirer, *Majority Is Not Enough: Bitcoin Mining Is Vulnerable* (2014).
# - Grunspan and Pérez-Marco, *On Profitability of Selfish Mining* (2018).
# - Sompolinsky and Zohar, *Secure High-Rate Transaction Processing in Bitcoin* (2015), for GHOST.
