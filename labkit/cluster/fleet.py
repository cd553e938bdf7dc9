"""Process management for a ``Cluster``: start its members, send them commands, and read their logs.

A launcher creates a process for each member. Four commands (RPCs to ``host.Host``) start a member:

1. "hello": the process reports its pid and its machine.
2. "prepare": it loads the program, and returns the address at which it listens.
3. "locate": all running members learn each other's addresses, and connect.
4. "start": the member begins to run handlers, and appends one row to its log for each event.

A member goes through these states::

    state                   member.up   process.dead    in _unreaped_processes
    running or paused       yes         no              yes
    has logged a crash      no          soon            yes
    died without notice     yes         yes             yes
    reaped (cleaned up)     no          yes             no

The "hold" command stops a member's handlers before a pause, and "release" starts them after it. A member can
therefore catch up on what it missed before it runs another handler.

Every call to a process has a timeout.
"""

import math
import secrets
import weakref
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future, wait
from contextlib import ExitStack, suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from labkit.cluster.host.clock import Clock, monotonic_ns
from labkit.cluster.host.config import Change, IncarnationConfig, PrepareRequest
from labkit.cluster.host.machine import machine_name
from labkit.cluster.host.record import Row, log_name
from labkit.cluster.members import LiveMember
from labkit.cluster.processes.footprint import LARGE_PROGRAM, MARGIN, PLAIN_NODE, RAY_NODE, Footprint
from labkit.cluster.processes.launchers import hold, is_local_ray, launcher_with_room
from labkit.cluster.processes.limits import MEGABYTE, private_bytes
from labkit.cluster.processes.process import (
    SLOW_START,
    ClusterError,
    Launcher,
    Process,
    ProcessDied,
    Unreachable,
    clock_offset,
    wait_for_responses,
    wait_in_halves,
)
from labkit.cluster.processes.session import session
from labkit.loading.bundle import Bundle
from labkit.nodes.message import NodeId
from labkit.nodes.system import Members, System
from labkit.nodes.trace import KIND
from labkit.runs.network import Link, Network
from labkit.support.interpreter.loading_guard import refuse_while_loading

BOOT_TIMEOUT_S = 60
ON_START_TIMEOUT_S = 20
SLOW_ON_START = f"{SLOW_START} If this happens again, check that on_start returns."
RESPONSE_TIMEOUT_S = 2
OBSERVE_TIMEOUT_S = 0.5
LINK_CHANGE_LEAD_US = 50_000
"""How far in the future a link change takes effect, so that every member receives it in time."""

SECRET_BYTES = 32


class Fleet:
    """Manages one process for each member of `system`, and tracks each member's last known state.

    The members of a new fleet run no handler until ``start``, and the time stays at 0 until then.
    """

    def __init__(
        self,
        program: Bundle | bytes,
        system: System,
        launcher: str,
        address: str | None,
        *,
        seed: str,
        link: Link,
        time_scale: float,
        classes: Mapping[str, type],
    ) -> None:
        refuse_while_loading()
        self.network = Network(link=link, fifo=system.fifo)
        self.changes: list[Change] = []
        """The link changes so far, as (method, args, kwargs). A restarted member replays them."""

        self._launcher = launcher_with_room(launcher, address, nodes=len(system.members))
        self._shares_our_limits = not self.is_on_ray or is_local_ray(self._launcher)
        self._classes = classes
        self._folder = str(session().cluster_folder())

        self.clock = Clock(monotonic_ns() // 1000)
        self.end_us = math.inf
        """When the run ends: at the planned time, or earlier if the fleet is closed."""
        self.unexpected_crashes: list[str] = []
        self.skew_us = 0
        """An upper bound on the difference between ``clock`` and the clock of any member."""

        encoded = program.encoded() if isinstance(program, Bundle) else program
        self._settings = BootSettings(encoded, system.encoded(), link, seed, time_scale)

        self._unreaped_processes: dict[NodeId, Process] = {}
        self._unstarted: dict[NodeId, LiveMember] = {}  # connected, and waiting for the "start" command
        self._startup_us: int | None = None  # the time from the fleet's creation to its first start

        release_launcher = hold(self._launcher)  # keeps Ray from shutting down as idle
        self._finalizer = weakref.finalize(
            self, _clean_up, self._unreaped_processes, self._launcher, self._folder, release_launcher
        )
        try:
            self.members = self._assign_machines(system)
            self._prepare(self.members.values())
        except BaseException:
            self._finalizer()
            raise

    def _assign_machines(self, system: System) -> dict[NodeId, LiveMember]:
        """Create the members, and assign each to a machine.

        Nodes are assigned round-robin. All clients run on the first machine, so that they share a clock.
        """
        places = self._launcher.places()
        members: dict[NodeId, LiveMember] = Members()
        for index, (member_id, _) in enumerate(system.members):
            place = places[index % len(places)] if member_id in system.node_ids else places[0]
            folder = self._launcher.folder_on(place, self._folder)
            members[member_id] = LiveMember(member_id, place, f"{folder}/{log_name(member_id)}")
        return members

    @property
    def is_on_ray(self) -> bool:
        """Whether the processes are Ray actors."""
        return type(self._launcher).__module__.endswith("launch_ray")  # importing that module would load Ray

    def now_us(self) -> int:
        """Return the time since the members first started, which stops when the fleet is closed."""
        if self._startup_us is None:
            return 0
        return self.clock.now_us() if self._finalizer.alive else round(self.end_us)

    def host_of(self, member_id: NodeId) -> str:
        """Return the IP address of the machine that runs member `member_id`."""
        return self._launcher.address_of(self.members[member_id].machine_id)

    # -- process lifecycle ----------------------------------------------------------------------

    def _prepare(self, members: Iterable[LiveMember]) -> None:
        """Give each member a process with the program, and distribute the addresses."""
        starting = {member.id: member for member in members}
        machine_names = self._create_processes(starting)
        is_memory_tight = self._shares_our_limits and not (LARGE_PROGRAM * len(starting)).fits()
        if is_memory_tight and len(starting) > 1:
            self._load_program_if_it_fits(starting, machine_names)
        else:
            self._load_program(starting, machine_names)

        self._connect(starting)
        for member in starting.values():
            member.up = True
        self._unstarted |= starting

    def start(self, *ids: NodeId) -> None:
        """Start those of these members (by default, of all) that are waiting for it.

        If the fleet's first start fails, it is closed. After a failed restart, the other members continue.
        """
        is_first_start = self._startup_us is None
        try:
            self._start_waiting(ids)
        except BaseException:
            if is_first_start:
                self.close()
            raise

    def _start_waiting(self, ids: tuple[NodeId, ...]) -> None:
        waiting = [member_id for member_id in ids or self._unstarted if member_id in self._unstarted]
        if not waiting or not self._finalizer.alive:
            return
        starting = {member_id: self._unstarted.pop(member_id) for member_id in waiting}
        if self._startup_us is None:
            self._startup_us = self.clock.now_us()
            self.clock.epoch_us += self._startup_us  # time starts with the nodes, as in a simulation

        is_restart = any(member.incarnation > 1 for member in starting.values())
        arguments = 0 if is_restart else self._startup_us, self.changes, self.end_us
        self._call_starting(starting, "start", *arguments, timeout_s=ON_START_TIMEOUT_S, advice=SLOW_ON_START)

        first_member = next(iter(self.members.values()))
        self._launcher.warm(first_member.machine_id)  # a spare process makes the next restart fast

    def _connect(self, starting: Mapping[NodeId, LiveMember]) -> None:
        """Connect the `starting` members to each other and to those that are up, in both directions."""
        already_up = [member for member in self.members.values() if member.up]
        addresses = {member.id: member.address for member in (*already_up, *starting.values())}
        with ExitStack() as woken:
            for member in already_up:
                if member.is_held:  # a stopped process cannot take part in a handshake
                    woken.callback(_signal_if_reachable, member, "SIGSTOP")
                    _signal_if_reachable(member, "SIGCONT")
            self._call_starting(starting, "locate", addresses)

            new_addresses = {member_id: addresses[member_id] for member_id in starting}
            responses = [member.process.ask("locate", new_addresses) for member in already_up]
            wait(responses, 2 * RESPONSE_TIMEOUT_S)  # a member that is slower than this connects later

    def _create_processes(self, members: Mapping[NodeId, LiveMember]) -> dict[NodeId, str]:
        """Give each member a new process. Return the machine name that each process reports."""
        for member_id, member in members.items():
            member.process = self._launcher.take(member.machine_id)
            self._unreaped_processes[member_id] = member.process

        hellos = self._call_starting(members, "hello")
        for member_id, member in members.items():
            member.incarnation += 1
            member.state_request = None
            member.pid = hellos[member_id]["pid"]
            self._launcher.register_process(member.machine_id, member.pid, hellos[member_id]["started"])
        return {member_id: hello["machine"] for member_id, hello in hellos.items()}

    def _load_program(
        self, members: Mapping[NodeId, LiveMember], machine_names: Mapping[NodeId, str]
    ) -> None:
        """Send each member its program and settings, and record the address at which it then listens."""
        configs = {
            member_id: self._prepare_request(member, machine_names[member_id])
            for member_id, member in members.items()
        }
        requests = {
            member_id: member.process.ask("prepare", configs[member_id])
            for member_id, member in members.items()
        }
        responses = wait_for_responses(requests, BOOT_TIMEOUT_S, "prepare", SLOW_START)
        for member_id, address in responses.items():
            members[member_id].address = tuple(address)

    def _load_program_if_it_fits(
        self, members: Mapping[NodeId, LiveMember], machine_names: Mapping[NodeId, str]
    ) -> None:
        """Measure the program's size in one member. Raise ClusterError if the others cannot load it too."""
        first, *others = members.values()
        bytes_before = private_bytes(first.pid)
        self._load_program({first.id: first}, machine_names)
        program = Footprint((private_bytes(first.pid) - bytes_before) // MEGABYTE, threads=0)

        needed = program * len(others) + MARGIN
        needed.require(f"Loading your program and its imports in {len(members)} processes")
        self._load_program({member.id: member for member in others}, machine_names)

    def _prepare_request(self, member: LiveMember, machine: str) -> PrepareRequest:
        """Build the argument of the "prepare" command. For a remote `machine`, measure its clock offset."""
        epoch_us = self.clock.epoch_us
        if machine != machine_name():
            # Our clock reads 0 at the epoch, so the offset is the remote clock's reading at the epoch.
            epoch_us, error_us = clock_offset(member.id, member.process, self.clock.now_us)
            self.skew_us = max(self.skew_us, error_us)

        return self._settings.request_for(member, epoch_us, self.changes)

    def kill(self, member_id: NodeId) -> list[Row]:
        """Kill a member with SIGKILL, and return its unread log rows."""
        self.start(member_id)  # as in a simulation, a fault at time 0 follows on_start
        member = self.members[member_id]
        member.process.send_signal(member.pid, "SIGKILL")
        killed_us = self.clock.now_us()  # on a busy machine, the death is reported much later
        wait_in_halves(member.process.dead.wait, RESPONSE_TIMEOUT_S)
        if not member.process.dead.is_set():
            raise ClusterError(
                f"{member_id} (process {member.pid}) is still alive {RESPONSE_TIMEOUT_S} s after SIGKILL."
            )
        return self._reap(member, killed_us)

    def restart(self, member_id: NodeId) -> list[Row]:
        """Start a new process on the member's existing storage. Return the old process's unread rows."""
        if self._shares_our_limits:
            (RAY_NODE if self.is_on_ray else PLAIN_NODE).require(f"Restarting {member_id}")

        has_old_process = member_id in self._unreaped_processes
        rows = self.kill(member_id) if has_old_process else []
        self._prepare([self.members[member_id]])
        self.start(member_id)
        return rows

    def pause(self, member_id: NodeId) -> None:
        """Pause a member with SIGSTOP."""
        self.start(member_id)
        member = self.members[member_id]
        member.hold_request = member.process.ask("hold")
        try:
            wait([member.hold_request], RESPONSE_TIMEOUT_S)  # a handler that never returns is stopped anyway
            member.process.send_signal(member.pid, "SIGSTOP")
        except BaseException:
            member.process.ask("release", self.changes)
            raise
        member.paused = True

    def resume(self, member_id: NodeId) -> None:
        """Resume a member with SIGCONT."""
        member = self.members[member_id]
        member.process.send_signal(member.pid, "SIGCONT")
        member.process.ask("release", self.changes)
        member.paused = False

    def read(self) -> list[Row]:
        """Return the new rows of all logs. Record and report members whose processes died unexpectedly."""
        rows: list[Row] = []
        crashed_by_reason: dict[str, list[NodeId]] = {}
        for member in self.members.values():
            # Check this before reading, so that the log of a dead process is known to be complete.
            is_dead = member.id in self._unreaped_processes and member.process.dead.is_set()
            if member.was_ever_started:
                rows += member.read()
            if is_dead:
                if member.up:  # killed by the OS or by an error: its log has no crash row
                    crashed_by_reason.setdefault(member.process.exit_reason, []).append(member.id)
                rows += self._reap(member, self.now_us())

        for reason, ids in crashed_by_reason.items():
            names = ", ".join(ids)
            self.unexpected_crashes.append(f"{names} crashed unexpectedly: {reason}.")
            print(self.unexpected_crashes[-1])
        return rows

    @property
    def is_folder_deleted(self) -> bool:
        """Whether the cluster's folder has been deleted."""
        return not Path(self._folder).is_dir()

    def _reap(self, member: LiveMember, died_us: int) -> list[Row]:
        """Clean up a member's dead process, and return its unread log rows."""
        self._unreaped_processes.pop(member.id, None)
        return member.reap(died_us)

    def close(self) -> list[Row]:
        """Stop all processes, and return their unread log rows."""
        self.end_us = min(self.end_us, self.now_us())
        for process in self._unreaped_processes.values():
            process.end()

        rows: list[Row] = []
        for member in self.members.values():
            if member.was_ever_started:
                rows += member.read()

        self._finalizer()
        return rows

    # -- commands -------------------------------------------------------------------------------

    def change_links(self, method: str, *args: Any, **kwargs: Any) -> int:
        """Call a ``Network`` method, such as "partition", on all members at the same time.

        Return the time at which the last member applied it. For a heal, return the earliest time at which any
        did, so that no message is delivered while the trace shows a cut.

        The changes are numbered, so that a member that receives them late still applies them in order.
        """
        getattr(self.network, method)(*args, **kwargs)
        change = (method, list(args), kwargs)
        self.changes.append(change)

        at_us = self.clock.now_us() + LINK_CHANGE_LEAD_US
        sequence_number = len(self.changes)
        responses = self._call_reachable(self._running(), "change_links", sequence_number, change, at_us)
        applied_us: list[int] = list(responses.values()) or [self.now_us()]  # if none is running
        return min(applied_us) if method == "heal" else max(applied_us)

    def end_at(self, end_us: float) -> None:
        """Let no handler but ``on_start`` begin after `end_us`."""
        self.end_us = end_us
        self._call_reachable(self._running(), "end_at", end_us)

    def _running(self) -> list[NodeId]:
        """Return the members that are up and have started. The others learn of a change when they start."""
        return [id for id, member in self.members.items() if member.up and id not in self._unstarted]

    def call(self, member_id: NodeId, command: str, *args: Any) -> None:
        """Send a command to one member, and wait until it has run it or has died, as ``crash_within`` causes.

        A paused or unreachable member runs it later.
        """
        self._call_reachable([member_id], command, *args)

    def observe(self, ids: Iterable[NodeId]) -> dict[NodeId, dict[str, Any]]:
        """Return each member's public state.

        The state of a crashed member is empty. If a member does not respond, its last known state is used.
        """
        members = [self.members[member_id] for member_id in ids]
        if self._finalizer.alive:  # the fleet has not been closed
            for member in members:
                member.request_state()

        responsive = [member for member in members if member.up and not member.paused]
        wait([member.state_request for member in responsive if member.state_request], OBSERVE_TIMEOUT_S)

        for member in members:
            member.receive_state(self._classes)
        return {member.id: member.last_state if member.up else {} for member in members}

    def _call_reachable(self, ids: Iterable[NodeId], command: str, *args: Any) -> dict[NodeId, Any]:
        """Send a command to the members in `ids`. Paused or unreachable members run the command later.

        A member whose process has died is left out, even if its crash has not been noticed yet.
        """
        awaited: dict[NodeId, Future[Any]] = {}
        for member_id in ids:
            member = self.members[member_id]
            future = member.process.ask(command, *args)
            if not member.paused:
                awaited[member_id] = future
        wait(awaited.values(), RESPONSE_TIMEOUT_S)

        for member_id, future in list(awaited.items()):
            has_responded = future.done() and not future.exception()
            has_died = future.done() and isinstance(future.exception(), ProcessDied)
            if has_died or not (has_responded or self.members[member_id].process.is_reachable()):
                del awaited[member_id]
        return wait_for_responses(awaited, RESPONSE_TIMEOUT_S, command)

    def _call_starting(
        self,
        members: Mapping[NodeId, LiveMember],
        command: str,
        *args: Any,
        timeout_s: float = BOOT_TIMEOUT_S,
        advice: str = SLOW_START,
    ) -> dict[NodeId, Any]:
        """Return the responses of `members` that are starting. Raises ClusterError unless all respond."""
        requests = {member_id: member.process.ask(command, *args) for member_id, member in members.items()}
        return wait_for_responses(requests, timeout_s, command, advice)


def _signal_if_reachable(member: LiveMember, signal_name: str) -> None:
    with suppress(Unreachable):
        member.process.send_signal(member.pid, signal_name)


def _clean_up(
    processes: dict[NodeId, Process], launcher: Launcher, folder: str, release_launcher: Callable[[], None]
) -> None:
    """Release a fleet's resources when it is closed or garbage-collected, or when this process exits."""
    try:
        for process in processes.values():
            process.end()
        processes.clear()
        launcher.remove_folder(folder)
    finally:
        release_launcher()


@dataclass(frozen=True)
class BootSettings:
    """The settings that are the same for all processes of a cluster."""

    program: dict[str, Any] | bytes = field(repr=False)  # an encoded bundle, or a pickle
    encoded_system: dict[str, Any]  # the members, and the clients' workloads
    link: Link  # the initial latency and faults of every link
    seed: str
    time_scale: float
    secret: bytes = field(default_factory=lambda: secrets.token_bytes(SECRET_BYTES), repr=False)
    """The key with which the members authenticate each other."""

    def request_for(self, member: LiveMember, epoch_us: int, changes: list[Change]) -> PrepareRequest:
        """Build the "prepare" request for the member's new incarnation.

        `epoch_us` is the cluster's start time on the member's machine. `changes` has the link changes so far.
        """
        settings = IncarnationConfig(
            id=member.id,
            number=member.incarnation,
            seed=self.seed,
            secret=self.secret,
            folder=str(Path(member.log).parent),
            epoch_us=epoch_us,
            clock=member.clock,
            time_scale=self.time_scale,
            sent=sum(row[KIND] == "send" for row in member.rows),  # so that message numbers are not reused
        )
        return PrepareRequest(
            program=self.program,
            system=self.encoded_system,
            link=asdict(self.link),
            changes=changes,
            incarnation=asdict(settings),
        )
