"""Every core lab has a reading guide for students, and marking notes that only instructors get."""

import re
from pathlib import Path

import pytest
from hatchling.builders.sdist import SdistBuilder
from hatchling.builders.wheel import WheelBuilder

from grading.teaching.handouts.handout import hand_out
from labkit.course.files.notebook_file import read_notebook

ROOT = Path(__file__).resolve().parents[2]
CORE_LABS = [f"{number:02}" for number in range(1, 14)]
NOTES = "reading_notes.md"
TEXT_FILES = (".ipynb", ".json", ".md", ".py")
GUIDE = re.compile(r"(?ms)^### Reading\n.*^#### Reading guide\n(.*)")
MARKED_QUESTION = re.compile(
    r"## Question \d\n\n> (.+)\n\n"
    r"\*\*Model answer\.\*\* (.+)\n\n"
    r"\*\*Credit\.\*\*\n\n- .+\n- .+\n\n"
    r"\*\*Common mistakes\.\*\* .+\n"
)


def marked_questions(lab):
    """The (question, model answer) pairs in a lab's marking notes."""
    (notes,) = ROOT.glob(f"grading/labs/{lab}_*/{NOTES}")
    return MARKED_QUESTION.findall(notes.read_text(encoding="utf-8"))


def leaks(paths):
    """The files that are marking notes, or that contain the start of a model answer."""
    answers = [answer for lab in CORE_LABS for _, answer in marked_questions(lab)]
    starts = [letters(answer.encode())[:60] for answer in answers]
    texts = {path: letters(path.read_bytes()) for path in paths if path.suffix in TEXT_FILES}
    copies = [path for path, text in texts.items() if any(start in text for start in starts)]
    return sorted({*copies, *(path for path in paths if path.name == NOTES)})


def letters(text):
    """Remove the characters that differ between Markdown, a comment and a notebook's JSON."""
    return text.replace(b"\\n", b"").translate(None, b' \r\n#\\",')


@pytest.mark.parametrize("lab", CORE_LABS)
def test_a_core_lab_has_one_guide_and_notes_for_the_same_three_questions(lab):
    cells = [cell for path in ROOT.glob(f"labs/{lab}_*/*.ipynb") for cell in read_notebook(path)]
    (guide,) = [found[1] for cell in cells if (found := GUIDE.search(cell.source))]
    assert re.search(r"Read .+ \(about \d+ minutes\)", guide)
    assert "Skip " in guide
    assert "<details>" not in guide
    questions = re.findall(r"(?m)^\d\. (.+)", guide)
    assert len(questions) == 3
    assert [question for question, _ in marked_questions(lab)] == questions


def test_a_renamed_copy_of_the_notes_counts_as_a_leak(tmp_path):
    copy = tmp_path / "source.py"
    copy.write_text("# " + marked_questions("09")[0][1].replace(". ", ".\n# "), encoding="utf-8")
    assert leaks([copy, ROOT / "README.md"]) == [copy]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("builder", "project"),
    [(WheelBuilder, "."), (SdistBuilder, "."), (WheelBuilder, "grading")],
    ids=["student wheel", "student sdist", "solutions wheel"],
)
def test_no_package_for_students_has_the_notes(builder, project):
    paths = [Path(file.path) for file in builder(str(ROOT / project)).recurse_included_files()]
    assert any("09_raft" in path.parts for path in paths)
    assert leaks(paths) == []


def test_the_graders_package_has_the_notes():
    files = WheelBuilder(str(ROOT / "grading" / "package")).recurse_included_files()
    paths = [Path(file.path) for file in files]
    assert sorted(path.parent.name[:2] for path in paths if path.name == NOTES) == CORE_LABS


@pytest.mark.slow
def test_a_handout_with_all_solutions_has_the_guides_but_not_the_notes(tmp_path):
    list(hand_out(ROOT, tmp_path, CORE_LABS, CORE_LABS))
    paths = [path for path in tmp_path.rglob("*") if path.is_file()]
    notebooks = tmp_path.glob("labs/*/*.ipynb")
    assert sum(b"#### Reading guide" in path.read_bytes() for path in notebooks) == len(CORE_LABS)
    assert leaks(paths) == []
