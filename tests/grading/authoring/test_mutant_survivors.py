"""``mutants`` confirms each survivor with a larger budget before it reports it."""

from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.new import write_skeleton


def test_no_mutant_of_a_new_lab_survives(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The default budget has too few runs to reject the mutant that replies before it saves."""
    list(write_skeleton("40_museum", tmp_path))

    assert main(["--root", str(tmp_path), "mutants", "40", "--host", "local"]) == 0
    assert capsys.readouterr().out == ""
