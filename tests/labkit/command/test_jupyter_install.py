"""Installing and uninstalling the wheel changes nothing for Jupyter."""

import subprocess
import sys
import sysconfig
import venv
from pathlib import Path
from typing import Any

import pytest

from tests.testkit.jupyter_servers import OWN_HOOK, SAVE_STATE, VIEWERS, environment, notebook, serving, write

ROOT = Path(__file__).resolve().parents[3]
SHARED = Path(sys.prefix, "share", "jupyter")
EXISTING = {
    "etc/jupyter/jupyter_config.json": {"HTMLExporter": {"anchor_link_text": "#"}},
    "etc/jupyter/jupyter_lab_config.json": {"LabApp": {"custom_css": True}},
    "etc/jupyter/jupyter_server_config.py": OWN_HOOK,
    "share/jupyter/lab/settings/overrides.json": {VIEWERS[0]: {"autosaveInterval": 7}},
}

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("wheel")
    build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)]
    subprocess.run(build, cwd=ROOT, check=True, capture_output=True)
    (built,) = folder.glob("*.whl")
    return built


def create_environment(prefix: Path) -> Path:
    """Create an environment that has this one's Jupyter, but not labkit.  Return its Python."""
    venv.create(prefix, symlinks=True)
    (packages,) = prefix.glob("lib/python*/site-packages")
    for entry in Path(sysconfig.get_path("purelib")).iterdir():
        if "labkit" not in entry.name:
            (packages / entry.name).symlink_to(entry)
    (prefix / "share/jupyter/lab").mkdir(parents=True)
    for name in ("lab/static", "lab/schemas", "lab/themes", "labextensions", "nbconvert"):
        (prefix / "share/jupyter" / name).symlink_to(SHARED / name)
    return prefix / "bin" / "python"


def run(python: Path, home: Path, *arguments: str | Path) -> str:
    done = subprocess.run(
        [python, *arguments], cwd=home, env=environment(home), capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def has_labkit(python: Path, home: Path) -> bool:
    return run(python, home, "-c", "import importlib.util as u; print(u.find_spec('labkit'))") != "None\n"


def observe(python: Path, home: Path) -> dict[str, Any]:
    """What a user of this environment's Jupyter sees: settings files, exports and the server."""
    prefix = python.parents[1]
    files = [*(prefix / "etc").rglob("*"), *(prefix / "share/jupyter/lab/settings").rglob("*")]
    seen: dict[str, Any] = {str(file): file.read_text() for file in files if file.is_file()}
    for form in ("html", "slides"):
        seen[form] = run(python, home, "-m", "nbconvert", "--to", form, "--stdout", "unrelated.ipynb")
    with serving([python, "-m", "jupyterlab"], home) as server:
        seen["menu export"] = server.request("/nbconvert/html/unrelated.ipynb")
        seen["save"] = server.save("saved.ipynb", "4b1f0a77")
        seen["settings"] = [server.setting(*key) for key in (VIEWERS, SAVE_STATE)]
        seen["autosave"] = server.setting(VIEWERS[0], "autosaveInterval")
        seen["extensions"] = server.page_config()["extensionManager"]
    return seen


def differences(before: dict[str, Any], after: dict[str, Any]) -> list[str]:
    return [key for key in before | after if before.get(key) != after.get(key)]


def test_install_and_uninstall_leave_settings_exports_and_hooks_unchanged(
    wheel: Path, tmp_path: Path
) -> None:
    python, home = create_environment(tmp_path / "env"), tmp_path / "home"
    for name, content in EXISTING.items():
        write(tmp_path / "env" / name, content)
    write(home / "unrelated.ipynb", notebook("4b1f0a77"))
    before = observe(python, home)
    assert (before["save"], before["autosave"]) == ((True, True), 7), "the existing settings are in effect"

    run(python, home, "-m", "pip", "install", "--no-deps", "--no-index", wheel)
    assert has_labkit(python, home)
    assert differences(before, observe(python, home)) == []
    with serving([python.with_name("labkit"), "lab"], home) as server:
        assert server.save("course.ipynb", "run-01-a") == (False, True), "both hooks run"
        assert server.setting(*VIEWERS) == {"markdown": "Markdown Preview"}
        assert server.setting(VIEWERS[0], "autosaveInterval") == 7

    run(python, home, "-m", "pip", "uninstall", "--yes", "labkit")
    assert not has_labkit(python, home)
    assert differences(before, observe(python, home)) == []


def test_a_user_install_does_not_disturb_another_pythons_server(wheel: Path, tmp_path: Path) -> None:
    """Every Python reads ~/.local/etc/jupyter, but only one can import what ``--user`` installed."""
    python, home = create_environment(tmp_path / "env"), tmp_path / "home"
    home.mkdir()
    local = home / ".local"
    run(python, home, "-m", "pip", "install", "--no-deps", "--no-index", f"--prefix={local}", wheel)
    assert list(local.rglob("labkit/__init__.py"))
    assert not has_labkit(python, home)
    # A virtual environment has no user site, so the config directory is named explicitly.
    with serving(
        [python, "-m", "jupyterlab"], home, JUPYTER_CONFIG_PATH=str(local / "etc/jupyter")
    ) as server:
        assert server.save("saved.ipynb", "4b1f0a77") == (True, False)
        assert "labkit." not in server.log.read_text()
        assert "Traceback" not in server.log.read_text()
