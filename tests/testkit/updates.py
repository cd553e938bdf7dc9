"""Support for the update tests: building releases, and editing notebooks as learners and tools do."""

import json
import os
import shutil
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from unittest import mock

from grading.content.cell_ids import assign_ids, extended_history
from grading.content.notebook import notebook_text
from grading.content.source_cells import Part, SourceCell
from labkit.course.files.cell_digests import HISTORY_FILE
from labkit.course.update.folder import installed_version, update
from labkit.course.update.history import history_text

ROOT = Path(__file__).resolve().parents[2]
LAB = "labs/01_messages_and_failures"
NOTEBOOK = f"{LAB}/01_messages_and_failures.ipynb"


class Killed(BaseException):
    """Raised to simulate killing the process. No exception handler in the updater catches this exception."""


def lay(course, folder):
    """Create or update the copy of `course` in `folder`, and return the texts of all notices."""
    return [notice.text for notice in update(course, folder, installed_version())]


def text_cell(text):
    return SourceCell("markdown", "", f"# {text}", 0)


def run_cell(code):
    return SourceCell("run", "", code, 0)


def exercise_cells(name, requirement):
    source = f'@exercise("{name}")\ndef f(x):\n    """{requirement}"""\n'
    source += "    # BEGIN SOLUTION\n    return x\n    # END SOLUTION"
    return [SourceCell("exercise", name, source, 0), SourceCell("check", name, f'check("{name}")', 0)]


def build_release(course, cells, *, positional_ids=False):
    """Build lab 01 in `course` from source cells, on top of its previous build. Return the cell ids.

    With `positional_ids`, imitate the old release 622ba01: ids depend on the cells' positions, and there is
    no file that records earlier versions of the cells.
    """
    folder, name = course / LAB, Path(NOTEBOOK).name
    folder.mkdir(parents=True, exist_ok=True)
    notebooks = {name: tuple(replace(cell, line=line) for line, cell in enumerate(cells))}
    ids = assign_ids("01", notebooks, None if positional_ids else folder)
    if positional_ids:
        (folder / HISTORY_FILE).unlink(missing_ok=True)
    else:
        (folder / HISTORY_FILE).write_text(history_text(extended_history(notebooks, ids, folder)))
    (folder / name).write_text(notebook_text(Part("", notebooks[name]), ids, {}))
    return list(ids.values())


def copy_lab(source, course):
    shutil.copytree(source / LAB, course / LAB, ignore=shutil.ignore_patterns("__pycache__", "recorded"))
    return course


def run_update(course, folder, version="2", **options):
    return [notice.text for notice in update(course, folder, version, **options)]


@contextmanager
def killed_at_write(number):
    """Stop the updater just before it replaces its `number`-th file."""
    real, calls = os.replace, []

    def replace_or_die(*arguments, **options):
        calls.append(arguments)
        if len(calls) == number:
            raise Killed
        real(*arguments, **options)

    with mock.patch("os.replace", replace_or_die):
        yield


@contextmanager
def editing(path):
    """Yield the notebook as a dict, and then save it with sorted keys, as Jupyter does."""
    notebook = json.loads(path.read_bytes())
    yield notebook
    path.write_text(json.dumps(notebook, indent=1, sort_keys=True))


def cells(path):
    return json.loads(path.read_bytes())["cells"]


def source(cell):
    return "".join(cell["source"])


def sources(path):
    return [source(cell) for cell in cells(path)]


def index_of(notebook, id):
    return [cell.get("id") for cell in notebook["cells"]].index(id)


def own_cell(id, text):
    return {
        "id": id,
        "cell_type": "code",
        "metadata": {},
        "source": text,
        "outputs": [],
        "execution_count": None,
    }


def strip(notebook, *, ids=True, metadata=True):
    """Remove cell ids and metadata, as converters such as jupytext do."""
    for cell in notebook["cells"]:
        if ids:
            cell.pop("id", None)
        if metadata:
            cell["metadata"] = {}
    notebook["nbformat_minor"] = 4 if ids else 5
    if metadata:
        notebook["metadata"] = {}


def snapshot(folder):
    """Map the relative path of every file under `folder` to the file's contents."""
    found = (path for path in sorted(folder.rglob("*")) if path.is_file())
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in found}
