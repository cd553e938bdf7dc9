"""Students receive the practice models, and nothing that gives away an exam question or an exercise."""

import re
from dataclasses import asdict

import pytest

from grading.content.course import all_labs, open_lab
from grading.questions.practice_files import practice_puzzles
from grading.schedules import bank
from labkit.course.files.lab import load_lab
from labkit.course.study.practice_puzzles import PUZZLE_FILE, read_puzzles
from labkit.course.study.question_format import PRACTICE_FILE, read_practice
from labkit.course.update.course_files import learners_files

ROOT = bank.FOLDER.parents[1]
LABS = sorted({bank.load(name).labs[0] for name in bank.protocol_names("practice")})
EXAM_CHANGES = [change for name in bank.protocol_names("exam") for change in bank.load(name).changes.values()]


def shipped():
    return [puzzle for lab in LABS for puzzle in read_puzzles(load_lab(lab, ROOT))]


@pytest.mark.parametrize("lab", [pytest.param(lab, marks=[pytest.mark.slow] * (lab == "08")) for lab in LABS])
def test_the_shipped_file_is_current(lab):
    message = "run python -m grading.questions.practice_files"
    assert read_puzzles(load_lab(lab, ROOT)) == practice_puzzles(lab), message


def test_only_the_documented_labs_have_a_file():
    found = sorted(path.parent.name[:2] for path in ROOT.glob(f"labs/*/{PUZZLE_FILE}"))
    assert found == LABS == ["01", "04", "05", "08", "09", "12", "27"]


@pytest.mark.slow
def test_no_exam_model_or_key_is_in_the_students_files():
    files = [*learners_files(ROOT).values(), *(ROOT / "labkit").rglob("*.py")]
    unpacked = [str(read_practice(path)) for path in files if path.name == PRACTICE_FILE]
    unpacked += [str(asdict(puzzle)) for puzzle in shipped()]
    everything = "\n".join([*unpacked, *(path.read_text("utf-8", errors="replace") for path in files)])
    secrets = {change.idea for change in EXAM_CHANGES} | {change.model.summary for change in EXAM_CHANGES}
    assert shipped()[0].model.summary in everything
    assert [secret for secret in secrets if secret in everything] == []


def message_handlers(model):
    handlers = re.split(r"\n(?=\S)", f"{model.original}{model.code}".strip())
    return {handler.partition(" on ")[2] for handler in handlers if re.match(r"\w+ on [A-Z].* if ", handler)}


def test_no_shipped_model_shares_a_guarded_message_handler_with_an_exam_model():
    """The exam models are the ones that follow the labs' exercises."""
    private = set().union(*(message_handlers(change.model) for change in EXAM_CHANGES))
    assert len(private) > 40
    assert [handler for p in shipped() for handler in sorted(message_handlers(p.model) & private)] == []


def logic(code):
    """Return the conditions and the computed assignments in `code`, without spaces or ``self.``."""
    code = re.sub(r"#.*|\b(self|request|reply|message)\.", "", code)
    found = re.findall(r"\bif (.+?):", code) + re.findall(r"(?m)^\s*(\w[\w, ]* = .*\(.+\).*)", code)
    return {piece.replace(" ", "") for piece in found if re.search(r"[<>=]|\bin\b", piece)}


@pytest.mark.slow
def test_no_shipped_model_contains_a_condition_or_a_computation_of_a_reference_solution():
    solutions = [cell.solved for id in all_labs() for cell in open_lab(id).exercises.values()]
    solutions += [path.read_text("utf-8") for path in ROOT.glob("grading/labs/*/programs/reference.py")]
    private = set().union(*map(logic, solutions))
    assert logic("acceptor on Prepare(ballot) if ballot < promised:") <= private
    assert [
        line for p in shipped() for line in sorted(logic(p.model.original + p.model.code) & private)
    ] == []
