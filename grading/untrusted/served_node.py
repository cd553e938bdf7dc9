"""Handle the judge's requests inside a process that runs a student's code.

``request_loop`` passes each request to ``ServedNode.reply``. Most are events, which run a handler of the
student's node. The reply lists the handler's effects::

    request: ["deliver", "n2", Ping()]
    reply:   ["effects", [("send", "n2", Pong())]]

The other requests are *queries* about the node or the program. ``PROTOCOL.md`` specifies both.
"""

import gc
import random
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar

from grading.untrusted import class_descriptions, json_lines, log_deltas, state_codec, wire
from grading.untrusted.codec import NodeCodec
from grading.untrusted.leftover_state import LeftoverState
from labkit.loading.cell_loading import Omission
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.events import Effect
from labkit.nodes.handles.handle import LocalHandle, unless_oversized
from labkit.nodes.handles.program import LocalProgram, ProgramError, Unwritten
from labkit.nodes.history import Operation
from labkit.nodes.inspection.tracebacks import explain
from labkit.nodes.inspection.views import within_size_limit
from labkit.testing.verdicts.inspector import Inspector

PROCESS_CPU_S = 120
"""The CPU seconds after which the OS kills a process. A process is not reused after half this time."""


class ServedNode:
    """Runs one node of a student's program at a time, or calls the program's top-level functions."""

    def __init__(self, program: LocalProgram, remains: LeftoverState, problems: Sequence[str] = ()) -> None:
        """Serve `program`. `remains` is a record of its global state from before any node has run."""
        self.program = program
        self.leftover_state = remains
        self.problems = problems  # load errors, and statements that were skipped (``Omission``)
        self.codec = NodeCodec(program.classes)
        self.handle: LocalHandle  # runs the node's handlers; set by each "start" request
        self._inspector = Inspector(program.namespace)
        # The logs that the judge already has. When the node saves one again, only its new entries are sent.
        self._sent_logs: log_deltas.Logs = {}
        # The kinds of effects that ``_pack_effects`` cannot pass to the codec as they are.
        self._converted_kinds = {"save", "print", "error", "unwritten"}
        if self.codec.is_strict:  # it would not encode a subclass of str, such as a StrEnum, as a string
            self._converted_kinds.add("send")

    def reply(self, request: bytes, now_us: int | None) -> bytes:
        """Handle one encoded request, and return the encoded reply. `now_us` is the node's clock, if any."""
        try:
            match self.codec.unpack(request):
                case "deliver", source, message:
                    effects = self.handle.deliver(source, message, now_us)
                case "fire", timer:
                    effects = self.handle.fire(timer, now_us)
                case "invoke", *operation_fields:  # a client's operation, such as a read or a write
                    effects = self.handle.invoke(Operation(*operation_fields), now_us)
                case "start", is_reused, identity, storage, incarnation:
                    if is_reused and not self._prepare_reuse():
                        return self.codec.pack(["used", None])  # the judge then takes another process
                    effects = self._start(identity, storage, incarnation, now_us)
                case query, *arguments:
                    return self._queries[query](self, *arguments)

            reply = self._pack_effects(effects)
            if len(reply) > wire.LINE_BYTES_MAX:
                return self._replace_oversized_reply(effects)
            return reply
        except Unwritten as unwritten:  # the student has not answered an exercise
            return self.failure("unwritten", str(unwritten))
        except ProgramError as error:
            return self.failure("error", str(error))
        except BaseException as error:  # any exception from student code is reported to the judge
            return self.failure("error", explain(error))

    def failure(self, kind: str, text: str) -> bytes:
        """Return an encoded reply that reports a failure."""
        self._sent_logs.clear()  # it may have entries that were never sent
        return self.codec.pack([kind, wire.encodable(text)])

    def _replace_oversized_reply(self, effects: list[Effect]) -> bytes:
        """Encode the effects without their printed output, or an error if they are still too large."""
        self._sent_logs.clear()  # the judge does not get the original reply
        effects = [effect for effect in effects if effect[0] != "print"]
        return self._pack_effects(unless_oversized(self.handle.node.id, effects))

    def _prepare_reuse(self) -> bool:
        """Prepare this process for another node. Return False if it has leftover state or too little time."""
        return self.leftover_state.prepare_reuse() and time.process_time() < PROCESS_CPU_S / 2

    def _start(self, identity: Any, storage: Any, incarnation: int, now_us: int | None) -> list[Effect]:
        """Create a node with the (name, value) pairs in `storage`. `incarnation` rises with each restart."""
        role, node_id, peers, system, seed = identity
        random.seed(f"{seed}/{node_id}/{incarnation}")  # keep runs deterministic if code bypasses self.random
        self._sent_logs.clear()

        vars(self).pop("handle", None)  # a frozen handle could keep its node from ever being collected
        gc.collect()  # Python counts objects, not bytes, so the garbage of earlier runs could fill the memory
        gc.freeze()  # so that the next collection scans only what this run creates

        self.handle = self.program.handle(role, node_id, peers, system, seed)
        return self.handle.start(dict(storage), incarnation, now_us)

    def _pack_effects(self, effects: list[Any]) -> bytes:
        encoded: list[Any] = []
        for effect in effects:
            kind = effect[0]
            if kind not in self._converted_kinds:
                encoded.append(effect)
            elif kind == "save":
                fields = effect[1]
                encoded.append(log_deltas.compressed(fields, self._sent_logs))
            elif kind == "send":
                peer = effect[1]
                message = effect[2]
                encoded.append([kind, str.__str__(peer), message])  # an exact str, even for a subclass
            else:
                text = effect[1]
                encoded.append([kind, wire.encodable(text)])
        return self.codec.pack(["effects", encoded])

    def _pack_view(self, values: Mapping[str, Any]) -> bytes:
        """Encode a reply with named values of the node's state, shortened if it would be too large."""
        reply = self.codec.pack(["view", list(values.items())])
        if len(reply) > wire.LINE_BYTES_MAX:
            return self.codec.pack(["view", list(within_size_limit(values).items())])
        return reply

    # -- queries --------------------------------------------------------------------------------

    def _contents(self) -> bytes:
        """Report what did not load, and describe the program's message and Enum classes."""
        contents = {
            "omissions": [wire.encodable(text) for text in self.problems if isinstance(text, Omission)],
            "problems": [wire.encodable(text) for text in self.problems if not isinstance(text, Omission)],
            "classes": class_descriptions.write_classes(self.program.classes),
        }
        return self.codec.pack(["contents", json_lines.to_line(contents)])

    def _observe(self) -> bytes:
        """Report the state that the node exposes to checks: by default, its public attributes."""
        return self._pack_view(self.handle.observe())

    def _attributes(self) -> bytes:
        """Report all of the node's attributes, including the private ones."""
        return self._pack_view(self.handle.attributes())

    def _snapshot(self) -> bytes:
        """Report the node's state in the form that failure reports display."""
        return self._pack_view(state_codec.encoded(snapshot_of(self.handle)))

    def _call(self, function: str, arguments: tuple[Any, ...]) -> bytes:
        """Call one of the program's top-level functions."""
        return self.codec.pack(["result", self.program.call(function, *arguments)])

    def _causes(self, has_failed: bool) -> bytes:
        """Report possible causes of a failed check, such as shared state or unseeded randomness."""
        nodes_created = self.program.nodes
        causes = self._inspector.causes(ran_nodes=nodes_created > 0, has_failed=has_failed)
        pairs = [[cause.value, wire.encodable(text)] for cause, text in causes.items()]
        return self.codec.pack(["causes", pairs])

    _queries: ClassVar[dict[str, Callable[..., bytes]]] = {
        "contents": _contents,
        "observe": _observe,
        "attributes": _attributes,
        "snapshot": _snapshot,
        "call": _call,
        "causes": _causes,
    }
