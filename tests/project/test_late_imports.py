"""A command, a node and a passing check import only what they need. Each test starts a new interpreter."""

import json
import shutil
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from grading.content.course import all_labs, open_lab
from labkit.cluster.processes.environment import child_environment
from labkit.course.checking.suite import Job

ROOT = Path(__file__).resolve().parents[2]

LOADED_BY_FAILURE = (
    "labkit.figures.diagrams.failure",
    "labkit.testing.seeded_runs.timed_failure",
    "labkit.course.checking.debugging",
    "labkit.reports.shrinking.annotated_replay",
)
EXPLAINS_FAILURES = (*LOADED_BY_FAILURE, "labkit.debugger", "labkit.reports.diagnosis", "labkit_explainer")

NOTEBOOK = '''
from IPython.core.interactiveshell import InteractiveShell
shell = InteractiveShell.instance()
shell.run_cell("""
from labkit import check, debug, exercise, hint, replay, simulate, spacetime, start_cluster
from given import *
@exercise("1.1", into=EchoServer)
def on_echo(self, source, request):
    self.send(source, EchoReply(request.text))
""").raise_error()
assert shell.run_cell('check("1.1")').result.passed
'''
JOB = """
import json, pathlib
from labkit import check
from labkit.course.checking.runner import in_process, run_job
from labkit.course.checking.suite import Job
report = run_job(Job.from_encoded(json.loads(pathlib.Path("job.json").read_text())), in_process)
assert report.passed, str(report)
report._repr_mimebundle_()
"""


def modules_after(script: str, folder: Path = ROOT) -> set[str]:
    command = [
        sys.executable,
        "-c",
        f"import atexit, sys\natexit.register(lambda: print(*sys.modules))\n{script}",
    ]
    output = subprocess.check_output(command, cwd=folder, env=child_environment(), encoding="utf-8")
    return set(output.splitlines()[-1].split())


def within(modules: set[str], *prefixes: str) -> list[str]:
    return sorted(name for name in modules if name.startswith(prefixes))


def test_help_loads_no_subcommand():
    modules = modules_after("from labkit.__main__ import main; main(['--help'])")
    assert within(modules, "labkit.command.", "labkit.loading") == [
        "labkit.command.console",
        "labkit.command.interruption",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [["build"], ["grade"], ["--root", "exam", "grade"]])
def test_a_command_of_the_grader_does_not_load_unrelated_ones(arguments):
    modules = modules_after(f"from grading.__main__ import main; main({[*arguments, '--help']})")
    assert within(modules, "grading.exams", "grading.oral", "grading.lms.command") == []


def test_a_node_does_not_load_the_checks():
    modules = modules_after("import labkit.cluster.host.piped; from labkit import Node, exercise, unwritten")
    assert within(modules, "labkit.testing", "labkit.course.files") == []


@pytest.mark.slow
def test_a_passing_check_in_a_notebook_does_not_load_what_explains_failures(tmp_path, monkeypatch):
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path / "ipython"))
    folder = open_lab("01").lab.folder
    copy = shutil.copytree(folder, tmp_path / "labs" / folder.name)
    assert within(modules_after(NOTEBOOK, copy), *EXPLAINS_FAILURES) == []


@pytest.mark.slow
def test_the_commands_that_check_do_not_load_what_explains_failures():
    modules = modules_after(
        "import labkit.course.saved_work.check; from labkit import check_project, hand_in"
    )
    assert within(modules, *EXPLAINS_FAILURES) == []


@pytest.mark.slow
@pytest.mark.parametrize("lab_id", all_labs()[1:])  # the only check of lab 00 fails on purpose
def test_a_passing_check_does_not_load_what_explains_failures(lab_id, tmp_path):
    lab = open_lab(lab_id)
    job = Job(lab.lab, lab.program(lab.submitted(), []), next(iter(lab.lab.questions())), budget="small")
    (tmp_path / "job.json").write_text(json.dumps(job.encoded()))
    assert within(modules_after(JOB, tmp_path), *EXPLAINS_FAILURES) == []


@pytest.mark.slow
def test_a_failure_imports_no_module_that_a_learners_file_could_shadow():
    before = "from labkit import check; import unicodedata"  # only the labels of a diagram need it
    late = [*LOADED_BY_FAILURE, "labkit.reports.saved_fields", "labkit.support.state.mismatch"]
    added = modules_after(f"{before}; import {', '.join(late)}") - modules_after(before)
    assert {name.partition(".")[0] for name in added} == {"labkit"}


def test_a_module_does_not_hide_the_exported_function_of_the_same_name():
    function = import_module("labkit.consistency.staleness").staleness
    assert sys.modules["labkit.consistency"].staleness is function


def test_a_public_module_imports_none_of_its_names_before_use():
    modules = modules_after("import labkit.testing, labkit.figures, labkit.consistency")
    assert within(modules, "labkit.") == [
        "labkit.consistency",
        "labkit.figures",
        "labkit.support",
        "labkit.support.interpreter",
        "labkit.support.interpreter.garbage_collection",
        "labkit.support.interpreter.lazy_exports",
        "labkit.testing",
    ]


@pytest.mark.slow
def test_a_package_imports_its_names_on_first_use():
    script = """
from labkit import consistency, figures
for package in consistency, figures:
    assert set(package.__all__) <= set(dir(package))
    assert all(getattr(package, name) for name in package.__all__ if name != "Linked")  # that is a widget
assert not hasattr(figures, "missing")
"""
    assert within(modules_after(script), "altair", "ipywidgets") == []
