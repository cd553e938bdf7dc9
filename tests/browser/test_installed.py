"""The course works without a clone: install the built package in a new environment and run ``labkit lab``."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from tests.browser import harness
from tests.browser.acts import evaluate
from tests.browser.harness import ROOT, Notebook, chromium
from tests.browser.installation import git_url, install, labkit_lab, wheel
from tests.testkit.released_data import RELEASED, copy_released, unpack
from tests.testkit.updates import NOTEBOOK, cells, editing, index_of, source, sources

pytestmark = pytest.mark.browser
SOLVED = ("1.1", "1.2", "1.3", "1.4")


@pytest.fixture(scope="module", params=[wheel, git_url])
def installed(request, tmp_path_factory):
    return install(tmp_path_factory.mktemp("installed"), request.param)


def run_lab_00(lab, installed, link="Start →"):
    """Follow the home page's link to lab 00, and run all cells; return whether Ray ran them."""
    with chromium() as browser:
        page = browser.new_page()
        page.set_default_timeout(harness.READY_S * 1000)
        harness.open_first_page(page, lab)
        page.get_by_role("link", name=link).click()
        page.wait_for_selector(".jp-NotebookPanel .jp-Notebook .jp-Cell")
        page.wait_for_function("() => jupyterapp.shell.currentWidget.title.label === '00_start_here.ipynb'")
        notebook = Notebook(page, lab, "00_start_here/00_start_here.ipynb")
        notebook._settle()
        assert notebook.run_all()
        assert notebook.errors() == []
        assert str(installed) in evaluate(notebook, "__import__('labkit').__file__")
        assert evaluate(notebook, "__import__('os').environ['PYTHONHASHSEED']") == "'0'"
        on_ray = evaluate(
            notebook, "'ray' in __import__('sys').modules and __import__('ray').is_initialized()"
        )
        notebook.close()
    return on_ray == "True"


@pytest.mark.parametrize("installed", [wheel], indirect=True)
def test_the_first_link_of_the_first_page_is_lab_00_and_it_runs(installed, tmp_path):
    with labkit_lab(installed, tmp_path, LABKIT_CLUSTER="subprocess") as lab:
        assert not run_lab_00(lab, installed)


@pytest.mark.parametrize("installed", [wheel], indirect=True)
def test_the_students_path_that_github_runs_on_macos_and_windows(installed):
    environment = os.environ | {
        "LABKIT_CLUSTER": "subprocess",
        "JUPYTERLAB_DIR": f"{sys.prefix}/share/jupyter/lab",
    }
    command = [sys.executable, ROOT / ".ci" / "student_path.py", installed]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    assert "== check lab 01 solved" in done.stdout


@pytest.mark.ray
def test_a_half_solved_622ba01_folder_is_updated_and_its_answers_pass(installed, tmp_path):
    folder = unpack(RELEASED / "622ba01" / "course.tar.xz", tmp_path / "distributed-systems")
    shutil.rmtree(folder / "grading")
    copy_released("kept", folder / ".labkit")
    copy_released("622ba01/laid.json", folder / ".labkit" / "laid.json")
    saved = json.loads((folder / ".labkit" / "answers" / "01.json").read_text())["answers"]
    answers = {f"ex-01-{name[2:]}": saved[name]["source"] for name in SOLVED}
    with editing(folder / NOTEBOOK) as notebook:
        for id, answer in answers.items():
            notebook["cells"][index_of(notebook, id)]["source"] = answer

    with labkit_lab(installed, tmp_path) as lab:
        assert run_lab_00(lab, installed, link="Start here")
    assert "Continue →" in (folder / "labs" / "HOME.md").read_text(encoding="utf-8")

    assert sources(folder / NOTEBOOK) == [answers.get(c["id"], source(c)) for c in cells(ROOT / NOTEBOOK)]
    assert (folder / "labs" / "README.md").read_text() == (ROOT / "labs" / "README.md").read_text()
    command = [installed / "bin" / "labkit", "check", "--budget", "small", folder / NOTEBOOK]
    checked = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert checked.stdout.splitlines()[-1] == "3 of 12 passed (1 correct so far)"  # 1.4 needs 1.5
