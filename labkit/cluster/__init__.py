"""The cluster runtime: run a system as real processes, with or without Ray, and inject faults into it.

The *controller* is the process that owns the ``Cluster``, usually a notebook kernel. Each member runs in its
own process, and logs its events to a file that the controller reads. ``labkit.nodes`` defines member, trace
and the other basic terms.

Reading order:

1. ``cluster`` is the public API, supported by ``links``, ``waiting``, ``live_program`` and ``pickling``.
2. ``fleet`` and ``members`` control the processes, which the package ``processes`` starts and cleans up.
3. The package ``host`` runs inside each member's process.
4. ``watch`` follows the logs, ``merge`` combines them, and ``invariants`` checks the result.

``scripted_cluster`` lets a simulation's scenario drive a cluster. ``recording`` saves a run, ``tasks`` runs
parameter sweeps, and ``service`` runs the servers and clients of ``labkit serve``.

Names are imported lazily, because every member's process imports this package to reach ``host``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit.support.interpreter.lazy_exports import export_lazily

if TYPE_CHECKING:
    from labkit.cluster.cluster import Cluster as Cluster
    from labkit.cluster.processes.process import ClusterError as ClusterError
    from labkit.cluster.recording import Recording as Recording
    from labkit.cluster.recording import load_recording as load_recording

export_lazily(__name__)
