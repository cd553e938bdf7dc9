"""Once the kit has started Ray, no call starts another one. A stand-in replaces ``ray.init`` throughout."""

import pytest

from tests.testkit.ray_runs import fresh

pytestmark = [pytest.mark.slow, pytest.mark.ray]

STAND_IN = """
import ray

class Started(Exception):
    pass

def stand_in(*arguments, **options):
    raise Started

kit_init, ray.init = ray.init, stand_in

def outcome(call):
    try:
        call()
    except (ClusterError, Started) as error:
        return f"{type(error).__name__} {error}".partition(",")[0].strip()
"""
AFTER_IDLE = f"""
from labkit.cluster.processes import launchers
from tests.testkit.ray_runs import eventually

release = launchers.hold(launchers.launcher_for("ray", ""))
{STAND_IN}
from ray.util.placement_group import placement_group

@ray.remote
class Counter:
    def read(self):
        return 0

counter = Counter.remote()
reference = counter.read.remote()
assert ray.get(reference) == 0
release()
assert eventually(lambda: not ray.is_initialized())
with launchers._idle_timer.lock:
    pass  # the shutdown has finished

calls = [
    lambda: ray.get(reference),
    lambda: ray.wait([reference]),
    lambda: ray.put(1),
    lambda: ray.kill(counter),
    lambda: placement_group([{{"CPU": 1}}]),
    counter.read.remote,
    Counter.remote,
    ray.remote(lambda: 1).remote,
]
print(set(map(outcome, calls)))

ray.init = kit_init
launchers.launcher_for("ray", "")
print(ray.get(Counter.remote().read.remote()))
"""
ONLY_IMPORTED = f"""
import os
from labkit import start_cluster
import labkit.cluster.processes.launchers
{STAND_IN}
print(outcome(lambda: ray.put(1)), os.environ.get("RAY_ENABLE_AUTO_CONNECT"))
"""


def test_calls_after_the_idle_timeout_get_an_error_and_the_kit_can_start_ray_again():
    done = fresh(AFTER_IDLE, LABKIT_RAY_IDLE_SECONDS="0")
    assert "{'RayStopped Ray has stopped'}\n" in done.stdout, done.stdout + done.stderr[-2000:]
    assert done.stdout.endswith("\n0\n"), done.stdout + done.stderr[-2000:]


def test_importing_the_kit_does_not_change_how_ray_starts():
    done = fresh(ONLY_IMPORTED)
    assert done.stdout == "Started None\n", done.stderr[-2000:]
