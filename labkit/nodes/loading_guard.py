"""Stop a learner's top-level statement from starting a simulation, cluster or check while a program loads."""

from __future__ import annotations

from contextvars import ContextVar

is_optional: ContextVar[bool] = ContextVar("is_optional", default=False)
"""Whether the loader is running a statement that it can leave out of the program."""


class StartedExperiment(BaseException):
    """A statement started a simulation, cluster or check. ``except Exception`` does not catch this."""


def refuse_while_loading() -> None:
    """Abort the optional statement that the loader is running, if there is one.

    Simulations, clusters and checks call this when they start. They must not run while a program loads, and
    static analysis cannot find every such call.
    """
    if is_optional.get():
        raise StartedExperiment
