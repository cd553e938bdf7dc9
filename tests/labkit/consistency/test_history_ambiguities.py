"""Ambiguous files get the right verdict, a note, or an error that names the cause."""

import pytest

from labkit.consistency.formats import edn, main, read_history
from labkit.consistency.formats.json_events import STRING
from tests.testkit.history_files import FORMATS


@pytest.fixture
def check(tmp_path, capsys):
    def run(text, *options, model="register"):
        (tmp_path / "history").write_text(text, encoding="utf-8")
        return main([str(tmp_path / "history"), "--model", model, *options]), "".join(capsys.readouterr())

    return run


def sheet(*operations, delimiter=";"):
    """Two rows for each (process, f, key, value, start time, end time)."""
    rows = [("process", "type", "f", "key", "value", "time")]
    for process, f, key, value, start, end in operations:
        rows += [(process, "invoke", f, key, "" if f == "read" else value, start)]
        rows += [(process, "ok", f, key, value, end)]
    return "".join(delimiter.join(f'"{cell}"' for cell in row) + "\n" for row in rows)


@pytest.mark.parametrize("cell", ["1,000", "1.000", "-1,000", "1,000,000", "1.000,5", "1\xa0000", "1'000"])
def test_thousands_separators_are_rejected_in_values_and_times(check, cell):
    for read in [(1, "read", "x", cell, 3, 4), (1, "read", "x", 1, 3, cell)]:
        status, text = check(sheet((0, "write", "x", 1, 1, 2), read))
        assert (status, "line 5" in text, "thousands separator" in text) == (3, True, True)


@pytest.mark.parametrize(
    ("delimiter", "cells", "values"),
    [
        (";", ["1,500", "2,5"], [1.5, 2.5]),
        (";", ["1.500", "0.125"], [1.5, 0.125]),
        (",", ["1.500"], [1.5]),
        (";", ["1,5000", "192.168.100.200"], [1.5, "192.168.100.200"]),
    ],
)
def test_unambiguous_cells_are_read(tmp_path, delimiter, cells, values):
    writes = [(0, "write", "x", cell, "", "") for cell in cells]
    (tmp_path / "history").write_text(sheet(*writes, delimiter=delimiter))
    assert [op.value for op in read_history(tmp_path / "history", "register")[0]] == values


@pytest.mark.parametrize(("one", "other"), [("1", "1,000"), ("1.1", "1.10")])
def test_keys_that_look_like_equal_decimals_stay_different(check, one, other):
    assert check(sheet((0, "write", one, 7, 1, 2), (0, "read", other, "", 3, 4)))[0] == 0


def test_concatenated_logs_with_rounded_times_are_refused_or_get_a_note(check):
    def logs(start, end):
        writes = [(0, "write", "x", 1, start, start), (0, "write", "x", 2, end, end)]
        return sheet(*writes, (1, "read", "x", 2, start, end), (1, "read", "x", 2, end, end))

    assert "these may be separate logs" in check(logs("1,7E+15", "1,7E+15"))[1]
    assert "coarse times can hide a violation" in check(logs("1,7E+15", "1,8E+15"))[1]


def test_a_time_beyond_the_range_of_floats_is_rejected(check):
    status, text = check(sheet((0, "write", "x", 1, 1, 10**400)))
    assert (status, "is too large" in text) == (3, True)


def test_a_set_with_independent_keys_gets_a_hint(check):
    text = "0 :invoke :add [1 5]\n0 :ok :add [1 5]\n0 :invoke :read nil\n0 :ok :read [1 [5]]\n"
    assert "pass --independent-keys" in check(text, model="set")[1]
    assert check(text, "--independent-keys", model="set")[0] == 0


def test_an_exception_may_hold_regular_expressions_and_vars():
    assert edn.parse(r"""{:r #"a]" :v #'a/b :s "#'"}""") == {"r": "a]", "v": "a/b", "s": "#'"}


@pytest.mark.parametrize(
    ("value", "cause"),
    [("[" * 50_000 + "]" * 50_000, "nested deeper"), ('"' + '\\"' * 50_000, "never closed")],
    ids=["nesting", "string"],
)
def test_malformed_edn_is_rejected_before_the_slow_parser_sees_it(check, monkeypatch, value, cause):
    monkeypatch.setattr("edn_format.loads_all", None)
    status, text = check(f"0 :invoke :write {value}\n")
    assert (status, cause in text) == (3, True)


def test_the_search_for_a_string_does_not_restart_at_escaped_quotes():
    assert STRING.match(r'\"a"', 1) is None


def test_decimals_and_lists_take_the_edn_shortcut():
    assert edn.parse_simple(FORMATS["edn"]([{"type": "ok", "f": "read", "value": 1.5, "process": 0}])) == {
        "type": "ok",
        "f": "read",
        "value": 1.5,
        "process": 0,
    }
    assert edn.parse_simple("(1 (2))") == [1, [2]]
