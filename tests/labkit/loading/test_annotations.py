"""No annotation keeps a program from loading, and annotations that can be evaluated keep their values."""

from __future__ import annotations

from textwrap import dedent

import pytest

from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.labkit.course.saved_work.hand_in_folder import folder  # noqa: F401
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401

IMPORTS = """
import dataclasses, enum, functools, inspect, typing
from dataclasses import InitVar, dataclass
from typing import ClassVar, Generator, NamedTuple, NotRequired, Optional, TypedDict
from labkit import exercise, message
from labkit.nodes.plain_data.plain import NotPlainData

def refuses(make):
    try:
        make()
    except NotPlainData:
        return True
    return False
"""
FAILING = [
    "Generator[int]",
    "list[int] | 'Later'",
    "int | None | 'Later'",
    "callable | None",
    "Optional[int, str]",
    "Later",
    "tuple[Later, ...] | None",
    "Undefined",
    "typing.Missing",
]
PLACES = """
LIMIT: {0} = 3
def function(a: {0}, /, b: {0} = 1, *c: {0}, d: {0} = 1, **e: {0}) -> {0}:
    def nested(x: {0}) -> {0}:
        self: {0} = x
        return self
    class Local:
        value: {0} = nested(a)
    return Local.value
async def coroutine(a: {0}): ...
try:
    TRIED: {0} = 4
except ImportError:
    def fallback(a: {0}): ...
class Plain:
    value: {0} = 5
    def method(self, a: {0}) -> {0}:
        return a
class Colour(enum.Enum):
    RED: {0} = 6
@dataclass
class Data:
    value: {0}
class Pair(NamedTuple):
    value: {0}
class Row(TypedDict):
    value: {0}
@message
class Sent:
    value: {0}
@message
@dataclass(frozen=True)
class Both:
    value: {0}
@dataclass(frozen=True)
@message
class Reversed:
    value: {0}
class Later: ...
def result():
    made = [one(None).value for one in (Data, Pair, Sent, Both, Reversed)]
    values = [function(1), Plain().method(2), LIMIT, TRIED, Plain.value, *(one.value for one in Colour)]
    return values == [1, 2, 3, 4, 5, 6] and made == [None] * 5 and Row(value=1) == dict(value=1)
"""
READERS = {
    "a class that a message names before its definition": """
        @message
        class Tree:
            left: Tree | Leaf
        @message
        class Leaf: ...
        def result():
            return Tree(Tree(Leaf())).left.left == Leaf() and refuses(lambda: Tree(1))
        """,
    "local and nested classes and an alias in message fields": """
        def make():
            Term = int
            class Role(enum.Enum):
                LEADER = 1
            @message
            class Vote:
                class Kind(enum.Enum):
                    REAL = 1
                term: Term
                role: Role
                kind: Kind
            return Vote, Role.LEADER, Vote.Kind.REAL
        Vote, role, kind = make()
        def result():
            wrong = [("1", role, kind), (1, kind, kind), (1, role, role)]
            return Vote(1, role, kind).term == 1 and all(refuses(lambda: Vote(*one)) for one in wrong)
        """,
    "ClassVar and InitVar": """
        Shared = ClassVar[int]
        @dataclass
        class Counter:
            limit: Shared = 3
            last: ClassVar[Later] = None
            start: InitVar[Later]
            count: int = 0
            def __post_init__(self, start):
                self.count = start
        class Later: ...
        def result():
            (field,) = dataclasses.fields(Counter)
            return (field.name, field.type, Counter(2).count) == ("count", int, 2)
        """,
    "NamedTuple and TypedDict": """
        class Pair(NamedTuple):
            key: str
            value: int = 0
        class Row(TypedDict):
            key: str
            value: NotRequired[int]
        def result():
            return Pair.__annotations__ == {"key": str, "value": int} and Row.__optional_keys__ == {"value"}
        """,
    "singledispatch on a local class": """
        def result():
            class Local: ...
            @functools.singledispatch
            def kind(value):
                return "other"
            @kind.register
            def _(value: Local):
                return "local"
            return (kind(Local()), kind(1)) == ("local", "other")
        """,
    "a table that is built from annotations": """
        def handle(self, message: int): ...
        HANDLERS = {inspect.signature(handle).parameters["message"].annotation: handle}
        def result():
            return HANDLERS == {int: handle}
        """,
    "a generic class that reads a conditional name": """
        if True:
            N = 3
        class Log[T]:
            LIMIT = N
        def result():
            return True
        """,
    "an alias of a class whose calls depend on the run": """
        import random
        type Generator = random.Random | None
        def result():
            return Generator.__value__ == random.Random | None
        """,
    "an unpacked annotation": """
        Ts = typing.TypeVarTuple("Ts")
        class Plain:
            value: int = 0
            def method(self, *rest: *Ts) -> int: ...
        def result():
            return Plain.method.__annotations__["rest"] == typing.Unpack[Ts]
        """,
}
ANSWER = '\n@exercise("1.1")\ndef answer():\n    return result()\n'


def answer_of(source: str, form: str, header: str = "") -> object:
    """Load `source` in one of the forms that a program can have, and call its function ``result``."""
    source = header + IMPORTS + dedent(source)
    bundle = {
        "cell": Bundle("", (Section("cell 1", source + ANSWER),)),
        "graded cell": Bundle("", (Section("cell 1", source + ANSWER),)).pruned(),
        "main file": Bundle("", (Section("raft.py", source + ANSWER),), (), (Section("log.py", ""),)),
        "module": Bundle(
            "", (Section("raft.py", "from log import *" + ANSWER),), (), (Section("log.py", source),)
        ),
    }[form]
    loaded = bundle.load()
    assert (loaded.problems, loaded.omissions) == ([], [])
    return loaded.namespace["answer"]()


every_form = pytest.mark.parametrize("form", ["cell", "graded cell", "main file", "module"])


@pytest.mark.slow
@every_form
@pytest.mark.parametrize("annotation", FAILING)
def test_an_annotation_that_cannot_be_evaluated_is_harmless(annotation, form):
    assert answer_of(PLACES.format(annotation), form) is True


@every_form
@pytest.mark.parametrize("source", READERS.values(), ids=READERS)
def test_code_that_reads_annotations_gets_their_values(source, form):
    assert answer_of(source, form) is True


@every_form
def test_postponed_annotations_stay_strings(form):
    source = "def result(a: int = 0):\n    return result.__annotations__"
    assert answer_of(source, form, "from __future__ import annotations") == {"a": "int"}


@pytest.mark.parametrize("annotation", FAILING)
def test_the_kit_reads_a_signature_whose_annotation_cannot_be_evaluated(annotation):
    source = f"""
        from labkit import History, Node, check_linearizable, simulate
        class Model:
            def apply(self, state: {annotation}, operation): ...
        class Misspelt(Node):
            def on_mesage(self, source, message: {annotation}): ...
        @message
        class Sent:
            value: {annotation}
        def refusal(call):
            try:
                call()
            except TypeError as error:
                return str(error)
        def result():
            calls = [lambda: check_linearizable(History(), Model), lambda: simulate(Misspelt)]
            return [*map(refusal, calls), *inspect.signature(Sent).parameters]
        """
    assert answer_of(source, "main file") == [
        "pass Model(), with parentheses, and not the class itself",
        "the kit never calls Misspelt.on_mesage. Did you mean on_message?",
        "value",
    ]


def test_a_name_that_only_a_type_checker_imports_is_not_reported_as_missing():
    source = "class A:\n    a: UUID\n    def method(self, b: UUID):\n        def nested(c: UUID): ..."
    assert Bundle("", (Section("cell 1", source),)).load().missing_names() == []


def test_an_error_in_a_value_is_still_reported_with_its_line():
    (problem,) = Bundle("", (Section("cell 1", "class A:\n    a: B = 1\n    b: B = 1 / 0"),)).load().problems
    assert problem.endswith("cell 1, line 3, in A: b: B = 1 / 0")


def test_a_cell_runs_in_the_kernel_as_it_does_in_a_check(folder, kernel, capsys):
    kernel.run("def first(a: Later, b: int) -> None: ...\nclass Later: ...\nprint('defined')", "own-1")
    kernel.run("from __future__ import annotations", "own-2")
    kernel.run("def second(a: int): ...\nprint(first.__annotations__['b'], second.__annotations__)", "own-3")
    assert capsys.readouterr().out == "defined\n<class 'int'> {'a': 'int'}\n"
