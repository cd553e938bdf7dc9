"""Public checks for exercises 15.1 and 15.2, and helpers that the lab's other checks share."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from random import Random

from given import API, Deployment, Machine, Pod, Snapshot, Write
from given_a_stand_ins import last_machine

from labkit import Bounds, CheckViolation, Requirement, System, checks, expect, node_harness, seeded_random
from labkit.testing import (
    Counterexample,
    Experiment,
    Goal,
    LocalProgram,
    NotComparable,
    Program,
    replay_steps,
    stuck,
    trial,
)

CONTROLLERS = 'Kubernetes documentation, "Controllers"'
BORG = "Verma et al. 2015, section 3.2"
MACHINES = (Machine("m1", "east"), Machine("m2", "west"))

Rule = Callable[[Snapshot, Write | None], str]
"""Returns what is wrong with a controller's reaction to a snapshot, or an empty string."""

ONE_WRITE = Requirement("reconcile returns one Write or None, and sends nothing")


def describe(snapshot: Snapshot) -> str:
    """Return the pods and machines of a snapshot in a few words."""
    groups = Counter((pod.phase, pod.image, pod.machine) for pod in snapshot.pods)
    pods = [f"{n} {phase} {image}" + (f" on {at}" if at else "") for (phase, image, at), n in groups.items()]
    machines = ", ".join(machine.name for machine in snapshot.machines)
    return f"pods: {', '.join(pods) or 'none'}; live machines: {machines or 'none'}"


def expect_progress(program: Program, system: System, goal: Goal, bounds: Bounds) -> None:
    """Fail the check if the model checker finds a state from which `goal` is unreachable."""
    if not isinstance(program, LocalProgram):
        return
    current, experiment = trial(), Experiment(program, system)
    try:
        schedule = stuck(experiment, goal, bounds)
    except (NotComparable, LookupError) as reason:
        current.evidence.append(f"search for stuck states skipped: {reason}")
        return
    if schedule is not None:
        what = "if the messages in flight are lost after these steps, the desired state is unreachable"
        steps = tuple(replay_steps(experiment, schedule)[0])
        setup = {"kind": "by hand", "name": current.check.name}
        raise CheckViolation(
            what,
            Counterexample("", current.check.title, what, steps, len(steps), current.seed, setup),
            rule=Requirement("the desired state stays reachable"),
        )
    current.evidence.append("the desired state is reachable from every explored state")


def record_of(snapshot: Snapshot, pod: Pod) -> Pod | None:
    """Return the record that a write of `pod` would replace."""
    return next((old for old in snapshot.pods if old.name == pod.name), None)


def action_of(snapshot: Snapshot, pod: Pod) -> str:
    """Classify a write as "create", "bind" or "delete"; return an empty string for anything else."""
    old = record_of(snapshot, pod)
    if old is None:
        return "create" if pod == Pod(pod.name, snapshot.resource_version, snapshot.desired.image) else ""
    if old.phase != "terminating" and pod == replace(old, phase="terminating"):
        return "delete"
    is_binding = pod.machine is not None and pod == replace(old, machine=pod.machine, phase="starting")
    return "bind" if old.phase == "pending" and is_binding else ""


class ControllerTest:
    """Drives one controller with snapshots, and judges each reaction by `rule`."""

    def __init__(self, program: Program, role: str, rule: Rule) -> None:
        self.node, self.rule = node_harness(program, role, "controller", peers=(API,)), rule

    def react(self, snapshot: Snapshot) -> Write | None:
        """Deliver a snapshot, and return the controller's write if it is a permitted one."""
        sent = self.node.deliver(API, snapshot)
        expect(
            len(sent) <= 1,
            f"reconcile led to {len(sent)} messages; return one write, and send nothing",
            rule=ONE_WRITE,
        )
        write = sent[0] if sent else None
        if write is not None:
            expect(
                isinstance(write, Write),
                f"reconcile returned {write}, expected a Write or None",
                rule=ONE_WRITE,
            )
            expect(
                (write.resource_version, write.term) == (snapshot.resource_version, 0),
                f"{write} must carry the snapshot's resource version and the controller's term",
                rule=Requirement("a write carries the snapshot's resource version and the current term"),
            )
            expect(
                write.pod.phase != "pending" or record_of(snapshot, write.pod) is None,
                f"a pod was created as {write.pod.name}, but the snapshot already has a pod of that name",
                look_at="how you name a new pod",
                rule=Requirement("a new pod has an unused name"),
            )
            expect(
                action_of(snapshot, write.pod),
                f"the write of {write.pod} is not a valid create, bind or delete; "
                f"the record with that name was {record_of(snapshot, write.pod)}",
                rule=Requirement("a write is a valid create, bind or delete"),
            )
        problem = self.rule(snapshot, write)
        expect(
            not problem,
            f"{problem} (replicas: {snapshot.desired.replicas}; {describe(snapshot)})",
            rule=Requirement("reconcile takes an allowed step towards the desired state when one is due"),
        )
        return write

    def converge(self, snapshot: Snapshot) -> Snapshot:
        """Apply the controller's writes until it has none. Each permitted write makes progress."""
        while (write := self.react(snapshot)) is not None:
            pods = {pod.name: pod for pod in snapshot.pods} | {write.pod.name: write.pod}
            version = snapshot.resource_version + 1
            snapshot = replace(snapshot, resource_version=version, pods=tuple(pods.values()))
        return snapshot

    def expect_stateless(self, snapshots: list[Snapshot]) -> None:
        """Expect the same writes when the snapshots come again, in reverse order and after restarts."""
        first = {snapshot: self.react(snapshot) for snapshot in snapshots}
        for restarts in (False, True):
            for snapshot in reversed(snapshots):
                self.node.pass_ms(1_234)
                if restarts:
                    self.node.restart()
                again = self.react(snapshot)
                expect(
                    again == first[snapshot],
                    f"one snapshot led to {first[snapshot]}, and later to {again}",
                    look_at="what reconcile uses besides the snapshot: attributes, time or random numbers",
                    rule=Requirement("the write depends only on the snapshot", source=CONTROLLERS),
                )

    def expect_unused_names(self, snapshot: Snapshot) -> None:
        """Offer the controller snapshots in which the name that it last chose belongs to a deleted pod."""
        for uid in range(1, 4):
            if (write := self.react(snapshot)) is not None:
                taken = replace(write.pod, uid=uid, machine="m1", phase="terminating")
                snapshot = replace(snapshot, resource_version=snapshot.resource_version + 9, pods=(taken,))


# -- 15.1 ------------------------------------------------------------------------------------------


def state(replicas: int, *pods: str, machines: tuple[Machine, ...] = MACHINES) -> Snapshot:
    """Build a snapshot from pods such as "ready m1", "pending" and "huge", which fits no machine."""
    records = []
    for uid, text in enumerate(pods, 1):
        phase, _, machine = text.partition(" ")
        pod = Pod(f"shop-{uid}", uid, "shop:v1", machine or None, phase)
        records.append(replace(pod, phase="pending", cpu=99) if phase == "huge" else pod)
    return Snapshot(50, 0, None, Deployment("shop", "shop:v1", replicas), tuple(records), machines)


def replica_rule(snapshot: Snapshot, write: Write | None) -> str:
    """The requirements of exercise 15.1."""
    live = {None, *(machine.name for machine in snapshot.machines)}
    active = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    lost = [pod.name for pod in active if pod.machine not in live]
    count, wanted = len(active) - len(lost), snapshot.desired.replicas
    if write is None:
        bindable = [pod.name for pod in active if pod.phase == "pending" and last_machine(pod, snapshot)]
        work = [f"{name} is on a failed machine" for name in lost]
        work += [f"{name} can be bound" for name in bindable]
        work += [f"the replica count is {count}"] * (count != wanted)
        return f"reconcile returned None, but {work[0]}" if work else ""
    pod, action = write.pod, action_of(snapshot, write.pod)
    if action == "bind" and pod.machine != last_machine(pod, snapshot):
        return f"{pod.name} was bound to {pod.machine}, but schedule returns {last_machine(pod, snapshot)}"
    if action == "create" and count >= wanted:
        return f"a pod was created, but the replica count is already {count}"
    if action == "delete" and pod.name not in lost and count <= wanted:
        return f"{pod.name} was deleted, but the replica count is only {count}"
    return ""


def random_state(random: Random) -> Snapshot:
    """Return a snapshot with any mix of phases, names, images and failed machines."""
    phases = ("pending", "huge", "starting {}", "ready {}", "ready {}", "crashed {}", "terminating {}")
    pods = [random.choice(phases).format(f"m{random.randint(1, 4)}") for _ in range(random.randint(0, 7))]
    machines = tuple(Machine(f"m{n}", "east") for n in random.sample(range(1, 5), random.randint(0, 4)))
    snapshot = state(random.randint(0, 6), *pods, machines=machines)
    names = random.sample([*(f"shop-{n}" for n in range(9)), "shop", "legacy", "pod-0", "pod-1"], len(pods))
    records = [
        replace(pod, name=name, image=random.choice(("shop:v1", "shop:v0")))
        for pod, name in zip(snapshot.pods, names, strict=True)
    ]
    return replace(snapshot, resource_version=random.randint(20, 900), pods=tuple(records))


@checks(
    "15.1",
    "the controller creates, binds and deletes pods until the replica count is right",
    points=2,
    source=CONTROLLERS,
)
def reaches_replica_count(program: Program) -> None:
    test = ControllerTest(program, "PinnedController", replica_rule)
    test.converge(state(1))
    test.converge(state(1, "pending"))
    test.converge(state(3, "ready m1", "starting m2", "crashed m1"))
    test.converge(state(2, "ready m1", "terminating m2"))
    test.converge(state(1, "terminating m1", "ready m1", "pending", "ready m2", "terminating m2"))
    test.converge(state(0, "ready m1", "starting m2"))
    test.converge(state(5))


@checks(
    "15.1", "the write depends only on the snapshot, and new names are unused", points=2, source=CONTROLLERS
)
def is_level_triggered(program: Program) -> None:
    test = ControllerTest(program, "PinnedController", replica_rule)
    surplus = state(1, "ready m1", "ready m2", "ready m1", "ready m2")
    test.expect_stateless([state(2), state(2, "ready m1"), state(2, "pending", "pending"), surplus])
    test.expect_unused_names(state(2))


@checks(
    "15.1", "failed machines and unschedulable pods do not block the controller", points=2, source=CONTROLLERS
)
def survives_any_state(program: Program) -> None:
    test = ControllerTest(program, "PinnedController", replica_rule)
    test.converge(state(2, "ready m1", "crashed m3"))
    test.converge(state(2, "ready m1", "crashed m3", "ready m2", "terminating m3"))
    test.converge(state(3, "huge", "pending"))
    test.converge(state(1, "huge", "ready m1", "huge", "crashed m3"))
    test.converge(state(2, "crashed m1", machines=()))
    random = seeded_random()
    for _ in range(trial().count(60)):
        test.converge(random_state(random))


# -- 15.2 ------------------------------------------------------------------------------------------

PACKING_MACHINES = tuple(Machine(f"m{n}", "east") for n in range(1, 7))
PACKING_SHARE = 0.9


def packing_workload(seed: int) -> list[Pod]:
    """Return small pods that need under a third of the cluster, and then four large pods."""
    random = Random(seed)
    sizes = [(1 + int(random.random() * 2), 1 + int(random.random() * 2)) for _ in range(7)]
    sizes += [(7 + int(random.random() * 2), 7 + int(random.random() * 2)) for _ in range(4)]
    return [Pod(f"app{n}", n, f"app{n}:v1", cpu=cpu, memory=memory) for n, (cpu, memory) in enumerate(sizes)]


class SchedulerTest:
    """Asks the scheduler for machines, and checks capacity and zones for each choice."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "DryRunScheduler", "scheduler", peers=(API,))

    def choose(self, pod: Pod, others: list[Pod], machines: tuple[Machine, ...]) -> str | None:
        """Return the scheduler's machine for `pod`, if the choice is permitted."""
        snapshot = replace(state(1, machines=machines), pods=(*others, pod))
        self.node.deliver(API, snapshot)
        trial().taken.clear()  # schedule is a pure function, so the message shows its input and result
        choice: str | None = self.node.observe()["choice"]
        free = {machine.name: (machine.cpu, machine.memory) for machine in machines}
        zones, replicas = {machine.name: machine.zone for machine in machines}, Counter[str]()
        for other in others:
            if other.machine is not None and other.machine in free:
                cpu, memory = free[other.machine]
                free[other.machine] = cpu - other.cpu, memory - other.memory
                replicas[zones[other.machine]] += (
                    other.service == pod.service and other.phase != "terminating"
                )
        fits = [name for name, (cpu, memory) in free.items() if cpu >= pod.cpu and memory >= pod.memory]
        chose = f"schedule returned {choice!r} for a {pod.image} pod with cpu={pod.cpu}, memory={pod.memory}"
        expect(
            choice in fits if fits else choice is None,
            f"{chose}, but the free (cpu, memory) is {free} ({describe(snapshot)})",
            look_at="" if choice is None else "how you decide whether the pod fits on a machine",
            rule=respects_capacity,
        )
        if choice is not None:
            best = min(fits, key=lambda name: replicas[zones[name]])
            expect(
                replicas[zones[choice]] == replicas[zones[best]],
                f"{chose}. The replica count of {pod.service} is {replicas[zones[choice]]} in its zone, but "
                f"{replicas[zones[best]]} in the zone of {best}, which has room "
                f"({describe(snapshot)}; zones: {zones})",
                look_at=f"how you count and compare replicas by zone, and whether you consider {best}",
                rule=spreads_over_zones,
            )
        return choice

    def place(self, pods: list[Pod], machines: tuple[Machine, ...]) -> list[Pod]:
        """Schedule the pods one by one, and return those that were bound."""
        bound: list[Pod] = []
        for pod in pods:
            if machine := self.choose(pod, bound, machines):
                bound.append(replace(pod, machine=machine, phase="starting"))
        return bound

    def try_random_cluster(self, random: Random) -> None:
        """Schedule one pod onto machines of different sizes that already have pods in any phase."""
        machines = tuple(
            Machine(
                f"m{n}", random.choice(("east", "west", "north")), random.randint(2, 9), random.randint(2, 9)
            )
            for n in random.sample(range(1, 7), random.randint(0, 6))
        )
        images = ("shop:v1", "shop:v2", "shop-db:v1", "workshop:v1")
        phases = ("starting", "ready", "crashed", "terminating")
        pods = [
            Pod(f"pod-{n}", n, random.choice(images), cpu=random.randint(1, 3), memory=random.randint(1, 3))
            for n in range(random.randint(2, 12))
        ]
        bound = [
            replace(pod, machine=f"m{random.randint(1, 6)}", phase=random.choice(phases)) for pod in pods
        ]
        unit = random.choice((1, 1, 64, 1_000))
        machines = tuple(replace(one, cpu=one.cpu * unit, memory=one.memory * unit) for one in machines)
        pods = [replace(one, cpu=one.cpu * unit, memory=one.memory * unit) for one in pods[:2] + bound[2:]]
        self.choose(pods[0], pods[1:], machines)


@checks("15.2", "no machine is overcommitted, and a pod that fits is placed", points=2, source=BORG)
def respects_capacity(program: Program) -> None:
    test, one = SchedulerTest(program), (Machine("m1", "east", 4, 6),)
    for cpu, memory in ((4, 6), (5, 1), (1, 7)):
        test.choose(Pod("new", 9, "shop:v1", cpu=cpu, memory=memory), [], one)
    for phase in ("ready", "starting", "crashed", "terminating"):
        for cpu, memory in ((2, 1), (1, 3), (1, 2)):
            other = Pod("db", 1, "db:v1", "m1", phase, 3, 4)
            test.choose(Pod("new", 9, "shop:v1", cpu=cpu, memory=memory), [other], one)
    test.choose(Pod("new", 9, "shop:v1"), [Pod("lost", 1, "shop:v1", "m7", "crashed")], one)
    test.choose(Pod("new", 9, "shop:v1"), [], ())
    test.place([Pod(f"shop-{n}", n, "shop:v1", cpu=3) for n in range(5)], MACHINES)


@checks("15.2", "the replicas of a service are spread over the zones", points=2, source=BORG)
def spreads_over_zones(program: Program) -> None:
    test = SchedulerTest(program)
    machines = (*MACHINES, Machine("m3", "east"), Machine("m4", "north", 1, 1))
    test.place([Pod(f"shop-{n}", n, f"shop:v{n}") for n in range(8)], machines)
    other_services = [(image, "ready") for image in ("db:v1", "shop-db:v1", "workshop:v1", "sho:v1")]
    for image, phase in (*other_services, ("shop:v1", "terminating")):
        others = [Pod(f"other-{n}", n, image, "m2", phase) for n in (1, 2)]
        test.choose(Pod("new", 9, "shop:v1"), [*others, Pod("old", 3, "shop:v1", "m1", "ready")], MACHINES)
    large = Pod("large", 1, "shop:v1", "m1", "ready", 6, 6)  # replicas are counted, not weighed
    small = [Pod(f"small-{n}", n, "shop:v1", "m2", "ready") for n in (2, 3)]
    test.choose(Pod("new", 9, "shop:v1"), [large, *small], MACHINES)
    for sizes in ((32, 1_000_000), (1_000_000, 32)):  # neither size nor load outweighs one replica
        uneven = (Machine("m1", "east", sizes[0], sizes[0]), Machine("m2", "west", sizes[1], sizes[1]))
        test.place([Pod(f"shop-{n}", n, "shop:v1") for n in range(16)], uneven)
    random = seeded_random()
    for _ in range(trial().count(120)):
        test.try_random_cluster(random)


@checks("15.2", "small pods leave room for large ones", points=2, source=BORG)
def avoids_fragmentation(program: Program) -> None:
    test, workloads = SchedulerTest(program), [packing_workload(seed) for seed in range(12)]
    placements = [test.place(pods, PACKING_MACHINES) for pods in workloads]
    placed, total = sum(map(len, placements)), sum(map(len, workloads))
    small = ", ".join(str(pod.machine) for pod in min(placements, key=len)[:7])
    expect(
        placed >= PACKING_SHARE * total,
        f"{placed} of {total} pods were placed, expected at least {PACKING_SHARE:.0%}: "
        "the small pods left too few machines free for the large ones. "
        f"In the worst workload, the seven small pods went to {small}",
        look_at="how you choose among the feasible machines",
    )
