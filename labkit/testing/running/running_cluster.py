"""Keep track of a notebook's cluster. A notebook runs only one at a time, to save resources."""

import os
import sys
from collections.abc import Callable

from labkit.loading.bundle import Bundle
from labkit.nodes.handles import stops

given_code: Callable[[], Bundle] = Bundle
"""Returns the code that a cluster's recording may include. A lab's notebook replaces this function."""


def has_processes() -> bool:
    """Whether a notebook may start real processes here."""
    return os.environ.get("LABKIT_CLUSTER") != "recorded" and sys.platform != "emscripten"


_closers: list[Callable[[], None]] = []
"""The functions to call before the next cluster starts."""


def on_next_cluster(close: Callable[[], None]) -> None:
    """Call `close` before the notebook starts another cluster."""
    _closers.append(close)


def close_cluster() -> None:
    """Close the notebook's cluster, if it has one."""
    with stops.muted():  # the running cell is not to blame for that cluster's failure
        while _closers:
            _closers.pop()()
