"""A Ray actor that manages the node processes on one machine of an existing Ray cluster.

The agent reads logs and sends signals on behalf of the controller. This works even for nodes that are paused
or stuck. If the controller dies, Ray kills the agent, and the agent's ``ClusterSession`` then cleans up the
node processes and files on its machine.
"""

from collections.abc import Callable
from typing import Any

from labkit.cluster.host.machine import SERVICES
from labkit.cluster.processes.session import session

COMMANDS: dict[str, Callable[..., Any]] = {
    "ping": lambda: True,
    "folder": lambda: str(session().folder),
    "adopt": lambda pid, started_at: session().register_process(pid, started_at),
    **SERVICES,  # read a file, send a signal, remove a folder
}


class Agent:
    """Carries out a controller's commands on this machine."""

    def ask(self, command: str, args: list[Any]) -> Any:
        """Run one of ``COMMANDS`` and return its result."""
        return COMMANDS[command](*args)
