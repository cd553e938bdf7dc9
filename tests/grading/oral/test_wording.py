"""The contrast between two versions of a program in one step."""

from __future__ import annotations

from grading.oral.runs import Call
from grading.oral.wording import DIFFERS, contrast, effects_of, later_difference
from labkit import message
from labkit.nodes.trace import Event
from labkit.state.declaration import Snapshot


@message
class Ack:
    index: int


SAVE, SEND = ("save", {"log": (1,)}), ("send", "n2", Ack(1))


def call(*effects, cut=None, kind="timer"):
    return Call(Event(0, kind, "n1", None, "tick"), 0, [*effects], [], Snapshot(), Snapshot(), cut)


def test_a_removed_save_does_not_seem_to_move_the_crash():
    found = contrast(call(SEND, cut=1), call(SAVE, SEND, cut=1))
    assert (found["submitted"], found["changed"]) == (["saves log = (1,)"], [])
    assert found["both"] == ["sends n2 Ack(1)", "crashes"]


def test_a_crash_between_a_send_and_a_delayed_save_is_a_difference():
    found = contrast(call(SEND, SAVE, cut=1), call(SAVE, SEND, cut=1))
    assert found["changed"] == ["sends n2 Ack(1)", "crashes before it saves log = (1,)"]
    assert found["submitted"] == ["saves log = (1,)", "crashes before it sends n2 Ack(1)"]


def test_a_value_that_is_already_stored_does_not_seem_to_be_lost():
    earlier = call(("save", {"term": 1, "log": ()}))
    found = contrast(call(), call(("save", {"term": 1, "log": (1,)})), [earlier])
    assert found["submitted"] == ["saves log = (1,)"]


def test_values_that_look_alike_when_shortened_are_said_to_differ():
    first, old, new = (("save", {"disk": "a" * 200 + middle + "z" * 200}) for middle in "012")
    found = contrast(call(first, new), call(first, old))
    (text,) = found["submitted"]
    assert (found["changed"], found["both"]) == ([f"{text} {DIFFERS}"], [])


def test_a_programs_own_fact_is_not_described_as_a_report():
    own, given = ("fact", "primary of view 1", Ack(1)), ("fact", ("log report", "n1", 1, 2), Ack(2))
    assert effects_of([own, given]) == ["reports Ack(2)"]


def test_a_later_difference_names_the_restart_that_precedes_it():
    before = [call(), call(kind="start")]
    text = later_difference([*before, call()], [*before, call(SEND)])
    assert text.startswith("after its restart, n1's timer 'tick' fires: only as submitted")
