"""Every notebook's time comes from one rule, which the syllabus states."""

import re

import pytest

from grading.content import duration
from grading.content.course import ROOT, all_labs, open_lab
from grading.content.source import read_source
from grading.content.source_cells import Part, SourceCell

HEADER = SourceCell("markdown", "", "# | Time | {estimate} |\n# " + "word " * 998, 1)
FUNCTION = '''@exercise("1.1")
def total(numbers):
    """Add."""
    # BEGIN SOLUTION
    import math
    if numbers:
        return math.fsum(
            numbers)
    return 0
    # END SOLUTION'''
CLASS = '''@exercise("1.1")
class Idle(Node):
    """Wait."""
    # BEGIN SOLUTION
    def on_start(self):
        self.count = 0
    # END SOLUTION'''
SYLLABUS = ROOT / "docs" / "syllabus.md"


@pytest.mark.parametrize(
    ("cell", "minutes"),
    [
        (SourceCell("run", "", "print(1)", 2), 1),
        (SourceCell("hints", "1.1", "# - a hint", 2), 0),
        (SourceCell("exercise", "1.1", FUNCTION, 2), 3 * 2),
        (SourceCell("exercise", "1.1", CLASS, 2), 1 * 3),
        (SourceCell("exercise", "1.1", "a = 1", 2, project="p.py", reference="a = 1\nb = 2\nc = 3"), 2 * 5),
    ],
    ids=["run", "hints", "guided", "open design", "project"],
)
def test_each_kind_of_cell_adds_its_time_to_the_reading(cell, minutes):
    stub_words = 0.2
    assert 0 <= duration.minutes(Part("", (HEADER, cell))) - (10 + minutes) < stub_words


def test_the_estimate_replaces_the_placeholder_and_an_authors_own_time_is_kept():
    assert duration.with_estimate(Part("", (HEADER,))).cells[0].released.startswith("| Time | 10 min |")
    own = Part("", (SourceCell("markdown", "", "# | Time | 3 hours |", 1),))
    assert duration.with_estimate(own) == own


@pytest.mark.parametrize("id", all_labs())
def test_no_notebook_of_the_course_states_its_own_time(id):
    for part in read_source(open_lab(id).files("source")):
        rows = re.findall(r"\| Time \|.*", part.cells[0].text)
        advice = f"the first cell of {part.cells[0].file} needs one row '| Time | about {{estimate}} |'"
        assert len(rows) == 1, advice
        assert f"about {duration.PLACEHOLDER}" in rows[0], advice


def test_the_syllabus_states_the_rates():
    section = SYLLABUS.read_text(encoding="utf-8").split("## How the hours are estimated")[1]
    stated = [int(number) for number in re.findall(r"(\d+) (?:minute|word)", section)]
    rates = duration.MINUTES_PER_STATEMENT.values()
    assert stated == [1, duration.WORDS_PER_MINUTE, duration.MINUTES_PER_CELL, *rates]


@pytest.mark.slow
def test_the_second_course_adds_up_its_notebooks():
    section = SYLLABUS.read_text(encoding="utf-8").split("## A second course")[1].split("##")[0]
    rows = re.findall(r"(?m)^\| \d.* \| (\d.*) \| (\d.*) \|$", section)
    assert len(rows) == 12
    for choices, hours in rows:
        for names, stated in zip(choices.split(" or "), hours.split(" or "), strict=True):
            notebooks = open_lab(names[:2]).cells_by_notebook.items()
            chosen = [cells for name, cells in notebooks if name.startswith(tuple(names.split(", ")))]
            minutes = sum(duration.minutes(Part("", cells)) for cells in chosen)
            assert float(stated) == pytest.approx(minutes / 60, abs=0.75), names
