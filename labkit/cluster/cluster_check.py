"""Run a scenario on real processes, for a check of a student's code: ``@checks(..., runtime="cluster")``.

Such a check receives the program as source text, and passes it to ``run_on_cluster``. Timing problems on a
busy machine are not the student's fault: a timeout, or a process that cannot start, makes the verdict
"unknown", never "failed".
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from labkit.cluster import Cluster
from labkit.loading.bundle import Bundle
from labkit.nodes.system import System


def run_on_cluster(
    program: Bundle, system: System, scenario: Callable[[Cluster], Any], **options: Any
) -> Cluster:
    """Start `system`, run ``await scenario(cluster)``, and return the closed cluster.

    `options` are passed to ``Cluster``. The scenario runs in its own thread, because a notebook's event loop
    is busy running the calling cell.
    """
    with (
        ThreadPoolExecutor(1) as executor,
        Cluster(program, system, launcher="subprocess", **options) as cluster,
    ):
        executor.submit(asyncio.run, scenario(cluster)).result()
    return cluster
