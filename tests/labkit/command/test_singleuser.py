"""Updating from an instructor's handout: ``labkit lab --from``, and ``labkit-singleuser`` at login."""

import shutil
from pathlib import Path

import pytest

from labkit.command import open as opening
from labkit.command import singleuser
from labkit.command.shared_hub import StudentCourse
from labkit.command.singleuser import UPDATES_PAGE, prepare, root_for
from labkit.support.errors import CourseError

LABS = Path(__file__).resolve().parents[3] / "labs"


def release(handout, lab):
    shutil.copytree(LABS / lab, handout / "labs" / lab)


def labs_in(folder):
    return sorted(path.name[:2] for path in folder.glob("labs/[0-9]*"))


@pytest.fixture
def handout(tmp_path, monkeypatch):
    handout = tmp_path / "handout"
    release(handout, "00_start_here")
    (handout / "labs" / "README.md").write_text("# Welcome")
    monkeypatch.setenv("LABKIT_SOURCE", str(handout))
    monkeypatch.setattr(opening, "_open", lambda labs, options: 0)
    monkeypatch.setattr(singleuser.tempfile, "tempdir", str(tmp_path))
    return handout


def test_labkit_lab_prefers_the_option_to_the_variable_and_both_to_the_package(handout, tmp_path):
    release(tmp_path / "other", "01_messages_and_failures")
    opening.main([str(tmp_path / "a")])
    opening.main(["--from", str(tmp_path / "other"), str(tmp_path / "b")])
    assert (labs_in(tmp_path / "a"), labs_in(tmp_path / "b")) == (["00"], ["01"])


@pytest.mark.parametrize("start", [".", "handout/labs"])
def test_a_downloaded_handout_is_not_mistaken_for_the_students_folder(handout, tmp_path, monkeypatch, start):
    (handout / ".labkit").mkdir()
    (handout / ".labkit" / "course.json").write_text("{}")
    monkeypatch.chdir(tmp_path / start)
    opening.main(["--from", str(handout)])
    assert labs_in(tmp_path / "distributed-systems") == ["00"]


def test_a_source_without_labs_removes_nothing(handout, tmp_path):
    opening.main([str(tmp_path / "mine")])
    with pytest.raises(CourseError, match="has no labs"):
        opening.main([str(tmp_path / "mine"), "--from", str(handout / "labs")])
    assert (tmp_path / "mine/labs/00_start_here/given.py").exists()


def test_a_login_opens_the_first_page_of_a_private_up_to_date_folder(handout, tmp_path):
    folder = tmp_path / "mine"
    assert prepare(folder) == folder / "labs" / "HOME.md"
    assert folder.stat().st_mode & 0o777 == 0o700
    assert not (folder / "labs" / UPDATES_PAGE).exists()
    release(handout, "01_messages_and_failures")
    assert prepare(folder) == folder / "labs" / "HOME.md"
    assert labs_in(folder) == ["00", "01"]
    assert r"New: labs/01\_messages" in (folder / "labs" / UPDATES_PAGE).read_text()


def test_a_message_that_needs_attention_is_opened_first(handout, tmp_path):
    folder = tmp_path / "mine"
    prepare(folder)
    (folder / "labs/00_start_here/00_start_here.ipynb").write_text("{")
    page = prepare(folder)
    assert page == folder / "labs" / UPDATES_PAGE
    assert r"00\_start\_here.ipynb" in page.read_text()


def test_a_missing_handout_leaves_the_students_work_available(handout, tmp_path):
    prepare(tmp_path / "mine")
    shutil.rmtree(handout)
    page = prepare(tmp_path / "mine")
    assert page.parent == tmp_path / "mine" / "labs"
    assert "has no labs" in page.read_text()


def test_an_unwritable_home_gives_one_page_that_says_so(handout, tmp_path):
    (tmp_path / "<home>").touch()
    text = prepare(tmp_path / "<home>" / "mine").read_text()
    assert text.startswith("# The course is not available")
    assert r"\<home\>/mine (Not a directory)" in text


def test_a_login_never_mixes_the_course_with_unrelated_files(handout, tmp_path):
    (tmp_path / "mine" / "labs" / "chemistry").mkdir(parents=True)
    assert "not a copy of this course" in prepare(tmp_path / "mine").read_text()
    assert [path.name for path in (tmp_path / "mine").rglob("*")] == ["labs", "chemistry"]


@pytest.mark.parametrize(("configured", "root"), [("", "/h/c/labs"), ("/h", "/h"), ("/data", "/h/c/labs")])
def test_a_dedicated_hub_keeps_its_root_if_the_course_is_inside(configured, root):
    assert root_for(Path("/h/c/labs/README.md"), configured) == Path(root)


def test_outside_a_hub_the_script_says_what_to_run(monkeypatch, capsys):
    monkeypatch.delenv("JUPYTERHUB_SERVICE_URL", raising=False)
    assert singleuser.main() == 2
    assert "run: labkit lab" in capsys.readouterr().err


@pytest.fixture
def home(handout, tmp_path, monkeypatch):
    home = tmp_path / "home" / "jovyan"
    (home / "work").mkdir(parents=True)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("JUPYTERHUB_USER", "ada")
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    return home


@pytest.mark.parametrize(
    ("root", "page"),
    [
        ("home", "jovyan/distributed-systems/labs/HOME.md"),
        ("home/jovyan", "distributed-systems/labs/HOME.md"),
        ("home/jovyan/work", "distributed-systems/labs/HOME.md"),
        ("home/jovyan/distributed-systems/labs", "HOME.md"),
        ("data/ada", "distributed-systems/labs/HOME.md"),
    ],
)
def test_on_a_shared_hub_the_course_is_inside_the_servers_root(home, tmp_path, root, page):
    assert StudentCourse(tmp_path / root).update() == Path(page)
    assert list(tmp_path.rglob("HOME.md")) == [tmp_path / root / page]


def test_earlier_work_outside_the_root_stays_available(home):
    earlier = prepare(home / "distributed-systems")
    assert (home / "work" / StudentCourse(home / "work").update()).samefile(earlier)


def test_a_root_that_students_may_share_needs_a_named_folder(home, tmp_path, monkeypatch):
    course = StudentCourse(tmp_path / "shared")
    with pytest.raises(CourseError, match="set LABKIT_ROOT"):
        course.update()
    assert not course.root.exists()
    monkeypatch.setenv("LABKIT_ROOT", str(course.root / "mine"))
    assert course.update() == Path("mine/labs/HOME.md")


@pytest.mark.parametrize("named", ["~/course", "course"])
def test_a_named_folder_must_be_an_absolute_path(home, monkeypatch, named):
    monkeypatch.chdir(home)
    monkeypatch.setenv("LABKIT_ROOT", named)
    with pytest.raises(CourseError, match="absolute path"):
        StudentCourse(home).update()
    assert list(home.iterdir()) == [home / "work"]


def test_a_missing_home_does_not_make_a_shared_root_personal(home, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/")
    with pytest.raises(CourseError, match="set LABKIT_ROOT"):
        StudentCourse(tmp_path / "shared").update()


def test_a_message_from_the_servers_start_survives_the_next_update(home, handout):
    course = StudentCourse(home)
    course.update()
    handout.rename(home / "moved")
    course.update()
    (home / "moved").rename(handout)
    assert "has no labs" in (home / course.update()).read_text()
