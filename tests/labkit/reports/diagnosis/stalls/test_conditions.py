"""A reported condition has the outcome that it really had, in generated code of every shape."""

import linecache
import random
import sys
import textwrap

import pytest

from labkit.nodes.handles.program import LocalProgram
from labkit.reports.diagnosis.stalls.conditions import ConditionTracingProgram

TESTS = (
    "a",
    "not b",
    "a and b",
    "a or not c",
    "(a\n  and c)",
    "0 < a <= b",
    "any(x for x in (a, b))",
    "c is None",
)
BODIES = "pass", "return", "return 1", "continue", "break", "seen.append(1)", "..."
SHAPES = (
    "if {test}: {body}",
    "if {test}:\n    {body}",
    "if {test}:\n    {body}\nelse:\n    {other}",
    "match seen:\n    case list() if {test}:\n        {body}\n    case _:\n        {other}",
    "try:\n    if {test}:\n        {body}\nfinally:\n    seen.clear()",
)


def conditions_in(source, *arguments, shown_source=None):
    linecache.cache["mine.py"] = len(source), None, (shown_source or source).splitlines(True), "mine.py"
    namespace = {}
    exec(compile(source, "mine.py", "exec"), namespace)
    traced = ConditionTracingProgram(LocalProgram({}), [1])
    traced.step(namespace["handler"], *arguments)
    return traced.conditions[1]


@pytest.fixture(autouse=True)
def _forget_the_source():
    yield
    linecache.cache.pop("mine.py")


def generated(draw):
    statements = [
        draw.choice(SHAPES).format(
            test=draw.choice(TESTS), body=draw.choice(BODIES), other=draw.choice(BODIES)
        )
        for _ in range(draw.randint(1, 3))
    ]
    body = textwrap.indent("\n".join(statements), " " * 8)
    return f"def handler(a, b, c):\n    seen = []\n    for _ in range(2):\n{body}\n"


@pytest.mark.slow
def test_each_outcome_is_the_value_of_its_condition():
    draw = random.Random(1)
    outcomes = []
    for _ in range(600):
        source = generated(draw)
        values = {"a": draw.randint(0, 1), "b": draw.randint(0, 1), "c": draw.choice([None, 1])}
        for condition in conditions_in(source, *values.values()):
            assert condition.is_true == bool(eval(condition.text, dict(values))), (source, values)
            outcomes.append(condition.is_true)
    assert min(outcomes.count(True), outcomes.count(False)) > 300


@pytest.mark.parametrize(
    ("test", "is_quoted"),
    [
        ("isinstance(m, int)", False),
        ("not isinstance(m, str) or type(m) in (int, str)", False),
        ("m.__class__ is int", False),
        ("isinstance(m, int) and m > 0", True),
        ("isinstance(self.real, int)", True),
    ],
)
def test_a_condition_that_only_tests_the_class_of_a_message_is_left_out(test, is_quoted):
    conditions = conditions_in(f"def handler(self, m):\n    if {test}:\n        return 1\n", 1, 1)
    assert [condition.text for condition in conditions] == [test] * is_quoted


NESTED = """
def is_free(key):
    if key == "x":
        return False

def handler(key):
    if not is_free(key): return
"""


def test_a_condition_ends_after_those_of_the_helpers_that_it_calls():
    tracer = sys.gettrace()
    found = [condition[:4] for condition in conditions_in(NESTED, "x")]
    assert found == [("mine.py", 3, "key == 'x'", True), ("mine.py", 7, "not is_free(key)", True)]
    assert sys.gettrace() is tracer


def test_no_condition_is_quoted_from_a_file_whose_lines_have_moved():
    assert conditions_in(NESTED, "x", shown_source="\n" + NESTED) == []
