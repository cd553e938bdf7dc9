"""The experiments of lab 17. Most of them run your code."""

from __future__ import annotations

from collections.abc import Iterable
from time import perf_counter
from typing import Any

from checks_b_recall import warehouse
from given import (
    GENESIS_HASH,
    VALID,
    Block,
    CommitStatus,
    Deliver,
    Endorsement,
    Policy,
    Proposal,
    ProposalResponse,
    ReadWriteSet,
    Transaction,
    peers_among,
    serialize,
    sha,
    signed_proposal,
)
from given_a_client import ByzantineClient, Gateway
from given_a_orderer import Prepare, PrepareOk
from given_a_peer import ByzantineEndorser, Peer, deployment, values_of
from given_b_custody import SupplyChainPeer, Transform
from given_b_trace import EventIndex, EventLog, LedgerIndex, Provenance, TraceEvent
from given_c_private import candidate_records

from labkit import CheckViolation, Link, Simulation, System, simulate
from labkit import your_code as your_code
from labkit.testing import LocalProgram, Outcome, Trace, scripted
from labkit.testing import reveal_from as reveal_from

CLIENTS, INVALID = "concurrent clients", "invalid transactions (%)"
EVENTS, RECORDS, LATENCY = "events in the log", "records read", "query time (ms)"
STORES = {"full scan": EventLog, "ledger index": LedgerIndex, "key-value index": EventIndex}


def one_transaction() -> Trace:
    """Return the messages of one transaction, for two peers and two of the three orderers."""
    proposal = Proposal("t1", "farm", "register", ("H1",))
    rwset = ReadWriteSet(frozenset({("owner/H1", None)}), frozenset(), frozenset({("owner/H1", "farm")}))
    endorsements = {peer: Endorsement(peer[:-1], "digest", "signature") for peer in ("farm1", "lab1")}
    transaction = Transaction(proposal, rwset, tuple(endorsements.values()))
    blocks = (Block(1, GENESIS_HASH, (transaction,)),)
    return scripted(
        ("farm_app", "farm1", "lab1", "orderer1", "orderer2"),
        [
            *((0, "farm_app", peer, signed_proposal(proposal)) for peer in endorsements),
            *((5, peer, "farm_app", ProposalResponse("t1", rwset, e)) for peer, e in endorsements.items()),
            (10, "farm_app", "orderer1", transaction),
            (15, "orderer1", "orderer2", Prepare(0, 0, blocks, 0)),
            (20, "orderer2", "orderer1", PrepareOk(0, 1)),
            *((25, "orderer1", peer, Deliver(blocks)) for peer in endorsements),
            (30, "farm1", "farm_app", CommitStatus("t1", VALID, 1)),
        ],
    )


def states(run: Any) -> dict[str, dict[str, Any]]:
    """Return the keys and values of every peer."""
    return {peer: values_of(run.observe(peer)) for peer in peers_among(run.system.node_ids)}


def bribed_lab(policy: Policy) -> Simulation:
    """The lab records a failed test, and then tries to certify that lot under this policy."""
    roles = {
        role.__name__: type(role.__name__, (role,), {"policy": lambda _: policy})
        for role in (Peer, ByzantineEndorser, Gateway)
    }
    program = LocalProgram({**LocalProgram.of(ByzantineClient).namespace, **roles})
    nodes = tuple(deployment(lab="ByzantineEndorser").items())
    clients = (("lab_app1", "Gateway"), ("lab_app2", "ByzantineClient"))
    run = Simulation(program, System(nodes, clients), link=Link(delay_ms=(2, 6)))
    run.at(0, run.invoke, "lab_app1", "record_test", "H1", "failed")
    run.at(100, run.invoke, "lab_app2", "certify", "H1")
    return run.run(250)


def contention(function: str, clients: int, seed: int) -> dict[str, Any]:
    """Let each client register new lots for 200 ms, and return the percentage of invalid transactions."""
    kg = 10 if function == "register_and_count" else None
    workload = {f"farm_app{c}": [(function, f"H{c}.{n}", kg) for n in range(20)] for c in range(clients)}
    run = simulate(
        Peer, deployment(), client=Gateway, workload=workload, seed=seed, until_ms=200, delay_ms=(1, 4)
    )
    codes = [code for block in run.observe("farm1").get("codes", ()) for code in block]
    return {
        CLIENTS: clients,
        INVALID: 100 * sum(code != VALID for code in codes) / max(1, len(codes)),
        "keys": "one shared counter" if kg else "one key per lot",
    }


def event_rows(season: Any) -> list[tuple[Any, ...]]:
    """Convert the mango_season table to rows for an EventLog."""
    return list(season.fillna("")[list(TraceEvent._fields)].itertuples(index=False, name=None))


def query_costs(rows: list[tuple[Any, ...]], lot: str, seasons: Iterable[int]) -> list[dict[str, Any]]:
    """Time the traceforward of one lot in each store, as renamed copies of the season are added."""
    results = []
    for count in seasons:
        log = [
            (minute, kind, organization, source and source + "'" * copy, target and target + "'" * copy, kg)
            for copy in range(count)
            for minute, kind, organization, source, target, kg in rows
        ]
        for name, store in STORES.items():
            events = store(log)
            times_ms = []
            for _ in range(3):
                events.steps, start = 0, perf_counter()
                Provenance.trace_lot(events, lot, "forward")
                times_ms.append(1000 * (perf_counter() - start))
            results.append({EVENTS: len(log), "store": name, RECORDS: events.steps, LATENCY: min(times_ms)})
    return results


def recall_race() -> Outcome:
    """X, a descendant of H1, is split between the endorsement and the commit of H1's recall."""
    try:
        stock = warehouse(LocalProgram.of(SupplyChainPeer))
        recall = stock.endorsed("inspector", ("recall", "H1"))
        stock.do("farm", Transform(("X",), (("N1", 30), ("N2", 30))))
        (code,) = stock.commit(recall)
        if code != VALID:
            stock.do("inspector", ("recall", "H1"))
        is_sold = isinstance(stock.propose("farm", "sell", "N1", 1), ProposalResponse)
    except CheckViolation as error:
        return "wrong", f"Your code failed: {error}"
    if is_sold:
        return "wrong", "The new lot can still be sold."
    if code == VALID:
        return "commits", "Your recall committed at its first attempt, and the new lot is blocked."
    return "retries", f"Your recall got {code}. Its retry committed, and the new lot is blocked."


def have_ended(run: Any, count: int) -> bool:
    """Return whether at least `count` operations have succeeded or failed."""
    return sum(operation.outcome in ("ok", "fail") for operation in run.history) >= count


def print_outcomes(run: Any) -> None:
    """Print each operation, with the chaincode's reason if it failed."""
    received: dict[str, Any] = {}
    reasons: dict[str, list[str]] = {}
    for event in run.trace.of_kind("deliver", "fail"):
        if event.kind == "deliver":
            received[event.node] = event.data
        else:  # a Gateway fails an operation only while it handles a ProposalRejected
            reasons.setdefault(event.node, []).append(received[event.node].reason)
    for operation in run.history:
        if operation.outcome == "fail":
            print(f"{operation}; the endorsers rejected it: {reasons[operation.client].pop(0)}")
        else:
            print(operation)


def find_variety(lot: str, commitment: str) -> tuple[str, int]:
    """Run a dictionary attack on an unsalted hash. Return the variety, and the number of hashes computed."""
    for hashes, guess in enumerate(candidate_records(lot), 1):
        if sha(serialize(guess)) == commitment:
            return guess.variety, hashes
    raise ValueError(f"no known record of {lot} has this hash; commit to one of VARIETIES, without a salt")
