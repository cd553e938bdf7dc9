"""Lab 17a: correct answers that differ from the reference solution."""

from grading.authoring.answers import answer


@answer("17.1", variant="explicit loops, two of four")
def endorse(self, proposal):
    stub = ChaincodeStub(WorldState(self.state.entries()), proposal)
    self.invoke_chaincode(stub)
    reads, queries, writes = {}, [], {}
    for key in stub.keys_read:
        reads[key] = self.state.version(key)
    for start, end in stub.ranges_read:
        found = [(key, version) for key, _, version in self.state.entries() if start <= key < end]
        queries.append(RangeQuery(start, end, frozenset(found)))
    for key, value in reversed(stub.writes):
        writes.setdefault(key, value)
    rwset = ReadWriteSet(frozenset(reads.items()), frozenset(queries), frozenset(writes.items()))
    return ProposalResponse(stub.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.2", variant="explicit loops, two of four")
def evaluate_policy(policy, endorsements, digest):
    signers = {
        e.organization
        for e in endorsements
        if e.digest == digest and verify_signature(e.organization, e.digest, e.signature)
    }

    def holds(node):
        match node:
            case "AND", *parts:
                return all(map(holds, parts))
            case "OR", *parts:
                return any(map(holds, parts))
            case "OutOf", count, *parts:
                return sum(map(holds, parts)) >= count
        return node in signers

    return holds(policy)


@answer("17.2", variant="explicit loops, two of four")
def certification_policy():
    return ("OutOf", 2, *ORGANIZATIONS)


@answer("17.2", variant="one trader and one auditor")
def certification_policy():
    return ("AND", ("OR", "farm", "retailer"), ("OR", "lab", "inspector"))


@answer("17.3", variant="one trader and one auditor")
def validate_and_commit(self, block):
    def code_of(index, tx):
        earlier = [other.proposal.tx_id for other in block.transactions[:index]]
        if tx.proposal.tx_id in self.status or tx.proposal.tx_id in earlier:
            return DUPLICATE_TXID
        if not evaluate_policy(self.policy(), tx.endorsements, result_digest(tx.proposal, tx.rwset)):
            return ENDORSEMENT_POLICY_FAILURE
        for key, version in tx.rwset.reads:
            if self.state.version(key) != version:
                return MVCC_READ_CONFLICT
        for query in tx.rwset.range_queries:
            now = {key: self.state.version(key) for key in self.state.keys_in_range(query.start, query.end)}
            if now != dict(query.results):
                return PHANTOM_READ_CONFLICT
        return VALID

    codes = ()
    for index, tx in enumerate(block.transactions):
        codes += (code_of(index, tx),)
        for key, value in tx.rwset.writes if codes[-1] == VALID else ():
            self.state.put(key, value, (block.number, index))
    self.append_block(block, codes)


@answer("17.3", variant="validates on a table of versions, signatures last, and writes in one batch")
def validate_and_commit(self, block):
    versions = {key: version for key, _, version in self.state.entries()}
    ids, batch, codes = [tx.proposal.tx_id for tx in block.transactions], {}, []
    for index, tx in enumerate(block.transactions):
        holds = {
            PHANTOM_READ_CONFLICT: all(
                dict(q.results) == {k: v for k, v in versions.items() if v and q.start <= k < q.end}
                for q in tx.rwset.range_queries
            ),
            MVCC_READ_CONFLICT: all(versions.get(key) == version for key, version in tx.rwset.reads),
            DUPLICATE_TXID: ids.index(ids[index]) == index and ids[index] not in self.status,
            ENDORSEMENT_POLICY_FAILURE: evaluate_policy(
                self.policy(), tx.endorsements, result_digest(tx.proposal, tx.rwset)
            ),
        }
        codes.append(next((code for code in holds if not holds[code]), VALID))
        for key, value in tx.rwset.writes if codes[-1] == VALID else ():
            batch[key] = value, (block.number, index)
            versions[key] = None if value is None else (block.number, index)
    self.append_block(block, codes)
    for key, entry in batch.items():
        self.state.put(key, *entry)


@answer("17.3", variant="checks the policy before duplicates")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen and evaluate_policy(self.policy(), tx.endorsements, digest):
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any((state.version(key) != old for key, old in tx.rwset.reads)):
            code = MVCC_READ_CONFLICT
        elif any(
            q.results != {(key, state.version(key)) for key in state.keys_in_range(q.start, q.end)}
            for q in tx.rwset.range_queries
        ):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for key, value in tx.rwset.writes:
                state.put(key, value, (block.number, index))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)
