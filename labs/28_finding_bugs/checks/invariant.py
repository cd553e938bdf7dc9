"""Checks of exercise 28.2. Each begins with the correct server, so that a false alarm fails them all."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import cache
from pathlib import Path

from given import SERVERS, Server, primary_of
from given_observations import ServerState, State
from given_schedules import single_faults
from given_simulation import run_schedule
from given_suspects import SuspectD, SuspectE

from checks.oracles import finding_of
from labkit import Requirement, checks, expect
from labkit.testing import Program

NO_FALSE_ALARM = Requirement("the invariant holds in every state of the correct server")


def stored_states() -> list[State]:
    """Return states that the correct server has reached under overlapping faults, the simplest first."""
    text = Path(__file__).with_name("correct_states.json").read_text(encoding="utf-8")
    return [
        tuple(
            ServerState(id, is_up, view, normal_view, commit, tuple(log.split()), tuple(log.split()))
            for id, (is_up, view, normal_view, commit, log) in zip(SERVERS, row, strict=True)
        )
        for row in json.loads(text)
    ]


def single_fault_states(server: type[Server]) -> list[State]:
    states = (state for schedule in single_faults() for state in run_schedule(server, schedule).states)
    return list(dict.fromkeys(states))


def rotated(state: State, views: int) -> State:
    """Return the state of the same run, had it begun `views` views later. The servers trade roles."""
    servers = [
        replace(one, id=primary_of(index + views), view=one.view + views, normal_view=one.normal_view + views)
        for index, one in enumerate(state)
    ]
    return tuple(sorted(servers, key=lambda server: server.id))


def listing(state: State) -> str:
    """Format a state as code that the learner can paste into a cell."""
    rows = []
    for one in state:
        fields = one.id, one.is_up, one.view, one.normal_view, one.commit, one.log, one.saved_log
        rows.append(f"    ServerState{fields},")
    return "\n".join(["servers = (  # id, is_up, view, normal_view, commit, log, saved_log", *rows, ")"])


@cache
def correct_states() -> list[State]:
    common = [rotated(state, view) for state in single_fault_states(Server) for view in range(len(SERVERS))]
    return common + stored_states()


def expect_no_false_alarm(program: Program) -> None:
    for state in correct_states():
        if finding := finding_of(program, "find_violation", state, listing):
            what = f"find_violation returned {finding!r}, but the correct server can reach this state"
            expect(False, f"{what}\n{listing(state)}", rule=NO_FALSE_ALARM)


def expect_exposed(program: Program, suspect: type[Server]) -> None:
    expect_no_false_alarm(program)
    states = single_fault_states(suspect)
    for view in range(len(SERVERS)):
        expect(
            any(finding_of(program, "find_violation", rotated(state, view), listing) for state in states),
            f"{suspect.__name__} survived: find_violation returned None for every state of the "
            f"single-fault runs that begin with {primary_of(view)} as the primary",
            look_at=f"the code of {suspect.__name__}: what can it do to a log or a disk that Server cannot?",
        )


@checks("28.2", NO_FALSE_ALARM.title, points=1)
def holds_on_the_correct_server(program: Program) -> None:
    expect_no_false_alarm(program)


@checks("28.2", "the invariant must expose SuspectD", points=3)
def invariant_exposes_d(program: Program) -> None:
    expect_exposed(program, SuspectD)


@checks("28.2", "the invariant must expose SuspectE", points=3)
def invariant_exposes_e(program: Program) -> None:
    expect_exposed(program, SuspectE)
