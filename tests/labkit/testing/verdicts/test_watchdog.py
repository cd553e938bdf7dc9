"""A handler that hangs is reported within seconds, and an interrupt shows none of the kit's frames."""

import signal
import threading
import time
from collections.abc import Iterator

import pytest

from labkit import simulate
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.support.interpreter import running
from labkit.testing.node_harness import node_harness
from labkit.testing.verdict import run_check
from labkit.testing.verdicts import watchdog
from labkit.testing.verdicts.check_types import Check, Verdict

WAITING = """
import importlib, queue, signal, threading, time
from labkit import Node

class Server(Node):
    def on_start(self):
        self.wait()

    def wait(self):
        {line}

def endless():
    while True:
        pass
"""


@pytest.fixture(autouse=True, params=["SIGALRM", "thread"] if watchdog.HAS_SIGALRM else ["thread"])
def alarm_signal(monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Iterator[signal.Signals]:
    """Shorten the limits, and run each test with Windows' kind of alarm too."""
    scale = 1 if watchdog.HAS_SIGALRM else 10  # Windows counts CPU time in steps of 16 ms
    monkeypatch.setattr(watchdog, "CPU_S", 0.02 * scale)
    monkeypatch.setattr(watchdog, "SAMPLE_PERIOD_S", 0.01 * scale)
    monkeypatch.setattr(watchdog, "HAS_SIGALRM", request.param == "SIGALRM")
    inherited = signal.signal(signal.SIGTERM, signal.SIG_DFL)  # an earlier test may have left a handler
    yield signal.SIGALRM if request.param == "SIGALRM" else signal.SIGTERM
    signal.signal(signal.SIGTERM, inherited)


def program_with(line: str) -> LocalProgram:
    section = Section("exercise 1.1", WAITING.format(line=line))
    return LocalProgram(Bundle(sections=(section,)).load().namespace)


def verdict_on(line: str) -> Verdict:
    return run_check(Check("1.1", "a title", lambda p: node_harness(p, "Server")), program_with(line))


@pytest.mark.parametrize(
    "line",
    [
        "while True: pass",
        "while True: importlib.import_module('time').sleep(0.001)",
        "while True: self.set_timer('t', 1)",
        "queue.Queue().get()",
        "threading.Event().wait()",
    ],
)
def test_a_handler_that_hangs_is_reported_with_its_line(line: str, alarm_signal: signal.Signals) -> None:
    verdict = verdict_on(line)
    assert verdict.status == "failed"
    assert verdict.what.startswith("n1's on_start does not return: no message arrives while a handler runs.")
    assert f"in wait: {line}" in verdict.what
    assert (signal.getsignal(alarm_signal), running.node) == (signal.SIG_DFL, None)


@pytest.mark.parametrize("line", ["time.sleep(0.001)", "from time import sleep; sleep(1)", "input()"])
def test_even_one_short_blocking_call_is_reported(line: str) -> None:
    verdict = verdict_on(line)
    assert verdict.status == "failed"
    assert "() blocks, but a handler must return at once" in verdict.what
    assert f"in wait: {line}" in verdict.what


def test_sleeping_is_allowed_outside_checks_and_simulations() -> None:
    assert program_with("time.sleep(0.001)").handle("Server", "n1", [], ["n1"], "").start({}, 1, 0) == []


def test_a_bare_except_does_not_keep_a_check_running() -> None:
    lines = ["while True:", "    try:", "        while True: self.x = 1", "    except:", "        pass"]
    verdict = verdict_on("\n        ".join(lines))
    assert verdict.what.startswith("n1's on_start does not return")


def test_a_plain_function_that_never_returns_is_reported_too() -> None:
    verdict = run_check(Check("1.1", "a title", lambda p: p.call("endless")), program_with("pass"))
    assert verdict.what.startswith("endless does not return: it loops forever or blocks")


@pytest.mark.slow
def test_many_short_calls_do_not_trigger_the_watchdog() -> None:
    def ask(program):
        for _ in range(3_000):
            node_harness(program, "Server")

    assert run_check(Check("1.1", "a title", ask), program_with("pass")).passed


def test_the_kits_work_before_a_handler_is_no_hang(monkeypatch: pytest.MonkeyPatch) -> None:
    def compare_large_tables(role: type) -> None:
        end_s = time.thread_time() + watchdog.CPU_S + 4 * watchdog.SAMPLE_PERIOD_S
        while time.thread_time() < end_s:
            pass

    monkeypatch.setattr(running, "before_handler", compare_large_tables)
    assert verdict_on("pass").passed


def test_waiting_outside_the_program_is_not_interrupted() -> None:
    with watchdog.watched():
        was_woken = threading.Event().wait(watchdog.SAMPLE_PERIOD_S * watchdog.BLOCKED_SAMPLES_MAX * 3)
    assert not was_woken
    assert "labkit alarm" not in [thread.name for thread in threading.enumerate()]


def test_the_watchdog_covers_a_simulation_in_a_notebook() -> None:
    with pytest.raises(watchdog.StillRunning, match="n1's on_start does not return") as stuck:
        simulate(program_with("while True: pass").role("Server"), 1)
    assert "labkit" not in "".join(stuck.value._render_traceback_())


def test_an_interrupt_reports_where_the_program_was(request: pytest.FixtureRequest) -> None:
    inherited = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores SIGINT
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, inherited))
    with pytest.raises(KeyboardInterrupt) as stopped:
        verdict_on("signal.raise_signal(signal.SIGINT)")
    (shown,) = stopped.value._render_traceback_()
    assert shown.startswith("stopped while n1's on_start was running\n  exercise 1.1, line 7, in on_start")


def test_output_is_not_lost_after_an_interrupt_without_a_watchdog(capsys: pytest.CaptureFixture[str]) -> None:
    handle = program_with("raise KeyboardInterrupt").handle("Server", "n1", [], ["n1"], "")
    with pytest.raises(KeyboardInterrupt):
        handle.start({}, 1, 0)
    program_with("print('hello')").role("Server").wait(None)
    assert capsys.readouterr().out == "hello\n"
    assert running.node is None


def test_a_library_that_handles_sigterm_does_not_turn_the_watchdog_off() -> None:
    def library_handler(*_: object) -> None:
        raise AssertionError("the watchdog's alarm went to the library")

    inherited = signal.signal(signal.SIGTERM, library_handler)
    try:
        assert "does not return" in verdict_on("for _ in range(10**9): pass").what
        assert signal.getsignal(signal.SIGTERM) is library_handler
    finally:
        signal.signal(signal.SIGTERM, inherited)


def test_an_existing_alarm_handler_is_preserved(alarm_signal: signal.Signals) -> None:
    signal.signal(alarm_signal, signal.SIG_IGN)
    try:
        assert verdict_on("pass").passed
        assert signal.getsignal(alarm_signal) is signal.SIG_IGN
    finally:
        signal.signal(alarm_signal, signal.SIG_DFL)
