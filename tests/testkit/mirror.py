"""Test support for lab 91, a small project lab: correct and faulty programs, and their notebooks."""

import json
import shutil
from pathlib import Path

from grading.authoring.build import build
from grading.content.course import open_lab

COURSE = Path(__file__).parents[1] / "data" / "project_course"
NAME, FILE = "91_mirror", "mirror.py"
REFERENCE = (COURSE / "grading" / "labs" / NAME / "programs" / "reference.py").read_text(encoding="utf-8")
FIRST_MILESTONE = REFERENCE.partition("class Mirror")[0]
FORGETFUL = REFERENCE.replace("self.tell_mirror(Action.STORE)", "pass")
RAISING = REFERENCE.replace("Account(account.total + amount)", "Account(account.sum + amount)")
BROKEN = REFERENCE.replace("def added(account, amount):", "def added(account, amount)")


def line_of(text, part):
    return text[: text.index(part)].count("\n") + 1


def copy_project(folder):
    """Copy the test course into `folder`, build its only lab, and return the lab."""
    shutil.copytree(COURSE, folder / "course", ignore=shutil.ignore_patterns("__pycache__"))
    build(lab := open_lab("91", folder / "course"))
    return lab


def notebook(lab, answer=None, *, above=(), below=()):
    """Return the notebook as JSON text, with `answer` in the project's cell.

    `above` lists the sources of extra cells to insert before the project's cell. `below` lists the sources of
    extra cells to append to the notebook.
    """
    content = json.loads(*lab.notebooks().values())
    cells = content["cells"]
    place = [cell["id"] for cell in cells].index("ex-91-1")
    if answer is not None:
        cells[place]["source"] = answer
    own = [
        {"id": f"own{n}", "cell_type": "code", "source": source, "metadata": {}}
        | {"outputs": [], "execution_count": None}
        for n, source in enumerate([*above, *below])
    ]
    cells[place:place] = own[: len(above)]
    return json.dumps(content | {"cells": [*cells, *own[len(above) :]]})
