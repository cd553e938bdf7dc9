"""The server that ``labkit lab`` starts has the course's settings, and the user's own settings win."""

import json
import os
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit.command.server import SETTINGS
from tests.testkit.jupyter_servers import OWN_HOOK, SAVE_STATE, VIEWERS, Server, serving, write
from tests.testkit.served_stores import eventually

ROOT = Path(__file__).resolve().parents[3]
LABKIT_LAB = [sys.executable, "-m", "labkit", "lab", "course"]
COURSE_CELL, OTHER_CELL = "run-01-a", "4b1f0a77"


def scripts(page: str) -> list[str]:
    """The addresses from which a page loads scripts."""
    return re.findall(r'<script src="([^"]+)"', page)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """``labkit lab`` for a user whose only setting is a pre-save hook."""
    home = tmp_path_factory.mktemp("home")
    write(home / ".jupyter/jupyter_config.py", OWN_HOOK)
    with serving(LABKIT_LAB, home, PYTHONPATH=str(ROOT)) as running:
        yield running


@pytest.mark.slow
def test_a_terminal_finds_labkit_although_its_environment_is_not_activated(tmp_path: Path) -> None:
    shell, found = tmp_path / "shell", tmp_path / "found"
    write(shell, f"#!/bin/sh\ncommand -v labkit > '{found}.new'; mv '{found}.new' '{found}'\n")
    shell.chmod(0o700)
    with serving(LABKIT_LAB, tmp_path, PYTHONPATH=str(ROOT), PATH=os.defpath, SHELL=str(shell)) as running:
        running.request("/api/terminals", {}, method="POST")
        eventually(found.exists)
    assert found.read_text().strip() == str(Path(sys.executable).with_name("labkit"))


@pytest.mark.slow
class TestDefaults:
    def test_markdown_is_rendered_and_widget_state_is_not_saved(self, server: Server) -> None:
        assert server.setting(*VIEWERS) == {"markdown": "Markdown Preview"}
        assert server.setting(*SAVE_STATE) is False

    def test_clicks_are_not_sent_to_subshells(self, server: Server) -> None:
        kernels = "@jupyterlab/apputils-extension:kernels-settings"
        assert server.setting(kernels, "commsOverSubshells") == "disabled"

    def test_news_updates_and_the_extension_index_are_off(self, server: Server) -> None:
        notifications = "@jupyterlab/apputils-extension:notification"
        assert server.setting(notifications, "fetchNews") == "false"
        assert server.setting(notifications, "checkForUpdates") is False
        assert server.page_config()["extensionManager"]["can_install"] is False

    def test_both_pre_save_hooks_run_and_ours_only_on_course_notebooks(self, server: Server) -> None:
        assert server.save("course.ipynb", COURSE_CELL) == (False, True)
        assert server.save("other.ipynb", OTHER_CELL) == (True, True)

    def test_html_export_is_offline_and_slides_keep_their_scripts(self, server: Server) -> None:
        from nbconvert import HTMLExporter

        server.save("export.ipynb", COURSE_CELL)
        assert scripts(server.request("/nbconvert/html/export.ipynb")) == []
        needed = {HTMLExporter.require_js_url.default_value, HTMLExporter.mathjax_url.default_value}
        assert needed <= set(scripts(server.request("/nbconvert/slides/export.ipynb")))

    def test_a_sanitized_export_has_labkits_styles_once(self, server: Server) -> None:
        server.save("export.ipynb", COURSE_CELL)
        assert server.request("/nbconvert/html/export.ipynb?sanitize_html=true").count(".lk.lk-report {") == 1

    def test_the_file_browser_hides_the_labs_data_but_no_code(self, server: Server) -> None:
        for lab in ROOT.glob("labs/[0-9]*"):
            listed = {
                one["name"] for one in json.loads(server.request(f"/api/contents/{lab.name}"))["content"]
            }
            code = {path.relative_to(lab).parts[0] for path in lab.rglob("*.py")}
            assert listed == code | {path.name for path in lab.glob("*.ipynb")}
        assert json.loads(server.request("/api/contents/05_quorums/hints.json"))["content"]

    def test_jupyters_own_globs_stay_hidden(self) -> None:
        from jupyter_server.services.contents.manager import ContentsManager

        settings = json.loads((SETTINGS / "jupyter_lab_config.json").read_bytes())
        assert set(ContentsManager().hide_globs) < set(settings["ContentsManager"]["hide_globs"])

    def test_the_log_has_no_traceback(self, server: Server) -> None:
        assert "Traceback" not in server.log.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("file", ["jupyter_config", "jupyter_server_config", "jupyter_lab_config"])
def test_the_users_config_files_win(file: str, tmp_path: Path) -> None:
    config = {"HTMLExporter": {"mathjax_url": "/mathjax.js"}, "LabApp": {"extension_manager": "pypi"}}
    write(tmp_path / f".jupyter/{file}.json", config)
    plugin = tmp_path / ".jupyter/lab/user-settings/@jupyter-widgets/jupyterlab-manager"
    write(plugin / "plugin.jupyterlab-settings", {"saveState": True})
    with serving(LABKIT_LAB, tmp_path, PYTHONPATH=str(ROOT)) as server:
        server.save("export.ipynb", COURSE_CELL)
        assert scripts(server.request("/nbconvert/html/export.ipynb")) == ["/mathjax.js"]
        assert server.page_config()["extensionManager"]["can_install"] is True
        assert server.setting(*SAVE_STATE) is True


@pytest.mark.slow
@pytest.mark.parametrize("root_option", ["--notebook-dir", "--ServerApp.root_dir"])
def test_the_users_command_line_wins(root_option: str, tmp_path: Path) -> None:
    write(tmp_path / "elsewhere/notes.md", "notes")
    write(tmp_path / "own.json", {"HTMLExporter": {"require_js_url": "/require.js"}})
    options = [
        f"{root_option}={tmp_path / 'elsewhere'}",
        "--LabApp.default_url=/lab/tree/notes.md",
        "--HTMLExporter.mathjax_url=/mathjax.js",
        f"--config={tmp_path / 'own.json'}",
    ]
    with serving([*LABKIT_LAB, *options], tmp_path, PYTHONPATH=str(ROOT)) as server:
        assert json.loads(server.request("/api/contents/notes.md"))["content"] == "notes"
        assert '"treePath": "notes.md"' in server.request("/")
        assert server.save("export.ipynb", COURSE_CELL) == (False, False)
        assert scripts(server.request("/nbconvert/html/export.ipynb")) == ["/require.js", "/mathjax.js"]
        assert server.page_config()["extensionManager"]["can_install"] is False


@pytest.mark.slow
def test_a_hub_can_opt_in_by_copying_the_settings(tmp_path: Path) -> None:
    """As docs/jupyter.md describes, and as postBuild does on Binder."""
    shutil.copytree(SETTINGS, tmp_path / ".jupyter")
    with serving([sys.executable, "-m", "jupyterlab"], tmp_path, PYTHONPATH=str(ROOT)) as server:
        assert server.save("course.ipynb", COURSE_CELL) == (False, False)
        assert server.setting(*VIEWERS) == {"markdown": "Markdown Preview"}
        assert scripts(server.request("/nbconvert/html/course.ipynb")) == []
