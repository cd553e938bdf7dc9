"""Installation: three files agree on the dependencies, all are pinned, and Jupyter fetches no updates.

The tests also compare the installed packages with these files.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from importlib.metadata import distribution, distributions
from importlib.util import find_spec
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from labkit.command.server import SETTINGS
from tests.project.project_metadata import PACKAGE_NAME, PROJECT, ROOT, transitive_dependencies

CONSTRAINTS = (ROOT / "constraints.txt").read_text()
HAS_SITE_EXTRA = find_spec("myst_nb") is not None
"""``make test`` does not install the website's generator, but ``make check-all`` does."""


def pins() -> dict[str, str]:
    """Map each package to the version that constraints.txt pins for this Python."""
    return dict(pins_for("{}.{}".format(*sys.version_info)))


def pins_for(python: str) -> list[tuple[str, str]]:
    """The packages and versions whose constraint applies to a Python version, such as "3.14"."""
    lines = [Requirement(line) for line in CONSTRAINTS.splitlines() if line and not line.startswith("#")]
    applying = [one for one in lines if not one.marker or one.marker.evaluate({"python_version": python})]
    return [(canonicalize_name(one.name), str(one.specifier).removeprefix("==")) for one in applying]


def requirements(*, site: bool = HAS_SITE_EXTRA) -> list[Requirement]:
    """Return the requirements in pyproject.toml, by default with the ``site`` extra if it is installed."""
    extras = [lines for name, lines in PROJECT["optional-dependencies"].items() if site or name != "site"]
    lists = [PROJECT["dependencies"], *extras]
    wanted = [Requirement(line) for lines in lists for line in lines]
    return [item for item in wanted if item.marker is None or item.marker.evaluate()]


@pytest.mark.parametrize(
    ("machine", "has_ray"),
    [
        ({"python_version": "3.14", "sys_platform": "linux", "platform_machine": "aarch64"}, True),
        ({"python_version": "3.14", "sys_platform": "darwin", "platform_machine": "arm64"}, True),
        ({"python_version": "3.14", "sys_platform": "darwin", "platform_machine": "x86_64"}, False),
        ({"python_version": "3.15", "sys_platform": "linux", "platform_machine": "x86_64"}, False),
        ({"python_version": "3.14", "sys_platform": "win32", "platform_machine": "AMD64"}, False),
    ],
    ids=["Linux", "Mac", "Intel Mac", "Python 3.15", "Windows"],
)
def test_ray_is_required_only_on_supported_platforms(machine: dict[str, str], has_ray: bool) -> None:
    """PyPI has no ray 2.61 for Intel Macs or Python 3.15, so pip would fail. Windows does not use it."""
    (ray,) = (one for one in map(Requirement, PROJECT["dependencies"]) if one.name == "ray")
    assert ray.marker is not None
    assert ray.marker.evaluate(machine) == has_ray


@pytest.mark.slow
def test_each_package_is_installed_at_its_pinned_version() -> None:
    pinned = pins()
    unpinned = {name for name in transitive_dependencies(requirements()) if name not in pinned}
    assert not unpinned, "constraints.txt has no version for these"
    installed = {name: distribution(name).version for name in transitive_dependencies(requirements())}
    assert installed == {name: pinned[name] for name in installed}


def test_each_pin_satisfies_the_projects_requirement() -> None:
    pinned = pins()
    for item in requirements(site=True):
        if item.name != PACKAGE_NAME:
            version = pinned[canonicalize_name(item.name)]
            assert item.specifier.contains(version), f"{item}, but pinned to {version}"


@pytest.mark.parametrize(
    "site", [False, pytest.param(HAS_SITE_EXTRA, marks=pytest.mark.slow)], ids=["make test", "make check-all"]
)
def test_each_pin_supports_the_oldest_python(site: bool) -> None:
    """Some releases require a later patch release than the first."""
    oldest = PROJECT["requires-python"].removeprefix(">=") + ".0"
    packages = transitive_dependencies(requirements(site=site)) & {
        name for name, _ in set(pins_for("3.14")) & set(pins().items())
    }
    asked = {name: distribution(name).metadata.get("Requires-Python") for name in packages}
    late = {
        name: python
        for name, python in asked.items()
        if python and not Requirement(f"python{python}").specifier.contains(oldest)
    }
    assert not late


@pytest.mark.parametrize("extra", ["grading", "databases"])
def test_the_dev_extra_includes_the_other_extras(extra: str) -> None:
    extras = PROJECT["optional-dependencies"]
    assert set(extras[extra]) <= set(extras["dev"])


@pytest.mark.slow
def test_students_and_make_test_do_not_need_the_websites_generator() -> None:
    generator = {
        canonicalize_name(Requirement(line).name) for line in PROJECT["optional-dependencies"]["site"]
    }
    assert not generator & transitive_dependencies(requirements(site=False))


def test_constraints_name_no_host() -> None:
    """The file has only names and versions. The package index is chosen by pip's own settings."""
    lines = [line for line in CONSTRAINTS.splitlines() if line and not line.startswith("#")]
    pin = r'[A-Za-z0-9._-]+==[0-9][A-Za-z0-9.]*(; [a-z0-9_ <>=!."]+)?'
    assert not [line for line in lines if not re.fullmatch(pin, line)]
    names = sorted({canonicalize_name(line.split("==")[0]) for line in lines})
    for minor in (14, 15):
        assert sorted(name for name, _ in pins_for(f"3.{minor}")) == names, "pinned twice, or not at all"


def conda_lists() -> tuple[list[str], list[str]]:
    """Return the conda dependencies in environment.yml, and those under its ``pip:`` key."""
    entries = yaml.safe_load((ROOT / "environment.yml").read_text())["dependencies"]
    (below_pip,) = (entry["pip"] for entry in entries if isinstance(entry, dict))
    return [entry for entry in entries if isinstance(entry, str)], below_pip


def test_conda_installs_python_and_pip_and_pip_installs_the_rest() -> None:
    conda, below_pip = conda_lists()
    assert [entry.split("=")[0] for entry in conda] == ["python", "pip"]
    grading = PROJECT["optional-dependencies"]["grading"]
    assert below_pip == ["-c constraints.txt", *PROJECT["dependencies"], *grading, "-e ."]


def test_conda_installs_a_python_that_the_project_supports() -> None:
    (python, _), _ = conda_lists()
    version = python.split("=")[1]
    assert Requirement(f"python{PROJECT['requires-python']}").specifier.contains(f"{version}.0")


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("repo2docker") is None, reason="needs repo2docker")
def test_repo2docker_accepts_the_environment(tmp_path: Path) -> None:
    for file in filter(Path.is_file, ROOT.iterdir()):  # it would refuse the links in .venv
        shutil.copy(file, tmp_path)
    student = ["--user-id=1000", "--user-name=student"]
    command = ["repo2docker", "--no-build", "--debug", *student, str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "environment.yml" in done.stdout + done.stderr


def test_binder_gets_the_settings_and_other_machines_are_refused(tmp_path: Path) -> None:
    path = {"PATH": os.environ["PATH"]}
    assert subprocess.run(["sh", "postBuild"], cwd=ROOT, env=path, capture_output=True).returncode != 0
    subprocess.run(["sh", "postBuild"], cwd=ROOT, env=path | {"NB_PYTHON_PREFIX": str(tmp_path)}, check=True)
    copied = {file.relative_to(tmp_path / "etc/jupyter") for file in tmp_path.rglob("*.json")}
    assert copied == {file.relative_to(SETTINGS) for file in SETTINGS.rglob("*.json")}


def run_python(*arguments: str, home: Path, **environment: str) -> str:
    """Run this environment's Python with another home directory, and return its output."""
    bare = {"PATH": os.environ["PATH"], "HOME": str(home), "JUPYTER_PREFER_ENV_PATH": "1"}
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=ROOT,
        env=bare | environment,
        check=True,
        capture_output=True,
        text=True,
    ).stdout


@pytest.mark.slow
def test_the_kernel_uses_this_environment_even_if_another_kernel_has_the_same_name(tmp_path: Path) -> None:
    other = tmp_path / ".local/share/jupyter/kernels/python3"
    other.mkdir(parents=True)
    spec = {"argv": ["/nowhere/python"], "display_name": "Other", "language": "python"}
    (other / "kernel.json").write_text(json.dumps(spec))
    listing = run_python("-m", "jupyter_client.kernelspecapp", "list", "--json", home=tmp_path)
    kernel = json.loads(listing)["kernelspecs"]["python3"]
    assert Path(kernel["resource_dir"]).is_relative_to(sys.prefix)
    assert kernel["spec"]["argv"][0] in ("python", "python3", sys.executable)


def test_jupyterlab_does_not_check_for_news_or_updates() -> None:
    overrides = json.loads((SETTINGS / "labconfig/default_setting_overrides.json").read_text())
    notification = overrides["@jupyterlab/apputils-extension:notification"]
    assert notification == {"fetchNews": "false", "checkForUpdates": False}
    lab = json.loads((SETTINGS / "jupyter_lab_config.json").read_text())["LabApp"]
    assert lab["extension_manager"] == "readonly"
    assert lab["check_for_updates_class"].endswith("NeverCheckForUpdate")


@pytest.mark.skipif(
    not (ROOT / ".venv").exists() or Path(sys.prefix).resolve() != (ROOT / ".venv").resolve(),
    reason="about the environment that make makes",
)
def test_make_installs_the_kit_and_no_jupyter_settings(tmp_path: Path) -> None:
    (installed,) = distributions(name=PACKAGE_NAME, path=[sysconfig.get_path("purelib")])
    assert [file for file in installed.files or () if "jupyter" in file.parts] == []
    where = run_python("-P", "-c", "import labkit; print(labkit.__path__[0])", home=tmp_path)
    assert Path(where.strip()) == ROOT / "labkit"


def test_make_targets_run_the_expected_commands() -> None:
    targets = ["lab", "test", "check-all", "lint", "bench", "soak", "build"]
    done = subprocess.run(
        ["make", "--dry-run", "PYTHON=python3", *targets, "LAB=05"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )
    assert "-m labkit lab . " in done.stdout
    assert '-m pytest -m "not slow and not browser"' in done.stdout
    assert "-m grading soak 05" in done.stdout


def test_windows_gets_a_jupyter_server_that_can_encrypt_kernels() -> None:
    (server,) = (one for one in map(Requirement, PROJECT["dependencies"]) if one.name == "jupyter-server")
    assert server.marker
    assert server.marker.evaluate({"sys_platform": "win32"})
    assert "2.19.0" not in server.specifier  # it ignores transport_encryption
