"""Proxies for two kinds of Ray actor: a node's process, and the agent that manages a remote machine."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import suppress
from functools import partial
from typing import Any

from labkit.cluster.agent import Agent
from labkit.cluster.host.machine import strike
from labkit.cluster.host.record import read
from labkit.cluster.process import KILLED, ClusterError, HostError, ProcessDied, Unreachable, answers

END_S = 6
AGENT_START_S = 60
ACTOR = {"num_cpus": 0, "max_restarts": 0, "max_task_retries": 0}
HEAD = "node:__internal_head__"
"""The resource that marks Ray's head node (``HEAD_NODE_RESOURCE_NAME`` in ``ray/_common/constants.py``)."""


def live_nodes() -> dict[str, str]:
    """Map the id of each live machine in the Ray cluster to its IP address, with the head node first.

    The workers are rotated by this process's pid, to spread different students' nodes over the machines.
    A worker without CPUs is omitted: it has joined only to run a kernel, possibly another student's.
    """
    import ray

    nodes = sorted((node for node in ray.nodes() if node["Alive"]), key=lambda node: node["NodeID"])
    heads = [node for node in nodes if HEAD in node["Resources"]]
    workers = [node for node in nodes if HEAD not in node["Resources"] and node["Resources"].get("CPU")]
    first = os.getpid() % max(1, len(workers))
    return {node["NodeID"]: node["NodeManagerAddress"] for node in heads + workers[first:] + workers[:first]}


class RemoteMachine:
    """A machine in an existing Ray cluster. Its files and processes are accessed through an agent.

    After a request times out, later requests fail immediately until the agent answers the overdue request.
    """

    def __init__(self, node_id: str, address: str) -> None:
        from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

        self.node_id, self.address, self.is_lost = node_id, address, False
        self.options = {**ACTOR, "scheduling_strategy": NodeAffinitySchedulingStrategy(node_id, soft=False)}
        self._agent: Any = None
        self._folder = ""
        self._overdue: Future[Any] | None = None

    def start(self) -> str:
        """Start the agent if necessary, and return its private folder."""
        import ray

        if not self._folder:
            self._agent = ray.remote(Agent).options(**self.options).remote()
            try:
                asked = {f"The agent on host {self.address}": self._ask("folder")}
                (self._folder,) = answers(asked, AGENT_START_S, "start").values()
            except ClusterError as error:
                self.is_lost = True
                ray.kill(self._agent)
                raise ClusterError(
                    f"Cannot start a process on host {self.address}. Check that it is up, and that its Ray "
                    f"runs in an environment with this version of labkit. ({error})"
                ) from None
        return self._folder

    def is_reachable(self) -> bool:
        """Whether the agent responds.  A machine that has not been used yet is assumed to be up."""
        try:
            return not self.is_lost and (self._agent is None or self.request("ping"))
        except Unreachable:
            return False

    def request(self, command: str, *given: Any) -> Any:
        """Run a command on the agent and return its result. Raises Unreachable if there is no response."""
        if not self.is_lost and (self._overdue is None or self._overdue.done()):
            future = self._ask(command, *given)
            if not wait([future], END_S).done:
                if self._overdue is None:
                    print(f"Host {self.address} is not responding. Its nodes are shown as last seen.")
                self._overdue = future
            elif isinstance(future.exception(), ProcessDied):
                self.is_lost = True
            else:
                self._overdue = None
                return answers({self.address: future}, 0, command)[self.address]
        if self.is_lost:
            raise Unreachable(
                f"Host {self.address} was lost, and with it the storage of its nodes. "
                "Start a new cluster, which will use the remaining hosts."
            )
        raise Unreachable(f"Host {self.address} is not responding. Try again when it is back.")

    def remove(self, name: str) -> None:
        """Delete a cluster's folder, now or as soon as the machine responds again."""
        if self._folder and not self.is_lost:
            wait([self._ask("remove", f"{self._folder}/{name}")], 0 if self._overdue else END_S)

    def _ask(self, command: str, *given: Any) -> Future[Any]:
        return _settle(partial(self._agent.ask.remote, command, list(given)), Future())


class RayProcess:
    """A Ray actor that runs one node on `machine`, or locally if `machine` is None."""

    def __init__(self, actor: Any, place: str, machine: RemoteMachine | None) -> None:
        self._actor, self.place, self._machine = actor, place, machine
        self.dead, self._why = threading.Event(), ""
        self._hello = self.ask("hello")
        # Detect the process's exit: ``live`` never returns, and fails within about 15 ms of the exit.
        _settle(actor.live.remote, Future()).add_done_callback(self._ended)

    def _ended(self, reply: Future[Any]) -> None:
        self._why = str(reply.exception())
        self.dead.set()

    @property
    def why(self) -> str:
        if self._machine is not None and not self.is_reachable():
            return f"host {self._machine.address} was lost"
        return self._why

    def ask(self, command: str, *given: Any) -> Future[Any]:
        return _settle(partial(self._actor.ask.remote, command, list(given)), Future())

    def is_reachable(self) -> bool:
        return self._machine is None or self._machine.is_reachable()

    def strike(self, pid: int, signal_name: str) -> None:
        if self._machine is None:
            strike(pid, signal_name)
        else:
            self._machine.request("strike", pid, signal_name)

    def read(self, path: str, offset: int) -> bytes:
        if self._machine is None:
            return read(path, offset)
        try:
            return bytes(self._machine.request("read", path, offset))
        except Unreachable:
            return b""  # nothing is lost: the caller reads from the same offset next time

    def end(self) -> None:
        import ray

        if not ray.is_initialized():
            return  # no actor is alive, and ray.kill would start a new Ray instance
        if not self.dead.is_set() and self._hello.done() and not self._hello.exception():
            with suppress(Unreachable):  # send SIGKILL first: ray.kill takes 5 s for a paused process
                self.strike(self._hello.result()["pid"], "SIGKILL")
        ray.kill(self._actor)
        if self.is_reachable():
            self.dead.wait(END_S)


def _settle(call: Callable[[], Any], future: Future[Any]) -> Future[Any]:
    """Complete `future` with the outcome of `call`, converting Ray's errors to HostError or ProcessDied.

    Ray reports a process that has been paused for minutes as "unavailable". The call is then retried to find
    out whether the process is alive. The retry fails immediately for a dead process, and waits for a paused
    one.
    """

    def ended(theirs: Future[Any]) -> None:
        import ray
        from ray.exceptions import ActorUnavailableError, RayTaskError

        error = theirs.exception()
        if error is None:
            future.set_result(theirs.result())
        elif isinstance(error, ActorUnavailableError) and ray.is_initialized():
            _settle(call, future)
        elif isinstance(error, RayTaskError):
            future.set_exception(HostError(f"{type(error.cause).__name__}: {error.cause}"))
        else:
            future.set_exception(ProcessDied(KILLED))

    call().future().add_done_callback(ended)
    return future
