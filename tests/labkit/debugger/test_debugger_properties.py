"""Any sequence of moves and branches shows the state that its schedule gives when run from the start."""

import copy
import random
from contextlib import suppress

import pytest

from labkit import Walk, debug
from labkit.debugger.steps import DebuggerError
from labkit.nodes.handles.handle import LocalHandle
from labkit.nodes.history import Operation
from labkit.nodes.trace import HANDLERS
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.explorer import random_walk
from tests.testkit.debugged import PROGRAM, Tally, faulty_run, store_system


def comparable(attributes):
    """Convert a node's attributes, or the debugger's snapshot of them, to built-in types."""
    plain = {name: vars(v) if isinstance(v, Tally) else v for name, v in attributes.items()}
    return copy.deepcopy(plain | ({"recent": list(plain["recent"])} if "recent" in plain else {}))


class Spy(LocalHandle):
    """Records its node's attributes after each handler."""

    seen: list

    def _run(self, *given):
        effects = super()._run(*given)
        self.seen.append((self.node.id, comparable(vars(self.node))))
        return effects


class SpiedProgram:
    def __init__(self):
        self.classes, self.seen = PROGRAM.classes, []

    def handle(self, role, *given):
        spy = Spy(PROGRAM.role(role), *given)
        spy.seen = self.seen
        return spy


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_every_step_shows_the_state_of_the_original_run(seed):
    program = SpiedProgram()
    run = faulty_run(seed, program, fifo=seed % 3 == 0)
    original = list(program.seen)
    debugger = debug(run)
    assert debugger.notes == []
    assert debugger.trace.rows == run.trace.rows
    for number, (id, attributes) in enumerate(original, 1):
        assert debugger.goto(number).state(id) == ({} if debugger.step.crash else attributes)
    for id in run.system.node_ids:
        assert debugger.storage(id, debugger.steps[-1].number) == run._members[id].disk.fields


def from_the_start(run, steps):
    """Compute the attributes and storage after `steps` by running them on fresh nodes."""
    ids = [id for id, _ in run.system.members]
    handles = {
        id: PROGRAM.handle(r, id, run.system.node_ids, ids, str(run.seed)) for id, r in run.system.members
    }
    disks, clocks, up, sent = {id: {} for id in ids}, {}, set(), {}
    for step in steps:
        time_us, kind, id, peer, data, number = step.event
        if kind == "net":
            clocks = step.detail[1]
        if kind == "crash" and step.detail != "kept":
            disks[id] = dict(step.after.storage)  # random damage, which the test above compares
        if kind in HANDLERS:
            skew, drift = clocks.get(id, (0, 0))
            now = None if time_us is None else time_us + skew + time_us * drift // 1_000_000
            if kind == "start":
                effects = handles[id].start(dict(disks[id]), number, now)
                up.add(id)
            elif kind == "deliver":
                assert sent[number] == (peer, id)
                assert id in up
                effects = handles[id].deliver(peer, data, now)
            elif kind == "timer":
                effects = handles[id].fire(data, now)
            else:
                effects = handles[id].invoke(Operation(number, id, id, *data), now)
            effects = effects[: step.crash.id] if step.crash else effects
            assert [e[1:] for e in effects if e[0] == "send"] == [(e.peer, e.data) for e in step.sent]
            sent |= {event.id: (id, event.peer) for event in step.sent}
            disks[id] |= {k: v for effect in effects if effect[0] == "save" for k, v in effect[1].items()}
        if kind == "crash" or step.crash:
            up.remove(id)
    return {
        id: (without_times(comparable(vars(handles[id].node))) if id in up else {}, disks[id]) for id in ids
    }


def without_times(attributes):
    operation = attributes.get("operation")
    return attributes | ({"operation": (operation.id, operation.value)} if operation else {})


def shown(debugger):
    return {id: (without_times(debugger.state(id)), debugger.storage(id)) for id in debugger.timeline.nodes}


def random_action(debugger, rng):
    choice, options = rng.randrange(10), debugger.options()
    if choice < 4 and options:
        debugger.act(rng.choice(options))  # every offered option must be valid
        return
    with suppress(DebuggerError):  # there may be no such step
        if choice == 4:
            debugger.run(rng.randint(1, 30))
        elif choice == 5:
            debugger.goto(rng.choice(debugger.steps))
        elif choice == 6:
            rng.choice([debugger.to_send, debugger.original, lambda: debugger.last_change("n1", "data")])()
        else:
            rng.choice([debugger.back, debugger.forward])(rng.choice(["step", "fault", "loss", "n2"]))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(16))
def test_moves_and_branches_agree_with_running_the_schedule_from_the_start(seed):
    fifo = seed % 4 < 2
    if seed % 2:
        run = faulty_run(seed, fifo=fifo, until_ms=200)
    else:
        limits = Walk(restarts=3, cuts=2, duplicates=True)
        run = random_walk(Experiment(PROGRAM, store_system(fifo)), seed, limits)[0]
    debugger, rng, branches = debug(run), random.Random(seed), set()
    for _ in range(30):
        random_action(debugger, rng)
        branches.add(debugger.timeline)
        assert shown(debugger) == from_the_start(run, debugger.steps[: debugger.position + 1])
        if rng.random() < 0.2:
            again = eval(debugger.line, {"debug": debug, "run": run})
            assert again.trace.rows == debugger.trace.rows
            assert (again.step.number, shown(again)) == (debugger.step.number, shown(debugger))
    assert len(branches) > 3
    assert debugger.rerun().difference is None
    assert debugger.original().trace.rows == run.trace.rows
