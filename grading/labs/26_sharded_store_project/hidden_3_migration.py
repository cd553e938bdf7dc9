"""Hidden checks for milestones 3 and 4: the public scenarios with other groups, changes and faults."""

from __future__ import annotations

from functools import partial

from checks.driver import checks, drive
from checks.milestone3_handover import CLIENTS, NEW, OLD
from checks.milestone3_membership import bare_majorities, burst_of_changes, join_and_leave, missed_changes
from checks.milestone3_sessions import merging_sessions, retry_at_later_owner
from checks.milestone3_sweep_messages import late, lost, message_sweep, overtaken
from checks.milestone3_sweep_steps import (
    commit_slowly,
    crash_leader,
    depose_leader,
    replay,
    restart_group,
    restore_and_lead,
    step_sweep,
)
from checks.milestone3_under_faults import changes_under_faults, unreliable_network
from checks.milestone4_availability import busy_during_changes, partial_migration, stuck_migration
from checks.milestone4_cleanup import deletion_after_messages, deletion_after_outage, deletion_after_steps
from given import CONTROLLER

from labkit import seeded_random
from labkit.testing import Program


@checks("26.3", "migration with other groups and other changes", points=2)
def other_migrations(program: Program) -> None:
    random = seeded_random()
    drive(program, join_and_leave, groups=[random.choice((1, 3)) for _ in range(4)])
    drive(
        program, partial(burst_of_changes, changes=random.randint(20, 30)), groups=(1,) * 5, clients="c1 c2"
    )
    for absent, how in ("g2", "is down from the start"), ("g1", "is down"), ("g3", "is cut off"):
        drive(program, partial(missed_changes, absent=absent, how=how), groups=(3, 1, 3), clients=CLIENTS)
    route = [random.choice(("g1", "g2", "g3")) for _ in range(6)]
    for scenario in partial(retry_at_later_owner, route=route, restart=True), merging_sessions:
        drive(program, scenario, groups=(3, 1, 3), clients="c1 c2 c3")
    drive(program, partial(bare_majorities, letters="ba"), groups=(3, 3), controller=3)


@checks("26.3", "migration under other faults", points=2)
def other_migration_faults(program: Program) -> None:
    random = seeded_random()
    drive(
        program, partial(message_sweep, fate=random.choice((overtaken, late)), by_leave=True), clients=CLIENTS
    )
    for fault in random.sample((commit_slowly, depose_leader, restart_group, restore_and_lead, replay), 2):
        group = random.choice((OLD, NEW))
        scenario = partial(step_sweep, group=group, fault=fault, by_leave=True)
        drive(program, scenario, groups=(3, 1) if group == OLD else (1, 3), clients=CLIENTS)
    failover = partial(step_sweep, group=CONTROLLER, fault=depose_leader)
    drive(program, failover, controller=3, clients=CLIENTS)
    lagging = partial(step_sweep, group=NEW, fault=crash_leader, lags=True)
    drive(program, lagging, groups=(1, 3), clients=CLIENTS)
    drive(program, unreliable_network, groups=(3, 1, 1, 1), clients="c1 c2 c3")
    drive(program, changes_under_faults, groups=(3, 3, 3), controller=3, clients="c1 c2 c3", runs=2)


@checks("26.4", "availability and clean-up with other groups and faults", points=2)
def other_stuck_migrations(program: Program) -> None:
    random = seeded_random()
    groups = "g1", "g2", "g3", "g4"
    for members, change in (groups[:2], ("join", groups[2:])), (groups, ("leave", groups[1:3])):
        for down in random.sample(groups, 2):
            scenario = partial(partial_migration, members=members, change=change, down=down, restart=True)
            drive(program, scenario, groups=(1, 3, 1, 1), clients="c1 c2")
    drive(program, partial(stuck_migration, group=random.choice((OLD, NEW))), groups=(3, 3), clients=CLIENTS)
    changes = [("move", ("g2", "g1")), ("join", ("g3", "g4"))]
    drive(program, partial(busy_during_changes, changes=changes), groups=(3, 1, 1, 1), clients="c1 c2 c3")
    deletion = partial(deletion_after_messages, fate=random.choice((lost, overtaken, late)))
    drive(program, deletion, clients=CLIENTS)
    deletion = partial(
        deletion_after_steps, group=OLD, fault=random.choice((depose_leader, restore_and_lead))
    )
    drive(program, deletion, groups=(3, 1), clients=CLIENTS)
    drive(program, partial(deletion_after_outage, source=OLD, to=NEW), clients=CLIENTS)
