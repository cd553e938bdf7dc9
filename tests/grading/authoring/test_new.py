"""``python -m grading new`` creates a complete lab whose checks and sample answers work."""

from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.attempt import try_answers
from grading.authoring.build import stale_files, verify_notebooks
from grading.authoring.kill_matrix import witnesses
from grading.content.course import open_lab


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "labs").mkdir()
    (tmp_path / "grading").mkdir()
    assert main(["--root", str(tmp_path), "new", "05_my_museum"]) == 0
    return tmp_path


def test_a_new_lab_is_built_and_its_checks_classify_its_answers(root: Path) -> None:
    lab = open_lab("05", root)
    assert stale_files(lab) == []
    assert list(lab.notebooks()) == ["05_my_museum.ipynb"]
    for name in ("right", "wrong"):
        for path in lab.files(name):
            assert [t for t in try_answers(lab, path, host="local", budget="small") if not t.ok] == []
    rejected = {name for names in witnesses(lab).values() for name in names}
    assert rejected == {check.name for check in lab.checks}


@pytest.mark.slow
def test_its_notebook_runs_solved_and_as_handed_out(root: Path) -> None:
    assert list(verify_notebooks(open_lab("05", root))) == []


@pytest.mark.parametrize(
    ("name", "said"), [("museum", "use two digits and words"), ("05_other", "number 05 is taken by")]
)
def test_an_invalid_or_duplicate_lab_name_is_rejected(
    root: Path, name: str, said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--root", str(root), "new", name]) == 2
    assert said in capsys.readouterr().err
