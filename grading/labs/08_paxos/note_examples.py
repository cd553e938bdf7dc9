"""The worked examples in the notes for lab 08."""

from __future__ import annotations

from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.testing import LocalProgram


def _promise_label(promise: Any) -> str:
    if promise.accepted_value is None:
        return f"Promise {promise.ballot[0]}"
    return f"Promise {promise.ballot[0]}\n{promise.accepted_value} in {promise.accepted_ballot[0]}"


def _ana_is_chosen(program: LocalProgram) -> ScriptedRun:
    """Choose Ana in ballot 1, and run phase 1 of ballot 2, whose proposer wants Ben."""
    run = _two_proposers(program)
    run.deliver("Accept", "p1", "a1 a2")
    run.note("a2", "Ana is chosen")
    run.deliver("Accepted", "a1 a2", "p1")
    run.note("p1", f"decides {_decision(run, 'p1')}")
    _prepare(run, "p2", "Ben", "a2 a3")
    return run


def _two_proposers(program: LocalProgram) -> ScriptedRun:
    """Start the nodes, and run phase 1 of ballot 1."""
    run = ScriptedRun(
        program,
        {"p1": "Proposer", "a1": "Acceptor", "a2": "Acceptor", "a3": "Acceptor", "p2": "Proposer"},
        clients="p1 p2",
        storage={"p2": {"highest": 1}},
        labels={
            "Prepare": "Prepare {0.ballot[0]}",
            "Promise": _promise_label,
            "Accept": "Accept {0.ballot[0]}\n{0.value}",
            "Accepted": "Accepted",
            "Nack": "Nack",
        },
    )
    _prepare(run, "p1", "Ana", "a1 a2")
    return run


def _prepare(run: ScriptedRun, proposer: str, value: str, acceptors: str) -> None:
    run.invoke(proposer, "propose", None, value)
    run.note(proposer, f"wants {value}")
    run.round_trip("Prepare", "Promise", proposer, acceptors)


def _decision(run: ScriptedRun, proposer: str) -> Any:
    ((_, value),) = run.nodes[proposer].ended.values()
    return value


def two_ballots(program: LocalProgram) -> Picture:
    """Ballot 1 chooses a value, and ballot 2 adopts it."""
    run = _ana_is_chosen(program)
    run.note("p2", "adopts Ana,\nwhom a2 reported")
    run.round_trip("Accept", "Accepted", "p2", "a2 a3")
    assert _decision(run, "p1") == _decision(run, "p2") == "Ana"
    run.note("p2", "decides Ana")
    return run.picture(
        "Paxos: a later ballot adopts the chosen value",
        "p1 runs both phases with a1 and a2, and decides Ana. p2 wants Ben, and prepares ballot 2 with "
        "a2 and a3. The promise of a2 reports Ana, so p2 proposes and decides Ana too.",
    )


def broken_promise(program: Reference) -> Picture:
    """An acceptor that accepts a ballot below its promise lets two values be chosen."""
    forgets_promise = "self.promised = NO_BALLOT; self.on_accept(source, message)"
    run = _two_proposers(program.edited("self.on_accept(source, message)", forgets_promise))
    _prepare(run, "p2", "Ben", "a2 a3")
    run.note("p2", "no value reported:\nproposes Ben")
    run.deliver("Accept", "p1", "a1 a2")
    run.note("a2", "accepts ballot 1\nafter promising 2")
    run.deliver("Accepted", "a1 a2", "p1")
    run.round_trip("Accept", "Accepted", "p2", "a2 a3")
    assert (_decision(run, "p1"), _decision(run, "p2")) == ("Ana", "Ben")
    run.note("p1", "decides Ana")
    run.note("p2", "decides Ben", is_violation=True)
    return run.picture(
        "If an acceptor breaks its promise, two values are chosen",
        "Both proposers finish phase 1 before any value is accepted. a2 accepts Ana in ballot 1 although "
        "it has promised ballot 2, and then accepts Ben. p1 decides Ana, and p2 decides Ben.",
    )


def stable_leader(program: LocalProgram) -> Picture:
    """One phase 1 serves two commands."""
    run = ScriptedRun(
        program,
        {"c1": "LogClient", "n1": "Replica", "n2": "Replica", "n3": "Replica"},
        clients="c1",
        labels={
            "Request": "{0.command.value}",
            "AcceptSlot": "Accept\nslot {0.slot}",
            "AcceptedSlot": "Accepted",
            "PrepareAll": "PrepareAll",
            "PromiseAll": "PromiseAll",
            "Reply": "Reply",
        },
    )
    run.fire("n1", "election")
    run.round_trip("PrepareAll", "PromiseAll", "n1", "n2 n3")
    run.note("n1", "phase 1 is done\nfor all slots")
    for passenger in ("Ana", "Ben"):
        run.invoke("c1", "append", "sold", passenger)
        run.deliver("Request", "c1", "n1")
        run.round_trip("AcceptSlot", "AcceptedSlot", "n1", "n2 n3")
        run.note("n1", f"slot {run.state('n1')['applied']}\nis chosen")
        run.deliver("Reply", "n1", "c1")
    return run.picture(
        "Multi-Paxos: phase 1 once, then one round trip for each command",
        "n1 prepares all slots with n2 and n3. It then handles two requests of c1 with phase 2 alone.",
    )


def _vote_in(slot: int, votes: tuple[Any, ...]) -> str:
    found = (f"{vote.command.value} in ballot {vote.ballot[0]}" for vote in votes if vote.slot == slot)
    return next(found, "none")


def recovery(program: LocalProgram) -> str:
    """A new leader merges two promises, and fills a gap."""
    names = program.namespace

    def vote(slot: int, ballot: tuple[int, str], passenger: str) -> Any:
        return names["Vote"](slot, ballot, names["Command"](passenger, 1, "append", "sold", passenger))

    first, second = (1, "n1"), (2, "n3")
    own = vote(1, first, "Ana"), vote(2, first, "Ben")
    reported = vote(1, first, "Ana"), vote(2, second, "Cem"), vote(4, second, "Dee")
    disk = {"promised": second, "accepted": own}
    leader = node_harness(program, "Replica", "n1", peers=["n2", "n3"], storage=disk)
    leader.fire("election")
    leader.deliver("n2", names["PromiseAll"]((3, "n1"), reported))
    requests = leader.all_sent_to("n2", names["AcceptSlot"])
    proposed = {request.slot: request.command.value or request.command.f for request in requests}
    assert proposed == {1: "Ana", 2: "Cem", 3: "no-op", 4: "Dee"}
    assert leader.observe()["next_slot"] == 5
    rows = [[slot, _vote_in(slot, own), _vote_in(slot, reported), name] for slot, name in proposed.items()]
    return table(["slot", "vote of n1", "vote of n2", "proposal in ballot 3"], rows)
