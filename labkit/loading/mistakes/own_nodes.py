"""Find the mistakes in a learner's own node classes that would let a broken protocol pass a test.

Such classes live in a notebook or a script, among variables that only the test uses. So, unlike ``shared``,
this module looks only at what the nodes' code can reach:

    watcher = NodeWatcher()
    with watcher.watching():
        ...                   # a node appends to the class attribute Replica.log
    watcher.modified          # "Replica.log"
"""

from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from inspect import isfunction
from typing import Any

from labkit.loading.mistakes.shared import is_memo
from labkit.loading.mistakes.snapshots import snapshot
from labkit.nodes.inspection.node_code import NodeCode, ProgramVariable, code_of
from labkit.nodes.inspection.tracebacks import is_given, similar_name
from labkit.nodes.node import Client
from labkit.nodes.node_class_rules import HANDLERS
from labkit.support.interpreter import running
from labkit.support.interpreter.signatures import signature

COMPARISON_GROWTH = 1.2
"""After a comparison at handler call n, the next one is at call 1.2 n."""
SMALL_SIZE = 1_000
VALUES_PER_CALL = 20
"""If a snapshot has more than SMALL_SIZE values, it waits one more handler call for every 20 further ones."""
OUTLINE_ITEMS_MAX = 100
EARLIER_RUN = "{} in an earlier run (to reset it, run its definition again)"

_Snapshot = list[Any]
_left_modified: dict[object, tuple[_Snapshot, object]] = {}
"""By ``_identity``: the value in which nodes have left a variable, and the objects that the identity names.

A later run from that value may only write the same again, which no comparison would show.
"""


@dataclass(slots=True)
class _Baseline:
    """A variable's snapshot, and the number of handler calls at its latest comparison."""

    snapshot: _Snapshot
    outline: _Snapshot | None  # of a large variable: a snapshot without its large parts
    compared_at: int
    gap: int  # the least number of calls between two comparisons of the whole snapshot

    def matches(self, value: Any, calls: int, *, is_last: bool) -> bool:
        """Compare `value` with the snapshot if its turn has come, and otherwise only with the outline."""
        if not is_last and calls - self.compared_at < self.gap:
            return snapshot(value, OUTLINE_ITEMS_MAX) == self.outline
        self.compared_at = calls
        return snapshot(value) == self.snapshot


class NodeWatcher:
    """Compares the shared variables of each class whose handlers run.

    It does so before some handler calls, and not only at the end, because a node may undo its change, as when
    it releases a lock. The gaps between those calls grow, so that the cost stays small.
    """

    def __init__(self) -> None:
        self._modified = ""
        self._modified_earlier = ""
        self.code: dict[type, NodeCode] = {}
        """The code of each class whose nodes have run."""
        self._roles: dict[type, NodeCode] = {}  # those that have run in the current block
        self._before: dict[tuple[int, str], _Baseline] = {}  # by the id of the owner, and the description
        self._calls = 0
        self._next_comparison = 0.0

    @property
    def modified(self) -> str:
        """The description of a variable that a node has modified, or ""."""
        return self._modified or self._modified_earlier

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Watch the nodes that run during the block. The test may change their variables between blocks."""
        outer = running.before_handler
        running.before_handler = self._before_handler
        try:
            yield
        finally:
            running.before_handler = outer
            changed = list(self._changed(is_last=True))
            self._roles = {}
            self._before = {}
            for owner, variable in changed:
                self._modified = self._modified or variable.description
                _left_modified[_identity(owner, variable)] = snapshot(variable.value), (owner, variable)

    def _before_handler(self, role: type) -> None:
        if role not in self._roles:
            self._begin(role)
        self._calls += 1
        if self._calls >= self._next_comparison and not self._modified:
            self._next_comparison = self._calls * COMPARISON_GROWTH
            self._modified = next((variable.description for _, variable in self._changed()), "")

    def _begin(self, role: type) -> None:
        if role not in self.code:
            self.code[role] = code_of(role)
        for owner, variable in self.code[role].variables():
            if (id(owner), variable.description) in self._before:  # another class uses it too
                continue
            before = snapshot(variable.value)
            gap = (sum(map(len, before)) - SMALL_SIZE) // VALUES_PER_CALL
            outline = snapshot(variable.value, OUTLINE_ITEMS_MAX) if gap > 0 else None
            self._before[id(owner), variable.description] = _Baseline(before, outline, self._calls, gap)
            left, _ = _left_modified.get(_identity(owner, variable), (None, None))
            if left == before:
                self._modified_earlier = EARLIER_RUN.format(variable.description)
        self._roles[role] = self.code[role]

    def _changed(self, *, is_last: bool = False) -> Iterator[tuple[object, ProgramVariable]]:
        """Yield the modified variables, with their owners."""
        unchanged = set()
        for code in self._roles.values():
            for owner, variable in code.variables():
                key = id(owner), variable.description
                if key in unchanged:  # another class uses it too
                    continue
                baseline = self._before.get(key)  # None if a node has added the variable
                if baseline and baseline.matches(variable.value, self._calls, is_last=is_last):
                    unchanged.add(key)
                    continue
                if not is_memo(variable.value, variable.name, variable.users or code.functions):
                    yield owner, variable


def _identity(owner: object, variable: ProgramVariable) -> object:
    """Identify a container by itself, since it may have several names, and any other value by its place."""
    if isinstance(variable.value, dict | list | set | deque):
        return id(variable.value)
    return id(owner), variable.name


def refuse_misspelt_handlers(role: type) -> None:
    """Raise TypeError for an unused method that has almost the name of a handler, and its parameters."""
    handlers = [handler for handler in (*HANDLERS, "facts") if hasattr(role, handler)]
    for owner in role.__mro__:
        missing = [handler for handler in handlers if handler not in vars(owner)]
        for name, member in vars(owner).items():
            if not isfunction(member) or hasattr(Client, name) or is_given(owner.__module__):
                continue
            meant = similar_name(name, missing)
            fits = meant and len(signature(member).parameters) == len(
                signature(getattr(Client, meant)).parameters
            )
            if fits and not NodeCode(role).may_call(member):
                raise TypeError(f"the kit never calls {owner.__name__}.{name}. Did you mean {meant}?")
