"""The explorer's source is typed, stands alone, and gives away no exercise."""

import ast
import shutil
import subprocess
import sys

import pytest

from grading.content.course import open_lab
from grading.untrusted.judge import judging
from labkit.loading.sections import Section
from tests.testkit.cap_explorer import LAB

pytestmark = pytest.mark.lab("07")

ROOT = LAB.parents[1]
STORES = (LAB / "explorer" / "stores.py").read_text(encoding="utf-8")
METHODS = {
    f"{owner.name}.{method.name}": method
    for owner in ast.parse(STORES).body
    if isinstance(owner, ast.ClassDef)
    for method in owner.body
    if isinstance(method, ast.FunctionDef)
}
CLOSEST = {
    "5.4": "DemoReplica._transmit",
    "5.6": "DemoReplica.on_message",
    "5.7": "DemoReplica._count",
    "5.8": "DemoClient.on_timer",
    "5.9": "DemoReplica._conclude",
    "5.10": "DemoReplica._coordinate",
    "7.5": "DemoReplica._conclude",
    "7.6": "DemoReplica.on_timer",
}
"""The exercises that ask for something the demonstration stores also do, and the method that does it."""


def function_in(source):
    return next(node for node in ast.parse(source).body if isinstance(node, ast.FunctionDef))


def test_no_other_exercise_of_labs_04_to_07_is_named_like_a_demonstration_method():
    names = {method.name for method in METHODS.values()}
    labs = map(open_lab, ("04", "05", "06", "07"))
    alike = {id for lab in labs for id in lab.exercises if function_in(lab.solution(id).source).name in names}
    assert alike == {"5.8", "7.6"} <= CLOSEST.keys()


@pytest.mark.slow
@pytest.mark.parametrize(("exercise", "method"), CLOSEST.items())
def test_a_pasted_demonstration_method_fails_the_exercise(exercise, method):
    lab = open_lab(f"0{exercise[0]}")
    checks = {check.name for check in lab.checks if check.exercise == exercise}

    def passes(function):
        answer = Section("pasted", ast.unparse(function))
        program = lab.program([*lab.submitted(), Section("stores.py", STORES), answer], [exercise])
        with judging(lab, "local") as judge:
            verdicts = judge.verdicts(program, checks, lambda _: "public", "small")
            return all(verdict.status == "passed" for verdict in verdicts)

    function = function_in(lab.solution(exercise).source)
    assert passes(function)
    function.body = METHODS[method].body
    assert not passes(function)


@pytest.mark.slow
def test_the_explorer_does_not_import_the_labs_given_code():
    code = "import sys, explorer; explorer.cap_explorer(); assert 'given' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], cwd=LAB, check=True)


@pytest.mark.slow
def test_mypy_accepts_the_explorer(tmp_path):
    copy = shutil.copytree(LAB / "explorer", tmp_path / "explorer")
    mypy = [sys.executable, "-m", "mypy", str(copy)]
    checked = subprocess.run(mypy, cwd=ROOT, capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout
