# %% part=provenance

# %% [markdown]
# # Lab 17b: Provenance, chain of custody and recalls
# > The patients ate mango salad from three deliveries, sold in three towns. Which farm grew the fruit, and where is the rest of it?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part a, with exercises 17.1 to 17.3 |
# | You will be able to | write a smart contract that conserves mass and tracks custody; trace a lot backward and forward; design a recall that is safe under concurrency; say what a ledger adds to an ordinary database |
# | Read first | nothing; afterwards, Hyperledger's Walmart case study |

# %% setup
from dataclasses import replace

from labkit import check, dataset, exercise, hint, predict, replay, reveal
from labkit import show_source, simulate, solution, start_cluster, use_answers
from labkit import hand_in
from given import *
from given_a_client import *
from given_a_orderer import *
from given_a_peer import *
from given_b_custody import *
from given_b_trace import *

use_answers("17.1", "17.2", "17.3")

# %% [markdown]
# ## 1. A recall without provenance
# A lot's **provenance** is the record of where it came from and what happened to it.
# The generated dataset `mango_season` has 30 days of such records.
# Harvests are packed into boxes, which are mixed and split into pallets.
# A pallet is either split into cases or cut up for a salad, which is sold in trays.
# A lot whose id starts with T is one delivery of trays.
# Here are the events of the three deliveries that the patients ate from.

# %% run
import demos

season = dataset("mango_season").fillna("")
trays = ["T40", "T42", "T43"]
season[season.input_lot.isin(trays) | season.output_lot.isin(trays)]

# %% [markdown]
# Suppose that the inspectors cannot follow these links, and know only when the trays were sold.
# As a precaution, they recall everything that was harvested in the four days before the last sale.

# %% predict
predict("17.5", "How many of the six farms are suspects?", key="suspects",
        options={"few": "one or two", "some": "three or four",
                 "most": "five or six"})

# %% run
sold = season[season.input_lot.isin(trays) & (season.kind == "sell")].minute
recent = season.minute.between(sold.max() - 4 * 24 * 60, sold.max())
suspects = season[recent & (season.kind == "harvest")]
farms = suspects.organization.nunique()
reveal("suspects", ("few", "some", "most")[(farms - 1) // 2],
       f"{len(suspects)} harvests from {farms} farms are suspect, "
       f"{suspects.kg.sum():,} kg in all.")

# %% [markdown]
# Only one of those harvests is contaminated.
# To find it, we need a record of every step, and a query that follows the links.
#
# ## 2. Chain of custody
# A **chain of custody** records who was responsible for a lot at every moment.
# Our contract enforces two rules.
# Mass is conserved, so nobody can sell more fruit than they have harvested or received.
# And a transfer takes two signed transactions, `Ship` by the seller and `Receive` by the buyer, so that neither can change the record alone.

# %% claim
assert farms >= 5
assert "H43" in set(suspects.output_lot)
assert season[season.input_lot.isin(trays) & (season.kind == "sell")].location.nunique() == 3

# %% run
show_source(Lot, Obligation, Transform, Ship, Receive)

# %% [markdown]
# The functions `harvest` and `sell` are given, and show how to use the helpers.
# A lot is immutable, so write a changed copy, for example with `replace(lot, kg=0)`.

# %% run
show_source(get_lot, put_lot, held_lot, Custody.harvest, Custody.sell)

# %% [markdown]
# ### Exercise 17.4: record an event
# `record_event` passes each event to one of your three functions.
# They reject an event that breaks a rule with `require(condition, reason)`.

# %% exercise=17.4
@exercise("17.4", into=Custody)                 # about 12 lines
def transform(self, stub: ChaincodeStub, event: Transform) -> None:
    """Record that the inputs were turned into the outputs and some waste.

    - Require that the inputs are distinct, and that each passes `held_lot`.
    - Require that the output ids are distinct and not yet on the ledger, and
      that each output has at least 1 kg. There may be no outputs.
    - Require that the waste is not negative, and that inputs = outputs +
      waste, in kg.
    - Keep each input on the ledger, unchanged except for kg = 0. Each output
      belongs to the creator, and has all the inputs as its parents.
    - Record the waste, so that the ints under keys that start with "waste/"
      add up to all the waste so far.

    All three functions must be deterministic, and events on different lots
    must not conflict in validation. `stub.tx_id` is unique to a transaction.
    """
    # STUB: check the event, then write the inputs, outputs and waste
    # BEGIN SOLUTION
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)
    # END SOLUTION

@exercise("17.4", into=Custody)                 # about 4 lines
def ship(self, stub: ChaincodeStub, event: Ship) -> None:
    """Record a pending shipment.

    - Require that the lot passes `held_lot`, that the buyer is not its owner,
      and that the price is not negative.
    - Set the lot's `buyer` and `price`, and change nothing else.
    """
    # STUB: only one party has signed so far
    # BEGIN SOLUTION
    lot = held_lot(stub, event.lot_id)
    require(event.buyer != lot.owner, "the buyer already owns the lot")
    require(event.price >= 0, "the price is negative")
    pending = replace(lot, buyer=event.buyer, price=event.price)
    put_lot(stub, event.lot_id, pending)
    # END SOLUTION

@exercise("17.4", into=Custody)                 # about 5 lines
def receive(self, stub: ChaincodeStub, event: Receive) -> None:
    """Complete a pending shipment.

    - Require that the lot exists, and that the creator is its `buyer`.
    - Make the creator the owner, and set `buyer` to None. The lot keeps its
      mass and parents.
    - Store one Obligation, of the buyer to the seller for the price, under a
      key that starts with "owes/". A lot may be traded any number of times,
      and earlier obligations must remain.
    """
    # STUB: transfer the lot, and record the debt
    # BEGIN SOLUTION
    lot = get_lot(stub, event.lot_id)
    require(lot and lot.buyer == stub.creator, "not shipped to the creator")
    put_lot(stub, event.lot_id, Lot(lot.buyer, lot.kg, lot.parents))
    debt = Obligation(lot.buyer, lot.owner, lot.price)
    stub.put_state(f"owes/{stub.tx_id}", debt)
    # END SOLUTION

# %% check=17.4
check("17.4")

# %% hints=17.4
# - Turn each requirement into one `require`. A rejected proposal writes nothing, so you may mix `require` calls and writes in any order.
# - The stub does not show your own writes, so `get_lot` cannot detect an id that an event lists twice: compare the length of the list with that of its set. For waste and obligations, you need a key that no other transaction uses and that all endorsers agree on.
# - Use `f"waste/{stub.tx_id}"` and `f"owes/{stub.tx_id}"`. In `receive`, build `Obligation(lot.buyer, lot.owner, lot.price)` from the lot as it was before the transfer.

# %% [markdown]
# The farm now splits a harvest and ships both halves.
# The retailer confirms B1, but says that B2 never arrived.

# %% run
work = {"farm_app": [
    ("harvest", "H1", 100),
    ("record_event", Transform(("H1",), (("B1", 48), ("B2", 48)), 4)),
    ("record_event", Ship("B1", "retailer", 120)),
    ("record_event", Ship("B2", "retailer", 120))], "retailer_app": []}
run = simulate(CustodyPeer, deployment("CustodyPeer"), client=Gateway,
               workload=work, delay_ms=(1, 4), until_ms=500,
               script=lambda run: run.at(300, run.invoke, "retailer_app",
                                         "record_event", Receive("B1")))
state = demos.states(run)["inspector1"]
for key, value in state.items():
    print(f"{key:22}", value, "PENDING" if getattr(value, "buyer", "") else "")

# %% [markdown]
# B2 remains pending: the farm still owns it, and the retailer owes money only for B1.
# The ledger cannot tell who is right, but both parties see the same record of the dispute.

# %% claim solved
assert (state["lot/B2"].owner, state["lot/B2"].buyer, state["lot/B1"].owner) == ("farm", "retailer", "retailer")
assert [v for k, v in state.items() if k.startswith("owes/")] == [Obligation("retailer", "farm", 120)]

# %% [markdown]
# ## 3. Traceback and traceforward
# The events form a graph whose nodes are lots.
# **Traceback** finds a lot's ancestors, to locate the source of a problem.
# **Traceforward** finds its descendants, to decide what to recall.
#
# These queries only read, so they run on one peer's copy of the events, outside any transaction.
# Records that come from the companies' own systems are less tidy than our contract would allow.
# In the dataset, some events were entered days late, two weights are in pounds, and one receipt is missing.
# A factory may also *rework* leftovers into an earlier lot, which creates a cycle.

# %% run
show_source(TraceEvent, EventLog.adjacent_events)

# %% [markdown]
# ### Exercise 17.5: trace a lot

# %% exercise=17.5
@exercise("17.5", into=Provenance)              # about 9 lines
def trace_lot(events: EventLog, lot: str, direction: str) -> set[str]:
    """Return the ancestors ("backward") or descendants ("forward") of a lot.

    - An event with both an `input_lot` and an `output_lot` makes the output
      a child of the input. Other events, such as shipments, link nothing.
    - Follow every link, whatever its kind, time or weight. No path has more
      than 200 links, so you may use recursion.
    - The result never contains `lot` itself, even if there is a cycle.
    - The work must be linear in the events of the lots that you find: use
      `events.adjacent_events(lot, direction)`, and do not scan the whole log.
    """
    # STUB: search the graph
    # BEGIN SOLUTION
    found, stack = {lot}, [lot]
    while stack:
        for event in events.adjacent_events(stack.pop(), direction):
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour and neighbour not in found:
                found.add(neighbour)
                stack.append(neighbour)
    return found - {lot}
    # END SOLUTION

# %% check=17.5
check("17.5")

# %% hints=17.5
# - This is a depth-first or breadth-first search. Going forward, which field of an event names the next lot?
# - Keep a set of the lots that you have seen, and expand each only once. Skip the empty string, and remove the starting lot at the end.
# - Start with `found, stack = {lot}, [lot]`. For each event of `stack.pop()`, take `event.output_lot` (forward) or `event.input_lot` (backward), and add it to both if it is new and not empty.

# %% [markdown]
# The contaminated harvest must be an ancestor of all three deliveries.

# %% run
rows = demos.event_rows(season)
events = EventIndex(rows)
with demos.your_code():
    sources = [{lot for lot in trace_lot(events, tray, "backward")
                if lot.startswith("H")} for tray in trays]
    for tray, harvests in zip(trays, sources, strict=True):
        print(tray, "contains fruit from", sorted(harvests))
    for source in sorted(set.intersection(*sources)):
        affected = set(trace_lot(events, source, "forward"))
        shipped = season[season.input_lot.isin(affected)
                         & season.partner.str.startswith("shop")]
        farm = season[season.output_lot == source].organization.item()
        print(f"Common source: {source} from {farm}. It reached "
              f"{shipped.partner.nunique()} shops, in {len(shipped)} lots "
              f"that weigh {shipped.kg.sum():,} kg.")

# %% [markdown]
# One harvest, H43, is common to all three.
# The recall is still much larger than that harvest, because mixing spreads the contamination to good fruit, but it is less than a third of the recall by date in section 1.
# The figure shows both traces for M28, one of the two mixes that contain H43.

# %% claim solved
assert set.intersection(*sources) == {"H43"}
assert {lot for lot in affected if lot[0] == "M"} == {"M28", "M29"}
assert 1.5 * season[season.output_lot == "H43"].kg.item() < shipped.kg.sum() < suspects.kg.sum() / 3

# %% run
from figures import ProvenanceGraph

with demos.your_code():
    display(ProvenanceGraph(events, "M28",
                            trace_lot(events, "M28", "backward"),
                            trace_lot(events, "M28", "forward")))

# %% [markdown]
# ## 4. Recalls
# The inspector could trace the descendants and submit that list, but it would be out of date on arrival: packers keep splitting and mixing lots.
# The recall must be part of the contract, where validation protects it.
#
# `SupplyChain` extends your contract.
# It refuses to sell or ship a recalled lot.
# It still records receipts and transformations of recalled lots, because they may already have happened in the warehouse.

# %% run
show_source(SupplyChain.invoke, children)

# %% [markdown]
# ### Exercise 17.6: design a recall
# You get the requirements, and the design is up to you.
# Decide which of the three functions does the work; one of them may have nothing to do.

# %% exercise=17.6
@exercise("17.6", into=SupplyChain)             # 3 to 10 lines
def recall(self, stub: ChaincodeStub, lot_id: str) -> None:
    """Recall a lot and all its descendants, present and future.

    - Reject the proposal unless the creator is "inspector" and the lot
      exists. The lot may be used up, in transit or already recalled.
    - Earlier recalls stay in force.
    - Concurrent harvests, events and sales that involve only unaffected lots
      must not invalidate this transaction.

    Keys that start with "recall/" are free for your own records.
    You may use `get_lot` and `children`.
    """
    # STUB: what must be on the ledger, so that is_recalled can answer?
    # BEGIN SOLUTION
    require(stub.creator == "inspector", "only the inspector may recall")
    require(get_lot(stub, lot_id), f"{lot_id} does not exist")
    affected, stack = set(), [lot_id]
    while stack:
        current = stack.pop()
        if current not in affected:
            affected.add(current)
            stub.put_state(f"recall/{current}", True)
            stack += children(stub, current)
    # END SOLUTION

@exercise("17.6", into=SupplyChain)             # 1 or 2 lines
def on_new_lot(self, stub: ChaincodeStub, lot_id: str,
               parents: tuple[str, ...]) -> None:
    """Update your recall records, if needed, for one output of a Transform.

    - This runs in the transaction that creates the lot, so `get_lot` does not
      find the new lot yet.
    - Do not reject the proposal, even if a parent is recalled.
    """
    # STUB: write `pass` if your design needs nothing here
    # BEGIN SOLUTION
    if any(self.is_recalled(stub, parent) for parent in parents):
        stub.put_state(f"recall/{lot_id}", True)
    # END SOLUTION

@exercise("17.6", into=SupplyChain)             # 1 to 10 lines
def is_recalled(self, stub: ChaincodeStub, lot_id: str) -> bool:
    """Return whether an existing lot, or any of its ancestors, was recalled.

    - Return False for every other lot, so that no good fruit is discarded.
    """
    # STUB: this runs at every sale and shipment
    # BEGIN SOLUTION
    return stub.get_state(f"recall/{lot_id}") is not None
    # END SOLUTION

# %% check=17.6
check("17.6")

# %% hints=17.6
# - You can do the work when the lot is recalled, or when it is sold. Which way does each option walk through the graph?
# - Either mark all descendants and let new lots inherit the mark, or mark one lot and search the ancestors at every sale. Do not read all lots: that range changes with every harvest.
# - In the second design, `recall` checks the creator and the lot, and writes one key that names this lot. `on_new_lot` does nothing. `is_recalled` looks for the key of its lot, and then for those of the lot's parents, their parents and so on.

# %% [markdown]
# Now consider a race.
# Your recall has been endorsed, but before it is ordered, the farm splits one of the affected lots.

# %% predict
predict("17.6", "What happens to your recall?", key="recall_race",
        options={"commits": "it commits at once and blocks the new lots",
                 "retries": "it blocks the new lots only after a retry",
                 "wrong": "it does not block the new lots"})

# %% run
demos.reveal_from("recall_race", demos.recall_race)

# %% [markdown]
# Both of the first two outcomes are safe, and which one you get depends on your design.
# A recall that marks all descendants has read their ranges of children.
# The new lot is a phantom in one of them, so the recall is invalid and must be retried.
# A recall that marks only one lot commits at once, but every later sale pays for a search through its ancestors.
#
# The next check runs more races, with both orders in one block, and then a recall on the whole network while the ordering service's leader crashes.

# %% claim solved
assert demos.recall_race()[0] == "retries"
assert PHANTOM_READ_CONFLICT in output

# %% check=17.R
check("17.R")

# %% [markdown]
# ## 5. On real processes
# We start four peers, three orderers and two clients as real processes.
# The farm splits a harvest and sells from one half.
# We then kill the ordering service's leader during a recall.
# We freeze it first, so that it cannot order the recall before it is killed.

# %% cluster recorded=recall
work = {"farm_app": [
    ("harvest", "H1", 100),
    ("record_event", Transform(("H1",), (("B1", 50), ("B2", 50)))),
    ("sell", "B1", 5)], "inspector_app": []}
cluster = start_cluster(SupplyChainPeer, deployment("SupplyChainPeer"),
                        client=Gateway, workload=work, time_scale=2,
                        recorded="recall")
await cluster.until(lambda: demos.have_ended(cluster, 3), timeout_s=60)
old_leader = leader_of(cluster)
cluster.pause(old_leader)
cluster.invoke("inspector_app", "recall", "H1")
await cluster.until(lambda: demos.have_ended(cluster, 4) or cluster.observe(
    "inspector_app").get("phase") == "ordering", timeout_s=60)
cluster.crash(old_leader)
await cluster.until(lambda: demos.have_ended(cluster, 4), timeout_s=60)
cluster.invoke("farm_app", "sell", "B2", 5)
await cluster.until(lambda: demos.have_ended(cluster, 5), timeout_s=60)
new_leader = leader_of(cluster)
cluster.close()
demos.print_outcomes(cluster)
print(f"Killed {old_leader}; the leader is now {new_leader}.")

# %% [markdown]
# The two remaining orderers change to a new view, and the inspector's client resends its transaction.
# The recall commits, no earlier block is lost, and the endorsers reject the last sale because B2 is recalled.

# %% claim solved
assert [op.outcome for op in cluster.history] == ["ok"] * 4 + ["fail"]
assert "the endorsers rejected it: B2 is recalled" in output
assert old_leader != new_leader
assert cluster.violation is None

# %% [markdown]
# ## 6. What does the ledger add?
# Case studies credit ledgers with fast traces.
# We time your traceforward of H43 as the log grows to eight seasons, on three stores: a full scan of the ledger's events, an index in a peer's world state, and an index in a plain dict, which is what each replica of lab 10's key-value store holds.
# Each time is the best of three on your machine, and leaves out the round trip to the replica.

# %% predict
predict("17.R", "Which index reads fewer records?", key="index_cost",
        options={"ledger": "the one on the ledger", "same": "neither",
                 "plain": "the one in the plain store"})

# %% chart
from labkit.figures import charts

with demos.your_code():
    costs = demos.query_costs(rows, "H43", seasons=(1, 2, 4, 8))
    display(charts.sweep(costs, demos.EVENTS, demos.LATENCY, by="store",
                         title="Time to trace one harvest forward"))
    read = {row["store"]: row[demos.RECORDS] for row in costs}
    gap = read["ledger index"] - read["key-value index"]
    display(reveal("index_cost",
                   "same" if gap == 0 else "plain" if gap > 0 else "ledger",
                   f"Records read with eight seasons: {read}."))

# %% [markdown]
# The work of the full scan grows in proportion to the log.
# The two indexes read the same records, however long the log is, and their curves are so close that they overlap at this scale.
# The speed comes from having the records in one place with an index, and an ordinary database provides that too.
#
# The ledger adds something else: no single organization can change or invent a record against the contract's rules.
# You pay for that with endorsement round trips, invalid transactions and a consortium to govern.
# Wüst and Gervais turn this into a test.
# A ledger is worth considering only if there are several writers, they do not all trust each other, and there is no always-available third party that they all trust.

# %% claim solved
scans = [row[demos.RECORDS] for row in costs if row["store"] == "full scan"]
indexed = {row[demos.RECORDS] for row in costs if row["store"] != "full scan"}
assert len(indexed) == 1
assert scans[-1] > 7.9 * scans[0] > 1000 * max(indexed)

# %% [markdown]
# ## 7. Summary
# A contract can enforce conservation of mass and two-party transfers, and leaves a graph of lots behind.
# Traceback through that graph finds a source, and traceforward limits a recall to the affected lots.
# Serializability makes the recall safe under concurrency, but the keys that it reads decide whether it can commit.
#
# ### Questions
# 1. A packer keeps splitting affected lots, faster than a recall can be endorsed and ordered. Which design still commits?
# 2. A sale was endorsed before the recall, but is ordered after it. What stops it?
# 3. A packer swaps 50 kg of certified mangoes for 50 kg of uncertified ones. Does the contract notice?
# 4. One retailer dominates its suppliers, and they all accept its records. Does it need a ledger?
#
# <details><summary>Answers</summary>
#
# 1. The one that marks only the recalled lot, because it reads none of the descendants. A recall that marks all descendants can be invalidated again and again. It could first mark the lot alone, and have sales search the ancestors until the marking is complete.
# 2. `is_recalled` read a key, usually an absent one, that the recall has since written. The sale gets an MVCC read conflict. This is why absent keys belong in the read set.
# 3. No. The mass balances, and the ledger sees only claims. This is the oracle problem again; it needs seals, sampling and audits.
# 4. No. The retailer is a trusted third party, so its own replicated database answers the same queries at lower cost.
#
# </details>

# %% [markdown]
# ### In production
# - Walmart needed almost seven days of calls and emails to trace a packet of sliced mangoes to its farm, and 2.2 seconds in a pilot on Hyperledger Fabric (Hyperledger's case study). The first figure measures the cost of not sharing records, and the second a lookup in records that are already shared.
# - The US Food Traceability Rule (FSMA section 204) requires lot codes and records for *critical tracking events* such as shipping, receiving and transformation, to be handed over within 24 hours of a request. It prescribes no technology. Its original compliance date was in January 2026; it will not be enforced before 20 July 2028.
#
# ### Going further
# - 15 min: find the missing receipt and the two weights in pounds in `season`. Could our contract have recorded either error?
# - 1 h: implement the other recall design, and compare the sizes of the read-write sets of a recall and of a sale.
#
# ### Reading
# - Hyperledger's case study of Walmart's food traceability pilots.
# - Wüst and Gervais, *Do you need a Blockchain?* (2018), for the decision flow chart.
