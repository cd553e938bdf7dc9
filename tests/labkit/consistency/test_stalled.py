"""A run without faults has no verdict if an operation never ends. Other runs keep theirs."""

import pytest

from labkit import Register, check_linearizable, simulate, start_cluster
from labkit.consistency import check_sequential
from tests.labkit.testing.protocols import Call, Store, User

WRITE, READ = ("write", "x", 1), ("read", "x")
SETUP = {"nodes": 1, "client": User, "workload": {"c1": [WRITE, READ, WRITE]}}
LONG = SETUP | {"workload": {"c1": [WRITE, READ] * 500, "c2": [READ] * 1_000}}
NEVER_ENDS = "an operation never ended in a run without faults: c1: read('x')"


class IgnoresReads(Store):
    def on_message(self, source, call):
        if call.value:
            super().on_message(source, call)


class Ticks(IgnoresReads):
    def on_start(self):
        self.set_timer("tick", 50)

    def on_timer(self, name):
        self.set_timer("tick", 50)


class ReadsLate(IgnoresReads):
    def on_message(self, source, call):
        super().on_message(source, call)
        if not call.value:
            self.set_timer(source, 600)

    def on_timer(self, client):
        self.send(client, Call(self.value))


class ReadsAtNextWrite(Store):
    reader = None

    def on_message(self, source, call):
        if not call.value:
            self.reader = source
            return
        super().on_message(source, call)
        if self.reader:
            self.send(self.reader, call)


@pytest.mark.parametrize("checker", [check_linearizable, check_sequential])
@pytest.mark.parametrize(
    ("server", "until_ms"), [(IgnoresReads, None), (IgnoresReads, 100), (Ticks, None), (Ticks, 2_000)]
)
def test_an_operation_that_never_ends_leaves_no_verdict(checker, server, until_ms):
    run = simulate(server, **SETUP, until_ms=until_ms)
    judgement = checker(run, Register())
    assert judgement.verdict == "unknown"
    assert NEVER_ENDS in str(judgement)
    assert checker(run.history, Register())


@pytest.mark.parametrize(("server", "verdict"), [(IgnoresReads, "unknown"), (Store, "ok")])
def test_a_client_that_gives_up_on_every_read_leaves_no_verdict(server, verdict):
    class Impatient(User):
        def on_invoke(self, operation):
            super().on_invoke(operation)
            self.set_timer("timeout", 100)

        def on_message(self, source, reply):
            self.cancel_timer("timeout")
            super().on_message(source, reply)

        def on_timer(self, name):
            self.give_up(self.operation)

    run = simulate(server, **SETUP | {"client": Impatient})
    assert check_linearizable(run, Register()).verdict == verdict


def test_a_violation_still_counts():
    class Forgets(Store):
        def on_message(self, source, call):
            if call.value != 2:
                self.send(source, call)

    run = simulate(Forgets, **SETUP | {"workload": {"c1": [WRITE, READ, ("write", "x", 2)]}})
    assert check_linearizable(run, Register()).verdict == "violation"


@pytest.mark.parametrize(
    ("server", "options"),
    [
        (Store, LONG | {"loss": 0.05}),
        (Store, LONG | {"partition_ms": (100, 200)}),
        (Store, LONG | {"script": lambda run: run.at(100, run.crash, "n1")}),
        (Store, LONG | {"script": lambda run: run.at(100, run.pause, "n1")}),
        (Store, LONG | {"until_ms": 1_500}),
        (Store, LONG | {"until_ms": 6_000, "delay_ms": (1_100, 1_200)}),
        (Store, LONG | {"until_ms": 1_500, "service_ms": 50, "rate_per_s": 100}),
        (ReadsLate, SETUP | {"until_ms": 500}),
        (
            ReadsAtNextWrite,
            SETUP | {"workload": {"c1": [WRITE, READ], "c2": [WRITE] * 9}, "gap_ms": 300, "until_ms": 600},
        ),
    ],
    ids=["loss", "partition", "crash", "pause", "cut off", "slow links", "overload", "timer", "idle client"],
)
def test_a_faulty_or_unfinished_run_keeps_its_verdict(server, options):
    assert "never completed" in str(check_linearizable(simulate(server, **options), Register()))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("server", "options", "verdict"),
    [
        (IgnoresReads, SETUP | {"until_ms": 900}, "unknown"),
        (Ticks, SETUP, "unknown"),
        (Store, LONG, "ok"),
        (Store, LONG | {"loss": 0.05}, "ok"),
        (Store, LONG | {"script": lambda run: run.at(500, run.crash, "n1")}, "ok"),
    ],
    ids=["at rest", "busy", "cut off", "loss", "crash"],
)
def test_a_cluster_and_its_recording_get_the_same_verdict(server, options, verdict):
    cluster = start_cluster(server, **{"until_ms": 2_000} | options, launcher="subprocess")
    assert check_linearizable(cluster, Register()).verdict == verdict
    assert check_linearizable(cluster.recording(), Register()).verdict == verdict
