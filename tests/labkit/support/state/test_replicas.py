"""The replica comparison: alignment, differences, compaction, large logs and untrusted text."""

import json
import re
from dataclasses import dataclass

import pytest

from labkit import compare_replicas, message
from labkit.figures.replicas import COLOURS, html
from labkit.support.state.declaration import Show
from labkit.support.state.node_table import GAP, TEXT_COLUMNS, Table
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import compare, titled_comparison
from labkit.support.state.tables import Comparison
from labkit.support.state.values import snapshot


@message
class Entry:
    term: int
    command: str = "x"


@message
class Vote:
    slot: int
    ballot: tuple[int, str]


@message
class HookedSnapshot:
    index: int

    @property
    def log_first_index(self) -> int:
        return self.index + 1


@dataclass
class Store:
    data: dict[str, int]


def log(*terms: int) -> tuple[Entry, ...]:
    return tuple(map(Entry, terms))


def declared(state: dict, **parts) -> Replica:
    """Return a replica that declares its ``log``, if it has one."""
    show = Show()
    if "log" in state:
        show.log("log", commit_index=state.get("commit_index"))
    return Replica(state, display=show.display(), **parts)


def table(name: str, *states: dict | Replica, **options) -> Table:
    replicas = {
        f"n{n}": one if isinstance(one, Replica) else declared(one) for n, one in enumerate(states, 1)
    }
    return next(one for one in compare(replicas, **options) if one.title == name)


def grid(found: Table, part: str = "text") -> list[list]:
    return [[getattr(cell, part) for cell in cells] for _, cells in found.rows]


def test_logs_are_aligned_with_their_terms_commit_points_and_first_difference():
    found = table("log", {"log": log(1, 2, 4), "commit_index": 2}, {"log": log(1, 3), "commit_index": 1})
    assert found.headings == ["index", "1", "≠ 2", "3"]
    assert found.note == "first difference at index 2"
    assert grid(found, "tag") == [["term 1", "term 2", "term 4"], ["term 1", "term 3", ""]]
    assert grid(found, "is_committed") == [[True, True, False], [True, False, False]]


def test_a_log_that_lags_does_not_disagree():
    assert not table("log", {"log": log(1, 1, 2)}, {"log": log(1)}, {"log": ()}).differing


def test_dicts_are_aligned_by_key_also_inside_an_object():
    one, other = (snapshot({"data": d, "store": Store(d)}) for d in ({"x": 1, "y": 2}, {"y": 3}))
    for name in ("data", "store.data"):
        assert table(name, one, other).headings == ["key", "x", "≠ y"]
        assert grid(table(name, one, other)) == [["1", "2"], ["", "3"]]


def test_a_log_may_be_a_dict_with_ballots():
    show = Show()
    show.log("votes", "accepted", first_index=None, term="ballot")
    votes = {5: Vote(5, (1, "n1")), 6: Vote(6, (1, "n1"))}, {6: Vote(6, (2, "n2"))}
    found = table("accepted", *(Replica({"votes": one}, display=show.display()) for one in votes))
    assert found.headings == ["index", "5", "≠ 6"]
    assert grid(found, "tag")[1] == ["", "ballot 2.n2"]


@pytest.mark.parametrize("hook", [lambda n: {"log_first_index": n + 1}, lambda n: {"s": HookedSnapshot(n)}])
def test_log_first_index_aligns_compacted_logs_without_a_declaration(hook):
    found = table("log", Replica({"log": log(1, 1, 2, 2), **hook(0)}), Replica({"log": log(2, 3), **hook(2)}))
    assert found.headings == ["index", "1", "2", "3", "≠ 4"]


def test_a_log_that_is_shorter_than_its_commit_index_keeps_its_indexes():
    found = table("log", {"log": log(1, 1, 2), "commit_index": 2}, {"log": log(2), "commit_index": 3})
    assert found.headings == ["index", "≠ 1", "2", "3"]
    assert grid(found, "is_committed") == [[True, True, False], [True, False, False]]


def test_no_name_makes_an_undeclared_list_a_log():
    found = table("log", *(Replica({"log": log(term), "commit_index": 1}) for term in (1, 2)))
    assert (found.headings, found.is_essential) == (["position", "≠ 0"], False)
    assert not any(cell.tag or cell.is_committed for cell in found.cells)


def test_seven_logs_of_2000_entries_show_the_difference_and_the_ends():
    states = {f"n{n}": {"log": log(*[1] * 999, *[1 + n % 2] * 1001), "commit_index": 900} for n in range(7)}
    found = table("log", *states.values())
    assert {"900", "999", "≠ 1000", "≠ 2000", GAP} <= set(found.headings)
    assert len(found.columns) <= 15
    assert max(map(len, found.lines())) <= TEXT_COLUMNS
    assert "500" in table("log", *states.values(), around=500).columns
    assert "77" in table("log", *states.values(), about="n1 applied index 77").columns


def test_only_a_field_that_should_agree_is_marked_where_it_differs():
    show = Show()
    show.field("role")
    show.field("captain", "leader", agrees=True)
    show.table("heard")
    states = ({"role": id, "captain": id, "heard": {"x": id}, "count": 1} for id in ("n1", "n2"))
    found = titled_comparison("", {one["role"]: Replica(one, display=show.display()) for one in states})
    assert [one.headings for one in found.essentials().tables] == [["node", "role", "≠ leader"], ["key", "x"]]
    assert found.others().field_names == ["count"]
    assert "lk-conflict" not in html(found)


def test_a_saved_value_is_listed_only_if_it_differs_or_its_node_is_down():
    up = declared({"log": log(1, 1), "term": 2}, storage={"log": log(1), "term": 2})
    down = Replica({}, {"log": log(1), "term": 1}, "down")
    own, saved, scalars = compare({"n1": up, "n2": down})
    assert (scalars.columns, grid(scalars)) == (["node", "term"], [["2"], ["1"]])
    assert (own.title, saved.title) == ("log", "saved log")
    assert [label for label, _ in own.rows] == ["n1", "n2 (down)"]


def test_the_changes_of_the_current_step_are_marked():
    changed = declared({"log": log(2), "term": 2}, before={"log": log(1, 1), "term": 1})
    assert [(cell.detail, cell.is_changed) for cell in table("", changed).cells] == [("2; was 1", True)]
    assert grid(table("log", changed)) == [["x", "(removed)"]]
    assert grid(table("log", changed), "is_changed") == [[True, True]]


def test_long_values_show_where_they_differ():
    found = table("data", *({"data": {"k": "a" * 90 + middle + "z" * 90}} for middle in "XY"))
    assert ["X" in found.cells[0].text, "Y" in found.cells[1].text] == [True, True]


def test_long_entries_get_fewer_columns_instead_of_illegible_cells():
    entries = tuple(Entry(1, f"c1#{n} append x0") for n in range(10, 40))
    found = table("log", {"log": entries}, {"log": entries[:20]})
    assert {"20", "30"} <= set(found.columns)
    assert not any("…" in cell.text for cell in found.cells)


def test_a_key_that_the_failure_mentions_gets_a_column():
    state = {"data": {f"k{number}": number for number in range(50)}}
    assert "k37" not in table("data", state).columns
    assert "k37" in table("data", state, about="key 'k37': get() = None").columns


def test_a_node_cannot_inject_markup_or_terminal_codes():
    attack = '"><script>\x1b[2J'
    found = titled_comparison(attack, {attack + n: Replica({attack: {attack: n}, "v": attack}) for n in "12"})
    assert "<script>" not in html(found)
    assert "\x1b" not in found.text()


def test_a_comparison_survives_json():
    found = titled_comparison("Replicas", {"n1": Replica({"log": log(1)}), "n2": Replica({"log": log(2)})})
    assert html(Comparison.from_encoded(json.loads(json.dumps(found.encoded())))) == html(found)


def test_a_comparison_that_was_stored_without_origins_loads():
    cell = ["x", "term 1", "Entry(1)", True, False]
    found = Comparison.from_encoded(["Replicas", [["log", ["index", "1"], [["n1", [cell]]], [], ""]]])
    assert "[t1 x]" in found.essentials().text()


def test_compare_replicas_selects_fields_and_explains_bad_input():
    states = {f"n{n}": {"log": log(n), "log_first_index": 1} for n in (1, 2)}
    assert repr(compare_replicas(states, "log")).splitlines() == [
        "Replicas",
        "  log: first difference at index 1",
        "    index  ≠ 1",
        "    n1     t1 x",
        "    n2     t2 x",
    ]
    with pytest.raises(ValueError, match="no node has 'lag'; they have log, log_first_index"):
        compare_replicas(states, "lag")
    with pytest.raises(TypeError, match="cannot compare the replicas of a list"):
        compare_replicas([1])


def test_a_cells_detail_ignores_the_short_form():
    @message
    class Put:
        key: str

        def short_form(self) -> str:
            return "put"

    (cell,) = table("log", {"log": (Put("k"),)}).cells
    assert (cell.text, cell.detail) == ("put", "Put(key='k')")


def test_a_term_gets_another_colour_only_if_its_own_is_taken():
    state = {"log": log(1, 2, 8, 10)}
    page = html(Comparison("", [table("log", state, state)]))
    assert re.findall(r"background-color: (#\w{6})", page) == [COLOURS[index] for index in (0, 1, 3, 2)] * 2
