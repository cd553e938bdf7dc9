"""The debugger opens the run that an own test has reported, or says that it cannot."""

import json

import pytest

from labkit import CheckViolation, Register, debug, linearizable, model_check, scenarios, walks
from labkit.support.errors import CourseError
from labkit.testing.own_tests import saved_tests
from tests.labkit.course.first_lab import course as course
from tests.labkit.course.shells import shell as shell
from tests.labkit.testing import protocols
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

SERVER = {}
WORKLOAD = {"c1": [("write", "x", 1), ("read", "x")]}
each_method = pytest.mark.parametrize("explore", [model_check, walks, scenarios])


class Router(protocols.User):
    def on_invoke(self, operation):
        self.operation = operation
        self.send(SERVER[operation.f], protocols.Call(operation.value))


@pytest.fixture
def fail(tmp_path):
    """Run a test that fails, and return its saved file."""

    def run(explore, *arguments, **options):
        with pytest.raises(CheckViolation):
            explore(*arguments, fifo=True, **options)
        (file,) = tmp_path.glob("*.json")
        return file

    return run


@pytest.fixture
def stale_read(fail):
    SERVER.update(write="n1", read="n2")
    options = {"client": Router, "workload": WORKLOAD, "judge": linearizable(Register())}
    return lambda explore: fail(explore, protocols.Store, 2, **options)


@each_method
def test_the_old_run_opens_after_the_code_has_changed(explore, stale_read):
    file = stale_read(explore)
    assert not debug(file=file).notes
    SERVER["read"] = "n1"
    run = debug(file=file)
    assert "not linearizable" in run.verdict
    assert "Your code has changed" in run.notes[0]
    assert "not linearizable" in run.copy().goto(1).run().verdict  # a branch has the old code and the judge
    assert run.rerun().difference.number == 4
    assert SERVER["read"] == "n1"


@each_method
def test_another_process_compares_the_runs(explore, stale_read):
    file = stale_read(explore)
    saved_tests._recent.clear()
    run = debug(file=file)
    assert "not linearizable" in run.verdict
    assert not run.notes
    assert "does not mean that it passes" in run.goto(1).run().verdict

    SERVER["read"] = "n1"
    run = debug(file=file)
    assert run.violation is None
    assert "NOT the reported run: your code has changed, and behaves differently at step 4" in run.notes[0]


def test_a_change_of_only_the_state_is_noticed(fail, monkeypatch):
    file = fail(model_check, protocols.with_lock(protocols.Generous), invariant=protocols.mutual_exclusion)
    saved_tests._recent.clear()
    monkeypatch.setattr(protocols.Worker, "on_message", lambda self, *_: self.set_timer("leave", 50))
    assert "NOT the reported run" in debug(file=file).notes[0]


def test_a_file_without_checksums_opens_with_a_doubt(stale_read):
    file = stale_read(walks)
    saved = json.loads(file.read_text())
    del saved["setup"]["checksums"]
    file.write_text(json.dumps(saved))
    assert "cannot show whether" in debug(file=file).notes[0]


@each_method
def test_a_branch_is_judged_by_the_invariant(explore, fail):
    run = debug(
        file=fail(explore, protocols.with_lock(protocols.Generous), invariant=protocols.mutual_exclusion)
    )
    assert "mutual_exclusion returned False" in run.verdict
    assert run.copy().goto(1).run().verdict.startswith("Violation at step")


def test_an_untimed_invariant_never_sees_a_crashed_node(fail):
    run = debug(
        file=fail(walks, protocols.with_lock(protocols.Generous), invariant=protocols.mutual_exclusion)
    )
    assert run.goto(1).crash("a").run().verdict.startswith("No invariant is violated")


def test_a_branch_is_judged_when_it_comes_to_rest(fail):
    run = debug(file=fail(model_check, protocols.with_lock(protocols.Dropping), at_rest=protocols.all_done))
    assert "at_rest was not tested" in run.copy().goto(1).run(1).verdict
    assert "all_done returned False" in run.goto(1).run().verdict


def test_only_recent_runs_are_kept(stale_read):
    for _ in range(saved_tests.RECENT_MAX + 1):
        stale_read(model_check)
    assert len(saved_tests._recent) == saved_tests.RECENT_MAX


@pytest.mark.slow
def test_a_report_opens_the_debugger(shell, monkeypatch):
    monkeypatch.setattr("labkit.debugger.view.button_html", lambda opener: f"<i>{opener().line}</i>")
    shell.run(f"from {protocols.__name__} import *\nfrom labkit import model_check")
    shell.run("failed = model_check(Forgetful, 1, **JUDGED)\npassed = model_check(Store, 1, **JUDGED)")
    failed, passed = (shell.ipython.user_ns[name] for name in ("failed", "passed"))
    assert "not linearizable" in debug(failed).verdict
    assert "<i>from labkit import debug; debug(file=" in failed._repr_mimebundle_()["text/html"]
    with pytest.raises(CourseError, match="no failing run"):
        debug(passed)
