"""Public checks for lab 15b."""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from random import Random

from checks import MACHINES, ControllerTest, action_of, expect_progress, record_of
from checks_a_system import UNRELIABLE, expect_convergence, is_converged
from given import API, CACHE, Deployment, Get, Pod, PodStatus, Snapshot, Write, count_ready
from given_b_rolling_updates import LEASE_MS, MAX_DRIFT, AcquireLease, LeaseGranted, UntimedLeaseApiServer

from labkit import (
    Bounds,
    Requirement,
    Simulation,
    System,
    calm,
    checks,
    expect,
    model_based_test,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Program, trial

DEPLOYMENTS = 'Kubernetes documentation, "Deployments"'
LEASES = "Gray & Cheriton 1989"
CONTROLLER_IDS = ("ctl1", "ctl2")
SIMILAR_IMAGES = ("store:v2", "workshop:v2", "shop:v2.1", "shop:v12", "shop")

REQUESTS_LEASE = Requirement(
    "the lease timer sends one timestamped request at regular intervals", source=LEASES
)
ROLLOUT_INVARIANTS = {
    "there is one status of the rollout limits": Requirement(
        "a rollout stays within min_available and max_pods"
    ),
}

# -- 15.4 ------------------------------------------------------------------------------------------


def rollout(replicas: int, surge: int, unavailable: int, *pods: str) -> Snapshot:
    """Build a snapshot whose desired version is v2, from pods such as "v1 ready"."""
    records = tuple(
        Pod(f"shop-{uid}", uid, f"shop:{text.split()[0]}", "m1", text.split()[1])
        for uid, text in enumerate(pods, 1)
    )
    return Snapshot(
        50, 0, None, Deployment("shop", "shop:v2", replicas, surge, unavailable), records, MACHINES
    )


def with_old_image(snapshot: Snapshot, image: str) -> Snapshot:
    """Give the pods of version 1 another image."""
    pods = tuple(replace(pod, image=image) if pod.image == "shop:v1" else pod for pod in snapshot.pods)
    return replace(snapshot, pods=pods)


def objection(snapshot: Snapshot, pod: Pod | None) -> str:
    """Return why `pod` must not be deleted, or for None why no pod may be created; else an empty string."""
    desired, ready = snapshot.desired, count_ready(snapshot.pods)
    new = sum(one.image == desired.image and one.phase != "terminating" for one in snapshot.pods)
    if pod is None:
        if new >= desired.replicas:
            return "there are enough new pods"
        return f"max_pods is {desired.max_pods}" if len(snapshot.pods) >= desired.max_pods else ""
    if pod.image == desired.image and new <= desired.replicas:
        return "it is a new pod that is still needed"
    is_needed = pod.phase == "ready" and ready <= desired.min_available
    return f"min_available is {desired.min_available}" if is_needed else ""


def rollout_rule(snapshot: Snapshot, write: Write | None) -> str:
    """The requirements of exercise 15.4."""
    desired = snapshot.desired
    if write is not None:
        old = record_of(snapshot, write.pod)
        action, reason = action_of(snapshot, write.pod), objection(snapshot, old)
        if action == "bind":
            return "the API server binds pods in this notebook"
        return f"reconcile {action}d {write.pod.name}, but {reason}" if reason else ""
    if any(
        p.phase == "terminating" or (p.image == desired.image and p.phase != "ready") for p in snapshot.pods
    ):
        return ""
    for pod in (None, *snapshot.pods):
        if not objection(snapshot, pod):
            return (
                f"reconcile returned None, but it could {f'delete {pod.name}' if pod else 'create a pod'}: "
                f"min_available is {desired.min_available} and max_pods is {desired.max_pods}"
            )
    return ""


def run_rollout(test: ControllerTest, snapshot: Snapshot) -> None:
    """Alternate between the controller's writes and the kubelets' reports until nothing changes."""
    while True:
        snapshot = test.converge(snapshot)
        pods = tuple(
            replace(pod, machine="m1", phase="ready") if pod.image == snapshot.desired.image else pod
            for pod in snapshot.pods
            if pod.phase != "terminating"
        )
        if pods == snapshot.pods:
            return
        snapshot = replace(snapshot, resource_version=snapshot.resource_version + 1, pods=pods)


def random_rollout(random: Random) -> Snapshot:
    """Return a snapshot with several images, some with similar names, in any phase."""
    replicas, phases = random.randint(0, 7), ("ready",) * 6 + ("starting", "crashed", "terminating")
    pods = [
        f"v{random.randint(1, 3)} {random.choice(phases)}" for _ in range(replicas + random.randint(-2, 3))
    ]
    snapshot = rollout(replicas, random.randint(0, 3), random.randint(0, 3), *pods)
    return with_old_image(snapshot, random.choice(("shop:v1", *SIMILAR_IMAGES)))


@checks(
    "15.4",
    "each step of a rollout depends only on the snapshot, and new names are unused",
    points=1,
    source=DEPLOYMENTS,
)
def rollout_is_level_triggered(program: Program) -> None:
    test = ControllerTest(program, "RolloutController", rollout_rule)
    old = ["v1 ready"] * 4
    test.expect_stateless([rollout(4, 1, 0, *old), rollout(4, 0, 1, *old), rollout(2, 1, 0, *old)])
    test.expect_unused_names(rollout(2, 1, 0))


@checks("15.4", "a rollout finishes within min_available and max_pods", points=3, source=DEPLOYMENTS)
def rolls_within_limits(program: Program) -> None:
    test = ControllerTest(program, "RolloutController", rollout_rule)
    for replicas, surge, unavailable in product((1, 3), (1, 0, 2), (0, 1, 2)):
        run_rollout(test, rollout(replicas, surge, unavailable, *["v1 ready"] * replicas))
    run_rollout(test, rollout(10, 3, 2, *["v1 ready"] * 10))


@checks(
    "15.4", "a rollout continues from any state, including a broken version", points=3, source=DEPLOYMENTS
)
def rolls_from_any_state(program: Program) -> None:
    test = ControllerTest(program, "RolloutController", rollout_rule)
    run_rollout(test, rollout(2, 1, 0, "v1 ready", "v1 ready", "v2 crashed"))
    run_rollout(test, rollout(3, 1, 0, "v1 crashed", "v1 crashed", "v1 starting", "v1 crashed"))
    run_rollout(test, rollout(2, 1, 0, "v1 ready", "v3 starting", "v1 ready"))
    run_rollout(test, rollout(2, 1, 0, "v2 ready", "v2 starting", "v2 ready", "v2 ready"))
    run_rollout(test, rollout(3, 0, 1, "v2 ready", "v2 terminating"))
    run_rollout(test, rollout(0, 1, 0, "v1 ready", "v2 ready"))
    for image in SIMILAR_IMAGES:
        run_rollout(test, with_old_image(rollout(2, 1, 0, "v1 ready", "v2 ready"), image))
    random = seeded_random()
    for _ in range(trial().count(60)):
        run_rollout(test, random_rollout(random))


# -- 15.5 ------------------------------------------------------------------------------------------


class ApiServerTest:
    """Sends writes to the API server, and compares its decisions with the snapshots that it publishes."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "LeaseApiServer", API, peers=(*CONTROLLER_IDS, "m1", "m2"))
        self.writes = 0

    def _read(self) -> Snapshot:
        snapshot: Snapshot = self.node.deliver("ctl1", Get())[-1]
        return snapshot

    def _write(self, source: str, version_offset: int = 0, term_offset: int = 0) -> None:
        before = self._read()
        self.writes += 1
        pod = Pod("canary", 100 + self.writes, "shop:v1")
        write = Write(before.resource_version + version_offset, before.term + term_offset, pod)
        accepted = self.node.deliver(source, write)[-1] != before
        expect(
            accepted == (source == before.leader and version_offset == term_offset == 0),
            f"the API server is at resource version {before.resource_version} and term {before.term}, with "
            f"leader {before.leader}; it {'accepted' if accepted else 'rejected'} a write from {source} with "
            f"resource version {write.resource_version} and term {write.term}",
            look_at="the resource version, the term and the sender",
            rule=Requirement(
                "a write is accepted exactly when its sender, term and version are current",
                source="fencing in lab 04",
            ),
        )

    def write(self, random: Random) -> None:
        self._write(
            random.choice(CONTROLLER_IDS), random.choice((0, 0, -1, -3, 1)), random.choice((0, 0, -1, 1))
        )

    write_again = write_once_more = write

    def acquire(self, random: Random) -> None:
        self.node.deliver(random.choice(CONTROLLER_IDS), AcquireLease(0.0))

    def expire(self, _random: Random) -> None:
        if "lease expires" in self.node.timers:
            self.node.fire("lease expires")

    def report(self, random: Random) -> None:
        self.node.deliver("m1", PodStatus(1, random.choice(("ready", "crashed"))))

    def restart(self, _random: Random) -> None:
        self.node.restart()


@checks(
    "15.5",
    "only the leader's writes, in the current term and on the current version, are accepted",
    points=3,
    source="fencing in lab 04",
)
def rejects_stale_writes(program: Program) -> None:
    test = ApiServerTest(program)
    test._write("ctl1")
    for leader in ("ctl1", "ctl2", "ctl1"):
        test.node.deliver(leader, AcquireLease(0.0))
        for source, version_offset, term_offset in product(CONTROLLER_IDS, (0, -1, 1), (0, -1, 1)):
            test._write(source, version_offset, term_offset)
        test.node.fire("lease expires")
        test._write(leader)
    model_based_test(program, ApiServerTest, nodes=4, longest=30)


# -- 15.6 ------------------------------------------------------------------------------------------


class LeaseTest:
    """Plays the API server for one controller. A controller shows that it leads by writing."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "ElectedController", "ctl1", peers=(API,))
        self.requests: list[LeaseGranted] = []
        self.granted: LeaseGranted | None = None
        self.term = 1

    @REQUESTS_LEASE
    def _request(self) -> LeaseGranted:
        """Fire the lease timer, and return the grant that the API server could send."""
        sent = [one for one in self.node.fire("lease") if isinstance(one, AcquireLease)]
        now_ms = self.node.now_us / 1000
        expect(
            sent == [AcquireLease(now_ms)],
            f"the lease timer sent {sent}, expected {AcquireLease(now_ms)}",
            look_at="on_lease_timer",
        )
        expect(
            "lease" in self.node.timers,
            'on_lease_timer did not set the timer "lease" again',
            look_at="on_lease_timer",
        )
        low, high = (limit / 1000 for limit in self.node.timers["lease"])
        expect(
            low >= LEASE_MS / 20 and high <= LEASE_MS / 4,
            f"the next request is due in {high:g} ms, expected {LEASE_MS / 20:g} to {LEASE_MS / 4:g} ms",
            look_at="on_lease_timer",
        )
        self.requests.append(LeaseGranted(self.term, now_ms))
        return self.requests[-1]

    def _grant(self, grant: LeaseGranted) -> None:
        self.node.deliver(API, grant)
        if self.granted is None or grant.sent_ms > self.granted.sent_ms:
            self.granted = grant
        self._wait(0)

    def _wait(self, time_ms: float) -> None:
        self.node.pass_ms(time_ms)
        snapshot = replace(rollout(1, 1, 0), term=self.term, leader="ctl1")
        writes = [one for one in self.node.deliver(API, snapshot) if isinstance(one, Write)]
        if self.granted is None:
            expect(
                not writes,
                "the controller acts as leader, but has not been granted the lease",
                look_at="is_leader, and every line that changes the state that it reads",
                rule=Requirement(
                    "a controller leads only after it has been granted the lease", source=LEASES
                ),
            )
            return
        age = self.node.now_us / 1000 - self.granted.sent_ms
        when = f"{age:g} ms after it sent the latest request that was granted"
        if writes:
            expect(
                age / (1 - MAX_DRIFT) * (1 + MAX_DRIFT) <= LEASE_MS + 0.01,
                f"the controller still acts as leader {when}; if its clock is slow and the API server's is "
                "fast, the lease has already expired",
                look_at="is_leader, and every line that sets the end of the lease",
                rule=steps_down_in_time,
            )
            term = self.granted.term
            expect(
                writes[0].term == term,
                f"its write has term {writes[0].term}, expected {term}",
                look_at="every line that sets self.term",
                rule=Requirement("a write carries the term of the latest grant", source=LEASES),
            )
        else:
            expect(
                age >= 0.7 * LEASE_MS,
                f"the controller does not act as leader {when}",
                look_at="is_leader, and every line that sets the end of the lease",
                rule=Requirement("a controller leads for at least 70% of a granted lease", source=LEASES),
            )

    def request(self, random: Random) -> None:
        self._wait(random.randint(1, 250))
        self.term += random.random() < 0.2
        self._request()

    def grant_latest(self, _random: Random) -> None:
        if self.requests:
            self._grant(self.requests[-1])

    def grant_any(self, random: Random) -> None:
        if self.requests:
            self._grant(random.choice(self.requests[-4:]))

    def wait(self, random: Random) -> None:
        self._wait(random.randint(1, 600))

    def restart(self, _random: Random) -> None:
        self.node.restart()
        self.requests, self.granted = [], None


@checks(
    "15.6",
    "the controller steps down before the API server can consider its lease expired",
    points=3,
    source=LEASES,
)
def steps_down_in_time(program: Program) -> None:
    test = LeaseTest(program)
    for delay_ms in (0, 400, 2 * LEASE_MS):
        grant = test._request()
        test._wait(delay_ms)
        test._grant(grant)
        test._wait(max(0, 699 - delay_ms))
        test._wait(120)
        test._wait(LEASE_MS)
        test.term += 2


@checks("15.6", "the lease is renewed, and late or duplicate grants do no harm", points=2, source=LEASES)
def renews_the_lease(program: Program) -> None:
    test = LeaseTest(program)
    first = test._request()
    test._grant(first)
    for term in (1, 1, 1, 3, 3):
        test._wait(240)
        test.term = term
        test._grant(test._request())
        test._grant(first)
    test._wait(600)
    test._request()
    test._grant(first)
    test._wait(220)
    model_based_test(program, LeaseTest, nodes=10, longest=30)


# -- 15.U ------------------------------------------------------------------------------------------

SMALL_ROLLOUT = System.of(
    {API: "UntimedLeaseApiServer", "m1": "UntimedKubelet"}
    | dict.fromkeys(CONTROLLER_IDS, "UntimedController")
)
REPLICATED = System.of(
    {API: "LeaseApiServer", CACHE: "StaleCache", "m1": "SimpleKubelet", "m2": "SimpleKubelet"}
    | dict.fromkeys(CONTROLLER_IDS, "ElectedController"),
    client="Operator",
    workload={"operator": ()},
)


def play_failover(run: Simulation) -> None:
    """Crash or pause the leader during a rollout, with drifting clocks."""
    random = Random(str(run.seed))
    for node in (API, *CONTROLLER_IDS):
        run.set_clock(node, drift_ppm=round(random.uniform(-MAX_DRIFT, MAX_DRIFT) * 1e6))
    surge, unavailable = random.choice(((1, 0), (0, 1), (2, 1)))
    desired = Deployment("shop", "shop:v2", random.randint(2, 4), surge, unavailable)
    run.run(300).invoke(
        "operator", "apply", None, replace(desired, image=random.choice(("shop:broken", "shop:v3")))
    )
    run.run(random.randint(500, 1_000)).invoke("operator", "apply", None, desired)
    run.run(run.now_ms + random.randint(10, 300))
    leader = run.observe(API)["leader"] or "ctl1"
    random.choice((run.crash, run.pause))(leader)
    deadline_ms = run.now_ms + 3 * LEASE_MS
    while run.violation is None and run.observe(API)["leader"] in (leader, None):
        expect(
            run.now_ms < deadline_ms,
            f"{leader} stopped {3 * LEASE_MS} ms ago, and nobody has taken over",
            rule=Requirement("another controller takes over when the leader stops"),
        )
        run.run(run.now_ms + 100)
    calm(run)
    expect_convergence(run, desired, 8_000)


@checks(
    "15.U",
    "two controllers keep a rollout within its limits under every interleaving",
    points=4,
    source=DEPLOYMENTS,
    invariants=ROLLOUT_INVARIANTS,
)
def rollout_is_safe_and_live(program: Program) -> None:
    bounds = Bounds(
        restarts=1, states_max=20_000, within=lambda _, view: view.get("resource_version", 0) < 40
    )
    model_check(program, SMALL_ROLLOUT, bounds, "two replicas, two controllers, two terms and one crash")
    desired = UntimedLeaseApiServer.initial_desired
    expect_progress(program, SMALL_ROLLOUT, lambda views: is_converged(views[API], desired), bounds)
    scenarios(program, REPLICATED, play_failover, runs=6, link=UNRELIABLE, needs=("crash", "pause"))
