"""Behaviour that is specific to native Windows, tested by simulating the platform."""

import tempfile
from pathlib import Path

import pytest

from labkit.cluster.host import windows
from labkit.cluster.processes import launchers, session
from labkit.cluster.processes.process import ClusterError
from labkit.course.program import progress_file
from tests.testkit.tiny import copy_course


def test_plain_processes_are_not_offered_where_they_cannot_start(monkeypatch, capsys, tmp_path):
    monkeypatch.setattr(launchers, "_running", {})
    monkeypatch.setattr(session, "_sessions", [])
    monkeypatch.delenv("LABKIT_CLUSTER", raising=False)
    monkeypatch.setattr(windows, "IS_WINDOWS", True)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    with pytest.raises(ClusterError, match="cannot create .*missing.*Set TMPDIR"):
        launchers.launcher_for("either", None)
    assert capsys.readouterr().out == ""


def test_an_answer_is_saved_although_another_program_briefly_has_the_file_open(tmp_path, monkeypatch):
    lab, replace, refusals = (
        copy_course(tmp_path).lab,
        Path.replace,
        [PermissionError(13, "Access denied")] * 2,
    )

    def busy(path, target):
        if refusals:
            raise refusals.pop()
        return replace(path, target)

    monkeypatch.setattr(Path, "replace", busy)
    progress_file._update_file(lab, lambda record: record.update(note="saved"))
    assert (refusals, progress_file._read(lab)["note"]) == ([], "saved")
