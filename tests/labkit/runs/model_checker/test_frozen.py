"""A search's snapshots, and a condition's copies, do not change how a program behaves."""

import sys
import types

import pytest

from labkit import Node, System, message, model_check
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.model_checker.equal_values import KindFinder
from labkit.runs.model_checker.frozen import Freezer, NotComparable, freeze
from labkit.runs.model_checker.search import search
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check

DEFINITIONS = """
import collections, dataclasses, enum, functools, itertools, logging, queue, struct, threading, types, typing
from labkit import Node, message

class Token: pass

class Role:
    def __init__(self, name): self.name, self.sends = name, [name]

@dataclasses.dataclass
class Entry:
    term: int
    note: str = dataclasses.field(default="", compare=False)

@dataclasses.dataclass(frozen=True, slots=True)
class Frozen:
    term: int
    note: object = dataclasses.field(default="", compare=False)

class Ballot(typing.NamedTuple):
    round: int

@message
class Put:
    value: object

class Level(enum.IntEnum):
    ONE = 1

class Name(str): pass

class Counted(dict):
    def __init__(self, first): self.writes = first
    def __setitem__(self, key, value):
        self.writes += 1
        super().__setitem__(key, value)

class Votes(collections.defaultdict):
    def __init__(self, term):
        super().__init__(set)
        self.term = term

class Tally(collections.Counter): pass

class Forgetful:
    def __getstate__(self): return {}

class Machine:
    def __init__(self): self.step, self.count = self.first, 0
    def first(self): self.step, self.count = self.second, 1
    def second(self): self.count = 2

@functools.cache
def token(name): return Token()

def default(value=Token()): return value

def counter():
    count = 0
    def add():
        nonlocal count
        count += 1
        return count
    return add

FREE, BUSY, NOBODY, EMPTY, PAIR = object(), object(), Token(), [], ([], [])
LEADER, FIRST, ZERO = Role("leader"), Entry(0), Ballot(0)
TABLE = {"free": [Token()], "roles": types.SimpleNamespace(idle=Role("idle"))}
FORMAT, LOCK, LOGGER = struct.Struct(">I"), threading.Lock(), logging.getLogger("node")
"""
STEPS = """
class Steps(Node):
    IDLE = Token()
    def on_start(self):
        {start}
        self.set_timer("change", 1)
    def on_timer(self, name):
        if name == "change":
            {change}
            self.set_timer("test", 1)
        else:
            assert ({claim}) is {expected}, "the claim"
    def double(self, number): return 2 * number

class Promoted(Steps): pass
"""
NAMED = [
    "FREE", "NOBODY", "LEADER", "FIRST", "ZERO", "Steps.IDLE", "default()", "TABLE['free'][0]",
    "TABLE['roles'].idle", "FORMAT", "LOCK", "LOGGER", "counter", "len", "Entry",
]  # fmt: skip
FOUND_LATE = ["EMPTY", "PAIR", "PAIR[0]", "token(self.id)", "globals()['NOBODY']", "dataclasses.MISSING"]
CASES = {
    **{
        name: (f"self.x = {name}", "self.y = [self.x]", f"self.y[0] is {name}") for name in NAMED + FOUND_LATE
    },
    "own sentinel": ("self.free = object(); self.x = None", "self.x = self.free", "self.x is self.free"),
    "own sentinels": ("self.a, self.b = object(), object()", "self.x = self.b", "self.x is not self.a"),
    "sentinel as key": ("self.a = Token()", "self.x = {self.a: 1, FREE: 2}", "self.x[self.a] < self.x[FREE]"),
    "set of objects": (
        "self.a = {Role(n) for n in range(9)}",
        "self.x = min(self.a, key=lambda r: r.name)",
        "self.x in self.a",
    ),
    "alias": (
        "self.log = [Entry(0)]; self.pending = {0: self.log[0]}",
        "self.pending[0].term = 1",
        "self.log[0].term == 1",
    ),
    "cycle": ("self.x = ([],); self.x[0].append(self.x)", "pass", "self.x[0][0] is self.x"),
    "own __setitem__": ("self.x = Counted(5)", "self.x['a'] = 1", "self.x.writes == 6"),
    "own __init__": ("self.x = Votes(3)", "self.x['a'].add(1)", "(self.x.term, self.x) == (3, {'a': {1}})"),
    "Counter's subclass": ("self.x = Tally('a')", "self.x.term = 2", "self.x.term + self.x['a'] == 3"),
    "str's subclass": ("self.x = Name('a'); self.x.uses = 0", "self.x.uses += 1", "self.x.uses == 1"),
    "own __getstate__": ("self.x = Forgetful()", "self.x.term = 2", "self.x.term == 2"),
    "OrderedDict": (
        "self.x = collections.OrderedDict(a=1, b=2)",
        "self.x.move_to_end('a')",
        "[*self.x] == ['b', 'a']",
    ),
    "read-only view": (
        "self.y = {}; self.x = types.MappingProxyType(self.y)",
        "self.y[1] = 2",
        "self.x[1] == 2",
    ),
    "NaN": ("self.x = [float('nan')]", "pass", "self.x[0] != self.x[0] + 0"),
    "lambda": (
        "self.x = collections.defaultdict(lambda: 1)",
        "self.x['a'] += 1",
        "self.x['a'] + self.x['b'] == 3",
    ),
    "lambda of self": ("self.x = collections.defaultdict(lambda: self.n)", "self.n = 7", "self.x['a'] == 7"),
    "lambda with defaults": (
        "self.x = lambda a=[], *, b=2: a.append(b) or a",
        "self.x()",
        "self.x() == [2, 2]",
    ),
    "closure": ("self.x = counter()", "self.x()", "self.x() == 2"),
    "recursive closure": ("self.x = f = lambda n: n and f(n - 1) + 2", "pass", "self.x(2) == 4"),
    "bound method": ("self.x = {'a': self.double}", "pass", "self.x['a'] == self.double"),
    "helper's method": ("self.y = Machine(); self.x = self.y.step", "self.x()", "self.y.count == 1"),
    "list's method": ("self.y = []; self.x = self.y.append", "self.x(1)", "self.y == [1]"),
    "partial": ("self.x = functools.partial(self.double, 2)", "pass", "self.x() == 4"),
    "peers": ("self.peers = ['n7']", "self.peers.append('n8')", "self.peers == ['n7', 'n8']"),
    "class": ("pass", "self.__class__ = Promoted", "type(self) is Promoted"),
}
EQUAL = [
    ("1", "True"),
    ("1", "1.0"),
    ("0.0", "-0.0"),
    ("1", "Level.ONE"),
    ("{1}", "frozenset({1})"),
    ("FREE", "BUSY"),
    ("[0, 1]", "[0, True]"),
    ("{1: 0}", "{True: 0}"),
    ("{1}", "{1.0}"),
    ("((1,),)", "((True,),)"),
    ("Put(1)", "Put(True)"),
    ("[Put((0,))]", "[Put((False,))]"),
    ("(0,)", "Ballot(0)"),
    ("'a'", "Name('a')"),
    ("Entry(1, 'a')", "Entry(1, 'b')"),
    ("{Frozen(1, 'a')}", "{Frozen(1, 'b')}"),
    ("FIRST", "Entry(0)"),
    ("set([0, 8])", "set([8, 0])"),
    ("[[]] * 2", "[[], []]"),
    ("lambda: 1", "lambda: 2"),
]
if sys.version_info >= (3, 15):
    DEFINITIONS += "UNSET = sentinel('UNSET')\n"
    NAMED.append("UNSET")
    CASES["sentinel"] = ("self.x = UNSET", "pass", "self.x is UNSET")
    CASES["new sentinel"] = ("self.a = sentinel('A')", "self.x = self.a", "self.x is self.a")
    CASES["frozendict"] = (
        "self.x = frozendict(a=[], b=FREE)",
        "self.x['a'].append(1)",
        "self.x == {'a': [1], 'b': FREE}",
    )
    EQUAL.append(("frozendict(a=1, b=2)", "frozendict(b=2, a=1)"))
    EQUAL.append(("Put(frozendict(a=1))", "Put(frozendict(a=True))"))


@pytest.fixture
def load(monkeypatch):
    def loaded(source):
        module = types.ModuleType("own_nodes")
        del module.__spec__  # Python 3.15 warns of a None here when it reads a traceback's source
        monkeypatch.setitem(sys.modules, module.__name__, module)
        exec(compile(DEFINITIONS + source, "own_nodes.py", "exec"), vars(module))
        return module

    return loaded


def steps(load, start, change="pass", claim="True", expected=True):
    return load(STEPS.format(start=start, change=change, claim=claim, expected=expected))


def searched(role, **options):
    return search(Experiment(role, System.of(1, role.__name__, **options)))


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_a_restored_node_behaves_like_the_original(load, case):
    right = searched(steps(load, *case).Steps)
    assert (right.violation, right.is_complete, right.states) == (None, True, 3)
    assert "the claim" in searched(steps(load, *case, expected=False).Steps).violation.what


@pytest.mark.parametrize(("first", "second"), EQUAL)
def test_values_that_behave_differently_are_different_states(load, first, second):
    source = f"""
class Either(Node):
    def on_start(self):
        self.set_timer("first", 1)
        self.set_timer("second", 1)
    def on_timer(self, name):
        self.x = ({first}) if name == "first" else ({second})
"""
    found = searched(load(source).Either)
    assert (found.violation, found.states) == (None, 5)  # the two orders of the timers do not meet


@message
class Value:
    value: object


class Sends(Node):
    def on_start(self):
        self.send(self.id, Value(1))
        self.send(self.id, Value(True))

    def on_message(self, source, message):
        assert message.value is not True


class Saves(Node):
    def on_start(self):
        self.set_timer("int", 1)
        self.set_timer("bool", 1)

    def on_timer(self, name):
        self.storage.save(value=1 if name == "int" else True)


@pytest.mark.parametrize("fifo", [False, True])
def test_equal_messages_with_different_types_are_both_delivered(fifo):
    assert searched(Sends, fifo=fifo).violation


def test_equal_stored_values_with_different_types_are_different_states():
    assert searched(Saves).states == 5


def test_only_an_object_with_a_second_holder_may_be_a_constant():
    """Otherwise, a search would run every handler twice."""
    attributes = {"log": [{"n1"}], "votes": {1: [2]}}
    own, shared = Freezer(None, {}, KindFinder()), Freezer(None, {}, KindFinder())
    own.freeze(attributes)
    assert not own.may_have_met_constant()
    del own
    shared.freeze(other := {"x": attributes["log"][0]})
    assert shared.may_have_met_constant(), other


def test_equal_states_are_merged_whatever_the_order_of_a_set():
    names = [f"n{number}" for number in range(50)]
    backwards = names[::-1]
    assert freeze({"x": set(names)}, None) == freeze({"x": set(backwards)}, None)


@pytest.mark.parametrize(
    ("start", "problem"),
    [
        ("self.x = itertools.repeat(1)", "x holds a repeat, which a search cannot copy"),
        ("self.x = queue.PriorityQueue()", "x holds a lock in its PriorityQueue, which a search cannot copy"),
        (
            "self.x = collections.namedtuple('Pair', 'a b')(1, 2)",
            "x holds a class that a handler has defined",
        ),
        ("self.x = enum.Enum('Phase', 'A B').A", "a handler defines a class each time it runs"),
        ("self.x = {Token(), Token()}", "x holds a set of objects that differ only in identity"),
        ("self.x = functools.reduce(lambda a, _: [a], range(2000))", "x holds objects that are nested too"),
        ("self.random = __import__('random').Random(1)", "n1 assigns self.storage or self.random"),
    ],
)
def test_a_state_that_cannot_be_copied_is_named(load, start, problem):
    with pytest.raises(NotComparable, match=problem):
        searched(steps(load, start).Steps)


@pytest.mark.parametrize("name", NAMED)
@pytest.mark.parametrize("holder", ["{}", "Frozen(0, ({{1: {}}},))"])
def test_a_condition_sees_the_constant_itself(load, name, holder):
    module = steps(load, "self.x = None", f"self.x = {holder.format(name)}")
    constant = eval(name, vars(module))

    def is_not_held(run):
        value = run.observe("n1")["x"]
        return value is None or (value if holder == "{}" else value.note[0][1]) is not constant

    def check(program):
        model_check(program, System.of(1, "Steps"), invariant=is_not_held)

    verdict = run_check(Check("1.1", "a title", check), LocalProgram.of(module.Steps).with_own_values())
    assert verdict.status == "failed"
    assert "is_not_held" in verdict.what
