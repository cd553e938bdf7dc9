"""Patches to Ray's private code, for behaviour that Ray has no setting for. ``ray_start`` applies them.

They depend on Ray's version: see ``tests/labkit/cluster/processes/test_ray_assumptions.py``.
"""

import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from types import SimpleNamespace
from typing import Any

from labkit.cluster.processes.process import ClusterError
from labkit.cluster.processes.ray_refusals import WITHOUT

EXPECTED_ERRORS = ("worker_died", "worker_pool_large", "ACTOR_UNAVAILABLE", "ACTOR_DIED")
"""Ray's error types that are normal here and should not be printed. The last two announce a call's retry."""


@contextmanager
def without_services(start_methods: Sequence[str]) -> Iterator[None]:
    """Keep Ray from starting some services, by temporarily replacing their `start_methods` with no-ops.

    These are methods of Ray's ``Node`` class. If one is missing, its service might start in another way and
    contact outside addresses, so this raises ClusterError.
    """
    from ray._private.node import Node

    original_methods = {name: getattr(Node, name, None) for name in start_methods}
    if None in original_methods.values():
        raise ClusterError(
            "labkit cannot stop this version of Ray from contacting addresses outside this machine. "
            "Install the version pinned in constraints.txt.",
            alternative=WITHOUT,
        )
    for name in start_methods:
        setattr(Node, name, lambda *_args, **_options: None)
    try:
        yield
    finally:
        for name, method in original_methods.items():
            setattr(Node, name, method)


class RayStopped(ClusterError):
    def _render_traceback_(self) -> list[str]:  # IPython's hook; the traceback would point at ray.init()
        return [str(self)]


def refuse_automatic_start() -> None:
    """Make calls such as ``ray.get`` raise RayStopped if Ray is not running.

    By default, they start a Ray with its default settings, which contacts outside addresses. Ray's switch for
    this, ``auto_init_hook.enable_auto_connect``, only leads to other errors, which advise ``ray.init()``.
    So that module gets a stand-in for ``ray`` instead.
    """
    import ray
    from ray._private import auto_init_hook

    def refuse() -> None:
        raise RayStopped(
            "Ray has stopped, because it was shut down or idle, and its actors and objects are gone. "
            "Run your cells again, from the one that started Ray. Do not call ray.init(): "
            "with its default settings, Ray contacts addresses outside this machine."
        )

    module: Any = auto_init_hook
    module.ray = SimpleNamespace(is_initialized=ray.is_initialized, init=refuse)


@cache
def silence_expected_errors() -> None:
    """Suppress Ray's errors about dead workers and large worker pools. Both are normal in the labs.

    Ray's ``listen_error_messages`` prints the errors that it polls from ``driver.gcs_error_subscriber``. This
    wraps it so that it polls through a filter. ``@cache`` ensures that it is wrapped only once.
    """
    from ray._private import worker

    module: Any = worker
    original_listen: Any = getattr(module, "listen_error_messages", None)

    def listen(driver: Any, stopped: threading.Event) -> None:
        """Run Ray's error listener on a stand-in for `driver`, which never reports the expected errors."""
        subscriber = driver.gcs_error_subscriber
        job_id = driver.current_job_id

        def poll() -> tuple[Any, Any]:
            key, error = subscriber.poll()
            if error and error["type"] not in EXPECTED_ERRORS:
                return key, error
            return key, None

        filtered_subscriber = SimpleNamespace(subscribe=subscriber.subscribe, poll=poll)
        original_listen(
            SimpleNamespace(gcs_error_subscriber=filtered_subscriber, current_job_id=job_id), stopped
        )

    module.listen_error_messages = listen
