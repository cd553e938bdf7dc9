"""Shared test settings: fixed Hypothesis examples, and skipping of tests that need a missing tool.

With ``make test PASSED=FILE``, passing tests are recorded in FILE, and tests already listed there are not
run.
"""

from __future__ import annotations

import gc
import importlib.util
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import hypothesis
import pytest
from packaging.markers import default_environment

from tests.network_namespace import loopback_only
from tests.selection import selection

hypothesis.settings.register_profile(
    "labkit",
    derandomize=True,
    deadline=None,
    database=None,
    suppress_health_check=[hypothesis.HealthCheck.too_slow],  # this check can fail on a busy machine
)
hypothesis.settings.load_profile("labkit")
os.environ["LABKIT_DATABASES"] = "recorded"  # only tests/labs/test_lab22_databases.py starts real databases
# Fill the `packaging` library's platform cache now, before any test mocks another operating system.
default_environment()

GROUP = "@ray"
"""The suffix that pytest-xdist adds to the ids of tests that must share one worker."""
PASSED = Path(os.environ.get("LABKIT_PASSED") or os.devnull)
SIMULATED = (
    "tests/grading/classroom/test_agreement.py::test_return_none",
    "tests/grading/questions/test_question_keys.py",
    "tests/labkit/runs/test_bugs.py",
    "tests/labs/test_hidden_checks.py",
    "tests/labs/test_labs.py",
    "tests/labs/test_projects.py",
    "tests/labs/test_wrong_answers.py",
)
"""The id prefixes of long tests that use no real timeouts, and are therefore reliable on a busy machine."""


@pytest.fixture
def offline() -> Iterator[bool]:
    """Restrict a test to the loopback network if possible. Yield whether the restriction is in effect."""
    with loopback_only() as is_offline:
        yield is_offline


@pytest.fixture(scope="module")
def offline_module() -> Iterator[bool]:
    """Like ``offline``, but for a whole module, including the servers and browsers started by fixtures."""
    with loopback_only() as is_offline:
        yield is_offline


def _missing(marker: str) -> str | None:
    """Return the reason to skip tests with this marker, or None if the tool that they need is installed."""
    if marker == "ray" and importlib.util.find_spec("ray") is None:
        return "needs Ray, which is not installed"
    if marker == "browser" and importlib.util.find_spec("playwright") is None:
        return "needs Playwright, which is not installed"
    if marker == "browser" and shutil.which("chromium") is None:
        return "needs chromium, which is not on the path"
    return None


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """Record the tests that passed and had no errors in setup or teardown."""
    if hasattr(config, "workerinput"):
        return  # a pytest-xdist worker, which reports to the main process
    stats = terminalreporter.stats
    failed = {report.nodeid for kind in ("failed", "error") for report in stats.get(kind, ())}
    passed = [report.nodeid for report in stats.get("passed", ()) if report.nodeid not in failed]
    with PASSED.open("a", encoding="utf-8") as file:
        file.writelines(f"{id.removesuffix(GROUP)}\n" for id in passed)


@pytest.hookimpl(tryfirst=True)  # must add the xdist_group markers before pytest-xdist's hook reads them
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect tests that have already passed. Skip tests that are not selected or need a missing tool."""
    done = set(PASSED.read_text(encoding="utf-8").splitlines()) if PASSED.exists() else set()
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid in done])
    items[:] = [item for item in items if item.nodeid not in done]
    reasons = {marker: _missing(marker) for marker in ("ray", "browser")}
    for item in items:
        for marker, reason in reasons.items():
            if reason and item.get_closest_marker(marker):
                item.add_marker(pytest.mark.skip(reason=reason))
        if item.get_closest_marker("unselected") and not selection().has_changed(item.nodeid.split("::")[0]):
            item.add_marker(pytest.mark.skip(reason="not selected for this change; FULL=1 runs it"))
        if item.get_closest_marker("ray"):
            item.add_marker(pytest.mark.xdist_group(GROUP[1:]))  # never run two Ray tests at once
        elif item.nodeid.startswith(SIMULATED) and not item.get_closest_marker("browser"):
            item.add_marker(pytest.mark.background)


def pytest_collection_finish() -> None:
    """Keep the garbage collector from rescanning thousands of collected tests and their modules.

    Also collect less often, because simulations allocate many objects that stay alive until the run ends.
    """
    gc.collect()
    gc.freeze()
    gc.set_threshold(20_000)
