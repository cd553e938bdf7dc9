"""``start_cluster(...)``: run the notebook's current program as real processes, with a single call.

Where processes are not available (in a browser, or with LABKIT_CLUSTER=recorded), the cell shows a
recorded run that ships with the lab, and prints a notice.

A lab's author creates that recording by running the cell with LABKIT_RECORD=1.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from labkit.cluster.processes.interrupts import interruptible
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.node import Client, Node
from labkit.nodes.system import System
from labkit.support.errors import CourseError
from labkit.testing.running import running_cluster
from labkit.testing.running.recorded_cluster import Recorded
from labkit.testing.running.running_cluster import close_cluster, has_processes, on_next_cluster
from labkit.testing.running.simulate import assemble, link_of, node_and_nodes, schedule_faults

if TYPE_CHECKING:
    from labkit.cluster import Cluster
    from labkit.cluster.live_program import ClusterProgram

DEFAULT_UNTIL_MS = 2_000


@interruptible()
def start_cluster(
    node: type[Node] | Mapping[str, type[Node]],
    nodes: int | Mapping[str, str | type[Node]] = 5,
    *,
    client: type[Client] | None = None,
    workload: Mapping[str, Sequence[Sequence[Any]]] | None = None,
    gap_ms: float = 5,
    seed: int = 0,
    until_ms: float | None = None,
    partition_ms: tuple[float, float] | None = None,
    script: Callable[[Any], None] | None = None,
    time_scale: float = 1.0,
    recorded: str = "",
    launcher: str = "",
    address: str | None = None,
    fifo: bool = False,
    **link: Any,
) -> Any:
    """Start a real process for each node and each client, and return the cluster.

    The arguments are those of ``simulate``. With `until_ms`, `partition_ms` or `script`, the call runs the
    cluster for `until_ms` (by default 2,000) or until the first violation, and then closes it. Otherwise the
    cluster runs until you ``close`` it or start another one. In a `script`, ``run`` and ``run_until`` wait
    without ``await``, as in ``simulate``.

    As in ``simulate``, each message gets an added delay of 1 to 10 ms. To measure the real latency, pass
    ``delay_ms=(0, 0)``.

    The processes get your classes as they are now, with the functions and values that they use. If one of
    those cannot be pickled, ClusterError names it, and nothing is started.

    `recorded` names a recording, which is shown if processes are not available.
    ``launcher="subprocess"`` starts the processes without Ray. `address`, as in ``"10.0.0.1:6379"``, spreads
    the nodes over the machines of an existing Ray cluster.
    """
    if address and launcher == "subprocess":
        raise ValueError('address= needs Ray, but launcher="subprocess" runs without it. Remove one of them.')
    first, nodes = node_and_nodes(node, nodes, default=5)
    classes, system = assemble(first, nodes, client=client, workload=workload, gap_ms=gap_ms, fifo=fifo)
    recording_path = Path("recorded") / f"{recorded}.json"
    if not has_processes():
        return _load_recorded_cluster(recording_path, classes)
    from labkit.cluster import Cluster
    from labkit.cluster.live_program import from_classes
    from labkit.cluster.scripted_cluster import ScriptedCluster

    is_scripted = (until_ms, partition_ms, script) != (None, None, None)
    end_ms = DEFAULT_UNTIL_MS if until_ms is None else until_ms
    cluster = replace_cluster(
        from_classes(classes, system, running_cluster.given_code()),
        system,
        ScriptedCluster if is_scripted else Cluster,
        seed=seed,
        time_scale=time_scale,
        link=link_of(link),
        launcher=launcher or "either",
        address=address,
    )
    if recorded and os.environ.get("LABKIT_RECORD") == "1":
        _save_at_end(cluster, recording_path)
    if is_scripted:
        with cluster:
            schedule_faults(cluster, end_ms, partition_ms, script)
            cluster.finish(end_ms)
    else:
        cluster._report_failure()  # of on_start
    return cluster


def replace_cluster(
    program: Bundle | ClusterProgram, system: System, kind: type[Cluster] | None = None, **options: Any
) -> Any:
    """Close the previous cluster, and start a new one."""
    from labkit.cluster import Cluster

    close_cluster()
    cluster = (kind or Cluster)(program, system, **options)
    on_next_cluster(lambda: cluster.close())  # looked up late, since _save_at_end replaces it
    return cluster


def _save_at_end(cluster: Any, path: Path) -> None:
    """Make the cluster save its recording at `path` when it is closed.

    Recordings are distributed to learners, so the answers are removed.
    """
    close: Callable[[], None] = cluster.close

    def save_and_close() -> None:
        cluster.close = close  # closing it again, perhaps in another folder, saves nothing
        path.parent.mkdir(exist_ok=True)
        cluster.save_recording(path)
        recording = json.loads(path.read_text(encoding="utf-8"))
        recording["bundle"] = Bundle.from_encoded(recording["bundle"]).without_answers().encoded()
        path.write_text(json.dumps(recording, separators=(",", ":")) + "\n", encoding="utf-8")
        close()

    cluster.close = save_and_close


def _load_recorded_cluster(path: Path, classes: Sequence[type[Node]]) -> Recorded:
    if not path.is_file():
        raise CourseError(
            "this cell needs real processes, which are not available here; skip it, no later cell needs it"
        )
    from labkit.cluster.recording import load_recording

    print(
        "Real clusters are disabled or unavailable here, so this is a recording of an earlier run. "
        "Nodes are shown in their final state, and commands such as crash() have no effect."
    )
    # A recording has no code from the notebook's cells, and those may define messages.
    recording = load_recording(path, others=LocalProgram.of(*classes).classes)
    # A recording has its own copy of the given code, which may be older than the lab's labels.
    for recorded_class in dict.fromkeys(type(send.data) for send in recording.trace.of_kind("send")):
        current = getattr(sys.modules.get("given"), recorded_class.__name__, object)
        if label := vars(current).get("__label__"):
            recorded_class.__label__ = label
    return Recorded(recording)
