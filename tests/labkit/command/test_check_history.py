"""``labkit check-history``: its levels, and its output for people and for programs."""

import json
import re
from pathlib import Path

import pytest

from labkit.__main__ import main
from labkit.consistency.formats.levels import LEVELS, READ_WRITE_LEVELS
from labkit.nodes.history import History

ROOT = Path(__file__).resolve().parents[3]


def recorded(text):
    """Operations that do not overlap, such as "a w x 1; b r x 0", where 0 is the initial value."""
    history = History()
    for n, (client, f, key, value) in enumerate(map(str.split, text.split(";"))):
        value = int(value) or None
        call = ("write", key, value) if f == "w" else ("read", key, None)
        operation = history.invoke(client, *call, time_us=2_000 * n)
        history.ok(operation.id, value, time_us=2_000 * n + 1_000)
    return history.to_lines()


STALE = recorded("a w x 1; a w x 2; b r x 1")


@pytest.fixture
def check(tmp_path, capsys):
    def run(text, *options, model="register"):
        (tmp_path / "history").write_text(text)
        status = main(["check-history", str(tmp_path / "history"), "--model", model, *map(str, options)])
        return status, *capsys.readouterr()

    return run


SEPARATING = [  # a history, a level that it violates, and one that it satisfies
    ("a w x 1; a w x 2; b r x 1", "linearizable", "sequential"),
    ("a w x 1; b w y 1; a r y 0; b r x 0", "sequential", "causal-convergence"),
    ("a w x 1; b w x 2; a r x 2; b r x 1", "causal-convergence", "causal"),
    ("a w x 1; b r x 1; b w y 1; c r y 1; c r x 0", "causal", "PRAM"),
    ("a w x 1; a w y 1; b r y 1; b r x 0", "pram", "session"),
    ("a w x 1; a r x 0", "read-your-writes", "monotonic-reads"),
    ("a w x 1; b r x 1; b r x 0", "monotonic reads", "read_your_writes"),
    ("a w x 1; a w x 2; b r x 2; b r x 1", "session", "monotonic-writes"),
    ("a r x 1; a w x 1", "writes-follow-reads", "monotonic-writes"),
]


@pytest.mark.parametrize(("history", "violated", "satisfied"), SEPARATING)
def test_each_level_uses_its_own_checker(check, history, violated, satisfied):
    status, out, _ = check(recorded(history), "--level", violated)
    assert status == 1
    assert re.search(r"(?m)^lines \d+ and \d+: ", out)
    assert check(recorded(history), "--level", satisfied)[0] == 0


def test_bounded_staleness_takes_a_bound(check):
    bounds = ("--max-versions", 0), ("--max-versions", 1), ("--max-ms", 0.5), ("--max-ms", 1), ()
    assert [check(STALE, "--level", "bounded-staleness", *bound)[0] for bound in bounds] == [1, 0, 1, 0, 3]
    assert check(STALE, "--max-ms", 1)[0] == check(STALE, "--max-ms", "nan")[0] == 3


def test_a_level_that_does_not_fit_the_model_is_refused(check):
    assert "needs --model register" in check(STALE, "--level", "causal", model="queue")[2]
    assert "need an isolation level" in check(STALE, "--level", "causal", model="transactions")[2]


def test_an_isolation_level_on_a_register_checks_linearizability_and_says_so(check):
    status, out, _ = check(STALE, "--level", "read committed")
    assert (status, "so linearizability was checked" in out) == (1, True)


def test_repeated_values_leave_the_weaker_levels_undecided(check):
    for level in set(READ_WRITE_LEVELS) - {"bounded staleness"}:
        status, out, _ = check(recorded("a w x 1; b w x 1"), "--level", level)
        assert (status, "unique value" in out) == (2, True)


def test_a_violation_names_the_lines_of_its_operations(check):
    assert check("\n" + STALE)[1].splitlines()[-3:] == [
        "lines 2 and 3: write(1) on 'x' by a",
        "lines 4 and 5: write(2) on 'x' by a",
        "lines 6 and 7: read() = 1 on 'x' by b",
    ]


def test_json_output_for_each_exit_status(check):
    status, out, _ = check(STALE, "--json")
    result = json.loads(out)
    assert (status, result["verdict"], result["level"], result["operations"]) == (
        1,
        "violation",
        "linearizable",
        3,
    )
    assert (
        result["culprit"]
        == result["counterexample"][-1]
        == {
            "process": "b",
            "f": "read",
            "key": "x",
            "value": None,
            "result": 1,
            "outcome": "ok",
            "line": 5,
            "response_line": 6,
        }
    )
    others = recorded("a w x 1"), STALE.splitlines()[0], "{"
    found = [check(text, "--json") for text in others]
    assert [(status, json.loads(out)["verdict"]) for status, out, _ in found] == [
        (0, "ok"),
        (2, "unknown"),
        (3, "invalid"),
    ]
    page = (ROOT / "docs" / "histories.md").read_text(encoding="utf-8")
    assert [field for field in [*result, *result["culprit"]] if f"`{field}`" not in page] == []


def test_a_picture_shows_the_violation_in_a_long_history_and_escapes_text(check, tmp_path):
    writes = "; ".join(f"a w x {n}" for n in range(1, 500))
    text = recorded(f"{writes}; </script><b>\x1b r x 400")
    status, out, _ = check(text, "--picture", tmp_path / "picture.html")
    page = (tmp_path / "picture.html").read_text(encoding="utf-8")
    assert status == 1
    assert "showing 15 of 500 operations" in page
    assert "line 999" in page
    assert "<b>" not in page
    assert "\x1b" not in out


def test_a_picture_of_a_consistent_history(check, tmp_path):
    assert check(recorded("a w x 1; b r x 1"), "--picture", tmp_path / "picture.svg")[0] == 0
    assert "linearizable: 2 operations" in (tmp_path / "picture.svg").read_text(encoding="utf-8")


def test_a_picture_that_cannot_be_saved_is_an_error(check, tmp_path):
    assert "cannot write" in check(STALE, "--picture", tmp_path / "missing" / "picture.html")[2]
    assert "must end in .html or .svg" in check(STALE, "--picture", tmp_path / "picture.png")[2]
    (tmp_path / "link.html").symlink_to(tmp_path / "history")
    assert "would overwrite the history" in check(STALE, "--picture", tmp_path / "link.html")[2]


def test_the_help_and_the_manual_name_every_level_and_the_limits(capsys):
    assert main(["check-history", "--help"]) == 0
    text, page = capsys.readouterr().out, (ROOT / "docs" / "histories.md").read_text(encoding="utf-8")
    assert "500 MB" in text
    assert "2,000,000 events" in text
    assert [level for level in LEVELS if level not in page.replace("-", " ")] == []


@pytest.mark.parametrize(
    ("first", "second", "status"),
    [
        ({"new_length": 1}, {"new_length": 3}, 0),
        ({"new_length": 1}, {"new_length": 2}, 1),
        ({"new_length": 3}, {"new_length": 2}, 1),
        ({"new_length": 1}, {"new_length": None}, 3),
        ({"new_length": 1}, {}, 3),
        ({"value": 1}, {"value": 2}, 0),
    ],
)
def test_the_lengths_of_appends_are_checked_if_they_are_declared(check, first, second, status):
    events = []
    for value, response in (("a", first), ("bc", second)):
        events += [{"type": "invoke", "value": value}, {"type": "ok", **response}]
    text = json.dumps([{"process": 1, "f": "append", "key": "x", **event} for event in events])
    assert check(text, model="kv")[0] == status


def test_a_stale_read_is_blamed_and_not_the_fresh_read_after_it(check):
    _, output, _ = check(recorded("a w x 1; a w x 2; b r x 1; c r x 2"))
    assert "read() = 1 by b cannot be ordered" in output
