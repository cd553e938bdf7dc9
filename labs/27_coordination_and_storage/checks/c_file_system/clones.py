"""Public checks for exercise 27.9: re-replication."""

from __future__ import annotations

from collections import Counter
from itertools import permutations, product

from given_c_api import GFS_MASTER, Clone
from given_c_probes import CallPlanClones

from labkit import Requirement, checks, expect, node_harness, seeded_random
from labkit.testing import Program, trial

SOURCE = "Ghemawat et al. 2003, sections 4.2 and 4.3"
PLACEMENTS = ("1", "12", "14", "123", "124", "146", "1234", "1246")  # 1 to 4 replicas in 1 to 3 racks
THROTTLING = Requirement("there are at most `limit` clones, and no chunk or server is part of two")
USEFULNESS = Requirement(
    "a clone copies a chunk below its goal from a live server that has it to one that does not"
)
PLACEMENT = Requirement("a target shares a rack with a replica only if every rack has one", source=SOURCE)
PRIORITY = Requirement("chunks with fewer live replicas go first, and no possible clone is left out")


class CloneTest:
    """Asks one master for plans."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "ClonePlanProbe", GFS_MASTER, peers=("check",))

    def plan(self, layout: str, chunks: str, goal: int = 3, limit: int = 4) -> None:
        """Check one plan. A digit is a server; a word is a rack in `layout`, and a chunk in `chunks`."""
        racks = {f"cs{one}": f"rack{rack}" for rack, word in enumerate(layout.split(), 1) for one in word}
        replicas = {
            f"f#{index}": tuple(f"cs{one}" for one in word) for index, word in enumerate(chunks.split())
        }
        call = CallPlanClones(tuple(replicas.items()), tuple(racks.items()), goal, limit)
        plan = self.node.deliver("check", call)[-1].clones
        trial().taken.clear()  # plan_clones is a pure function, so the message shows its input and result
        live = {handle: [one for one in servers if one in racks] for handle, servers in replicas.items()}
        case = f"\nplan_clones({replicas}, {racks}, {goal=}, {limit=}) returned {list(plan)}"
        expect(
            len(plan) <= limit,
            f"the plan has {len(plan)} clones, expected at most {limit}{case}",
            rule=THROTTLING,
        )
        for clone in plan:
            problem = usefulness_problem(clone, live.get(clone.handle, []), racks, goal)
            expect(not problem, f"{clone}: {problem}{case}", rule=USEFULNESS)
            problem = placement_problem(clone, live[clone.handle], racks)
            expect(not problem, f"{clone}: {problem}{case}", rule=PLACEMENT)
        for name, count in Counter(
            name for one in plan for name in (one.handle, one.source, one.target)
        ).items():
            expect(
                count == 1, f"{name} is part of {count} clones, expected at most one{case}", rule=THROTTLING
            )
        for handle, holders in live.items():
            ahead = [one for one in plan if len(live[one.handle]) <= len(holders)]
            if len(ahead) == limit or any(one.handle == handle for one in plan):
                continue
            free = [
                server for server in racks if all(server not in (one.source, one.target) for one in ahead)
            ]
            for clone in (
                Clone(handle, source, target) for source in holders if source in free for target in free
            ):
                expect(
                    clone_problem(clone, holders, racks, goal),
                    f"{handle} has {len(holders)} of {goal} live replicas and gets no clone, although the "
                    f"clones of equally or more endangered chunks leave room for {clone}{case}",
                    rule=PRIORITY,
                )


def clone_problem(clone: Clone, holders: list[str], racks: dict[str, str], goal: int) -> str:
    """Say why a clone is not allowed even on its own, or return ""."""
    return usefulness_problem(clone, holders, racks, goal) or placement_problem(clone, holders, racks)


def usefulness_problem(clone: Clone, holders: list[str], racks: dict[str, str], goal: int) -> str:
    if clone.source not in holders:
        return "the source is not a live chunkserver with a replica"
    if clone.target in holders or clone.target not in racks:
        return "the target is not a live chunkserver without a replica"
    if len(holders) >= goal:
        return f"the chunk already has {len(holders)} live replicas"
    return ""


def placement_problem(clone: Clone, holders: list[str], racks: dict[str, str]) -> str:
    unused = set(racks.values()) - {racks[server] for server in holders}
    if unused and racks[clone.target] not in unused:
        return f"{racks[clone.target]} already has a replica, while {min(unused)} has none"
    return ""


def try_random_plans(program: Program, count: int) -> None:
    random, test = seeded_random(), CloneTest(program)
    for _ in range(trial().count(count)):
        live = random.sample("123456789", random.randint(4, 9))
        for index in random.sample(range(1, len(live)), random.randint(0, 3)):  # racks of uneven sizes
            live[index] = " " + live[index]
        goal = random.randint(2, 5)
        fewest = random.randint(1, goal - 1)
        chunks = ["".join(random.sample("123456789", random.randint(fewest, goal))) for _ in range(6)]
        test.plan("".join(live), " ".join(chunks), goal, random.randint(1, 4))


@checks("27.9", "a clone copies a live replica to a new rack, if there is one", points=2)
def clones_spread_over_racks(program: Program) -> None:
    test = CloneTest(program)
    for layout in ("12 34 56", "56 34 12", "12 34", "1234", "1 3"):
        for chunk in ("13", "913", "1", "134", "89"):
            test.plan(layout, chunk)
    for goal in (2, 4):
        test.plan("12 34 56", "13 246", goal)
    test.plan("123 456 7", "14 25")
    for layout in ("12345 6", "6 12345"):  # as many replicas as racks, but all in one rack
        test.plan(layout, "12")
    for layout in ("123 4", "123 45 6", "123 45 68 7", "7 68 45 123"):
        for chunk, goal in product(PLACEMENTS, (4, 5)):
            test.plan(layout, chunk, goal)


@checks("27.9", "the most endangered chunks go first, within the limits", points=2)
def endangered_chunks_go_first(program: Program) -> None:
    test = CloneTest(program)
    for limit in (1, 2, 4, 0):
        for chunks in ("14 2 57", "14 209", "12 4", "1 1 25", "1 14", "9 1 2 3 4"):
            test.plan("123 456 78", chunks, limit=limit)
    for pair in permutations(PLACEMENTS, 2):
        test.plan("123 45 678", " ".join(pair), goal=5, limit=1)
    for holders in permutations("123"):  # only one source is idle
        test.plan("123 456 78", "1 2 " + "".join(holders), goal=4)
    try_random_plans(program, 80)
