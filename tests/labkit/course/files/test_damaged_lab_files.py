"""A damaged ``hints.json`` or ``answers.json`` gives an error that names the file."""

import pytest

from labkit import hint
from labkit.course.files.lab import load_lab
from labkit.course.program.answers import RELEASED, find
from labkit.support.errors import CourseError


@pytest.fixture
def lab(tmp_path, monkeypatch):
    (tmp_path / "labs" / "90_lab").mkdir(parents=True)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    return load_lab("90")


@pytest.mark.parametrize(
    "content", [b"", b'{"90.1": ', b"\xff\xfe\xfd", b"null", b'["90.1"]', b'{"90.1": 1}']
)
def test_a_damaged_file_is_named(lab, content):
    for name, use in (("hints.json", lambda: hint("90.1")), ("answers.json", lambda: find(lab, "90.1"))):
        (lab.folder / name).write_bytes(content)
        with pytest.raises(CourseError, match=f"{name} is damaged .*; delete it"):
            use()


def test_a_byte_order_mark_is_accepted(lab):
    (lab.folder / "answers.json").write_text('{"90.1": "é"}', encoding="utf-8-sig")
    origin, (cell,) = find(lab, "90.1")
    assert (origin, cell.source) == (RELEASED, "é")
