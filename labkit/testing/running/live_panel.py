"""``panel(...)``: the cluster panel, with a watchdog on the handlers that it runs."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from labkit.figures.cluster_panel.panel import Panel
from labkit.support.interpreter import breakpoints
from labkit.testing.verdicts.watchdog import watched


def panel(cluster: Any, *, speed: float = 0.1, tick_s: float = 0.2) -> Panel:
    """Show a live panel of a cluster or simulation, with controls to crash nodes and cut links.

    A simulation plays at `speed` times real time. The panel refreshes every `tick_s` seconds.
    """
    return Panel(cluster, speed, tick_s, guard=_between_cells)


@contextmanager
def _between_cells() -> Iterator[None]:
    """Skip breakpoints and stop endless loops in the handlers that the panel runs while no cell is running.

    The kernel then has no debugger prompt and ignores interrupts, so either would block it.
    """
    with breakpoints.ignored(), watched():
        yield
        breakpoints.take_warning()  # discard it, or it would be printed at every tick
