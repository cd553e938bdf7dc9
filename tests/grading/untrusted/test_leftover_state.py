"""A node's process is reused if the program has only constants, and never after its state has changed."""

from typing import Any

import pytest

from grading.untrusted.leftover_state import LeftoverState
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

IMPORTS = """
import abc, argparse, collections, contextlib, dataclasses, datetime, decimal, enum, functools, io, itertools
import operator, pathlib, random, re, struct, types, typing
"""
COUNTER = "def counter():\n n = 0\n def f():\n  nonlocal n\n  n += 1\n return f\n"
BOX = "class Box:\n def __init__(self, item): self.item = item\n"
WRAPS = "def logged(f):\n @functools.wraps(f)\n def wrapper(*given): return f(*given)\n return wrapper\n"

CONSTANTS = {
    "values": ("X = datetime.timedelta(1), decimal.Decimal(1), pathlib.Path('a'), re.compile('a')", "X"),
    "helpers": ("X = struct.Struct('I'), operator.itemgetter(0), functools.partial(max, 1)", "X[2](2)"),
    "sentinel": ("X = object(), re.I", "X"),
    "types": ("T = typing.TypeVar('T')\nX = typing.NewType('X', int), list[T], int | None, typing.Any", "X"),
    "settings": ("X = types.SimpleNamespace(a=[1]), argparse.Namespace(b=2)", "X[0].a, vars(X[1])"),
    "own object": (f"{BOX}X = Box({{'a': [1]}})", "vars(X)"),
    "dataclass": ("@dataclasses.dataclass(slots=True)\nclass S:\n a: list = dataclasses.field("
        "default_factory=list)\nX = S()", "repr(X), S()"),
    "named tuple": ("X = collections.namedtuple('X', 'a')(1)", "X._asdict()"),
    "Flag": ("F = enum.Flag('F', 'A B C')", "F.A | F.B, ~F.A"),
    "decorator": (f"{WRAPS}@logged\ndef f(n=1): pass", "f()"),
    "decorator factory": ("def times(n):\n return lambda f: lambda: f() * n\nf = times(2)(int)", "f()"),
    "table of handlers": ("X = {int: lambda: 1}", "X[int]()"),
    "singledispatchmethod": ("class C:\n @functools.singledispatchmethod\n def f(self, x): pass\n"
        " @f.register\n def _(self, x: int): pass", "C().f(1)"),
    "methods": ("class C(abc.ABC):\n @functools.cached_property\n def a(self): return super().__hash__()\n"
        " @contextlib.contextmanager\n def b(self): yield", "C().a, C().b()"),
    "imported functions": ("from random import randint\nfrom time import time", "randint(1, 2), time()"),
}  # fmt: skip
STATE = {
    "nested list": ("X = {'a': ([],)}", "X['a'][0].append(1)"),
    "item moved between lists": ("X = [1], []", "X[1].append(X[0].pop())"),
    "renamed key": ("X = {'a': 1}", "X['b'] = X.pop('a')"),
    "order of a dict": ("X = collections.OrderedDict(a=1, b=1)", "X.move_to_end('a')"),
    "defaultdict": ("X = collections.defaultdict(int)", "X['a']"),
    "deque": ("X = collections.deque([1, 2])", "X.rotate()"),
    "attribute": (f"{BOX}X = [Box(0)]", "X[0].item += 1"),
    "slot": ("class S:\n __slots__ = ('n',)\nX = S()", "X.n = 1"),
    "attribute of a tuple": ("class T(tuple): pass\nX = T()", "X.n = 1"),
    "generator in a dict": ("X = {'a': random.Random(1)}", "X['a'].random()"),
    "buffer in an object": (f"{BOX}X = Box(io.StringIO())", "X.item.write('a')"),
    "subclass of a buffer": ("class B(io.StringIO): pass\nX = B()", "X.write('a')"),
    "bytearray": ("X = [bytearray(1)]", "X[0][0] = 1"),
    "iterator": ("X = iter(collections.deque([1]))", "next(X)"),
    "counter in a partial": ("X = functools.partial(next, itertools.count())", "X()"),
    "decimal context": ("X = decimal.Context()", "X.prec = 3"),
    "bound method": ("take = [1, 2].pop", "take()"),
    "closure": (f"{COUNTER}f = counter()", "f()"),
    "closure in a table": (f"{COUNTER}X = {{'a': counter()}}", "X['a']()"),
    "closure under a decorator": (f"{COUNTER}{WRAPS}f = logged(counter())", "f()"),
    "closure in a property": (f"{COUNTER}class C:\n a = property(lambda self, f=counter(): f())", "C().a"),
    "function attribute": ("def f(): pass", "f.calls = 1"),
    "default of __init__": ("class C:\n def __init__(self, a=[]): a.append(1)", "C()"),
    "default under singledispatch": ("@functools.singledispatch\ndef f(x): pass\n"
        "f.register(int, lambda x, a=[]: a.append(1))", "f(1)"),
    "nested class": ("class A:\n class B:\n  n = 0", "A.B.n += 1"),
    "attribute of an Enum": ("E = enum.Enum('E', 'A')\nE.n = 0", "E.n += 1"),
    "attribute of a member": ("E = enum.Enum('E', 'A')", "E.A.n = 1"),
    "value of a member": ("E = enum.Enum('E', {'A': []})", "E.A.value.append(1)"),
    "cached list in a table": ("X = [functools.cache(lambda: [])]", "X[0]().append(1)"),
    "incomparable value": ("class C:\n def __eq__(self, other): 1 / 0\nX = 1", "global X; X = C()"),
}  # fmt: skip


def used(top: str, line: str) -> LeftoverState:
    """Load a program, run `line` in one of its functions, and return the record from before that call."""
    main = Section("main.py", f"{IMPORTS}\n{top}\ndef use():\n {line}")
    loaded = Bundle(sections=(main,), modules=(Section("other.py", ""),)).load()
    assert loaded.problems == []
    leftover = LeftoverState(loaded.namespace)
    use: Any = loaded.namespace["use"]
    use()
    return leftover


@pytest.mark.parametrize("name", CONSTANTS)
def test_constants_do_not_prevent_reuse(name: str) -> None:
    assert used(*CONSTANTS[name]).prepare_reuse()


@pytest.mark.parametrize("name", STATE)
def test_changed_state_prevents_reuse(name: str) -> None:
    assert not used(*STATE[name]).prepare_reuse()
