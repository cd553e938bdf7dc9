"""A student's own tests: they run in scripts and under pytest, and a failure opens in the debugger."""

import re
import shutil
import subprocess
import sys

import pytest

from grading.content.course import ROOT
from labkit import Node, System, debug, drive, node_harness, scenarios, verify
from labkit.support.errors import CourseError
from labkit.testing.own_tests import saved_tests
from tests.labkit.course.own_test_folder import PYTEST, lab  # noqa: F401
from tests.testkit.mirror import BROKEN, FILE, FORGETFUL, NAME, REFERENCE, notebook


def python(folder, *arguments):
    command = [sys.executable, *map(str, arguments)]
    done = subprocess.run(command, cwd=folder, capture_output=True, encoding="utf-8", timeout=120)
    return done.stdout + done.stderr


@pytest.fixture
def folder(lab):
    (lab.lab.folder / FILE).write_text(REFERENCE)
    return lab.lab.folder


@pytest.mark.slow
def test_a_test_runs_from_any_folder_and_as_a_script(folder, tmp_path):
    assert "1 passed" in python(folder, *PYTEST)
    assert "1 passed" in python(tmp_path, *PYTEST, folder / "test_mirror.py")
    assert python(tmp_path, folder / "test_mirror.py") == "1 passed\n"


@pytest.mark.slow
def test_the_tests_of_two_projects_each_get_their_own_given_code(folder):
    other = shutil.copytree(folder, folder.with_name("92_other"))
    (other / "tests").mkdir()
    (other / "test_mirror.py").rename(other / "tests" / "test_other.py")
    for path in other.rglob("*.py"):
        path.write_text(path.read_text().replace("Sum", "Total"))
    assert "2 passed" in python(folder.parents[1], *PYTEST, "labs")


@pytest.mark.slow
def test_a_conftest_imports_the_given_code_of_its_own_project(folder):
    (folder / "conftest.py").write_text("from given import Sum\n")
    other = shutil.copytree(folder, folder.with_name("92_other"))
    (other / "tests").mkdir()
    for path in other.glob("*.py"):
        path.write_text(path.read_text().replace("Sum", "Total"))
    for name in "conftest.py", "test_mirror.py":
        (other / name).rename(other / "tests" / name)
    # -P keeps the working directory off sys.path, as the pytest command does.
    assert "2 passed" in python(folder.parents[1], "-P", *PYTEST, "labs")
    assert "1 passed" in python(other, "-P", *PYTEST)
    assert "1 passed" in python(other, "-P", *PYTEST, "tests/test_mirror.py::test_restart")


@pytest.mark.slow
def test_pytest_recognizes_a_project_folder_under_any_name(folder, tmp_path):
    copy = shutil.copytree(folder, tmp_path / "team-repo", ignore=shutil.ignore_patterns("test_*"))
    (copy / "tests").mkdir()
    (copy / "tests" / "conftest.py").write_text("from given import Add\n")
    (copy / "tests" / "test_given.py").write_text("from given import Sum\ndef test_sum(): assert Sum(1)\n")
    assert "1 passed" in python(copy, "-P", *PYTEST)
    assert "1 passed" in python(tmp_path, "-P", *PYTEST, "team-repo")


@pytest.mark.slow
def test_the_settings_of_a_clone_do_not_apply_to_the_labs(lab, folder):
    shutil.copy(ROOT / "pyproject.toml", lab.lab.root)
    shutil.copy(ROOT / "labs" / "pytest.ini", folder.parent)
    (folder / "experiment.py").write_text("raise RuntimeError('this is not a test')")
    for place, arguments in (folder, []), (folder.parent, []), (lab.lab.root, ["labs"]):
        assert python(place, *PYTEST, *arguments).splitlines()[-1].startswith("1 passed in")


@pytest.mark.slow
def test_pytest_at_the_top_of_a_students_clone_says_where_to_run_it():
    without_hypothesis = "import sys, pytest; sys.modules['hypothesis'] = None; pytest.main()"
    output = python(ROOT, "-c", without_hypothesis, "--disable-plugin-autoload", "--collect-only")
    assert "To run your own tests of a project, run: pytest labs" in output


@pytest.mark.slow
def test_a_program_in_the_saved_notebook_is_loaded(lab):
    (lab.lab.folder / f"{NAME}.ipynb").write_text(notebook(lab, REFERENCE))
    assert python(lab.lab.folder, "test_mirror.py") == "1 passed\n"


@pytest.mark.slow
@pytest.mark.parametrize(("text", "said"), [("", "not written yet"), (BROKEN, "SyntaxError")])
def test_a_program_that_cannot_run_fails_the_test(folder, text, said):
    (folder / FILE).write_text(text)
    output = python(folder, *PYTEST)
    assert "1 failed" in output
    assert said in output
    assert ".py:" not in output.replace("test_mirror.py:", "").replace(f"{FILE}:", "")


@pytest.mark.slow
def test_a_failed_assert_shows_a_counterexample_that_opens_in_another_process(folder, tmp_path):
    (folder / FILE).write_text(FORGETFUL)
    output = python(folder, *PYTEST)
    assert "assert 1 == 3" in output
    assert "test_mirror.py, line 15, in restart: assert total == 3" in output
    assert "counterexample:" in output
    assert set(re.findall(r"\w+\.py\b", output)) == {"test_mirror.py"}
    (line,) = set(re.findall(r"(?m)^E +To open this run: (.*)", output))
    line = line.replace("; debug(", "; run = debug(")
    assert python(tmp_path, "-c", f"{line}; print([one.result for one in run.history])") == "[2, 1]\n"
    edit = f"open({str(folder / FILE)!r}, 'w').write({REFERENCE!r})"
    assert python(tmp_path, "-c", f"{line}; {edit}; print(run.rerun().difference is None)") == "False\n"


class Ticker(Node):
    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self.ticks += 1
        self.set_timer("tick", 1)


class Crasher(Ticker):
    def on_timer(self, name):
        raise KeyError("lost")


@pytest.fixture
def failure(tmp_path, monkeypatch):
    """Return a function that runs a failing scenario, and returns the message and the saved run's path."""
    monkeypatch.setattr(saved_tests, "_folder", lambda: tmp_path)

    def fail(scenario, cls=Ticker):
        with pytest.raises(AssertionError) as caught:
            verify(lambda program: drive(program, System.of(1, cls.__name__), scenario), cls)
        return str(caught.value), next(tmp_path.glob("*.json"), None)

    return fail


def too_few_ticks(driver):
    driver.wait(5)
    assert driver.run.observe("n1")["ticks"] == 6


def test_the_saved_run_has_the_states_of_the_failing_run(failure):
    text, path = failure(too_few_ticks)
    assert text.endswith(f"debug(file={str(path)!r})")
    run = debug(file=path)
    assert run.state("n1", 6) == {"ticks": 5}
    assert run.verdict.startswith("Violation at the end: assert 5 == 6")


def test_an_exception_in_a_handler_opens_at_the_violation(failure):
    assert "KeyError" in debug(file=failure(too_few_ticks, Crasher)[1]).violation.what


@pytest.mark.slow
def test_a_message_storm_opens(failure):
    text, path = failure(lambda driver: driver.wait(40_000))
    assert "message storm" in text
    assert "message storm" in debug(file=path).violation.what


@pytest.mark.slow
def test_a_run_with_a_raised_event_limit_opens_in_full(failure):
    def scenario(driver):
        driver.run.events_max = 40_000
        driver.wait(31_000)
        driver.require("it rains", lambda: False, 0)

    run = debug(file=failure(scenario)[1])
    assert "it rains" in run.violation.what
    assert len(run.steps) == 31_001


def test_a_local_class_gives_a_counterexample_but_no_saved_run(failure):
    class Local(Ticker):
        pass

    text, path = failure(too_few_ticks, Local)
    assert "counterexample:" in text
    assert text.endswith("move Local there.")
    assert path is None


def test_assert_works_in_scenarios_and_with_a_node_harness(failure):
    def play(run):
        assert run.run(5).now_ms == 0

    def single_node(program):
        node = node_harness(program, "Ticker")
        node.fire("tick")
        assert node is None

    for check in single_node, lambda program: scenarios(program, System.of(1, "Ticker"), play):
        with pytest.raises(
            AssertionError, match=r"(?s)test_own_tests.py, line.*counterexample:.*timer 'tick'"
        ):
            verify(check, Ticker)


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('"sources"', '"other"', "is not the saved run of a test"),
        ("{", "", "is not the saved run of a test"),
        ('"Ticker"', '"Gone"', "no longer defines Gone"),
        ("test_own_tests.py", "gone.py", "gone.py no longer exists"),
    ],
)
def test_a_saved_run_that_cannot_be_opened_says_why(failure, old, new, said):
    path = failure(too_few_ticks)[1]
    path.write_text(path.read_text().replace(old, new))
    with pytest.raises(CourseError, match=said):
        debug(file=path)


@pytest.mark.slow
def test_a_program_of_several_files_is_tested_and_debugged(folder):
    (folder / "servers.py").write_text(FORGETFUL)
    (folder / FILE).write_text("from servers import Mirror, Server\n")
    (line,) = re.findall(r"To open this run: (.*)", python(folder, "test_mirror.py"))
    output = python(folder, "-c", line.replace("; debug(", "; run = debug(") + "; print(run.search('FETCH'))")
    assert "n2 receives Copy(FETCH, 0) from n1" in output
