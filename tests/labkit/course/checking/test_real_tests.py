"""``check(..., on="ray")`` runs a lab's ``ClusterTest``, and leaves the learner's progress alone."""

import pytest

from labkit.support.errors import CourseError
from labkit.testing import cluster_tests
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.tiny import ADD

CLIENT = """

from labkit import Client

class Adder(Client):
    operation = None

    def on_invoke(self, operation):
        self.operation = operation
        self.on_timer("retry")

    def on_timer(self, name):
        self.send("n1", Add(1))
        self.set_timer("retry", 100)

    def on_message(self, source, reply):
        if self.operation:
            self.cancel_timer("retry")
            self.complete(self.operation, reply.total)
            self.operation = None
"""
DECLARATION = """
from labkit import System, Violation
from labkit.testing import ClusterTest

def system():
    return System.of(1, "Counter", client="Adder", workload={"c1": ["add"] * 200}, gap_ms=50)

def judge(run):
    if any(op.outcome == "ok" and op.result < 1 for op in run.history):
        return Violation("sums are positive", "a sum is 0", safety=True)

COUNTER = ClusterTest("90.1", system, judge, faults=["crash"], within_ms=WITHIN_MS)
"""
ANSWERS_ZERO = ADD.replace("Sum(self.total)", "Sum(0)")
NEVER_ANSWERS = ADD.replace("self.send(source, Sum(self.total))", "pass")


@pytest.fixture
def declare(tiny, monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    monkeypatch.setattr(cluster_tests, "FAULTS_MS", 1_000)
    monkeypatch.setattr(cluster_tests, "REAL_RUNS", 1)
    given = tiny.lab.folder / "given.py"
    given.write_text(given.read_text() + CLIENT)

    def write(within_ms=20_000):
        (tiny.lab.folder / "checks_real.py").write_text(DECLARATION.replace("WITHIN_MS", str(within_ms)))

    write()
    return write


def progress(lab):
    files = (path for path in lab.own_folder.rglob("*") if path.is_file())
    return {
        path: path.read_bytes()
        for path in files
        if not {"counterexamples", "latest_failures"} & {*path.parts}
    }


@pytest.mark.slow
def test_a_pass_names_its_launcher_and_seed_and_changes_no_progress(tiny, declare, kernel, capsys):
    kernel.run(ADD, "ex-90-1")
    before = progress(tiny.lab)
    assert kernel.run('bool(check("90.1", on="ray", seed=5))') == "True"
    output = " ".join(capsys.readouterr().out.split())
    assert "1 run on plain processes, with seed=5" in output
    assert "the optional test on real processes passed" in output
    assert "earns no points" in output
    assert "Operations and faults in the last real run" in output
    assert progress(tiny.lab) == before


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "within_ms", "what"),
    [(ANSWERS_ZERO, 20_000, "a sum is 0"), (NEVER_ANSWERS, 500, "c1 completed no new operation")],
    ids=["safety", "liveness"],
)
def test_a_failure_replays_without_processes_until_it_is_fixed(
    tiny, declare, kernel, monkeypatch, answer, within_ms, what
):
    declare(within_ms)
    kernel.run(ADD, "ex-90-1")
    kernel.run('check("90.1")')
    kernel.run(answer, "ex-90-1")
    before = progress(tiny.lab)
    assert kernel.run('report = check("90.1", on="ray")\nreport.mark') == "✗"
    assert what in kernel.run("report.first.what")
    assert progress(tiny.lab) == before

    monkeypatch.setattr("labkit.cluster.fleet.Fleet.__init__", None)
    assert kernel.run('bool(debug("90.1").history.operations and report.debugger)') == "True"
    assert what in kernel.run('replay("90.1").first.what')
    kernel.run(ADD, "ex-90-1")
    assert kernel.run('bool(replay("90.1"))') == "True"


@pytest.mark.slow
def test_an_unwritten_answer_is_no_failure(declare, kernel):
    stub = '@exercise("90.1", into=Counter)\ndef on_add(self, source, request):\n'
    kernel.run(stub + '    raise NotImplementedError("Exercise 90.1: write it")', "ex-90-1")
    assert kernel.run('check("90.1", on="ray").mark') == "○"


def test_only_a_passing_card_offers_the_test(declare, kernel):
    kernel.run(ANSWERS_ZERO, "ex-90-1")
    assert 'on="ray"' not in kernel.run('check("90.1")')
    kernel.run(ADD, "ex-90-1")
    assert 'check("90.1", on="ray")' in kernel.run('check("90.1")')
    kernel.run('@exercise("90.2")\ndef double(number):\n    return 2 * number', "ex-90-2")
    assert 'on="ray"' not in kernel.run('check("90.2")')


def test_a_question_without_such_a_test_names_those_that_have_one(declare, kernel):
    with pytest.raises(CourseError, match=r"90\.2 has no test on real processes\. These have one: 90\.1$"):
        kernel.run('check("90.2", on="ray")')


def test_it_starts_no_process_while_a_grader_runs_the_notebook(declare, kernel, monkeypatch):
    monkeypatch.setenv("LABKIT_STRICT", "1")
    monkeypatch.setattr("labkit.cluster.fleet.Fleet.__init__", None)
    kernel.run(ADD, "ex-90-1")
    assert "does not run during grading" in kernel.run('check("90.1", on="ray")')


def test_it_says_so_if_processes_are_disabled(declare, kernel, monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "recorded")
    kernel.run(ADD, "ex-90-1")
    with pytest.raises(CourseError, match="needs real processes"):
        kernel.run('check("90.1", on="ray")')


@pytest.mark.parametrize("option", ['should="fail"', 'budget="small"'])
def test_options_of_the_simulated_checks_are_refused(declare, kernel, option):
    with pytest.raises(TypeError, match="takes no budget= or should="):
        kernel.run(f'check("90.1", on="ray", {option})')


def test_an_address_needs_on_ray(declare, kernel):
    with pytest.raises(TypeError, match='add on="ray"'):
        kernel.run('check("90.1", address="head:1")')
