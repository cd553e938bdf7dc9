"""Preflight checks and error messages for starting Ray: why it cannot start, and what to do."""

import importlib.util
import platform
import re
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from labkit.cluster.host import windows
from labkit.cluster.processes.footprint import MARGIN, RAY_NODE, RAY_SERVICES, Footprint
from labkit.cluster.processes.process import ClusterError

PORT_MAX = 65535
CONNECT_TIMEOUT_S = 5
DETAIL_CHARS_MAX = 120
UNKNOWN_ERROR_CHARS_MAX = 200
WITHOUT = 'To run without Ray, pass launcher="subprocess".'
"""The advice that ends an error message if Ray cannot start."""

_BUSY_ADVICE = "Close other programs and try again."
_KNOWN_FAILURES = (
    (
        r"Version mismatch: ?(.*?)This process",
        "at that address runs different versions ({0}). Install the same versions here.",
    ),
    (
        r"(?i)failed to connect|auth\w* token|token authentication|unauthenticated",
        "refused the connection. Set RAY_AUTH_TOKEN to its token, check that this machine has joined that "
        "cluster, and restart the kernel. If the cluster has no token, set RAY_AUTH_MODE=disabled.",
    ),
    (r"(?i)could not find any running ray", "is not running here. Start it, or omit the address."),
    (r"(?i)permission denied|read-only file", "cannot write its files ({0}). Make that folder writable."),
    (r"(?i)no space left|quota exceeded", "ran out of disk space ({0}). Free 100 MB on that disk."),
    (r"(?i)timed out during startup", f"timed out after 30 s: this machine is busy. {_BUSY_ADVICE}"),
    (r"(?i)cannot allocate memory|out of memory", f"ran out of memory. {_BUSY_ADVICE}"),
)
"""Pairs of a pattern for Ray's error text and an explanation, which continues the sentence "Ray ...".

``{0}`` stands for the pattern's group if it has one, or else for the start of the error text.
"""


def run_preflight_checks(address: str | None, needed: Footprint = RAY_NODE + MARGIN) -> None:
    """Raise ClusterError if Ray cannot connect to `address` or, if that is None, start safely here.

    `needed` is the room that must remain beside the services of a local Ray.
    """
    if windows.IS_WINDOWS:
        raise ClusterError("On Windows, the course can use Ray only inside WSL2.", alternative=WITHOUT)
    if importlib.util.find_spec("ray") is None:
        raise ClusterError(f"Ray is not installed here. {_how_to_install()}", alternative=WITHOUT)

    if address is not None:
        _require_reachable(address)
    else:
        _refuse_foreign_ray()
        (RAY_SERVICES + needed).require("Running this on Ray", alternative=WITHOUT)


def _how_to_install() -> str:
    """Return a sentence that says how to install Ray, or that Ray is not available on this system.

    PyPI has no suitable Ray package for Python 3.15 and later, or for Intel Macs. Keep this condition in sync
    with the environment marker of the Ray dependency in pyproject.toml.
    """
    if sys.version_info >= (3, 15) or (sys.platform, platform.machine()) == ("darwin", "x86_64"):
        return "It is not available for this platform and Python version."
    return "Install it: pip install 'ray>=2.61,<3'."


def _require_reachable(address: str) -> None:
    """Fail fast if `address` is malformed or unreachable. Ray itself would retry for minutes."""
    if address == "auto" or re.fullmatch(r"ray://[\w.-]+", address):  # Ray resolves these addresses
        return

    # For example "head:6379", "ray://head:10001" or "[::1]:6379".
    match = re.fullmatch(r"(?:ray://)?\[?(?P<host>[\w.:%-]+?)\]?:(?P<port>\d{1,5})", address, re.ASCII)
    if not match or int(match["port"]) > PORT_MAX:
        raise ClusterError(
            f"{address!r} is not a Ray cluster's address. Write it as HOST:PORT.", alternative=WITHOUT
        )

    host = match["host"]
    port = int(match["port"])
    try:
        socket.create_connection((host, port), CONNECT_TIMEOUT_S).close()
    except UnicodeError:
        raise ClusterError(f"{host!r} is not a valid host name.", alternative=WITHOUT) from None
    except OSError as error:
        reason = error.strerror or error
        raise ClusterError(
            f"Cannot connect to {address} ({reason}). Is Ray running there, and is the address right?",
            alternative=WITHOUT,
        ) from None


def require_membership(address: str) -> None:
    """Fail fast if this machine runs no raylet (Ray's daemon). Ray itself would wait a minute for one."""
    from ray._private import services

    if address == "auto" or address.startswith("ray://"):
        return

    find_local_raylets = getattr(services, "find_node_ids", None)  # a private API, so it may be missing
    if find_local_raylets and not find_local_raylets():
        raise ClusterError(
            f"This machine has not joined the Ray cluster at {address}. Export RAY_AUTH_MODE=token and "
            f"RAY_AUTH_TOKEN, run `ray start --address={address} --num-cpus=0` here, and restart the kernel.",
            alternative=WITHOUT,
        )


def _refuse_foreign_ray() -> None:
    """Raise ClusterError if other code has started or imported Ray without labkit's settings."""
    ray = sys.modules.get("ray")
    if ray is None:
        return
    if ray.is_initialized():
        raise ClusterError(
            "Other code has already started Ray in this kernel, with its own settings. "
            "Restart the kernel and start the cluster first.",
            alternative=WITHOUT,
        )
    constants = sys.modules.get("ray._private.ray_constants")
    would_listen_publicly = getattr(constants, "ENABLE_RAY_CLUSTER", False)
    if would_listen_publicly:
        raise ClusterError(
            "ray was imported before labkit configured it, so it would listen on all network interfaces. "
            "Restart the kernel and start the cluster before you import ray.",
            alternative=WITHOUT,
        )


@contextmanager
def explain_start_failures() -> Iterator[None]:
    """If Ray fails to start, shut it down and turn its exception into a readable ClusterError."""
    try:
        yield
    except BaseException as error:
        shut_down_ray()
        is_interrupt_or_exit = not isinstance(error, Exception)
        if is_interrupt_or_exit or isinstance(error, ClusterError):
            raise
        raise ClusterError(f"Ray {_explain_failure(error)}", alternative=WITHOUT) from None


def _explain_failure(error: BaseException) -> str:
    """Explain why Ray failed to start. Ray raises generic exceptions, so this has to match their text."""
    text = " ".join(str(error).split())
    for pattern, explanation in _KNOWN_FAILURES:
        match = re.search(pattern, text)
        if match:
            detail = match[1].strip() if match.groups() and match[1] else text[:DETAIL_CHARS_MAX]
            return explanation.format(detail)
    return f"could not start ({type(error).__name__}: {text[:UNKNOWN_ERROR_CHARS_MAX]})."


def shut_down_ray() -> None:
    """Shut Ray down, if this process has imported it."""
    ray = sys.modules.get("ray")
    if ray is not None:
        ray.shutdown()
