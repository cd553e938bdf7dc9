"""Proxies through which a ``Cluster`` uses two kinds of Ray actor.

- ``RayProcess`` wraps a ``host.Host`` actor.
- ``RemoteMachine`` wraps an ``agent.Agent`` actor.

Both actors take commands through a method ``ask(command, args)``. Ray calls a machine a "node", and error
messages call it a "host". Ray is imported inside functions, because it is optional and must be configured
before its first import.
"""

import os
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import suppress
from functools import partial
from typing import Any

from labkit.cluster.host.machine import send_signal
from labkit.cluster.host.record import read as read_file
from labkit.cluster.processes.agent import Agent
from labkit.cluster.processes.process import (
    KILLED,
    ClusterError,
    HostError,
    ProcessDied,
    Unreachable,
    wait_for_responses,
)

EXIT_TIMEOUT_S = 6
"""How many seconds to wait for a killed process to exit."""
AGENT_TIMEOUT_S = 6
AGENT_START_TIMEOUT_S = 60
ACTOR_OPTIONS = {"num_cpus": 0, "max_restarts": 0, "max_task_retries": 0}
HEAD_RESOURCE = "node:__internal_head__"
"""The resource that marks Ray's head node (``HEAD_NODE_RESOURCE_NAME`` in ``ray/_common/constants.py``)."""


def live_nodes() -> dict[str, str]:
    """Map the id of each live machine in the Ray cluster to its IP address, with the head node first.

    The workers are rotated by this process's pid, to spread different students' nodes over the machines.
    A worker without CPUs is omitted: it has joined only to run a kernel, possibly another student's.
    """
    import ray

    nodes = [node for node in ray.nodes() if node["Alive"]]
    nodes.sort(key=lambda node: node["NodeID"])

    heads = []
    workers = []
    for node in nodes:
        if HEAD_RESOURCE in node["Resources"]:
            heads.append(node)
        elif node["Resources"].get("CPU"):
            workers.append(node)

    first = os.getpid() % max(1, len(workers))
    rotated_workers = workers[first:] + workers[:first]
    return {node["NodeID"]: node["NodeManagerAddress"] for node in heads + rotated_workers}


class RemoteMachine:
    """A machine in an existing Ray cluster. Its files and processes are accessed through an agent.

    After a request times out, later requests fail immediately until the agent answers the overdue request.
    """

    def __init__(self, node_id: str, address: str) -> None:
        from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

        self.node_id = node_id
        self.address = address
        self.is_lost = False
        """Whether the agent has died or could not start. Unlike a timeout, this is permanent."""

        on_this_machine = NodeAffinitySchedulingStrategy(node_id, soft=False)
        self.actor_options = {**ACTOR_OPTIONS, "scheduling_strategy": on_this_machine}

        self._agent: Any = None  # a Ray actor handle, set by ``start``
        self._folder = ""
        self._overdue_request: Future[Any] | None = None

    def start(self) -> str:
        """Start the agent if necessary, and return its private folder."""
        import ray

        if self._folder:
            return self._folder

        self._agent = ray.remote(Agent).options(**self.actor_options).remote()
        agent_name = f"The agent on host {self.address}"
        try:
            responses = wait_for_responses({agent_name: self._ask("folder")}, AGENT_START_TIMEOUT_S, "start")
        except ClusterError as error:
            self.is_lost = True
            ray.kill(self._agent)
            raise ClusterError(
                f"Cannot start a process on host {self.address}. Check that it is up, and that its Ray "
                f"runs in an environment with this version of labkit. ({error})"
            ) from None

        folder: str = responses[agent_name]
        self._folder = folder
        return folder

    def is_reachable(self) -> bool:
        """Whether the agent responds.  A machine that has not been used yet is assumed to be up."""
        if self.is_lost:
            return False
        if self._agent is None:
            return True
        try:
            return bool(self.request("ping"))
        except Unreachable:
            return False

    def request(self, command: str, *args: Any) -> Any:
        """Run a command on the agent and return its result. Raises Unreachable if there is no response."""
        if self.is_lost:
            raise self._unreachable_error()
        if self._overdue_request is not None and not self._overdue_request.done():
            raise self._unreachable_error()

        future = self._ask(command, *args)
        timed_out = not wait([future], AGENT_TIMEOUT_S).done
        if timed_out:
            is_new_outage = self._overdue_request is None
            if is_new_outage:
                print(f"Host {self.address} is not responding. Its nodes are shown as last seen.")
            self._overdue_request = future
            raise self._unreachable_error()
        if isinstance(future.exception(), ProcessDied):
            self.is_lost = True
            raise self._unreachable_error()

        self._overdue_request = None
        responses = wait_for_responses({self.address: future}, timeout_s=0, command=command)
        return responses[self.address]

    def _unreachable_error(self) -> Unreachable:
        if self.is_lost:
            return Unreachable(
                f"Host {self.address} was lost, and with it the storage of its nodes. "
                "Start a new cluster, which will use the remaining hosts."
            )
        return Unreachable(f"Host {self.address} is not responding. Try again when it is back.")

    def remove(self, name: str) -> None:
        """Delete a cluster's folder, now or as soon as the machine responds again."""
        if self._folder and not self.is_lost:
            future = self._ask("remove", f"{self._folder}/{name}")
            timeout_s = 0 if self._overdue_request else AGENT_TIMEOUT_S
            wait([future], timeout_s)

    def _ask(self, command: str, *args: Any) -> Future[Any]:
        return _call_actor(partial(self._agent.ask.remote, command, list(args)), Future())


class RayProcess:
    """Implements ``process.Process`` with a Ray actor on `machine`, or a local one if `machine` is None.

    `place` is the launcher's id for that machine.
    """

    def __init__(self, actor: Any, place: str, machine: RemoteMachine | None) -> None:
        self._actor = actor
        self.place = place
        self._machine = machine
        self.dead = threading.Event()
        self._exit_reason = ""
        self._hello = self.ask("hello")  # the response contains the pid

        # Detect the process's exit: ``live`` never returns, and fails within about 15 ms of the exit.
        _call_actor(actor.live.remote, Future()).add_done_callback(self._on_exit)

    def _on_exit(self, reply: Future[Any]) -> None:
        self._exit_reason = str(reply.exception())
        self.dead.set()

    @property
    def exit_reason(self) -> str:
        if self._machine is not None and not self.is_reachable():
            return f"host {self._machine.address} was lost"
        return self._exit_reason

    def ask(self, command: str, *args: Any) -> Future[Any]:
        return _call_actor(partial(self._actor.ask.remote, command, list(args)), Future())

    def is_reachable(self) -> bool:
        return self._machine is None or self._machine.is_reachable()

    def send_signal(self, pid: int, signal_name: str) -> None:
        if self._machine is None:
            send_signal(pid, signal_name)
        else:
            self._machine.request("send_signal", pid, signal_name)

    def read(self, path: str, offset: int) -> bytes:
        if self._machine is None:
            return read_file(path, offset)
        try:
            return bytes(self._machine.request("read", path, offset))
        except Unreachable:
            return b""  # nothing is lost: the caller reads from the same offset next time

    def end(self) -> None:
        """Kill the actor, and wait for it to exit if its machine is reachable."""
        import ray

        if not ray.is_initialized():
            return  # no actor is alive, and ray.kill would fail

        if not self.dead.is_set() and self._is_pid_known():
            with suppress(Unreachable):  # send SIGKILL first: ray.kill takes 5 s for a paused process
                self.send_signal(self._hello.result()["pid"], "SIGKILL")
        ray.kill(self._actor)

        if self.is_reachable():
            self.dead.wait(EXIT_TIMEOUT_S)

    def _is_pid_known(self) -> bool:
        return self._hello.done() and not self._hello.exception()


def _call_actor(call: Callable[[], Any], future: Future[Any]) -> Future[Any]:
    """Start a remote `call`, and return `future`, which later gets the result, HostError or ProcessDied.

    Ray reports a process that has been paused for minutes as "unavailable". The call is then retried to find
    out whether the process is alive. The retry fails immediately for a dead process, and waits for a paused
    one.
    """

    def on_done(ray_future: Future[Any]) -> None:
        import ray
        from ray.exceptions import ActorUnavailableError, RayTaskError

        error = ray_future.exception()
        if error is None:
            future.set_result(ray_future.result())
        elif isinstance(error, ActorUnavailableError) and ray.is_initialized():
            _call_actor(call, future)
        elif isinstance(error, RayTaskError):
            future.set_exception(HostError(f"{type(error.cause).__name__}: {error.cause}"))
        else:
            future.set_exception(ProcessDied(KILLED))

    object_ref = call()
    object_ref.future().add_done_callback(on_done)
    return future
