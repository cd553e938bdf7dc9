"""Lab 07's interactive explorers. They need no exercise answers and no earlier lab.

``cap_explorer()`` shows a CP store and an AP store on a map, with a guided tour.
``pacelc_explorer()`` shows the availability, consistency and latency of every choice of R and W.

Both use:

    regions, stores, deployment       the five regions; the demonstration stores; one running store
    metrics, availability             what is measured
    widgets                           the link to the browser

The CAP explorer, in ``cap``:

    session                           two stores side by side
    tour, lessons, stages             the guided tour: its steps; their conclusions; their views
    worlds, race                      the runs and pictures of the proof, and of the step without a partition
    messages, quorum, scene           what an action did, read from the trace
    geometry, arrows, maps, replay    the maps and their animation
    drawing, captions                 the strips; the words around a map
    picture, page                     the static picture; the live view

The PACELC explorer, in ``pacelc``:

    experiment, counterexamples       the measured runs; the runs that violate linearizability
    grids, overview, chart            grids over R and W; the explorer's four; the PACELC plane
"""

from .cap import CapExplorer, cap_explorer
from .deployment import StoreError
from .pacelc import PacelcExplorer, pacelc_explorer
from .regions import REGIONS
from .stores import AP_STORE, CP_STORE, Store

__all__ = [
    "AP_STORE",
    "CP_STORE",
    "REGIONS",
    "CapExplorer",
    "PacelcExplorer",
    "Store",
    "StoreError",
    "cap_explorer",
    "pacelc_explorer",
]
