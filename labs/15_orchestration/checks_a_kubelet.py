"""Public checks for exercise 15.3, the kubelet."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from random import Random
from typing import Any

from checks import state
from given import API, Pod, PodStatus
from given_a_kubelet import BACKOFF_RESET_MS, FAILURE_THRESHOLD, MAX_BACKOFF_MS, Probe

from labkit import Requirement, checks, expect, model_based_test, node_harness
from labkit.testing import Program

LIFECYCLE = 'Kubernetes documentation, "Pod Lifecycle"'
WEB, DB = Pod("web", 1, "shop:v1", "m1", "starting"), Pod("db", 2, "db:v1", "m1", "starting")


def names_of(pods: list[Pod]) -> str:
    return ", ".join(sorted(f"{pod.name} (uid {pod.uid})" for pod in pods)) or "nothing"


class KubeletTest:
    """Drives the kubelet of m1, and tracks which containers it must be running."""

    def __init__(self, program: Program) -> None:
        self.program, self.node = program, node_harness(program, "Kubelet", "m1", peers=(API,))
        self.version = 0
        self.running: dict[int, Pod] = {}
        self.started_us: dict[int, int] = {}
        self.forget()

    def forget(self) -> None:
        self.failures = Counter[int]()
        self.delays: dict[int, float] = {}
        self.waiting: set[int] = set()

    def restart(self) -> None:
        self.node.restart()
        self.forget()

    def containers(self) -> tuple[Any, ...]:
        return tuple(self.node.storage.get("containers", ()))

    def expect_running(self, after: str, look_at: str) -> None:
        actual = [container.pod for container in self.containers()]
        expect(
            sorted(pod.uid for pod in actual) == sorted(self.running),
            f"after {after}, m1 runs {names_of(actual)}, expected {names_of([*self.running.values()])}",
            look_at=look_at,
            rule=Requirement(
                "a kubelet runs exactly its pods in the newest snapshot, except during a backoff"
            ),
        )

    def snapshot(self, version: int, *pods: Pod) -> None:
        """Deliver a snapshot, and check every intermediate set of containers as well as the final one."""
        before = {container.pod.uid for container in self.containers()}
        self.node.deliver(API, replace(state(1), resource_version=version, pods=pods))
        after = f"the snapshot with version {version} (the newest so far was {self.version})"
        if version >= self.version:
            self.version = version
            assigned = [pod for pod in pods if pod.machine == "m1" and pod.phase != "terminating"]
            self.running = {pod.uid: pod for pod in assigned if pod.uid not in self.waiting}
            self.started_us |= dict.fromkeys(self.running.keys() - before, self.node.now_us)
        self.expect_running(after, look_at="on_snapshot")
        for fields in self.saves():
            during = [container.pod for container in fields.get("containers", self.containers())]
            expect(
                len({pod.name for pod in during}) == len(during),
                f"m1 briefly ran {names_of(during)} at the same time",
                look_at="on_snapshot",
                rule=Requirement("two pods with the same name never run at the same time"),
            )
            expect(
                before & self.running.keys() <= {pod.uid for pod in during},
                "m1 stopped and restarted a pod that should have kept running",
                look_at="on_snapshot",
                rule=Requirement("a snapshot does not restart a pod that stays assigned"),
            )

    def saves(self) -> list[dict[str, Any]]:
        return [effect[1] for effect in self.node.effects if effect[0] == "save"]

    def probe(self, pod: Pod, live: bool, ready: bool) -> None:
        sent = self.node.deliver("m1", Probe(pod.uid, live, ready))
        self.failures[pod.uid] = failures = 0 if live else self.failures[pod.uid] + 1
        phase = "crashed" if failures == FAILURE_THRESHOLD else "ready" if ready else "starting"
        if phase == "crashed":
            del self.running[pod.uid], self.failures[pod.uid]
        after = f"a probe of {pod.name} with {live=} and {ready=} (liveness failures in a row: {failures})"
        self.expect_running(after, look_at="on_probe, and any other code that changes its failure counts")
        reported = [one.phase for one in sent if isinstance(one, PodStatus) and one.uid == pod.uid]
        expect(
            reported[-1:] == [phase],
            f"after {after}, m1 reported {reported}, expected {phase!r}",
            look_at="on_probe",
            rule=Requirement("after each probe, the kubelet reports the pod's phase"),
        )
        if phase == "crashed":
            self.expect_backoff(pod)

    def expect_backoff(self, pod: Pod) -> None:
        timer = self.node.timers.get(("backoff", pod.uid))
        expect(
            timer,
            f"m1 stopped {pod.name}, but did not call back_off",
            look_at="on_probe",
            rule=backs_off_exponentially,
        )
        delay = self.node.timers["backoff", pod.uid][0] / 1000
        uptime = (self.node.now_us - self.started_us[pod.uid]) / 1000
        previous = self.delays.get(pod.uid)
        low, high = 100.0, 1_000.0
        if previous is not None and uptime < BACKOFF_RESET_MS:
            low, high = min(2 * previous - 0.01, MAX_BACKOFF_MS), MAX_BACKOFF_MS
        earlier = "it had not crashed before" if previous is None else f"its last delay was {previous:g} ms"
        expect(
            low <= delay <= high,
            f"{names_of([pod])} ran for {uptime:g} ms, and {earlier}; the new delay is {delay:g} ms, "
            f"expected at least {low:.0f} and at most {high:.0f}",
            look_at="the delay in on_probe, and every line that changes the state from which you compute it",
            rule=Requirement(
                "the backoff starts short, grows exponentially to a cap, and resets after a long uptime",
                source=LIFECYCLE,
            ),
        )
        self.delays[pod.uid] = delay
        self.waiting.add(pod.uid)

    def kill(self, pod: Pod) -> None:
        while pod.uid in self.running:
            self.probe(pod, False, False)

    def end_backoff(self, uid: int) -> None:
        self.node.pass_ms(self.delays[uid])
        self.node.fire(("backoff", uid))
        self.waiting.remove(uid)


def expect_independent_pods(program: Program) -> None:
    """Keep one pod in a crash loop, while others start, crash and leave at every stage of that loop."""
    for probes_before in range(FAILURE_THRESHOLD + 1):
        test = KubeletTest(program)
        test.snapshot(1, WEB)
        for uid in (2, 3, 4):
            other = replace(DB, uid=uid)
            for _ in range(probes_before):
                test.probe(WEB, False, False)
            test.snapshot(test.version + 1, WEB, other)
            test.probe(other, True, True)
            if uid == 3:
                test.node.pass_ms(BACKOFF_RESET_MS if WEB.uid in test.waiting else 0)
                test.kill(other)
            test.snapshot(test.version + 1, WEB, replace(other, phase="terminating"))
            test.snapshot(test.version + 1, WEB)
            test.kill(WEB)
            test.end_backoff(WEB.uid)
            test.snapshot(test.version, WEB)


class RandomKubeletEvents:
    """Fresh and stale snapshots, probes and restarts in random order."""

    def __init__(self, program: Program) -> None:
        self.test = KubeletTest(program)
        self.versions: list[dict[str, Pod]] = [{"web": WEB, "db": DB}]

    def change(self, random: Random) -> None:
        pods, name = dict(self.versions[-1]), random.choice(("web", "db", "queue"))
        if name not in pods or random.random() < 0.3:
            pods[name] = Pod(
                name, 10 + len(self.versions), "shop:v1", random.choice(("m1", "m1", "m2")), "starting"
            )
        elif pods[name].phase == "terminating":
            del pods[name]
        else:
            pods[name] = replace(pods[name], phase=random.choice(("ready", "crashed", "terminating")))
        self.versions.append(pods)

    def fresh_snapshot(self, _random: Random) -> None:
        self.test.snapshot(len(self.versions), *self.versions[-1].values())

    another_snapshot = fresh_snapshot

    def stale_snapshot(self, random: Random) -> None:
        version = random.randint(1, len(self.versions))
        self.test.snapshot(version, *self.versions[version - 1].values())

    def probes(self, random: Random) -> None:
        for _ in range(6):
            if self.test.running:
                pod = random.choice(list(self.test.running.values()))
                self.test.probe(pod, random.random() < 0.2, random.random() < 0.4)

    more_probes = probes

    def wait(self, random: Random) -> None:
        self.test.node.pass_ms(random.choice((50, 7_000, BACKOFF_RESET_MS)) + random.random())
        for uid in sorted(self.test.waiting):
            self.test.end_backoff(uid)

    def restart(self, random: Random) -> None:
        # A kubelet may persist its counters or not, so restart only while they are all zero.
        if not self.test.delays and not self.test.failures.total():
            self.test.restart()


@checks(
    "15.3", "the kubelet runs one instance of each of its pods, and nothing else", points=2, source=LIFECYCLE
)
def runs_assigned_pods(program: Program) -> None:
    test, ready = KubeletTest(program), replace(WEB, phase="ready")
    test.snapshot(3, WEB, DB, Pod("other", 3, "shop:v1", "m2", "ready"), Pod("unbound", 4, "shop:v1"))
    test.snapshot(4, ready, DB)
    test.restart()
    test.snapshot(5, ready, DB)
    test.snapshot(6, ready, replace(DB, phase="terminating"))
    test.snapshot(7, ready, replace(DB, phase="terminating"))
    test.snapshot(12, replace(WEB, uid=10), replace(DB, uid=11, phase="crashed"))
    test.snapshot(15)


@checks("15.3", "the kubelet ignores stale snapshots, even after a crash", points=2, source="Sun et al. 2022")
def ignores_stale_snapshots(program: Program) -> None:
    test = KubeletTest(program)
    test.snapshot(5, WEB)
    test.snapshot(9, DB)
    for version in (5, 8):
        test.snapshot(version, WEB)
    test.restart()
    test.snapshot(8, WEB)
    test.snapshot(9, DB)
    disk = dict(test.node.storage)
    test.snapshot(12, replace(WEB, uid=11))
    for fields in test.saves():
        disk |= fields
        if "containers" in fields:
            restarted = node_harness(program, "Kubelet", "m1", peers=(API,), storage=disk)
            restarted.deliver(API, replace(state(1), resource_version=9, pods=(DB,)))
            expect(
                restarted.storage["containers"] == disk["containers"],
                "m1 crashed after it had begun to act on version 12, and then acted on version 9",
                look_at="on_snapshot: when you persist the resource version, and how you compare with it",
            )
    for pods in ((), (DB,), (replace(DB, machine="m2"),), (replace(DB, phase="terminating"),)):
        for restarts in (False, True):  # a snapshot counts as seen even if it changes nothing
            test = KubeletTest(program)
            test.snapshot(5, *pods)
            test.snapshot(9, *pods)
            if restarts:
                test.restart()
            test.snapshot(7, WEB, *pods)


@checks(
    "15.3",
    "a failed readiness probe is only reported, and three failed liveness probes stop the pod",
    points=2,
    source=LIFECYCLE,
)
def distinguishes_probes(program: Program) -> None:
    test = KubeletTest(program)
    test.snapshot(3, WEB, DB)
    for ready in (False, False, False, False, True, False, True):
        test.probe(WEB, True, ready)
    for live in (False, False, True, False, False):
        test.probe(WEB, live, live)
        test.probe(DB, live, True)
    test.kill(WEB)
    test.end_backoff(WEB.uid)
    test.snapshot(3, WEB, DB)
    test.kill(WEB)


@checks("15.3", "a crashed pod restarts with exponential backoff", points=2, source=LIFECYCLE)
def backs_off_exponentially(program: Program) -> None:
    test = KubeletTest(program)
    test.snapshot(3, WEB, DB)
    for uptime_ms in (0, 300, BACKOFF_RESET_MS - 1, 0, 0, 0, 0, 0, 0, BACKOFF_RESET_MS, 0, 0, 0):
        test.node.pass_ms(uptime_ms)
        test.probe(WEB, True, True)
        test.kill(WEB)
        test.snapshot(3, WEB, DB)
        test.end_backoff(WEB.uid)
        test.snapshot(3, WEB, DB)
    for probes in ((), (True,), (False, False)):  # only the uptime at the crash decides about the reset
        for live in probes:
            test.probe(DB, live, False)
        for uptime_ms in (BACKOFF_RESET_MS, BACKOFF_RESET_MS - 1, BACKOFF_RESET_MS // 2, 0, 0):
            test.node.pass_ms(uptime_ms)
            test.kill(DB)
            test.end_backoff(DB.uid)
            test.snapshot(3, WEB, DB)
    test.snapshot(9, replace(WEB, uid=8))
    test.kill(replace(WEB, uid=8))
    expect_independent_pods(program)
    model_based_test(program, RandomKubeletEvents, nodes=12, longest=40)
