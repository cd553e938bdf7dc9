"""Public checks for exercise 20.4. They test properties of each plan, and accept any tie-break."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from random import Random
from typing import Any

from given_b_chunks import MANAGER, CloneChunk, DeleteChunk, Heartbeat

from labkit import NodeId, Requirement, checks, expect, expect_equal, model_based_test, node_harness
from labkit.testing import Program

GFS = "Ghemawat et al. 2003, section 4.3"


class ManagerUnderTest:
    """A manager, and the state that it should have. `layout` has the server numbers of each chunk."""

    def __init__(
        self, program: Program, layout: Iterable[str], servers: int = 6, factor: int = 3, max_clones: int = 2
    ) -> None:
        self.servers = [f"s{number}" for number in range(1, servers + 1)]
        self.factor, self.max_clones = factor, max_clones
        self.replicas = [{f"s{number}": 0 for number in sorted(holders)} for holders in layout]
        locations = tuple(enumerate(map(tuple, self.replicas)))
        settings = {"replication_factor": factor, "max_clones": max_clones, "locations": locations}
        self.node = node_harness(program, "ReplicationManager", MANAGER, peers=self.servers, storage=settings)
        self.suspected: set[NodeId] = set()
        self.clones: dict[int, CloneChunk] = {}

    def report(self, *servers: NodeId) -> None:
        """Deliver a heartbeat from each server."""
        for server in servers:
            held = tuple((chunk, ids[server]) for chunk, ids in enumerate(self.replicas) if server in ids)
            self.node.deliver(server, Heartbeat(held))
            self.suspected.discard(server)

    def suspect(self, *servers: NodeId) -> None:
        """Let the failure detector time out for each server."""
        for server in servers:
            self.node.fire(("suspect", server))
            self.suspected.add(server)

    def complete(self, chunk: int) -> None:
        """Let the target of a clone report its new replica."""
        clone = self.clones.pop(chunk)
        self.replicas[chunk][clone.target] = clone.replica_id
        self.report(clone.target)

    def time_out(self, chunk: int) -> None:
        """Let a clone time out."""
        self.node.fire(("clone", chunk))
        del self.clones[chunk]

    def live(self, chunk: int) -> list[NodeId]:
        """Return the servers with a live replica."""
        return sorted(self.replicas[chunk].keys() - self.suspected)

    def plan(self) -> None:
        """Let the manager plan once, and check what it sends."""
        before = len(self.node.sent)
        self.node.fire("repair")
        self._check_plan(self.node.sent[before:])
        self._check_state()

    def _check_state(self) -> None:
        state = self.node.observe()
        got = {
            "servers": sorted(state["servers"]),
            "suspected": sorted(state["suspected"]),
            "locations": {chunk: sorted(holders) for chunk, holders in dict(state["locations"]).items()},
            "clones": sorted(dict(state["clones"])),
        }
        wanted = {
            "servers": self.servers,
            "suspected": sorted(self.suspected),
            "locations": {chunk: sorted(holders) for chunk, holders in enumerate(self.replicas)},
            "clones": sorted(self.clones),
        }
        for name, value in wanted.items():
            expect_equal(
                got[name],
                value,
                f"plan_repairs modified self.{name}",
                look_at="operations that change a set, list or dict in place, such as -= and pop",
                rule=Requirement("plan_repairs does not modify the manager's state"),
            )

    def _check_plan(self, sent: list[tuple[NodeId, Any]]) -> None:
        if 3 * len(self.suspected) > len(self.servers):
            expect(
                not sent,
                f"{len(self.suspected)} of {len(self.servers)} servers are suspected, which is more than a "
                f"third, but the plan has {len(sent)} step(s)",
                look_at="the comparison with a third of self.servers",
                rule=waits_during_mass_suspicion,
            )
            return
        live = {chunk: self.live(chunk) for chunk in range(len(self.replicas))}
        self._check_clones([(to, step) for to, step in sent if isinstance(step, CloneChunk)], live)
        self._check_deletes([(to, step) for to, step in sent if isinstance(step, DeleteChunk)], live)

    def _check_clones(self, sent: list[tuple[NodeId, CloneChunk]], live: Mapping[int, list[NodeId]]) -> None:
        unsuspected = len(self.servers) - len(self.suspected)
        for source, clone in sent:
            chunk, target = clone.chunk, clone.target
            about = (
                f"chunk {chunk} has live replicas on {live.get(chunk)}, and is cloned {source} -> {target}"
            )
            expect(
                source in live.get(chunk, ()),
                f"{about}, but {source} has no live replica",
                look_at="which servers you treat as possible sources",
                rule=clones_missing_replicas,
            )
            expect(
                len(live[chunk]) < self.factor,
                f"{about}, but the replication factor is {self.factor}",
                rule=Requirement("only a chunk with too few live replicas is cloned", source=GFS),
            )
            expect(
                chunk not in self.clones,
                f"{about}, but it already has a clone in flight",
                look_at="how you account for the clones in self.clones and in this plan",
                rule=throttles_clones,
            )
            expect(
                target in self.servers,
                f"{about}, but {target} is not a chunkserver",
                look_at="which servers you treat as possible targets",
                rule=clones_missing_replicas,
            )
            expect(
                target not in self.suspected,
                f"{about}, but {target} is suspected",
                look_at="which servers you treat as possible targets",
                rule=clones_missing_replicas,
            )
            expect(
                target not in live[chunk],
                f"{about}, but {target} already has a replica",
                look_at="which servers you treat as possible targets",
                rule=Requirement("a clone's target has no replica of the chunk yet", source=GFS),
            )
            self.clones[chunk] = clone
        in_flight = f"the plan leaves {len(self.clones)} clone(s) in flight, with max_clones = "
        expect(
            len(self.clones) <= self.max_clones,
            f"{in_flight}{self.max_clones}",
            look_at="how you count clones against self.max_clones",
            rule=throttles_clones,
        )
        for chunk, holders in live.items():
            if chunk in self.clones or not 0 < len(holders) < min(self.factor, unsuspected):
                continue
            waits = f"chunk {chunk} waits with {len(holders)} of {self.factor} live replicas"
            expect(
                len(self.clones) == self.max_clones,
                f"{in_flight}{self.max_clones}, although {waits}",
                rule=Requirement(
                    "a possible repair waits only if max_clones clones are in flight", source=GFS
                ),
            )
            for _, clone in sent:
                count = len(live[clone.chunk])
                expect(
                    count <= len(holders),
                    f"chunk {clone.chunk} has {count} live replicas and is cloned, while {waits}",
                    rule=repairs_most_urgent_first,
                )

    def _check_deletes(
        self, sent: list[tuple[NodeId, DeleteChunk]], live: Mapping[int, list[NodeId]]
    ) -> None:
        for server, delete in sent:
            expect(
                server not in self.suspected,
                f"the plan deletes chunk {delete.chunk} on {server}, which is suspected",
                look_at="which replicas you treat as candidates for deletion",
                rule=deletes_only_excess_replicas,
            )
            self.replicas[delete.chunk].pop(server, None)
        deleted = Counter(delete.chunk for _, delete in sent)
        for chunk, holders in live.items():
            about = f"chunk {chunk} has {len(holders)} live replicas, and the plan deletes {deleted[chunk]}"
            excess = max(0, len(holders) - self.factor)
            expect(
                min(1, excess) <= deleted[chunk] <= excess,
                f"{about}; the replication factor is {self.factor}",
                rule=Requirement("excess live replicas are deleted, and no others", source=GFS),
            )


class RandomManagerEvents:
    """Random suspicions, heartbeats, completed clones and timeouts, with a plan after each."""

    settings: tuple[tuple[int, int, int], ...] = ((6, 3, 2), (4, 3, 1), (7, 2, 3), (9, 4, 5))

    def __init__(self, program: Program) -> None:
        self._program = program
        self._manager: ManagerUnderTest | None = None

    def _started(self, rng: Random) -> ManagerUnderTest:
        if self._manager is None:
            servers, factor, max_clones = rng.choice(self.settings)
            sizes = [rng.randint(1, min(servers, factor + 2)) for _ in range(6)]
            layout = ["".join(rng.sample("123456789"[:servers], size)) for size in sizes]
            self._manager = ManagerUnderTest(self._program, layout, servers, factor, max_clones)
        return self._manager

    def suspect(self, rng: Random) -> None:
        manager = self._started(rng)
        if (server := rng.choice(manager.servers)) not in manager.suspected:
            manager.suspect(server)
        manager.plan()

    def recover(self, rng: Random) -> None:
        manager = self._started(rng)
        manager.report(rng.choice(sorted(manager.suspected) or manager.servers))
        manager.plan()

    def recover_all(self, rng: Random) -> None:
        manager = self._started(rng)
        manager.report(*sorted(manager.suspected))
        manager.plan()

    def end_clone(self, rng: Random) -> None:
        manager = self._started(rng)
        if manager.clones:
            end = manager.complete if rng.random() < 0.75 else manager.time_out
            end(rng.choice(sorted(manager.clones)))
        manager.plan()

    end_another_clone = end_clone
    suspect_another = suspect


@checks("20.4", "clones are throttled, with at most one for each chunk", points=2, source=GFS)
def throttles_clones(program: Program) -> None:
    for max_clones in (2, 1, 4):
        manager = ManagerUnderTest(program, ["1", "12", "13", "23", "34", "123"], max_clones=max_clones)
        manager.plan()
        manager.plan()
        manager.complete(max(manager.clones))
        manager.plan()
        manager.time_out(min(manager.clones))
        manager.plan()
    for layout in ("12", "1"):  # the clones have to share a target, or a source
        manager = ManagerUnderTest(program, [layout] * 5, servers=3, max_clones=4)
        manager.plan()
        manager.time_out(min(manager.clones))
        manager.plan()
    for end in ("source", "target"):  # a clone stays in flight when one of its servers is suspected
        manager = ManagerUnderTest(program, ["12", "34", "56"], max_clones=1)
        manager.plan()
        source, clone = manager.node.sent[-1]
        manager.suspect(source if end == "source" else clone.target)
        manager.plan()


@checks("20.4", "a chunk is cloned from a live replica to an unsuspected server", points=2, source=GFS)
def clones_missing_replicas(program: Program) -> None:
    for layout, suspects in (("123", "s1"), ("123", "s3"), ("456", "s6"), ("23", "s1"), ("45", "s6")):
        manager = ManagerUnderTest(program, [layout])
        manager.plan()
        if manager.clones:
            manager.time_out(0)
        manager.suspect(suspects)
        manager.plan()
    for factor in (2, 4):
        manager = ManagerUnderTest(program, ["1", "12", "123"], factor=factor, max_clones=3)
        manager.plan()


@checks("20.4", "chunks with the fewest live replicas come first", points=2, source=GFS)
def repairs_most_urgent_first(program: Program) -> None:
    manager = ManagerUnderTest(program, ["34", "134", "35", "125", "45", "126", "56"])
    manager.suspect("s1", "s2")
    manager.plan()


@checks("20.4", "a chunk without a source or a target does not block the others", points=1)
def skips_impossible_clones(program: Program) -> None:
    manager = ManagerUnderTest(program, ["1", "12", "134"], max_clones=1)
    manager.suspect("s1", "s2")
    manager.plan()
    manager = ManagerUnderTest(program, ["123", "12"], servers=3)
    manager.suspect("s1")
    manager.plan()


@checks("20.4", "only live replicas beyond the replication factor are deleted", points=2, source=GFS)
def deletes_only_excess_replicas(program: Program) -> None:
    manager = ManagerUnderTest(program, ["123"])
    manager.suspect("s1")
    manager.plan()
    manager.report("s1")
    manager.plan()  # three live replicas, and a clone that is not confirmed
    manager.complete(0)
    manager.plan()
    for max_clones in (1, 2):
        manager = ManagerUnderTest(program, ["1234"], max_clones=max_clones)
        manager.suspect("s1", "s2")
        manager.plan()
        manager.report("s1", "s2")
        manager.plan()  # four live replicas, and a clone in flight
    ManagerUnderTest(program, ["1234"] * 4, servers=4, max_clones=1).plan()
    for suspect, factor in (("s1", 3), ("s5", 3), ("s3", 2)):
        manager = ManagerUnderTest(program, ["6", "1345", "12345", "123456"], factor=factor, max_clones=1)
        manager.suspect(suspect)
        manager.plan()
        manager.plan()


@checks("20.4", "the manager waits while more than a third of the servers are suspected", points=2)
def waits_during_mass_suspicion(program: Program) -> None:
    for servers in (6, 5, 7, 9):
        for suspects in (servers // 3, servers // 3 + 1):
            manager = ManagerUnderTest(program, ["145", "123456789"[:servers]], servers, factor=3)
            manager.suspect(*manager.servers[:suspects])
            manager.plan()
            manager.report("s2")
            manager.plan()


@checks("20.4", "every plan is correct in random sequences of events", points=2)
def plans_for_random_events(program: Program) -> None:
    model_based_test(program, RandomManagerEvents, nodes=24, longest=24)
