"""Save a run of a ``Cluster`` as a JSON file, and load it to inspect the run without starting processes.

For example::

    cluster.save_recording("run.json")
    recording = load_recording("run.json")
    recording.storage("n1")  # the values that n1 had saved
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from labkit.cluster.invariants import check_invariants
from labkit.cluster.merge import ClientEvent, history_of
from labkit.loading.bundle import Bundle
from labkit.loading.renamed import with_current_imports
from labkit.nodes.facts import FactBook, Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.history import History
from labkit.nodes.inspection.containers import flatten_state, rebuild_state
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.system import System
from labkit.nodes.text.network_change import NetworkChange
from labkit.nodes.trace import Trace
from labkit.runs.derived_facts import Derive
from labkit.support.interpreter.decoding import read_text


@dataclass(slots=True)
class Recording:
    """The record of a run on real processes, which can be inspected, checked and replayed."""

    bundle: Bundle
    """The program's source code. For classes that were pickled, only the given code and their messages."""
    system: System
    trace: Trace
    """The events of all nodes and clients."""
    said: list[ClientEvent]
    """The start and end of each client operation, from which ``history`` is built."""
    observations: dict[NodeId, dict[str, Any]]
    """Each node's last known public state."""
    lag_ms: float = 0
    """The longest scheduling delay of a node that was not paused.

    A shorter timeout may have expired because of machine load, rather than because of the program.
    """
    derive: tuple[Derive, ...] = ()
    """Functions that extract facts from events."""
    snapshots: list[dict[str, Any]] = field(default_factory=list)
    """What a tour (a guided demo) displayed before its first step and after each step."""
    now_us: int | None = None
    """When the recording ended, which may be long after its last event. Older files do not say."""
    program: LocalProgram | None = field(default=None, compare=False)
    """The cluster's classes, with which figures display a node's state. It is not saved."""
    history: History = field(init=False)
    facts: FactBook = field(init=False)
    violation: Violation | None = field(init=False)

    def __post_init__(self) -> None:
        self.facts, self.violation = check_invariants(self.trace, self.derive)
        unwritten_exercise = self.violation.exercise if self.violation else ""
        self.history = history_of(self.said, unwritten_exercise)
        if self.violation and not unwritten_exercise and not stops.is_muted.get():
            self.history.stopped = self.violation.what

    def observe(self, id: NodeId) -> dict[str, Any]:
        """Return a node's last known public state."""
        return self.observations[id]

    def storage(self, id: NodeId) -> dict[str, Any]:
        """Return the values that a node had saved when the recording ended."""
        values: dict[str, Any] = {}
        for event in self.trace.of_kind("save"):
            if event.node == id:
                values.update(event.data.items())
        return values

    def save(self, path: str | Path) -> None:
        """Save the recording, including its bundle, as one JSON file."""
        states = {node_id: flatten_state(state) for node_id, state in self.observations.items()}
        document = {
            "bundle": self.bundle.encoded(),
            "system": self.system.encoded(),
            "trace": self.trace.encoded(),
            "network_changes": [
                [index, event.data.encoded()] for index, event in enumerate(self.trace) if event.kind == "net"
            ],
            "said": [_encode_client_event(event) for event in self.said],
            "observations": {node_id: encode(pairs) for node_id, (pairs, _) in states.items()},
            "shapes": {node_id: shapes for node_id, (_, shapes) in states.items() if shapes},
            "lag_ms": self.lag_ms,
            "now_us": self.now_us,
        }
        if self.snapshots:
            document["snapshots"] = self.snapshots
        Path(path).write_text(json.dumps(document, separators=(",", ":")) + "\n", encoding="utf-8")


def load_recording(
    path: str | Path, classes: Mapping[str, type] | None = None, *, others: Mapping[str, type] | None = None
) -> Recording:
    """Load a file written by ``Recording.save``.

    `classes` contains the message classes used for decoding. It defaults to the recorded program's classes,
    and to `others` for those that the program lacks.

    The file does not store the ``derive`` functions. The loaded recording therefore has no derived facts, and
    reports no violation that depends on them.
    """
    document = json.loads(read_text(Path(path)))
    bundle = _with_migrated_given_code(Bundle.from_encoded(document["bundle"]))
    if classes is None:
        classes = {**(others or {}), **LocalProgram(bundle.load().namespace).classes}
    system = System.from_encoded(document["system"], classes)

    member_ids = [member_id for member_id, _ in system.members]
    trace = Trace.from_encoded(member_ids, document["trace"], classes)
    # The encoded trace has only the text of each network change. Newer recordings also list its fields.
    for index, fields in document.get("network_changes", ()):
        trace.rows[index] = trace[index]._replace(data=NetworkChange(*fields))

    client_events = [_decode_client_event(event, classes) for event in document["said"]]
    shapes = document.get("shapes", {})  # without them, lists stay tuples and dicts stay pairs
    observations = {
        node_id: rebuild_state(decode(state, classes), shapes.get(node_id, ()))
        for node_id, state in document["observations"].items()
    }
    return Recording(
        bundle,
        system,
        trace,
        client_events,
        observations,
        document["lag_ms"],
        snapshots=document.get("snapshots", []),
        now_us=document.get("now_us"),
    )


def _with_migrated_given_code(bundle: Bundle) -> Bundle:
    """Migrate the old imports in the given code of `bundle` and its bases. ``Section`` migrates the rest."""
    bases = tuple((lab, _with_migrated_given_code(base)) for lab, base in bundle.bases)
    return replace(bundle, given=with_current_imports(bundle.given), bases=bases)


def _encode_client_event(event: ClientEvent) -> list[Any]:
    return [encode(part) for part in event]


def _decode_client_event(encoded: list[Any], classes: Mapping[str, type]) -> ClientEvent:
    return [decode(part, classes) for part in encoded]
