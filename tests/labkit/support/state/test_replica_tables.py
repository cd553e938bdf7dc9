"""A comparison of replicas has a brief text form, which leaves more of a report's lines for the steps."""

import pytest

from labkit.support.state.cell_notation import Cell
from labkit.support.state.node_table import Table
from labkit.support.state.tables import Comparison


def comparison(differing, *, is_committed=False):
    rows = [("n1", [Cell(text, is_committed=is_committed) for text in "1234"]), ("n2", [Cell()] * 4)]
    return Comparison("Replicas", [Table("store", ["key", *"wxyz"], rows, differing)])


def test_the_brief_form_has_one_line_for_each_difference():
    assert comparison([1, 3]).text(brief=True).splitlines() == [
        "Replicas",
        "  store, key x: n1: 2; n2: -",
        "  store, key z: n1: 4; n2: -",
    ]


@pytest.mark.parametrize(
    "kept", [comparison([]), comparison([0, 1, 2, 3]), comparison([0], is_committed=True)]
)
def test_a_log_or_a_table_with_many_or_no_differences_stays_whole(kept):
    assert kept.text(brief=True) == kept.text()


def test_the_brief_form_leaves_out_a_table_of_one_node_unless_it_has_a_conflict():
    def one_node(cell):
        return Comparison("Replicas", [Table("", ["node", "view"], [("vs", [cell])])])

    assert one_node(Cell("3")).text(brief=True) == ""
    assert "!3" in one_node(Cell("3", is_conflict=True)).text(brief=True)
