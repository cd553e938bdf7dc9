"""Mutation testing: each mutant makes one change, and surviving mutants are reported."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.mutants import mutants
from tests.tiny import copy_course

VOTE = '''
@exercise("0.1")
def vote(self, term):
    """May it?  Größe zählt nicht."""
    if term >= self.term and not self.voted:
        self.term = max(term, self.term + 1)
    return [peer for peer in self.peers if peer]
'''

CHANGES = {
    "term >= self.term": "term > self.term",
    "not self.voted": "self.voted",
    "term >= self.term and not self.voted": "False",
    "self.term = max(term, self.term + 1)": "pass",
    "max": "min",
    "self.term + 1": "(self.term)",
    "1": "2",
    "peer": "True",
}


def test_each_mutant_is_the_answer_with_one_change() -> None:
    found = {(one.before, one.after): one for one in mutants(VOTE)}
    for before, after in CHANGES.items():
        mutant = found[before, after]
        ast.parse(mutant.text)
        assert mutant.text.splitlines()[mutant.line - 1].count(after)
    assert len({one.text for one in found.values()}) == len(found)
    assert all("Größe zählt nicht" in one.text for one in found.values())


def test_surviving_mutants_are_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lab = copy_course(tmp_path)
    command = ["--root", str(lab.lab.root), "mutants", "90", "90.2", "--host", "local"]
    assert main(command) == 0
    assert capsys.readouterr().out == ""
    (source,) = lab.files("source")
    source.write_text(source.read_text().replace("return 2 * number", "return 2 * number + 0 * 5"))
    assert main(command) == 0
    assert "90.2, line 4: '5' -> '6' survives" in capsys.readouterr().out


def test_an_unknown_exercise_gives_a_clear_error(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lab = copy_course(tmp_path)
    assert main(["--root", str(lab.lab.root), "mutants", "90", "90.7"]) == 2
    assert capsys.readouterr().err == "lab 90 has no exercise '90.7'; it has 90.1, 90.2\n"
