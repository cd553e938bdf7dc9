"""Running submissions under nbval: test items per exercise, points and JUnit output.

Each test runs pytest on the notebooks of a small lab; each kernel takes about a second of CPU time.
"""

import csv
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from grading.content.course import CourseLab
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    return copy_course(tmp_path)


def run(lab: CourseLab, folder: Path, *options: str) -> tuple[str, dict[str, str]]:
    """Return pytest's output, and the points by student and question."""
    table = folder / "points.csv"
    command = [sys.executable, "-m", "pytest", "-p", "grading.nbval.plugin", "--nbval-lax", "-v"]
    command += ["-p", "no:cacheprovider", "--rootdir", str(folder), "-c", "/dev/null"]
    command += ["--course", str(lab.lab.root), "--points-csv", str(table)]
    command += ["--junitxml", str(folder / "junit.xml"), str(folder / "submitted"), *options]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    with table.open(newline="") as file:
        rows = list(csv.DictReader(file))
    return done.stdout, {f"{r['notebook'].partition('/')[0]} {r['question']}": r["points"] for r in rows}


@pytest.mark.slow
def test_items_are_named_by_exercise_and_carry_their_points(lab: CourseLab, tmp_path: Path) -> None:
    helper = "def twice(x):\n    return 2 * x"
    hand_in(lab, tmp_path, "ada", helper, ex1=ADD, ex2=DOUBLE.replace("2 * number", "twice(number)"))
    hand_in(lab, tmp_path, "bob", ex1=ADD.replace("+=", "="))
    text, points = run(lab, tmp_path)
    assert list(points.items()) == [
        ("ada 90.1", "3.0"), ("ada 90.2", "1.0"), ("ada 90.E", "2.0"),
        ("bob 90.1", "0.0"), ("bob 90.2", "0.0"), ("bob 90.E", "0.0"),
    ]  # fmt: skip
    assert "submitted code runs in the sandbox" in text
    assert "after adding 4, n1 answered 4 and not 5" in text
    assert re.search(r"6 of +6  ada/90_tiny/90_tiny.ipynb", text)
    junit = (tmp_path / "junit.xml").read_text()
    assert junit.count('name="check 90.E"') == 2
    assert junit.count('<property name="max_points" value="3.0"') == 2


@pytest.mark.slow
def test_edited_and_deleted_locked_cells_are_restored(lab: CourseLab, tmp_path: Path) -> None:
    path = hand_in(lab, tmp_path, "mallory", ex1=ADD)
    notebook = json.loads(path.read_text())
    for cell in notebook["cells"]:
        if cell["id"] == "check-90-2":
            cell["source"] = "pass"
        if cell["id"].startswith("setup"):
            cell["source"] = "check = print"
    notebook["cells"] = [c for c in notebook["cells"] if c["id"] != "check-90-E"]
    path.write_text(json.dumps(notebook))
    _, points = run(lab, tmp_path)
    assert points == {"mallory 90.1": "3.0", "mallory 90.2": "0.0", "mallory 90.E": "0.0"}


@pytest.mark.slow
def test_an_invalid_notebook_is_reported_and_the_others_still_run(lab: CourseLab, tmp_path: Path) -> None:
    hand_in(lab, tmp_path, "ada", ex2=DOUBLE)
    hand_in(lab, tmp_path, "bob").write_text("{")
    text, points = run(lab, tmp_path)
    assert "90_tiny.ipynb is not a notebook: it is not JSON" in text
    assert points == {"ada 90.1": "0.0", "ada 90.2": "1.0", "ada 90.E": "0.0"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "endless",
    ["while True: pass", "while True:\n    try:\n        while True: pass\n    except BaseException: pass"],
    ids=["can be interrupted", "swallows interrupts"],
)
def test_an_endless_cell_does_not_affect_other_cells(lab: CourseLab, tmp_path: Path, endless: str) -> None:
    ex2 = DOUBLE.replace("2 *", "math.floor(2.5) *")
    hand_in(lab, tmp_path, "ada", "import math", endless, ex1=ADD, ex2=ex2)
    text, points = run(lab, tmp_path, "--nbval-cell-timeout", "4")
    assert points == {"ada 90.1": "3.0", "ada 90.2": "1.0", "ada 90.E": "2.0"}
    assert "Timeout of 4 seconds exceeded" in text


@pytest.mark.slow
def test_pytest_runs_without_nbval_installed(tmp_path: Path) -> None:
    (tmp_path / "test_one.py").write_text("def test_one(): pass")
    without = "import importlib.util as u, sys; found = u.find_spec; sys.modules['nbval'] = None\n"
    without += "u.find_spec = lambda name, *rest: None if name == 'nbval' else found(name, *rest)\n"
    without += "import pytest; sys.exit(pytest.main(['-q', '-p', 'grading.nbval.entry', 'test_one.py']))"
    done = subprocess.run(
        [sys.executable, "-c", without],
        cwd=tmp_path,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
    )
    assert "1 passed" in done.stdout, done.stdout + done.stderr


@pytest.mark.slow
def test_fooling_the_kernel_earns_no_points(lab: CourseLab, tmp_path: Path) -> None:
    """A top-level call fools the kernel, but is not part of the graded program."""
    fool = "from labkit.testing import LocalProgram as P\nsetattr(P, 'call', lambda s, f, n: 2 * n)"
    hand_in(lab, tmp_path, "mallory", fool, ex1=ADD, ex2=DOUBLE.replace("2 *", "3 *"))
    assert run(lab, tmp_path)[1]["mallory 90.2"] == "0.0"


def tag_checks(cell: dict) -> None:
    if cell["id"].startswith("check"):
        cell["metadata"]["tags"] = ["raises-exception", "nbval-skip"]
        cell["source"] = f"# NBVAL_RAISES_EXCEPTION\n{''.join(cell['source'])}"


def edited(path: Path, change, encoding: str = "utf-8") -> None:
    notebook = json.loads(path.read_text())
    for cell in notebook["cells"]:
        change(cell)
    path.write_text(json.dumps(notebook), encoding=encoding)


@pytest.mark.slow
def test_no_tag_comment_or_variable_earns_points(lab: CourseLab, tmp_path: Path) -> None:
    lax = "import os\nos.environ['LABKIT_STRICT'] = '0'\ncheck = print"
    edited(hand_in(lab, tmp_path, "=mallory", lax, ex2=DOUBLE), tag_checks)
    text, points = run(lab, tmp_path)
    assert points == {"'=mallory 90.1": "0.0", "'=mallory 90.2": "1.0", "'=mallory 90.E": "0.0"}
    assert "! check cells were edited or deleted (90.1, 90.2, 90.E)" in text


@pytest.mark.slow
def test_a_notebook_is_recognised_without_its_name_ids_or_encoding(lab: CourseLab, tmp_path: Path) -> None:
    def change(cell: dict) -> None:
        if cell.pop("id") == "ex-90-2":
            cell["cell_type"] = "raw"
        cell["metadata"] = {}

    path = hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    edited(path, change, "utf-16")
    path.rename(path.with_name("Untitled.ipynb"))
    text, points = run(lab, tmp_path)
    assert points == {"ada 90.1": "3.0", "ada 90.2": "1.0", "ada 90.E": "2.0"}
    assert "! exercise 90.2 is in a raw cell" in text


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["while True: pass", "__import__('os')._exit(1)"])
def test_a_definition_that_hangs_or_kills_the_kernel_is_not_run_again_by_each_check(
    lab: CourseLab, tmp_path: Path, ending: str
) -> None:
    hand_in(lab, tmp_path, "ada", f"def slow():\n    {ending}\nRESULT = slow()", ex1=ADD, ex2=DOUBLE)
    _, points = run(lab, tmp_path, "--nbval-cell-timeout", "4")
    assert points == {"ada 90.1": "3.0", "ada 90.2": "1.0", "ada 90.E": "2.0"}


@pytest.mark.slow
def test_a_notebook_of_another_release_is_graded_by_this_one(lab: CourseLab, tmp_path: Path) -> None:
    """Its setup imports more, a demonstration cell redefines a name, and one check is unknown here."""
    own = ["from math import floor", "def twice(x): return floor(x + x)", "twice = None", 'check("90.7")']
    path = hand_in(lab, tmp_path, "ada", *own, ex1=ADD, ex2=DOUBLE.replace("2 * number", "twice(number)"))
    other_ids = {"own0": "setup-90-00000000", "own2": "run-90-00000000", "own3": "check-90-7"}
    edited(path, lambda cell: cell.update(id=other_ids.get(cell["id"], cell["id"])))
    _, points = run(lab, tmp_path)
    assert points == {"ada 90.1": "3.0", "ada 90.2": "1.0", "ada 90.E": "2.0"}
