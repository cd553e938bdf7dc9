"""The Makefile installs a small project with the real pip, from an index on loopback or a folder."""

import os
import shutil
import signal
import subprocess
import sys
import threading
import zipfile
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.project.project_metadata import ROOT

pytestmark = pytest.mark.slow

PYPROJECT = """
[build-system]
requires = []
build-backend = "backend"
backend-path = ["."]
"""
BACKEND = """
import pathlib, shutil

def build_editable(folder, config_settings=None, metadata_directory=None):
    return pathlib.Path(shutil.copy("course-1-py3-none-any.whl", folder)).name
"""


def write_wheel(folder, name, version, requires=""):
    metadata = f"{name}-{version}.dist-info"
    files = {
        f"{name}.py": f"VERSION = {version}\n",
        f"{metadata}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{requires}",
        f"{metadata}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{metadata}/RECORD"] = "".join(f"{path},,\n" for path in [*files, f"{metadata}/RECORD"])
    with zipfile.ZipFile(folder / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        for path, text in files.items():
            wheel.writestr(path, text)


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """A folder for each package, which a plain web server turns into an index."""
    folder = tmp_path_factory.mktemp("packages")
    (folder / "library").mkdir()
    for version in (1, 2):
        write_wheel(folder / "library", "library", version)
    return folder


class IndexHandler(SimpleHTTPRequestHandler):
    def do_GET(self):
        installer = self.headers["User-Agent"].partition("/")[0]
        self.server.installers.add(installer)
        self.server.on_request()
        super().do_GET()


@contextmanager
def serve(packages):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(IndexHandler, directory=packages)) as server:
        server.url = f"http://127.0.0.1:{server.server_port}/"
        server.installers = set()
        server.on_request = lambda: None
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def index(packages):
    with serve(packages) as server:
        yield server


class Clone:
    """A project that needs `library`, pinned to version 1. None of this machine's pip settings apply."""

    def __init__(self, folder):
        self.folder = folder
        self.site_packages = folder / ".venv/lib/python{}.{}/site-packages".format(*sys.version_info)
        (folder / ".ci").mkdir(parents=True)
        for name in ("Makefile", ".ci/install.py"):
            shutil.copy(ROOT / name, folder / name)
        (folder / "constraints.txt").write_text((ROOT / "constraints.txt").read_text() + "library==1\n")
        (folder / "pyproject.toml").write_text(PYPROJECT)
        (folder / "backend.py").write_text(BACKEND)
        write_wheel(folder, "course", 1, "Requires-Dist: library\n")

    def make(self, **variables):
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "PIP_CONFIG_FILE": os.devnull}
        self.process = subprocess.Popen(
            ["make", f"PYTHON={sys.executable}", ".venv/lab"],
            cwd=self.folder,
            env=environment | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            preexec_fn=partial(signal.signal, signal.SIGINT, signal.SIG_DFL),  # a background job ignores it
        )
        self.output, _ = self.process.communicate()
        return self.process.returncode

    def installer(self, **variables):
        """Run make, verify the environment, and return the name of the program that installed `library`."""
        assert self.make(**variables) == 0, self.output
        assert list(self.site_packages.glob("__pycache__/library.*.pyc"))
        script = "import course, library; assert library.VERSION == 1"
        subprocess.run([self.folder / ".venv/bin/python", "-I", "-c", script], check=True)
        subprocess.run([self.folder / ".venv/bin/pip", "--version"], check=True)
        return (self.site_packages / "library-1.dist-info/INSTALLER").read_text().strip()


@pytest.fixture
def clone(tmp_path):
    return Clone(tmp_path / "my course")


def test_a_folder_of_wheels_needs_no_index(clone, packages, index):
    folder = str(packages / "library")
    assert clone.installer(PIP_NO_INDEX="1", PIP_FIND_LINKS=folder, PIP_INDEX_URL=index.url) == "pip"
    assert index.installers == set()


def test_a_conflict_with_the_users_constraints_fails_until_it_is_removed(clone, index):
    (clone.folder / "own.txt").write_text("library==2\n")
    assert clone.make(PIP_INDEX_URL=index.url, PIP_CONSTRAINT="own.txt") != 0
    assert "The installation failed" in clone.output
    assert clone.installer(PIP_INDEX_URL=index.url) == "pip"


def test_make_resumes_after_ctrl_c(clone, index):
    def interrupt():
        index.on_request = lambda: None
        os.killpg(clone.process.pid, signal.SIGINT)

    index.on_request = interrupt
    assert clone.make(PIP_INDEX_URL=index.url) != 0
    assert "The installation was interrupted" in clone.output
    assert clone.installer(PIP_INDEX_URL=index.url) == "pip"


def test_an_environment_without_pip_and_with_half_a_package_is_completed(clone, packages, index):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", clone.folder / ".venv"], check=True)
    shutil.unpack_archive(packages / "library/library-1-py3-none-any.whl", clone.site_packages, "zip")
    (clone.site_packages / "library.py").unlink()
    assert clone.installer(PIP_INDEX_URL=index.url) == "pip"
