"""A counterexample is a named value that can be saved, loaded and formatted as text."""

import pytest

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import message
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import as_words, changes
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import brief
from tests.testkit.legacy_steps import sendings


@message
class Vote:
    term: int
    candidate: str


STEPS = (
    FormattedStep(
        ScheduleStep("timer", "n1", None, "election"), (("term", "0", "1"),), ("sends n2, n3 Vote(1, 'n1')",)
    ),
    FormattedStep(
        ScheduleStep("deliver", "n2", "n1", Vote(1, "n1"), cut=1),
        (("voted_for", "None", "n1"),),
        (),
        "n2 states x = 1",
    ),
    FormattedStep(ScheduleStep("start", "n2"), (), ()),
    FormattedStep(ScheduleStep("invoke", "c1", None, ("put", "x", 1))),
)
EXAMPLE = Counterexample("9.E", "there is one leader", "two leaders", STEPS, 90, "seed", {"kind": "schedule"})


def test_equal_counterexamples_have_the_same_name():
    again = Counterexample(
        "9.E", "there is one leader", "two leaders", STEPS, 90, "seed", {"kind": "schedule"}
    )
    assert EXAMPLE.name == again.name
    assert len(EXAMPLE.name) == 8


def test_a_saved_counterexample_round_trips(tmp_path):
    import json

    path = EXAMPLE.save(tmp_path / "deep")
    assert path.name == f"{EXAMPLE.name}.json"
    assert Counterexample.from_encoded(json.loads(path.read_text()), {"Vote": Vote}) == EXAMPLE
    assert [p.name for p in path.parent.iterdir()] == [path.name]


@pytest.mark.parametrize(
    "raw",
    [
        {},
        [],
        None,
        {"steps": [[1]]},
        {**EXAMPLE.encoded(), "steps": [["x"]]},
        {**EXAMPLE.encoded(), "leaders": []},
    ],
)
def test_malformed_data_is_rejected_with_a_clear_error(raw):
    with pytest.raises(ValueError, match="not a counterexample"):
        Counterexample.from_encoded(raw, {"Vote": Vote})


def test_the_text_shows_each_step_with_its_effects_and_then_its_state():
    lines = EXAMPLE.text().splitlines()
    assert lines[0].strip() == "counterexample: 4 steps (shrunk from 90)"
    assert "n1's timer 'election' fires" in lines[1]
    assert lines[1].endswith("sends n2, n3 Vote(1, 'n1')")
    assert lines[2].strip() == "state: term 0→1"
    assert any("n1 → n2  Vote(1, 'n1'), crashes after 1 effect and restarts" in line for line in lines)
    assert any("n2 crashes and restarts" in line for line in lines)
    assert any("c1 put('x', 1)" in line for line in lines)
    assert all(len(line) <= 110 for line in lines)


def test_only_the_changed_keys_of_a_map_are_listed():
    before, after = Snapshot({"log": {"a": 1, "b": 2}}), Snapshot({"log": {"a": 1, "b": 3, "c": 4}})
    assert changes(before, after) == (("log['b']", "2", "3"), ("log['c']", "None", "4"))


def test_a_long_value_is_truncated_in_the_middle():
    assert brief("x" * 50 + "y" * 50) == "x" * 32 + "…" + "y" * 31
    assert len(brief(("x" * 100,), 20)) == 20


def test_only_the_changed_entries_of_a_long_log_are_shown():
    log = tuple(Vote(term, f"n{term}") for term in range(9))
    (grown,) = changes(Snapshot({"log": log}), Snapshot({"log": (*log, Vote(9, "n9"))}))
    (cut_off,) = changes(Snapshot({"log": log}), Snapshot({"log": log[:7]}))
    assert as_words(grown) == "log + Vote(9, 'n9')"
    assert as_words(cut_off) == "log - Vote(7, 'n7'), Vote(8, 'n8')"


def test_storing_a_sent_message_is_a_state_change():
    vote = Vote(1, "n1")
    new = changes(Snapshot(), Snapshot({"last": vote, "term": 1}))
    formatted = FormattedStep(ScheduleStep("timer", "n1", None, "t"), new, sendings([("n2", vote)]))
    assert formatted.details == ["last = Vote(1, 'n1')", "term = 1", "sends n2 Vote(1, 'n1')"]
