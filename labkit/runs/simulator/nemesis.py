"""Random fault injection for simulations (a *nemesis*, in Jepsen's terms).

Delays alone find few bugs, and enabling all faults at once hides many. So each run gets a few random kinds of
fault (Groce et al. 2012, "Swarm Testing"), and some runs target the leader. All choices derive from the run's
seed. Injection stops at a given time so that liveness can be checked afterwards: ``calm`` repairs all faults,
and ``recovers`` then waits for the system to make progress.

A check typically does this::

    swarm(simulation, until_ms=2000)
    simulation.run(2000)
    is_live = recovers(simulation, has_leader, within_ms=1000)
"""

from collections import Counter
from collections.abc import Callable, Sequence
from itertools import islice
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.trace import KIND, NODE
from labkit.runs.random_stream import Stream
from labkit.runs.simulator.simulation import Simulation

Target = Callable[[Simulation], NodeId | None]
"""A function that returns the node to target now, such as the leader, primary or coordinator."""

RECENT_EVENTS = 80
"""The number of trace events that ``busiest`` looks at."""

SWIZZLE_INTERVAL_MS = 15
CHURN_INTERVAL_MS = 30
SAVE_POLL_MS = 2
SAVE_POLLS_MAX = 40
CRASH_EFFECTS_MAX = 6
"""A crash inside a handler comes after fewer than this many of its effects, such as sends and saves."""
SKEW_MAX_MS = 200
DRIFT_MAX_PPM = 100_000
TORN_WRITE_RATE = 0.3


def busiest(run: Simulation) -> NodeId | None:
    """Return the node that sent the most messages recently, which is probably the leader or coordinator."""
    nodes = set(run.system.node_ids)
    recent = islice((row for row in reversed(run.trace.rows) if row[KIND] != "print"), RECENT_EVENTS)
    sent = Counter(row[NODE] for row in recent if row[KIND] == "send" and row[NODE] in nodes)
    return max(sorted(sent), key=lambda node: sent[node]) if sent else None


class Nemesis:
    """Repeatedly injects a random fault from `kinds` until `until_ms`. Call ``calm`` afterwards.

    ``aim`` is the probability that a fault hits the node returned by `target`. Other faults hit a random
    node. `every_ms` is the (min, max) time between faults, and `lasting_ms` is the (min, max) duration of a
    fault. No fault hits the nodes in `spare`, though they lose contact with a node that is hit.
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
        spare: Sequence[NodeId] = (),
    ) -> None:
        unknown = [kind for kind in kinds if kind not in KINDS]
        if unknown:
            raise ValueError(f"unknown fault {unknown[0]!r}; use one of {', '.join(sorted(KINDS))}")
        nodes = run.system.node_ids
        self._spared = {spare} if isinstance(spare, str) else set(spare)
        if not self._spared < set(nodes):
            raise ValueError(f"spare={spare!r} must list some of the nodes {', '.join(nodes)}, but not all")
        self._nodes = [node for node in nodes if node not in self._spared]
        self.run = run
        self.kinds = sorted(kinds)
        self.target = target
        self.aim = aim
        self.chance = Stream(run.seed, "nemesis")  # a random generator; ``some`` draws a shuffled subset
        self._every_ms = every_ms
        self._lasting_ms = lasting_ms
        self._until_ms = until_ms
        self._later(self.chance.between(*every_ms), self._inject_fault)

    def _inject_fault(self) -> None:
        """Inject one random fault, and schedule the next."""
        inject = KINDS[self.chance.choice(self.kinds)]
        inject(self)
        self._later(self.chance.between(*self._every_ms), self._inject_fault)

    def _later(self, after_ms: float, action: Callable[..., object], *arguments: object) -> None:
        self.run.at(self.run.now_ms + after_ms, self._call_unless_ended, action, *arguments)

    def _call_unless_ended(self, action: Callable[..., object], *arguments: object) -> None:
        if self.run.now_ms < self._until_ms:
            action(*arguments)

    def _repair_later(self, action: Callable[..., object], *arguments: object) -> None:
        self._later(self.chance.between(*self._lasting_ms), action, *arguments)

    def _victim(self) -> NodeId:
        aimed = self.target(self.run) if self.chance.chance(self.aim) else None
        return aimed if aimed and aimed not in self._spared else self.chance.choice(self._nodes)

    def _others(self, node: NodeId) -> list[NodeId]:
        return [other for other in self.run.system.node_ids if other != node]

    # -- links ----------------------------------------------------------------------------------

    def _partition(self) -> None:
        side = self.chance.some(self._nodes)
        self.run.partition(side, [node for node in self._nodes if node not in side])
        self._repair_later(self.run.heal)

    def _isolate(self) -> None:
        """Partition one node from the others. Half of the time, clients can still reach it."""
        node = self._victim()
        if self.chance.chance(0.5):
            self.run.isolate(node)
        else:
            self.run.partition((node,), self._others(node))
        self._repair_later(self.run.heal)

    def _one_way(self) -> None:
        """Cut some of a node's links in one direction only."""
        node = self._victim()
        outwards = self.chance.chance(0.5)
        peers = self._others(node) or [node]  # ``some`` needs an option, even in a system of one node
        for other in self.chance.some(peers):
            if outwards:
                self.run.cut(node, other)
            else:
                self.run.cut(other, node)
        self._repair_later(self.run.heal)

    def _bridge(self) -> None:
        """Partition the nodes into two halves, except for one bridge node that can reach both."""
        # Put the nodes in a random order. The middle one is in neither half, so it keeps all its links.
        nodes = self.chance.some(self._nodes)
        nodes += [node for node in self._nodes if node not in nodes]
        half = len(nodes) // 2
        self.run.partition(nodes[:half], nodes[half + 1 :])
        self._repair_later(self.run.heal)

    def _swizzle(self) -> None:
        """Isolate some nodes one by one, then reconnect them in another order (FoundationDB's swizzling)."""
        isolated = self.chance.some(self._nodes)
        for index, node in enumerate(isolated):
            self._later(index * SWIZZLE_INTERVAL_MS, self.run.isolate, node)

        all_isolated_ms = len(isolated) * SWIZZLE_INTERVAL_MS
        for index, node in enumerate(sorted(isolated)):
            delay_ms = (index + 1) * self.chance.between(10, 90)
            self._later(all_isolated_ms + delay_ms, self.run.heal, node)

    def _slow(self) -> None:
        self.run.slow(self._victim(), delay_ms=(50, self.chance.between(100, 500)))
        self._repair_later(self.run.heal)

    # -- nodes ----------------------------------------------------------------------------------

    def _crash(self) -> None:
        self._kill(self._victim())

    def _crash_within(self) -> None:
        node = self._victim()
        self.run.crash_within(node, self.chance.below(CRASH_EFFECTS_MAX))
        self._repair_later(self.run.restart, node)

    def _kill_after_accepting(self) -> None:
        """Crash a node soon after its next save, while the new data is probably not yet replicated."""
        self._poll_for_save(self._victim(), len(self.run.trace), SAVE_POLLS_MAX)

    def _poll_for_save(self, node: NodeId, rows_seen: int, polls_left: int) -> None:
        rows = self.run.trace.rows
        if any(row[KIND] == "save" and row[NODE] == node for row in rows[rows_seen:]):
            self._later(self.chance.between(0, 8), self._kill, node)
        elif polls_left:
            self._later(SAVE_POLL_MS, self._poll_for_save, node, len(rows), polls_left - 1)

    def _churn(self) -> None:
        """Crash some nodes one after another, and restart each of them quickly."""
        for index, node in enumerate(self.chance.some(self._nodes)):
            crash_ms = index * CHURN_INTERVAL_MS
            self._later(crash_ms, self.run.crash, node)
            self._later(crash_ms + self.chance.between(1, 60), self.run.restart, node)

    def _pause(self) -> None:
        node = self._victim()
        self.run.pause(node)
        self._repair_later(self.run.resume, node)

    def _kill(self, node: NodeId) -> None:
        self.run.crash(node)
        self._repair_later(self.run.restart, node)

    def _clock(self) -> None:
        skew_ms = self.chance.between(-SKEW_MAX_MS, SKEW_MAX_MS)
        drift_ppm = self.chance.between(-DRIFT_MAX_PPM, DRIFT_MAX_PPM)
        self.run.set_clock(self._victim(), skew_ms=skew_ms, drift_ppm=drift_ppm)

    # -- disks ----------------------------------------------------------------------------------

    def _lose_writes(self) -> None:
        node = self._victim()
        self.run.crash(node, disk="torn" if self.chance.chance(TORN_WRITE_RATE) else "lost")
        self._repair_later(self.run.restart, node)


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
"""The kinds of fault that ``on_leaders`` chooses from."""


def swarm(
    run: Simulation, until_ms: float, *, kinds: Sequence[str] = LINKS + NODES, target: Target = busiest
) -> Nemesis:
    """Inject a few kinds of faults until `until_ms`. Each seed gives different kinds and rates."""
    rng = Stream(run.seed, "swarm")
    chosen_kinds = rng.some(kinds)[: rng.between(1, 4)]

    # Each message fault is off in half of the runs. "tail" is the fraction of messages that are very late.
    rates: dict[str, Any] = {name: rng.choice((0, 0, 0.05, 0.2)) for name in ("loss", "duplication", "tail")}
    run.network.set_link(**rates)

    least_ms = rng.choice((20, 60, 200))
    every_ms = (least_ms, 4 * least_ms)
    lasting_ms = rng.choice(((10, 60), (50, 400)))
    return Nemesis(
        run, chosen_kinds, until_ms=until_ms, every_ms=every_ms, lasting_ms=lasting_ms, aim=0.4, target=target
    )


def on_leaders(run: Simulation, until_ms: float, *, target: Target = busiest) -> Nemesis:
    """Repeatedly partition or crash the leader. With some seeds, also drop or delay a few messages."""
    rng = Stream(run.seed, "on leaders")
    run.network.set_link(loss=rng.choice((0, 0.05)), tail=rng.choice((0, 0.1)))
    chosen_kinds = rng.some(ON_LEADERS)
    return Nemesis(run, chosen_kinds, until_ms=until_ms, every_ms=(60, 300), aim=0.9, target=target)


def calm(run: Simulation, only: Sequence[NodeId] = ()) -> None:
    """Heal the links, zero their fault rates, and resume or restart the nodes. Clock errors remain.

    If `only` lists any nodes, recover those nodes and crash all others. This tests that a system stays live
    with just a majority.
    """
    survivors = only or run.system.node_ids
    run.network.set_link(loss=0, duplication=0, tail=0, corruption=0)
    run.heal()
    for node in run.system.node_ids:
        run.crash_within(node, None)  # cancel a pending crash
        if node in survivors:
            run.resume(node)
            run.restart(node)
        else:
            run.crash(node)


def recovers(
    run: Simulation, goal: Callable[[], bool], within_ms: float, *, only: Sequence[NodeId] = ()
) -> bool:
    """Call ``calm``, and return True if `goal` is reached or an invariant is violated within `within_ms`.

    `within_ms` is virtual time. A violation counts so that it is not reported as a liveness failure.
    """
    calm(run, only)
    run.run_until(goal, run.now_ms + within_ms)
    return run.violation is not None or goal()
