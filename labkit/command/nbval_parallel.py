"""A pytest plugin that makes every mode of pytest-xdist safe for notebooks.

By default, xdist hands single test items to its workers, but a notebook's cells must share one kernel.
This plugin puts them in one *group*, which xdist runs on a single worker.
"""

import hashlib
import os

import pytest

from labkit.command.nbval_notebook import CourseNotebook


def pytest_configure(config: pytest.Config) -> None:
    """Schedule by groups. Each worker parses the command line again, so it must be told as well."""
    if _is_worker(config):
        config.option.loadgroup = True
    elif config.getoption("dist", "no") not in ("no", "each"):
        config.option.dist = "loadgroup"


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Put each item in a group, unless it has one."""
    if not _is_worker(config):
        return
    for item in items:
        if not item.get_closest_marker("xdist_group"):
            item.add_marker(pytest.mark.xdist_group(_group(item)))


def _is_worker(config: pytest.Config) -> bool:
    return hasattr(config, "workerinput")


def _group(item: pytest.Item) -> str:
    """Return the name of an item's group. It is a digest, because xdist parses "@" and "]" in a name."""
    if isinstance(item.parent, CourseNotebook) and item.parent.runs_in_place:
        labs_folder = item.path.parent.parent
        scope = str(labs_folder)  # the notebook may need the answers that earlier ones save
    else:
        scope = item.nodeid.partition("::")[0]
    return hashlib.sha256(os.fsencode(scope)).hexdigest()[:16]
