"""nbval writes the same tables for a class as earlier releases did.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

from tests.project.released.folders import class_folder, releases
from tests.project.released.grade_tables import points, rows, table

pytestmark = pytest.mark.slow

NBVAL = "pytest --nbval-lax downloads --lab-judge --lab-host process --lab-budget small"


@pytest.fixture(autouse=True)
def in_class_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path / "class"))


@pytest.mark.parametrize(("release", "options"), [("3ab2a09b", ""), ("0bbb2870", "--full-points")])
def test_nbval_writes_the_same_tables(release, options):
    command = f"{NBVAL} {options} --students-csv new_students.csv --points-csv new_points.csv"

    done = subprocess.run([sys.executable, "-m", *command.split()], capture_output=True, text=True)

    assert done.returncode == pytest.ExitCode.TESTS_FAILED, done.stdout + done.stderr
    ada, bob, cat = table("students.csv")
    if release == "3ab2a09b":
        # It gave 0 for cat's damaged archive. Her points are unknown, except in 1.2, which has none.
        cat = [(column, "" if value == "0" and column != "1.2" else value) for column, value in cat]
    assert table("new_students.csv") == [ada, bob, cat]
    assert table("new_points.csv") == table("points.csv")


@releases("0e90a72a")
def test_nbval_gives_full_points_to_a_hand_in_file_with_old_imports():
    """Ada's added cells run too: one has the helper of 1.7 and 1.9, and the other her own test."""
    shutil.rmtree("downloads/bob")
    command = f"{NBVAL} --full-points --students-csv students.csv"

    done = subprocess.run([sys.executable, "-m", *command.split()], capture_output=True, text=True)

    assert done.returncode == pytest.ExitCode.OK, done.stdout + done.stderr
    graded = points("01", "ada")
    del graded["score"]
    assert {id: float(row[id]) for row in rows("students.csv") for id in graded if row[id]} == graded
