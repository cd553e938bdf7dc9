"""The README's example, the tutorial and the final project's page run without ``labkit/course``."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.testkit.course_files import ROOT

pytestmark = pytest.mark.slow

PYTHON = re.compile(r"(?s)```python\n(.*?)```")
TUTORIAL = (ROOT / "docs/own_protocol.md").read_text(encoding="utf-8")
FILES = dict(re.findall(r"(?s)Save this as `(\w+\.py)`[^\n]*\n\n```python\n(.*?)```", TUTORIAL))
((BUG, FIX),) = re.findall(r"```diff\n-(.*)\n\+(.*)\n```", TUTORIAL)


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    folder = tmp_path_factory.mktemp("library")
    shutil.copytree(ROOT / "labkit", folder / "labkit")
    shutil.rmtree(folder / "labkit/course")
    return folder


@pytest.fixture
def run(library, tmp_path):
    """Run Python in a folder with the tutorial's files, and return its output."""
    for name, text in FILES.items():
        (tmp_path / name).write_text(text, encoding="utf-8")

    def run(*arguments, status=0):
        variables = os.environ | {"PYTHONPATH": str(library), "LABKIT_CLUSTER": "subprocess"}
        done = subprocess.run(
            [sys.executable, *arguments], cwd=tmp_path, env=variables, capture_output=True, encoding="utf-8"
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout

    return run


def test_the_course_is_really_missing(run):
    run("-c", "from labkit import check", status=1)


def test_the_readmes_example_runs_in_ipython(run, tmp_path):
    (example,) = PYTHON.findall((ROOT / "README.md").read_text(encoding="utf-8"))
    (tmp_path / "example.ipy").write_text(example, encoding="utf-8")
    output = run("-m", "IPython", "--no-banner", "example.ipy")
    assert re.search(r"(?s)not linearizable.*search complete", output)
    assert output.count("linearizable: 3 operations") == 2


def test_the_tutorials_tests_find_the_bug_and_the_debugger_opens_it(run):
    output = run("-m", "pytest", "-q", "--tb=short", "test_chain.py", status=1)
    assert "2 failed, 1 passed" in output
    command = re.search(r"from labkit import debug; (debug\(file=.*\))", output)[1]
    assert "Violation" in run("-c", f"from labkit import debug; print(repr({command}))")


def test_the_final_projects_sweep_runs(run, tmp_path):
    baseline, sweep, *_ = PYTHON.findall((ROOT / "docs/final_project.md").read_text(encoding="utf-8"))
    (tmp_path / "chain.py").write_text(FILES["chain.py"].replace(BUG, FIX), encoding="utf-8")
    (tmp_path / "baseline.py").write_text(baseline, encoding="utf-8")
    (tmp_path / "evaluate.py").write_text(f"{sweep}\nprint('finished')", encoding="utf-8")
    assert run("evaluate.py").endswith("finished\n")
