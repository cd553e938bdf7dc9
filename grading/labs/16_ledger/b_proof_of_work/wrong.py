"""Wrong answers for lab 16b, each with the check that must reject it."""

from grading.authoring.answers import answer


@answer("16.4", misconception="chooses the longest chain", rejected_by="follows_the_most_work")
def on_block(self, source, block):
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
            if block.header.height >= len(self.chain(self.tip)):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="breaks ties in favour of the newest block", rejected_by="keeps_the_first_tip")
def on_block(self, source, block):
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
            if self.chain_work(block.hash) >= self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="breaks ties by hash", rejected_by="keeps_the_first_tip")
def on_block(self, source, block):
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
            if (self.chain_work(block.hash), block.hash) > (self.chain_work(self.tip), self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="discards orphans", rejected_by="connects_orphans")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.request_blocks(source)
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="keeps one orphan per parent", rejected_by="connects_orphans")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans[block.header.parent_hash] = [block]
        self.request_blocks(source)
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="connects only one generation of orphans", rejected_by="follows_random_trees")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    ready, first = [block], block
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, []) if block == first else []


@answer("16.4", misconception="connects orphans only on the main chain", rejected_by="follows_large_trees")
def on_block(self, source, block):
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
            ready += self.orphans.pop(self.tip, [])


@answer(
    "16.4", misconception="requests the parent of an orphan only once", rejected_by="requests_missing_blocks"
)
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        if block.header.parent_hash not in self.orphans:
            self.request_blocks(source)
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="asks the first peer, not the sender", rejected_by="requests_missing_blocks")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(self.peers[0])
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="never requests missing blocks", rejected_by="recovers_from_partitions")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block):
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="ignores the result of connect", rejected_by="ignores_invalid_blocks")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    ready = [block]
    while ready:
        block = ready.pop()
        if self.connect(block) is not None:
            if self.chain_work(block.hash) > self.chain_work(self.tip):
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="an invalid orphan ends the work list", rejected_by="ignores_invalid_blocks")
def on_block(self, source, block):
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
        else:
            return


@answer("16.4", misconception="never leaves its own branch", rejected_by="deep_blocks_are_stable")
def on_block(self, source, block):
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
            if block.header.parent_hash == self.tip:
                self.set_tip(block.hash)
            ready += self.orphans.pop(block.hash, [])


@answer("16.4", misconception="ignores blocks below its tip", rejected_by="recovers_at_other_sizes")
def on_block(self, source, block):
    if block.header.height < len(self.chain(self.tip)):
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


@answer("16.5", misconception="discards reverted transactions", rejected_by="restores_reverted_transactions")
def reorg(self, old_tip, new_tip):
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in self.mempool if tx not in new]


@answer(
    "16.5",
    misconception="returns all reverted transactions, even those in the new chain",
    rejected_by="restores_reverted_transactions",
)
def reorg(self, old_tip, new_tip):
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in self.mempool if tx not in new] + [
        tx for block in self.chain(old_tip) if block not in self.chain(new_tip) for tx in block.transactions
    ]


@answer(
    "16.5", misconception="leaves mined transactions in the mempool", rejected_by="removes_mined_transactions"
)
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip) for tx in block.transactions]
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = self.mempool + [tx for tx in old if tx not in new]


@answer("16.5", misconception="forgets the pending transactions", rejected_by="converges_in_any_order")
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip) for tx in block.transactions]
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in old if tx not in new]


@answer("16.5", misconception="reverts only the old tip", rejected_by="survives_random_reorgs")
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip)[-1:] for tx in block.transactions]
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in old + self.mempool if tx not in new]


@answer(
    "16.5", misconception="looks only at the last block of the new chain", rejected_by="survives_many_reorgs"
)
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip) for tx in block.transactions]
    new = {tx for block in self.chain(new_tip)[-1:] for tx in block.transactions}
    self.mempool = [tx for tx in old + self.mempool if tx not in new]


@answer(
    "16.5",
    misconception="assumes that the new chain is at least as long",
    rejected_by="restores_reverted_transactions",
)
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip)[: len(self.chain(new_tip))] for tx in block.transactions]
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in old + self.mempool if tx not in new]


@answer(
    "16.5", misconception="compares nonces without their senders", rejected_by="removes_mined_transactions"
)
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip) for tx in block.transactions]
    new = {tx.nonce for block in self.chain(new_tip) for tx in block.transactions}
    self.mempool = [tx for tx in old + self.mempool if tx.nonce not in new]


@answer(
    "16.5",
    misconception="removes from the list while iterating over it",
    rejected_by="removes_mined_transactions",
)
def reorg(self, old_tip, new_tip):
    old = [tx for block in self.chain(old_tip) for tx in block.transactions]
    new = {tx for block in self.chain(new_tip) for tx in block.transactions}
    for tx in self.mempool:
        if tx in new:
            self.mempool.remove(tx)
    self.mempool += [tx for tx in old if tx not in new]


@answer("16.6", misconception="does not limit the adjustment", rejected_by="limits_the_adjustment")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    actual_ms = max(actual_ms, 1)
    return headers[-1].target * actual_ms // expected_ms


@answer("16.6", misconception="limits only decreases of the target", rejected_by="limits_the_adjustment")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    actual_ms = max(actual_ms, expected_ms // 4)
    return headers[-1].target * actual_ms // expected_ms


@answer("16.6", misconception="limits the adjustment to a factor of 2", rejected_by="scales_the_target")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    actual_ms = min(max(actual_ms, expected_ms // 2), expected_ms * 2)
    return headers[-1].target * actual_ms // expected_ms


@answer("16.6", misconception="adjusts in the wrong direction", rejected_by="restores_other_rates")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * expected_ms // actual_ms


@answer("16.6", misconception="reads single timestamps", rejected_by="tolerates_a_wrong_clock")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = headers[-1].timestamp_ms - headers[-1 - RETARGET_PERIOD].timestamp_ms
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * actual_ms // expected_ms


@answer("16.6", misconception="uses the median at only one end", rejected_by="scales_the_target")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) - headers[-1 - RETARGET_PERIOD].timestamp_ms
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * actual_ms // expected_ms


@answer("16.6", misconception="averages over the whole chain", rejected_by="restores_the_block_interval")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) * RETARGET_PERIOD // (len(headers) - 6)
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * actual_ms // expected_ms


@answer(
    "16.6", misconception="takes the median interval for the mean", rejected_by="restores_the_block_interval"
)
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = (
        RETARGET_PERIOD
        * sorted(headers[-n].timestamp_ms - headers[-n - 1].timestamp_ms for n in range(1, 20))[9]
    )
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * actual_ms // expected_ms


@answer("16.6", misconception="returns a float", rejected_by="scales_the_target")
def next_target(headers):
    expected_ms = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    actual_ms = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    actual_ms = min(max(actual_ms, expected_ms // 4), expected_ms * 4)
    return headers[-1].target * actual_ms / expected_ms


@answer(
    "16.7", misconception="uses the white paper's Poisson approximation", rejected_by="agrees_with_simulation"
)
def double_spend_probability(attacker_share, confirmations):
    q, p, n = (attacker_share, 1 - attacker_share, confirmations)
    if q >= p:
        return 1.0
    failure = 0.0
    for m in range(n):
        progress = math.exp(-n * q / p) * (n * q / p) ** m / math.factorial(m)
        failure += progress * (1 - (q / p) ** (n - m))
    return 1 - failure


@answer("16.7", misconception="requires a longer branch", rejected_by="agrees_with_simulation")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = (attacker_share, 1 - attacker_share, confirmations)
    if q >= p:
        return 1.0
    failure = 0.0
    for m in range(n + 1):
        progress = math.comb(m + n - 1, m) * p**n * q**m
        failure += progress * (1 - (q / p) ** (n - m + 1))
    return 1 - failure


@answer(
    "16.7",
    misconception="ignores the attacker's progress while the seller waits",
    rejected_by="handles_special_cases",
)
def double_spend_probability(attacker_share, confirmations):
    return min(1, attacker_share / max(1e-9, 1 - attacker_share)) ** confirmations


@answer("16.7", misconception="lets the last block be anyone's", rejected_by="agrees_with_simulation")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = (attacker_share, 1 - attacker_share, confirmations)
    if q >= p:
        return 1.0
    failure = 0.0
    for m in range(n):
        progress = math.comb(m + n, m) * p**n * q**m
        failure += progress * (1 - (q / p) ** (n - m))
    return 1 - failure


@answer("16.7", misconception="forgets attackers with a majority", rejected_by="handles_special_cases")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = (attacker_share, 1 - attacker_share, confirmations)
    if p == 0:
        return 1.0
    failure = 0.0
    for m in range(n):
        progress = math.comb(m + n - 1, m) * p**n * q**m
        failure += progress * (1 - (q / p) ** (n - m))
    return 1 - failure


@answer("16.7", misconception="rounds the result", rejected_by="matches_the_exact_formula")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = (attacker_share, 1 - attacker_share, confirmations)
    if q >= p:
        return 1.0
    failure = 0.0
    for m in range(n):
        progress = math.comb(m + n - 1, m) * p**n * q**m
        failure += progress * (1 - (q / p) ** (n - m))
    return round(1 - failure, 4)


@answer("16.4", misconception="ignores its own blocks", rejected_by="follows_the_most_work")
def on_block(self, source, block):
    if source == self.id or self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    todo = [block]
    while todo:
        b = todo.pop()
        if not self.connect(b):
            continue
        if self.chain_work(b.hash) > self.chain_work(self.tip):
            self.set_tip(b.hash)
        todo.extend(self.orphans.pop(b.hash, []))


@answer("16.4", misconception="refuses deep reorgs", rejected_by="follows_the_most_work")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    todo = [block]
    while todo:
        b = todo.pop()
        if not self.connect(b):
            continue
        if b.header.height + 30 > len(self.chain(self.tip)) and self.chain_work(b.hash) > self.chain_work(
            self.tip
        ):
            self.set_tip(b.hash)
        todo.extend(self.orphans.pop(b.hash, []))


@answer("16.4", misconception="keeps at most 100 orphans", rejected_by="connects_orphans")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        if len(self.orphans) < 100:
            self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    todo = [block]
    while todo:
        b = todo.pop()
        if not self.connect(b):
            continue
        if self.chain_work(b.hash) > self.chain_work(self.tip):
            self.set_tip(b.hash)
        todo.extend(self.orphans.pop(b.hash, []))


@answer("16.4", misconception="caches the best work in memory", rejected_by="follows_the_most_work")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    todo = [block]
    while todo:
        b = todo.pop()
        if not self.connect(b):
            continue
        if self.chain_work(b.hash) > self.orphans.get("best", 0):
            self.orphans["best"] = self.chain_work(b.hash)
            self.set_tip(b.hash)
        todo.extend(self.orphans.pop(b.hash, []))


@answer(
    "16.5",
    misconception="drops transactions after a gap in the nonces",
    rejected_by="removes_mined_transactions",
)
def reorg(self, old_tip, new_tip):
    old = [t for b in self.chain(old_tip) for t in b.transactions]
    new = {t for b in self.chain(new_tip) for t in b.transactions}
    self.mempool = [
        t
        for t in dict.fromkeys(self.mempool + old)
        if t not in new
        and (
            t.nonce == 0
            or any((u.sender, u.nonce + 1) == (t.sender, t.nonce) for u in [*new, *old, *self.mempool])
        )
    ]


@answer("16.5", misconception="reverts at most six blocks", rejected_by="restores_reverted_transactions")
def reorg(self, old_tip, new_tip):
    old = [t for b in self.chain(old_tip)[-6:] for t in b.transactions]
    new = {t for b in self.chain(new_tip) for t in b.transactions}
    self.mempool = [t for t in dict.fromkeys(self.mempool + old) if t not in new]


@answer("16.5", misconception="keeps at most 100 transactions", rejected_by="removes_mined_transactions")
def reorg(self, old_tip, new_tip):
    old = [t for b in self.chain(old_tip) for t in b.transactions]
    new = {t for b in self.chain(new_tip) for t in b.transactions}
    self.mempool = [t for t in dict.fromkeys(self.mempool + old) if t not in new][:100]


@answer(
    "16.5", misconception="drops transactions of unknown senders", rejected_by="removes_mined_transactions"
)
def reorg(self, old_tip, new_tip):
    old = [t for b in self.chain(old_tip) for t in b.transactions]
    new = {t for b in self.chain(new_tip) for t in b.transactions}
    self.mempool = [
        t
        for t in dict.fromkeys(self.mempool + old)
        if t not in new and t.sender in self.observe()["balances"]
    ]


@answer(
    "16.5",
    misconception="restores only affordable transactions",
    rejected_by="restores_reverted_transactions",
)
def reorg(self, old_tip, new_tip):
    old = [
        t
        for b in self.chain(old_tip)
        for t in b.transactions
        if t.amount <= self.observe()["balances"].get(t.sender, 0)
    ]
    new = {t for b in self.chain(new_tip) for t in b.transactions}
    self.mempool = [t for t in dict.fromkeys(self.mempool + old) if t not in new]


@answer(
    "16.6", misconception="keeps the target after a negative duration", rejected_by="limits_the_adjustment"
)
def next_target(headers):
    span = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    if span < 0:
        return headers[-1].target
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, span))
    return headers[-1].target * span // want


@answer("16.6", misconception="takes the median of five", rejected_by="tolerates_a_wrong_clock")
def next_target(headers):
    span = median_time_past(headers[-5:]) - median_time_past(headers[:-RETARGET_PERIOD][-5:])
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, span))
    return headers[-1].target * span // want


@answer("16.6", misconception="measures half a period", rejected_by="scales_the_target")
def next_target(headers):
    span = 2 * (median_time_past(headers) - median_time_past(headers[:-10]))
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, span))
    return headers[-1].target * span // want


@answer("16.6", misconception="measures one and a half periods", rejected_by="scales_the_target")
def next_target(headers):
    span = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    if len(headers) > 40:
        span = (median_time_past(headers) - median_time_past(headers[:-30])) * 2 // 3
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, span))
    return headers[-1].target * span // want


@answer(
    "16.6", misconception="keeps the target when a timestamp decreases", rejected_by="tolerates_a_wrong_clock"
)
def next_target(headers):
    span = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    if (
        any(a.timestamp_ms > b.timestamp_ms for a, b in zip(headers[-21:], headers[-20:], strict=False))
        and span > 0
    ):
        return headers[-1].target
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, span))
    return headers[-1].target * span // want


@answer("16.7", misconception="rounds to five places", rejected_by="matches_known_values")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = attacker_share, 1 - attacker_share, confirmations
    if q >= 0.5 or n == 0:
        return 1.0
    return round(1 - sum(math.comb(m + n - 1, m) * (p**n * q**m - p**m * q**n) for m in range(n)), 5)


@answer("16.7", misconception="caps the confirmations at 50", rejected_by="matches_known_values")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = attacker_share, 1 - attacker_share, min(confirmations, 50)
    if q >= 0.5 or n == 0:
        return 1.0
    return 1 - sum(math.comb(m + n - 1, m) * (p**n * q**m - p**m * q**n) for m in range(n))


@answer("16.7", misconception="stops at the first small term", rejected_by="matches_known_values")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = attacker_share, 1 - attacker_share, confirmations
    if q >= 0.5 or n == 0:
        return 1.0
    total = 0.0
    for m in range(500):
        term = math.comb(m + n - 1, m) * p**n * q**m
        if term < 1e-12:
            break
        total += term * (q / p) ** max(0, n - m)
    return total


@answer("16.7", misconception="rounds the share to whole percent", rejected_by="matches_known_values")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = round(attacker_share, 2), 1 - round(attacker_share, 2), confirmations
    if q >= 0.5 or n == 0:
        return 1.0
    return 1 - sum(math.comb(m + n - 1, m) * (p**n * q**m - p**m * q**n) for m in range(n))


@answer("16.7", misconception="gives up 20 blocks behind", rejected_by="matches_known_values")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = attacker_share, 1 - attacker_share, confirmations
    if q >= 0.5 or n == 0:
        return 1.0
    return 1 - sum(
        math.comb(m + n - 1, m) * (p**n * q**m - p**m * q**n)
        if n - m <= 20
        else math.comb(m + n - 1, m) * p**n * q**m
        for m in range(n)
    )


@answer(
    "16.5", misconception="drops what the new chain cannot pay for", rejected_by="removes_mined_transactions"
)
def reorg(self, old_tip, new_tip):
    old = [t for b in self.chain(old_tip) for t in b.transactions]
    new = {t for b in self.chain(new_tip) for t in b.transactions}
    self.mempool = [
        t
        for t in dict.fromkeys(self.mempool + old)
        if t not in new and t.amount <= self.observe()["balances"].get(t.sender, 0)
    ]


@answer("16.6", misconception="takes the absolute duration", rejected_by="limits_the_adjustment")
def next_target(headers):
    span = median_time_past(headers) - median_time_past(headers[:-RETARGET_PERIOD])
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, abs(span)))
    return headers[-1].target * span // want


@answer("16.6", misconception="takes the median of three", rejected_by="tolerates_a_wrong_clock")
def next_target(headers):
    span = median_time_past(headers[-3:]) - median_time_past(headers[:-RETARGET_PERIOD][-3:])
    want = RETARGET_PERIOD * BLOCK_INTERVAL_MS
    span = max(want // 4, min(want * 4, span))
    return headers[-1].target * span // want


@answer("16.7", misconception="truncates the sum at 150 attacker blocks", rejected_by="matches_known_values")
def double_spend_probability(attacker_share, confirmations):
    q, p, n = attacker_share, 1 - attacker_share, confirmations
    if q >= 0.5 or n == 0:
        return 1.0
    return sum(math.comb(m + n - 1, m) * p**n * q**m * (q / p) ** max(0, n - m) for m in range(150))


@answer("16.4", misconception="discards orphans that are far below the tip", rejected_by="connects_orphans")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    best, todo = self.tip, [block]
    while todo:
        one = todo.pop()
        if not self.connect(one):
            continue
        if self.chain_work(one.hash) > self.chain_work(best):
            best = one.hash
        todo.extend(self.orphans.pop(one.hash, []))
    self.set_tip(best)
    height = len(self.chain(best)) - 1
    self.orphans = {k: v for k, v in self.orphans.items() if v[0].header.height >= height - 6}


@answer("16.4", misconception="prefers its own block on a tie", rejected_by="keeps_the_first_tip")
def on_block(self, source, block):
    if self.has_block(block.hash):
        return
    if not self.has_block(block.header.parent_hash):
        self.orphans.setdefault(block.header.parent_hash, []).append(block)
        self.request_blocks(source)
        return
    best, todo = self.tip, [block]
    while todo:
        one = todo.pop()
        if not self.connect(one):
            continue
        if self.chain_work(one.hash) > self.chain_work(best) or (
            one.header.miner == self.id and self.chain_work(one.hash) == self.chain_work(best)
        ):
            best = one.hash
        todo.extend(self.orphans.pop(one.hash, []))
    self.set_tip(best)
