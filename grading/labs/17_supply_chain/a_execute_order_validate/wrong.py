"""Lab 17a: wrong answers, each named after its misconception."""

from grading.authoring.answers import answer


@answer(
    "17.1", misconception="applies the writes during endorsement", rejected_by="endorsement_changes_nothing"
)
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    for key, value in writes:
        self.state.put(key, value, (self.height + 1, 0))
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer(
    "17.1",
    misconception="endorses a proposal that the chaincode rejected",
    rejected_by="endorsement_changes_nothing",
)
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    try:
        self.invoke_chaincode(stub)
    except ChaincodeError:
        stub.writes.clear()

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="omits absent keys from the read set", rejected_by="records_read_versions")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys if self.state.version(key))

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="omits reads of keys that it also writes", rejected_by="records_read_versions")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(set(stub.keys_read) - set(dict(writes))), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="treats every write as a read", rejected_by="records_read_versions")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions([*stub.keys_read, *dict(writes)]), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="omits empty ranges", rejected_by="records_range_queries")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds)))
        for bounds in stub.ranges_read
        if self.state.keys_in_range(*bounds)
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="records only the last range", rejected_by="endorses_random_scripts")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds)))
        for bounds in stub.ranges_read[-1:]
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="keeps every write to a key", rejected_by="records_last_writes")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(stub.writes)
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="drops deletions", rejected_by="records_last_writes")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset((k, v) for k, v in dict(stub.writes).items() if v is not None)
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.1", misconception="signs only the writes", rejected_by="signs_the_result")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds))) for bounds in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(
        proposal.tx_id, rwset, self.sign(proposal, ReadWriteSet(frozenset(), frozenset(), writes))
    )


@answer(
    "17.2", misconception="counts signatures instead of organizations", rejected_by="counts_organizations"
)
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        return any(
            verify_signature(policy, digest, endorsement.signature)
            for endorsement in endorsements
            if endorsement.organization == policy
        )
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    if operator == "OutOf" and len(set(parts)) == len(parts) and all(isinstance(p, str) for p in parts):
        return (
            sum(
                e.organization in parts and verify_signature(e.organization, digest, e.signature)
                for e in endorsements
            )
            >= needed
        )
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed


@answer("17.2", misconception="does not compare the signed results", rejected_by="ignores_other_endorsements")
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        return any(
            verify_signature(policy, endorsement.digest, endorsement.signature)
            for endorsement in endorsements
            if endorsement.organization == policy
        )
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed


@answer("17.2", misconception="does not verify signatures", rejected_by="ignores_other_endorsements")
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        return any(
            endorsement.digest == digest for endorsement in endorsements if endorsement.organization == policy
        )
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed


@answer(
    "17.2",
    misconception="looks only at the last endorsement of an organization",
    rejected_by="ignores_other_endorsements",
)
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        latest = {e.organization: e.signature for e in endorsements}
        return verify_signature(policy, digest, latest.get(policy, ""))
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed


@answer("17.2", misconception="OutOf means exactly n", rejected_by="evaluates_nested_policies")
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        return any(
            verify_signature(policy, digest, endorsement.signature)
            for endorsement in endorsements
            if endorsement.organization == policy
        )
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) == needed if operator == "OutOf" else sum(results) >= needed


@answer("17.2", misconception="AND and OR have two operands", rejected_by="evaluates_nested_policies")
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        return any(
            verify_signature(policy, digest, endorsement.signature)
            for endorsement in endorsements
            if endorsement.organization == policy
        )
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        parts = parts[:2]
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed


@answer("17.2", misconception="matches organizations by substring", rejected_by="evaluates_random_policies")
def evaluate_policy(policy, endorsements, digest):
    if isinstance(policy, str):
        return any(
            verify_signature(e.organization, digest, e.signature)
            for e in endorsements
            if policy in e.organization
        )
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed


@answer("17.2", misconception="the farm has a veto", rejected_by="policy_tolerates_one_organization")
def certification_policy():
    return ("AND", "farm", ("OR", "lab", "inspector"))


@answer(
    "17.2", misconception="the inspector is trusted alone", rejected_by="policy_tolerates_one_organization"
)
def certification_policy():
    return ("OR", "inspector", ("AND", "farm", "lab"))


@answer("17.2", misconception="everyone must sign", rejected_by="survives_an_outage")
def certification_policy():
    return ("AND", *ORGANIZATIONS)


@answer("17.2", misconception="any one organization is enough", rejected_by="survives_faults")
def certification_policy():
    return ("OR", *ORGANIZATIONS)


@answer(
    "17.3", misconception="numbers only the valid transactions", rejected_by="serializable_in_block_order"
)
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for tx in block.transactions:
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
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
                state.put(key, value, (block.number, codes.count(VALID)))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)


@answer("17.3", misconception="uses the height as the block number", rejected_by="applies_valid_writes")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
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
                state.put(key, value, (self.height, index))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)


@answer(
    "17.3",
    misconception="validates against the state at the start of the block",
    rejected_by="detects_stale_reads",
)
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    before = WorldState(state.entries())
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any((before.version(key) != old for key, old in tx.rwset.reads)):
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


@answer(
    "17.3",
    misconception="repeats range queries on the state at the start of the block",
    rejected_by="detects_phantoms",
)
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    before = WorldState(state.entries())
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any((state.version(key) != old for key, old in tx.rwset.reads)):
            code = MVCC_READ_CONFLICT
        elif any(
            q.results != {(key, before.version(key)) for key in before.keys_in_range(q.start, q.end)}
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


@answer("17.3", misconception="ignores reads of absent keys", rejected_by="detects_stale_reads")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any((state.version(key) != old for key, old in tx.rwset.reads if old)):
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


@answer(
    "17.3", misconception="removes invalid transactions from the block", rejected_by="enforces_the_policy"
)
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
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
    kept = tuple(tx for tx, code in zip(block.transactions, codes, strict=True) if code == VALID)
    self.append_block(Block(block.number, block.previous_hash, kept), [VALID] * len(kept))


@answer("17.3", misconception="takes the digest from an endorsement", rejected_by="enforces_the_policy")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = tx.endorsements[0].digest if tx.endorsements else ""
        if tx.proposal.tx_id in seen:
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


@answer("17.3", misconception="ignores the configured policy", rejected_by="enforces_the_policy")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(("AND", "farm", "lab"), tx.endorsements, digest):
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


@answer("17.3", misconception="checks only the keys that a range query found", rejected_by="detects_phantoms")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any((state.version(key) != old for key, old in tx.rwset.reads)):
            code = MVCC_READ_CONFLICT
        elif any(
            q.results != {(key, state.version(key)) for key, _ in q.results} for q in tx.rwset.range_queries
        ):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for key, value in tx.rwset.writes:
                state.put(key, value, (block.number, index))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)


@answer(
    "17.3",
    misconception="compares the keys of a range but not their versions",
    rejected_by="serializable_over_many_blocks",
)
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any((state.version(key) != old for key, old in tx.rwset.reads)):
            code = MVCC_READ_CONFLICT
        elif any(
            sorted(dict(q.results)) != state.keys_in_range(q.start, q.end) for q in tx.rwset.range_queries
        ):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for key, value in tx.rwset.writes:
                state.put(key, value, (block.number, index))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)


@answer("17.3", misconception="misses duplicates within a block", rejected_by="rejects_duplicates")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in self.status:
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


@answer("17.3", misconception="remembers only valid transaction ids", rejected_by="rejects_duplicates")
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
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
        if code == VALID:
            seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)


@answer("17.3", misconception="a transaction has at most one defect", rejected_by="reports_the_first_code")
def validate_and_commit(self, block):
    state, seen, codes = self.state, set(self.status), []
    for index, tx in enumerate(block.transactions):
        defects = [DUPLICATE_TXID] if tx.proposal.tx_id in seen else []
        if not evaluate_policy(self.policy(), tx.endorsements, result_digest(tx.proposal, tx.rwset)):
            defects.append(ENDORSEMENT_POLICY_FAILURE)
        if any(state.version(key) != old for key, old in tx.rwset.reads):
            defects.append(MVCC_READ_CONFLICT)
        for q in tx.rwset.range_queries:
            if q.results != {(key, state.version(key)) for key in state.keys_in_range(q.start, q.end)}:
                defects.append(PHANTOM_READ_CONFLICT)
        for key, value in () if defects else tx.rwset.writes:
            state.put(key, value, (block.number, index))
        seen.add(tx.proposal.tx_id)
        codes.append("".join(defects) or VALID)
    self.append_block(block, codes)


@answer(
    "17.3", misconception="does not check read versions", rejected_by="survives_faults_with_five_orderers"
)
def validate_and_commit(self, block):
    state, seen, codes = (self.state, set(self.status), [])
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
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


@answer("17.1", misconception="caches responses by transaction id", rejected_by="simulates_on_current_state")
def endorse(self, proposal):
    cache = self.__dict__.setdefault("cache", {})
    if proposal.tx_id in cache:
        return cache[proposal.tx_id]
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)
    reads = frozenset((k, self.state.version(k)) for k in stub.keys_read)
    ranges = frozenset(
        RangeQuery(s, e, frozenset((k, self.state.version(k)) for k in self.state.keys_in_range(s, e)))
        for s, e in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(reads, ranges, writes)
    cache[proposal.tx_id] = ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))
    return cache[proposal.tx_id]


@answer("17.1", misconception="omits reads that a range covers", rejected_by="records_read_versions")
def endorse(self, proposal):
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)
    reads = frozenset(
        (k, self.state.version(k)) for k in stub.keys_read if not any(s <= k < e for s, e in stub.ranges_read)
    )
    ranges = frozenset(
        RangeQuery(s, e, frozenset((k, self.state.version(k)) for k in self.state.keys_in_range(s, e)))
        for s, e in stub.ranges_read
    )
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(reads, ranges, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))


@answer("17.2", misconception="early exit misses OutOf 0", rejected_by="evaluates_nested_policies")
def evaluate_policy(policy, endorsements, digest):
    signers = {e.organization for e in endorsements if verify_signature(e.organization, digest, e.signature)}

    def ok(p):
        if isinstance(p, str):
            return p in signers
        if p[0] == "AND":
            return all(ok(q) for q in p[1:])
        if p[0] == "OR":
            return any(ok(q) for q in p[1:])
        n = 0
        for q in p[2:]:
            n += ok(q)
            if n == p[1] and n:
                return True
        return False

    return ok(policy)


@answer(
    "17.3",
    misconception="persists seen ids, so replay after a crash sees duplicates",
    rejected_by="rejects_duplicates",
)
def validate_and_commit(self, block):
    codes, seen = [], set(self.storage.get("seen", ()))
    for i, tx in enumerate(block.transactions):
        rw = tx.rwset
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, result_digest(tx.proposal, rw)):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any(self.state.version(k) != v for k, v in rw.reads):
            code = MVCC_READ_CONFLICT
        elif any(
            {(k, self.state.version(k)) for k in self.state.keys_in_range(q.start, q.end)} != q.results
            for q in rw.range_queries
        ):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for k, v in rw.writes:
                self.state.put(k, v, (block.number, i))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.storage.save(seen=tuple(sorted(seen)))
    self.append_block(block, codes)


@answer(
    "17.2", variant="compares signatures without regard to case", rejected_by="ignores_other_endorsements"
)
def evaluate_policy(policy, endorsements, digest):
    signers = {
        e.organization for e in endorsements if verify_signature(e.organization, digest, e.signature.lower())
    }

    def holds(p):
        if isinstance(p, str):
            return p in signers
        if p[0] == "OutOf":
            return sum(map(holds, p[2:])) >= p[1]
        return (all if p[0] == "AND" else any)(map(holds, p[1:]))

    return holds(policy)


@answer("17.2", variant="compares signatures without regard to case")
def certification_policy():
    return ("OutOf", 2, "farm", "lab", "inspector", "retailer")


@answer(
    "17.3",
    misconception="accepts a read version that is newer than the current one",
    rejected_by="detects_stale_reads",
)
def validate_and_commit(self, block):
    seen, codes = set(self.status), []
    for i, tx in enumerate(block.transactions):
        rw = tx.rwset
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, result_digest(tx.proposal, rw)):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any(
            (self.state.version(k) is None) != (v is None) or (v is not None and self.state.version(k) > v)
            for k, v in rw.reads
        ):
            code = MVCC_READ_CONFLICT
        elif any(
            {(k, self.state.version(k)) for k in self.state.keys_in_range(q.start, q.end)} != q.results
            for q in rw.range_queries
        ):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for k, v in rw.writes:
                self.state.put(k, v, (block.number, i))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)


@answer(
    "17.3",
    misconception="ignores keys that it writes when it compares ranges",
    rejected_by="detects_phantoms",
)
def validate_and_commit(self, block):
    seen, codes = set(self.status), []
    for i, tx in enumerate(block.transactions):
        rw = tx.rwset
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, result_digest(tx.proposal, rw)):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any(self.state.version(k) != v for k, v in rw.reads):
            code = MVCC_READ_CONFLICT
        elif any(
            {
                (k, self.state.version(k))
                for k in self.state.keys_in_range(q.start, q.end)
                if k not in dict(rw.writes)
            }
            != {r for r in q.results if r[0] not in dict(rw.writes)}
            for q in rw.range_queries
        ):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for k, v in rw.writes:
                self.state.put(k, v, (block.number, i))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)
