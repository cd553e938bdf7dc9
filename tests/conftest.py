"""Shared test settings: fixed Hypothesis examples, and skipping of tests that need a missing tool."""

import gc
import importlib.util
import os
import shutil
import sys
from collections.abc import Iterator

import pytest
from packaging.markers import default_environment

from grading.untrusted import process_pool
from tests.testkit.network_namespace import loopback_only

try:
    import hypothesis
except ModuleNotFoundError:
    raise pytest.UsageError(
        "In this folder, pytest runs the tests of labkit itself, which need more packages: run make test. "
        "To run your own tests of a project, run: pytest labs"
    ) from None

hypothesis.settings.register_profile(
    "labkit",
    derandomize=True,
    deadline=None,
    database=None,
    suppress_health_check=[hypothesis.HealthCheck.too_slow],  # this check can fail on a busy machine
)
hypothesis.settings.load_profile("labkit")
os.environ["LABKIT_DATABASES"] = "recorded"  # only tests/labs/test_lab22_databases.py starts real databases
os.environ["LABKIT_WORKING_COPY"] = "1"  # test an edit of the given code before the lab is built
process_pool.DEFAULT_JOBS_MAX = 1  # tests patch the grader in this process, and already run in parallel
# Fill the `packaging` library's platform cache now, before any test mocks another operating system.
default_environment()

pytest_plugins = ["tests.testkit.subsets"]
UNAVOIDABLE_SKIPS = {"needs writable v1 cgroups"}
"""The reasons for skipping that ``--no-skips`` allows, because no installation can remove them."""


@pytest.fixture(autouse=True, scope="module")
def no_cells_have_run() -> None:
    """Forget the cells that other test modules ran. With them, the kit would act as it does in a notebook."""
    if module := sys.modules.get("labkit.course.program.cell_recorder"):
        module.recorder.__init__()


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


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--no-skips", action="store_true", help="fail if a test is skipped for lack of a tool")


def pytest_sessionfinish(session: pytest.Session) -> None:
    """With ``--no-skips``, fail a run that skipped tests."""
    config = session.config
    if not config.option.no_skips or hasattr(config, "workerinput"):
        return
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    reasons = {report.longrepr[2].removeprefix("Skipped: ") for report in reporter.stats.get("skipped", ())}
    if unexpected := sorted(reasons - UNAVOIDABLE_SKIPS):
        reporter.write_line(f"\nERROR: --no-skips is set, but tests were skipped: {'; '.join(unexpected)}")
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


@pytest.hookimpl(tryfirst=True)  # must add the xdist_group markers before pytest-xdist's hook reads them
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Skip tests that need a missing tool, and keep the tests that start Ray on one worker."""
    reasons = {marker: _missing(marker) for marker in ("ray", "browser")}
    for item in items:
        for marker, reason in reasons.items():
            if reason and item.get_closest_marker(marker):
                item.add_marker(pytest.mark.skip(reason=reason))
        if item.get_closest_marker("ray"):
            item.add_marker(pytest.mark.xdist_group("ray"))  # never run two Ray tests at once


def pytest_collection() -> None:
    """Pause the garbage collector, which would rescan the growing suite while each module is parsed."""
    gc.disable()


def pytest_collection_finish() -> None:
    """Keep the garbage collector from rescanning thousands of collected tests and their modules.

    Also collect less often, because simulations allocate many objects that stay alive until the run ends.
    """
    gc.collect()
    gc.freeze()
    gc.set_threshold(20_000)
    gc.enable()
