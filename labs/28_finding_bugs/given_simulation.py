"""Run a schedule in the simulator. Delays and timeouts are fixed, so the schedule determines the run."""

from __future__ import annotations

from itertools import count
from typing import Any

from given import CLIENTS, SERVERS, ListClient, Request, Server
from given_observations import Ops, ServerState, State, ops_of
from given_schedules import MEMBERS, Schedule, ScheduleError, Step, type_name, validate_schedule

from labkit import Link, NodeId, Simulation, System
from labkit.testing import LocalProgram

DELAY_MS = 10


class Injector:
    """Applies the steps other than waits to a simulation or a cluster. A cluster cannot hold or copy."""

    def __init__(self, target: Any) -> None:
        self._target = target
        self._numbers = count(1)
        self.rules: list[Any] = []  # the holds and copies since the last release

    def apply(self, step: Step) -> None:
        match step:
            case "append", client:
                self._target.invoke(client, "append", None, f"v{next(self._numbers)}")
            case "read", client:
                self._target.invoke(client, "read")
            case "partition", *nodes:
                if others := [member for member in MEMBERS if member not in nodes]:
                    self._target.partition([member for member in MEMBERS if member in nodes], others)
            case "hold" | "copy" as action, source, destination, kind:
                self._intercept(source, destination, type_name(kind), copy=action == "copy")
            case ("release",):
                while self.rules:
                    self.rules.pop(0).release()
            case action, *nodes:  # crash, restart, cut or heal
                getattr(self._target, action)(*nodes)

    def _intercept(self, source: NodeId, destination: NodeId, kind: str, *, copy: bool) -> None:
        def selects(sender: NodeId, receiver: NodeId, message: Any) -> bool:
            return (sender, receiver, type(message).__name__) == (source, destination, kind)

        self.rules.append(self._target.hold(selects, f"{kind} from {source} to {destination}", copy=copy))


class ScheduledRun(Simulation):
    """A simulation of three servers of one class and two clients, which advances step by step."""

    def __init__(self, server: type[Server], *, records_states: bool = True) -> None:
        if not (isinstance(server, type) and issubclass(server, Server)):
            raise TypeError(f"expected a server class, such as Server or SuspectA, but got {server!r}")
        workload = dict.fromkeys(CLIENTS, ())
        system = System.of(SERVERS, server.__name__, client="ListClient", workload=workload, gap_ms=0)
        link = Link(delay_ms=(DELAY_MS, DELAY_MS))
        super().__init__(LocalProgram.of(server, ListClient), system, link=link)
        self.states: list[State] = []
        """The servers' state after each event that changed it."""
        self.state_rows: list[int] = []
        """For each state, the index of the last trace event that it reflects."""
        self._records_states = records_states
        self.injector = Injector(self)
        self._latest: dict[NodeId, tuple[object, ServerState]] = {}
        self.run(0)

    @property
    def ops(self) -> Ops:
        """The client operations so far, in order of invocation."""
        return ops_of(self.history)

    def waiting_clients(self) -> list[NodeId]:
        """Return the clients whose latest operation has neither returned nor timed out."""
        return [op.client for op in self.history if op.returned_us is None]

    def take(self, step: Step) -> None:
        """Take one valid step, and process the events that are due by its end."""
        until_ms = self.now_ms
        if step[0] == "wait":
            until_ms += step[1]
        else:
            self.injector.apply(step)
        if self._records_states:
            self.run_until(self._record_state, until_ms)
        else:
            self.run(until_ms)
        if self.violation:
            raise ScheduleError(f"the run stopped at {self.now_ms:,g} ms: {self.violation.what}")

    def _record_state(self) -> bool:
        """Serve as a condition of `run_until`, which is called after every event. It never ends the run."""
        state = tuple(map(self._state_of, SERVERS))
        if not self.states or state != self.states[-1]:
            self.states.append(state)
            self.state_rows.append(len(self.trace) - 1)
        return False

    def _state_of(self, id: NodeId) -> ServerState:
        disk = self.storage(id)
        saved_log = disk.get("log", ())
        if self.is_up(id):
            handle: Any = self.handle(id)
            fields = (True, handle.node.view, handle.node.normal_view, handle.node.commit)
            log = handle.node.log
        else:
            fields = (False, disk.get("view", 0), disk.get("normal_view", 0), 0)
            log = saved_log

        # Most events change nothing, and converting the logs is slow.
        key = (fields, log, saved_log)
        if id not in self._latest or self._latest[id][0] != key:
            self._latest[id] = key, ServerState(id, *fields, _entry_names(log), _entry_names(saved_log))
        return self._latest[id][1]


def _entry_names(log: tuple[Request, ...]) -> tuple[str, ...]:
    return tuple(request.short_form() for request in log)


def run_schedule(server: type[Server], schedule: Schedule, *, records_states: bool = True) -> ScheduledRun:
    """Run `schedule` on three servers of this class. The run has the oracles' inputs, `ops` and `states`."""
    validate_schedule(schedule)
    run = ScheduledRun(server, records_states=records_states)
    for step in schedule:
        run.take(step)
    return run
