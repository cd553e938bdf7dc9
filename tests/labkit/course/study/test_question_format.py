"""Typed answers are compared without guessing, and practice files round-trip or fail clearly."""

import random

import pytest

from labkit.course.study.question_format import (
    Figure,
    Part,
    Question,
    Table,
    UnreadableAnswer,
    is_correct,
    practice_text,
    read_practice,
)

SERVERS = Part("Who?", "subset", ("S1", "S3"), "why", ("S1", "S2", "S3"))
ROWS = Part("Which?", "subset", ("1", "3"), "why", ("1", "2", "3"))
NOBODY = Part("Who?", "subset", (), "why", ("S1", "S2"))
ANOMALY = Part("Which?", "choice", "G-single", "why", ("G0", "G-single", "no anomaly"))
SERIAL = Part("Which?", "choice", "no anomaly", "why", ("G0", "no anomaly"))
EDGES = Part("Which?", "subset", ("T1 to T2",), "why", ("T1 to T2", "T2 to T1"))
NUMBER = Part("How many?", "integer", -3, "why")
VECTOR = Part("When?", "vector", (2, 0, 1), "why")
QUESTION = Question(
    "kind",
    "09",
    "Title",
    5,
    ("a <b> →", Table(("<h>",), (("<c>",),)), Figure("<svg/>", '"<d>')),
    (SERVERS, NOBODY, ANOMALY, NUMBER, VECTOR),
    instance="0123",
)


@pytest.mark.parametrize(
    ("part", "right", "wrong", "unreadable"),
    [
        (SERVERS, ["s3 s1", "{S1, S3}", "S1 and S3.", "['S1', 'S3']"], ["S1", "none"], ["", "S1-S3", "S13"]),
        (ROWS, ["1,3", "3 1"], ["1 2 3"], ["13", "1-3", "1..3", "1.3", "not 2", "1 or 3", "and"]),
        (NOBODY, ["None", "{}", "[ ]"], ["S1"], [" ", "none, S1"]),
        (ANOMALY, [" g-SINGLE "], ["G0", "No  anomaly", "none"], ["G0, G-single", "G"]),
        (SERIAL, ["None", "no anomaly"], ["G0"], ["no", "none, G0"]),
        (EDGES, ["T1->T2", "t1 → t2", "T1 to T2"], ["T2 -> T1"], ["T1 <- T2", "T1 -> T2 -> T1", "T1, T2"]),
        (NUMBER, ["-3", "−3", "–3", "-3."], ["3"], ["-3.5", "<-3", "-3 4", "three", "9" * 5000]),
        (VECTOR, ["2 0 1", "(2,0,1)", "<2, 0, 1>"], ["1 0 2"], ["201", "2, 0", "2 0 1 0"]),
        (VECTOR, ["2, 0 and 1", "⟨2, 0, 1⟩", "{2, 0, 1}"], ["1, 0 and 2"], ["2.0.1", "2-0-1", "2, 0 or 1"]),
    ],
)
def test_typed_answers(part, right, wrong, unreadable):
    assert [text for text in right + wrong if is_correct(part, text)] == right
    for text in unreadable:
        with pytest.raises(UnreadableAnswer):
            is_correct(part, text)


def test_a_subset_answer_is_compared_regardless_of_order_case_and_separator():
    rng = random.Random(0)
    for _ in range(300):
        chosen = rng.sample(SERVERS.options, rng.randint(1, 3))
        typed = rng.choice([",", " ", "; ", " and "]).join(
            rng.choice([name, name.lower()]) for name in chosen
        )
        assert is_correct(SERVERS, typed) == (sorted(chosen) == ["S1", "S3"])


def test_text_is_escaped_in_html():
    assert not any(tag in QUESTION.body_html() for tag in ("<b>", "<h>", "<c>", "<d>"))


def test_a_practice_file_round_trips(tmp_path):
    path = tmp_path / "practice.json"
    path.write_text(practice_text("09", [QUESTION]))
    assert read_practice(path) == [QUESTION]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("", "damaged"),
        ("[]", "damaged"),
        ('{"format": 1, "lab": "09", "questions": "AAAA"}', "damaged"),
        ('{"format": 2}', "format 2"),
    ],
)
def test_an_unreadable_practice_file_is_named(tmp_path, content, message):
    path = tmp_path / "practice.json"
    path.write_text(content)
    with pytest.raises(ValueError, match=f"practice.json.*{message}"):
        read_practice(path)
