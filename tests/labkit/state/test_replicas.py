"""The replica comparison: alignment, disagreements, compaction, large logs and untrusted text."""

from __future__ import annotations

import json
from dataclasses import dataclass

import pytest

from labkit import compare_replicas, message
from labkit.debugger.values import snapshot
from labkit.figures.replicas import html
from labkit.nodes.handle import view
from labkit.state.replicas import UNALIGNED, Replica, compare, comparison
from labkit.state.tables import GAP, TEXT_COLUMNS, Comparison, Table


@message
class Entry:
    term: int
    command: str = "x"


@message
class Vote:
    slot: int
    ballot: tuple[int, str]


@message
class Snapshot:
    index: int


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


def table(name: str, *states: dict | Replica, **options) -> Table:
    replicas = {f"n{n}": one if isinstance(one, Replica) else Replica(one) for n, one in enumerate(states, 1)}
    return next(one for one in compare(replicas, **options) if one.title == name)


def grid(found: Table, part: str = "text") -> list[list]:
    return [[getattr(cell, part) for cell in cells] for _, cells in found.rows]


def test_logs_are_aligned_with_their_terms_commit_points_and_first_disagreement():
    found = table("log", {"log": log(1, 2, 4), "commit_index": 2}, {"log": log(1, 3), "commit_index": 1})
    assert found.headings == ["index", "1", "≠ 2", "3"]
    assert found.note == "first disagreement at index 2"
    assert grid(found, "tag") == [["term 1", "term 2", "term 4"], ["term 1", "term 3", ""]]
    assert grid(found, "is_committed") == [[True, True, False], [True, False, False]]


def test_a_log_that_lags_does_not_disagree():
    assert not table("log", {"log": log(1, 1, 2)}, {"log": log(1)}, {"log": ()}).differing


@pytest.mark.parametrize("form", [lambda value: value, view, snapshot], ids=["live", "sandbox", "debugger"])
def test_dicts_are_aligned_by_key_in_every_form_of_state(form):
    one, other = ({"data": form(d), "store": form(Store(d))} for d in ({"x": 1, "y": 2}, {"y": 3}))
    if form(Store({})) == Store({}):  # a live object is compared as a whole
        one["store.data"], other["store.data"] = one["data"], other["data"]
    for name in ("data", "store.data"):
        assert table(name, one, other).headings == ["key", "x", "≠ y"]
        assert grid(table(name, one, other)) == [["1", "2"], ["", "3"]]


def test_a_log_of_term_and_command_pairs_is_not_taken_for_a_dict():
    states = ({"term": 3, "log": ((1, "a"), (term, "b"))} for term in (2, 3))
    assert table("log", *states).headings == ["index", "1", "≠ 2"]


def test_entries_that_state_their_index_are_aligned_by_it():
    found = table(
        "votes", {"votes": (Vote(5, (1, "n1")), Vote(6, (1, "n1")))}, {"votes": (Vote(6, (2, "n2")),)}
    )
    assert found.headings == ["index", "5", "≠ 6"]
    assert grid(found, "tag")[1] == ["", "ballot 2.n2"]


@pytest.mark.parametrize("hook", [lambda n: {"log_first_index": n + 1}, lambda n: {"s": HookedSnapshot(n)}])
def test_the_hook_aligns_compacted_logs(hook):
    found = table("log", {"log": log(1, 1, 2, 2), **hook(0)}, {"log": log(2, 3), **hook(2)})
    assert found.headings == ["index", "1", "2", "3", "≠ 4"]


@pytest.mark.parametrize("sign", [{"snapshot": Snapshot(2)}, {"offset": 2}, {"commit_index": 4}])
def test_without_the_hook_a_compacted_log_has_no_indexes_and_no_disagreement(sign):
    found = table("log", {"log": log(1, 1, 2, 2), "commit_index": 2}, {"log": log(2, 2), **sign})
    assert (found.columns[0], found.note, found.differing) == ("position", UNALIGNED, [])
    assert not any(cell.is_committed for cell in found.cells)


def test_an_empty_snapshot_is_no_sign_of_compaction():
    states = ({"log": log(term), "snapshot": Snapshot(0), "snapshot_threshold": 9} for term in (1, 2))
    assert table("log", *states).differing == [0]


def test_seven_logs_of_2000_entries_show_the_disagreement_and_the_ends():
    states = {f"n{n}": {"log": log(*[1] * 999, *[1 + n % 2] * 1001), "commit_index": 900} for n in range(7)}
    found = table("log", *states.values())
    assert {"900", "999", "≠ 1000", "≠ 2000", GAP} <= set(found.headings)
    assert len(found.columns) <= 15
    assert max(map(len, found.lines())) <= TEXT_COLUMNS
    assert "500" in table("log", *states.values(), around=500).columns
    assert "77" in table("log", *states.values(), about="n1 applied index 77").columns


def test_only_replicas_of_one_group_can_disagree():
    logs = {"g1a": log(1, 1), "g1b": log(1, 2), "g2a": log(3, 3)}
    (found,) = compare({id: Replica({"log": entries}) for id, entries in logs.items()})
    assert found.headings == ["index", "1", "≠ 2"]


def test_a_saved_value_is_listed_only_if_it_differs_or_its_node_is_down():
    up = Replica({"log": log(1, 1), "term": 2}, {"log": log(1), "term": 2})
    down = Replica({}, {"log": log(1), "term": 1}, "down")
    scalars, *logs = compare({"n1": up, "n2": down})
    assert (scalars.columns, grid(scalars)) == (["node", "term"], [["2"], ["1"]])
    assert [one.title for one in logs] == ["log", "saved log"]
    assert [label for label, _ in logs[0].rows] == ["n1", "n2 (down)"]


def test_the_changes_of_the_current_step_are_marked():
    changed = Replica({"log": log(2), "term": 2}, before={"log": log(1, 1), "term": 1})
    assert grid(table("", changed)) == [["1 → 2"]]
    assert grid(table("log", changed)) == [["x", "(removed)"]]
    assert grid(table("log", changed), "is_changed") == [[True, True]]
    assert grid(table("data", Replica({"data": {"x": 2}}, before={"data": {"x": 1}}))) == [["1 → 2"]]


def test_long_values_show_where_they_differ():
    found = table("data", *({"data": {"k": "a" * 90 + middle + "z" * 90}} for middle in "XY"))
    assert ["X" in found.cells[0].text, "Y" in found.cells[1].text] == [True, True]


def test_long_entries_get_fewer_columns_instead_of_illegible_cells():
    entries = tuple(Entry(1, f"c1#{n} append x0") for n in range(10, 40))
    found = table("log", {"log": entries}, {"log": entries[:20]})
    assert {"20", "30"} <= set(found.columns)
    assert not any("…" in cell.text for cell in found.cells)


def test_a_key_that_the_failure_mentions_is_marked_where_it_is_missing():
    one, other = {"sessions": {"c1": 1}, "data": {"a": 1, "k": 2}}, {"sessions": {"c1": 2}, "data": {"a": 3}}
    first, _ = compare({"n1": Replica(one), "n2": Replica(other)}, about="key 'k': get() = None")
    assert (first.title, first.note, first.differing) == ("data", "disagreement at key k", [1, 0])
    assert grid(first) == [["1", "2"], ["3", "(missing)"]]
    assert table("data", one, other).differing == [0]


def test_a_node_cannot_inject_markup_or_terminal_codes():
    attack = '"><script>\x1b[2J'
    found = comparison(attack, {attack + n: Replica({attack: {attack: n}, "v": attack}) for n in "12"})
    assert "<script>" not in html(found)
    assert "\x1b" not in found.text()


def test_a_comparison_survives_json():
    found = comparison("Replicas", {"n1": Replica({"log": log(1)}), "n2": Replica({"log": log(2)})})
    assert html(Comparison.from_encoded(json.loads(json.dumps(found.encoded())))) == html(found)


def test_compare_replicas_selects_fields_and_explains_bad_input():
    states = {"n1": {"log": log(1), "term": 1}, "n2": {"log": log(2), "term": 2}}
    assert repr(compare_replicas(states, "log")).splitlines() == [
        "Replicas",
        "  log: first disagreement at index 1",
        "    index  ≠ 1",
        "    n1     t1 x",
        "    n2     t2 x",
    ]
    with pytest.raises(ValueError, match="no node has 'lag'; they have log, term"):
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
