"""One store deployed in the five regions, in the simulator or on Ray."""

from __future__ import annotations

import inspect
import re
import sys
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import fields
from importlib.util import find_spec
from itertools import permutations, product
from typing import Any

from labkit import Client, Node, Operation, Simulation, System, is_message
from labkit import Link as LinkSettings
from labkit.testing import Bundle, LocalProgram, ProgramError, is_given

from .metrics import Snapshot
from .regions import NAMES, REGIONS, Link, delays_ms, region_of
from .stores import StoreLike

KEY = "tea"
FIRST_PRICE = 3
VALUE_ATTRIBUTES = ("data", "kept", "value")
"""The attributes in which the explorer looks for a replica's value, in this order."""

STEP_MS = 50
POLL_MS = 20
SETUP_MS = 20_000
SETTLE_MS = 1000


class StoreError(Exception):
    """A store cannot run. The message says why and what to do."""

    def _render_traceback_(self) -> list[str]:
        """Show only the message in a notebook: the explorer's own stack does not help."""
        return [f"StoreError: {self}"]


class Deployment:
    """A running store with `clients` clients in each region, and the values its replicas have held."""

    def __init__(self, name: str, store: StoreLike, on: str = "simulator", clients: int = 1) -> None:
        _validate(name, store)
        self.name, self.is_simulated = name, on == "simulator"
        ids = [f"c{number + 1}" for number in range(clients * len(NAMES))]
        roles = {id: role.__name__ for id, role in store.nodes.items()}
        system = System.of(roles, client=store.client.__name__, workload=dict.fromkeys(ids, ()), gap_ms=0)
        self.members = {at: [id for id, _ in system.members if region_of(id) == at] for at in NAMES}
        self.clients = {at: [id for id in ids if region_of(id) == at] for at in NAMES}
        self.cuts: frozenset[Link] = frozenset()
        self.snapshots: list[Snapshot] = []
        self.operations: list[Operation] = []
        self.shows_values = False
        self._first = 0
        self._submitted: Counter[str] = Counter()
        self._finished: Counter[str] = Counter()
        self.run: Any = _simulation(store, system) if self.is_simulated else _cluster(name, store, system, on)
        try:
            for one, other in permutations(roles.keys() | ids, 2):
                delay = delays_ms().get((region_of(one), region_of(other)))
                if delay and (one in roles or other in roles):
                    self.run.network.set_link(one, other, delay_ms=(delay, delay + 1))
        except BaseException:
            self.close()
            raise

    @property
    def now_ms(self) -> float:
        """The time on the store's own clock."""
        return float(self.run.now_ms)

    @property
    def replicas(self) -> dict[str, tuple[str, ...]]:
        """The values that each region's replica holds: usually one, several if it keeps siblings."""
        return self.snapshots[-1].replicas

    @property
    def pids(self) -> dict[str, int]:
        """The process id of each region's replica, if the store runs on real processes."""
        return {} if self.is_simulated else {region: self.run.pid_of(id) for id, region in REGIONS.items()}

    def initialize(self) -> None:
        """Heal the network, write the first price and let it spread. Earlier operations are forgotten."""
        self.set_cuts(frozenset())
        if self.operations:
            self._wait(2 * SETTLE_MS)
        deadline = self.now_ms + SETUP_MS
        while self.now_ms < deadline:
            self._first += len(self.operations)
            self.submit(NAMES[0], f"€{FIRST_PRICE}")
            while self.is_busy and self.now_ms < deadline:
                self._wait(STEP_MS)
            if self.operations and self.operations[-1].outcome == "ok":
                self._wait(SETTLE_MS)
                del self.snapshots[:-1]
                return
        raise StoreError(
            f"{self.name} did not acknowledge a write within {SETUP_MS // 1000} s on a healthy network. "
            'Check that its client completes the operation "write", and that its timeouts allow '
            "round trips of 350 ms."
        )

    def submit(self, region: str, value: str | None = None) -> None:
        """Write `value` in a region, or read if it is None. If no client there is idle, the request queues."""
        client = min(self.clients[region], key=lambda id: self._submitted[id] - self._finished[id])
        self._submitted[client] += 1
        self.run.invoke(client, "read" if value is None else "write", KEY, value)

    def is_idle(self, region: str) -> bool:
        """Have all requests in this region finished?"""
        return all(self._submitted[id] == self._finished[id] for id in self.clients[region])

    def await_response(self, region: str, limit_ms: float) -> None:
        """Wait until the region's requests have ended. Unlike `advance`, this does not stop to ask the replicas."""
        deadline_ms = self.now_ms + limit_ms
        while not self.is_idle(region) and self.now_ms < deadline_ms:
            if not self.is_simulated:
                time.sleep(POLL_MS / 1000)
            self._advance_history(POLL_MS)

    def submitted(self, region: str) -> int:
        """How many requests were submitted in this region since the first price was written."""
        started = sum(region_of(op.client) == region for op in self.operations[1:] if op.returned_us)
        return started + sum(self._submitted[id] - self._finished[id] for id in self.clients[region])

    @property
    def is_busy(self) -> bool:
        """Is any request in flight?"""
        return not all(map(self.is_idle, NAMES))

    def set_cuts(self, cuts: frozenset[Link]) -> None:
        """Cut exactly these links, in both directions, for replicas and clients."""
        if self.cuts and not cuts:
            self.run.heal()
        else:
            for one, other in sorted(self.cuts - cuts):
                for a, b in product(self.members[one], self.members[other]):
                    self.run.network.heal(a, b)
                    self.run.network.heal(b, a)
        for one, other in sorted(cuts - self.cuts):
            self.run.partition(self.members[one], self.members[other])
        self.cuts = cuts

    def advance(self, duration_ms: float) -> None:
        """Let simulated time pass (on Ray it passes by itself), then record the state of the store."""
        self._advance_history(duration_ms)
        if self.is_simulated:
            views = {id: self.run.observe(id) for id in REGIONS}
        else:
            views = self.run.observations(*REGIONS)
        self.shows_values = any(name in view for view in views.values() for name in VALUE_ATTRIBUTES)
        replicas = {region: _values_in(views[id]) for id, region in REGIONS.items()}
        self.snapshots.append(Snapshot(self.now_ms * 1000, replicas))

    def close(self) -> None:
        """Stop the store's processes, if it has any."""
        self.run.close()

    def _advance_history(self, duration_ms: float) -> None:
        if self.is_simulated:
            self.run.run(self.now_ms + duration_ms)
        if violation := self.run.violation:
            advice = "Write it first, or use the default stores." if violation.is_unwritten else ""
            raise StoreError(f"{self.name} stopped: {violation.what.rstrip('.')}. {advice}".rstrip())
        history = self.run.history.operations
        self.operations = history[self._first :]
        self._finished = Counter(op.client for op in history if op.returned_us is not None)

    def _wait(self, duration_ms: float) -> None:
        if not self.is_simulated:
            time.sleep(duration_ms / 1000)
        self.advance(duration_ms)


def _validate(name: str, store: Any) -> None:
    nodes, client = getattr(store, "nodes", None), getattr(store, "client", None)
    has_replicas = hasattr(nodes, "keys") and REGIONS.keys() <= store.nodes.keys()
    if not (
        has_replicas
        and all(inspect.isclass(role) and issubclass(role, Node) for role in store.nodes.values())
        and inspect.isclass(client)
        and issubclass(client, Client)
    ):
        raise StoreError(
            f'{name} is not a store. Pass an entry of STORES, such as STORES["majority"], or '
            "Store(nodes, client), where nodes maps n1 to n5 to Node classes and client is a Client class."
        )
    for role in (client, *store.nodes.values()):
        if getattr(role, "quorum_sizes", None) is not None and not _declares_valid_quorums(role):
            raise StoreError(
                f'{role.__name__}.quorum_sizes must be a class method that takes "read" or "write", and '
                "returns a tuple with a size from 1 to 5 for each phase, such as (3, 3)."
            )


def _declares_valid_quorums(role: Any) -> bool:
    try:
        sizes = [size for kind in ("read", "write") for size in role.quorum_sizes(kind)]
    except TypeError:
        return False
    return all(isinstance(size, int) and 1 <= size <= len(REGIONS) for size in sizes)


def _simulation(store: StoreLike, system: System) -> Simulation:
    program = LocalProgram.of(*store.nodes.values(), store.client)
    return Simulation(program, system, link=LinkSettings(delay_ms=(0.5, 1.0)), events_max=2_000_000)


def _cluster(name: str, store: StoreLike, system: System, on: str) -> Any:
    if on == "ray" and find_spec("ray") is None:
        raise StoreError(
            'Ray is not installed here. Call cap_explorer() without on="ray": '
            "the simulator runs the same classes."
        )
    from labkit import Cluster
    from labkit.testing import WITHOUT, ClusterError

    try:
        launcher = "ray" if on == "ray" else "either"
        return Cluster(_program(store), system, launcher=launcher, link=LinkSettings(delay_ms=(0, 0)))
    except ProgramError as error:
        raise StoreError(
            f"{name} can run only in the simulator. Ray needs classes that are defined at the top level "
            f"of one module, of given.py or of this notebook ({str(error).partition(';')[0]})."
        ) from None
    except ClusterError as error:
        reason = str(error).removesuffix(WITHOUT).strip()
        if on == "ray":
            reason += ' With on="processes", the stores can run as plain processes.'
        raise StoreError(f'{reason} Without on="{on}", the explorer runs in the simulator.') from None


def _program(store: StoreLike) -> Bundle:
    """What Ray's processes load: the store's `bundle`, the module that defines it, or the notebook's program."""
    if isinstance(bundle := getattr(store, "bundle", None), Bundle):
        return bundle
    module, *others = {role.__module__ for role in (*store.nodes.values(), store.client)}
    if not others and not is_given(module) and hasattr(sys.modules.get(module), "__file__"):
        return Bundle(given=inspect.getsource(sys.modules[module]))
    from labkit import load_lab
    from labkit.testing import current_bundle

    return current_bundle(load_lab("07"))


def _values_in(view: dict[str, Any]) -> tuple[str, ...]:
    held = next((view[name] for name in VALUE_ATTRIBUTES if name in view), None)
    return tuple(dict.fromkeys(prices_in(held)))


def prices_in(held: Any) -> Iterator[str]:
    """The prices inside a replica's state or a message, however the store wraps them in tags and timestamps."""
    if isinstance(held, str) and re.fullmatch(r"€\d+", held):
        yield held
    elif isinstance(held, dict):
        yield from prices_in(sorted(held.items(), key=repr))
    elif isinstance(held, set | frozenset):
        yield from prices_in(sorted(held, key=repr))
    elif isinstance(held, tuple | list):
        for part in held:
            yield from prices_in(part)
    elif is_message(held):
        for each in fields(held):
            yield from prices_in(getattr(held, each.name))
