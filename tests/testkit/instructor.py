"""A simulated instructor, who runs the grader's commands on submissions to the one-lab test course."""

import csv
import json
import zipfile
from pathlib import Path

import pytest

from grading.__main__ import main
from tests.testkit.tiny import ADD, DOUBLE, copy_course

LAB = "90_tiny"
SOLVED = {"ex1": ADD, "ex2": DOUBLE}
FORGETFUL = ADD.replace("+=", "=")


class Instructor:
    def __init__(self, folder, capsys):
        self.lab, self._capsys = copy_course(folder), capsys

    def run(self, *arguments, status=0):
        """Run a grader command, assert that it exits with `status`, and return its output."""
        self._capsys.readouterr()
        found = main(["--root", str(self.lab.lab.root), *map(str, arguments)])
        printed = "".join(self._capsys.readouterr())
        assert found == status, printed
        return printed

    def grade(self, *options, folder="submitted", status=0):
        return self.run("grade", folder, "--out", "grades", "--host", "local", *options, status=status)

    def notebook(self, **answers):
        """Return the lab's notebook as JSON text, with `answers` (ex1=..., ex2=...) in its exercise cells."""
        notebook = json.loads(*self.lab.notebooks().values())
        for cell in notebook["cells"]:
            cell["source"] = answers.get(cell["id"].replace("-90-", ""), cell["source"])
        return json.dumps(notebook)

    def submit(self, student, time="", folder="submitted", **answers):
        files = {f"{student}/{LAB}/{LAB}.ipynb": self.notebook(**answers)}
        write_files(folder, files | ({f"{student}/{LAB}/timestamp.txt": time} if time else {}))

    def records(self):
        return {record["student"]: record for record in json.loads(Path("grades/grades.json").read_text())}

    def table(self):
        return {row["student_id"]: row for row in csv.DictReader(lines("grades/grades.csv"))}

    def scores(self):
        return {
            student: float(row["score"]) if row["score"] else None for student, row in self.table().items()
        }


@pytest.fixture
def instructor(tmp_path, capsys, monkeypatch):
    (tmp_path / "class").mkdir()
    monkeypatch.chdir(tmp_path / "class")
    return Instructor(tmp_path, capsys)


def write_files(folder, files):
    for name, text in files.items():
        Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, name).write_text(text, encoding="utf-8")
    return folder


def write_zip(path, files):
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return path


def lines(path):
    return Path(path).read_text(encoding="utf-8").splitlines(keepends=True)
