"""An instructor withholds hints from a handout, and releases them later."""

import json
import shutil
import sys
import zipfile
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.classroom.configuration.hint_policy import HintPolicy
from grading.classroom.configuration.settings import read_hint_policy
from grading.content.course import ROOT, all_labs
from grading.hub.wheel import write_wheel
from grading.teaching.handouts.withheld_hints import files_with
from labkit import hint
from labkit.course.files.lab import load_lab
from labkit.course.study.help import advice_when_stuck
from labkit.course.update.course_files import learners_files
from labkit.support.errors import CourseError
from tests.testkit.instructor import LAB, instructor, write_files  # noqa: F401
from tests.testkit.updates import lay

pytestmark = pytest.mark.slow

HINTS = ["Look at the total.", "It must grow by `amount`.", 'Write `self.total += amount` if 0 < "amount".']
HINTS_PATH = f"labs/{LAB}/hints.json"


@pytest.fixture
def hand_out(instructor, monkeypatch):
    """``hand_out(toml)`` writes the handout with this ``course.toml``, and updates a student's folder."""
    write_files(instructor.lab.lab.root, {HINTS_PATH: json.dumps({"90.1": HINTS})})
    monkeypatch.setenv("LABKIT_ROOT", str(Path("mine").resolve()))
    monkeypatch.delenv("LABKIT_STRICT", raising=False)

    def run(toml, *options, status=0):
        Path("course.toml").write_text(toml)
        printed = instructor.run("handout", "handout", *options, status=status)
        if not status:
            lay(Path("handout"), Path("mine"))
        return printed

    return run


def course(level):
    return f'[handout]\nwithhold_hints = "{level}"\n'


def one_lab(level, id="90"):
    return f'[labs.{id}]\nwithhold_hints = "{level}"\n'


def delivered():
    """The numbers of the hints that are in any file of the handout or of the student's folder."""
    paths = [*Path("handout").rglob("*"), *Path("mine").rglob("*")]
    everything = b"".join(path.read_bytes() for path in paths if path.is_file())
    return [number for number, text in enumerate(HINTS, 1) if text[:16].encode() in everything]


@pytest.mark.parametrize(
    ("toml", "numbers"),
    [
        ("", [1, 2, 3]),
        (course("none"), [1, 2, 3]),
        (course("last"), [1, 2]),
        (course("all"), []),
        (one_lab("last"), [1, 2]),
        (course("last") + one_lab("all"), []),
        (course("all") + one_lab("none"), [1, 2, 3]),
    ],
)
def test_only_the_permitted_hints_are_delivered(hand_out, toml, numbers):
    assert ("Withheld" in hand_out(toml)) == (len(numbers) < 3)
    assert delivered() == numbers


def test_without_the_setting_the_hints_file_is_copied_unchanged(hand_out, instructor):
    assert "hint" not in hand_out("[labs.90]\nscale = 2")
    assert Path("handout", HINTS_PATH).read_bytes() == (instructor.lab.lab.root / HINTS_PATH).read_bytes()
    assert advice_when_stuck(load_lab(90), "90.1") == 'Stuck? Try hint("90.1").'


def test_every_way_of_requesting_a_withheld_hint_shows_a_notice(hand_out, monkeypatch):
    hand_out(course("last"))
    notice = "Your instructor has withheld the last hint for 90.1."
    texts = [hint("90.1"), hint("90.1")._repr_html_(), hint("90.1", 2), hint("90.1", 3)]
    assert all(notice in str(text) for text in [*texts, advice_when_stuck(load_lab(90), "90.1")])
    assert hint("90.1")._repr_html_().count("<details>") == 2
    assert str(hint("90.1", 1)).endswith('run hint("90.1", 2).')

    hand_out(course("all"))
    texts = [hint("90.1"), hint("90.1", 1), advice_when_stuck(load_lab(90), "90.1")]
    assert set(map(str, texts)) == {"Your instructor has withheld the hints for 90.1."}
    assert advice_when_stuck(load_lab(90), "90.A") == ""
    monkeypatch.setenv("LABKIT_STRICT", "1")
    assert "withheld" in str(hint("90.1"))


def test_releasing_hints_changes_no_other_file_of_the_student(hand_out):
    hand_out(course("all"))
    notebook = Path("mine/labs", LAB, f"{LAB}.ipynb")
    notebook.write_text(notebook.read_text().replace("raise NotImplementedError", "my_work = 1  #", 1))
    before = {path: path.read_bytes() for path in Path("mine/labs").rglob("*") if path.is_file()}
    assert b"my_work" in before[notebook]
    for level, numbers in (("last", [1, 2]), ("none", [1, 2, 3])):
        assert "Released hints of labs 90" in hand_out(course(level))
        assert delivered() == numbers
    after = {path: path.read_bytes() for path in Path("mine/labs").rglob("*") if path.is_file()}
    assert [path for path in after if after[path] != before.get(path)] == [Path("mine", HINTS_PATH)]
    assert "self.total += amount" in str(hint("90.1", 3))


def test_withholding_after_the_lab_was_handed_out_removes_the_hints_and_warns(hand_out):
    hand_out("")
    assert "Warning: the handout already had hints" in hand_out(course("last"))
    assert delivered() == [1, 2]
    assert "Warning" not in hand_out(course("last"))


def test_a_command_without_the_setting_releases_nothing(hand_out):
    hand_out(course("last"))
    shutil.rmtree(f"handout/labs/{LAB}")  # the policy also covers labs that are handed out later
    assert "Withheld: the last hint" in hand_out("")
    shutil.rmtree("handout/.labkit")
    hand_out("")
    assert delivered() == [1, 2]
    Path("handout/.labkit/hint_policy.json").write_text("[")
    assert "hint_policy.json is damaged" in hand_out("", status=2)
    hand_out(course("none"))
    assert delivered() == [1, 2, 3]


@pytest.mark.parametrize(
    ("toml", "message"),
    [
        (course("lats"), "withhold_hints in [handout] is 'lats'"),
        (course(""), "withhold_hints in [handout] is ''"),
        (one_lab("All"), "withhold_hints in [labs.90] is 'All'"),
        (one_lab("all", "91"), "[labs.91] is not a lab"),
        ("[handout]\nwithhold_hints = false", "is False"),
        ("[handout]\nwithhold_hints = ['last']", "is ['last']"),
        ("[handout]\nwithold_hints = 'all'", "did you mean 'withhold_hints'"),
        ("[labs.90]\nwithhold_hint = 'all'", "did you mean 'withhold_hints'"),
        ("[handouts]\nwithhold_hints = 'all'", "did you mean 'handout'"),
        ("[grading]\nwithhold_hints = 'all'", "unknown key 'withhold_hints'"),
    ],
)
def test_a_typo_is_an_error_and_nothing_is_handed_out(hand_out, toml, message):
    assert message in hand_out(toml, status=2)
    assert not Path("handout").exists()


@pytest.mark.parametrize("mistake", ['[labs.90]\ndue = "Friday"\n', "[grading\n"])
def test_a_mistake_in_other_settings_stops_a_handout(hand_out, mistake):
    for policy in (course("all"), ""):
        assert "course.toml" in hand_out(mistake + policy, status=2)
        assert not Path("handout").exists()


def test_a_policy_saved_as_utf_16_is_not_ignored(instructor):
    Path("course.toml").write_text(course("all"), encoding="utf-16")
    assert read_hint_policy(instructor.lab.lab.root).course == "all"
    Path("course.toml").write_text(f"# Zoë\n{course('all')}", encoding="cp1252")
    assert "course.toml is not UTF-8" in instructor.run("handout", "handout", status=2)


@pytest.mark.parametrize("route", ["edited file", "saved output", "copy in the course"])
def test_a_file_that_still_has_a_withheld_hint_is_an_error(hand_out, instructor, route):
    hand_out("")
    if route == "edited file":
        name = "hints.json.old"
        write_files("handout", {HINTS_PATH: json.dumps({"90.1": ["Mine.", *HINTS[1:]]})})
    elif route == "saved output":
        name = f"{LAB}.ipynb"
        notebook = json.loads(Path("handout/labs", LAB, name).read_text())
        output = {"output_type": "display_data", "data": {"text/html": hint("90.1")._repr_html_()}}
        next(cell for cell in notebook["cells"] if "outputs" in cell)["outputs"] = [output]
        write_files(f"handout/labs/{LAB}", {name: json.dumps(notebook)})
    else:
        name = "hints.json.bak"
        write_files(instructor.lab.lab.folder, {name: json.dumps({"90.1": HINTS})})
    options = ["--replace"] if route == "edited file" else []
    printed = hand_out(course("last"), *options, status=2)
    assert f"contain withheld hints: {Path('handout/labs', LAB, name)}." in printed


def test_a_lab_that_nbgrader_delivered_follows_the_policy(hand_out, instructor, monkeypatch):
    hand_out(course("all"))
    monkeypatch.setenv("LABKIT_ROOT", str(instructor.lab.lab.root))  # the installed course has every hint
    assert HINTS[0] in str(hint("90.1", 1))
    monkeypatch.chdir(shutil.copytree(f"handout/labs/{LAB}", "assignment"))
    assert str(hint("90.1", 1)) == "Your instructor has withheld the hints for 90.1."


@pytest.mark.skipif(sys.platform != "linux", reason="the hub runs only on Linux")
def test_the_hub_does_not_start_if_students_can_read_withheld_hints(monkeypatch, capsys):
    from grading.hub import install

    monkeypatch.setattr(install, "students_can", lambda test, path: path == ROOT)
    for policy in (HintPolicy("last"), HintPolicy("none", {"25": "all"})):
        with pytest.raises(CourseError, match="chmod 700"):
            install.check_private_course(policy)
    install.check_private_course(HintPolicy())
    assert "Warning: Students could read" in capsys.readouterr().err
    monkeypatch.setattr(install, "students_can", lambda test, path: False)
    install.check_private_course(HintPolicy("all"))


def test_hints_are_only_in_the_hints_files_and_not_in_the_hubs_package(tmp_path):
    with zipfile.ZipFile(write_wheel(tmp_path)) as wheel:
        wheel.extractall(tmp_path / "package")
    hints = [text for id in all_labs(ROOT) for texts in load_lab(id, ROOT).hints().values() for text in texts]
    labs = [path for name, path in learners_files(ROOT).items() if name.startswith("labs/")]
    paths = [*(path for path in labs if path.parent.name != "recorded"), *(tmp_path / "package").rglob("*")]
    assert files_with(hints, paths) == [
        path for path in labs if path.name == "hints.json" and path.stat().st_size > 3
    ]


def test_the_hints_of_a_project_can_be_withheld(tmp_path, monkeypatch):
    (tmp_path / "term.toml").write_text(course("last") + one_lab("all", "25"))
    folder = tmp_path / "handout"
    assert main(["handout", str(folder), "--labs", "24-25", "--settings", str(tmp_path / "term.toml")]) == 0
    monkeypatch.setenv("LABKIT_ROOT", str(folder))
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    assert str(hint("25.2")) == "Your instructor has withheld the hints for 25.2."
    assert str(hint("24.1", 3)).endswith("Your instructor has withheld the last hint for 24.1.")
