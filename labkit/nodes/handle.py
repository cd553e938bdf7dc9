"""Node handles: the interface through which runtimes and checks call a learner's node.

Each event method runs one handler and returns its effects in order. ``LocalHandle`` holds the node in this
process. In grading, the same calls go over a pipe to a separate process that holds only the learner's code
(``grading/untrusted/PROTOCOL.md``). That process returns data about the node, never a verdict.

An exception in a handler becomes the effect ``("error", text)``. It is reported as a violation with a
traceback into the learner's cell, and does not crash the check.
"""

from __future__ import annotations

import hashlib
import os
import re
import sysconfig
import traceback
from collections.abc import Iterable, Mapping
from enum import Enum
from functools import lru_cache
from itertools import repeat
from json.encoder import encode_basestring_ascii
from pathlib import Path
from types import MemberDescriptorType
from typing import Any, Protocol

from labkit.nodes import printing
from labkit.nodes.history import Operation, call_text
from labkit.nodes.legacy_text import read_exception
from labkit.nodes.message import NodeId, canonical, encode, is_message
from labkit.nodes.node import Client, Effect, Node, Storage, make_node, newly_stated
from labkit.nodes.plain import words

_LEAVES = frozenset({type(None), bool, int, float, str, bytes})
_SCALARS = (str, int, float, bytes, Enum)
_COLLECTIONS = frozenset({tuple, list, dict, set, frozenset})
KIT = tuple(f"{Path(__file__).parents[2] / ours}{os.sep}" for ours in ("labkit", "grading"))
_PYTHON = map(sysconfig.get_path, ("stdlib", "platstdlib", "purelib", "platlib"))
NOT_THEIRS = (*KIT, *_PYTHON, "<string>", "<frozen")
"""File name prefixes of traceback frames that are not in the learner's code."""
GIVEN = "given.py"
"""The file name that tracebacks show for a lab's provided code. Further files are named ``given_*.py``."""
LINES_MAX = 3
_OWN_MODULE = re.compile(r"\blabkit_program_(\w+)_\d+")
"""Matches the unique name under which a learner's module is loaded. Captures its real name."""
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+(?=>)")
"""Matches the memory address in a repr. Removing addresses makes a counterexample's hash reproducible."""


class Handle(Protocol):
    """One node of a running system. Times are microseconds on its local clock, or None in an untimed run."""

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        """Create a node from `storage` and run ``on_start``. `life` is the 1-based incarnation number."""

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        """Run ``on_message``."""

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        """Run ``on_timer``."""

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        """Run a client's ``on_invoke``."""

    def observe(self) -> dict[str, Any]:
        """Return the result of the node's ``observe``, as plain data."""

    def attributes(self) -> dict[str, Any]:
        """Return all attributes, including private ones, as plain data. Used to show state changes."""

    def close(self) -> None:
        """Release the node's resources."""


class LocalHandle:
    """A handle for a node that runs in the current process."""

    __slots__ = ("_id", "_peers", "_seed", "_stated", "_system", "node", "role")

    def __init__(
        self, role: type[Node], id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> None:
        self.role, self._id, self._seed = role, id, seed
        self._peers, self._system = tuple(peers), frozenset(system)
        self._stated: dict[Any, Any] = {}
        self.node: Node

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        return self._run(now_us, self.place(storage, life).on_start)

    def place(self, storage: Mapping[str, Any], life: int) -> Node:
        """Create the node without running ``on_start``, so that the model checker can restore a state."""
        seed = f"{hashed(self._seed)}/{self._id}/{life}"
        self.node = make_node(
            self.role, self._id, self._peers, system=self._system, storage=storage, seed=seed
        )
        return self.node

    def forget(self) -> None:
        """Clear the cache of ``Node.facts()`` values, so that all are reported again after the next event."""
        self._stated = {}

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        return self._run(now_us, self.node.on_message, source, message)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._run(now_us, self.node.on_timer, timer)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        if not isinstance(self.node, Client):
            return [("error", f"{self._id} is not a Client, so it cannot invoke {operation.f}.")]
        return self._run(now_us, self.node.on_invoke, operation)

    def observe(self) -> dict[str, Any]:
        state = self.node.observe().items()
        return {str(name): value if type(value) in _LEAVES else view(value) for name, value in state}

    def attributes(self) -> dict[str, Any]:
        opened: set[int] = set()
        state = self.node.__dict__
        return {
            name: state[name] if type(state[name]) in _LEAVES else _attribute_view(state[name], opened)
            for name in sorted(state)
        }

    def close(self) -> None:
        pass

    def _run(self, now_us: int | None, handler: Any, *given: Any) -> list[Effect]:
        node = self.node
        effects = node._effects
        effects.clear()  # discard effects requested outside a handler
        node._now_us, node._handler_args = now_us, given
        global running
        running = node
        try:
            handler(*given)
            if node._states_facts:
                effects.extend(newly_stated(node, self._stated))
        except KeyboardInterrupt:
            raise
        except NotImplementedError as error:
            effects.append(("unwritten", str(error) or "a handler is not written yet"))
        except BaseException as error:  # report anything that a handler raises, even SystemExit
            effects.append(("error", explain(error)))
        running = None
        return effects.copy()


running: Node | None = None
"""The node whose handler is running in this process, if any. Printed output is attributed to this node."""


def capture_print(*values: Any, sep: str | None = " ", end: str | None = "\n", **stream: Any) -> None:
    """The replacement for ``print`` in learners' programs. In a handler, it records the text as an effect."""
    if running is None or stream.get("file") is not None:
        print(*values, sep=sep, end=end, **stream)
        return
    text = (" " if sep is None else sep).join(map(str, values))
    if (sample := printing.sample.get()) is not None:
        is_first = all(effect[0] != "print" for effect in running._effects)
        sample.add(running.id, running._handler_args, text, is_first=is_first)
    running._effects.append(("print", text))


@lru_cache(maxsize=1)  # all nodes of a run have the same seed
def hashed(seed: str) -> str:
    """Hash a run's seed before nodes see it, so that no node can predict the network's random choices.

    This is idempotent, so an already hashed seed can be passed to another process.
    """
    return seed if seed.startswith("#") else f"#{hashlib.sha256(seed.encode()).hexdigest()[:16]}"


def explain(error: BaseException) -> str:
    """Format an exception in a learner's code, with a short traceback.

    Frames in Python, libraries and labkit are omitted. Frames in the code that the lab provides are shown
    only if the traceback contains no frames from the learner's code. The result is a data format, which
    ``legacy_text.read_exception`` parses.
    """
    frames = [f for f in traceback.extract_tb(error.__traceback__) if not f.filename.startswith(NOT_THEIRS)]
    own = [f for f in frames if not is_given(f.filename.partition(".py")[0])] or frames
    lines = (f"  {f.filename}, line {f.lineno}, in {f.name}: {f.line}" for f in own)
    what = _OWN_MODULE.sub(r"\1", f"{type(error).__name__}: {error}")
    return "\n".join([what, *list(dict.fromkeys(lines))[-LINES_MAX:]])


def is_given(name: str) -> bool:
    """Return whether `name` is a module of a lab's provided code: ``given`` or ``given_*``."""
    return name == "given" or name.startswith("given_")


def origin(text: str) -> str:
    """Identify the exception in a failure message by its type and innermost line, or return ""."""
    raised = read_exception(text)
    if not raised.frames:
        return ""
    file, line = raised.frames[-1]
    return f"{raised.type or 'error'} in {file}, line {line}"


def view(value: Any, opened: set[int] | None = None) -> Any:
    """Return an immutable snapshot of `value`.

    Lists become tuples, dicts become sorted (key, value) pairs, and unknown objects become strings.

    If `opened` is given, an object without its own ``__repr__`` is shown with its attributes. The set
    collects the ids of these objects, so that each is expanded only once.
    """
    kind = type(value)
    if kind not in _COLLECTIONS and (kind in _LEAVES or is_message(value) or isinstance(value, _SCALARS)):
        return value
    if isinstance(value, (tuple, list)):
        return tuple(value if _are_views(value) else map(view, value, repeat(opened)))
    if isinstance(value, dict):
        return _sorted_pairs(value, opened) if value else ()
    if isinstance(value, (set, frozenset)):
        return frozenset(value if _are_views(value) else map(view, value))
    if isinstance(value, Operation):
        return f"{value.process}: {call_text(value)}" if value.outcome == "info" else str(value)
    if isinstance(value, type):
        return value.__name__  # the repr includes the module name, which changes on every load
    if opened is not None and id(value) not in opened and _has_default_repr(value):
        opened.add(id(value))
        shown = (f"{name}={_field_text(item, opened)}" for name, item in _fields_of(value))
        return f"{type(value).__name__}({', '.join(shown)})"
    return _ADDRESS.sub("", repr(value))


def _has_default_repr(value: Any) -> bool:
    """Whether `value` has only the default ``repr``, and is neither a node nor a node's storage."""
    kind: type[object] = type(value)
    return kind.__repr__ is object.__repr__ and kind is not object and not issubclass(kind, (Node, Storage))


def _field_text(item: Any, opened: set[int]) -> str:
    shown = view(item, opened)
    return shown if isinstance(shown, str) and not isinstance(item, str) else words(shown)


def _fields_of(value: Any) -> list[tuple[str, Any]]:
    """Return an object's attributes as (name, value) pairs, from both its ``__dict__`` and its slots."""
    members = (item for kind in type(value).__mro__ for item in vars(kind).items())
    slots = [name for name, member in members if isinstance(member, MemberDescriptorType)]
    names = [*getattr(value, "__dict__", ()), *slots]
    return [(name, getattr(value, name)) for name in names if hasattr(value, name)]


def _attribute_view(value: Any, opened: set[int]) -> Any:
    """Like ``view``, but return a placeholder for a cyclic value or a ``repr`` that raises."""
    try:
        return view(value, opened)
    except Exception:
        return f"<{type(value).__name__} that cannot be shown>"


def _are_views(values: Iterable[Any]) -> bool:
    """Return whether all values are scalars, messages or tuples of these, which ``view`` leaves unchanged."""
    for value in values:
        kind = type(value)
        if kind in _LEAVES:
            continue
        if kind is tuple:
            if not _are_views(value):
                return False
        elif kind in _COLLECTIONS or not hasattr(kind, "__message_checks__"):
            return False
    return True


def _sorted_pairs(items: dict[Any, Any], opened: set[int] | None) -> tuple[tuple[Any, Any], ...]:
    """Return a snapshot of a dict as (key, value) pairs, sorted by each key's canonical JSON."""
    if _are_views(items.values()) and _are_views(items):
        pairs = list(items.items())
    else:
        pairs = [(view(key), view(item, opened)) for key, item in items.items()]
    pairs.sort(key=lambda pair: _json_of(pair[0]))
    return tuple(pairs)


def _json_of(key: Any) -> str:
    """Return ``canonical(encode(key))``, with fast paths for common key types."""
    kind = type(key)
    if kind is str:
        return encode_basestring_ascii(key)
    if kind is tuple:
        return f"[{','.join(map(_json_of, key))}]"
    return str(key) if kind is int and abs(key) < 1 << 53 else canonical(encode(key))
