"""Grade the folder ``submitted`` with pytest, and read the table of students."""

import csv
import os
import subprocess
import sys
from typing import NamedTuple


class Run(NamedTuple):
    status: int
    text: str
    rows: dict

    @property
    def totals(self):
        return {student: row["total"] for student, row in self.rows.items()}


def run(folder, *options, mode="--nbval-lax", launcher=(), **variables):
    table = folder / "students.csv"
    table.unlink(missing_ok=True)
    command = [sys.executable, "-m", "pytest", mode, "submitted", "--students-csv", table.name, *options]
    command[:0] = launcher
    if (folder / "course").exists() and "--course" not in options:
        command += ["--course", "course"]
    done = subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True)
    rows = csv.DictReader(table.read_text(encoding="utf-8").splitlines()) if table.exists() else []
    return Run(done.returncode, done.stdout + done.stderr, {row["student"]: row for row in rows})
