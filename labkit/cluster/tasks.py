"""Parallel parameter sweeps: run one function on many inputs as Ray tasks.

A program is sent as source text and tasks return plain data, so no student object is pickled.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from itertools import islice, starmap
from typing import Any

from labkit.cluster.processes.footprint import ray_task_count
from labkit.cluster.processes.launchers import hold, is_local_ray, launcher_for
from labkit.cluster.processes.process import ClusterError
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram

PROGRESS_UPDATES_MAX = 20

Task = tuple[Any, ...]
"""The arguments of one call."""


def measure(program: Bundle, function: str, tasks: Sequence[Task], *, on: str = "ray") -> list[Any]:
    """Call the program's `function` for each task, on Ray or in this process. Return the results in order.

    The first task always runs in this process, so that a mistake shows up immediately.
    """

    def call(*task: Any) -> Any:
        return _loaded(program).call(function, *task)

    remaining = tasks[1:]
    results = [call(*task) for task in tasks[:1]]

    if on == "ray":
        indexed_results = on_ray(call, remaining, count=len(remaining), what="more runs")
        results.extend(result for _, result in sorted(indexed_results))
    else:
        results.extend(starmap(call, remaining))
    return results


@cache
def _loaded(program: Bundle) -> LocalProgram:
    """Load the program, at most once per process."""
    return LocalProgram(program.load().namespace)


def on_ray(
    function: Callable[..., Any], tasks: Iterable[Task], count: int, what: str
) -> Iterator[tuple[int, Any]]:
    """Run ``function(*task)`` for each of `count` tasks, and yield (index, result) as they finish.

    `what` names the tasks in the progress message. After an interrupt or an error, the remaining tasks are
    killed, because they would keep their cores and block the next call.
    """
    try:
        launcher = launcher_for("ray", None)
    except ClusterError as error:
        raise ClusterError(error.problem, alternative='To run without Ray, pass on="here".') from None
    import ray

    remote_function = ray.remote(num_cpus=1, max_retries=0)(function)
    unsubmitted = enumerate(tasks)
    cores = int(ray.cluster_resources().get("CPU", 0))  # 0 on an autoscaling cluster with no workers yet
    if is_local_ray(launcher):
        cores = min(cores, ray_task_count())  # less may be free than when Ray started
    running: dict[Any, int] = {}  # maps Ray's reference for each task to the task's index

    def submit(how_many: int) -> None:
        for index, task in islice(unsubmitted, how_many):
            running[remote_function.remote(*task)] = index

    release_launcher = hold(launcher)  # an idle Ray instance would otherwise be shut down
    try:
        submit(max(1, cores))
        for completed in range(1, count + 1):
            (done,), _ = ray.wait(list(running))
            yield running.pop(done), _result(done)
            submit(1)
            if _is_progress_due(completed, count):
                print(f"\r{completed} of {count} {what} completed", end="", flush=True)
    finally:
        if ray.is_initialized():  # otherwise ray.cancel would fail
            for reference in running:
                ray.cancel(reference, force=True)
        release_launcher()
    print()


def _is_progress_due(completed: int, count: int) -> bool:
    """Whether to print the progress after `completed` of `count` tasks. Updates are spaced evenly."""
    updates_before = (completed - 1) * PROGRESS_UPDATES_MAX // count
    updates_now = completed * PROGRESS_UPDATES_MAX // count
    return updates_now > updates_before


def _result(reference: Any) -> Any:
    """Return the result of a finished task. Raises ClusterError if its worker process died."""
    import ray
    from ray.exceptions import LocalRayletDiedError, NodeDiedError, OutOfMemoryError, WorkerCrashedError

    try:
        return ray.get(reference)
    except WorkerCrashedError, OutOfMemoryError, NodeDiedError, LocalRayletDiedError:
        raise ClusterError(
            "A Ray worker died while running your code: it exited, was killed, or ran out of memory. "
            'Run the cell again, or run it in this kernel with on="here".'
        ) from None
