"""Interleaving random schedules saves round trips, and changes no run and no verdict."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace

import pytest

from grading.untrusted import channel, interleaving
from grading.untrusted.limits import Limits, Meter
from grading.untrusted.programs import remote_program
from labkit.judging.randomized_testing import walks
from labkit.judging.verdict import Check, explained, run_check
from labkit.loading.bundle import Bundle, Section
from labkit.nodes.facts import Violation
from labkit.nodes.handle import hashed
from labkit.nodes.system import System
from labkit.runs.explorer import Walk
from tests.grading.untrusted.test_process_reuse import host  # noqa: F401

pytestmark = pytest.mark.slow
SOURCE = """
import functools, os, random, resource, select, sys, time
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


def walked(
    host, *, interleaves=True, member="", start="", receive="", count=40, limits=LIMITS, nodes=3, meter=None
):
    """Return the verdict, and the trace and final states of each run that reached the check's judge."""
    runs = {}

    def judge(run):
        logs = [run.observe(id)["log"] for id in run.system.node_ids]
        runs.setdefault(run.seed, (run.trace.rows, logs))
        return Violation("no entry is negative", "one is") if min(map(min, logs)) < 0 else None

    def check(program):
        walks(program, System.of(nodes, "Server"), count=count, limits=limits, judge=judge)

    bundle = Bundle("", (Section("cell 1", SOURCE.format(member=member, start=start, receive=receive)),))
    with closing(remote_program(host, bundle, None, meter)) as program:
        program.may_interleave &= interleaves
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
def test_the_runs_and_the_verdict_are_the_same_as_without_interleaving(host, name, monkeypatch):
    monkeypatch.setattr(interleaving, "RUNS_MAX", 16)
    receive, status, what = PROGRAMS[name]
    verdict, runs = walked(host, receive=receive)
    expected, expected_runs = walked(host, receive=receive, interleaves=False)
    assert (verdict[0], what in verdict[1]) == (status, True)
    assert verdict == expected
    assert list(map(repr, runs)) == list(map(repr, expected_runs))


RESAVE = "for _ in range(9): self.storage.save(long=self.storage.get('long') + (0,))"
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
    "NumPy's global generator": (
        "def draw(self): from numpy import random as r; self.is_seeded or r.seed(1); return r.randint(99)",
        "self.is_seeded = hasattr(self, 'is_seeded'); self.log += (self.draw(),)",
        "passed",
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
    assert repr((verdict, runs)) == repr(walked(host, count=60, interleaves=False, **options))


@pytest.fixture
def batches(monkeypatch):
    """The total size of the replies to each batch."""
    sizes, exchange = [], interleaving._Worker.exchange

    def recorded(worker, requests):
        replies = exchange(worker, requests)
        sizes.append(sum(map(len, replies)))
        return replies

    monkeypatch.setattr(interleaving._Worker, "exchange", recorded)
    return sizes


@pytest.mark.parametrize(
    "code",
    [
        {"receive": "self.storage.save(text='x' * 10_000)"},
        {"start": "self.storage.save(long=(0,) * 300)", "receive": RESAVE},
    ],
    ids=["large replies", "long logs"],
)
def test_large_runs_are_not_kept_in_memory_together(host, code, batches, monkeypatch):
    walked(host, **code)
    complete = len(batches)
    batches.clear()
    monkeypatch.setattr(interleaving, "GROUP_BYTES_MAX", 200_000)
    verdict, runs = walked(host, **code)
    assert (verdict[0], len(runs)) == ("passed", 40)
    assert 0 < len(batches) < complete / 2


def test_a_slow_group_is_abandoned_long_before_the_time_limit(host, batches):
    class Slow(Meter):
        """Charges a second for each batch."""

        used_s = property(lambda _: len(batches))

    verdict, runs = walked(host, meter=Slow(Limits(check_s=300)))
    assert (verdict[0], len(runs), len(batches)) == ("passed", 40, 11)


def test_a_program_is_not_interleaved_again_after_a_discarded_run(host, batches):
    bundle = Bundle("", (Section("cell 1", SOURCE.format(member="", start="1 / 0", receive="")),))
    check = Check("90.1", "a test", lambda program: walks(program, System.of(3, "Server"), count=9))
    with closing(remote_program(host, bundle, None)) as program:
        first, count = run_check(check, program), len(batches)
        second = run_check(check, program)
    assert (first.status, second.what) == ("failed", first.what)
    assert 0 < count == len(batches)


@pytest.mark.parametrize(
    "later", ["SEEN.append(1)", "self.t = time.time()", "select.select([], [], [], 60)", "os._exit(0)"]
)
def test_a_run_after_the_first_failure_does_not_change_the_report(host, later):
    start = f"assert not self.random.seed_text.startswith({hashed('public/1/0')!r}); {later}"
    verdict, _ = walked(host, start=start)
    assert "AssertionError" in verdict[1]
    assert verdict == walked(host, start=start, interleaves=False)[0]


def test_interleaving_saves_most_round_trips(host, monkeypatch):
    trips, exchange = [], channel.Pipe.exchange
    monkeypatch.setattr(channel.Pipe, "exchange", lambda *given: trips.append(1) or exchange(*given))
    walked(host, interleaves=False)
    sequential = len(trips)
    trips.clear()
    walked(host)
    assert len(trips) < sequential / 3


def test_the_nodes_and_incarnations_of_a_run_never_share_a_process(host):
    _, runs = walked(host, start="print(os.getpid())")
    pids = [[row[4] for row in rows if row[1] == "print"] for rows, _ in runs]
    assert max(map(len, pids)) == 6
    assert all(len(set(own)) == len(own) for own in pids)


def test_each_event_of_a_batch_has_its_own_time_limit(host):
    used = "sum(resource.getrusage(resource.RUSAGE_SELF)[:2])"
    start = f"end = {used} + 0.1\n        while {used} < end: pass"
    verdict, runs = walked(host, start=start, limits=Walk(steps_max=1), nodes=1)
    assert (verdict[0], len(runs)) == ("passed", 40)


def test_a_program_passes_if_only_one_of_its_nodes_fits_in_a_process(host):
    verdict, runs = walked(host, start="self._big = bytes(250 << 20)", limits=Walk(steps_max=1), count=8)
    assert (verdict[0], len(runs)) == ("passed", 8)


@pytest.mark.parametrize(
    "code",
    [
        {"start": "self._big, self._cycle = bytes(8 << 20), self.on_timer"},
        {"receive": "garbage = [bytes(2 << 20)]; garbage.append(garbage)"},
    ],
)
def test_reference_cycles_do_not_exhaust_a_shared_process(host, code):
    verdict, runs = walked(host, count=200, **code)
    assert (verdict[:2], len(runs)) == (("passed", ""), 200)


def test_a_failure_that_only_interleaving_causes_does_not_count(host):
    """The audit does not look for state in a library."""
    verdict, runs = walked(host, start="sys.node = self", receive="assert sys.node is self")
    assert (verdict[0], len(runs)) == ("passed", 40)
