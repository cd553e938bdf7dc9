"""Predictions keep their saved guesses when reworded, and get their answer from the run."""

import ast
import json
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from grading.content.lint import SourceError, read_checked
from labkit import predict, reveal
from labkit.course.files.cell_kinds import kind_of
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.notebook_file import read_notebook
from labkit.course.study.guesses import REWORDED_FILE, read_guess, reworded
from labkit.course.tour.recording import revealed
from labkit.support.errors import CourseError
from tests.testkit.released_data import RELEASED
from tests.testkit.tiny import copy_course

ROOT = Path(__file__).resolve().parents[4]
OPTIONS = {"fresh": "the latest value", "stale": "a stale value"}


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    (tmp_path / "labs" / "01_lab").mkdir(parents=True)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setattr("labkit.course.study.predictions._asked", {})
    return load_lab("01")


def test_a_guess_survives_rewording_and_reordering(lab: Lab) -> None:
    predict("1.1", "Which value?", OPTIONS, key="read").keep("a stale value")
    again = predict("1.2", "What is read?", {"stale": "old data", "fresh": "new data"}, key="read")
    assert repr(again) == "What is read?\noptions:\n- old data\n- new data\nyour guess: old data"
    assert read_guess(load_lab("01"), "read") == "stale"
    assert "no guess yet" in repr(predict("1.2", "What is read?", ["this", "that"], key="read"))


def test_a_guess_saved_under_the_old_wording_is_migrated(lab: Lab) -> None:
    predict("1.1", "What does the till get?", ["a new price", "an old price"]).keep("an old price")
    entry = {"key": "read", "options": {"a new price": "fresh", "an old price": "stale"}}
    (lab.folder / REWORDED_FILE).write_text(
        json.dumps({"1.1 Gone": None, "1.1 What does the till get?": entry})
    )
    asked = predict("1.1", "Which value?", OPTIONS, key="read")
    assert repr(asked).endswith("your guess: a stale value")
    asked.keep("the latest value")
    assert read_guess(load_lab("01"), "read") == "fresh"
    assert predict("1.1", "What does the till get?").before == "an old price"


def test_the_outcome_is_shown_next_to_the_latest_guess(lab: Lab) -> None:
    asked = predict("1.1", "Which value?", OPTIONS, key="read")
    assert repr(reveal("read", "stale", "5 of 8 reads were stale.")).splitlines() == [
        "Which value?",
        "Your guess: none yet",
        "Outcome:    a stale value",
        "5 of 8 reads were stale.",
    ]
    asked.keep("a stale value")
    assert "Your guess: a stale value (correct)" in repr(reveal("read", "stale"))
    assert "Your guess: a stale value (the run disagrees)" in repr(reveal("read", "fresh"))


def test_an_outcome_is_escaped_in_html(lab: Lab) -> None:
    predict("1.1", "Is a < b?", key="less")
    page = reveal("less", "<script>", "It costs $1 or $2.")._repr_html_()
    assert "Is a &lt; b?" in page
    assert "<script>" not in page


def test_a_typed_guess_is_shown_without_a_verdict(lab: Lab) -> None:
    predict("1.1", "How many?", answer=0, key="count")
    assert repr(reveal("count", 3)) == "How many?\nYour guess: 0\nOutcome:    3"


def test_wrong_keys_and_options_are_errors(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ValueError, match="is not a name"):
        predict("1.1", "Which value?", key="1.1 Which value?")
    with pytest.raises(ValueError, match="'old' is not an option; use one of 'fresh', 'stale'"):
        predict("1.1", "Which value?", OPTIONS, "old", key="read")
    with pytest.raises(ValueError, match="'timeout' is not an option"):
        reveal("read", "timeout")
    assert "Run the cell with the question" in repr(reveal("write", "fresh"))
    monkeypatch.setenv("LABKIT_STRICT", "1")
    with pytest.raises(CourseError, match="no question above has key='write'; known keys: read"):
        reveal("write", "fresh")


def test_two_questions_with_one_key_are_a_lint_error(tmp_path: Path) -> None:
    source = copy_course(tmp_path).own / "source.py"
    source.write_text(source.read_text() + '\n# %% predict\npredict("90.1", "Which?", key="sum")\n' * 2)
    with pytest.raises(SourceError, match="a second question has key='sum'"):
        read_checked([source])


LIST_QUESTIONS = """
import json, sys, labkit
found = {}
def predict(exercise, question, options=(), key=""):
    found[key or f"{exercise} {question}"] = list(options)
labkit.predict = predict
for imports, cells in json.load(sys.stdin):
    names = {"predict": predict, "display": id}
    try:
        exec(cells, names)
    except NameError:
        exec(imports + "\\n" + cells, names)
print(json.dumps(found))
"""


@cache
def questions(folder: Path) -> dict[str, list[Any]]:
    """Each question's key and options, from executing a lab's predict cells in a process of its own."""
    code = []
    for cells in map(read_notebook, sorted(folder.glob("*.ipynb"))):
        statements = [s for cell in cells if cell.cell_type == "code" for s in ast.parse(cell.source).body]
        imports = [ast.unparse(s) for s in statements if isinstance(s, ast.Import | ast.ImportFrom)]
        asking = [cell.source for cell in cells if kind_of(cell.id) == "predict"]
        code.append(("\n".join(imports), "\n".join(asking)))
    command = [sys.executable, "-B", "-c", LIST_QUESTIONS]
    done = subprocess.run(command, cwd=folder, input=json.dumps(code), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return dict(json.loads(done.stdout.splitlines()[-1]))


@pytest.mark.slow
@pytest.mark.parametrize(("release", "least"), [("8140140", 57), ("622ba01", 179)])
def test_every_released_question_is_unchanged_or_migrated(release: str, least: int) -> None:
    released = json.loads((RELEASED / "questions.json").read_bytes())[release]
    missing, count = {}, 0
    for lab_id, asked in released.items():
        lab = load_lab(lab_id, ROOT)
        current, entries = questions(lab.folder), reworded(lab)
        for old, options in asked.items():
            count += 1
            entry = entries.get(old, {"key": old})
            if entry is not None:
                migrated = [entry.get("options", {}).get(option, option) for option in options]
                if entry["key"] not in current or not set(migrated) <= set(current[entry["key"]]):
                    missing[old] = {"key": "", "options": dict.fromkeys(options, "")}
    assert count >= least
    assert not missing, f"add or correct these in {REWORDED_FILE}:\n{json.dumps(missing, indent=1)}"


def test_a_tour_leaves_out_a_question_whose_cell_has_not_run():
    assert revealed([("never_asked", "fast")]) == []
