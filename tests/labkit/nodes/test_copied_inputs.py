"""A node gets copies of its inputs, so ``is`` between values is false here, as it is in the grader."""

from dataclasses import astuple, fields
from enum import Enum

import pytest

from grading.classroom.examining.work import Work
from grading.content.course import open_lab
from grading.untrusted.judge import judging
from labkit import Client, message
from labkit.course.files.cell_kinds import Cell
from labkit.nodes.handles.program import HostedProgram, LocalProgram
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.copying import copied


class Colour(Enum):
    RED = "red"


@message
class Box:
    content: object


@message
class Price:
    cents: int

    def __init__(self, euros):
        object.__setattr__(self, "cents", 100 * euros)


class Recorder(Client):
    def on_start(self):
        self.seen = [self.storage.get("saved")]

    def on_message(self, source, message):
        self.seen.append(message.content)
        self.source = source

    def on_timer(self, name):
        self.seen.append(name)

    def on_invoke(self, operation):
        self.seen += [operation.key, operation.value]
        self.operation = operation


def received(value, program_class=LocalProgram):
    """Return the objects that a program gets for `value`, through each kind of input."""
    arguments = []
    program = program_class({"Recorder": Recorder, "record": arguments.append})
    handle = program.handle("Recorder", "c1", ["n1"], ["n1", "c1"], "seed")
    handle.start({"saved": value}, 1, 0)
    handle.deliver("n1", Box(value), 0)
    handle.fire(value, 0)
    handle.invoke(Operation(1, "c1", "c1", "put", value, value), 0)
    program.call("record", value)
    assert len(handle.node.seen + arguments) == 6
    return handle.node.seen + arguments


@pytest.mark.parametrize(
    "value", ["get", b"get", 9999, 1 << 70, -0.0, ("a", 1), frozenset({1}), Box("a"), Price(2)], ids=repr
)
def test_every_input_is_an_equal_copy(value):
    for copy in received(value):
        assert (copy, repr(copy)) == (value, repr(value))
        assert copy is not value


def test_nested_values_are_copied():
    for copy in received((Box(frozenset({"get"})),)):
        assert next(iter(copy[0].content)) is not "get"  # noqa: F632


@pytest.mark.parametrize("value", [None, True, Colour.RED], ids=repr)
def test_a_singleton_keeps_its_identity(value):
    assert all(copy is value for copy in received(value))


def test_ids_and_function_names_are_copied():
    own, peer, function = "c1", "n1", "put"
    handle = LocalProgram({"Recorder": Recorder}).handle("Recorder", own, [peer], [own, peer], "seed")
    handle.start({}, 1, 0)
    handle.deliver(peer, Box(None), 0)
    handle.invoke(Operation(1, own, own, function), 0)
    node = handle.node
    pairs = [(node.id, own), (node.peers[0], peer), (node.source, peer), (node.operation.f, function)]
    assert [(one == other, one is other) for one, other in pairs] == [(True, False)] * 4


def test_a_process_that_decodes_its_inputs_does_not_copy_them_again():
    value = Box("a")
    assert all(copy is value for copy in received(value, HostedProgram))


@pytest.mark.slow
@pytest.mark.parametrize("host", ["local", "process"])
@pytest.mark.parametrize("operator", ["==", "is"])
def test_comparing_strings_with_is_fails_here_and_in_the_grader(host, operator):
    lab = open_lab("01")
    cell = lab.exercises["1.3"]
    answer = "GET = 'get'\n" + cell.solved.replace('case "get":', f"case _ if request.f {operator} GET:")
    assert "request.f " + operator in answer
    program = Work(lab, {0: [Cell(lab.ids[cell], answer)]}).program("1.3")
    names = {check.name for check in lab.checks if check.exercise == "1.3"}
    with judging(lab, host) as judge:
        verdicts = judge.verdicts(program, names, lambda _: "public", "small")
    assert all(verdict.passed for verdict in verdicts) == (operator == "==")


@pytest.mark.parametrize("members", [frozenset([7, 15]), frozenset(range(40)) - frozenset(range(3, 33))])
def test_a_copied_set_keeps_its_order_of_iteration(members):
    assert list(copied(members)) == list(members)


def test_a_client_gets_every_field_of_its_operation():
    operation = Operation(*(f"the {field.name}" for field in fields(Operation)))
    handle = LocalProgram({"Recorder": Recorder}).handle("Recorder", "c1", ["n1"], ["n1", "c1"], "seed")
    handle.start({}, 1, 0)
    handle.invoke(operation, 0)
    assert astuple(handle.node.operation) == astuple(operation)
