"""Benchmark ``check-history``: reading each format, weaker consistency models, and long explanations.

Times are CPU time, the best of three runs. Reading is compared with ``json.loads`` on every line of the
same history, and each weaker level with the linearizability check.
"""

import json
import sys
import time
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from bench_checkers import WORKLOADS, Run

from labkit.consistency.formats import read_history
from labkit.consistency.formats.levels import READ_WRITE_LEVELS, Level
from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import Counter, GrowSet, Log, Register
from labkit.nodes.history import History
from tests.testkit.history_files import FORMATS


def best(function, *arguments):
    times = []
    for _ in range(3):
        start = time.process_time()
        result = function(*arguments)
        times.append(time.process_time() - start)
    return min(times), result


def recorded(count, keys):
    return Run(Register(), WORKLOADS["register"][1], 10, keys, 0.0).record(count, wrong=False)


def reading(count=50_000):
    lines = recorded(count, keys=50).to_lines().splitlines()
    baseline, events = best(lambda: [json.loads(line) for line in lines])
    with TemporaryDirectory() as folder:
        path = Path(folder, "history")
        for name in ("json lines", "csv", "edn", "jepsen log"):
            path.write_text(FORMATS[name](events))
            seconds, _ = best(read_history, path, "register")
            print(
                f"read {name:11}{seconds / count * 1e6:5.1f} µs/operation, {seconds / baseline:.1f} x parsing"
            )


def with_stale_reads(count, unanswered, keys=5, clients=10):
    """Each client reads from a replica that lags behind: sequentially consistent, but not linearizable."""
    random, history, states, seen = Random(1), History(), [{}], [0] * clients
    for number in range(count):
        client, key = random.randrange(clients), random.randrange(keys)
        if random.random() < 0.5:
            seen[client] = max(seen[client], len(states) - 1 - random.randrange(5))
            operation, result = history.invoke(f"c{client}", "read", key), states[seen[client]].get(key)
        else:
            states.append(states[-1] | {key: number})
            seen[client] = len(states) - 1
            operation, result = history.invoke(f"c{client}", "write", key, number), None
        if random.random() < unanswered:
            history.info(operation.id)
        else:
            history.ok(operation.id, result)
    return history


def weaker_levels(count=4_000):
    baseline, _ = best(check_linearizable, recorded(count, keys=5), Register())
    for unanswered in (0.0, 0.01):
        history = with_stale_reads(count, unanswered)
        for name in ("sequential", *READ_WRITE_LEVELS):
            seconds, judgement = best(Level(name, 1_000_000, max_versions=5).check, history, Register())
            ratio = f"{seconds / baseline:.0f} x linearizability"
            print(f"{name:20}{unanswered:3.0%} timed out {judgement.verdict:8}{seconds:5.2f} s, {ratio}")


def lost_update(count=1_000):
    rest = [n for n in range(count) if n != 150]
    for model, f, read in (GrowSet(), "add", rest), (Log(), "append", rest), (Counter(), "add", count - 1):
        history = History()
        for n in range(count):
            history.ok(history.invoke(f"c{n % 5}", f, None, n if read is rest else 1).id)
        history.ok(history.invoke("c0", "read").id, read)
        seconds, judgement = best(check_linearizable, history, model)
        lines = len(str(judgement).splitlines())
        print(f"{type(model).__name__:8} lost 1 of {count} updates: {seconds:.2f} s, {lines} lines")


if __name__ == "__main__":
    reading()
    weaker_levels()
    lost_update()
