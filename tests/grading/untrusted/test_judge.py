"""The judge's validation of replies and answers files."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from grading.__main__ import main
from grading.authoring.answers import AnswersError, read_answers
from grading.content.course import CourseLab
from grading.untrusted import wire
from grading.untrusted.codec import Codec
from grading.untrusted.json_lines import from_line
from grading.untrusted.reply_validation import Expected, read_effects
from grading.untrusted.stand_ins import read_classes
from labkit.nodes.message import message
from tests.testkit.tiny import copy_course


@message
class Ping:
    count: int


EXPECTED = Expected(frozenset({"n1", "n2"}), {3}, Codec({"Ping": Ping}).checked)

VALID_EFFECTS = {
    "send": (["send", "n2", Ping(1)], ("send", "n2", Ping(1))),
    "save": (["save", [["term", 1], ["log", (1, "x")]]], ("save", {"term": 1, "log": (1, "x")})),
    "save under a long name": (["save", [["x" * 200, 1]]], ("save", {"x" * 200: 1})),  # as in a local check
    "set_timer": (["set_timer", "t", 0, 5], ("set_timer", "t", 0, 5)),
    "ok": (["ok", 3, None], ("ok", 3, None)),
    "fact": (["fact", ("leader of term", 1), "n1"], ("fact", ("leader of term", 1), "n1")),
    "print": (["print", "bell \x07, escape \x1b[2J"], ("print", "bell \\x07, escape \\x1b[2J")),
}

INVALID_EFFECTS = [
    None, "send", {}, [], [["send"]], ["send", "n2"], ["vote", 1], ["sync", 1], [1, 2, 3],
    ["send", "n9", Ping(1)], ["send", "n2", 5], ["send", 2, Ping(1)],
    ["send", "n2", {"message": ["Ping", 1]}], ["send", "n2", ("Ping", 1)], ["send", "n2", b"pickle"],
    ["set_timer", "t", -1, 5], ["set_timer", "t", 5, 4], ["set_timer", "t", True, 5],
    ["set_timer", "t", 0, 1 << 60], ["set_timer", "t", 0.5, 1], ["set_timer", {"a": 1}, 0, 1],
    ["ok", 4, None], ["ok", True, None], ["ok", "3", None], ["fail", 3.0], ["info", None],
    ["save", {"term": 1}], ["save", [["term"]]], ["save", [[1, 2]]],
    ["fact", 1], ["fact", float("nan"), 1], ["fact", [1], 1], ["print", 5], ["error", None],
    ["fact", 1, ({},)], ["ok", 3, {}], ["save", [["term", {}]]], ["cancel_timer", {}],
]  # fmt: skip


@pytest.mark.parametrize("name", VALID_EFFECTS)
def test_a_well_formed_effect_is_accepted(name: str) -> None:
    raw, effect = VALID_EFFECTS[name]
    assert read_effects([raw], EXPECTED) == [effect]


@pytest.mark.parametrize("raw", INVALID_EFFECTS, ids=repr)
def test_a_malformed_effect_is_rejected_with_a_one_line_message(raw: Any) -> None:
    with pytest.raises(ValueError, match=r"^(answered|gave) ") as refused:
        read_effects([raw], EXPECTED)
    assert "\n" not in str(refused.value)


@pytest.mark.parametrize(
    "line",
    [b"", b"5", b"[]", b"{", b"\xff", b'{"a":NaN}', b'{"a":Infinity}', b'{"a":"\\ud800"}',
     b'{"a":' + b"[" * 200_000, b'{"a":' + b"9" * 10_000 + b"}"],
    ids=lambda line: repr(line[:20]),
)  # fmt: skip
def test_a_line_that_is_not_a_json_object_is_rejected(line: bytes) -> None:
    with pytest.raises(ValueError):  # noqa: PT011  whatever json or unicode says
        from_line(line)


@pytest.mark.parametrize(
    "raw",
    [None, [], {"A": 5}, {"A": ["message", "x"]}, {"A": ["message", ["x", "x"]]},
     {"a b": ["message", []]},
     {"A": ["message", ["def"]]}, {"A": ["message", ["__class__"]]}, {"A": ["enum", [["x", []]]]},
     {f"A{n}": ["message", []] for n in range(1000)}],
    ids=lambda raw: repr(raw)[:40],
)  # fmt: skip
def test_invalid_class_descriptions_are_rejected(raw: Any) -> None:
    with pytest.raises(ValueError, match=r"named|described|gave"):
        read_classes(raw, {})


def test_the_grader_imports_no_pickle_module() -> None:
    for path in Path(wire.__file__).parents[1].glob("[a-z]*/**/*.py"):
        imported = set(re.findall(r"^\s*(?:import|from) (\w+)", path.read_text(), re.M))
        assert not imported & {"pickle", "cloudpickle", "marshal", "shelve", "dill"}, path


# -- answers files ----------------------------------------------------------------------------


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    return copy_course(tmp_path)


def try_(lab: CourseLab, file: str, *options: str) -> int:
    path = str(lab.own / file)
    return main(["--root", str(lab.lab.root), "try", "90", "--answers", path, *options])


@pytest.mark.slow
@pytest.mark.parametrize("host", ["local", "process"])
@pytest.mark.parametrize("file", ["wrong.py", "right.py"])
def test_answers_get_their_declared_verdicts_on_every_host(lab: CourseLab, file: str, host: str) -> None:
    assert try_(lab, file, "--host", host) == 0


@pytest.mark.slow
def test_both_hosts_give_the_same_json_output(lab: CourseLab, capsys: pytest.CaptureFixture[str]) -> None:
    said = []
    for host in ("local", "process"):
        assert try_(lab, "wrong.py", "--host", host, "--json") == 0
        said.append(json.loads(capsys.readouterr().out))
    assert said[0] == said[1]
    assert said[0][-1] == {
        "answer": "double is square", "exercise": "90.2", "check": "doubles",
        "title": "double is twice",
        "status": "failed", "what": "double(7) is 49", "expected": "double is twice", "ok": True,
    }  # fmt: skip


@pytest.mark.slow
def test_a_wrong_answer_that_passes_is_reported(lab: CourseLab, capsys: pytest.CaptureFixture[str]) -> None:
    file = lab.own / "wrong.py"
    file.write_text(file.read_text().replace("number * number", "number + number"))
    assert try_(lab, "wrong.py") == 1
    assert "! double is square: 90.2 double is twice (must reject it): passed" in capsys.readouterr().out


@pytest.mark.slow
def test_a_right_answer_that_fails_is_reported(lab: CourseLab, capsys: pytest.CaptureFixture[str]) -> None:
    file = lab.own / "right.py"
    file.write_text(file.read_text().replace("    self.storage.save(total=self.total)\n", ""))
    assert try_(lab, "right.py") == 1
    assert "! with a helper: 90.E sums survive a crash: failed" in capsys.readouterr().out


DECORATED = """
from dataclasses import dataclass

@dataclass
class Factor:
    size: int

@answer("90.2")
def double(number):
    return Factor(2).size * number
"""


def test_helpers_in_an_answers_file_keep_their_decorators(lab: CourseLab) -> None:
    (lab.own / "mine.py").write_text(DECORATED)
    assert try_(lab, "mine.py", "--host", "local") == 0


MINE = "\ndef double(number): ..."
WRONG_ANSWERS = {
    f'@answer("90.7"){MINE}': ":1: lab 90 has no exercise '90.7'; it has 90.1, 90.2",
    '@answer("90.2")\ndef two(x): ...': ":2: exercise 90.2 asks for double, but the answer is called two",
    '@answer("90.2")\ndef double(a): ...': ":2: double takes (number), but the answer takes (a)",
    '@answer("90.2"\n': ":1: '(' was never closed",
    f'@answer("90.2", points=3){MINE}': ":1: @answer has no argument 'points'",
    f'@answer("90.2", rejected_by="me"){MINE}': ":1: no check of lab 90 is called 'me'",
    f"@answer(90.2 + x){MINE}": ":1: @answer takes one exercise id, and only string literals",
    MINE: " has no function decorated with @answer(...)",
}


@pytest.mark.parametrize("text", WRONG_ANSWERS)
def test_an_invalid_answers_file_gives_a_clear_error(
    lab: CourseLab, text: str, capsys: pytest.CaptureFixture[str]
) -> None:
    (lab.own / "mine.py").write_text(text)
    assert try_(lab, "mine.py") == 2
    assert capsys.readouterr().err.startswith(f"mine.py{WRONG_ANSWERS[text]}")


def test_a_missing_answers_file_is_rejected(lab: CourseLab, tmp_path: Path) -> None:
    with pytest.raises(AnswersError, match=r"none\.py cannot be read"):
        read_answers(lab, tmp_path / "none.py")


def test_a_message_or_enum_class_may_have_a_private_name():
    classes = read_classes({"_Ack": ["message", ["term"]], "_Role": ["enum", [["LEADER", 1]]]}, {})
    assert repr(classes["_Ack"](3)) == "_Ack(term=3)"
    assert classes["_Role"].LEADER.value == 1
