"""The Makefile installs a small project with the real uv and pip, from an index on loopback or a folder."""

from __future__ import annotations

import os
import shutil
import signal
import ssl
import subprocess
import sys
import threading
import zipfile
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.grading.hub.certificates import certificate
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
    download = [sys.executable, "-m", "pip", "download", "--quiet", "-c", "constraints.txt", "uv"]
    subprocess.run([*download, "--dest", folder / "uv"], cwd=ROOT, check=True)
    (folder / "library").mkdir()
    for version in (1, 2):
        write_wheel(folder / "library", "library", version)
    return folder


class IndexHandler(SimpleHTTPRequestHandler):
    def do_GET(self):
        installer = self.headers["User-Agent"].partition("/")[0]
        self.server.installers.add(installer)
        if self.server.refuses(installer, self.path):
            self.send_error(404)
        else:
            super().do_GET()


@contextmanager
def serve(packages, tls=None):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(IndexHandler, directory=packages)) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.url = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}/"
        server.installers = set()
        server.refuses = lambda installer, path: False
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


def test_uv_uses_pips_index_and_none_of_its_own_settings(clone, index):
    (clone.folder / "uv.toml").write_text("offline = true\n")
    variables = {"UV_OFFLINE": "1", "PIP_QUIET": "2", "PYTHONDONTWRITEBYTECODE": "1"}
    assert clone.installer(PIP_INDEX_URL=index.url, **variables) == "uv"


@pytest.mark.parametrize(("main_version", "extra_version"), [(1, 2), (2, 1)])
def test_uv_finds_the_pinned_version_in_either_index(clone, packages, tmp_path, main_version, extra_version):
    for name, version in (("main", main_version), ("extra", extra_version)):
        (tmp_path / name / "library").mkdir(parents=True)
        write_wheel(tmp_path / name / "library", "library", version)
    (tmp_path / "main" / "uv").symlink_to(packages / "uv")
    with serve(tmp_path / "main") as main, serve(tmp_path / "extra") as extra:
        assert clone.installer(PIP_INDEX_URL=main.url, PIP_EXTRA_INDEX_URL=extra.url) == "uv"


def test_uv_trusts_the_certificate_that_pip_is_given(clone, packages, tmp_path):
    certificate(tmp_path)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "cert.pem", tmp_path / "key.pem")
    with serve(packages, tls) as index:
        assert clone.make(PIP_INDEX_URL=index.url, PIP_RETRIES="0") != 0
        assert index.installers == set()
        assert clone.installer(PIP_INDEX_URL=index.url, PIP_CERT=str(tmp_path / "cert.pem")) == "uv"


def test_the_install_section_of_pips_configuration_overrides_the_others(clone, index):
    file = clone.folder / "pip.conf"
    file.write_text(
        f"[install]\nindex_url = {index.url}\n[global]\nindex-url = {index.url}wrong/\nquiet = 1\n"
        "[download]\nno-binary = :all:\n"
    )
    script = "import runpy; print(runpy.run_path('.ci/install.py')['pip_settings']())"
    printed = subprocess.check_output(
        [sys.executable, "-c", script], cwd=clone.folder, env={"PIP_CONFIG_FILE": str(file)}, text=True
    )
    assert f"'index-url': '{index.url}'" in printed
    assert "no-binary" not in printed


@pytest.mark.parametrize(("names", "installer"), [(["library", "uv"], "uv"), (["library"], "pip")])
def test_folders_of_wheels_work_with_and_without_uv(clone, packages, index, names, installer):
    folders = " ".join(str(packages / name) for name in names)
    assert clone.installer(PIP_NO_INDEX="1", PIP_FIND_LINKS=folders, PIP_INDEX_URL=index.url) == installer
    assert index.installers == set()


def test_pip_installs_if_uv_would_ignore_a_setting(clone, index):
    assert clone.installer(PIP_INDEX_URL=index.url, PIP_TRUSTED_HOST="127.0.0.1") == "pip"
    assert "uv would ignore the setting trusted-host" in clone.output
    assert index.installers == {"pip"}


def test_pip_installs_if_uv_fails(clone, index):
    index.refuses = lambda installer, path: installer == "uv"
    assert clone.installer(PIP_INDEX_URL=index.url) == "pip"
    assert "uv failed" in clone.output


def test_a_conflict_with_the_users_constraints_fails_until_it_is_removed(clone, index):
    (clone.folder / "own.txt").write_text("library==2\n")
    assert clone.make(PIP_INDEX_URL=index.url, PIP_CONSTRAINT="own.txt") != 0
    assert "The installation failed" in clone.output
    assert clone.installer(PIP_INDEX_URL=index.url) == "uv"


def test_ctrl_c_does_not_start_pip_and_make_resumes(clone, index):
    def interrupt(installer, path):
        if installer == "uv":
            index.refuses = lambda installer, path: False
            os.killpg(clone.process.pid, signal.SIGINT)

    index.refuses = interrupt
    assert clone.make(PIP_INDEX_URL=index.url) != 0
    assert "The installation was interrupted" in clone.output
    assert "Installing with pip" not in clone.output
    assert clone.installer(PIP_INDEX_URL=index.url) == "uv"


@pytest.mark.parametrize("installer", ["uv", "pip"])
def test_an_environment_without_pip_and_with_half_a_package_is_completed(clone, packages, index, installer):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", clone.folder / ".venv"], check=True)
    shutil.unpack_archive(packages / "library/library-1-py3-none-any.whl", clone.site_packages, "zip")
    (clone.site_packages / "library.py").unlink()
    index.refuses = lambda _, path: installer == "pip" and path == "/uv/"
    assert clone.installer(PIP_INDEX_URL=index.url) == installer
