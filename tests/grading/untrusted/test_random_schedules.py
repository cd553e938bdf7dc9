"""Random schedules reuse the nodes' processes, which must not change a run or a verdict."""

from contextlib import closing
from dataclasses import replace
from functools import partial

import pytest

from grading.untrusted.programs import remote_program
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.facts import Violation
from labkit.nodes.system import System
from labkit.runs.schedules.explorer import Walk
from labkit.testing.seeded_runs.random_walks import walks
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.causes import explained
from labkit.testing.verdicts.check_types import Check
from tests.grading.untrusted.hosts import host  # noqa: F401

pytestmark = pytest.mark.slow
SOURCE = """
import functools, os, random, resource
from labkit import Node, message

SEEN = []

@message
class Ping:
    value: int

class Server(Node):
    {member}

    def on_start(self):
        self.log = self.storage.get("log", (0,) * 8)
        self.set_timer("ping", 10)
        {start}

    def on_timer(self, name):
        self.broadcast(Ping(self.random.randrange(40)))
        self.set_timer("ping", 10)

    def on_message(self, source, message):
        self.log += (message.value,)
        {receive}
        self.storage.save(log=self.log)
"""
LIMITS = Walk(steps_max=20, restarts=2, cuts=1, duplicates=True)


def close_after_run(program, processes):
    """A replacement for ``RemoteProgram.mark_idle`` that makes every run start new processes."""
    program.causes(has_failed=False)
    for process in list(processes):
        process.close()


def walked(host, *, reuses=True, member="", start="", receive="", count=40, limits=LIMITS, nodes=3):
    """Return the verdict, and the trace and final states of each run that reached the check's judge."""
    runs = {}

    def judge(run):
        logs = [run.observe(id)["log"] for id in run.system.node_ids]
        runs.setdefault(run.seed, (run.trace.rows, logs))
        return Violation("no entry is negative", "one is") if min(map(min, logs)) < 0 else None

    def check(program):
        walks(program, System.of(nodes, "Server"), count=count, limits=limits, judge=judge)

    bundle = Bundle("", (Section("cell 1", SOURCE.format(member=member, start=start, receive=receive)),))
    with closing(remote_program(host, bundle, None)) as program:
        if not reuses:
            program.mark_idle = partial(close_after_run, program)
        verdict = run_check(Check("90.1", "a test", check), program)
        verdict = explained(verdict, program.causes(has_failed=not verdict.passed))
    causes = verdict.causes, program.meter.exceeded, program.has_ended_process
    example = verdict.counterexample and verdict.counterexample.encoded()
    return (verdict.status, verdict.what, verdict.evidence, example, *causes), list(runs.values())


PROGRAMS = {
    "is correct": ("", "passed", ""),
    "uses the random module": ("self.log += (random.randrange(99),)", "passed", ""),
    "sends large replies": ("message.value == 7 and self.storage.save(x='x' * 600_000)", "passed", ""),
    "violates a property": ("self.log += (-1,) * (message.value == 7)", "failed", "one is"),
    "raises": ("1 / (message.value - 7)", "failed", "ZeroDivisionError"),
    "is unwritten": ("raise NotImplementedError", "unwritten", ""),
    "exits": ("message.value == 7 and os._exit(0)", "failed", "ended its process"),
    "hangs": ("while message.value == 7: pass", "failed", "on_message does not return"),
    "modifies a global": ("SEEN.append(1); self.log += (len(SEEN),)", "failed", "a node modified SEEN"),
    "restores a global": ("SEEN[:] = [1] * (message.value < 4)", "failed", "a node modified SEEN"),
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_the_runs_and_the_verdict_are_the_same_as_in_new_processes(host, name):
    receive, status, what = PROGRAMS[name]
    verdict, runs = walked(host, receive=receive)
    expected, expected_runs = walked(host, receive=receive, reuses=False)
    assert (verdict[0], what in verdict[1]) == (status, True)
    assert verdict == expected
    assert list(map(repr, runs)) == list(map(repr, expected_runs))


STALE = "self.log += (-1,) * (len(self.log) - self.length() >= 4)"
HELPERS = {
    "a stale cache": ("@functools.cache\n    def length(self): return len(self.log)", STALE, "failed"),
    "a stale cache with one entry": (
        "@functools.lru_cache(maxsize=1)\n    def length(self): return len(self.log)",
        STALE,
        "failed",
    ),
    "a stale cache on a special method": (
        "@functools.lru_cache(maxsize=1)\n    def __len__(self): return len(self.log)",
        STALE.replace("self.length()", "len(self)"),
        "failed",
    ),
    "a cached random draw": (
        "@functools.cache\n    def token(self): return self.random.randrange(99)",
        "self.log += (self.token(),)",
        "passed",
    ),
    "unseeded randomness in a call that looks like output": (
        "def write(self, value): self.log += (value,)",
        "self.write(random.randrange(99))",
        "passed",
    ),
}


@pytest.mark.parametrize("name", HELPERS)
def test_runs_do_not_affect_each_other_through_a_cache_or_the_random_module(host, name):
    member, receive, status = HELPERS[name]
    options = {"member": member, "receive": receive, "limits": replace(LIMITS, steps_max=40, timers=12)}
    verdict, runs = walked(host, count=60, **options)
    assert verdict[0] == status
    assert repr((verdict, runs)) == repr(walked(host, count=60, reuses=False, **options))


def test_the_nodes_and_incarnations_of_a_run_never_share_a_process(host):
    _, runs = walked(host, start="print(os.getpid())")
    pids = [[row[4] for row in rows if row[1] == "print"] for rows, _ in runs]
    assert max(map(len, pids)) == 6
    assert all(len(set(own)) == len(own) for own in pids)


def test_each_run_in_a_reused_process_has_its_own_time_limit(host):
    used = "sum(resource.getrusage(resource.RUSAGE_SELF)[:2])"
    start = f"end = {used} + 0.1\n        while {used} < end: pass"
    verdict, runs = walked(host, start=start, limits=Walk(steps_max=1), nodes=1)
    assert (verdict[0], len(runs)) == ("passed", 40)


def test_a_program_passes_if_only_one_of_its_nodes_fits_in_a_process(host):
    verdict, runs = walked(host, start="self._big = bytes(250 << 20)", limits=Walk(steps_max=1), count=8)
    assert (verdict[0], len(runs)) == ("passed", 8)


CATCH = "\n        try: 1 / 0\n        except Exception as error: "


@pytest.mark.parametrize(
    "code",
    [
        {"start": "self._big, self._cycle = bytes(8 << 20), self.on_timer"},
        {"start": "self._big, self._cycle = bytes(100 << 20), self.on_timer"},
        {"start": f"self._big = bytes(100 << 20){CATCH}self._error = error"},
        {"start": f"self._big, self._cycle = bytes(100 << 20), self.on_timer{CATCH}last = error"},
        {"receive": "garbage = [bytes(2 << 20)]; garbage.append(garbage)"},
    ],
)
def test_reference_cycles_do_not_exhaust_a_reused_process(host, code):
    verdict, runs = walked(host, count=200, **code)
    assert (verdict[:2], len(runs)) == (("passed", ""), 200)
