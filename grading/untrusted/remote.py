"""A student's program that runs in a pool of other processes. The judge uses it::

    program.handle("Server", "n1", ...)     # a node, which reserves a process when it starts
    program.call("majority", 5)             # a function call, in a process of its own
    program.causes(has_failed=True)         # after a check: ask the processes what may have gone wrong
    program.reset()                         # make the processes idle, for the next check

A ``RemoteNode`` is the connection to one process. Processes are forked from a zygote. Forking is slow, so
idle processes are reused. ``PROTOCOL.md`` lists the requests and replies.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from grading.untrusted import json_lines, reply_validation, stand_ins
from grading.untrusted.channel import HostFailed, Template, Zygote
from grading.untrusted.codec import Codec
from grading.untrusted.limits import NOT_LOADED, Meter
from grading.untrusted.node_pipe import Pipe, ProcessGone
from grading.untrusted.remote_handle import OPEN_MAX, RemoteHandle
from grading.untrusted.remote_node import NodeFailed, RemoteNode
from grading.untrusted.reply_cache import ReplyCaches
from labkit.loading.bundle import Bundle
from labkit.loading.cell_loading import Omission
from labkit.nodes.handles.handle import hashed
from labkit.nodes.handles.program import ProgramError
from labkit.nodes.message import NodeId
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.inspector import INSPECTED

LOST_MAX = 20
"""How many times nodes may kill their zygote in one check. This is only possible without a sandbox."""


_NOT_REUSABLE = b"\x92\xa4used\xc0"
"""The msgpack encoding of ``["used", None]``, the reply of a process that must not be reused."""


class RemoteProgram:
    """A program that runs in other processes. `given` holds the judge's copies of the lab's classes."""

    def __init__(
        self, host: Template, bundle: Bundle, given: Mapping[str, type], meter: Meter | None = None
    ) -> None:
        self._host = host
        self._bundle = bundle
        self.meter = meter or Meter()
        self.records_state = True
        """Whether step-by-step checks (``node_harness``) record a node's attributes for counterexamples."""
        self.has_ended_process = False
        """Whether a node's process has exited instead of replying. The judge reads and resets this."""
        self.reply_caches = ReplyCaches()
        self._zygote = Zygote(host, bundle)
        self._pool: dict[RemoteNode, None] = {}  # all open processes, as an ordered set

        # The state of the current check, which ``reset`` clears.
        self._used_processes: dict[RemoteNode, None] = {}  # the processes that have run code
        self._function_process: RemoteNode | None = None  # the process that serves ``call``
        self._causes: dict[Cause, str] = {}
        self._lost_zygotes = 0

        self.codec = Codec(classes={})  # enough for the first reply, which describes the classes
        student_classes, self.problems = self._ask_for_contents(given)
        self.classes: Mapping[str, type] = {**student_classes, **given}
        self.codec = Codec(self.classes)

    def _ask_for_contents(self, given: Mapping[str, type]) -> tuple[dict[str, type], list[str]]:
        """Load the program in a first process. Return its classes, and messages about what did not load.

        The classes are stand-ins, with the same fields as the student's but none of their code.
        """
        try:
            process = self._fork()
            reply = process.ask(["contents"], now_us=None)
            contents = json_lines.from_line(process.read(reply, wanted="contents", caller="loading"))
            classes = stand_ins.read_classes(contents.get("classes"), given)
            omissions = map(Omission, reply_validation.read_texts(contents.get("omissions", [])))
            return classes, [*omissions, *reply_validation.read_texts(contents.get("problems"))]
        except HostFailed:
            self.close()
            raise
        except (NodeFailed, ProgramError, ValueError, AttributeError) as error:
            self.close()
            reason = str(error) if isinstance(error, ProgramError) else f"it {error}"
            raise ProgramError(f"{NOT_LOADED}: {reason}") from error

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> RemoteHandle:
        """Return a handle on a node of the class `role`, which has not started yet.

        `system` has the ids of all nodes. The node only learns a hash of `seed`.
        """
        identity = {
            "role": role,
            "id": id,
            "peers": list(peers),
            "system": sorted(system),
            "seed": hashed(seed),
        }
        return RemoteHandle(self, identity)

    def call(self, function: str, *arguments: Any) -> Any:
        """Call one of the program's top-level functions. Raises Unwritten or ProgramError."""
        if self._function_process is None:
            self._function_process = self._fork()
        process = self._function_process
        self._used_processes[process] = None
        process.reserve(self)
        try:
            reply = process.ask(["call", function, arguments], now_us=None)
            return self.codec.checked_view(process.read(reply, wanted="result", caller=function))
        except (NodeFailed, ValueError) as error:
            self._function_process = None
            raise ProgramError(f"{function} gave no readable result: it {error}") from error

    def start_in_idle_process(
        self, arguments: list[Any], now_us: int | None
    ) -> tuple[RemoteNode, bytes] | None:
        """Start a node in an idle process whose global state is unchanged, and close those that refuse.

        Returns the process and its reply, or None if no process can be reused.
        """
        # Prefer the oldest processes: a small set stays warm, and few must be asked for causes.
        idle_processes = [process for process in self._pool if process.owner() is None]
        for process in idle_processes:
            with suppress(NodeFailed):
                reply = process.ask(["start", True, *arguments], now_us)  # True: the process is reused
                if reply != _NOT_REUSABLE:
                    self._used_processes[process] = None
                    return process, reply
                # Its leftover state may explain a failure, so ask before closing it.
                if process in self._used_processes and Cause.SHARED_STATE not in self._causes:
                    self._ask_for_causes(process, has_failed=False)
            process.close()
        return None

    def fork_for_node(self, node_id: NodeId) -> RemoteNode:
        """Fork a process in which the current check will start a node."""
        process = self._fork(node_id)
        self._used_processes[process] = None
        return process

    def causes(self, *, has_failed: bool) -> dict[Cause, str]:
        """Collect possible causes of failure in this check, such as shared state or unseeded randomness."""
        # A process that is told of a failure also analyzes the source code. One that ran a node is enough.
        analyst = next(
            (process for process in self._used_processes if process is not self._function_process), None
        )
        for process in list(self._used_processes):
            self._ask_for_causes(process, has_failed=has_failed and process is analyst)
        return self._causes

    def _ask_for_causes(self, process: RemoteNode, *, has_failed: bool) -> None:
        with suppress(NodeFailed, ProgramError, TypeError, ValueError):  # the verdict stands without them
            reply = process.ask(["causes", has_failed], now_us=None)
            for cause, text in process.read(reply, wanted="causes", caller="the program"):
                may_come_from_node = Cause(cause) in INSPECTED
                if may_come_from_node:
                    self._causes.setdefault(Cause(cause), reply_validation.read_text(text))

    def _fork(self, node_id: str = "") -> RemoteNode:
        """Fork a process, and add it to the pool. `node_id` is only for error messages."""
        try:
            channel = self._zygote.fork()
        except ProcessGone:
            channel = self._fork_from_new_zygote(node_id)
        process = RemoteNode(self, node_id, channel)
        self._pool[process] = None
        return process

    def mark_idle(self, processes: Iterable[RemoteNode]) -> None:
        """Release a finished run's processes, so that a later run can reuse them."""
        for process in processes:
            process.release()

    def forget(self, process: RemoteNode) -> None:
        """Stop tracking a process whose socket the judge has closed."""
        self._pool.pop(process, None)
        self._used_processes.pop(process, None)

    def reset(self) -> None:
        """Release all nodes. Called between checks."""
        if self._function_process is not None:
            self._function_process.close()
        for process in list(self._pool)[OPEN_MAX:]:
            process.close()
        self.mark_idle(self._pool)
        self._function_process = None
        self._lost_zygotes = 0
        self._used_processes = {}
        self._causes = {}

    def process_ids(self) -> list[int]:
        """Return the ids of the zygote and of the nodes' processes."""
        return [self._zygote.pid, *(process.pid for process in self._pool)]

    def close(self) -> None:
        """Kill all processes of this program."""
        for process in list(self._pool):
            process.close()
        self._zygote.kill()

    def _fork_from_new_zygote(self, node_id: str) -> Pipe:
        self._zygote.kill()
        self._zygote = Zygote(self._host, self._bundle)
        try:
            channel = self._zygote.fork()
        except ProcessGone as gone:  # not the student's fault: the new zygote has run none of their code
            last_output = self._host.output()[-200:]
            raise HostFailed(f"a process for the submission did not start: {last_output}") from gone

        self._lost_zygotes += 1
        if self._lost_zygotes > LOST_MAX:
            channel.close()
            node_name = node_id or "a node"
            raise ProgramError(f"{node_name} cannot start: the program killed its parent process")
        return channel
