"""A stray or damaged file in a lab's folder neither changes a check silently nor causes a traceback."""

import json
from pathlib import Path

import pytest

from labkit.course.checking.runner import check_bundle
from labkit.course.files.folder import RECORD
from labkit.support.errors import CourseError
from tests.testkit.museum import COUNT, REPLY, SAVE, make_lab, program


def test_a_given_file_that_did_not_come_with_the_lab_is_ignored_with_a_warning(tmp_path: Path) -> None:
    lab = make_lab(tmp_path)
    (lab.root / RECORD).parent.mkdir(exist_ok=True)
    (lab.root / RECORD).write_text(json.dumps({"known": {f"labs/{lab.folder.name}/given.py": {}}}))
    (lab.folder / "given_old.py").write_text("raise SystemExit")
    report = check_bundle(lab, program(lab, COUNT, SAVE, REPLY), "5.1")
    assert report.passed
    assert report.warnings[0].startswith("given_old.py did not come with the lab")


def test_a_syntax_error_in_the_checks_names_the_file(tmp_path: Path) -> None:
    lab = make_lab(tmp_path)
    (lab.folder / "checks").mkdir()
    (lab.folder / "checks" / "__init__.py").write_text("")
    (lab.folder / "checks" / "driver.py").write_text("x = 1\ndef broken(:\n")
    for read in (lab.questions, lambda: lab.load_checks(None)):
        with pytest.raises(CourseError, match=r"driver\.py is damaged \(line 2"):
            read()
