"""Lab 92, a small project lab without a notebook, for the tests of the authoring commands."""

import shutil
from pathlib import Path

from grading.__main__ import main
from grading.authoring.programs import open_project
from grading.content.course import CourseLab

COURSE = Path(__file__).parents[1] / "data" / "counter_project"

GOALS = """
@checks("92.2", "a directed schedule")
def directed(program):
    def play(run):
        reach(run, "n1 is up", lambda: run.is_up("n1"), within_ms=10)
        run.crash("n1")
        run.restart("n1")
        run.run(20)
        reach(run, "n1 is down", lambda: not run.is_up("n1"), within_ms=10)

    scenarios(program, System.of(1, "Counter"), play, runs=4)
"""
"""The source of a check with two ``reach`` goals: its runs always reach the first, and never the second."""


class CounterProject:
    """A copy of lab 92 that a test may change."""

    def __init__(self, folder: Path, capsys) -> None:
        self.root, self._capsys = folder / "course", capsys
        shutil.copytree(COURSE, self.root)
        self.public, self.own = (self.root / top / "92_counter_project" for top in ("labs", "grading/labs"))

    def open(self) -> CourseLab:
        return open_project("92", self.root)

    def run(self, *arguments: str) -> tuple[int, str]:
        """Run ``python -m grading``, and return its exit status and output."""
        status = main(["--root", str(self.root), *arguments])
        return status, "".join(self._capsys.readouterr())

    def add_check(self, text: str) -> None:
        """Add a file of public checks."""
        header = "from labkit import *\nfrom labkit.testing import trial\n"
        (self.public / "checks_z.py").write_text(header + text)

    def plant(self, *edits, milestone="92.1", rejected_by="adds_up", design="reference") -> None:
        """Overwrite ``wrong.py`` with a single seeded bug. The bug's edits are on line 2 of that file."""
        (self.own / "wrong.py").write_text(
            f"bug({milestone!r}, misconception='planted', rejected_by={rejected_by!r},\n"
            f"    edits={{{design!r}: {list(edits)!r}}})\n"
        )
