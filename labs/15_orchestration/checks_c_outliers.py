"""Public checks for exercise 15.9, outlier detection."""

from __future__ import annotations

from collections import Counter
from random import Random

from given_c_overload import BASE_EJECTION_MS, CONSECUTIVE_FAILURES, MAX_EJECTION_PERCENT, Response

from labkit import Requirement, checks, expect, node_harness, seeded_random
from labkit.testing import Program

ENVOY = 'Envoy documentation, "Outlier detection"'
ROUNDS_WITHOUT_REQUEST = 22
"""A uniformly random choice skips a replica for this many rounds with a probability below 1e-9."""


class BalancerTest:
    """Plays the replicas of a load balancer, and tracks which of them may receive a request."""

    def __init__(self, program: Program, size: int) -> None:
        self.replicas = [f"r{number}" for number in range(1, size + 1)]
        self.node = node_harness(program, "EjectingBalancer", "balancer", peers=self.replicas)
        self.failures, self.ejections, self.skipped = Counter[str](), Counter[str](), Counter[str]()
        self.ejected_until_us: dict[str, int] = {}
        self.on_trial: set[str] = set()

    def status(self, replica: str) -> str:
        if replica not in self.ejected_until_us:
            return f"in service (failures in a row: {self.failures[replica]})"
        if replica in self.on_trial:
            return "waiting for the result of its trial request"
        left_ms = (self.ejected_until_us[replica] - self.node.now_us) / 1000
        if left_ms > 0:
            return f"ejected for another {left_ms:g} ms (ejection number {self.ejections[replica]})"
        return "due for a trial request"

    def send(self) -> tuple[str, int]:
        """Let one request arrive, and return its replica and its number."""
        self.node.fire("arrival")
        chosen, request = self.node.sent[-1]
        eligible = [
            replica
            for replica in self.replicas
            if replica not in self.on_trial and self.ejected_until_us.get(replica, 0) <= self.node.now_us
        ]
        expect(
            chosen in eligible,
            f"a request went to {chosen}, which should be {self.status(chosen)}",
            rule=Requirement(
                "an ejected replica gets only one trial request, after its ejection time", source=ENVOY
            ),
        )
        for replica in eligible:
            self.skipped[replica] = 0 if replica == chosen else self.skipped[replica] + 1
            expect(
                self.skipped[replica] < ROUNDS_WITHOUT_REQUEST * len(self.replicas),
                f"{replica} got none of the last {self.skipped[replica]} requests, although it should be "
                f"{self.status(replica)}; "
                f"{len(self.ejected_until_us)} of {len(self.replicas)} should be ejected",
                rule=Requirement(
                    "a replica gets requests if it is in service or due for a trial", source=ENVOY
                ),
            )
        if chosen in self.ejected_until_us:
            self.on_trial.add(chosen)
        return chosen, request.number

    def respond(self, replica: str, number: int, ok: bool) -> None:
        self.node.deliver(replica, Response(number, 1, ok))
        is_trial = replica in self.on_trial
        if replica in self.ejected_until_us and not is_trial:
            return
        self.on_trial.discard(replica)
        self.failures[replica] = 0 if ok else self.failures[replica] + 1
        has_room = 100 * (len(self.ejected_until_us) + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
        if ok and is_trial:
            del self.ejected_until_us[replica], self.ejections[replica]
        elif is_trial or (has_room and self.failures[replica] >= CONSECUTIVE_FAILURES):
            self.ejections[replica] += 1
            self.ejected_until_us[replica] = (
                self.node.now_us + self.ejections[replica] * BASE_EJECTION_MS * 1000
            )

    def hold(self, replica: str) -> int:
        """Serve requests until one goes to `replica`, and return its number without responding."""
        while (sent := self.send())[0] != replica:
            self.respond(*sent, ok=self.failures[sent[0]] == 0)
        return sent[1]

    def fail(self, replica: str, times: int = CONSECUTIVE_FAILURES) -> None:
        for number in [self.hold(replica) for _ in range(times)]:
            self.respond(replica, number, False)

    def serve(self, rounds: int = 6, failing: tuple[str, ...] = ()) -> None:
        for _ in range(rounds * len(self.replicas)):
            replica, number = self.send()
            self.respond(replica, number, replica not in failing)

    def wander(self, random: Random, steps: int) -> None:
        """Send batches of requests, answer them out of order, and let replicas fail and recover."""
        failing: set[str] = set()
        for _ in range(steps):
            if random.random() < 0.3:
                failing ^= {random.choice(self.replicas)}
            batch = [self.send() for _ in range(random.randint(1, 3 * len(self.replicas)))]
            for replica, number in random.sample(batch, len(batch)):
                self.respond(replica, number, (replica in failing) == (random.random() < 0.1))
            self.node.pass_ms(random.choice((0, 30, 400, 900)) + random.random())


@checks("15.9", "five failures in a row eject a replica", points=2, source=ENVOY)
def ejects_failing_replica(program: Program) -> None:
    test = BalancerTest(program, 4)
    for _ in range(2):
        test.fail("r2", CONSECUTIVE_FAILURES - 1)
        test.respond("r2", test.hold("r2"), True)
    late = [test.hold("r2") for _ in range(7)]
    test.fail("r2")
    test.serve()
    for number in late:
        test.respond("r2", number, number != late[0] and number == late[-1])
    test.serve()
    test.node.pass_ms(BASE_EJECTION_MS + 1)
    test.hold("r2")


@checks(
    "15.9",
    "one trial request decides between a longer ejection and a return to service",
    points=3,
    source='Fowler, "CircuitBreaker"',
)
def tests_with_one_request(program: Program) -> None:
    test = BalancerTest(program, 2)
    for _ in range(2):
        test.fail("r1")
        for ejection in (1, 2, 3):
            test.node.pass_ms(ejection * BASE_EJECTION_MS - 1)
            test.serve()
            test.node.pass_ms(2)
            number = test.hold("r1")
            test.serve()
            test.respond("r1", number, ejection == 3)
        test.fail("r1", 1)
        test.respond("r1", test.hold("r1"), True)
    test.fail("r1")
    for ejection in range(1, 36):  # the period keeps growing, and the trials never stop
        test.node.pass_ms(ejection * BASE_EJECTION_MS - 1)
        test.serve(2)
        test.node.pass_ms(2)
        test.fail("r1", 1)


@checks("15.9", "at most MAX_EJECTION_PERCENT of the replicas are ejected", points=2, source=ENVOY)
def limits_ejections(program: Program) -> None:
    for size in (1, 3, 4):
        test = BalancerTest(program, size)
        test.serve(ROUNDS_WITHOUT_REQUEST + 6, tuple(test.replicas))
    test = BalancerTest(program, 3)
    test.fail("r1")
    test.node.pass_ms(BASE_EJECTION_MS + 1)
    number = test.hold("r1")
    test.fail("r2", CONSECUTIVE_FAILURES + 1)
    test.respond("r1", number, True)
    test.fail("r2", 1)
    test.serve()
    BalancerTest(program, 5).wander(seeded_random(), 40)
