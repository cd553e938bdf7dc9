"""``scenarios(..., on="ray")`` gives an unchanged scenario the simulator's verdicts, on real processes."""

import asyncio
import os
import re
import signal
import time

import psutil
import pytest

from labkit import (
    Client,
    Node,
    Register,
    System,
    Violation,
    checks,
    debug,
    expect,
    linearizable,
    message,
    recovers,
    scenarios,
    swarm,
    verify,
    walks,
)
from labkit.cluster.scripted_cluster import ScriptedCluster
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.seeded_runs import real_failure
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised, Undecided

pytestmark = pytest.mark.slow


@message
class Request:
    id: int
    f: str
    value: int | None


@message
class Reply:
    id: int
    value: int | None


class Server(Node):
    def on_start(self):
        self.value, self.latest = self.storage.get("state", (None, -1))

    def on_message(self, source, request):
        if request.f == "write" and request.id > self.latest:
            self.value, self.latest = request.value, request.id
            self.persist()
        self.send(source, Reply(request.id, self.value))

    def persist(self):
        self.storage.save(state=(self.value, self.latest))


class Forgetful(Server):
    def persist(self):
        pass


class ForgetfulWithClock(Forgetful):
    def on_message(self, source, request):
        self.seen_ms = self.now_ms
        super().on_message(source, request)


class Raising(Server):
    def on_message(self, source, request):
        if request.value == 3:
            raise KeyError("three")
        super().on_message(source, request)


class User(Client):
    request = None

    def on_invoke(self, operation):
        self.operation = operation
        self.request = Request(operation.id, operation.f, operation.value)
        self.on_timer("retry")

    def on_timer(self, name):
        self.send("n1", self.request)
        self.set_timer("retry", 100)

    def on_message(self, source, reply):
        if self.request and reply.id == self.request.id:
            self.request = None
            self.cancel_timer("retry")
            self.complete(self.operation, reply.value if self.operation.f == "read" else None)


class NeverRetries(User):
    def on_timer(self, name):
        self.send("n1", self.request)


WRITES = [("write", "x", value) for value in range(5)]
JUDGE = linearizable(Register())


@pytest.fixture(autouse=True)
def _on_plain_processes(monkeypatch, tmp_path):
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    monkeypatch.setattr("labkit.testing.own_tests.saved_tests._folder", lambda: tmp_path)


def on_processes(play, server=Server, client=User, workload=WRITES, **options):
    options = {"runs": 1, "on": "ray", **options}
    return scenarios(server, 1, play, client=client, workload={"c1": workload}, **options)


def finish(run):
    def is_done():
        return sum(op.outcome == "ok" for op in run.history) == run.queued("c1")

    run.run_until(is_done, run.now_ms + 20_000)
    return is_done()


def read_after_a_restart(run):
    finish(run)
    run.crash("n1")
    run.restart("n1")
    run.invoke("c1", "read", "x")
    return finish(run)


def saved_run(folder):
    (file,) = folder.glob("*.json")
    return debug(file=file)


def test_a_right_program_passes_on_other_processes_and_each_call_has_a_new_seed():
    pids, seeds = [], []

    def play(run):
        pids.append(run.pid_of("n1"))
        seeds.append(run.seed)
        return read_after_a_restart(run)

    evidence = on_processes(play, judge=JUDGE, runs=2).verdicts[0].evidence
    seed = int(re.match(r"2 runs on plain processes, with seed=(\d+), and faults \(2 crashes\)", evidence)[1])
    on_processes(play)
    on_processes(play, seed=seed)
    assert len({os.getpid(), *pids}) == 5
    assert seeds[0] == seeds[3] == f"{seed}/1/0"
    assert len(set(seeds)) == 3


def test_it_works_inside_an_event_loop_and_without_a_scenario():
    async def in_a_kernel():
        return on_processes(None, judge=JUDGE)

    assert asyncio.run(in_a_kernel())


def test_swarm_and_recovers_work():
    def play(run):
        swarm(run, until_ms=1_000)
        run.run(1_000)
        return recovers(run, lambda: sum(op.outcome == "ok" for op in run.history) == 5, within_ms=20_000)

    assert on_processes(play, judge=JUDGE, seed=1)


def test_a_false_assertion_fails(capsys):
    def play(run):
        run.at(50, run.crash, "n1").run(300)
        assert run.is_up("n1"), "n1 is down"

    with pytest.raises(CheckViolation, match="n1 is down"):
        on_processes(play, seed=7)
    assert "Found in run 1 of 1 on plain processes, with seed=7." in capsys.readouterr().out


def test_a_stuck_client_fails_with_a_run_that_the_debugger_opens(tmp_path):
    def play(run):
        run.cut("c1", "n1")
        run.run(100)
        return recovers(run, lambda: any(op.outcome == "ok" for op in run.history), within_ms=500)

    with pytest.raises(CheckViolation, match="returned False"):
        on_processes(play, client=NeverRetries)
    assert saved_run(tmp_path).trace.of_kind("invoke")


@pytest.mark.parametrize("fifo", [False, True])
def test_a_lost_write_is_shrunk_and_opens_in_the_debugger(tmp_path, fifo):
    with pytest.raises(CheckViolation, match="not linearizable") as failure:
        on_processes(read_after_a_restart, Forgetful, judge=JUDGE, fifo=fifo)
    assert len(failure.value.counterexample.steps) == 7  # a write, the restart and a read
    opened = saved_run(tmp_path)
    assert [(op.f, op.result) for op in opened.history] == [("write", None), ("read", None)]


def test_a_run_that_is_too_long_for_the_shrinker_is_cut_down_first(monkeypatch):
    monkeypatch.setattr(real_failure, "STEPS_MAX", 20)
    monkeypatch.setattr("labkit.reports.shrinking.shrink.STEPS_MAX", 20)
    with pytest.raises(CheckViolation) as failure:
        on_processes(read_after_a_restart, Forgetful, workload=WRITES * 4, judge=JUDGE)
    assert len(failure.value.counterexample.steps) == 7


def test_an_exception_in_a_handler_is_shrunk():
    with pytest.raises(CheckViolation, match="KeyError") as failure:
        on_processes(finish, Raising)
    assert len(failure.value.counterexample.steps) == 2


def test_a_program_that_reads_its_clock_fails_with_its_history_and_no_replay():
    with pytest.raises(CheckViolation, match="cannot be replayed, because your program reads") as failure:
        on_processes(read_after_a_restart, ForgetfulWithClock, judge=JUDGE)
    assert "read() = None" in failure.value.what
    assert re.search(r"test_real_runs.py,\sline\s\d+", failure.value.what)
    assert failure.value.counterexample is None


class StatesItsPid(Server):
    def facts(self):
        return [("process", os.getpid())]


def test_a_violation_that_only_real_processes_show_still_fails():
    with pytest.raises(CheckViolation, match=r"does\snot\sfail\swithout\sreal") as failure:
        on_processes(read_after_a_restart, StatesItsPid)
    assert re.search(r"process is first \d+ and then \d+(.|\n)*The last events:", failure.value.what)


def test_a_replay_that_violates_another_invariant_first_is_the_counterexample():
    def judge(run):
        rule = "the first in real time" if isinstance(run, ScriptedCluster) else "the first in a replay"
        return Violation(rule, f"{rule} is violated", safety=True) if run.history.operations else None

    with pytest.raises(CheckViolation, match="the first in a replay is violated") as failure:
        on_processes(finish, judge=judge)
    assert "cannot be replayed" not in str(failure.value)


def test_a_safety_assertion_fails_even_if_the_simulator_passes():
    def play(run):
        finish(run)
        expect(not isinstance(run, ScriptedCluster), "unsafe", safety=True)

    with pytest.raises(CheckViolation, match="unsafe"):
        on_processes(play)


def test_a_safety_assertion_on_observed_state_needs_the_simulators_confirmation():
    def play(run):
        run.run(10).observe("n1")
        expect(not isinstance(run, ScriptedCluster), "two reads differ", safety=True)

    with pytest.raises(Undecided, match="read at different instants"):
        on_processes(play)


def test_an_exception_that_only_real_processes_cause_is_not_blamed_on_the_machine():
    with pytest.raises(Undecided, match="only public attributes"):
        on_processes(lambda run: run.run(10).network.default_link)


class Hangs(Server):
    def on_start(self):
        self.set_timer("hang", 1)

    def on_timer(self, name):
        while True:
            pass


def test_a_handler_that_never_returns_fails():
    with pytest.raises(Exception, match="n1's on_timer does not return"):
        scenarios(Hangs, 1, lambda run: run.run(1_000), runs=1, on="ray")


def test_a_process_that_dies_by_itself_prevents_a_pass():
    def play(run):
        run.run(10)
        if isinstance(run, ScriptedCluster):
            os.kill(run.pid_of("n1"), signal.SIGKILL)
            run.run_until(lambda: not run.is_up("n1"), 20_000)

    with pytest.raises(Undecided, match="n1 crashed unexpectedly"):
        on_processes(play)


@pytest.mark.parametrize("on", ["here", "ray"])
@pytest.mark.parametrize("play", [lambda run: run.at(50, run.crash, "n1"), lambda run: run.crash("n1")])
def test_a_scenario_that_never_waits_is_not_exercised(play, on):
    with pytest.raises(NotExercised, match="advance time with run.run"):
        scenarios(Server, 1, play, runs=1, on=on)


def all_succeeded(run):
    return None if [op.outcome for op in run.history] == ["ok"] * 5 else Violation("progress", "too slow")


@pytest.mark.parametrize("form", ["assertion", "judge", "exception"])
def test_a_frozen_machine_makes_a_right_program_inconclusive(form):
    def play(run):
        is_real = isinstance(run, ScriptedCluster)
        run.run(0)
        if is_real:  # behind the cluster's back, so that no delay is logged
            os.kill(run.pid_of("n1"), signal.SIGSTOP)
        run.run(500)
        if form == "assertion":
            assert not all_succeeded(run)
        elif form == "exception":
            run.history.operations[4]

    with pytest.raises(Undecided, match="passes 20 simulated runs"):
        on_processes(play, judge=all_succeeded if form == "judge" else None, gap_ms=60)


def test_a_typo_in_the_scenario_is_raised():
    with pytest.raises(AttributeError, match="crahs"):
        on_processes(lambda run: run.crahs("n1"))


@pytest.mark.parametrize(
    ("play", "name"),
    [
        (lambda run: run.drop(bool), r"run\.drop"),
        (lambda run: run.events, r"run\.events"),
        (lambda run: run.at(5, lambda: run.hold(bool)).run(10), r"run\.hold"),
        (lambda run: run.crash("n1", disk="lost"), "disk='lost'"),
        (lambda run: setattr(run, "invariant", bool), r"run\.invariant"),
    ],
)
def test_what_only_the_simulator_does_is_refused_by_name(play, name):
    with pytest.raises(TypeError, match=f"{name}.* needs the simulator"):
        on_processes(play)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"invariant": bool}, "invariant= needs the simulator"),
        ({"needs": ["loss"]}, "needs= needs the simulator"),
        ({"on": "Ray"}, "not valid"),
        ({"on": "here", "seed": 1}, "seed= is only for a test on real processes"),
        ({"on": "here", "address": "head:1"}, "address= is only for a test on real processes"),
    ],
)
def test_options_that_do_not_apply_are_refused(options, text):
    with pytest.raises((TypeError, ValueError), match=text):
        on_processes(finish, **options)


def test_only_scenarios_runs_on_processes():
    with pytest.raises(TypeError, match="Only scenarios takes on="):
        walks(Server, on="ray")


def test_a_graded_check_cannot_use_real_processes():
    check = checks("1.1", "title")(lambda program: scenarios(program, System.of(1, "Server"), on="ray"))
    verdict = run_check(check, LocalProgram.of(Server))
    assert not verdict.passed
    assert "ClusterTest" in verdict.what


def test_verify_takes_the_same_call():
    system = System.of(1, "Server", client="User", workload={"c1": WRITES})
    evidence = verify(lambda program: scenarios(program, system, finish, runs=1, on="ray"), Server, User)
    assert evidence.startswith("1 run on plain processes")


def test_an_interrupt_leaves_no_process():
    def play(run):
        run.run(0).pause("n1")
        signal.raise_signal(signal.SIGINT)
        time.sleep(10)

    with pytest.raises(KeyboardInterrupt):
        on_processes(play)
    hosts = [child for child in psutil.Process().children() if "labkit.cluster.host.piped" in child.cmdline()]
    assert hosts == []


@pytest.mark.ray
def test_a_right_and_a_wrong_program_on_ray(monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "ray")
    assert on_processes(read_after_a_restart, judge=JUDGE).verdicts[0].evidence.startswith("1 run on Ray")
    with pytest.raises(CheckViolation) as failure:
        on_processes(read_after_a_restart, Forgetful, judge=JUDGE)
    assert len(failure.value.counterexample.steps) == 7
