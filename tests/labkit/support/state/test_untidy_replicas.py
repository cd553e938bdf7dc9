"""The replica comparison on state that students organize in their own ways."""

from collections import deque
from dataclasses import dataclass
from typing import NamedTuple

import pytest

from labkit import Node, Simulation, System, compare_replicas, debug, message, panel
from labkit.support.state.declaration import Show
from labkit.support.state.node_table import Table
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import compare


@message
class Entry:
    term: int
    command: str = "x"


class Named(NamedTuple):
    term: int
    command: str


@dataclass
class Data:
    term: int
    command: str


class Plain:
    def __init__(self, term, command):
        self.term, self.command = term, command


class Log:
    def __init__(self, entries, **others):
        self.entries = entries
        vars(self).update(others)


def log(*terms: int) -> list[Entry]:
    return list(map(Entry, terms))


def tables(source, *names, **options) -> dict[str, Table]:
    return {one.title: one for one in compare_replicas(source, *names, **options).comparison.tables}


def two(one: dict, other: dict, **common) -> dict[str, Table]:
    return tables({"n1": one | common, "n2": other | common})


def grid(table: Table, part: str = "text") -> list[list]:
    return [[getattr(cell, part) for cell in cells] for _, cells in table.rows]


@pytest.mark.parametrize("container", [list, tuple, deque])
@pytest.mark.parametrize(
    ("entry", "term"),
    [
        *((kind, "term") for kind in (Entry, Named, Data, Plain)),
        (lambda *parts: parts, 0),
        (lambda term, command: {"term": term, "command": command}, "term"),
    ],
)
def test_every_form_of_declared_log_shows_its_terms_and_the_right_difference(container, entry, term):
    class Server(Node):
        def on_start(self):
            self.journal = Log(container([entry(1, "a"), entry(1 + int(self.id[1]), "b")]))

        def __display__(self, show):
            show.log("journal.entries", "log", term=term)

    found = tables(Simulation(Server, System.of(2, "Server")).run(1))["log"]
    assert found.headings == ["index", "1", "≠ 2"]
    assert grid(found, "tag") == [["term 1", "term 2"], ["term 1", "term 3"]]
    assert grid(found) == [["a", "b"]] * 2


def test_a_mistake_in_the_declaration_is_reported_and_hides_nothing():
    class Server(Node):
        def on_start(self):
            self.log = log(1)

        def __display__(self, show):
            show.log("log", first_index="1")

    shown = repr(compare_replicas(Simulation(Server, System.of(1, "Server")).run(1)))
    assert "n1's __display__ raised ValueError: the first_index and commit_index of 'log' must be" in shown
    assert "position" in shown


def test_the_hook_works_inside_a_log_object():
    one, other = Log(log(1, 1, 2), entries_first_index=1), Log(log(3), entries_first_index=3)
    assert two({"log": one}, {"log": other})["log.entries"].headings == ["index", "1", "2", "≠ 3"]


def test_values_that_only_look_the_same_are_marked_and_have_different_details():
    @message
    class Put:
        value: str

        def short_form(self) -> str:
            return "put"

    found = two({"data": {1: 1, "k": Put("a")}}, {"data": {1: "1", "k": Put("b")}})["data"]
    assert found.headings == ["key", "≠ 1", "≠ k"]
    assert grid(found, "detail") == [["1", "Put(value='a')"], ["'1'", "Put(value='b')"]]


def test_nan_is_neither_a_change_nor_a_difference():
    def state() -> dict:
        return {"data": {"x": float("nan")}, "mean": float("nan")}

    found = compare({id: Replica(state(), before=state()) for id in ("n1", "n2")})
    assert [table.differing for table in found] == [[], []]
    assert not any(cell.is_changed for table in found for cell in table.cells)


def test_a_string_in_angle_brackets_is_shown():
    assert grid(two({"leader": "<none>"}, {"leader": "n1"})[""]) == [["'<none>'"], ["n1"]]


def test_a_ballot_of_two_numbers_is_one_value():
    assert grid(two({"ballot": (1, 2)}, {"ballot": (2, 1)})[""]) == [["(1, 2)"], ["(2, 1)"]]


def test_keys_are_in_natural_order():
    assert two({}, {}, data={"k10": 0, "k2": 0, "j": 0})["data"].headings == ["key", "j", "k2", "k10"]


def test_around_an_index_that_no_node_has_shows_the_nearest_entries():
    states = {id: {"log": log(*[1] * 50), "log_first_index": 1} for id in ("n1", "n2")}
    assert tables(states, around=0)["log"].columns[1] == "1"


class Tidy(Node):
    """Keeps all of its state in private attributes and objects."""

    def on_start(self):
        self._log = Log(log(1, int(self.id[1])))
        self._commit = 1
        self.data = {None: 0, 1.5: self.id}

    def __display__(self, show):
        show.log("_log.entries", commit_index=self._commit)


@pytest.mark.parametrize("opened", [lambda run: run, debug], ids=["run", "debugger"])
def test_a_students_own_private_state_is_compared(opened):
    source = opened(Simulation(Tidy, System.of(2, "Tidy")).run(10))
    found = tables(source)
    assert found[""].columns == ["node", "_commit"]
    assert found["_log.entries"].headings == ["index", "1", "≠ 2"]
    assert grid(found["_log.entries"], "is_committed") == [[True, False]] * 2
    assert found["data"].headings == ["key", "≠ 1.5", "None"]
    assert list(tables(source, "_log.entries")) == ["_log.entries"]


def test_many_commit_points_leave_room_for_the_ends_of_the_logs():
    entries = [Entry(1, f"a long command, number {n}") for n in range(2_000)]
    replicas = {}
    for n in range(7):
        show = Show()
        show.log("log", commit_index=1_400 + 9 * n)
        replicas[f"n{n}"] = Replica({"log": entries[: 2_000 - 9 * n]}, display=show.display())
    assert {"1400", "1454", "1946", "2000"} <= set(compare(replicas)[0].columns)


@message
class Append:
    term: int
    leader: str
    entries: tuple[int, ...] = ()


class Sender(Node):
    def on_start(self):
        self.numbers = tuple(range(40))
        self.broadcast(Append(1, self.id))

    def on_message(self, source, message):
        pass


def test_the_panel_omits_a_messages_defaults_and_spreads_out_a_long_value():
    shown = panel(Simulation(Sender, System.of(2, "Sender")).run(100)).look()
    assert any(line.endswith("n1 → n2 Append(term=1, leader='n1')") for line in shown["lines"])
    assert "n1, numbers 39: 39" in str(shown["replicas"])
