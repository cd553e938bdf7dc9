"""nbval gives the points that earlier releases of ``grade`` stored.

The files are described in ``tests/data/released/README.md``.
"""

import shutil
import subprocess
import sys

import pytest

from tests.project.released.folders import class_folder, releases
from tests.project.released.grade_tables import points, rows

pytestmark = pytest.mark.slow

NBVAL = "pytest --nbval-lax downloads --lab-host process --lab-budget small"


@pytest.fixture(autouse=True)
def in_class_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path / "class"))


@releases("0e90a72a")
def test_nbval_gives_full_points_to_a_hand_in_file_with_old_imports():
    """Ada's added cells run too: one has the helper of 1.7 and 1.9, and the other her own test."""
    shutil.rmtree("downloads/bob")
    command = f"{NBVAL} --students-csv students.csv"

    done = subprocess.run([sys.executable, "-m", *command.split()], capture_output=True, text=True)

    assert done.returncode == pytest.ExitCode.OK, done.stdout + done.stderr
    graded = points("01", "ada")
    del graded["score"]
    assert {id: float(row[id]) for row in rows("students.csv") for id in graded if row[id]} == graded
