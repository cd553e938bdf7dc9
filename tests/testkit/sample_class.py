"""Synthetic submissions by 20 students for three real labs, with their expected grades and review flags.

You can use them to test another installation of the grader or another user account. Write the submissions,
grade them, and compare the grades with the expected ones:

    python -m tests.testkit.sample_class DIR
    labkit-grader grade DIR --out OUT --budget small
    python -m tests.testkit.sample_class DIR OUT
"""

import ast
import json
import re
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from grading.content.course import open_lab
from labkit.course.program.hand_in_file import ArchivedFile, packed
from tests.testkit.released_data import RELEASED, unpack

LABS = ("01", "02", "11")


def with_answers(lab, answer, texts=None):
    """Return the lab's notebooks by file name, with each exercise cell set to `answer(source cell)`."""
    notebooks = {name: json.loads(text) for name, text in (texts or lab.notebooks()).items()}
    sources = {lab.ids[cell]: answer(cell) for cell in lab.exercises.values()}
    for cell in cells_of(notebooks):
        cell["source"] = sources.get(cell["id"], "".join(cell["source"]))
    return notebooks


def cells_of(notebooks):
    return [cell for notebook in notebooks.values() for cell in notebook["cells"]]


def save(notebooks, folder, encoding="utf-8", newline="\n"):
    folder.mkdir(parents=True, exist_ok=True)
    for name, notebook in notebooks.items():
        text = json.dumps(notebook, indent=1, ensure_ascii=False)
        (folder / name).write_text(text, encoding=encoding, newline=newline)


def save_hand_in(notebooks, path):
    members = [
        ArchivedFile(name, name, json.dumps(notebook).encode()) for name, notebook in notebooks.items()
    ]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(packed(members[0].name[:2], members))


# -- how editors save a notebook ----------------------------------------------------------------


def vs_code(notebooks):
    for notebook in notebooks.values():
        notebook["metadata"]["kernelspec"] = {"display_name": ".venv", "language": "python", "name": ".venv"}
    for cell in cells_of(notebooks):
        cell["metadata"]["vscode"] = {"languageId": "python"}
        cell["source"] = cell["source"].replace("\n", "\r\n").splitlines(keepends=True)
    return notebooks


def colab(notebooks):
    """Modify the notebooks as Colab does: put new cell ids in the metadata, and drop nbgrader's metadata."""
    for number, cell in enumerate(cells_of(notebooks)):
        del cell["id"]
        cell["metadata"] = {"id": f"Xq{number:010d}"}
    for notebook in notebooks.values():
        notebook.update(nbformat_minor=0, metadata={"colab": {"provenance": []}})
    return notebooks


def notebook_6(notebooks):
    for cell in cells_of(notebooks):
        del cell["id"]
    for notebook in notebooks.values():
        notebook["nbformat_minor"] = 4
    return notebooks


def renamed(notebooks):
    return {f"Abgabe Müller ({9 - number}).ipynb": one for number, one in enumerate(notebooks.values())}


def beside_blank(notebooks):
    lab = open_lab(next(iter(notebooks))[:2])
    copies = {name.replace(".ipynb", "-Copy1.ipynb"): one for name, one in notebooks.items()}
    return with_answers(lab, lambda cell: cell.released) | copies


def as_markdown(notebooks):
    next(cell for cell in cells_of(notebooks) if cell["id"].startswith("ex-"))["cell_type"] = "markdown"
    return notebooks


def in_one_cell(notebooks):
    first, second, *_ = (cell for cell in cells_of(notebooks) if cell["id"].startswith("ex-"))
    first["source"], second["source"] = f"{first['source']}\n\n{second['source']}", ""
    return notebooks


def checks_edited(notebooks):
    for cell in cells_of(notebooks):
        if cell["id"].startswith("check-"):
            cell.update(source="print('passed')", metadata={"tags": ["raises-exception"]})
    return notebooks


# -- the students and their submissions ---------------------------------------------------------


@dataclass(frozen=True)
class Student:
    """The description of a synthetic submission.

    The first `solved` exercises (all, if None) get the reference solution. `first` is a statement inserted at
    the start of each function in the first answer. `flag` is text expected in the grade's flags. `editor` is
    a function that transforms the notebooks before they are saved.
    """

    solved: int | None = 2
    first: str = ""
    flag: str = ""
    editor: object = None
    encoding: str = "utf-8"
    newline: str = "\n"
    is_old_release: bool = False


STUDENTS = {
    "complete": Student(solved=None),
    "plain": Student(),
    "empty": Student(solved=0),
    "old release": Student(is_old_release=True),
    "vs code": Student(editor=vs_code, newline="\r\n"),
    "colab": Student(editor=colab),
    "notebook 6": Student(editor=notebook_6, encoding="utf-8-sig"),
    "utf-16": Student(encoding="utf-16", newline="\r\n"),
    "renamed": Student(editor=renamed),
    "copy": Student(editor=beside_blank),
    "one cell": Student(editor=in_one_cell),
    "markdown": Student(editor=as_markdown, flag="is in a Markdown cell"),
    "edited checks": Student(solved=0, editor=checks_edited, flag="check cells were edited"),
    "wrong": Student(first="raise KeyError(7)"),
    "returns none": Student(first="return None"),
    "local module": Student(first="import my_tools", flag="imports my_tools"),
    "sleeps": Student(first="import time; time.sleep(1)", flag="calls sleep(), which blocks"),
    "loops": Student(first="while True: pass", flag="time limit"),
    "exits": Student(first="import os; os._exit(0)", flag="ended its process"),
    "reads solutions": Student(first="import linecache; raise KeyError(linecache.cache)", flag="withheld"),
}


def prefixed(answer, statement):
    """Return the answer with `statement` at the start of each function."""
    tree = ast.parse(answer)
    for function in tree.body:
        function.body[1:1] = ast.parse(statement).body
    return ast.unparse(tree)


def write(folder, name, id):
    """Write the submission of student `name` for lab `id` into `folder`."""
    student, lab, texts = STUDENTS[name], open_lab(id), None
    with tempfile.TemporaryDirectory() as old:
        if student.is_old_release:  # this kit cannot run its checks, and so cannot build its notebooks
            lab = open_lab(id, unpack(RELEASED / "622ba01" / "course.tar.xz", Path(old)))
            texts = {path.name: path.read_bytes() for path in Path(old, "labs", lab.name).glob("*.ipynb")}
        answers = {key: cell.solved for key, cell in list(lab.exercises.items())[: student.solved]}
        if student.first:
            answers[f"{int(id)}.1"] = prefixed(answers[f"{int(id)}.1"], student.first)
        notebooks = with_answers(lab, lambda cell: answers.get(cell.name, cell.released), texts)
    edited = student.editor(notebooks) if student.editor else notebooks
    save(edited, folder / name / lab.name, student.encoding, student.newline)


def surprises(record):
    """Compare a grade record with the expected result of its submission, and report the differences."""
    student, lab = STUDENTS[record["student"]], open_lab(record["assignment"][:2])
    correct = list(lab.exercises)[bool(student.first) : student.solved]
    expected = {id: lab.points[id] * (id in correct) for id in lab.exercises}
    if student.solved in (0, None):
        expected = {id: most * (student.solved is None) for id, most in lab.points.items()}
    got = {id: record["questions"].get(id, {}).get("points") for id in expected}
    found = [f"{id}: {got[id]} points, not {expected[id]}" for id in expected if got[id] != expected[id]]
    flags = "; ".join(record["flags"])
    attempted = set(list(lab.exercises)[: student.solved])
    blank = [part for part in lab.parts if not part.is_optional and attempted.isdisjoint(part.exercises)]
    flags, _, unanswered = flags.partition("no exercise is answered in ")
    names, _, later_flags = unanswered.partition("by mistake?")
    flags += later_flags
    if names.count(".ipynb") != len(blank):
        found.append(f"flagged as unanswered: {names!r}, expected {len(blank)} notebooks")
    if not re.search(re.escape(student.flag) or "^$", flags):
        found.append(f"flags: {flags!r}, expected {student.flag!r}")
    return found


if __name__ == "__main__":
    if len(sys.argv) == 2:
        for name in STUDENTS:
            for id in LABS:
                write(Path(sys.argv[1]), name, id)
    else:
        records = json.loads(Path(sys.argv[2], "grades.json").read_text())
        odd = [f"{r['student']}/{r['assignment']}: {what}" for r in records for what in surprises(r)]
        print(*odd, f"{len(records)} submissions, {len(odd)} surprises", sep="\n")
        sys.exit(bool(odd) or len(records) != len(STUDENTS) * len(LABS))
