"""Tell students, in a cell's output, when the memory limit has killed one of their processes.

JupyterLab only says that a kernel "appears to have died". This module is installed in the hub's environment
as ``labkit_oom_notice``, and runs in each student's server. limits.py sets LABKIT_OOM_COUNTER.
"""

import json
import os
import re
from pathlib import Path
from typing import Any, cast

from jupyter_server.services.kernels.connection.base import deserialize_msg_from_ws_v1
from jupyter_server.services.kernels.connection.channels import ZMQChannelsWebsocketConnection

BINARY_PROTOCOL = "v1.kernel.websocket.jupyter.org"
NOTICE = """\
Out of memory: the hub killed your largest process, usually a kernel or a cluster node.
Your notebooks, clusters and terminals may use {gigabytes:.3g} GB in total. Your files are not affected.
Look for a loop or a data structure that grows without bound.
Free memory with Kernel > Shut Down All Kernels, then run the notebook again from the top."""

_reported: dict[str, int] = {}
"""Maps each kernel ID to the number of out-of-memory kills that need no further notice.

The count is recorded at the first connection to the kernel, and updated after each notice.

The dictionary is global because reloading the page creates a new Connection.
"""


def count_kills() -> int:
    """Return the number of this student's processes that were killed for lack of memory."""
    try:
        match = re.search(r"(?m)^oom_kill (\d+)$", Path(os.environ["LABKIT_OOM_COUNTER"]).read_text())
    except KeyError, OSError:
        return 0
    return int(match[1]) if match else 0


class Connection(ZMQChannelsWebsocketConnection):
    """A kernel WebSocket connection that adds the out-of-memory notice to a cell's output.

    The notice goes to the cell that was running when its kernel died, or else to the next cell to finish.
    """

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._running: dict[str, dict[str, Any]] = {}  # the headers of unanswered requests, oldest first

    def connect(self) -> Any:
        _reported.setdefault(self.kernel_id, count_kills())
        return super().connect()

    def handle_incoming_message(self, incoming_msg: Any) -> None:
        super().handle_incoming_message(incoming_msg)
        if self.subprotocol == BINARY_PROTOCOL:
            _, parts = deserialize_msg_from_ws_v1(incoming_msg)  # header, parent header, metadata, ...
            header = json.loads(parts[0])
            metadata = json.loads(parts[2])
        elif isinstance(incoming_msg, str):
            message = json.loads(incoming_msg)
            header = message["header"]
            metadata = message.get("metadata", {})
        else:  # a widget message with binary buffers
            return
        # Track only requests from cells. A notice sent in reply to an extension's request would be invisible.
        if header["msg_type"] == "execute_request" and "cellId" in metadata:
            self._running[header["msg_id"]] = header

    def handle_outgoing_message(self, stream: Any, outgoing_msg: list[Any]) -> None:
        # A request's reply arrives on the shell channel. `stream` is a channel's stream or only its name.
        if self._running and getattr(stream, "channel", stream) == "shell":
            _, (_signature, _header, parent_header, *_) = self.session.feed_identities(outgoing_msg)
            request_id = json.loads(cast(bytes, parent_header)).get("msg_id")
            if request := self._running.pop(request_id, None):
                self._report(request)
        super().handle_outgoing_message(stream, outgoing_msg)

    def on_kernel_restarted(self) -> None:
        if self._running:
            oldest_request = next(iter(self._running.values()))
            self._report(oldest_request)
            self._running.clear()
        super().on_kernel_restarted()  # type: ignore[no-untyped-call]

    def _report(self, request: dict[str, Any]) -> None:
        kills = count_kills()
        if kills > _reported[self.kernel_id]:
            notice = NOTICE.format(gigabytes=int(os.environ["MEM_LIMIT"]) / 2**30)
            self.write_stderr(notice, request)  # type: ignore[no-untyped-call]
            _reported[self.kernel_id] = kills
