"""Public checks for 15.C: the controller, the scheduler and the kubelets together."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from random import Random
from typing import Any

from checks import describe, expect_progress
from given import API, CACHE, Deployment, Snapshot, count_ready

from labkit import Bounds, Link, Requirement, Simulation, System, calm, checks, expect, model_check, scenarios
from labkit.testing import Program

KUBELETS = ("m1", "m2", "m3")
CLUSTER = System.of(
    {API: "ApiServer", CACHE: "StaleCache", "controller": "SchedulingController"}
    | dict.fromkeys(KUBELETS, "Kubelet"),
    client="Operator",
    workload={"operator": ()},
)
ONE_REPLICA = Deployment("shop", "shop:v1", 1)
SMALL_CLUSTER = System.of(
    {API: "UntimedApiServer", "controller": "SchedulingController", "m1": "UntimedKubelet"},
    client="Operator",
    workload={"operator": [("apply", None, ONE_REPLICA)]},
)
UNRELIABLE = Link(delay_ms=(1, 15), loss=0.05, duplication=0.05)
SIEVE_PATTERNS = ("intermediate state", "stale state", "unobserved state")


def is_converged(api: Mapping[str, Any], desired: Deployment) -> bool:
    """Return whether the API server shows exactly the pods of `desired`, all of them ready."""
    pods = api.get("pods", ())
    is_complete = len(pods) == count_ready(pods) == desired.replicas
    return api.get("desired") == desired and is_complete and all(pod.image == desired.image for pod in pods)


def expect_convergence(run: Simulation, desired: Deployment, within_ms: float) -> None:
    """Expect the API server to show the desired state within the given time."""
    until_ms = run.now_ms + within_ms
    while run.violation is None and run.now_ms < until_ms and not is_converged(run.observe(API), desired):
        run.run(run.now_ms + 100)
    api = run.observe(API)
    final = Snapshot(0, 0, None, desired, api["pods"], api["machines"])
    expect(
        is_converged(api, desired),
        f"{within_ms:g} ms after the last crash or partition, there should be {desired.replicas} ready "
        f"{desired.image} pods and no others ({describe(final)})",
        rule=Requirement("the cluster converges to the desired state once the faults end"),
    )


def expect_containers(run: Simulation) -> None:
    """Expect each machine to run exactly its pods, and never to have started a healthy pod twice."""
    for machine in KUBELETS:
        assigned = sorted(pod.uid for pod in run.observe(API)["pods"] if pod.machine == machine)
        actual = sorted(container.pod.uid for container in run.observe(machine)["containers"])
        expect(
            actual == assigned,
            f"{machine} runs the pods with UIDs {actual}, expected {assigned}",
            rule=Requirement("each machine runs exactly the pods that are assigned to it"),
        )
    saves = [event.data.get("containers", ()) for event in run.trace.of_kind("save")]
    starts = Counter(
        one.pod.name + f" (uid {one.pod.uid})" for one in {one for saved in saves for one in saved}
    )
    for pod, count in sorted(starts.items()):
        expect(
            count == 1,
            f"{pod} never failed a probe, but was started {count} times",
            rule=Requirement("a healthy pod is started only once"),
        )


def count_stale_reads(run: Simulation) -> int:
    """Count the snapshots that took the controller back in time."""
    newest = stale = 0
    for event in run.trace.of_kind("deliver"):
        if event.node == "controller":
            stale += event.data.resource_version < newest
            newest = max(newest, event.data.resource_version)
    return stale


def play_sieve_patterns(run: Simulation) -> None:
    """Crash the controller between two writes, hide a deletion from a kubelet, and then scale."""
    random = Random(str(run.seed))
    run.run(1)
    run.run_until(lambda: any(pod.phase == "pending" for pod in run.observe(API)["pods"]), 1_000)
    run.crash("controller")
    run.run(run.now_ms + 200)
    run.faults["intermediate state"] += any(pod.phase == "pending" for pod in run.observe(API)["pods"])
    run.restart("controller")
    expect_convergence(run, Deployment("shop", "shop:v1", 3), 3_000)

    busy = [machine for machine in KUBELETS if run.observe(machine)["containers"]]
    victim = random.choice(busy or KUBELETS)
    run.isolate(victim)
    run.run(run.now_ms + 1_300)
    recorded = {pod.uid for pod in run.observe(API)["pods"]}
    run.faults["unobserved state"] += any(
        one.pod.uid not in recorded for one in run.observe(victim)["containers"]
    )
    run.heal()

    for replicas in (random.randint(4, 6), random.randint(1, 3)):
        desired = Deployment("shop", "shop:v1", replicas)
        run.invoke("operator", "apply", None, desired)
        run.run(run.now_ms + random.randint(50, 400))
        node = random.choice((*KUBELETS, API, "controller"))
        run.crash(node)
        run.run(run.now_ms + 150).restart(node)
    calm(run)
    expect_convergence(run.run(run.now_ms + 800), desired, 3_000)
    expect_containers(run.run(run.now_ms + 200))
    run.faults["stale state"] += count_stale_reads(run)


@checks(
    "15.C",
    "the desired state stays reachable despite lost messages and crashes",
    points=3,
    source="Sun et al. 2024",
)
def never_gets_stuck(program: Program) -> None:
    bounds = Bounds(
        restarts=1, cuts=True, states_max=8_000, within=lambda _, view: view.get("resource_version", 0) < 40
    )
    model_check(program, SMALL_CLUSTER, bounds, "scaling from two replicas to one")
    expect_progress(program, SMALL_CLUSTER, lambda views: is_converged(views[API], ONE_REPLICA), bounds)

    def play(run: Simulation) -> None:
        run.run(1_000)
        calm(run)
        expect_convergence(run, Deployment("shop", "shop:v1", 3), 3_000)

    scenarios(program, CLUSTER, play, runs=4, link=Link(delay_ms=(1, 15), loss=0.4))


@checks(
    "15.C",
    "the cluster converges after intermediate, stale and unobserved states",
    points=4,
    source="Sun et al. 2022",
)
def converges_after_faults(program: Program) -> None:
    scenarios(program, CLUSTER, play_sieve_patterns, runs=6, link=UNRELIABLE, needs=SIEVE_PATTERNS)
