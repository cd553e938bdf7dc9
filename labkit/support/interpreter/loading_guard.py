"""Stop a learner's top-level statement from starting a simulation, cluster or check while a program loads."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_are_forbidden: ContextVar[bool] = ContextVar("experiments_forbidden", default=False)


class StartedExperiment(BaseException):
    """A statement started a simulation, cluster or check. ``except Exception`` does not catch this."""


@contextmanager
def experiments_forbidden() -> Iterator[None]:
    """Within the block, starting a simulation, cluster or check raises StartedExperiment."""
    token = _are_forbidden.set(True)
    try:
        yield
    finally:
        _are_forbidden.reset(token)


def refuse_while_loading() -> None:
    """Raise StartedExperiment if an ``experiments_forbidden`` block is running.

    Simulations, clusters and checks call this when they start. They must not run while a program loads, and
    static analysis cannot find every such call.
    """
    if _are_forbidden.get():
        raise StartedExperiment
