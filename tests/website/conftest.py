"""One build of the website, which all tests of the built pages share."""

import importlib.util
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.testkit.course_files import ROOT

BUILT_LABS = ("00", "01")


@pytest.hookimpl(tryfirst=True)  # before -m, the shards and pytest-xdist read the markers
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the tests of the built website in one stage of ``make check-all`` and on one worker.

    Every other stage or worker would build the website again.
    """
    for item in items:
        if "built_site" in getattr(item, "fixturenames", ()):
            item.add_marker(pytest.mark.browser)
            item.add_marker(pytest.mark.xdist_group("website"))


@pytest.fixture(scope="session")
def generator() -> None:
    """Skip a test if the ``site`` extra is not installed."""
    if importlib.util.find_spec("myst_nb") is None:
        pytest.skip("needs Sphinx and MyST-NB, which `make site` installs")


@pytest.fixture(scope="session")
def site_cache() -> Path:
    """The cache of executed notebooks: the folder that LABKIT_SITE_CACHE names, or that of ``make site``."""
    return Path(os.environ.get("LABKIT_SITE_CACHE") or ROOT / "build/site-cache")


@pytest.fixture(scope="session")
def built_site(generator: None, site_cache: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of a website with the labs in BUILT_LABS. Tests must not change it.

    To test a website that is already built, such as the whole one, name its folder in LABKIT_SITE.
    """
    if folder := os.environ.get("LABKIT_SITE"):
        return Path(folder).resolve()
    site = tmp_path_factory.mktemp("website") / "site"
    command = [sys.executable, "-m", "docs.website", "--out", site, "--cache", site_cache, *BUILT_LABS]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return site
