"""Correct answers for lab 16b that differ from the reference solutions."""

import math

from grading.authoring.answers import answer


@answer("16.4", variant="recursion, and 19 intervals")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans[block.hash] = block
        self.request_blocks(source)
    elif self.connect(block):
        self.set_tip(max(self.tip, block.hash, key=self.chain_work))
        for child in list(self.orphans.values()):
            if child.header.parent_hash == block.hash:
                self.on_block(source, child)


@answer("16.5", variant="recursion, and 19 intervals")
def reorg(self, old_tip, new_tip):
    used = {(tx.sender, tx.nonce) for block in self.chain(new_tip) for tx in block.transactions}
    candidates = set(self.mempool).union(*(block.transactions for block in self.chain(old_tip)))
    self.mempool = sorted((tx for tx in candidates if (tx.sender, tx.nonce) not in used), key=repr)


@answer("16.6", variant="recursion, and 19 intervals")
def next_target(headers):
    elapsed = median_time_past(headers) - median_time_past(headers[: 1 - RETARGET_PERIOD])
    factor = elapsed / (RETARGET_PERIOD * BLOCK_INTERVAL_MS)
    return int(headers[-1].target * max(0.25, min(4, factor)))


@answer("16.7", variant="recursion, and 19 intervals")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = attacker_share, 1 - attacker_share, confirmations
    if q >= 0.5 or n == 0:
        return 1
    return 1 - sum(math.comb(m + n - 1, m) * (p**n * q**m - p**m * q**n) for m in range(n + 1))


@answer("16.4", variant="one change of the tip, and 21 intervals")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    self.orphans[block.hash] = block
    if not self.has_block(block.header.parent_hash):
        self.request_blocks(source)
    best = self.tip
    for key, waiting in sorted(self.orphans.items(), key=lambda item: item[1].header.height):
        if self.has_block(waiting.header.parent_hash):
            del self.orphans[key]
            if self.connect(waiting) and self.chain_work(key) > self.chain_work(best):
                best = key
    self.set_tip(best)


@answer("16.5", variant="one change of the tip, and 21 intervals")
def reorg(self, old_tip, new_tip):
    old, new = self.chain(old_tip), self.chain(new_tip)
    shared = sum(one == other for one, other in zip(old, new, strict=False))
    for block in old[shared:]:
        self.mempool.extend(block.transactions)
    for block in new[shared:]:
        for tx in block.transactions:
            if tx in self.mempool:
                self.mempool.remove(tx)


@answer("16.6", variant="one change of the tip, and 21 intervals")
def next_target(headers):
    target = headers[-1].target
    if len(headers) == RETARGET_PERIOD + 1:
        return target
    elapsed = median_time_past(headers) - median_time_past(headers[: -RETARGET_PERIOD - 1])
    return min(4 * target, max(target // 4, target * elapsed // (RETARGET_PERIOD * BLOCK_INTERVAL_MS)))


@answer("16.7", variant="one change of the tip, and 21 intervals")
def double_spend_probability(attacker_share, confirmations):
    if attacker_share >= 0.5:
        return 1.0
    q, p = attacker_share, 1 - attacker_share
    term, total = p**confirmations, 0.0
    for m in range(2_000):
        total += term * (q / p) ** max(0, confirmations - m)
        term *= q * (m + confirmations) / (m + 1)
    return total


@answer("16.4", variant="remembers invalid hashes")
def on_block(self, source, block):
    if self.has_block(block.hash) or ("bad", block.hash) in self.orphans:
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    todo = [block]
    while todo:
        b = todo.pop()
        if not self.connect(b):
            self.orphans["bad", b.hash] = True
            continue
        if self.chain_work(b.hash) > self.chain_work(self.tip):
            self.set_tip(b.hash)
        todo.extend(self.orphans.pop(b.hash, []))


@answer("16.4", variant="a fixed point over all waiting blocks")
def on_block(self, source, block):
    if not self.has_block(block.hash):
        self.orphans[block.hash] = block
    tips = [self.tip]
    while ready := [key for key, one in self.orphans.items() if self.has_block(one.header.parent_hash)]:
        tips += [key for key in ready if self.connect(self.orphans.pop(key))]
    self.set_tip(max(tips, key=self.chain_work))
    if block.hash in self.orphans:
        self.request_blocks(source)
