"""Ordinary Python styles, for the program in ``variants``.

Each table varies one aspect of that program. Most entries are (top-level code, the expression that the nodes
use). Several styles share a program, so two entries must not give one name different meanings.
"""

from __future__ import annotations

import sys
from typing import NamedTuple

LIBRARY = """
import enum
from labkit.nodes.message import message

class Wire:
    @message
    class Ack:
        number: int

class Level(enum.IntEnum):
    HIGH = 2
"""
"""The source of ``library.py``, a second file of the program."""

Style = tuple[str, str]
_ACK = "    @message\n    class Ack:\n        number: int\n"
_BASE = "@message\nclass Base:\n    number: int\n"
_FLAGS = "\n    A = 1\n    B = 2\n    C = 4\n    AB = 3"
_CHAIN = (
    "@message\nclass Cons:\n    rest: {}\n"
    "def chain(n):\n    return functools.reduce(lambda rest, _: Cons(rest), range(n), None)"
)
_BASE_FIELDS = """
class Ordered(enum.Enum): ...
class Duties(Ordered):
    BACKUP = 1
class Grade(enum.IntEnum):
    GOOD = 3
@message
class Shape: ...
@message
class Square(Shape):
    side: int
@message
class Bases:
    role: enum.Enum
    roles: tuple[Ordered, ...]
    shape: Shape | None
    done: Done
@message
class Finished(Done):
    at: int
BASES = Bases(Duties.BACKUP, (Duties.BACKUP,), Square(Grade.GOOD), Finished(Grade.GOOD, 2))
"""
_SUBCLASS_CHAIN = "@message\nclass Rest: ...\n" + _CHAIN.format("Rest | None").replace("Cons:", "Cons(Rest):")
_NEST = "def nest(n, wrap):\n    return functools.reduce(lambda inner, _: wrap(inner), range(n), 0)"

ACKS: dict[str, Style] = {
    "top level": ("@message\nclass Ack:\n    number: int", "Ack"),
    "annotations that name a later class": (
        "@message\nclass Ack:\n    number: int\n    last: Later | None = None\n"
        "    def copy(self) -> Ack | Undefined: ...\n@message\nclass Later: ...",
        "Ack",
    ),
    "nested": (f"class Msg:\n{_ACK}", "Msg.Ack"),
    "namesakes": (f"class One:\n{_ACK}        other: str\nclass Two:\n{_ACK}", "Two.Ack"),
    "namesake of a given class": (f"class Msg:\n{_ACK.replace('Ack', 'Put')}", "Msg.Put"),
    "nested in a message": (f"@message\nclass Outer:\n    x: int\n{_ACK}", "Outer.Ack"),
    "alias": (f"class Msg:\n{_ACK}Reply = Msg.Ack", "Reply"),
    "function": (f"def make():\n{_ACK}    return Ack\nFirst, Second = make(), make()", "First"),
    "dict": (f"def make():\n{_ACK}    return Ack\nKINDS = {{k: make() for k in 'ab'}}", "KINDS['b']"),
    "closure": (f"def make():\n{_ACK}    return lambda: Ack\nack_class = make()", "ack_class()"),
    "cache": (f"@functools.cache\ndef make():\n{_ACK}    return Ack\nREADY = bool(make())", "make()"),
    "type": (
        "NS = types.SimpleNamespace(a=message(type('an ack', (), {'__annotations__': {'number': int}})))",
        "NS.a",
    ),
    "looked up by name": (
        "import sys\nAnswer = message(type('Ack', (), {'__annotations__': {'number': int}}))",
        "getattr(sys.modules[__name__], 'Answer')",
    ),
    "other module": ("import library", "library.Wire.Ack"),
    "subclass": (f"{_BASE}@message\nclass Ack(Base):\n    term: int = 0", "Ack"),
    "undecorated subclass": (f"{_BASE}class Ack(Base):\n    pass", "Ack"),
    "own constructor": (
        f"{_BASE}class Ack(Base):\n    def __init__(self, *, number):\n        super().__init__(number)",
        "Ack",
    ),
    "dataclass subclass": (
        f"{_BASE}@dataclasses.dataclass(frozen=True)\nclass Ack(Base):\n    term: int = 0",
        "Ack",
    ),
    "keyword only": ("@message(kw_only=True, order=True)\nclass Ack:\n    number: int", "Ack"),
    "post_init": (
        "@message\nclass Ack:\n    number: int\n    hops: int = 0\n"
        "    def __post_init__(self): object.__setattr__(self, 'hops', self.hops + 1)",
        "Ack",
    ),
    "private field": ("@message\nclass _Ack:\n    number: int\n    _hops: int = 0", "_Ack"),
    "generic": ("T = typing.TypeVar('T')\n@message\nclass Ack(typing.Generic[T]):\n    number: T", "Ack"),
    "type parameter": ("@message\nclass Ack[T]:\n    number: T", "Ack"),
}

DONES: dict[str, Style] = {
    "given": ("", "Done"),
    "subclass": ("@message\nclass MyDone(Done):\n    hint: str = 'n1'", "MyDone"),
    "undecorated subclass": ("class MyDone(Done):\n    pass", "MyDone"),
}

PEERS: dict[str, Style] = {
    "str": ("", "'n2'"),
    "StrEnum": ("class Peer(enum.StrEnum):\n    BACKUP = 'n2'", "Peer.BACKUP"),
    "subclass of str": ("class Peer(str):\n    pass", "Peer('n2')"),
}

VALUES: dict[str, Style] = {
    "str": ("", "'retry'"),
    "scalars": ("", "(None, True, -0.0, 1e308, b'\\xff', 2**64, -(2**4000), ())"),
    "surrogate": ("", "'a\\udc80'"),
    "frozenset": ("", "frozenset({(1, b'x'), 0.5, Phase.IDLE, Done(1), frozenset({2**70})})"),
    "given Enum": ("", "Phase.IDLE"),
    "nested Enum": ("class Box:\n    class Phase(enum.Enum):\n        X = enum.auto()", "Box.Phase.X"),
    "Enum alias": ("class Role(enum.Enum):\n    LEADER = 1\n    PRIMARY = 1", "Role.PRIMARY"),
    "Enum of objects": ("class Size(enum.Enum):\n    S = (1, 2.5)\n    _M = None", "(Size.S, Size._M)"),
    "functional Enum": ("Op = enum.Enum('Op', ['in progress', 'class', 'name'])", "tuple(Op)"),
    "large Enum": ("Big = enum.Enum('Big', {f'M{n}': f'{n:200}' for n in range(300)})", "Big.M299"),
    "Enum with repr": ("class Mood(enum.Enum):\n    A = 1\n    def __repr__(self): return 'a'", "Mood.A"),
    "IntEnum": ("class Rank(enum.IntEnum):\n    LOW = 0", "Rank.LOW"),
    "StrEnum": ("class Word(enum.StrEnum):\n    GO = enum.auto()", "Word.GO"),
    "str and Enum": ("class Tag(str, enum.Enum):\n    A = 'a'", "Tag.A"),
    "float and Enum": ("class Wait(float, enum.Enum):\n    LONG = 'inf'", "Wait.LONG"),
    "empty Flag": (f"class Duty(enum.Flag):{_FLAGS}", "Duty(0)"),
    "combined Flag": (f"class Bits(enum.Flag):{_FLAGS}", "(Bits.A | Bits.C, Bits.AB, ~Bits.A)"),
    "IntFlag": (f"class Mask(enum.IntFlag):{_FLAGS}", "(Mask(0), Mask.A | Mask.C, Mask(8))"),
    "Enum of another module": ("from library import Level as Priority", "Priority.HIGH"),
    "Enum of Python": ("from uuid import SafeUUID", "SafeUUID.safe"),
    "fields that are declared with base classes": (_BASE_FIELDS, "BASES"),
    "linked messages": (_CHAIN.format("'Cons | None'"), "chain(49)"),
    "deep tuples": (_NEST, "nest(50, lambda inner: (inner,))"),
}
"""Plain data. Each is used as a field of a message, as a saved value, as a timer name and as an attribute."""

NEW_VALUES: dict[str, Style] = {
    "frozendict": (
        "",
        "frozendict({'b': (1,), 2: frozendict(), Phase.IDLE: Done(1), frozendict(a=0.5): None})",
    ),
    "frozendict field": (
        "@message\nclass Clock:\n    counts: frozendict[str, int]\n    rest: frozendict | None = None",
        "Clock(frozendict(n2=1, n1=2), frozendict())",
    ),
    "lazily imported Enum": ("lazy from calendar import Month", "Month.MAY"),
}
"""The plain data that needs Python 3.15."""

if sys.version_info >= (3, 15):
    VALUES |= NEW_VALUES

_NAMED = "class Point(typing.NamedTuple):\n    x: int"
_FROZEN = "@dataclasses.dataclass(frozen=True)\nclass Item:\n    x: int"
_LATE_ENUM = "def late():\n    return enum.Enum('Late', 'A').A"
_LATE_MESSAGE = f"def later():\n{_ACK}    return Ack(1)"

ATTRIBUTES: dict[str, Style] = {
    "floats": ("", "[float('inf'), float('nan'), {-float('inf'): {float('inf')}}]"),
    "infinity": ("", "float('inf')"),
    "huge int": ("", "[10**5000]"),
    "large string": ("", "'x' * 1_100_000"),
    "oversized string": ("", "['x' * 10**6] * 20"),
    "named tuples": (f"{_NAMED}\nPair = collections.namedtuple('Pair', 'a b')", "[Point(1), Pair([], {})]"),
    "dataclass": (_FROZEN, "{Item(1): [Item(2)]}"),
    "subclasses": (
        "KINDS_OF = [type('Sub', (kind,), {}) for kind in (int, float, str, bytes, tuple, list, dict, set)]",
        "[kind() for kind in KINDS_OF]",
    ),
    "keys": ("", "dict.fromkeys([None, 1.5, b'k', (1, 2), frozenset('ab'), Phase.IDLE, Done(1), int, len])"),
    "collections": (
        "",
        "[collections.defaultdict(list, a=[1]), collections.Counter('aab'), collections.OrderedDict(b=1), "
        "collections.deque([Done(1)]), bytearray(2), range(3), 1j]",
    ),
    "functions": ("", "[lambda: 0, self.on_timer, functools.partial(max, 1), Server, weakref.ref(Server)]"),
    "iterators": ("", "[(n for n in ()), iter([1]), itertools.count(1), itertools.cycle('ab')]"),
    "logger": ("", "logging.getLogger(__name__).getChild('n')"),
    "objects": (
        "class Slotted:\n    __slots__ = ('a', 'unset')\n    def __init__(self, a): self.a = a",
        "[Slotted(self), {Slotted(1)}, collections.deque([Slotted(2)]), collections.defaultdict(Slotted)]",
    ),
    "raising methods": (
        "class Rude:\n    def __repr__(self): 1 / 0\n    def __eq__(self, other): 1 / 0",
        "[Rude(), 'kept']",
    ),
    "cycles": (
        "def clique():\n    all = [[] for _ in range(20)]\n    for one in all: one += all\n    return all",
        "clique()",
    ),
    "graph of objects": (
        "class Vertex:\n    def __init__(self, parents): self.parents = parents\n"
        "def rounds(n):\n    parents = rounds(n - 1) if n else []\n"
        "    return [Vertex([*parents]) for _ in 'abcd']",
        "rounds(14)",
    ),
    "deep lists": (_NEST, "nest(2000, lambda inner: [inner])"),
    "deep dicts": (_NEST, "nest(70, lambda inner: {'k': inner})"),
    "deep sets": (_NEST, "nest(70, lambda inner: frozenset({inner}))"),
    "classes made in a handler": (f"{_LATE_ENUM}\n{_LATE_MESSAGE}", "[late(), {later()}]"),
    "Enum that was not imported": ("", "[http.HTTPMethod.GET]"),
}

NODES = {
    "ordinary": "pass",
    "slots": "__slots__ = ('copy', 'extra', *STATE_NAMES)",
    "slots and dict": "__slots__ = ('extra', '__dict__')",
    "annotation that cannot be evaluated": "leader: 'NodeId' | None = None",
    "property": "broken = property(lambda self: 1 / 0)",
}

REFUSED: dict[str, tuple[Style, str]] = {
    "named tuple": ((_NAMED, "Point(1)"), "Use @message to define Point"),
    "dataclass": ((_FROZEN, "Item(1)"), "Use @message to define Item"),
    "subclass of int": (("class Term(int):\n    pass", "Term(1)"), "Use int(...)"),
    "Counter": (("", "collections.Counter()"), "Use a sorted tuple of (key, value) pairs"),
    "deque": (("", "collections.deque()"), "Use a tuple"),
    "infinity": (("", "float('inf')"), "not a finite number"),
    "huge int": (("", "10**5000"), "the limit is 4096"),
    "deep tuples": ((_NEST, "nest(60, lambda inner: (inner,))"), "nested too deeply"),
    "linked messages": ((_CHAIN.format("'Cons | None'"), "chain(60)"), "nested too deeply"),
    "linked messages of any type": ((_CHAIN.format("object"), "chain(60)"), "nested too deeply"),
    "linked messages of a base class": ((_SUBCLASS_CHAIN, "chain(60)"), "nested too deeply"),
    "Enum made in a handler": ((_LATE_ENUM, "late()"), "Define it at the top level"),
    "message made in a handler": ((_LATE_MESSAGE, "later()"), "Define it at the top level"),
    "Enum that was not imported": (("", "http.HTTPMethod.GET"), "Add `from http import HTTPMethod`"),
}
"""Values that cannot cross a process boundary, each with a part of the error message."""


class State(NamedTuple):
    """A way to remember the owner of a lock in ``self.it``."""

    start: str
    """The first value of ``self.it``."""
    take: str
    """The statements that make `n`, which is 1 or 2, the owner."""
    owner: str
    """An expression that gives the owner, or 0 for a free lock, if ``self.it`` is intact."""
    definitions: str = ""


def _by_identity(definitions: str, values: str) -> State:
    """The lock holds one of three `values`, and recognizes it with ``is``."""
    owner = f"next((n for n, one in enumerate({values}) if one is self.it), None)"
    return State(f"{values}[0]", f"self.it = {values}[n]", owner, definitions)


def _field(start: str, definitions: str = "") -> State:
    """The lock assigns to an attribute of an object."""
    return State(start, "self.it.owner = n", "self.it.owner", definitions)


def _computed(expression: str, definitions: str = "") -> State:
    """The lock holds a number, which `expression` computes from `n`."""
    return State("0", f"self.it = {expression}", "self.it", definitions)


_OWNED = "\n    def __init__(self): self.owner = 0"

STATES: dict[str, State] = {
    # Identity
    "object sentinel": _by_identity("FREE, ONE, TWO = object(), object(), object()", "(FREE, ONE, TWO)"),
    "sentinels in a table": _by_identity("MARKS = [object() for _ in range(3)]", "MARKS"),
    "sentinels of a class": _by_identity(
        "class Token: ...\nclass Tokens:\n    ALL = Token(), Token(), Token()", "Tokens.ALL"
    ),
    "sentinel in a container": State(
        "{'owner': [NOBODY]}",
        "self.it['owner'].append(n)",
        "sum(self.it['owner'][1:]) if self.it['owner'][0] is NOBODY else None",
        "NOBODY = object()",
    ),
    "sentinel in an object": State(
        "types.SimpleNamespace(owner=VACANT)",
        "self.it.owner = n",
        "0 if self.it.owner is VACANT else self.it.owner",
        "class Vacant: ...\nVACANT = Vacant()",
    ),
    "sentinel as a key": State("{KEY: 0}", "self.it[KEY] = n", "self.it.get(KEY)", "KEY = object()"),
    "sentinel as a default": State(
        "unset()",
        "self.it = n",
        "0 if self.it is unset() else self.it",
        "def unset(value=object()): return value",
    ),
    "sentinel of the node": State(
        "[object()] * 2", "self.it[1] = n", "0 if self.it[0] is self.it[1] else self.it[1]"
    ),
    "singletons of Python": _by_identity("", "(..., NotImplemented, dataclasses.MISSING)"),
    "classes as states": _by_identity("class Idle: ...\nclass Busy(Idle): ...", "(Idle, Busy, int)"),
    "functions as states": _by_identity("def idle(): ...\nbusy = lambda: 1", "(idle, busy, len)"),
    "frozen dataclass constants": _by_identity(
        "@dataclasses.dataclass(frozen=True)\nclass Mode:\n    name: str\nMODES = tuple(map(Mode, 'abc'))",
        "MODES",
    ),
    "Enum members": _by_identity("Owner = enum.StrEnum('Owner', 'NONE ONE TWO')", "list(Owner)"),
    "methods as states": State(
        "self.on_start", "self.it = self.take if n == 1 else self.facts",
        "[self.on_start, self.take, self.facts].index(self.it)",
    ),
    # Aliasing
    "one list in two places": State("[[0]] * 2", "self.it[0][0] = n", "self.it[1][0]"),
    "log with an index": State(
        "Log()",
        "self.it.entries[0].owner = n",
        "self.it.by_key['k'].owner",
        "@dataclasses.dataclass\nclass Record:\n    owner: int = 0\n"
        "class Log:\n    def __init__(self):\n        self.entries = [Record()]\n"
        "        self.by_key = {'k': self.entries[0]}",
    ),
    "view of a dict": State(
        "(votes := {}), votes.keys()", "self.it[0][n] = True", "sum(self.it[1])"
    ),
    "bound method of a list": State("(log := [0]), log.append", "self.it[1](n)", "self.it[0][-1]"),
    "doubly linked list": State(
        "Ring(Ring())",
        "self.it.next.next.owner = n",
        "self.it.owner",
        "class Ring:\n    def __init__(self, other=None):\n        self.owner, self.next = 0, other\n"
        "        if other: other.next = self",
    ),
    "helper that knows its node": State(
        "Helper(self)",
        "self.it.owner = n",
        "self.it.owner if self.it.node is self else None",
        "class Helper:\n    def __init__(self, node): self.node, self.owner = node, 0",
    ),
    # Order, and equal values of different types
    "order of a dict": State("dict.fromkeys((1, 2, 0))", "self.it[n] = self.it.pop(n)", "[*self.it][-1]"),
    "OrderedDict": State(
        "collections.OrderedDict.fromkeys((1, 2, 0))", "self.it.move_to_end(n)", "next(reversed(self.it))"
    ),
    "equal numbers": State("1", "self.it = (True, 1.0)[n - 1]", "(int, bool, float).index(type(self.it))"),
    # Containers and values of the standard library
    "deque": State("collections.deque([0], maxlen=1)", "self.it.append(n)", "self.it[0]"),
    "heapq": State("[(5, 0), (7, 0)]", "heapq.heappush(self.it, (n, n))", "self.it[0][1]", "import heapq"),
    "max-heap": State("[0]", "heapq.heappush_max(self.it, n)", "self.it[0]", "import heapq"),
    "bisect": State("[0, 9]", "bisect.insort(self.it, n)", "self.it[-2]", "import bisect"),
    "set": State("{0}", "self.it ^= {0, n}", "min(self.it)"),
    "Counter": State("collections.Counter([0])", "self.it[n] += 2", "self.it.most_common(1)[0][0]"),
    "defaultdict with a lambda": State(
        "collections.defaultdict(lambda: 7)", "self.it['owner'] += n", "self.it.get('owner', 7) - 7"
    ),
    "nested defaultdict": State(
        "collections.defaultdict(lambda: collections.defaultdict(set))",
        "self.it['term']['votes'].add(n)",
        "sum(self.it['term']['votes']) if self.it else 0",
    ),
    "defaultdict with a closure": State(
        "collections.defaultdict(lambda: len(self.peers))",
        "self.it['owner'] *= n",
        "self.it.get('owner', 0) // len(self.peers)",
    ),
    "ChainMap": State(
        "collections.ChainMap({}, {'owner': 0})",
        "self.it = self.it.new_child({'owner': n})",
        "self.it['owner'] + self.it.maps[-1]['owner']",
    ),
    "UserDict": State("collections.UserDict(owner=0)", "self.it['owner'] = n", "self.it['owner']"),
    "subclass of dict": State(
        "Table()",
        "self.it['owner'] = n",
        "self.it['owner']",
        "class Table(dict):\n    def __missing__(self, key): return 0",
    ),
    "subclass of set": State(
        "Votes()",
        "self.it.add(n)",
        "self.it.total()",
        "class Votes(set):\n    def total(self): return sum(self)",
    ),
    "array": State("array.array('q', [0])", "self.it[0] = n", "self.it[0]", "import array"),
    "graphlib": State(
        "graphlib.TopologicalSorter()",
        "self.it.add(n, 0)",
        "sum(copy.deepcopy(self.it).static_order())",
        "import copy, graphlib",
    ),
    "bytearray": State("bytearray(1)", "self.it[0] = n", "self.it[0]"),
    "StringIO": State("io.StringIO()", "self.it.write('x' * n)", "self.it.tell()", "import io"),
    "queue": State("queue.PriorityQueue()", "self.it.put(n)", "sum(self.it.queue)", "import queue"),
    "SimpleNamespace": _field("types.SimpleNamespace(owner=0)"),
    "MappingProxyType": State(
        "NO_OWNER",
        "self.it = types.MappingProxyType({'owner': n})",
        "self.it['owner']",
        "NO_OWNER = types.MappingProxyType({'owner': 0})",
    ),
    "range and slice": State(
        "range(0), slice(0)", "self.it = range(n), slice(n)", "len(self.it[0][self.it[1]])"
    ),
    "Fraction": State(
        "Fraction(0)", "self.it += Fraction(n, 49)", "int(self.it * 49)", "from fractions import Fraction"
    ),
    "Decimal": State(
        "Decimal(1)", "self.it *= Decimal('1.0') ** n", "-self.it.as_tuple().exponent",
        "from decimal import Decimal",
    ),
    "datetime": State(
        "EPOCH",
        "self.it += datetime.timedelta(days=n)",
        "(self.it - EPOCH).days",
        "import datetime\nEPOCH = datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)",
    ),
    "UUID": State("uuid.NIL", "self.it = uuid.UUID(int=n)", "self.it.int", "import uuid"),
    "struct": State(
        "HEADER.pack(0)",
        "self.it = HEADER.pack(n)",
        "HEADER.unpack(self.it)[0]",
        "import struct\nHEADER = struct.Struct('>I')",
    ),
    "re": State(
        "re.compile('')", "self.it = re.compile('a' * n, re.I)", "self.it.match('AA').end()", "import re"
    ),
    "hashlib": State(
        "hashlib.sha256()",
        "self.it.update(bytes(n))",
        "[hashlib.sha256(bytes(n)).digest() for n in range(3)].index(self.it.digest())",
        "import hashlib",
    ),
    "NumPy array": State("np.zeros(2, int)", "self.it[1] = n", "int(self.it.sum())", "import numpy as np"),
    "seeded generator": State(
        "random.Random(0)",
        "self.it.seed(n)",
        "[random.Random(n).getstate() for n in range(3)].index(self.it.getstate())",
        "import random",
    ),
    # Iterators and functions
    "count": State("itertools.count()", "for _ in range(n): next(self.it)", "int(repr(self.it)[6:-1])"),
    "list iterator": State(
        "iter([1, 2])", "for _ in range(n): next(self.it, 0)", "2 - self.it.__length_hint__()"
    ),
    "generator": State(
        "(echo(), 0)",
        "self.it = self.it[0], next(self.it[0]) * n",
        "self.it[1]",
        "def echo():\n    while True: yield 1",
    ),
    "closure": State("lambda: 0", "self.it = lambda: n", "self.it()"),
    "closure with nonlocal": State(
        "make_cell()",
        "self.it(n)",
        "self.it()",
        "def make_cell():\n    value = 0\n    def cell(new=None):\n        nonlocal value\n"
        "        value = new or value\n        return value\n    return cell",
    ),
    "partial": State(
        "functools.partial(max, 0)",
        "self.it = functools.partial(max, functools.Placeholder, n)",
        "self.it(0)",
    ),
    "cached function": _computed(
        "triangle(n) // 2 + 1", "@functools.cache\ndef triangle(n): return n and n + triangle(n - 1)"
    ),
    "singledispatchmethod": _computed(
        "Visitor().visit(n)",
        "class Visitor:\n    @functools.singledispatchmethod\n    def visit(self, value): return None\n"
        "    @visit.register\n    def _(self, value: int): return value",
    ),
    "context manager": State(
        "[0]",
        "with committing(self.it) as draft: draft.append(n)",
        "self.it[-1]",
        "import contextlib\n@contextlib.contextmanager\ndef committing(log):\n"
        "    yield (draft := [])\n    log += draft",
    ),
    # Classes
    "mutable dataclass": _field("Lease()", "@dataclasses.dataclass\nclass Lease:\n    owner: int = 0"),
    "slotted dataclass": _field(
        "Slot(owner=0)",
        "@dataclasses.dataclass(slots=True, kw_only=True, order=True)\nclass Slot:\n    owner: int\n"
        "    waiting: list[int] = dataclasses.field(default_factory=list)",
    ),
    "field that equality ignores": _field(
        "Quiet()",
        "@dataclasses.dataclass(unsafe_hash=True)\nclass Quiet:\n"
        "    owner: int = dataclasses.field(default=0, compare=False, repr=False)",
    ),
    "message field that equality ignores": State(
        "Note(0)",
        "self.it = Note(n)",
        "self.it.owner",
        "@message\nclass Note:\n    owner: int = dataclasses.field(compare=False)",
    ),
    "class with slots": _field("Compact()", f"class Compact:\n    __slots__ = ('owner',){_OWNED}"),
    "class with a property": _field(
        "Guarded()",
        f"class Guarded:{_OWNED}\n    @property\n    def owner(self) -> int: return self.__owner\n"
        "    @owner.setter\n    def owner(self, n: int): self.__owner = n",
    ),
    "class with __getattr__": State(
        "Attributes()",
        "self.it.values['owner'] = n",
        "self.it.owner",
        "class Attributes:\n    def __init__(self): self.values = {'owner': 0}\n"
        "    def __getattr__(self, name):\n        if name != 'owner': raise AttributeError(name)\n"
        "        return self.values[name]",
    ),
    "cached_property": State(
        "Lazy()",
        "self.it.owners.append(n)",
        "sum(vars(self.it).get('owners', ()))",
        "class Lazy:\n    @functools.cached_property\n    def owners(self) -> list[int]: return []",
    ),
    "abstract class and protocol": State(
        "Concrete()",
        "self.it.give(n)",
        "self.it.owner if isinstance(self.it, Gives) and isinstance(self.it, Abstract) else None",
        "import abc\n@typing.runtime_checkable\nclass Gives(typing.Protocol):\n"
        "    def give(self, n: int): ...\n"
        "class Abstract(abc.ABC):\n    @abc.abstractmethod\n    def give(self, n: int) -> typing.Self: ...\n"
        f"class Concrete(Abstract):{_OWNED}\n    @typing.override\n    def give(self, n): self.owner = n",
    ),
    "dataclass functions": State(
        "Config(0)",
        "self.it = dataclasses.replace(self.it, owner=n)",
        "dataclasses.asdict(self.it)['owner'] if dataclasses.fields(Config)[0].default is MISSING else None",
        "from dataclasses import MISSING\n@dataclasses.dataclass(frozen=True)\nclass Config:\n    owner: int",
    ),
    "__post_init__ and InitVar": State(
        "Scaled(0, 1)",
        "self.it = Scaled(n, 1)",
        "self.it.owner - 1",
        "@dataclasses.dataclass\nclass Scaled:\n    owner: int\n    offset: dataclasses.InitVar[int]\n"
        "    def __post_init__(self, offset): self.owner += offset",
    ),
    "exception with arguments": State(
        "Refused(owner=0)",
        "self.it = Refused(owner=n)",
        "self.it.owner",
        "class Refused(Exception):\n    def __init__(self, *, owner):\n"
        "        super().__init__(f'held by {owner}')\n        self.owner = owner",
    ),
    "Enum with methods": State(
        "Step.FREE",
        "self.it = self.it.after(n)",
        "self.it.value",
        "@functools.total_ordering\nclass Step(enum.Enum):\n    FREE, ONE, TWO = range(3)\n"
        "    def __lt__(self, other): return self.value < other.value\n"
        "    def after(self, n): return max(self, Step(n))",
    ),
    "registered handlers": _computed(
        "HANDLERS[Done](Done(n))",
        "HANDLERS = {}\ndef handles(kind):\n    return lambda function: HANDLERS.setdefault(kind, function)\n"
        "@handles(Done)\ndef on_done(done): return done.number",
    ),
    "NamedTuple": State(
        "Ballot(0, [])",
        "self.it = self.it._replace(owner=n)",
        "self.it.owner",
        "class Ballot(typing.NamedTuple):\n    owner: int\n    votes: list[str]",
    ),
    "TypedDict": State(
        "Row(owner=0)",
        "self.it |= Row(owner=n)",
        "self.it['owner']",
        "class Row(typing.TypedDict):\n    owner: int\n    note: typing.NotRequired[typing.ReadOnly[str]]",
    ),
    # Python 3.10 to 3.14
    "match": State(
        "Held(0)",
        "match {'request': [Held(n), 'rest']}:\n"
        "    case {'request': [Held(1 | 2) as held, *_]}: self.it = held",
        "self.it.by",
        "@dataclasses.dataclass(frozen=True, slots=True)\nclass Held:\n    by: int",
    ),
    "zip, pairwise and batched": _computed(
        "sum(1 for _ in zip(itertools.pairwise(range(n + 1)), itertools.batched(range(n), 1), strict=True))"
    ),
    "ExceptionGroup": State(
        "Denied(0)",
        "try: raise ExceptionGroup('all', [Denied(n)])\n"
        "except* Denied as group: self.it = group.exceptions[0]",
        "self.it.args[0]",
        "class Denied(Exception): ...",
    ),
    "except without parentheses": State(
        "0", "try: {}[n]\nexcept KeyError, IndexError: self.it = n", "self.it"
    ),
    "tomllib": _computed("tomllib.loads(f'n = {n}')['n']", "import tomllib"),
    "generic class": _field(
        "Cell[int](0)",
        "class Cell[T: (int, str) = int]:\n    def __init__(self, owner: T): self.owner = owner",
    ),
    "generic function and alias": _computed(
        "first((n, 0))",
        "type Both[T] = tuple[T, T]\ndef first[T, *Ts, **P](pair: Both[T]) -> T: return pair[0]",
    ),
    "copy.replace": State(
        "(Term(0), Done(0))",
        "self.it = tuple(copy.replace(one, number=n) for one in self.it)",
        "min(one.number for one in self.it)",
        "import copy\n@dataclasses.dataclass(frozen=True)\nclass Term:\n    number: int",
    ),
    "deepcopy": State("[[0]]", "self.it = copy.deepcopy([[n]])", "self.it[0][0]", "import copy"),
    "t-string": State("t'owner {0}'", "self.it = t'owner {n}'", "self.it.values[0]"),
    "deferred annotations": _field(
        "Tree()",
        "@dataclasses.dataclass\nclass Tree:\n    owner: int = 0\n    left: Tree | Unknown | None = None",
    ),
    "annotations that are read": _computed(
        "n * len(typing.get_type_hints(Hinted)) * len(Hinted.__annotations__)", "class Hinted:\n    x: int"
    ),
    "postponed annotations": _field(
        "Postponed()",
        "from __future__ import annotations\n@dataclasses.dataclass\nclass Postponed:\n"
        "    owner: int = 0\n    LIMIT: typing.ClassVar[int] = 2",
    ),
    # Debugging
    "printed time stamp": State(
        "0",
        "debug_print(time.time(), time.monotonic(), datetime.datetime.now(), n)\nself.it = n",
        "self.it",
        "import datetime, time\ndef debug_print(*values):\n    print(*values)",
    ),
    "logging handler": State(
        "0",
        "LOG.info('owner %d', n)\nHANDLER.flush()\nself.it = n",
        "self.it",
        "LOG, HANDLER = logging.getLogger('lock'), logging.StreamHandler()\n"
        "HANDLER.setFormatter(logging.Formatter('%(asctime)s %(message)s'))",
    ),
    "import in a handler": State("0", "import json\nself.it = json.loads(str(n))", "self.it"),
}  # fmt: skip

NEW_STATES: dict[str, State] = {
    "builtin sentinel": _by_identity(
        "OPEN = sentinel('OPEN')\nclass Shut:\n    BY = sentinel('ONE'), sentinel('TWO')", "(OPEN, *Shut.BY)"
    ),
    "frozendict": State("frozendict(owner=0)", "self.it |= {'owner': n}", "self.it['owner']"),
    "order of a frozendict": State(
        "frozendict.fromkeys((0, 1, 2))", "self.it = frozendict.fromkeys((n, 0, 3 - n))", "[*self.it][0]"
    ),
    "list in a frozendict": State("frozendict(log=[0])", "self.it['log'].append(n)", "self.it['log'][-1]"),
    "frozendict as a constant": _computed(
        "NUMBERS[Done(n)]", "NUMBERS = frozendict({Done(1): 1, Done(2): 2})"
    ),
    "lazy import": _computed("base64.b16decode(f'0{n}')[0]", "lazy import base64"),
    "lazy import of a name": _computed("median([n])", "lazy from statistics import median"),
    "lazy import of a submodule": _computed(
        "int(urllib.parse.unquote(f'%3{n}'))", "lazy import urllib.parse"
    ),
    "unused lazy import": _computed(
        "n or absent_package.plot()", "lazy import absent_package\nlazy import absent_too.pyplot as plt"
    ),
    "unpacking in comprehensions": State(
        "[[0]]", "self.it = [[*one for one in self.it], [*{**d for d in [{n: 0}]}]]", "self.it[-1][0]"
    ),
    "closed TypedDict": State(
        "Shelf(owner=0)",
        "self.it['owner'] = n",
        "self.it['owner']",
        "class Shelf(typing.TypedDict, closed=True):\n    owner: int",
    ),
}
"""The styles that need Python 3.15."""

if sys.version_info >= (3, 15):
    STATES |= NEW_STATES

UNSEARCHABLE = {
    "iterators", "deep lists", "classes made in a handler", "queue", "hashlib", "generator",
    "message field that equality ignores", "view of a dict", "exception with arguments",
}  # fmt: skip
"""The attributes and states that ``model_check`` cannot copy, so that it is inconclusive."""
