"""A pytest plugin that runs a subset of the tests: one shard, one lab, or those that have not yet passed.

The Makefile sets the options. If LABKIT_PASSED names a file, the tests that it lists are left out, and the
tests that pass are added to it.
"""

import os
import re
from collections.abc import Callable, Generator
from pathlib import Path
from typing import Any

import pytest

from tests.testkit.course_files import LABS
from tests.testkit.shards import COUNT, SHARDS, shard_of

PASSED = Path(os.environ.get("LABKIT_PASSED") or os.devnull)
SUMMARY = pytest.StashKey[str]()
CRASHED = pytest.StashKey[bool]()
LAB_NAME = re.compile(r"(\d\d)(?:\.\w+|[a-z]?(?:_\w+(?:\.ipynb)?)?)")
"""Matches a parameter that names a lab or a part of one: "25", "25.3", "07a" or "07a_stores.ipynb"."""
QUICK = "not slow and not browser"
ONLY_SHARDED_TESTS = re.compile(rb"(?m)^pytestmark = \[?pytest\.mark\.(?:slow|browser)\b")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--shard", choices=["all", *map(str, SHARDS)], help="leave out the slow tests of the other shards"
    )
    parser.addoption("--no-quick", action="store_true", help="leave out the tests of make test")
    parser.addoption("--repeats", action="store_true", help="with --shard, also run the tests marked repeat")
    parser.addoption("--lab", metavar="NN", help="run only the tests of this lab")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "repeat: a slow test that examines again what others cover; a shard needs --repeats for it"
    )
    if (lab := config.option.lab) is not None:
        config.option.lab = Path(lab).name.partition("_")[0].zfill(2)  # also accepts the lab's folder
        if not lab or config.option.lab not in LABS:
            raise pytest.UsageError(
                f"There is no lab {lab!r}. Set LAB to a number from {LABS[0]} to {LABS[-1]}."
            )


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """In ``make test``, do not import a module that has no quick test."""
    is_test_module = collection_path.match("test_*.py")
    if config.option.markexpr == QUICK and is_test_module:
        return bool(ONLY_SHARDED_TESTS.search(collection_path.read_bytes())) or None
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(file_path: Path) -> Generator[None, list[pytest.Collector], list[pytest.Collector]]:
    """Search only the modules that have a doctest, because every worker would import and scan them all."""
    collectors = yield
    doctests = [one for one in collectors if type(one).__name__ == "DoctestModule"]
    if doctests and b">>>" not in file_path.read_bytes():
        return [one for one in collectors if one not in doctests]
    return collectors


def plain_id(nodeid: str) -> str:
    """Remove the suffix, such as "@ray", that pytest-xdist adds to tests that must share a worker."""
    return re.sub(r"@[\w ]+$", "", nodeid)


def is_sharded(item: pytest.Item) -> bool:
    """Return whether ``make test`` leaves out this test."""
    return any(item.get_closest_marker(name) for name in ("slow", "browser"))


def labs_of(item: pytest.Item) -> set[str]:
    """Return the labs that a test belongs to, by its file name, its first parameter and ``lab`` markers."""
    first = next(iter(item.callspec.params.values())) if hasattr(item, "callspec") else None
    matches = (
        re.match(r"test_lab(\d\d)", item.path.name),
        isinstance(first, str) and LAB_NAME.fullmatch(first),
    )
    marked = {lab for marker in item.iter_markers("lab") for lab in marker.args}
    return marked | {match[1] for match in matches if match}


@pytest.hookimpl(tryfirst=True)  # before -m and -k, so that the summary counts the whole suite
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    def keep(is_wanted: Callable[[pytest.Item], bool]) -> None:
        config.hook.pytest_deselected(items=[item for item in items if not is_wanted(item)])
        items[:] = filter(is_wanted, items)

    shard, lab, total = config.option.shard, config.option.lab, len(items)
    if shard == "all":
        config.stash[SUMMARY] = f"All {COUNT} shards: {total:,} tests."
    elif shard:
        keep(lambda item: not is_sharded(item) or shard_of(plain_id(item.nodeid)) == int(shard))
        config.stash[SUMMARY] = (
            f"Shard {shard} of {COUNT}: {total - len(items):,} of {total:,} tests were left out, "
            "because they are in other shards. FULL=1 runs all shards."
        )
    if shard and not config.option.repeats:
        before = len(items)
        keep(lambda item: not item.get_closest_marker("repeat"))
        config.stash[SUMMARY] += f" {before - len(items):,} repeats were left out; --repeats runs them."
    if config.option.no_quick:
        keep(is_sharded)
    if lab:
        keep(lambda item: lab in labs_of(item))
    passed = set(PASSED.read_text(encoding="utf-8").splitlines()) if PASSED.exists() else set()
    keep(lambda item: plain_id(item.nodeid) not in passed)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any, error: object) -> None:
    if error:
        node.config.stash[CRASHED] = True


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fail if workers crashed during collection. pytest reports "no tests" then, which make accepts."""
    if CRASHED in session.config.stash and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """Record the tests that passed without errors in setup or teardown, and print the shard's summary.

    Only a process that collects tests has the summary, so it appears in runs without pytest-xdist's
    workers. The last stage of ``make check-all`` is such a run.
    """
    if hasattr(config, "workerinput"):
        return  # a pytest-xdist worker, which reports to the main process
    stats = terminalreporter.stats
    failed = {report.nodeid for kind in ("failed", "error") for report in stats.get(kind, ())}
    passed = [report.nodeid for report in stats.get("passed", ()) if report.nodeid not in failed]
    with PASSED.open("a", encoding="utf-8") as file:
        file.writelines(f"{plain_id(nodeid)}\n" for nodeid in passed)
    if SUMMARY in config.stash:
        terminalreporter.write_line(config.stash[SUMMARY], bold=True)
