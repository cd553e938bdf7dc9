"""The excerpt of a long failing run includes the step that shows the cause."""

import re

import pytest

from grading.authoring.answers import read_answers
from grading.content.course import open_lab
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check

CASES = [
    ("a lease holder may return a write in progress", "contended_key", r"sends c3@n3 Reply\(\d+, None\)"),
    ("sends a transfer before saving it", "crashes_in_handlers", r"NeedSeats\([\d, ]+\), crashes after"),
    ("acknowledges a peer before saving", "crashes_while_receiving", r"→ br2 Value\('\w+'\), crashes after"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("misconception", "name", "step"), CASES)
def test_the_excerpt_has_the_decisive_step(misconception, name, step):
    lab = open_lab("23")
    answers = (answer for path in lab.files("wrong") for answer in read_answers(lab, path))
    loaded = next(answer for answer in answers if answer.name == misconception).bundle(lab).load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == name)
    example = run_check(check, LocalProgram(loaded.namespace)).counterexample
    assert re.search(step, " ".join(example.steps_text().split()))
