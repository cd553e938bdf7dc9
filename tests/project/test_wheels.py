"""Every supported row of docs/machines.md can be installed from wheels, without a compiler.

uv resolves the dependencies, because pip evaluates environment markers only for the machine it runs on.
"""

import os
import re
import subprocess
import sys

import pytest

from labkit.command.machines import MACHINES, RAY
from tests.testkit.pinned_installs import ROOT, install_tool

LINUX = ("x86_64-manylinux_2_28", "aarch64-manylinux_2_28")
PLATFORMS = {
    "Linux": LINUX,
    "macOS, Apple silicon": ("aarch64-apple-darwin",),
    "macOS, Intel": ("x86_64-apple-darwin",),
    "Windows with WSL2": LINUX,
    "Windows without WSL2": ("x86_64-pc-windows-msvc",),
    "JupyterHub, Binder or a container": LINUX,
}


def targets():
    """Each platform and Python version in the table, and whether its clusters run on Ray."""
    for row in (row for row in MACHINES.values() if row.test_status != "not supported"):
        versions = MACHINES["linux"].python if row.python == "as for Linux" else row.python
        minors = [int(minor) for minor in re.findall(r"3\.(\d+)", versions)]
        for platform in PLATFORMS[row.name]:
            for minor in range(minors[0], minors[-1] + 1):
                yield platform, f"3.{minor}", row.clusters == RAY


@pytest.fixture(scope="module")
def resolve(tmp_path_factory):
    folder = install_tool("uv", tmp_path_factory.mktemp("uv"))
    command = [folder / "bin" / "uv", "pip", "compile", "pyproject.toml", "--only-binary", ":all:"]
    command += ["--python", sys.executable, "--cache-dir", folder / "cache", "--system-certs"]
    index = {"UV_DEFAULT_INDEX": os.environ["PIP_INDEX_URL"]} if "PIP_INDEX_URL" in os.environ else {}

    def run(*options):
        done = subprocess.run(
            [*command, *options], cwd=ROOT, env=index | os.environ, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stderr[-2000:]
        return set(re.findall(r"(?m)^([\w.-]+)==", done.stdout))

    return run


@pytest.mark.slow
@pytest.mark.xdist_group("wheels")
@pytest.mark.parametrize(("platform", "python", "has_ray"), sorted(set(targets())))
def test_the_dependencies_resolve_to_wheels_with_and_without_the_pins(resolve, platform, python, has_ray):
    for pins in (["--constraint", "constraints.txt"], []):
        packages = resolve("--python-platform", platform, "--python-version", python, *pins)
        assert {"cryptography", "jupyterlab"} <= packages
        assert ("ray" in packages) == has_ray
