"""A step check's report stays short if one handler saves or sends many times."""

import re

import pytest

from labkit import Client, Node, checks, expect, message, node_harness
from labkit.figures.diagrams.reading import scene_of
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check


class Saver(Node):
    def on_message(self, source, count):
        for number in range(1, count + 1):
            self.storage.save(last=number)


@message
class Entry:
    number: int


class Sender(Node):
    def on_message(self, source, count):
        for number in range(1, count + 1):
            for peer in self.peers:
                self.send(peer, Entry(number))


class Reader(Client):
    def on_invoke(self, operation):
        for number in range(12):
            self.storage.save(last=number)
            if number == 5:
                self.complete(operation, "a")


def report_of(node, count, peers=("n2",)):
    @checks("1.1", "the title")
    def fails(program):
        node_harness(program, node.__name__, peers=peers).deliver("n2", count)
        expect(False, "it failed")

    return Report("1.1", (run_check(fails, LocalProgram.of(node, Entry)),))


@pytest.mark.parametrize(
    ("saves", "shown", "omitted"), [(8, 8, ""), (9, 7, "(2 saves not"), (200, 7, "(193 saves not")]
)
def test_a_step_lists_its_first_and_last_saves(saves, shown, omitted):
    text = " ".join(str(report_of(Saver, saves)).split())
    assert text.count("saves last") == shown
    assert f"saves last = {saves}" in text
    assert omitted in text if omitted else "not shown" not in text


@pytest.mark.parametrize(("messages", "shown", "others"), [(8, 8, []), (9, 7, ["2"]), (200, 7, ["193"])])
def test_a_step_lists_its_first_messages_and_then_counts_the_others(messages, shown, others):
    report = report_of(Sender, messages)
    text = " ".join(str(report).split())
    assert re.findall(r"sends n2 Entry\((\d+)\)", text) == [str(number + 1) for number in range(shown)]
    assert re.findall(r"sends (\d+) other messages", text.partition(f"Entry({shown})")[2]) == others
    last = scene_of(report.verdicts[0].counterexample).moments[-1]
    assert (len(last.sent), last.effects[shown:]) == (
        shown,
        [f"sends {count} other messages" for count in others],
    )


def test_an_omitted_broadcast_counts_once_for_each_recipient():
    text = " ".join(str(report_of(Sender, 10, peers=("n2", "n3", "n4", "n5"))).split())
    assert "Entry(7); sends 12 other messages" in text


def test_a_completed_operation_keeps_its_place_among_omitted_saves():
    @checks("1.1", "the title")
    def fails(program):
        node_harness(program, "Reader", "c1", peers=["n1"]).invoke("read", "k")
        expect(False, "it failed")

    step = run_check(fails, LocalProgram.of(Reader)).counterexample.steps[-1]
    assert step.effect_texts[4:] == [
        "saves last = 4",
        "(1 save not shown)",
        "completes read('k') with 'a'",
        "(5 saves not shown)",
        "saves last = 11",
    ]
