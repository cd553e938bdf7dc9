"""Node handles: the interface through which runtimes and checks call a learner's node.

Each event method runs one handler and returns its *effects*: the actions that it requested, in order, as
tuples that start with their kind. For example, ``handle.deliver("n2", Ping(), now_us)`` may return
``[("save", {"count": 1}), ("send", "n2", Pong())]``.

``LocalHandle`` holds the node in this process. In grading, the same calls go over a pipe to a separate
process that holds only the learner's code (``grading/untrusted/PROTOCOL.md``). That process returns data
about the node, never a verdict.

An exception in a handler becomes the effect ``("error", text)``. It is reported as a violation with a
traceback into the learner's cell, and does not crash the check.
"""

from __future__ import annotations

import hashlib
import os
import sysconfig
import traceback
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any, Protocol

from labkit.nodes import printing, running
from labkit.nodes.history import Operation
from labkit.nodes.legacy_text import read_exception
from labkit.nodes.message import NodeId
from labkit.nodes.node import Client, Effect, Node, make_node, own_attributes, record_new_facts
from labkit.nodes.plain import ALWAYS_PLAIN, BYTES_MAX, size_estimate
from labkit.nodes.source_files import label_of
from labkit.nodes.views import view, within_size_limit, without_module_numbers

__all__ = [
    "GIVEN", "KIT", "NON_LEARNER_PREFIXES", "Handle", "LocalHandle", "capture_print", "explain", "hashed",
    "is_given", "origin", "view",
]  # fmt: skip

_INSTALL_FOLDER = Path(__file__).parents[2]
KIT = tuple(f"{_INSTALL_FOLDER / package}{os.sep}" for package in ("labkit", "grading"))
"""File name prefixes of the kit's and the grader's own code."""
_LIBRARY_FOLDERS = map(sysconfig.get_path, ("stdlib", "platstdlib", "purelib", "platlib"))
NON_LEARNER_PREFIXES = (*KIT, *_LIBRARY_FOLDERS, "<string>", "<frozen")
"""File name prefixes of traceback frames that are not in the learner's code."""
GIVEN = "given.py"
"""The file name that tracebacks show for a lab's provided code. Further files are named ``given_*.py``."""
LINES_MAX = 3
"""The number of traceback lines that ``explain`` shows."""
MEASURE_EVERY = 128
"""The number of events between two size checks of a node's effects. Checking all would be too slow."""


class Handle(Protocol):
    """One node of a running system. Times are microseconds on its local clock, or None if it has none."""

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        """Create a node from `storage` and run ``on_start``. `life` is the 1-based incarnation number."""

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        """Run ``on_message``."""

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        """Run ``on_timer``."""

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        """Run a client's ``on_invoke``."""

    def observe(self) -> dict[str, Any]:
        """Return an immutable copy (a *view*) of each value that the node's ``observe`` reports."""

    def attributes(self) -> dict[str, Any]:
        """Return an immutable copy of all attributes, including private ones. Checks measure these."""

    def close(self) -> None:
        """Release the node's resources."""


class LocalHandle:
    """A handle for a node that runs in the current process."""

    __slots__ = ("_events_until_size_check", "_id", "_peers", "_seed", "_stated", "_system", "node", "role")

    def __init__(
        self, role: type[Node], id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> None:
        self.role = role  # the node's class
        self._id = id
        self._seed = seed
        self._peers = tuple(peers)
        self._system = frozenset(system)  # every id that the node may send to
        self._stated: dict[Any, Any] = {}  # the pairs from `Node.facts()` that are already reported
        self._events_until_size_check = MEASURE_EVERY
        self.node: Node

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        node = self.place(storage, life)
        return self._run(now_us, node.on_start)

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
        return {str(name): value if type(value) in ALWAYS_PLAIN else view(value) for name, value in state}

    def attributes(self) -> dict[str, Any]:
        opened_objects: set[int] = set()
        state = {str(name): value for name, value in own_attributes(self.node).items()}
        return within_size_limit({name: view(state[name], opened_objects) for name in sorted(state)})

    def close(self) -> None:
        pass

    def _run(self, now_us: int | None, handler: Callable[..., None], *arguments: Any) -> list[Effect]:
        """Call one handler, and return its effects. An exception becomes the last effect."""
        node = self.node
        effects = node._effects
        effects.clear()  # discard effects requested outside a handler
        node._now_us = now_us
        node._handler_args = arguments

        running.node = node
        try:
            handler(*arguments)
            if node._states_facts:  # its class declares invariants in `facts()`
                effects.extend(record_new_facts(node, self._stated))
        except KeyboardInterrupt:
            raise
        except NotImplementedError as error:  # the learner has not done this exercise yet
            effects.append(("unwritten", str(error) or "a handler is not written yet"))
        except BaseException as error:  # report anything that a handler raises, even SystemExit
            effects.append(("error", explain(error)))
        running.node = None

        self._events_until_size_check -= 1
        if self._events_until_size_check == 0:
            self._events_until_size_check = MEASURE_EVERY
            return unless_oversized(self._id, effects.copy())
        return effects.copy()


def unless_oversized(id: NodeId, effects: list[Effect]) -> list[Effect]:
    """Return the effects of one call of a handler, or an error in their place if they are too large."""
    if size_estimate([effect for effect in effects if effect[0] != "print"]) <= BYTES_MAX:
        return effects
    problem = f"{id} sent or saved more than {BYTES_MAX >> 20} MiB in one call of a handler"
    return [("error", f"{problem}. Split the data into smaller parts, and send or save one part at a time.")]


def capture_print(*values: Any, sep: str | None = " ", end: str | None = "\n", **stream: Any) -> None:
    """The replacement for ``print`` in learners' programs. In a handler, it records the text as an effect."""
    node = running.node  # None outside a handler
    if node is None or stream.get("file") is not None:
        print(*values, sep=sep, end=end, **stream)
        return

    separator = " " if sep is None else sep
    text = separator.join(map(str, values))
    sample = printing.sample.get()  # collects the first lines of output for a check's report
    if sample is not None:
        is_first = all(effect[0] != "print" for effect in node._effects)
        sample.add(node.id, node._handler_args, text, is_first=is_first)
    node._effects.append(("print", text))


@lru_cache(maxsize=1)  # all nodes of a run have the same seed
def hashed(seed: str) -> str:
    """Hash a run's seed before nodes see it, so that no node can predict the network's random choices.

    This is idempotent, so an already hashed seed can be passed to another process.
    """
    is_already_hashed = seed.startswith("#")
    if is_already_hashed:
        return seed
    return "#" + hashlib.sha256(seed.encode()).hexdigest()[:16]


def explain(error: BaseException) -> str:
    """Format an exception in a learner's code, with a short traceback.

    Frames in Python, libraries and labkit are omitted. Frames in the code that the lab provides are shown
    only if the traceback contains no frames from the learner's code. The result is a data format, which
    ``legacy_text.read_exception`` parses.
    """
    learner_lines = []
    given_lines = []
    for frame in traceback.extract_tb(error.__traceback__):
        label = label_of(frame.filename)
        if label.startswith(NON_LEARNER_PREFIXES):
            continue
        line = f"  {label}, line {frame.lineno}, in {frame.name}: {frame.line}"
        module_name = label.partition(".py")[0]
        if is_given(module_name):
            given_lines.append(line)
        else:
            learner_lines.append(line)

    distinct_lines = list(dict.fromkeys(learner_lines or given_lines))
    headline = without_module_numbers(f"{type(error).__name__}: {error}")
    return "\n".join([headline, *distinct_lines[-LINES_MAX:]])


def is_given(name: str) -> bool:
    """Return whether `name` is a module of a lab's provided code: ``given`` or ``given_*``."""
    return name == "given" or name.startswith("given_")


def origin(text: str) -> str:
    """Identify the exception in a failure message by its type and innermost line, or return ""."""
    raised = read_exception(text)
    if not raised.frames:
        return ""
    file, line = raised.frames[-1]
    type_name = raised.type or "error"
    return f"{type_name} in {file}, line {line}"
