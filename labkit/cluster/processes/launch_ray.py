"""The Ray launcher: runs nodes as Ray actors, on this machine or on the Ray cluster at `address`.

Ray places, starts and kills processes, and carries commands from the ``Cluster`` object. Messages between
nodes do not go through Ray. Each node or client is one actor in its own process. Ray's restarts and retries
are disabled, and nodes never see its failure detection.
"""

import atexit
import sys
from pathlib import Path

from labkit.cluster.host import Host
from labkit.cluster.host.machine import remove
from labkit.cluster.processes.footprint import NOTHING, RAY_SERVICES, Footprint, ray_task_count
from labkit.cluster.processes.process import LOCAL_PLACE, LOOPBACK, Spares, Unreachable
from labkit.cluster.processes.ray_actors import ACTOR_OPTIONS, RayProcess, RemoteMachine, live_nodes
from labkit.cluster.processes.ray_refusals import WITHOUT, run_preflight_checks
from labkit.cluster.processes.ray_start import RAY_FOLDER, RETRY_FOLDER, start_or_connect, stop_ray_processes
from labkit.cluster.processes.session import ClusterSession


class RayLauncher:
    """Implements ``process.Launcher`` with actors in a local Ray, or in the Ray cluster at `address`.

    A place is ``LOCAL_PLACE`` for a local Ray, or else "0", "1", ... in order of
    discovery. Each machine of an existing cluster gets an agent.

    A local Ray starts only if `needed` fits beside it, and offers its tasks only the room that remains.
    With `retries`, a start that times out is attempted once more.
    """

    def __init__(
        self, session: ClusterSession, address: str | None, needed: Footprint = NOTHING, retries: bool = True
    ) -> None:
        run_preflight_checks(address, needed)
        self.is_borrowed = "ray" in sys.modules and sys.modules["ray"].is_initialized()
        """Whether other code had already connected this process to Ray."""

        cpus = ray_task_count(reserved=RAY_SERVICES + needed)
        ray = start_or_connect(session, address, cpus=cpus, retries=retries)
        atexit.register(self.close)  # atexit is last in, first out, so this runs before Ray's own handler

        self._actor_class = ray.remote(Host)
        self._session = session
        self._is_local = not address
        # ``is_alive`` checks this path. For a local Ray it is Ray's subfolder, because a deleted session
        # folder can be recreated under the same name without Ray's files.
        self._required_folder = session.folder / RAY_FOLDER if self._is_local else session.folder
        self._machines: dict[str, RemoteMachine] = {}
        self._is_closed = False

        self._spares = Spares(self._spawn)  # keeps an idle process ready, so that restarts are fast
        self.take = self._spares.take
        self.warm = self._spares.warm

    def places(self) -> list[str]:
        """Return the reachable machines in the Ray cluster, with the head node first."""
        if self._is_local:
            return [LOCAL_PLACE]

        places = [self._place_of(node_id, address) for node_id, address in live_nodes().items()]
        reachable = [place for place in places if self._machines[place].is_reachable()]
        if not reachable:
            raise Unreachable("No host of the Ray cluster responds. Check the network.", alternative=WITHOUT)
        return reachable

    def _place_of(self, node_id: str, address: str) -> str:
        """Return the place of a Ray node. A machine that is new, or whose agent was lost, gets a new one."""
        for place, machine in self._machines.items():
            if machine.node_id == node_id and not machine.is_lost:
                return place

        new_place = str(len(self._machines))
        self._machines[new_place] = RemoteMachine(node_id, address)
        return new_place

    def address_of(self, place: str) -> str:
        return LOOPBACK if self._is_local else self._machines[place].address

    def folder_on(self, place: str, folder: str) -> str:
        if self._is_local:
            return folder
        remote_session_folder = self._machines[place].start()
        return f"{remote_session_folder}/{Path(folder).name}"

    def register_process(self, place: str, pid: int, started_at: str) -> None:
        if self._is_local:
            self._session.register_process(pid, started_at)
        else:
            self._machines[place].request("adopt", pid, started_at)

    def is_alive(self) -> bool:
        import ray

        return not self._is_closed and self._required_folder.is_dir() and bool(ray.is_initialized())

    def remove_folder(self, folder: str) -> None:
        remove(folder)
        if self.is_alive():
            for machine in self._machines.values():
                machine.remove(Path(folder).name)

    def close(self) -> None:
        if self._is_closed:
            return  # closing again could shut down a Ray instance that a later launcher started
        self._is_closed = True
        atexit.unregister(self.close)
        self._spares.close()
        stop_ray_processes(self._session)
        for name in (RAY_FOLDER, RETRY_FOLDER):
            remove(str(self._session.folder / name))

    def _spawn(self, place: str) -> RayProcess:
        if self._is_local:
            return RayProcess(self._actor_class.options(**ACTOR_OPTIONS).remote(LOOPBACK), place, None)

        machine = self._machines[place]
        machine.request("ping")  # raises if the machine is unreachable
        actor = self._actor_class.options(**machine.actor_options).remote(machine.address)
        return RayProcess(actor, place, machine)
