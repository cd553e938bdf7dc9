"""A message shows expected above actual, and shortening it hides neither the difference nor part of a row."""

import random
import re
from html import escape

import pytest

from labkit import Node, expect, expect_equal, message, node_harness
from labkit.nodes.handles.program import LocalProgram
from labkit.support.state.mismatch import WIDTH, mismatch
from labkit.support.state.text import cut_message
from labkit.testing.display.card import as_html
from labkit.testing.display.outline import Outline
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.assertions import monitored
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.error_attribution import COPY_NOTE


@message
class Accept:
    slot: int
    value: str


class Counter(Node):
    def on_start(self):
        self.slots = []

    def on_message(self, source, accept):
        self.slots.append(accept.slot)


def verdict_of(function):
    return run_check(Check("1.1", "a rule", function), LocalProgram.of(Counter))


def buried(letter, seed):
    """Return a random value that contains `letter` once. Its shape depends only on the seed."""
    rng = random.Random(seed)
    value = rng.choice("x界\n") * rng.choice([0, 3, 60, 200]) + letter + "y" * rng.choice([0, 3, 200])
    value = rng.choice([value, Accept(1, value), {value: 1}, {value, "z"}])
    for _ in range(rng.choice([0, 1, 2, 4, 35])):
        items = ["z" * rng.randrange(30) for _ in range(rng.choice([0, 1, 12]))]
        items.insert(rng.randint(0, len(items)), value)
        value = rng.choice([items, tuple(items), dict(enumerate(items))])
    return value


@pytest.mark.parametrize("seed", range(120))
def test_the_difference_is_always_visible_and_marked(seed):
    lines = mismatch(buried("@", seed), buried("$", seed)).split("\n")
    expected, actual, carets = lines[:3]
    assert carets[expected.index("$")] == carets[actual.index("@")] == "^"
    assert max(map(len, lines[:3])) <= len("expected: ") + WIDTH


def test_a_long_list_is_narrowed_and_the_rest_is_counted():
    assert mismatch([Accept(1, "Ana")] * 3, [Accept(1, "Ben")] * 4).split("\n") == [
        "expected: Accept(slot=1, value='Ben')",
        "actual:   Accept(slot=1, value='Ana')",
        "                               ^^^^^",
        "(at [0]; the length is 3, expected 4; 3 more differences)",
    ]


def test_equal_parts_are_not_marked_whatever_their_order():
    assert mismatch({"b": 3, "a": 1.0}, {"a": 1, "b": 2}).count("^") == 1


def test_a_report_keeps_the_alignment_below_a_long_sentence():
    report = Report("1.1", (verdict_of(lambda _: expect_equal(["<a>"], ["<b>"], "word " * 2_000)),))
    lines = mismatch(["<a>"], ["<b>"])
    assert "\n".join(" " * 18 + line for line in lines.split("\n")) in str(report)
    assert f">{escape(lines)}</pre>" in as_html(Outline(report.exercise, report.verdicts))
    assert verdict_of(lambda _: expect_equal([1], [1.0], "they differ")).passed


@pytest.mark.parametrize("count", [0, 1, 17, 18, 19, 20, 21, 22, 500])
def test_a_table_loses_whole_rows_which_are_counted(count):
    rows = [f"{number:>10} {number:>20}" for number in range(count)]
    first, *shown = cut_message("\n".join(["a sentence", *rows]), 600).split("\n")
    omitted = [int(re.fullmatch(r"… (\d+) more lines", line)[1]) for line in shown if line not in rows]
    assert first == "a sentence"
    assert len(shown) - len(omitted) + sum(omitted) == count
    assert len(shown) <= 20
    assert shown[:1] + shown[-1:] == rows[:1] + rows[-1:]


def test_the_steps_end_where_a_monitored_condition_became_false_for_good():
    def check(program):
        node = node_harness(program, "Counter", peers=("n2",))
        for slot in monitored(lambda: node.attributes()["slots"][-1] < 5, (1, 9, 2, 6, 7, 8)):
            node.deliver("n2", Accept(slot, ""))
        expect(node.attributes()["slots"][-1] < 5, "the slot is too high")

    assert verdict_of(check).counterexample.events == 4


def test_an_error_that_names_the_type_of_a_copy_says_so():
    assert (
        COPY_NOTE
        in verdict_of(lambda program: node_harness(program, "Counter").attributes()["slots"] + 1).what
    )
