"""The environment variables with which an operator configures clusters (docs/machines.md)."""

import math
import os

from labkit.cluster.processes.process import ClusterError

LAUNCHERS = ("either", "ray", "subprocess", "recorded")
"""The ways to run nodes. "either" falls back from Ray to subprocesses, and "recorded" shows a recording."""

IDLE_S = 120.0


def default_launcher() -> str:
    """Return the launcher to use if the caller does not choose one: LABKIT_CLUSTER, or else "either"."""
    name = os.environ.get("LABKIT_CLUSTER") or "either"
    if name not in LAUNCHERS:
        choices = ", ".join(LAUNCHERS)
        raise ClusterError(
            f"The environment variable LABKIT_CLUSTER is {name!r}. Set it to one of {choices}."
        )
    return name


def default_address() -> str | None:
    """Return the address of an existing Ray cluster (LABKIT_RAY_ADDRESS), or None if it is not set."""
    return os.environ.get("LABKIT_RAY_ADDRESS") or None


def idle_seconds() -> float:
    """Return the number of seconds that Ray keeps running after its last cluster or task has finished."""
    text = os.environ.get("LABKIT_RAY_IDLE_SECONDS") or str(IDLE_S)
    try:
        seconds = float(text)
    except ValueError:
        seconds = math.nan
    if math.isnan(seconds) or seconds < 0:
        raise ClusterError(
            f"The environment variable LABKIT_RAY_IDLE_SECONDS is {text!r}. "
            "Set it to a number of seconds, or to inf to keep Ray running."
        )
    return seconds
