"""Hidden checks for milestones 1 and 2 of lab 26: the public scenarios with other groups and faults."""

from __future__ import annotations

from functools import partial

from checks.driver import checks, drive
from checks.milestone1_controller import commands_under_faults, late_commands, lost_replies, random_commands
from checks.milestone2_static import (
    all_shards,
    dead_groups,
    late_configuration,
    late_writes,
    lost_write_replies,
    operations_under_faults,
)

from labkit import seeded_random
from labkit.testing import Program


@checks("26.1", "the controller with other commands and under other faults", points=3)
def other_commands(program: Program) -> None:
    for groups in 3, seeded_random().randint(5, 10), 12:
        drive(program, partial(random_commands, count=50, groups=groups), groups=())
    drive(program, late_commands, groups=(), controller=3)
    drive(program, partial(lost_replies, event="restart"), groups=())
    for controller in 1, 3:
        scenario = partial(commands_under_faults, rounds=7)
        drive(program, scenario, groups=(), controller=controller, clients="c1 c2 c3", runs=2)


@checks("26.2", "static shards with other groups and under other faults", points=3)
def other_static_groups(program: Program) -> None:
    drive(program, all_shards, groups=(1, 1, 1, 1, 3), clients="c1 c2")
    drive(program, late_writes, groups=(3, 1), clients="c1 c2")
    drive(program, partial(lost_write_replies, event="restart"), groups=(1,), clients="c1 c2")
    drive(program, partial(late_configuration, obstacle="ctlc"), groups=(3, 1), controller=3)
    drive(program, dead_groups, groups=(1, 3, 1), clients="c1 c2")
    scenario = partial(operations_under_faults, rounds=8)
    drive(program, scenario, groups=(3, 3), controller=3, clients="c1 c2 c3 c4", runs=2)
