"""Build the grader's wheel, install it and run its commands."""

import os
import subprocess
import sys

import pytest

from tests.browser.installation import ROOT, install


def grader_wheel(folder):
    build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder / "grader")]
    subprocess.run(build, cwd=ROOT / "grading" / "package", check=True, capture_output=True)
    return next((folder / "grader").glob("*.whl"))


def run(environment, folder, *command, **variables):
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYT", "LABKIT"))}
    program = [str(environment / "bin" / command[0]), *command[1:]]
    return subprocess.run(program, cwd=folder, env=inherited | variables, capture_output=True, text=True)


@pytest.fixture(scope="module")
def grader(tmp_path_factory):
    folder = tmp_path_factory.mktemp("grader")
    environment = install(folder)
    pip = [sys.executable, "-m", "pip", "--python", str(environment / "bin" / "python"), "install", "--quiet"]
    subprocess.run([*pip, "--no-deps", "--no-index", str(grader_wheel(folder))], check=True)
    return environment
