"""Install the built package in a new environment, and start JupyterLab from it with ``labkit lab``."""

import shutil
import subprocess
import sys
import sysconfig
import venv
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.browser import harness
from tests.browser.harness import ROOT, TOKEN, Lab

PACKAGED = ("labkit", "labs", "datasets", ".ci", "pyproject.toml", "README.md", "LICENSE", ".gitignore")


def wheel(folder):
    """Build the wheel in `folder`, and return its path."""
    build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)]
    subprocess.run(build, cwd=ROOT, check=True, capture_output=True)
    return str(next(folder.glob("*.whl")))


def git_url(folder):
    """Commit the packaged files to a new repository in `folder`, and return its URL for pip."""
    repository = folder / "repository"
    repository.mkdir()
    for name in PACKAGED:
        (shutil.copytree if (ROOT / name).is_dir() else shutil.copy)(ROOT / name, repository / name)
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    for command in (["init"], ["add", "."], ["commit", "-m", "Release"]):
        subprocess.run([*git, *command], cwd=repository, check=True, capture_output=True)
    return f"git+{repository.as_uri()}"


def install(folder, source=wheel):
    """Install the package in a new virtual environment, and return that environment's path.

    `source` is `wheel` or `git_url`. Dependencies are imported from the environment that runs the tests.
    """
    environment = folder / "venv"
    venv.create(environment, symlinks=True)
    (packages,) = environment.glob("lib/python*/site-packages")
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    pip = [sys.executable, "-m", "pip", "--python", str(environment / "bin" / "python"), "install", "--quiet"]
    options = ["--no-deps", "--no-index", "--no-build-isolation", "--ignore-installed"]
    subprocess.run([*pip, *options, source(folder)], check=True)
    return environment


@contextmanager
def labkit_lab(environment, folder, **variables):
    """Run ``labkit lab`` in `folder`, with `variables` added to its environment, until the block ends."""
    port = harness._free_port()
    with TemporaryDirectory(prefix="jupyter-") as temporary:
        home, shared = Path(temporary), Path(sys.prefix, "share", "jupyter")
        lab = Lab(f"http://127.0.0.1:{port}", folder / "distributed-systems" / "labs", home)
        env = {name: text for name, text in harness._environment(home, {}).items() if name != "PYTHONPATH"}
        env |= {"JUPYTER_PATH": str(shared), "JUPYTERLAB_DIR": str(shared / "lab"), **variables}
        command = [environment / "bin" / "labkit", "lab", "--no-browser", f"--port={port}"]
        command += [f"--IdentityProvider.token={TOKEN}", "--LabApp.expose_app_in_browser=True"]
        with (home / "log").open("wb") as log:
            server = subprocess.Popen(
                command, cwd=folder, env=env, stdout=log, stderr=subprocess.STDOUT, start_new_session=True
            )
        try:
            harness._wait_until_ready(lab, server, home / "log")
            yield lab
        finally:
            harness._end(server)
