"""Public checks for lab 14b. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import zip_longest
from typing import Any

from checks import listed, new_case, sent_by
from checks_b_model import SIX, ModelChecker, difference_from_ideal
from checks_b_node import (
    NODES,
    Member,
    RandomEvents,
    RandomNotifications,
    RandomStabilizations,
    pointers_in,
)
from given_b_stabilization import STABILIZE_MS, Reply, Request, ideal_pointers

from labkit import NodeId, Requirement, Simulation, System, checks, expect, model_based_test, scenarios
from labkit.testing import Program, trial

ZAVE = "Zave 2017"


# -- 14.3 Joining --------------------------------------------------------------------------------------


def expect_join(program: Program, node: NodeId, members: Sequence[NodeId], r: int) -> None:
    """Let `node` walk along the ring from the first member, and then ask it for its pointers."""
    joining = new_case(program, "ChordNode", node, NODES, r=r, bootstrap=(members[0],))
    joining.fire("stabilize")
    while joins := [peer for peer, request in sent_by(joining, Request) if request.purpose == "join"]:
        joining.deliver(joins[0], Reply("join", **ideal_pointers(joins[0], members, r)))
    replies = joining.deliver(members[0], Request("stabilize"))
    expect(
        replies,
        f"{node} has joined, but does not answer requests",
        look_at="self.is_member",
        rule=Requirement("a node answers requests once it has joined", source=ZAVE),
    )
    predecessor = ideal_pointers(node, members, r)["predecessor"]
    successors = ideal_pointers(predecessor, members, r)["successors"]
    got, joined = replies[-1], f"{node} joined after {predecessor}"
    for index, (own, theirs) in enumerate(zip_longest(got.successors, successors)):
        failed = f"the failure of {listed(successors[:index])}" if index else "no failure"
        expect(
            own == theirs,
            f"{joined} with the successors ({listed(got.successors)}). With {failed}, "
            f"its first live successor is {own}, but that of {predecessor} is {theirs}",
        )
    expect(
        got.predecessor in (predecessor, None),
        f"{joined}, but has the predecessor {got.predecessor}",
        rule=Requirement("a new member's predecessor is the node that it joined after, or None", source=ZAVE),
    )


@checks("14.3", "a new member survives the same failures as its predecessor", points=2, source=ZAVE)
def complete_join(program: Program) -> None:
    for r in (2, 1, 4, 6):
        for node in NODES:
            expect_join(program, node, [other for other in NODES if other != node], r)
    expect_join(program, "n30", ("n200", "n7"), 3)


# -- 14.4 Stabilization --------------------------------------------------------------------------------


@checks("14.4", "the successor list is as long and as recent as the reply allows", points=2, source=ZAVE)
def rebuilds_successor_list(program: Program) -> None:
    for r in (2, 1, 3):
        member = Member(program, "n9000", "n1000", ("n65000", "n0", "n7")[:r], r)
        for theirs in (("n7", "n30", "n200"), ("n0", "n7", "n30"), ("n30",)):
            member.reply(member.stabilize(), "stabilize", "n9000", *theirs[:r])


@checks("14.4", "in a small ring, the list ends before the node itself", points=1)
def list_does_not_wrap(program: Program) -> None:
    for theirs in (("n7",), ("n200", "n7"), ("n7", "n200"), ("n200", "n7", "n1000")):
        member = Member(program, "n7", "n200", ("n30", "n200"), 3)
        member.reply(member.stabilize(), "stabilize", "n7", *theirs)


@checks("14.4", "a candidate becomes the successor if and only if it is alive", points=3, source=ZAVE)
def checks_candidate_first(program: Program) -> None:
    for node in ("n0", "n9000"):
        member = Member(program, node, "n1000", ("n200", "n1000"), 2)
        member.reply(member.stabilize(), "stabilize", "n30", "n1000", node)
        member.candidate_replies("n30", "n7", "n200", "n1000")
        member.candidate_replies("n7", node, "n30", "n200")
    member = Member(program, "n7", "n30", ("n200",), 2)  # in a small ring, even the predecessor can be one
    member.reply(member.stabilize(), "stabilize", "n30", "n7")


@checks("14.4", "only a node between this node and its successor is a candidate", points=1)
def ignores_other_predecessors(program: Program) -> None:
    member = Member(program, "n30", "n7", ("n200", "n1000"), 2)
    for predecessor in ("n7", None, "n30", "n9000"):
        member.reply(member.stabilize(), "stabilize", predecessor, "n1000", "n9000")


@checks("14.4", "every reply is handled in full, whatever happened before it", points=1)
def repeated_stabilizations(program: Program) -> None:
    member = Member(program, "n7", "n0", ("n1000", "n9000"), 2, "NoRepairNode")
    for candidates in (("n200",), ("n200", "n30"), ("n30", "n200")):
        for candidate in candidates:
            member.reply(member.stabilize(), "stabilize", candidate, "n9000", "n0")
        for candidate in candidates:
            member.node.fire((candidate, member.purpose_for(candidate)))
    model_based_test(program, RandomStabilizations, nodes=40, longest=40)


# -- 14.5 Rectify --------------------------------------------------------------------------------------


@checks("14.5", "a closer node becomes the predecessor", points=2, source=ZAVE)
def adopts_closer_predecessor(program: Program) -> None:
    member = Member(program, "n30", None, ("n200", "n1000"), 2)
    for source in ("n9000", "n65000", "n65000", "n0", "n7", "n7"):
        member.notify(source)


@checks("14.5", "a distant node displaces a failed predecessor, but not a live one", points=2, source=ZAVE)
def checks_old_predecessor(program: Program) -> None:
    member = Member(program, "n200", "n7", ("n1000", "n9000"), 2)
    for source in ("n0", "n65000"):
        member.notify(source)
        member.node.deliver("n7", Reply("check_predecessor", "n0", ("n200", "n1000")))
    for source in ("n0", "n9000", "n7", "n30", "n7"):
        member.notify(source)


@checks("14.5", "every Notify is handled in full, whatever happened before it", points=1)
def repeated_notifications(program: Program) -> None:
    member = Member(program, "n200", "n30", ("n1000", "n7", "n30"), 3, "NoRepairNode")
    for source in ("n7", "n7", "n1000"):
        member.notify(source)
        member.node.fire(("n30", "check_predecessor"))
    model_based_test(program, RandomNotifications, nodes=40, longest=30)


# -- 14.6 Timeouts -------------------------------------------------------------------------------------


@checks("14.6", "a failed successor gives way to the next one, but the list is never empty", points=2)
def skips_failed_successors(program: Program) -> None:
    for successors in (("n200", "n1000"), ("n200", "n1000", "n9000", "n0")):
        member = Member(program, "n30", "n7", successors, 4)
        member.stabilize()
        for successor in successors:
            member.timeout(successor, "stabilize")


@checks("14.6", "a failed candidate changes nothing", points=1, source=ZAVE)
def survives_failed_candidate(program: Program) -> None:
    member = Member(program, "n7", "n0", ("n200", "n1000"), 2)
    member.reply(member.stabilize(), "stabilize", "n30", "n1000", "n9000")
    member.timeout("n30", str(member.purpose_for("n30")))


@checks("14.6", "a failed predecessor is cleared or replaced", points=2, source=ZAVE)
def drops_failed_predecessor(program: Program) -> None:
    for successors in (("n1000", "n9000"), ("n30",)):
        member = Member(program, "n200", "n30", successors, 2)
        member.notify("n7")
        member.timeout("n30", "check_predecessor")


@checks("14.6", "a late timeout does not remove a newer pointer", points=2)
def late_timeouts(program: Program) -> None:
    member = Member(program, "n200", "n7", ("n1000", "n9000"), 2)
    member.notify("n0")
    member.notify("n30")
    member.timeout("n7", "check_predecessor")
    for r in (3, 1):
        member = Member(program, "n7", "n0", ("n200", "n1000", "n9000")[:r], r)
        member.reply(member.stabilize(), "stabilize", "n30", *("n1000", "n9000", "n0")[:r])
        member.stabilize()
        member.candidate_replies("n30", None, *("n200", "n1000", "n9000")[:r])
        member.timeout("n200", "stabilize")


@checks("14.6", "the pointers are correct after random sequences of events", points=1)
def random_maintenance_events(program: Program) -> None:
    model_based_test(program, RandomEvents, nodes=40, longest=60)


# -- 14.R Model checking the ring ----------------------------------------------------------------------


def expect_no_violation(program: Program, **model: Any) -> None:
    checker = ModelChecker(partial(program.call, "step_node", "ChordNode"), **model)
    result = checker.search()
    call = ", ".join(["ChordNode", *(f"{name}={value!r}" for name, value in model.items())])
    expect(
        not result.violated, str(result), look_at=f"the diagram from demos.draw(demos.model_check({call}))"
    )
    trial().evidence.append(f"{len(checker.nodes)} nodes, r = {checker.r}: {result}")


@checks(
    "14.R",
    "the members always form one ordered ring, and stabilization makes it ideal",
    points=4,
    source=ZAVE,
    not_shown="larger rings, false suspicions, or rings without a stable base",
)
def ring_is_correct(program: Program) -> None:
    expect_no_violation(program)
    base = ("n10", "n20", "n50", "n60")
    expect_no_violation(program, initial=base, base=base, r=3)


def expect_repair(run: Simulation, event: str) -> None:
    """The ring must be ideal after twelve rounds of stabilization."""
    run.run(run.now_ms + 12 * STABILIZE_MS)
    views = {node: run.observe(node) for node in run.system.node_ids if run.is_up(node)}
    difference = difference_from_ideal({node: pointers_in(views[node]) for node in views}, views["n10"]["r"])
    expect(
        not difference,
        f"12 rounds of stabilization after {event}, {difference}",
        rule=Requirement("stabilization makes the ring ideal", source=ZAVE),
    )


def crash_and_rejoin(run: Simulation) -> None:
    victims = SIX[2:5]
    run.run(2 * STABILIZE_MS)
    for node in victims:
        run.crash(node)
    expect_repair(run, f"the crash of {listed(victims)}")
    for node in victims:
        run.restart(node)
    run.run(run.now_ms + 6 * STABILIZE_MS)
    expect_repair(run, f"the restart of {listed(victims)}")


@checks("14.R", "with message delays, the ring recovers from three adjacent crashes and rejoins", points=2)
def ring_recovers_in_simulation(program: Program) -> None:
    scenarios(program, System.of((*SIX, "n70", "n80"), "ChordNode"), crash_and_rejoin, runs=4)
