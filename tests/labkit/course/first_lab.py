"""A copy of lab 01, with its reference solutions and wrong answers."""

import ast
import json
import shutil
from pathlib import Path

import pytest

from labkit.course.program.cell_recorder import recorder
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

ROOT = Path(__file__).resolve().parents[3]
SETUP = "from labkit import check, exercise\nfrom given import *\n"
LAB = "01_messages_and_failures"


def solutions():
    """Return the source of each reference solution of lab 01, by exercise id."""
    source = (ROOT / "grading" / "labs" / LAB / "source.py").read_text()
    cells = {}
    for cell in source.split("\n# %% ")[1:]:
        head, _, body = cell.partition("\n")
        if head.startswith("exercise="):
            cells[head.split("=")[1]] = body
    return cells


def wrong(misconception):
    """Return the exercise id and the source of the stored wrong answer with this misconception."""
    source = (ROOT / "grading" / "labs" / LAB / "wrong.py").read_text()
    for node in ast.parse(source).body:
        if isinstance(node, ast.FunctionDef):
            call = node.decorator_list[0]
            if any(ast.literal_eval(k.value) == misconception for k in call.keywords):
                lines = source.splitlines()[node.lineno - 1 : node.end_lineno]
                return call.args[0].value, "\n".join(lines)
    raise AssertionError(f"no wrong answer {misconception!r}")


def bundle_with(changed=None, into=""):
    cells = solutions()
    if changed is not None:
        id, text = wrong(changed)
        cells[id] = f'@exercise("{id}", into={into})\n{text}'
    sections = [Section("setup", SETUP), *(Section(f"exercise {id}", cells[id]) for id in cells)]
    return Bundle((ROOT / "labs" / LAB / "given.py").read_text(), tuple(sections))


@pytest.fixture
def course(tmp_path, monkeypatch):
    """A temporary copy of the course, so that nothing is saved in the repository."""
    shutil.copytree(ROOT / "labs", tmp_path / "labs", ignore=shutil.ignore_patterns("*.ipynb"))
    shutil.copytree(ROOT / "grading" / "labs" / LAB, tmp_path / "grading" / "labs" / LAB)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setenv("LABKIT_BUDGET", "small")
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    recorder.__init__()
    return tmp_path


@pytest.fixture
def notebook(course):
    """A student's notebook: ``notebook(id, source)`` executes a cell."""
    (course / "labs" / LAB / "hints.json").write_text(json.dumps({"1.1": ["one", "two", "three"]}))
    recorder.note(SETUP, "setup-01-1")
    return lambda id, source: recorder.note(source, id)
