"""A long run's snapshots are taken on demand, and equal those that are taken when a run is opened."""

import cProfile
import random
import sys
from math import inf

import pytest

from labkit import Simulation, System, debug
from labkit.debugger import lazy_states, recording
from labkit.debugger.steps import DebuggerError
from labkit.debugger.view import ViewState
from labkit.nodes.handles.program import LocalProgram
from tests.testkit.debugged import faulty_run

NOTEBOOK = """
import functools, itertools, math, os, random, sys
from dataclasses import dataclass
from labkit import Node

STEP, WEIGHTS, SHARED = 1, {"n1": [1], "n2": [2]}, {}

@dataclass
class Entry:
    value: int

SETTINGS = Entry(1)

def weight(id):
    return abs(STEP * WEIGHTS[id][0] * SETTINGS.value)

class Base(Node):
    def extra(self):
        return 0

class Server(Base):
    seen = []

    def on_start(self):
        self.log = []
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self.log.append(Entry(0))
        self.log[len(self.log) // 2].value += weight(self.id) + self.extra()
        self.set_timer(name, 1)
"""


def notebook_run(cell="", until_ms=55):
    """Return a notebook's namespace, and a run that is long enough for lazy snapshots."""
    namespace = {"__name__": "__main__"}
    run_cell(NOTEBOOK + cell, namespace)
    run = Simulation(LocalProgram(namespace), System.of(2, "Server")).run(until_ms)
    assert run.events > recording.EAGER_STEPS_MAX
    return namespace, run


def run_cell(source, namespace):
    exec(compile(source, "<cell>", "exec", dont_inherit=True), namespace)


def debug_eagerly(run):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(recording, "EAGER_STEPS_MAX", inf)
        return debug(run)


def states(debugger):
    return [(step.before, step.after) for step in debugger.steps]


def test_the_first_page_takes_few_snapshots(monkeypatch):
    taken, snapshot_of = [], lazy_states.snapshot_of
    monkeypatch.setattr(lazy_states, "snapshot_of", lambda *given: taken.append(1) or snapshot_of(*given))
    _, run = notebook_run(until_ms=300)
    view = ViewState(lambda: debug(run))
    view.apply({"name": "open"})
    assert view.look()["count"] > 600
    assert 0 < len(taken) < 20
    assert view.debugger.goto(300).last_change("n1", "log").step.number == 299
    assert len(taken) < 25


def test_a_script_that_a_tool_runs_is_not_taken_for_a_library(monkeypatch):
    # As in ``python -m cProfile script.py``.
    monkeypatch.setattr(sys.modules["__main__"], "__file__", cProfile.__file__, raising=False)
    _, run = notebook_run()
    expected = states(debug_eagerly(run))
    monkeypatch.delattr(recording, "_replay")
    assert states(debug(run)) == expected


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_states_do_not_depend_on_the_order_of_visits(seed):
    run = faulty_run(seed, fifo=seed == 0, until_ms=1_000)
    pairs = list(zip(debug(run).steps, debug_eagerly(run).steps, strict=True))
    assert len(pairs) > recording.EAGER_STEPS_MAX
    for lazy, eager in random.Random(seed).sample(pairs, 20) + pairs[::-1]:
        assert (lazy, lazy.full_text) == (eager, eager.full_text)


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit",
    [
        "STEP = 5",
        "WEIGHTS['n1'][0] = 5",
        "SETTINGS.value = 5",
        "def weight(id): return 5",
        "weight.__code__ = (lambda id: 5).__code__",
        "abs = lambda value: 5",
        "Base.extra = lambda self: 4",
        "Server.extra = lambda self: 4",
        "Entry.__init__ = lambda self, value: setattr(self, 'value', 4)",
    ],
)
def test_an_edit_after_opening_affects_only_a_rerun(edit):
    namespace, run = notebook_run()
    debugger, expected = debug(run), states(debug_eagerly(run))
    run_cell(edit, namespace)
    assert debugger.rerun().state("n1", 3)["log"] == [{"value": 5}]
    assert states(debugger) == expected


@pytest.mark.parametrize(
    "body",
    [
        "self.seen.append(self.id); return 0",
        "SHARED[0] = SHARED.get(0, 0) + 1; return SHARED[0]",
        "SHARED[self.id] = len(self.log); return SHARED['n1']",
        "self.id == 'n1' and (SHARED.update(a=1) if len(self.log) == 21 else SHARED.clear()); "
        "return len(SHARED)",
        "self.id == 'n1' and setattr(SETTINGS, 'value', 1 + (len(self.log) == 21)); return 0",
        "global STEP; STEP = 1 + (len(self.log) == 21) if self.id == 'n1' else STEP; return 0",
        "self.id == 'n1' and random.seed(len(self.log)); return random.randrange(99)",
    ],
)
def test_nodes_that_share_state_are_shown_as_in_a_short_run(body):
    cell = f"    def extra(self): {body}"
    lazy, eager = debug(notebook_run(cell)[1]), debug_eagerly(notebook_run(cell)[1])
    assert (states(lazy), lazy.notes) == (states(eager), eager.notes)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "value", "edit"),
    [
        ("ids = itertools.count()", "next(ids)", ""),
        ("turns = itertools.cycle([1, 2])", "next(turns)", ""),
        ("generator = random.Random(1)", "generator.random()", ""),
        ("draw = random.Random(1).random", "draw()", ""),
        ("random.seed(1)", "random.random()", ""),
        ("weight.bonus = 1", "weight.bonus", "weight.bonus = 2"),
        ("order = {1: 0, 2: 0}", "next(iter(order))", "order[1] = order.pop(1)"),
        ("data = bytearray(1)", "data[0]", "data[0] = 1"),
        ("K = 1", "globals()['K']", "K = 2"),
        ("K = 1; get = functools.cache(lambda: K)", "get()", "K = 2; get.cache_clear(); get()"),
        ("", "len(os.environ['SERVER_MODE'])", "os.environ['SERVER_MODE'] = 'other'"),
        ("", "print('tick') or 0", ""),
        ("", "print('tick', file=sys.stderr) or 0", ""),
    ],
)
def test_state_outside_the_nodes_gives_no_wrong_state_or_output(monkeypatch, capsys, setup, value, edit):
    monkeypatch.setenv("SERVER_MODE", "")
    namespace, run = notebook_run(f"    def extra(self): return {value}\n{setup}")
    run_cell(setup, namespace)
    expected = states(debug_eagerly(run))
    run_cell(setup, namespace)
    debugger = debug(run)
    run_cell(edit, namespace)
    capsys.readouterr()
    assert states(debugger) == expected
    assert not debugger.notes
    assert capsys.readouterr() == ("", "")


def test_a_node_that_diverges_later_has_unknown_attributes(monkeypatch):
    _, run = notebook_run("        self.storage.save(mode=getattr(math, 'mode', None))")
    debugger = debug(run)
    monkeypatch.setattr("math.mode", "other", raising=False)  # libraries are not saved
    with pytest.raises(DebuggerError, match="n1 are unknown at some steps"):
        debugger.state("n1", 20)
    assert debugger.storage("n1", 20) == {"mode": None}
    first_known = next(step for step in debugger.steps[4:] if step.after.attributes)
    assert first_known.changes == []  # rather than every attribute, as if it were new


JOBS = """
class Job:
    def __init__(self, number): self.number = number
    def get(self): return self.number

@dataclass(frozen=True, eq=False)
class Frozen:
    number: int

class Inherits(Job):
    def __hash__(self): return super().__hash__()

address = id

class Server(Node):
    def on_start(self):
        self.jobs = {container}({job} for n in range(50))
        self.current = None
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self.current = None
        if self.jobs:
            job = {choice}
            self.jobs.remove(job)
            self.current = {number}
        self.set_timer(name, 1)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("container", "job", "choice", "number"),
    [
        ("set", "Job(n)", "next(iter(self.jobs))", "job.number"),
        ("set", "Frozen(n)", "next(iter(self.jobs))", "job.number"),
        ("set", "(n, object())", "next(iter(self.jobs))", "job[0]"),
        ("set", "(n, float('nan'))", "next(iter(self.jobs))", "job[0]"),
        ("set", "(lambda n=n: n)", "next(iter(self.jobs))", "job()"),
        ("set", "Job(n).get", "next(iter(self.jobs))", "job()"),
        ("list", "Job(n)", "set(self.jobs).pop()", "job.number"),
        ("list", "Inherits(n)", "set(self.jobs).pop()", "job.number"),
        ("list", "Job(n)", "min(self.jobs, key=lambda job: hash(job) % 101)", "job.number"),
        ("list", "Job(n)", "min(self.jobs, key=lambda job: address(job) % 101)", "job.number"),
        ("list", "Job(n)", "min(self.jobs, key=lambda job: str(job)[::-1])", "job.number"),
    ],
)
def test_a_node_that_depends_on_addresses_takes_each_job_once(container, job, choice, number):
    namespace, run = notebook_run(JOBS.format(container=container, job=job, choice=choice, number=number))
    members = dict(vars(namespace["Job"]))
    debugger = debug(run)
    steps = [step for step in debugger.steps if step.node == "n1"][1:51]
    random.Random(0).shuffle(steps)
    assert sorted(step.after.attributes["current"] for step in steps) == list(range(50))
    assert any("hashed by memory address" in note for note in debugger.notes) == (container == "set")
    assert vars(namespace["Job"]) == members


FUNCTIONS = """
from functools import wraps

def logged(function):
    return wraps(function)(lambda: function())

def first(): return 1

@logged
def second(): return 2

third = lambda: 3
"""


def test_a_set_of_module_level_functions_is_copied_on_demand_without_a_warning(monkeypatch):
    cell = JOBS.format(
        container="list", job="n", choice="self.jobs[0]", number="{first, second, third, Job.get}"
    )
    _, run = notebook_run(cell + FUNCTIONS)
    expected = states(debug_eagerly(run))
    monkeypatch.delattr(recording, "_replay")
    debugger = debug(run)
    assert (states(debugger), debugger.notes) == (expected, [])


def test_objects_whose_addresses_are_not_used_are_still_copied_on_demand(monkeypatch):
    cell = JOBS.format(container="list", job="Job(n)", choice="self.jobs[0]", number="{job.number, None}")
    _, run = notebook_run(f"{cell}\nJob.LIMIT = 3")
    expected = states(debug_eagerly(run))
    monkeypatch.delattr(recording, "_replay")
    debugger = debug(run)
    assert (states(debugger), debugger.notes) == (expected, [])
