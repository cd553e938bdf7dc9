"""The experiments behind the figures and predictions of lab 15. Most run your own code."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import pairwise
from random import Random
from typing import Any

import given_a_kubelet  # noqa: F401 - a simulation finds node classes by name, in the loaded given modules
from given import API, CACHE, Deployment, Get, Machine, Operator, Pod, PodStatus, Snapshot, Write, count_ready
from given_a_stand_ins import DryRunScheduler
from given_b_rolling_updates import UntimedController
from given_c_overload import Metrics, QueueingServer, request_outcomes
from given_d_job import (
    COORDINATOR,
    FILE_STORE,
    Attempt,
    BlockWritten,
    Fetch,
    Fetched,
    Rename,
    RunTask,
    TaskDone,
    WriteBlock,
)
from given_d_mapreduce import job_nodes

from labkit import Bounds, Node, Simulation, System, node_harness, simulate
from labkit import your_code as your_code
from labkit.testing import Experiment, Found, LocalProgram, Trace, scripted, search

Script = Callable[[Simulation], Any]
DAY_MS = 2_000


def states(run: Any) -> list[tuple[float, Snapshot]]:
    """Return each state that the API server of a simulation or cluster saved, with its time in ms."""
    saves = [event for event in run.trace.of_kind("save") if event.node == API]
    return [(event.time_us / 1000, event.data["state"]) for event in saves if "state" in event.data]


# -- part a ----------------------------------------------------------------------------------------


def shop(
    controller: type[Node],
    script: Script | None = None,
    *,
    api: str = "ApiServer",
    kubelet: str = "SimpleKubelet",
    until_ms: float = 3_000,
) -> Simulation:
    """Simulate the shop on three machines, with a stale cache next to the API server."""
    nodes = {API: api, CACHE: "StaleCache", "controller": controller.__name__}
    nodes |= dict.fromkeys(("m1", "m2", "m3"), kubelet)
    return simulate(controller, nodes, script=script, until_ms=until_ms, delay_ms=(2, 4))


def three_incidents(run: Simulation) -> None:
    """Schedule a machine failure on day 1, a crash on day 2 and a stale read on day 3."""
    run.cut(CACHE, "controller")
    run.at(50, run.cut, API, CACHE)
    run.at(DAY_MS, run.crash, "m3")
    run.at(2 * DAY_MS, run.crash, "controller").at(2 * DAY_MS, run.restart, "controller")
    run.at(2 * DAY_MS + 150, run.crash, "controller")
    run.at(3 * DAY_MS, run.heal).at(3 * DAY_MS, run.cut, API, "controller")
    run.at(3 * DAY_MS, run.restart, "controller").at(3 * DAY_MS + 300, run.heal)


def first_pod() -> Trace:
    """Return the messages that bring up one pod."""
    desired, machines = Deployment("shop", "shop:v1", 1), (Machine("m1", "east"),)
    pending = Pod("shop-10", 10, "shop:v1")
    bound = replace(pending, machine="m1", phase="starting")
    pods: tuple[tuple[Pod, ...], ...] = ((), (pending,), (bound,))
    empty, created, assigned = (Snapshot(10 + n, 0, None, desired, pods[n], machines) for n in range(3))
    steps = [
        ("controller", API, Get()),
        (API, "controller", empty),
        ("controller", API, Write(10, 0, pending)),
        (API, "controller", created),
        ("controller", API, Write(11, 0, bound)),
        ("m1", API, Get()),
        (API, "m1", assigned),
        ("m1", API, PodStatus(10, "ready")),
    ]
    return scripted(("controller", API, "m1"), [(5 * n, *step) for n, step in enumerate(steps)])


def placements() -> dict[str, list[Pod]]:
    """Place three services with three replicas each: by filling one machine after another, and your way."""
    machines = tuple(Machine(f"m{n}", "east" if n % 2 else "west") for n in (1, 2, 3, 4))
    services = [service for service in ("shop", "payments", "search") for _ in range(3)]
    pods = [Pod(f"{service}-{n}", n, f"{service}:v1", cpu=2, memory=2) for n, service in enumerate(services)]
    node = node_harness(LocalProgram.of(DryRunScheduler), "DryRunScheduler", "scheduler", peers=(API,))
    bound: list[Pod] = []
    with your_code():
        for pod in pods:
            node.deliver(API, Snapshot(1, 0, None, Deployment("shop", "shop:v1", 3), (*bound, pod), machines))
            bound.append(replace(pod, machine=node.observe()["choice"], phase="starting"))
    return {
        "packing only": [replace(pod, machine=f"m{1 + pod.uid // 4}") for pod in pods],
        "your scheduler": bound,
    }


def accepted_writes(run: Simulation) -> int:
    """Return the number of writes that the API server applied."""
    events = [event for event in run.trace.of_kind("deliver", "timer", "save") if event.node == API]
    return sum(isinstance(cause.data, Write) and effect.kind == "save" for cause, effect in pairwise(events))


def start_times(run: Simulation) -> list[float]:
    """Return the times, in seconds, at which containers were started."""
    saves = [event.data.get("containers", ()) for event in run.trace.of_kind("save")]
    return sorted({round(container.started_ms / 1000, 1) for saved in saves for container in saved})


# -- part b ----------------------------------------------------------------------------------------


def roll_out(
    controller: type[Node],
    *versions: Deployment,
    api: str = "RolloutApiServer",
    script: Script | None = None,
    gap_ms: float = 2_000,
    until_ms: float = 3_000,
) -> Simulation:
    """Simulate a running shop, and apply the first version after 0.5 s and the others `gap_ms` apart."""

    def apply_versions(run: Simulation) -> None:
        for number, desired in enumerate(versions):
            run.at(500 + number * gap_ms, run.invoke, "operator", "apply", None, desired)
        if script:
            script(run)

    nodes = {API: api, "controller": controller.__name__} | dict.fromkeys(("m1", "m2", "m3"), "SimpleKubelet")
    return simulate(
        controller,
        nodes,
        client=Operator,
        workload={"operator": []},
        script=apply_versions,
        until_ms=until_ms,
        delay_ms=(2, 4),
    )


def updated(pods: Sequence[Pod], image: str = "shop:v2") -> int:
    """Return the number of ready pods with this image."""
    return count_ready(tuple(pod for pod in pods if pod.image == image))


def rollout_seconds(run: Simulation, desired: Deployment) -> float:
    """Return how long the rollout of `desired` took, or 0 if it did not finish."""
    during = [(time_ms, state.pods) for time_ms, state in states(run) if state.desired == desired]
    done = [
        time_ms for time_ms, pods in during if len(pods) == updated(pods, desired.image) == desired.replicas
    ]
    return round((done[0] - during[0][0]) / 1000, 2) if done else 0


def failovers(run: Any) -> list[tuple[float, float, str]]:
    """Return the intervals, in seconds, from each crash to the start of the next term."""
    terms = [time_ms for (_, before), (time_ms, after) in pairwise(states(run)) if after.term > before.term]
    spans = []
    for crash in run.trace.of_kind("crash"):
        start_ms = crash.time_us / 1000
        end_ms = min((time_ms for time_ms in terms if time_ms > start_ms), default=start_ms)
        spans.append((start_ms / 1000, end_ms / 1000, f"{crash.node} is killed, and its lease runs out"))
    return spans


def two_controllers(api: type[Node]) -> Experiment:
    """Return a rollout of two replicas, with two controllers and this API server."""
    controllers = dict.fromkeys(("ctl1", "ctl2"), "UntimedController")
    system = System.of({API: api.__name__, "m1": "UntimedKubelet"} | controllers)
    return Experiment(LocalProgram.of(UntimedController, api), system)


def model_check(api: type[Node]) -> Found:
    """Model-check the rollout of `two_controllers`."""
    bounds = Bounds(states_max=20_000, within=lambda _, view: view.get("resource_version", 0) < 40)
    with your_code():
        return search(two_controllers(api), bounds)
    return Found(None, (), 0, 0, False)


def print_versions(found: Found, api: type[Node]) -> None:
    """Replay a counterexample of `model_check(api)`, and print the cause of each new resource version."""
    print(found)
    if not found.violation:
        return
    world = two_controllers(api).world()
    before = world.observe(API)
    sizes = {before["resource_version"]: len(before["pods"])}
    for step in found.schedule:
        world.perform(step)
        after = world.observe(API)
        if (version := after["resource_version"]) not in sizes:
            sizes[version] = len(after["pods"])
            cause = "a kubelet reports on a pod"
            if isinstance(write := step.data, Write):
                action = "deletes" if write.pod.phase == "terminating" else "creates"
                seen = f"version {write.resource_version} ({sizes[write.resource_version]} pods)"
                cause = f"{step.source} {action} a pod, based on {seen}"
            elif after["leader"] != before["leader"]:
                cause = f"{after['leader']} gets the lease" if after["leader"] else "the lease expires"
            print(f"  server at version {version - 1} ({sizes[version - 1]} pods): {cause}")
        before = after
    world.close()
    print(f"  The rollout limits are {before['limits']}.")


# -- part c ----------------------------------------------------------------------------------------


def ticket_sale() -> list[int]:
    """Return a generated load for every 15 s of half an hour: noise of 4%, and two peaks."""
    random = Random(1)
    levels = [400] * 30 + [1_200] * 16 + [500] * 10 + [1_200] * 14 + [400] * 50
    return [round(level * (0.96 + 0.08 * random.random())) for level in levels]


def autoscale(autoscaler: type[Node], loads: Sequence[int]) -> list[int]:
    """Return the replica count that an autoscaler chooses for each total load."""
    node = node_harness(LocalProgram.of(autoscaler), autoscaler.__name__, "autoscaler", peers=("metrics",))
    counts: list[int] = []
    with your_code():
        replicas = node.deliver("metrics", Metrics(()))[0].replicas
        for load in loads:
            node.pass_ms(15_000)
            shares = tuple((load + place) // replicas for place in range(replicas))
            replicas = node.deliver("metrics", Metrics(shares))[0].replicas
            counts.append(replicas)
    return counts


def paused_server(
    client: type[Any], pause_ms: float = 500, until_ms: float = 12_000, server: type[Node] = QueueingServer
) -> Simulation:
    """Simulate one client and one server, which pauses after 2 s."""

    def pause(run: Simulation) -> None:
        run.at(2_000, run.pause, "server").at(2_000 + pause_ms, run.resume, "server")

    return simulate(
        server,
        {"client": client.__name__, "server": server.__name__},
        client=client,
        script=pause,
        until_ms=until_ms,
        delay_ms=(1, 3),
    )


def four_replicas(balancer: type[Node], script: Script) -> Simulation:
    """Simulate a load balancer with four replicas for 12 s."""
    nodes = {"balancer": balancer.__name__} | dict.fromkeys(("r1", "r2", "r3", "r4"), "QueueingServer")
    return simulate(balancer, nodes, script=script, until_ms=12_000, delay_ms=(1, 3))


def goodput(run: Simulation) -> list[tuple[float, int]]:
    """Return the successful requests per second, for each half second in which they were first sent."""
    bins = [0] * max(0, int(run.now_ms // 500) - 2)  # the last requests are still in flight
    for time_ms, ok in request_outcomes(run.trace):
        if (place := int((time_ms - 1) // 500)) < len(bins):
            bins[place] += 2 * ok
    return [(place / 2, count) for place, count in enumerate(bins)]


def failed_requests(run: Simulation) -> list[float]:
    """Return the times, in seconds, of the requests that failed, except in the run's last second."""
    return [
        time_ms / 1000
        for time_ms, ok in request_outcomes(run.trace)
        if not ok and time_ms < run.now_ms - 1_000
    ]


# -- part d ----------------------------------------------------------------------------------------


def job(
    coordinator: type[Node], script: Script | None = None, *, workers: int = 4, slow: str = "", seed: int = 0
) -> Simulation:
    """Simulate the word count until it finishes, for at most 5 s."""
    nodes = job_nodes(coordinator.__name__, workers, slow)
    run = simulate(coordinator, nodes, script=script, until_ms=0, seed=seed, delay_ms=(2, 4))
    while run.violation is None and run.now_ms < 5_000 and not run.observe(COORDINATOR).get("finished_ms"):
        run.run(run.now_ms + 100)
    return run


def smallest_job() -> Trace:
    """Return the main messages of a job with one map task and one reduce task."""
    mapping, reducing = Attempt("map-0", 1, "w1", 0.0), Attempt("reduce-0", 2, "w2", 0.0)
    counts = (("seat", 2),)
    steps = [
        (COORDINATOR, "w1", RunTask(mapping, 1, ())),
        ("w1", COORDINATOR, TaskDone(mapping)),
        (COORDINATOR, "w2", RunTask(reducing, 1, ("w1",))),
        ("w2", "w1", Fetch(0, 0)),
        ("w1", "w2", Fetched(0, 0, counts)),
        ("w2", FILE_STORE, WriteBlock("tmp/reduce-0.2", 0, counts)),
        (FILE_STORE, "w2", BlockWritten("tmp/reduce-0.2", 0)),
        ("w2", COORDINATOR, TaskDone(reducing)),
        (COORDINATOR, FILE_STORE, Rename(reducing)),
    ]
    return scripted((COORDINATOR, "w1", "w2", FILE_STORE), [(5 * n, *step) for n, step in enumerate(steps)])


def with_ray(function: Callable[[Any], Any]) -> Any:
    """Return `function(ray)`, run on labkit's private Ray. Without Ray, say so and return None."""
    if os.environ.get("LABKIT_CLUSTER") in ("recorded", "subprocess") or sys.platform in (
        "emscripten",
        "win32",
    ):
        print("Ray is unavailable or turned off here, so this job did not run.")
        return None
    from labkit.testing import ClusterError, hold, launcher_for

    try:
        release = hold(launcher_for("ray", None))
    except ClusterError as error:
        print(f"This job did not run. {error.problem} No other cell needs Ray.")
        return None
    try:
        import ray

        return function(ray)
    finally:
        release()
