"""Grade submissions as Ray tasks. Each task gets its files by value, so no shared disk is needed."""

import os
import socket
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Mapping
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from grading.classroom.examining.grade import Grading, save_counterexamples
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location
from grading.classroom.reading.unread_files import PLACEHOLDER, other_files, unread_files
from grading.classroom.records.record import Record
from grading.classroom.workers import Worker
from grading.content.course import ROOT
from grading.untrusted import sandbox
from grading.untrusted.process_pool import WorkerLost, default_jobs
from labkit.cluster.processes.launchers import launcher_for
from labkit.cluster.processes.process import ClusterError
from labkit.support.errors import CourseError

TASKS_PER_CPU = 2
"""The limit on tasks in flight. It keeps the cluster busy without loading all submissions at once."""


@dataclass(frozen=True)
class Job:
    """The configuration that all tasks of one run share."""

    root: Path | None
    """The course's folder. None means each machine's own installation, whose path may differ from ours."""
    grading: Grading
    private: tuple[Path, ...]
    """The paths to hide from submitted code."""
    checks: dict[str, str]
    """The digest of each lab's checks."""


def on_ray(
    worker: Worker,
    locations: Iterable[Location],
    checks: Mapping[str, str],
    address: str,
    say: Callable[[str], None],
) -> Generator[Record]:
    """Grade submissions on Ray, and yield the records in completion order.

    `address` names a running cluster, or is "" to start Ray here. Ray retries the tasks of a failed machine.

    `checks` maps each lab to a digest of its checks. A machine whose installation has a different digest
    refuses to grade.
    """
    try:
        # Pass the address explicitly: the default, LABKIT_RAY_ADDRESS, may be a cluster that students use.
        launcher_for("ray", address)
    except ClusterError as error:
        raise CourseError(f"{error.problem} To grade on this machine, use --jobs.") from None
    import ray

    # Only an external cluster needs this check. When labkit starts Ray, it always enables authentication.
    if address:
        require_token(_authentication_modes())

    local_jobs = default_jobs()  # a local Ray counts its CPUs for smaller tasks than these
    task = ray.remote(num_cpus=1)(_grade)
    root = None if worker.root == ROOT else worker.root.resolve()
    job = Job(root, worker.grading, tuple(path.resolve() for path in worker.private), dict(checks))
    pending = iter(locations)
    running: list[Any] = []
    graded_by_host: Counter[str] = Counter()
    try:
        while True:
            cpus = max(1, int(ray.cluster_resources().get("CPU", 0)))
            slots = TASKS_PER_CPU * cpus if address else local_jobs
            free_slots = max(0, slots - len(running))
            running += [
                task.remote(job, location, _files(location)) for location in islice(pending, free_slots)
            ]
            if not running:
                break

            (done,), running = ray.wait(running)
            host, record = _result(done)
            graded_by_host[host] += 1
            save_counterexamples(record, worker.grading.out)
            yield record
    finally:
        if ray.is_initialized():
            for reference in running:
                ray.cancel(reference, force=True)

    counts = ", ".join(f"{count} on {host}" for host, count in sorted(graded_by_host.items()))
    say(f"Graded on Ray: {counts}.")


def require_token(modes: Iterable[tuple[str, str]]) -> None:
    """Raise CourseError unless every host requires an authentication token.

    `modes` contains (host, RAY_AUTH_MODE) pairs.
    """
    if hosts := sorted({host for host, mode in modes if mode.lower() != "token"}):
        raise CourseError(
            f"Ray on {', '.join(hosts)} does not require a token, so anyone on its network could read the "
            "course secret and the submissions. Nothing was sent. Set RAY_AUTH_MODE=token and the same "
            "RAY_AUTH_TOKEN on every host and here, then start Ray again."
        )


def _authentication_modes() -> list[tuple[str, str]]:
    """Return (host name, RAY_AUTH_MODE) for each host of the cluster.

    Connecting with a token proves nothing, because a cluster without authentication also accepts such a
    connection.
    """
    import ray
    from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy as OnNode

    task = ray.remote(num_cpus=0)(_authentication_mode)
    nodes = [node["NodeID"] for node in ray.nodes() if node["Alive"]]
    references = [task.options(scheduling_strategy=OnNode(node, soft=True)).remote() for node in nodes]
    return list(map(_result, references))


def _authentication_mode() -> tuple[str, str]:
    return socket.gethostname(), os.environ.get("RAY_AUTH_MODE", "")


def _files(location: Location) -> dict[str, bytes]:
    """Return the contents of a submission's files by relative path, to send to a Ray task.

    Files that the grader skips get placeholder contents, because the task only reports their names.
    """
    if location.problem:
        return {}
    files = {location.folder / name: b"" for name in other_files(location.folder)}
    files |= dict.fromkeys(unread_files(location.folder), PLACEHOLDER)
    for path in fingerprints.submitted_files(location.folder, location.assignment):
        files[path] = fingerprints.content_of(path)
    return {str(path.relative_to(location.folder.parent)): content for path, content in files.items()}


def _result(reference: Any) -> tuple[str, Any]:
    """Wait for a task, and return its (host name, value). Raises WorkerLost if the task failed."""
    import ray
    from ray.exceptions import RayError

    try:
        result: tuple[str, Any] = ray.get(reference)
    except RayError as error:
        cause = getattr(error, "cause", None) or str(error).strip().rpartition("\n")[2]
        raise WorkerLost(
            f"A Ray task failed: {cause}\nEvery host needs the same release of the grader, and a sandbox."
        ) from None
    return result


def _grade(job: Job, location: Location, files: Mapping[str, bytes]) -> tuple[str, Record]:
    """Grade one submission on a cluster host, and return (host name, grade record)."""
    host = socket.gethostname()
    if job.grading.host == "sandbox" and sandbox.lacking():
        raise CourseError(f"{host} cannot sandbox submissions: {sandbox.lacking()}")

    with TemporaryDirectory(prefix="labkit-task-") as temporary:
        folder = Path(temporary, "submitted", location.folder.name)
        worker = Worker(job.root or ROOT, replace(job.grading, out=Path(temporary, "out")), job.private)
        if location.lab and fingerprints.of_checks(worker.lab(location.lab)) != job.checks[location.lab]:
            raise CourseError(f"{host} has another version of lab {location.lab} or of the grader")

        folder.mkdir(parents=True)
        for name, content in files.items():
            (folder.parent / name).write_bytes(content)
        return host, worker.grade(replace(location, folder=folder))
