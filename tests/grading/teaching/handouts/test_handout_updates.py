"""Updating a handout lists its changes, announces upgrades, and does not undo customisations."""

import json
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from grading.__main__ import main
from grading.authoring.build import build
from grading.content.course import open_lab
from grading.hub import command as hub
from grading.teaching.handouts import handout_source, handout_writing
from grading.teaching.handouts.handout_source import PACKAGE_FILE, SOURCE_FILE, source_of
from labkit.course.files.location import PACKED
from labkit.course.files.minimum_kit import DECLARATION, INTERFACE_VERSION, minimum_kit
from tests.testkit.instructor import LAB, Instructor, instructor, write_files  # noqa: F401
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import snapshot

HANDOUT = Path("handout")
CHECKS, NOTEBOOK = f"labs/{LAB}/checks.py", f"labs/{LAB}/{LAB}.ipynb"
OLD = "2026.01.01.0000"


@pytest.fixture
def root(instructor):
    return instructor.lab.lab.root


@pytest.fixture
def colleague(tmp_path, capsys):
    """An instructor with another clone of the same course."""
    return Instructor(tmp_path / "other", capsys)


def append(path, text="# customised\n"):
    path.write_text(path.read_text() + text)


def add_paragraph(root):
    append(root / "grading" / "labs" / LAB / "source.py", "\n# %% [markdown]\n# Welcome to our class.\n")
    build(open_lab("90", root))


def set_version(monkeypatch, version):
    monkeypatch.setattr(handout_writing, "installed_version", lambda: version)


def refusal(instructor):
    """Return the message of a refusal that changes nothing, and that one ``--replace`` overrides."""
    before = snapshot(HANDOUT)
    printed = instructor.run("handout", HANDOUT, status=2)
    assert snapshot(HANDOUT) == before
    assert "--replace" in printed
    assert "labkit-grader handout" not in printed  # the installed grader would undo a clone's changes
    instructor.run("handout", HANDOUT, "--replace")
    assert (HANDOUT / CHECKS).read_text() == (instructor.lab.lab.root / CHECKS).read_text()
    assert "Changes" not in instructor.run("handout", HANDOUT)
    return printed


@pytest.mark.slow
def test_changes_from_the_same_source_are_listed_once(instructor, root):
    write_files(root, {"labs/old.md": "old"})
    assert "Changes" not in instructor.run("handout", HANDOUT)
    (root / "labs/old.md").rename(root / "labs/new.md")
    append(root / CHECKS)
    add_paragraph(root)
    assert instructor.run("handout", HANDOUT).splitlines()[:-1] == [
        "Changes to labs that were already handed out:",
        f"  changed {NOTEBOOK}",
        f"  changed {CHECKS}",
        "  added   labs/new.md",
        "  removed labs/old.md",
        f"Students need labkit {INTERFACE_VERSION} or newer.",
        "Lab 90 has 6 points.",
    ]
    Path("course.toml").write_text('[handout]\nwithhold_hints = "all"')
    assert "Changes" not in instructor.run("handout", HANDOUT, "--solutions", "90")


@pytest.mark.slow
def test_another_clone_does_not_replace_the_labs(instructor, root, colleague):
    append(root / CHECKS)
    instructor.run("handout", HANDOUT)
    assert not [name for name, content in snapshot(HANDOUT).items() if bytes(root) in content]
    assert CHECKS in refusal(colleague)


@pytest.mark.slow
def test_another_clone_with_the_same_labs_is_only_reported(instructor, colleague):
    instructor.run("handout", HANDOUT)
    assert "now has another source" in colleague.run("handout", HANDOUT)


@pytest.mark.slow
@pytest.mark.parametrize("record", [None, "[", "[]"])
def test_a_customised_handout_without_a_source_is_kept(instructor, root, colleague, record):
    append(root / CHECKS)
    instructor.run("handout", HANDOUT)
    (HANDOUT / SOURCE_FILE).unlink()
    if record:
        write_files(HANDOUT, {SOURCE_FILE: record})
    assert "no record of its source" in refusal(colleague)


@pytest.mark.slow
def test_an_older_grader_stops(instructor, root, monkeypatch):
    instructor.run("handout", HANDOUT)
    append(root / CHECKS)
    set_version(monkeypatch, OLD)
    assert f"this one is {OLD}" in refusal(instructor)


@pytest.mark.slow
def test_an_edit_in_the_handout_stops_only_an_update_that_would_replace_it(instructor, root):
    instructor.run("handout", HANDOUT)
    append(HANDOUT / CHECKS)
    assert "Changes" not in instructor.run("handout", HANDOUT)
    append(root / CHECKS, "# corrected\n")
    assert f"{CHECKS} (edited in the handout)" in refusal(instructor)


@pytest.mark.slow
@pytest.mark.parametrize(("version", "reason"), [("2", "of the same version"), ("3", "never had")])
def test_a_wheel_may_upgrade_the_labs_but_not_undo_edits(instructor, colleague, monkeypatch, version, reason):
    monkeypatch.setattr(handout_writing, "source_of", lambda root: PACKAGE_FILE)
    set_version(monkeypatch, "1")
    instructor.run("handout", HANDOUT)
    add_paragraph(instructor.lab.lab.root)
    set_version(monkeypatch, "2")
    assert NOTEBOOK in instructor.run("handout", HANDOUT)
    set_version(monkeypatch, version)
    assert reason in refusal(colleague)


def test_a_package_is_identified_by_where_it_was_installed_from(tmp_path, monkeypatch):
    def installed(url, kind="vcs_info"):
        package = SimpleNamespace(read_text=lambda name: json.dumps({"url": url, kind: {}}))
        monkeypatch.setattr(handout_source.metadata, "distribution", lambda name: package)
        return source_of(PACKED)

    course = installed("https://ada:secret@git.invalid/ada/course.git")
    assert "secret" not in repr(course)
    assert course == installed("ssh://git@git.invalid/ada/course")
    assert course != installed("https://git.invalid/bob/course")
    assert installed("file:///labkit-1.whl", "archive_info") == PACKAGE_FILE
    (tmp_path / ".git").mkdir()
    assert installed(tmp_path.as_uri(), "dir_info") == installed(tmp_path.as_uri()) != source_of(tmp_path)


def test_a_hub_starts_with_the_labs_of_another_source(instructor, root, colleague, monkeypatch, capsys):
    append(root / CHECKS)
    instructor.run("handout", HANDOUT)
    before = snapshot(HANDOUT)
    monkeypatch.setattr(hub, "ROOT", colleague.lab.lab.root)
    monkeypatch.setattr(hub, "FIRST_LAB", "90")
    hub.release_labs(HANDOUT, [], None)
    assert "the hub keeps its current labs" in capsys.readouterr().err
    assert snapshot(HANDOUT) == before


@pytest.mark.slow
def test_students_must_upgrade_only_when_the_interface_version_rises(instructor, monkeypatch):
    assert f"Students need labkit {INTERFACE_VERSION}" in instructor.run("handout", HANDOUT)
    set_version(monkeypatch, "9999")
    assert "must upgrade" not in instructor.run("handout", HANDOUT)
    write_files(HANDOUT, {DECLARATION: f'all = "{OLD}"'})
    assert f"must upgrade to labkit {INTERFACE_VERSION}" in instructor.run("handout", HANDOUT)
    assert "must upgrade" not in instructor.run("handout", HANDOUT)
    assert minimum_kit(HANDOUT) == INTERFACE_VERSION


@pytest.mark.slow
def test_a_damaged_declaration_is_repaired(instructor, root):
    instructor.run("handout", HANDOUT)
    for folder in (HANDOUT, root):
        write_files(folder, {DECLARATION: "["})
        instructor.run("handout", HANDOUT)
        assert minimum_kit(HANDOUT) == INTERFACE_VERSION


@pytest.mark.slow
def test_an_old_lab_that_the_course_lacks_is_not_declared_as_new(instructor):
    instructor.run("handout", HANDOUT)
    write_files(HANDOUT, {"labs/40_own/given.py": "import labkit"})
    instructor.run("handout", HANDOUT)  # a current lab from another source may stay
    write_files(HANDOUT, {DECLARATION: f'all = "{OLD}"'})
    before = snapshot(HANDOUT)
    for options in ([], ["--replace"]):
        assert "this course lacks: labs/40_own" in instructor.run("handout", HANDOUT, *options, status=2)
    assert snapshot(HANDOUT) == before
    shutil.rmtree(HANDOUT / "labs/40_own")
    instructor.run("handout", HANDOUT)
    assert minimum_kit(HANDOUT) == INTERFACE_VERSION


@pytest.mark.parametrize("name", ["checks.py", "demos.py"])
def test_a_lab_with_an_old_import_is_not_handed_out(instructor, root, name):
    write_files(root, {DECLARATION: f'all = "{INTERFACE_VERSION}"'})
    append(root / CHECKS, "\ndef draw():\n    import demos\n")
    (root / CHECKS).with_name("demos.py").touch()
    append((root / CHECKS).with_name(name), "from labkit import by_hand\n")
    assert f"{name} imports labkit.by_hand" in instructor.run("handout", HANDOUT, status=2)
    assert not HANDOUT.exists()


@pytest.mark.slow
@pytest.mark.parametrize("has_record", [True, False])
def test_upgrading_a_released_handout_says_that_students_must_upgrade(has_record, tmp_path, capsys):
    unpack(RELEASED / "eff5112a" / "course.tar.xz", tmp_path)
    if not has_record:
        shutil.rmtree(tmp_path / ".labkit")
    assert main(["handout", str(tmp_path)]) == 0
    printed = capsys.readouterr().out
    assert "students must upgrade" in printed
    assert "changed labs/01_messages_and_failures/checks.py" in printed
    assert main(["handout", str(tmp_path), "--labs", "02"]) == 0
    assert "Changes" not in capsys.readouterr().out


@pytest.mark.slow
def test_an_instructor_in_the_right_clone_is_not_sent_to_another(instructor, root):
    instructor.run("handout", HANDOUT)
    append(HANDOUT / CHECKS, "# edited in the handout\n")
    append(root / CHECKS)
    assert "make them in this clone" in refusal(instructor)
    (HANDOUT / SOURCE_FILE).unlink()
    append(root / CHECKS)
    assert "If this clone or package wrote the handout" in refusal(instructor)
