"""Random fault injection for simulations (a *nemesis*, in Jepsen's terms).

Delays alone find few bugs, and enabling all faults at once hides many. So each run gets a few random kinds of
fault (Groce et al. 2012, "Swarm Testing"), and some runs target the leader. All choices derive from the run's
seed. Injection stops at a given time so that liveness can be checked afterwards: ``calm`` repairs all faults,
and ``recovers`` then waits for the system to make progress.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from itertools import islice
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.trace import KIND, NODE
from labkit.runs.network import Stream
from labkit.runs.simulation import Simulation

Target = Callable[[Simulation], NodeId | None]
"""A function that returns the node to target now, such as the leader, primary or coordinator."""

RECENT = 80


def busiest(run: Simulation) -> NodeId | None:
    """Return the node that sent the most messages recently, which is probably the leader or coordinator."""
    nodes = set(run.system.node_ids)
    recent = islice((row for row in reversed(run.trace.rows) if row[KIND] != "print"), RECENT)
    sent = Counter(row[NODE] for row in recent if row[KIND] == "send" and row[NODE] in nodes)
    return max(sorted(sent), key=lambda id: sent[id]) if sent else None


class Nemesis:
    """Repeatedly injects a random fault from `kinds` until `until_ms`. Call ``calm`` afterwards.

    ``aim`` is the probability that a fault hits the node returned by `target`. Other faults hit a random
    node. `every_ms` is the (min, max) time between faults, and `lasting_ms` is the (min, max) duration of a
    fault.
    """

    def __init__(
        self,
        run: Simulation,
        kinds: Sequence[str],
        *,
        until_ms: float,
        every_ms: tuple[int, int] = (40, 250),
        lasting_ms: tuple[int, int] = (20, 400),
        aim: float = 0.5,
        target: Target = busiest,
    ) -> None:
        unknown = [kind for kind in kinds if kind not in KINDS]
        if unknown:
            raise ValueError(f"unknown fault {unknown[0]!r}; use one of {', '.join(sorted(KINDS))}")
        self.run, self.kinds, self.target, self.aim = run, sorted(kinds), target, aim
        self.chance = Stream(run.seed, "nemesis")
        self._every, self._lasting, self._until_ms = every_ms, lasting_ms, until_ms
        self._later(self.chance.between(*every_ms), self._strike)

    def _strike(self) -> None:
        KINDS[self.chance.choice(self.kinds)](self)
        self._later(self.chance.between(*self._every), self._strike)

    def _later(self, after_ms: float, action: Callable[..., object], *given: object) -> None:
        self.run.at(self.run.now_ms + after_ms, self._act, action, *given)

    def _act(self, action: Callable[..., object], *given: object) -> None:
        if self.run.now_ms < self._until_ms:
            action(*given)

    def _repair_later(self, action: Callable[..., object], *given: object) -> None:
        self._later(self.chance.between(*self._lasting), action, *given)

    def _victim(self) -> NodeId:
        aimed = self.target(self.run) if self.chance.chance(self.aim) else None
        return aimed or self.chance.choice(self.run.system.node_ids)

    def _others(self, id: NodeId) -> list[NodeId]:
        return [other for other in self.run.system.node_ids if other != id]

    # -- links ----------------------------------------------------------------------------------

    def _partition(self) -> None:
        side = self.chance.some(self.run.system.node_ids)
        self.run.partition(side, [id for id in self.run.system.node_ids if id not in side])
        self._repair_later(self.run.heal)

    def _isolate(self) -> None:
        """Partition one node from the others. Half of the time, clients can still reach it."""
        id = self._victim()
        if self.chance.chance(0.5):
            self.run.isolate(id)
        else:
            self.run.partition((id,), self._others(id))
        self._repair_later(self.run.heal)

    def _one_way(self) -> None:
        id = self._victim()
        outwards = self.chance.chance(0.5)
        for other in self.chance.some(self._others(id) or [id]):
            self.run.cut(*((id, other) if outwards else (other, id)))
        self._repair_later(self.run.heal)

    def _bridge(self) -> None:
        """Partition the nodes into two halves, except for one bridge node that can reach both."""
        nodes = self.chance.some(self.run.system.node_ids)
        nodes += [id for id in self.run.system.node_ids if id not in nodes]
        half = len(nodes) // 2
        self.run.partition(nodes[:half], nodes[half + 1 :])
        self._repair_later(self.run.heal)

    def _swizzle(self) -> None:
        """Isolate some nodes one by one, then reconnect them in another order (FoundationDB's swizzling)."""
        stopped = self.chance.some(self.run.system.node_ids)
        for place, id in enumerate(stopped):
            self._later(place * 15, self.run.isolate, id)
        for place, id in enumerate(sorted(stopped)):
            self._later(len(stopped) * 15 + (place + 1) * self.chance.between(10, 90), self.run.heal, id)

    def _slow(self) -> None:
        self.run.slow(self._victim(), (50, self.chance.between(100, 500)))
        self._repair_later(self.run.heal)

    # -- nodes ----------------------------------------------------------------------------------

    def _crash(self) -> None:
        self._kill(self._victim())

    def _crash_within(self) -> None:
        id = self._victim()
        self.run.crash_within(id, self.chance.below(6))
        self._repair_later(self.run.restart, id)

    def _kill_after_accepting(self) -> None:
        """Crash a node soon after its next save, while the new data is probably not yet replicated."""
        id = self._victim()
        saved = len(self.run.trace)
        self._watch(id, saved, 40)

    def _watch(self, id: NodeId, seen: int, polls_left: int) -> None:
        rows = self.run.trace.rows
        if any(row[KIND] == "save" and row[NODE] == id for row in rows[seen:]):
            self._later(self.chance.between(0, 8), self._kill, id)
        elif polls_left:
            self._later(2, self._watch, id, len(rows), polls_left - 1)

    def _churn(self) -> None:
        for place, id in enumerate(self.chance.some(self.run.system.node_ids)):
            self._later(place * 30, self.run.crash, id)
            self._later(place * 30 + self.chance.between(1, 60), self.run.restart, id)

    def _pause(self) -> None:
        id = self._victim()
        self.run.pause(id)
        self._repair_later(self.run.resume, id)

    def _kill(self, id: NodeId) -> None:
        self.run.crash(id)
        self._repair_later(self.run.restart, id)

    def _clock(self) -> None:
        skew_ms, drift = self.chance.between(-200, 200), self.chance.between(-100_000, 100_000)
        self.run.set_clock(self._victim(), skew_ms=skew_ms, drift_ppm=drift)

    # -- disks ----------------------------------------------------------------------------------

    def _lose_writes(self) -> None:
        id = self._victim()
        self.run.crash(id, disk="torn" if self.chance.chance(0.3) else "lost")
        self._repair_later(self.run.restart, id)


KINDS: dict[str, Callable[[Nemesis], None]] = {
    "partition": Nemesis._partition,
    "isolate": Nemesis._isolate,
    "one way": Nemesis._one_way,
    "bridge": Nemesis._bridge,
    "swizzle": Nemesis._swizzle,
    "slow": Nemesis._slow,
    "crash": Nemesis._crash,
    "crash within": Nemesis._crash_within,
    "kill after accepting": Nemesis._kill_after_accepting,
    "churn": Nemesis._churn,
    "pause": Nemesis._pause,
    "clock": Nemesis._clock,
    "lose writes": Nemesis._lose_writes,
}
"""The faults that a nemesis can inject, by name."""

LINKS = ("partition", "isolate", "one way", "bridge", "swizzle", "slow")
"""The kinds of network fault that a ``Nemesis`` can inject."""
NODES = ("crash", "crash within", "kill after accepting", "churn", "pause")
"""The kinds of node fault that a ``Nemesis`` can inject."""
ON_LEADERS = ("isolate", "one way", "crash within", "kill after accepting")


def swarm(
    run: Simulation, until_ms: float, *, kinds: Sequence[str] = LINKS + NODES, target: Target = busiest
) -> Nemesis:
    """Inject a few kinds of faults until `until_ms`. Each seed gives different kinds and rates."""
    chance = Stream(run.seed, "swarm")
    few = chance.some(kinds)[: chance.between(1, 4)]
    rates: dict[str, Any] = {
        name: chance.choice((0, 0, 0.05, 0.2)) for name in ("loss", "duplication", "tail")
    }
    run.network.set_link(**rates)
    least = chance.choice((20, 60, 200))
    every_ms, lasting_ms = (least, 4 * least), chance.choice(((10, 60), (50, 400)))
    return Nemesis(
        run, few, until_ms=until_ms, every_ms=every_ms, lasting_ms=lasting_ms, aim=0.4, target=target
    )


def on_leaders(run: Simulation, until_ms: float, *, target: Target = busiest) -> Nemesis:
    """Repeatedly partition or crash the leader. With some seeds, also drop or delay a few messages."""
    chance = Stream(run.seed, "on leaders")
    run.network.set_link(loss=chance.choice((0, 0.05)), tail=chance.choice((0, 0.1)))
    few = chance.some(ON_LEADERS)
    return Nemesis(run, few, until_ms=until_ms, every_ms=(60, 300), aim=0.9, target=target)


def calm(run: Simulation, only: Sequence[NodeId] = ()) -> None:
    """End all faults: heal the links, zero their fault rates, and resume or restart the nodes.

    If `only` lists any nodes, recover those nodes and crash all others. This tests that a system stays live
    with just a majority.
    """
    nodes = only or run.system.node_ids
    run.network.set_link(loss=0, duplication=0, tail=0, corruption=0)
    run.heal()
    for id in run.system.node_ids:
        run.crash_within(id, None)
        if id in nodes:
            run.resume(id)
            run.restart(id)
        else:
            run.crash(id)


def recovers(
    run: Simulation, goal: Callable[[], bool], within_ms: float, *, only: Sequence[NodeId] = ()
) -> bool:
    """End all faults, and return whether `goal` is reached within `within_ms` of virtual time.

    Also return True after an invariant violation, so that the violation is not reported as a liveness
    failure.
    """
    calm(run, only)
    run.run_until(goal, run.now_ms + within_ms)
    return run.violation is not None or goal()
