"""The contrast between two versions of a program in one step."""

from itertools import permutations

from grading.oral.explaining.contrast import CallComparison
from labkit import message
from labkit.nodes.trace import Event
from labkit.reports.background import Background
from labkit.reports.recording.run_step import RunStep


@message
class Ack:
    index: int


SAVE, SEND = ("save", {"log": (1,)}), ("send", "n2", Ack(1))
contrast = CallComparison().contrast
later_difference = CallComparison().later_difference


def call(*effects, cut=None, kind="timer"):
    return RunStep(1, Event(0, kind, "n1", None, "tick"), [*effects], crash_after_effects=cut)


def test_a_removed_save_does_not_seem_to_move_the_crash():
    found = contrast(call(SEND, cut=1), call(SAVE, SEND, cut=1))
    assert (found["submitted"], found["changed"]) == (["saves log = (1,)"], [])
    assert found["after"] == ["sends n2 Ack(1)", "crashes"]


def test_a_crash_between_a_send_and_a_delayed_save_is_a_difference():
    found = contrast(call(SEND, SAVE, cut=1), call(SAVE, SEND, cut=1))
    assert found["changed"] == ["sends n2 Ack(1)", "crashes before it saves log = (1,)"]
    assert found["submitted"] == ["saves log = (1,)", "crashes before it sends n2 Ack(1)"]


def test_a_value_that_is_already_stored_does_not_seem_to_be_lost():
    earlier = call(("save", {"term": 1, "log": ()}))
    found = contrast(call(), call(("save", {"term": 1, "log": (1,)})), [earlier])
    assert found["submitted"] == ["saves log = (1,), and 1 unchanged field"]


def test_values_that_look_alike_when_shortened_are_said_to_differ():
    first, old, new = (("save", {"disk": "a" * 200 + middle + "z" * 200}) for middle in "012")
    found = contrast(call(first, new), call(first, old))
    (text,) = found["submitted"]
    assert found["changed"][0] == text
    assert found["changed"][1].startswith("(unlike the submitted save: disk")


def test_a_programs_own_fact_is_not_described_as_a_report():
    own, given = ("fact", "primary of view 1", Ack(1)), ("fact", ("log report", "n1", 1, 2), Ack(2))
    assert contrast(call(own, given), call())["changed"] == ["reports Ack(2)"]


def test_each_version_has_its_effects_in_their_true_order():
    effects = {"saves log = (1,)": SAVE, "sends n2 Ack(1)": SEND, "sends n3 Ack(2)": ("send", "n3", Ack(2))}
    for new, old in permutations(permutations(effects), 2):
        found = contrast(call(*map(effects.get, new)), call(*map(effects.get, old)))
        assert (*found["before"], *found["changed"], *found["after"]) == new
        assert (*found["before"], *found["submitted"], *found["after"]) == old


def test_a_save_that_moves_past_many_sends_is_shown_and_the_others_are_counted():
    sends = [("send", "n2", Ack(index)) for index in range(9)]
    found = contrast(call(*sends, SAVE), call(SAVE, *sends))
    sent = ["sends n2 Ack(0)", "sends n2 Ack(1)", "sends 7 other messages"]
    assert found["submitted"] == ["saves log = (1,)", *sent]
    assert found["changed"] == [*sent, "saves log = (1,)"]


def test_repeated_saves_do_not_crowd_out_a_message():
    saves = [("save", {f"entry_{number}": None}) for number in range(9)]
    assert contrast(call(*saves, SEND), call())["changed"] == [
        "saves entry_0 = None",
        "(7 saves not shown)",
        "saves entry_8 = None",
        "sends n2 Ack(1)",
    ]


def test_a_given_logs_save_is_shown_only_if_nothing_else_differs():
    log = Background(object, (), Ack, "vr_", "vr_entries", "vr_snapshot", lambda node, _: (node, 0))
    on_log = CallComparison(background=log).contrast
    full = ("save", {"vr_snapshot": (1, 2), "vr_entries": ()})
    partial = ("save", {"vr_snapshot": (1,), "vr_entries": ()})
    assert on_log(call(partial, SEND), call(full))["changed"] == ["sends n2 Ack(1)"]
    assert on_log(call(partial), call(full))["changed"] == ["saves vr_snapshot = (1,)"]


def test_a_later_difference_names_the_restart_that_precedes_it():
    before = [call(), call(kind="start")]
    text = later_difference([*before, call()], [*before, call(SEND)])
    assert text.startswith("after its restart, n1's timer 'tick' fires: only as submitted")
