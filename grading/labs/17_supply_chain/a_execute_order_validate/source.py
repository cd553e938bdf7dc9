# %% part=execute_order_validate

# %% [markdown]
# # Lab 17a: Execute-order-validate on a permissioned ledger
# > Eleven people in three towns fall ill after eating mango salad. Within an hour, inspectors know which shops sold it. But nobody can identify the farm before Friday, so every mango in the country is thrown away.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of a replicated log (lab 09) and of hashes and signatures (lab 16), but none of their code; lab 12c is useful background |
# | You will be able to | endorse a transaction by simulating it; evaluate and design an endorsement policy; validate blocks with optimistic concurrency control; explain what a hot key costs |
# | Read first | Androulaki et al. 2018, *Hyperledger Fabric*, section 2.2 |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_a_chaincode import *
from given_a_client import *
from given_a_orderer import *
from given_a_peer import *

# %% [markdown]
# ## 1. Order-execute
# Tracing the fruit takes days because every company keeps its own records.
# A shared database would be faster, but nobody wants a competitor or a supplier to control it.
#
# A **permissioned ledger** is a replicated log that a known set of organizations maintain together.
# Ours has four: a farm, a testing lab, an inspector and a retailer.
# Each runs **peers**, which store the log as a chain of blocks, along with the resulting key-value **world state**.
# Only a **smart contract**, a program that all of them have approved, may change that state.
# We follow Hyperledger Fabric, which calls such a program **chaincode**.
#
# The obvious design is state-machine replication: agree on the order of the requests, then let every peer execute them.
# Here is a contract that records when a lot (a batch of fruit) arrives.

# %% run
import demos

show_source(ClockPeer)

# %% predict
predict("17.1", "Four honest peers with perfectly synchronized clocks execute "
                "the same request. Do they end up with the same state?",
        key="order_execute", options={"same": "yes", "differ": "no"})

# %% run
arrival = {"farm_app": [("record_arrival", "H1")]}
run = simulate(OrderExecutePeer, deployment("OrderExecutePeer"),
               client=OrderExecuteClient, workload=arrival, delay_ms=(2, 9))
print(*demos.states(run).items(), sep="\n")
reveal("order_execute", "differ" if run.violation else "same",
       f"The {run.violation.what}." if run.violation else "")

# %% [markdown]
# The clocks agree, but the block reaches each peer at a different time.
# The simulation stops as soon as two peers disagree; the others have not received the block yet.
# State-machine replication requires **determinism**: the same input must give the same result on every replica.
# One careless call to the clock has made the replicas diverge, and with many companies writing contracts, someone will make that mistake.

# %% claim
states = [state for state in demos.states(run).values() if state]
assert len(states) == 2
assert states[0] != states[1]
assert "state hash" in run.violation.what

# %% [markdown]
# ## 2. Execute, order, validate
# Fabric runs the contract *before* ordering, and replicates its result.
# This architecture is called **execute-order-validate**:
#
# 1. **Execute.** A client sends a proposal to several **endorsing peers**. Each simulates the chaincode without changing its state, and signs the result. That signature is an **endorsement**.
# 2. **Order.** The client submits the result and its endorsements as a transaction. The **ordering service** puts transactions into blocks, without inspecting them.
# 3. **Validate.** Every peer checks that each transaction has enough endorsements and that its reads are still current, and only then applies its writes.

# %% run
from diagram_notes import LABELS, phases

spacetime(demos.one_transaction(), notes=phases, labels=LABELS,
          nodes=("farm1", "farm_app", "lab1", "orderer1", "orderer2"),
          title="One transaction: execute, order, validate")

# %% claim
assert "1. executes" in output
assert "2. orders" in output
assert "3. validates" in output

# %% [markdown]
# The diagram shows two of the four organizations, and two of the three orderers.
# In the last message, the peer of the client's own organization reports that the transaction is valid.
#
# You write the first and third phases.
# The ordering service is given: three replicas that tolerate one crash.
#
# Fabric's ordering service uses Raft.
# Ours uses Viewstamped Replication, a close relative, so that you do not need lab 09.
# In both, a leader appends blocks to a log, and a block is final once a majority has stored it.
# They differ after a failure: Raft elects a replica whose log is up to date, whereas our replicas lead in turn, and the new leader adopts the most recent log of a majority.
# Ours sends whole logs to do that, and has no snapshots or membership changes.
#
# `sha`, `sign` and `verify_signature` have the same interface as in lab 16.
# To keep the runs fast, the signatures here are simulated with a hash, and we assume that no node signs in another's name.
#
# ## 3. Endorsement
# Chaincode reaches the world state only through a **stub**, which has the methods `get_state` and `put_state`.

# %% predict
predict("17.1", "A key holds 1. Chaincode writes 2 to it and then reads it. "
                "What does it get?", key="read_own_write",
        options={"1": "1", "2": "2"})

# %% run
stub = ChaincodeStub(WorldState([("a", 1, (1, 0))]),
                     Proposal("t1", "farm", "demo", ()))
stub.put_state("a", 2)
reveal("read_own_write", str(stub.get_state("a")),
       f"stub.writes is {stub.writes}.")

# %% [markdown]
# The chaincode sees a snapshot, without even its own writes, which the stub only logs.
# Here are the stub and the contract for this notebook.
# `stub.creator` is the organization that signed the proposal, and `require` raises `ChaincodeError` if its condition is false.

# %% claim
assert stub.get_state("a") == 1

# %% run
show_source(ChaincodeStub, Registry)

# %% [markdown]
# The result of a simulation is a **read-write set**: the keys that were read, each with its version, and the values to be written.
# A key's **version** is the pair (block number, index in the block) of the transaction that last wrote it.

# %% run
show_source(Proposal, ReadWriteSet, RangeQuery, ProposalResponse)

# %% [markdown]
# ### Exercise 17.1: endorse a proposal

# %% exercise=17.1
@exercise("17.1", into=Peer)                    # about 12 lines
def endorse(self, proposal: Proposal) -> ProposalResponse:
    """Simulate a proposal, and return its signed read-write set.

    - Run `self.invoke_chaincode(stub)` on a new `ChaincodeStub` over
      `self.state`. Do not catch ChaincodeError: the caller reports it.
    - Simulate every proposal, even a repeated one: the state may have changed.
    - Leave the world state unchanged. As in Fabric, there is no
      read-your-writes within a transaction.
    - `reads` has (key, version) for exactly the keys passed to `get_state`.
      An absent key has the version None.
    - `range_queries` has a RangeQuery for every range that was read, with the
      keys and versions in it, even if there are none.
    - `writes` has the last value written to each key, even if that is None.
    - The endorsement is `self.sign(proposal, rwset)`.

    `self.state.version(key)` returns a version or None, and
    `self.state.keys_in_range(start, end)` returns a list of keys.
    """
    # STUB: run the chaincode, then turn the stub's logs into frozensets
    # BEGIN SOLUTION
    stub = ChaincodeStub(self.state, proposal)
    self.invoke_chaincode(stub)

    def with_versions(keys):
        return frozenset((key, self.state.version(key)) for key in keys)

    queries = frozenset(
        RangeQuery(*bounds, with_versions(self.state.keys_in_range(*bounds)))
        for bounds in stub.ranges_read)
    writes = frozenset(dict(stub.writes).items())
    rwset = ReadWriteSet(with_versions(stub.keys_read), queries, writes)
    return ProposalResponse(proposal.tx_id, rwset, self.sign(proposal, rwset))
    # END SOLUTION

# %% check=17.1
check("17.1")

# %% hints=17.1
# - After the chaincode has run, the stub has three logs: `keys_read`, `ranges_read` and `writes`. Each becomes one field of the read-write set.
# - The state has not changed since the chaincode read it, so you can look up the versions afterwards. A dict keeps only the last value of each key.
# - `reads = frozenset((k, self.state.version(k)) for k in stub.keys_read)`. Build the `results` of each `RangeQuery` in the same way from `self.state.keys_in_range(start, end)`, and use `frozenset(dict(stub.writes).items())` for the writes.

# %% [markdown]
# ## 4. Endorsement policies
# A signature shows who claims a result, but one organization could be lying.
# An **endorsement policy** says which organizations must have signed the *same* result.
#
# | policy | is satisfied if |
# |---|---|
# | `"farm"` | the farm has signed |
# | `("AND", p1, p2, ...)` | all of the sub-policies are satisfied |
# | `("OR", p1, p2, ...)` | at least one of them is satisfied |
# | `("OutOf", n, p1, p2, ...)` | at least `n` of them are satisfied |
#
# For example, `("AND", "farm", ("OR", "lab", "inspector"))` needs the farm and one of the two others.
# Endorsers sign a digest that covers both the proposal and its read-write set.
# The client assembles the list of endorsements, so it may contain anything.

# %% run
show_source(Endorsement, result_digest)

# %% [markdown]
# ### Exercise 17.2: evaluate and design a policy

# %% exercise=17.2
@exercise("17.2", into=Policies)                # about 10 lines
def evaluate_policy(policy: Policy, endorsements: tuple[Endorsement, ...],
                    digest: str) -> bool:
    """Return whether the organizations that signed `digest` satisfy `policy`.

    - Policies have the four forms in the table above, nested to any depth.
    - An endorsement counts only if its organization really signed `digest`.
      Ignore all others; they do not make the result False.
    - Several endorsements from one organization count as one, but that one
      satisfies every mention of the organization in the policy.

    Use `verify_signature(organization, digest, signature)`.
    """
    # STUB: find the signers, then evaluate the policy recursively
    # BEGIN SOLUTION
    if isinstance(policy, str):
        return any(verify_signature(policy, digest, endorsement.signature)
                   for endorsement in endorsements
                   if endorsement.organization == policy)
    operator, *parts = policy
    if operator == "OutOf":
        needed, *parts = parts
    else:
        needed = len(parts) if operator == "AND" else 1
    results = [evaluate_policy(part, endorsements, digest) for part in parts]
    return sum(results) >= needed
    # END SOLUTION

@exercise("17.2", into=Policies)                # 1 line
def certification_policy() -> Policy:
    """Return a policy over "farm", "lab", "inspector" and "retailer".

    - No organization can satisfy it alone, because any one may be bribed.
    - No organization can veto it: the other three together satisfy it.

    Our peers apply this policy to every transaction.
    """
    # STUB: several policies meet these requirements
    # BEGIN SOLUTION
    return ("OutOf", 3, "farm", "lab", "inspector", "retailer")
    # END SOLUTION

# %% check=17.2
check("17.2")

# %% hints=17.2
# - Separate two questions: which organizations have a valid signature over `digest`, and does that set satisfy the policy?
# - A string is the base case. Otherwise, count the satisfied sub-policies: AND needs all of them, OR needs one, and OutOf needs `policy[1]`. For your own policy, check each organization alone, and each set of three.
# - `signers = {e.organization for e in endorsements if verify_signature(e.organization, digest, e.signature)}`. Verify against the argument `digest`, not `e.digest`. For the policy, try a threshold that is above 1 and below 4.

# %% [markdown]
# Now we run the contract from section 1 again, this time with endorsement.

# %% run
run = simulate(ClockPeer, deployment("ClockPeer"), client=Gateway,
               workload=arrival, delay_ms=(2, 9), until_ms=600)
print(*demos.states(run).items(), sep="\n")
print("The client is in the phase:", run.observe("farm_app").get("phase"))

# %% [markdown]
# Each peer signs a different arrival time, so the client never collects matching endorsements.
# The transaction is stuck, but the peers still agree.
# Non-determinism now costs the liveness of one transaction, whereas under order-execute it broke the safety of the whole ledger.
#
# ## 5. Validation
# Time passes between endorsement and ordering, and other transactions may commit in between.
# Fabric takes no locks. It uses **optimistic concurrency control**, and detects conflicts afterwards.
# The goal is **serializability**: the final state must equal the result of executing the valid transactions one at a time, in ledger order.
# A validating peer does not run the chaincode again, so it has to decide from the read-write set.
#
# Each transaction gets a validation code, a constant whose value is its own name:
#
# | code | meaning |
# |---|---|
# | `VALID` | The transaction takes effect. |
# | `DUPLICATE_TXID` | Its id has been used before. |
# | `ENDORSEMENT_POLICY_FAILURE` | It lacks the required endorsements. |
# | `MVCC_READ_CONFLICT` | A read of a single key is stale. This is an **MVCC read conflict**; MVCC stands for multi-version concurrency control. |
# | `PHANTOM_READ_CONFLICT` | The result of a range query is stale. This is a **phantom read**. |
#
# Every peer validates the same blocks in the same order, so all reach the same verdicts without exchanging a message.

# %% claim solved
assert run.violation is None
assert run.observe("farm_app")["phase"] == "endorsing"
assert not any(demos.states(run).values())

# %% run
show_source(Transaction, Block)

# %% [markdown]
# ### Exercise 17.3: validate and commit a block

# %% exercise=17.3
@exercise("17.3", into=Peer)                    # about 22 lines
def validate_and_commit(self, block: Block) -> None:
    """Decide which of a block's transactions are valid, and commit the block.

    Clients may alter or resubmit a transaction. Whatever they send:

    - Integrity: a transaction takes effect only if organizations that satisfy
      `self.policy()` have signed exactly its proposal and its result.
    - No replay: of all transactions on the ledger with one `proposal.tx_id`,
      valid or not, only the first may take effect.
    - Serializability: if the valid transactions ran one at a time in ledger
      order, each would see the same keys and versions as its endorsers did,
      and together they would produce `self.state`.
    - Progress: every transaction that these properties allow is valid.
    - Auditability: the chain holds the block exactly as it was ordered. The
      code of an invalid transaction names any one of its defects.

    `self.append_block(block, codes)` extends the chain, and adds the block's
    ids to the dict `self.status`. It takes one code for each transaction.
    `self.state` has `version`, `keys_in_range` and `put(key, value, version)`,
    where a version is (block.number, index in block.transactions).
    You may use `evaluate_policy` and `result_digest`. A restarted peer replays
    its blocks through this method, and must get the same codes and state.
    """
    # STUB: what may have happened since a transaction was endorsed?
    # BEGIN SOLUTION
    state, seen, codes = self.state, set(self.status), []
    for index, tx in enumerate(block.transactions):
        digest = result_digest(tx.proposal, tx.rwset)
        if tx.proposal.tx_id in seen:
            code = DUPLICATE_TXID
        elif not evaluate_policy(self.policy(), tx.endorsements, digest):
            code = ENDORSEMENT_POLICY_FAILURE
        elif any(state.version(key) != old for key, old in tx.rwset.reads):
            code = MVCC_READ_CONFLICT
        elif any(q.results != {(key, state.version(key))
                               for key in state.keys_in_range(q.start, q.end)}
                 for q in tx.rwset.range_queries):
            code = PHANTOM_READ_CONFLICT
        else:
            code = VALID
            for key, value in tx.rwset.writes:
                state.put(key, value, (block.number, index))
        seen.add(tx.proposal.tx_id)
        codes.append(code)
    self.append_block(block, codes)
    # END SOLUTION

# %% check=17.3
check("17.3")

# %% hints=17.3
# - Two transactions in one block were endorsed on the same state. What can the first do that changes what the second would have read? Consider a range that was empty, too.
# - Judge each transaction against the state at its own position, which includes the valid writes earlier in its block. Checking the keys that a range query found is not enough, because a new key may have appeared among them. `self.status` covers only earlier blocks.
# - Take the transactions in order. Reject one if its id occurred earlier in this block or the chain, if the policy fails for a digest that you compute yourself, if a key that it read has another version now, or if repeating a range query finds other keys or versions. Otherwise, apply its writes before you go on. Finally, append the whole block with its codes.

# %% [markdown]
# Two organizations now try to register the same lot at the same moment.
# The client, `Gateway`, proposes its operation again whenever validation fails.

# %% predict
predict("17.3", "Both proposals are endorsed before either is ordered, and "
                "the loser retries. How far does its retry get?",
        key="losing_retry",
        options={"execute": "the endorsers reject it",
                 "order": "the ordering service drops it",
                 "validate": "it gets into a block"})

# %% run
race = {"farm_app": [("register", "H1")], "retailer_app": [("register", "H1")]}
run = simulate(Peer, deployment(), client=Gateway, workload=race,
               delay_ms=(4, 5), until_ms=300)
codes = sum(run.observe("farm1").get("codes", ()), ())
demos.print_outcomes(run)
is_rejected = any(op.outcome == "fail" for op in run.history)
reveal("losing_retry", "validate" if len(codes) > 2 else
       "execute" if is_rejected else "order",
       f"The codes on the ledger are {codes}.")

# %% [markdown]
# Both first attempts are on the ledger, but only one is valid.
# The other had read "absent", which was stale by the time it was validated.
# Its retry is simulated on the new state, where the chaincode rejects it, so it never reaches the ordering service.
# The clients get the same outcomes as if they had taken turns.

# %% claim solved
assert codes == (VALID, MVCC_READ_CONFLICT)
assert "the endorsers rejected it: H1 exists" in output
assert sorted(op.outcome for op in run.history) == ["fail", "ok"]

# %% [markdown]
# ## 6. Faults
# The next check runs eight peers and three orderers on a lossy network.
# It crashes the ordering service's leader and a peer, and isolates another orderer.
# Three clients compete to update one counter.
# Meanwhile, the lab's peers run the tampered chaincode below, and its client pads the lab's endorsement with copies and with signatures over other results.
# `facts` states the invariant: all peers must have the same state hash after each block.

# %% run
show_source(TamperedRegistry, ByzantineEndorser, Peer.facts)

# %% check=17.V
check("17.V")

# %% [markdown]
# ## 7. Break it: a bribed endorser
# Waiting for several organizations is slow, so someone suggests that either the lab or the inspector should be enough.
# Lot H1 has failed its test, and the lab has been bribed to certify it anyway.

# %% predict
predict("17.V", "Under the OR policy, only the lab is dishonest. How many "
                "peers record the false certificate?", key="weak_policy",
        options={"none": "none", "some": "only some", "all": "all four"})

# %% run
certified = {}
for operator in ("OR", "AND"):
    policy = (operator, "lab", "inspector")
    run = demos.bribed_lab(policy)
    certified[operator] = sum("certificate/H1" in state
                              for state in demos.states(run).values())
    print(policy, "gives the codes", run.observe("farm1").get("codes"))
reveal("weak_policy", {0: "none", 4: "all"}.get(certified["OR"], "some"))

# %% [markdown]
# Under the OR policy, every honest peer records the false certificate, because validation checks signatures and versions but never runs the chaincode.
# A policy that requires a second organization prevents this, as the AND policy shows.
#
# But the bribed lab has an easier option: it can record the test as "passed".
# Every honest peer would endorse that, because the contract cannot inspect a mango.
# This is the **oracle problem**: a ledger proves who made a claim and that it has not been altered, but not that it is true.

# %% claim solved
assert certified == {"OR": 4, "AND": 0}
lie = simulate(Peer, deployment(), client=Gateway, until_ms=300,
               workload={"lab_app": [("record_test", "H1", "passed"), ("certify", "H1")]})
assert all("certificate/H1" in state for state in demos.states(lie).values())

# %% [markdown]
# ## 8. Contention and hot keys
# `register` touches one key per lot.
# `register_and_count` also adds the lot's weight to `total_kg`, a **hot key** that every transaction reads and writes.
# We let a growing number of clients register different lots, and count the invalid transactions.

# %% predict
predict("17.V", "With 16 clients and the shared counter, what fraction of "
                "the transactions is invalid?", key="hot_key",
        options={"few": "under 25%", "half": "25% to 75%", "most": "over 75%"})

# %% chart
from labkit.figures import charts

rows = [demos.contention(function, clients, seed)
        for function in ("register", "register_and_count")
        for clients in (1, 2, 4, 8, 16) for seed in range(2)]
display(charts.sweep(rows, demos.CLIENTS, demos.INVALID, by="keys",
                     title="Invalid transactions under contention"))
worst = max(row[demos.INVALID] for row in rows)
reveal("hot_key", "most" if worst > 75 else "half" if worst >= 25 else "few",
       f"Up to {worst:.0f}% are invalid.")

# %% [markdown]
# With one key per lot, no transaction is invalid.
# With the counter, at most one transaction per block can be valid, because it makes the reads of all the others stale.
# More clients then only add wasted work.
# The remedy is in the data model: write each contribution under its own key, and compute the total when someone asks for it.

# %% claim solved
assert all(row[demos.INVALID] == 0 for row in rows if row["keys"] == "one key per lot")
assert worst > 80

# %% [markdown]
# ## 9. Who runs the ordering service?
# Orderers cannot forge a valid transaction, because they cannot produce its endorsements.
# But they can drop or delay a transaction, and they decide who wins a conflict.
# A Byzantine orderer could also send different blocks to different peers.
# Which of these models would you accept as a small farm, and which as a large retailer?
#
# | who runs the orderers | protocol | what the members must trust |
# |---|---|---|
# | the largest member | crash fault tolerant | that it will not censor or reorder its rivals' transactions |
# | a neutral body, such as a trade association | crash fault tolerant | that the body stays neutral; it could then also run an ordinary database |
# | each member runs one | Byzantine fault tolerant | that fewer than a third of the orderers are Byzantine (lab 11) |
#
# Spreading Raft replicas across the members does not give you the third model, since Raft assumes that no replica lies.
# Fabric has offered Byzantine fault tolerant ordering since version 3.0 (2024).
#
# ## 10. Summary
# Endorsers simulate a transaction and sign its read-write set.
# The ordering service fixes an order without running any chaincode.
# Every peer then validates the signatures and the versions, which makes the valid transactions serializable.
# The design tolerates non-deterministic contracts and as many dishonest endorsers as the policy allows, but it wastes work under contention.
#
# ### Questions
# 1. Why is a version a (block, index) pair, and not a counter that starts at 1 when a key is created?
# 2. Why does an invalid transaction stay in its block?
# 3. Compare "two of four" with "three of four". How many bribed organizations does each tolerate, and how many unavailable ones?
# 4. A contract needs the time of arrival. How can it get one deterministically?
#
# <details><summary>Answers</summary>
#
# 1. A key could be deleted and recreated between endorsement and validation. Its counter would be 1 again, and a stale read would pass. This is the ABA problem. A position in the ledger is never reused.
# 2. The next block contains this block's hash, which the orderers computed before anyone validated it. Keeping the transaction also leaves evidence of the attempt for an audit.
# 3. Two of four tolerates one bribed organization and two unavailable ones. Three of four tolerates two bribed organizations and one unavailable one.
# 4. The client puts a timestamp in the proposal, so that all endorsers see the same value. An endorser may refuse a timestamp that is far from its own clock, which affects only whether it signs.
#
# </details>

# %% [markdown]
# ### In production
# - The Fabric paper reports more than 3,500 transactions per second on a simple currency application (Androulaki et al. 2018).
# - Such figures assume few conflicts. XOX Fabric (Gorenflo et al. 2019) is motivated by the sharp drop in effective throughput when transactions compete for a few hot keys.
# - TradeLens, a shipping ledger that Maersk and IBM launched in 2018, closed because too little of the industry adopted it. In November 2022, they announced its closure: the platform was viable, but "the need for full global industry collaboration has not been achieved".
#
# ### Going further
# - 15 min: add a client that calls `audit` to the workload of section 5, and make it get a `PHANTOM_READ_CONFLICT`.
# - 1 h: rewrite `register_and_count` without a hot key, and repeat the measurement of section 8.
#
# ### Reading
# - Androulaki et al., *Hyperledger Fabric: A Distributed Operating System for Permissioned Blockchains* (2018), sections 2 and 3.
# - Hyperledger Fabric documentation, "Read-Write set semantics".
# - Liskov and Cowling, *Viewstamped Replication Revisited* (2012), for the protocol behind `given_a_orderer.py`.
