"""The operator's settings: the launcher, an existing Ray cluster, and the release of an idle Ray."""

import pickle
import threading

import pytest

from labkit import start_cluster
from labkit.cluster import ClusterError
from labkit.cluster.processes import launchers, ray_refusals
from labkit.cluster.processes.idle import IdleTimer
from labkit.cluster.processes.launch_ray import RayLauncher
from labkit.cluster.processes.launch_subprocess import SubprocessLauncher
from labkit.cluster.processes.process import Spares
from labkit.command import doctor, machines
from tests.testkit.cluster_programs import Beat
from tests.testkit.ray_runs import fresh


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str | None]:
    """Record the addresses at which Ray is requested, without starting it."""
    addresses = []

    def refuse(_session: object, address: str | None, *_options: object) -> None:
        addresses.append(address)
        raise ClusterError("No Ray.", alternative=ray_refusals.WITHOUT)

    monkeypatch.setattr(launchers, "_running", {})
    monkeypatch.setattr(launchers, "RayLauncher", refuse)
    for name in ("LABKIT_CLUSTER", "LABKIT_RAY_ADDRESS", "LABKIT_RAY_IDLE_SECONDS"):
        monkeypatch.delenv(name, raising=False)
    return addresses


@pytest.mark.parametrize(("setting", "tried"), [("subprocess", []), ("", ["head:1"]), ("either", ["head:1"])])
def test_plain_processes_run_by_choice_or_as_a_fallback(
    setting: str, tried: list[str], asked: list[str | None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LABKIT_CLUSTER", setting)
    monkeypatch.setenv("LABKIT_RAY_ADDRESS", "head:1")
    assert isinstance(launchers.launcher_for("either", None), SubprocessLauncher)
    assert asked == tried


@pytest.mark.parametrize(("setting", "address"), [("ray", None), ("", "head:2"), ("subprocess", "head:2")])
def test_there_is_no_fallback_when_ray_was_requested(
    setting: str, address: str | None, asked: list[str | None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LABKIT_CLUSTER", setting)
    with pytest.raises(ClusterError, match="No Ray"):
        start_cluster(Beat, address=address)
    assert asked == [address]


def test_an_empty_address_overrides_the_operators_cluster(
    asked: list[str | None], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The grader relies on it to keep submissions off a cluster that students share."""
    monkeypatch.setenv("LABKIT_RAY_ADDRESS", "head:1")
    with pytest.raises(ClusterError, match="No Ray"):
        launchers.launcher_for("ray", "")
    assert asked == [None]


def test_an_address_is_rejected_with_plain_processes() -> None:
    with pytest.raises(ValueError, match="address= needs Ray"):
        start_cluster(Beat, launcher="subprocess", address="head:1")


@pytest.mark.parametrize(
    ("name", "value"),
    [("LABKIT_CLUSTER", "Ray"), *(("LABKIT_RAY_IDLE_SECONDS", value) for value in ("2m", "-1", "nan"))],
)
def test_an_invalid_setting_is_named(
    name: str, value: str, asked: list[str | None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LABKIT_CLUSTER", "ray")
    monkeypatch.setenv(name, value)
    with pytest.raises(ClusterError, match=f"{name} is '{value}'. Set it to") as refusal:
        start_cluster(Beat)
    assert asked == []
    assert list(doctor._cluster_problems(machines.MACHINES["linux"])) == [str(refusal.value)]


@pytest.mark.parametrize(
    "address", ["local", "head", "head:", ":6379", "head:99999", "http://head:1", "a b:1"]
)
def test_a_malformed_address_is_rejected_before_any_connection(address: str) -> None:
    with pytest.raises(ClusterError, match="Write it as HOST:PORT"):
        ray_refusals._require_reachable(address)


def test_a_spare_process_is_kept_when_another_machine_needs_one() -> None:
    class Process:
        def __init__(self, place: str) -> None:
            self.place, self.dead = place, threading.Event()
            made.append(self)

    made: list[Process] = []
    spares = Spares(Process)
    spares.warm("a")
    assert [spares.take("b"), spares.take("a")] == made[::-1]


def test_the_idle_timer_waits_for_its_last_user_and_can_be_cancelled() -> None:
    expired = threading.Event()
    timer = IdleTimer(expired.set)
    first, second = timer.hold(0), timer.hold(0)
    first()
    assert not expired.wait(0.1)
    with timer.lock:
        second()
        timer.cancel()
    assert not expired.wait(0.1)
    for _ in range(2):
        timer.hold(0)()
        assert expired.wait(60)
        expired.clear()


IDLE = """
import gc, time
from labkit.cluster.processes.session import session, processes_using
from labkit.cluster.tasks import on_ray
from tests.testkit.ray_runs import eventually
is_released = lambda: not list(processes_using(session().folder)) and not (session().folder / "r").exists()

with Cluster(Beat, System.of(1, "Beat")) as first:
    list(on_ray(lambda: 0, [()], 1, "runs"))
    time.sleep(1)
    print("= kept", first.is_up("n1"))
print("= released", eventually(is_released, 60))
with Cluster(Beat, System.of(1, "Beat")) as second:
    print("= readable", len(first.trace) > 0, "got" in first.observe("n1"))
    del first
    gc.collect()
    second.crash("n1")
    second.restart("n1")
print("= released", eventually(is_released, 60))
"""


@pytest.mark.ray
@pytest.mark.slow
def test_an_idle_ray_is_released_and_starts_again() -> None:
    done = fresh(IDLE, LABKIT_RAY_IDLE_SECONDS="0")
    results = [line[2:] for line in done.stdout.splitlines() if line.startswith("= ")]
    assert results == ["kept True", "released True", "readable True True", "released True"], done.stderr
    assert (done.stdout.count("starting Ray"), done.stderr, done.returncode) == (2, "", 0)


def test_a_cluster_error_keeps_the_problem_apart_from_the_alternative() -> None:
    error = pickle.loads(pickle.dumps(ClusterError("No Ray.", alternative="Use any wording.")))
    assert (error.problem, str(error)) == ("No Ray.", "No Ray. Use any wording.")
    assert str(ClusterError("No Ray.")) == "No Ray."


def test_both_launchers_have_the_same_methods() -> None:
    ray, plain = ({name for name in dir(cls) if name[0] != "_"} for cls in (RayLauncher, SubprocessLauncher))
    assert ray == plain
