"""The ``Launcher`` and ``Process`` interfaces, which both the Ray and subprocess back ends implement.

The controller sends a process signals and commands (RPCs), and each command returns a future. It reads the
process's files directly from disk, so they are available even when the process is paused, busy or dead.
"""

import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future, wait
from typing import Any, NamedTuple, Protocol

LOCAL_PLACE = ""
LOOPBACK = "127.0.0.1"
KILLED = "the process exited or was killed, perhaps because memory or disk space ran out"
"""The explanation for a process that died without reporting an error."""
NO_RESPONSE = (
    "If the machine is busy, try again. Otherwise, look for a handler that never returns, "
    "and crash the node or close the cluster."
)
SLOW_START = "The machine may be too busy to start processes. Close other programs, and try again."

CLOCK_SAMPLES = 5
CLOCK_TIMEOUT_S = 10


class ClusterError(OSError):
    """A cluster cannot start, or cannot carry out a request. The message says what to do.

    The message is `problem` followed by `alternative`, which says how to run without Ray. They are separate
    so that a caller with different options can substitute its own advice.
    """

    def __init__(self, *args: object, alternative: str = "") -> None:
        super().__init__(*args)
        self.problem = super().__str__()
        self.alternative = alternative

    def __str__(self) -> str:
        return f"{self.problem} {self.alternative}" if self.alternative else self.problem


class Unreachable(ClusterError):
    """Another machine does not respond, or has left the Ray cluster."""


class ProcessDied(Exception):
    """The process exited before it responded."""


class HostError(Exception):
    """A command raised an exception in the host."""


class Process(Protocol):
    """A host in its own process. ``place`` is the launcher's name for its machine.

    ``dead`` is set when the process has exited or cannot continue.
    """

    place: str
    dead: threading.Event

    @property
    def exit_reason(self) -> str:
        """Why the process died, as a clause for an error message."""

    def ask(self, command: str, *args: Any) -> Future[Any]:
        """Send the host a command. The future raises ProcessDied if the process exits first."""

    def is_reachable(self) -> bool:
        """Whether the machine that runs this process responds."""

    def send_signal(self, pid: int, signal_name: str) -> None:
        """Send a signal, such as "SIGKILL", to process `pid` on this process's machine."""

    def read(self, path: str, offset: int) -> bytes:
        """Read part of a file on this process's machine."""

    def end(self) -> None:
        """Kill the process if it is running, and wait until it has exited."""


class Launcher(Protocol):
    """Creates processes on one or more machines."""

    def places(self) -> list[str]:
        """Return the machines on which processes can run. The list is never empty."""

    def address_of(self, place: str) -> str:
        """Return the IP address of the machine `place`."""

    def folder_on(self, place: str, folder: str) -> str:
        """Translate the local cluster folder `folder` to its path on the machine `place`."""

    def register_process(self, place: str, pid: int, started_at: str) -> None:
        """Register a process on `place` by pid and start time, to be killed if the controller dies."""

    def take(self, place: str) -> Process:
        """Return a process on `place`: the prestarted spare if there is one, or else a new one."""

    def warm(self, place: str) -> None:
        """Prestart a spare process on `place` for the next ``take``, unless a spare exists."""

    def is_alive(self) -> bool:
        """Whether the launcher can still create processes."""

    def remove_folder(self, folder: str) -> None:
        """Remove a cluster's folder from every machine."""

    def close(self) -> None:
        """Shut down the launcher and release its resources."""


class Spares:
    """A warm pool of at most one idle process, which makes restarts fast.

    ``spawn(place)`` starts a new process on a machine.
    """

    def __init__(self, spawn: Callable[[str], Process]) -> None:
        self._spawn = spawn
        self._spare: Process | None = None

    def take(self, place: str) -> Process:
        """Return the spare process if it is alive and on the machine `place`. Otherwise start a new one."""
        spare = self._spare
        if spare is not None and spare.place == place:
            self._spare = None
            if not spare.dead.is_set():
                return spare
        return self._spawn(place)

    def warm(self, place: str) -> None:
        """Start a spare process on `place`, unless a spare is already running."""
        if self._spare is None or self._spare.dead.is_set():
            self.close()
            self._spare = self._spawn(place)

    def close(self) -> None:
        """Stop the spare process, if there is one."""
        spare = self._spare
        self._spare = None
        if spare is not None:
            spare.end()


def wait_in_halves(wait_for: Callable[[float], object], timeout_s: float) -> None:
    """Wait up to `timeout_s`, by calling ``wait_for(seconds)`` twice with half of that time.

    If this process is frozen during a single long wait, it may wake up after the deadline, before it has read
    a response that was sent in time. With two waits, a freeze uses up only one of them.
    """
    wait_for(timeout_s / 2)
    wait_for(timeout_s / 2)


def wait_for_responses(
    requests: Mapping[str, Future[Any]], timeout_s: float, command: str, advice: str = NO_RESPONSE
) -> dict[str, Any]:
    """Wait for the responses to `command`, and return them by node id.

    `requests` maps each node id to the future that ``Process.ask`` returned. Raises ClusterError if the
    command fails or times out on any node. The message of a timeout ends with `advice`.
    """
    wait_in_halves(lambda seconds: wait(requests.values(), seconds), timeout_s)

    responses = {}
    for node_id, future in requests.items():
        if not future.done():
            raise ClusterError(f"{node_id} did not respond to {command!r} within {timeout_s:g} s. {advice}")
        responses[node_id] = _result(node_id, future, command)
    return responses


def _result(node_id: str, future: Future[Any], command: str) -> Any:
    """Return the result of a completed command, or raise a ClusterError that names the node."""
    try:
        return future.result()
    except ProcessDied as error:
        raise ClusterError(f"{node_id} died while handling {command!r}: {error}.") from None
    except HostError as error:
        raise ClusterError(f"{node_id} failed to handle {command!r}: {error}") from None


def clock_offset(node_id: str, process: Process, now_us: Callable[[], int]) -> tuple[int, int]:
    """Estimate how far the process's clock is ahead of ours. Return (offset, error bound) in microseconds.

    This is Cristian's algorithm, using the fastest of several round trips.
    """
    fastest = min(_sample_clock(node_id, process, now_us) for _ in range(CLOCK_SAMPLES))
    error_bound_us = fastest.round_trip_us // 2 + 1  # the 1 makes up for rounding down
    return fastest.offset_us, error_bound_us


class _ClockSample(NamedTuple):
    """One measurement of a remote clock. Samples sort by round-trip time."""

    round_trip_us: int
    offset_us: int


def _sample_clock(node_id: str, process: Process, now_us: Callable[[], int]) -> _ClockSample:
    """Ask a process for its time, and assume that it read its clock halfway through the round trip."""
    sent_us = now_us()
    request = process.ask("hello")
    response = wait_for_responses({node_id: request}, CLOCK_TIMEOUT_S, "read the clock", SLOW_START)[node_id]
    round_trip_us = now_us() - sent_us

    halfway_us = sent_us + round_trip_us // 2
    return _ClockSample(round_trip_us, offset_us=response["now_us"] - halfway_us)
