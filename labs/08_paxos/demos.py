"""Helpers for the figures and experiments in the notebooks of lab 08. No exercise needs them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import zip_longest
from typing import Any

from given import (
    NO_BALLOT,
    Accept,
    Accepted,
    AcceptedSlot,
    AcceptSlot,
    Chosen,
    Command,
    Nack,
    Prepare,
    PrepareAll,
    Promise,
    PromiseAll,
    Reply,
    Request,
)

from labkit import Node, NodeId, node_harness, simulate
from labkit import your_code as your_code
from labkit.testing import LocalProgram, Scripted, Step, Trace, scripted


def _paxos_script() -> Iterator[Step]:
    acceptors, ballot = ("a1", "a2", "a3"), (1, "p1")
    prepare, promise, accept = Prepare(ballot), Promise(ballot, NO_BALLOT, None), Accept(ballot, "Ana")
    yield Step("p1", None, acceptors, prepare)
    yield Step("p1", ("a2", promise), acceptors, accept)
    for acceptor in acceptors:
        yield Step(acceptor, ("p1", prepare), ("p1",), promise)
        yield Step(acceptor, ("p1", accept), ("p1",), Accepted(ballot, "Ana"))


def _multi_paxos_script() -> Iterator[Step]:
    followers, ballot = ("n2", "n3"), (1, "n1")
    yield Step("n1", None, followers, PrepareAll(ballot, 1))
    for follower in followers:
        yield Step(follower, ("n1", PrepareAll(ballot, 1)), ("n1",), PromiseAll(ballot, ()))
    for slot, passenger in enumerate(("Ana ", "Ben "), 1):
        command = Command("c1", slot, "append", "sold", passenger)
        accept, accepted = AcceptSlot(ballot, slot, command), AcceptedSlot(ballot, slot)
        yield Step("c1", ("n1", Reply(slot - 1, None)) if slot > 1 else None, ("n1",), Request(command))
        yield Step("n1", ("c1", Request(command)), followers, accept)
        for follower in followers:
            yield Step(follower, ("n1", accept), ("n1",), accepted)
        yield Step("n1", ("n2", accepted), ("c1",), Reply(slot, None))
        yield Step("n1", ("n2", accepted), followers, Chosen(slot, command))


class ScriptedPaxos(Scripted):
    script = tuple(_paxos_script())


class ScriptedMultiPaxos(Scripted):
    script = tuple(_multi_paxos_script())


def scripted_paxos() -> Any:
    """One proposer gets "Ana" chosen, without faults or competition."""
    nodes = dict.fromkeys(("p1", "a1", "a2", "a3"), "ScriptedPaxos")
    return simulate(ScriptedPaxos, nodes, delay_ms=(5, 5))


def scripted_multi_paxos() -> Any:
    """n1 becomes leader and gets two commands chosen. Heartbeats are left out."""

    def slow_client(run: Any) -> None:  # so that the first request arrives after phase 1
        run.network.set_link("c1", "n1", delay_ms=(14, 14))

    nodes = dict.fromkeys(("c1", "n1", "n2", "n3"), "ScriptedMultiPaxos")
    return simulate(ScriptedMultiPaxos, nodes, script=slow_client, delay_ms=(5, 5))


def scripted_duel() -> Trace:
    """Each proposer's Prepare reaches the acceptor just before the other proposer's Accept."""
    ballots = [(1, "p1"), (2, "p2"), (3, "p1"), (4, "p2")]
    values = {"p1": "Ana", "p2": "Ben"}
    messages: list[tuple[int, str, str, Any]] = []
    for ballot, successor in zip_longest(ballots, ballots[1:]):
        number, proposer = ballot
        start_ms = 17 * (number - 1)
        messages.append((start_ms, proposer, "a1", Prepare(ballot)))
        messages.append((start_ms + 5, "a1", proposer, Promise(ballot, NO_BALLOT, None)))
        if successor:
            messages.append((start_ms + 24, proposer, "a1", Accept(ballot, values[proposer])))
            messages.append((start_ms + 29, "a1", proposer, Nack(ballot, successor)))
    return scripted(("p1", "a1", "p2"), messages)


def standalone(role: type[Node], id: NodeId, peers: Iterable[NodeId], **storage: Any) -> Any:
    """Start one node without a network, with `storage` on its disk.

    ``node.deliver(source, message)`` and ``node.fire(timer)`` return the messages that it sends.
    """
    clients = [client for client in ("p1", "p2", "c1") if client != id]
    return node_harness(LocalProgram.of(role), role.__name__, id, peers=peers, clients=clients, storage=storage)


def decision_times(run: Any) -> dict[str, float]:
    """Time the first and the last decision. An undecided proposer counts with the length of the run."""
    times = [op.returned_us / 1000 if op.outcome == "ok" else run.now_ms for op in run.history]
    return {"first decision (ms)": min(times, default=0), "last decision (ms)": max(times, default=0)}


def command_latency(run: Any, commands: int, *, after_ms: float, until_ms: float) -> dict[str, float]:
    """Continue a run until `commands` commands have completed, but at most until `until_ms`.

    The latency is the client's total wait after `after_ms`, divided by the commands that completed in that
    time. The wait for a command that never completes therefore counts too.
    """

    def completed() -> int:
        return sum(op.outcome == "ok" for op in run.history)

    while completed() < commands and run.now_ms < until_ms and not run.violation:
        run.run(min(until_ms, run.now_ms + 200))
    waited_us, served = 0.0, 0
    for op in run.history:
        end_us = op.returned_us or run.now_us
        if end_us > after_ms * 1000:
            waited_us += end_us - max(op.invoked_us, after_ms * 1000)
            served += op.outcome == "ok"
    return {"latency (ms)": waited_us / 1000 / max(1, served), "completed": completed()}
