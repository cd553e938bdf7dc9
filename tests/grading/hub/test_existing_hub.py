"""The profile and the nbgitpuller recipe of docs/hub.md, on a stock JupyterHub with a URL prefix."""

import re
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from grading.content.course import ROOT
from grading.hub.install import Layout, install_proxy
from tests.browser.installation import install
from tests.grading.hub.private_machine import lacking, private_machine, wait_for
from tests.grading.hub.student_browser import Student, chromium_on

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.skipif(bool(lacking()), reason=lacking())]
PAGE = (ROOT / "docs/hub.md").read_text(encoding="utf-8")
HUB = "http://127.0.0.1:8000/campus"
LAB_00 = "distributed-systems/labs/00_start_here/00_start_here.ipynb"
STOCK = """
c.JupyterHub.bind_url = "{hub}"
c.JupyterHub.authenticator_class = "dummy"
c.JupyterHub.spawner_class = "simple"
c.ConfigurableHTTPProxy.command = ["env", "NODE_PATH=/usr/share/nodejs", "{proxy}"]
c.SimpleLocalProcessSpawner.home_dir_template = "{folder}/home/{{username}}"
c.Spawner.cmd = ["{environment}/bin/jupyterhub-singleuser"]
c.Spawner.args = ["--allow-root", "--LabApp.expose_app_in_browser=True"]
c.Spawner.notebook_dir = "~/work"
c.Spawner.default_url = "/lab/tree/statistics"
c.Spawner.http_timeout = 200
"""


def test_a_student_pulls_the_course_and_keeps_their_other_files_and_settings(tmp_path):
    environment = course_environment(tmp_path)
    (tmp_path / "home/ada/work/statistics").mkdir(parents=True)
    repository = tmp_path / "handout.git"
    subprocess.run(["git", "init", "--quiet", "--bare", repository], check=True)
    link = code_block("git-pull?").strip().removeprefix("HUB").replace("REPOSITORY", repository.as_uri())
    profile = code_block("apply_profile").replace("/opt/labkit", str(environment))
    profile = profile.replace("/srv/course", "~/work/.distributed-systems-handout")
    publish(repository, "00")

    with stock_hub(tmp_path, environment, profile) as browser:
        ada = Student(browser, "ada", "any", HUB)
        ada.log_in(link)
        ada.page.select_option("select[name=profile]", "labkit")
        ada.page.click("#spawn_form [type=submit]", no_wait_after=True)
        assert "Messages" not in ada.first_page()
        listing = ada.page.evaluate("jupyterapp.serviceManager.contents.get('')")["content"]
        assert {entry["name"] for entry in listing} == {"distributed-systems", "statistics"}
        assert ada.page.evaluate("jupyterapp.docRegistry.defaultWidgetFactory('notes.md').name") == "Editor"

        ada.page.locator(".jp-MarkdownViewer a[href*='00_start_here.ipynb']").first.click()
        ada.page.wait_for_function("path => jupyterapp.shell.currentWidget.context.path === path", arg=LAB_00)
        ada.open(LAB_00)
        assert ada.evaluate("sys.prefix", before="import sys") == str(environment)
        ada.edit({ada.notebook.cells()[-2]["id"]: "# my own text"})
        assert ada.run_cell("from labkit.notebook.front_end import *; print(save_notebook())") == "True\n"
        ada.page.locator(".jp-Notebook a[href*='HOME.md']").first.click()
        ada.first_page()

        publish(repository, "01")
        ada.page = ada.page.context.new_page()  # the first tab still holds the course's workspace
        ada.page.set_default_timeout(120_000)
        ada.page.goto(HUB + link)
        assert "Messages" in ada.first_page()
        assert "# my own text" in (tmp_path / "home/ada/work" / LAB_00).read_text()


def code_block(containing):
    (block,) = (block for block in re.findall(r"(?s)```\w*\n(.*?)```", PAGE) if containing in block)
    return block


def course_environment(folder):
    """Install the course, JupyterHub and nbgitpuller, and borrow the other packages from this environment."""
    environment = install(folder)
    subprocess.run(["cp", "-r", Path(sys.prefix, "etc"), environment], check=True)
    (environment / "share").mkdir()
    subprocess.run(["cp", "-r", Path(sys.prefix, "share/jupyter"), environment / "share"], check=True)
    pip = [environment / "bin/python", "-m", "pip", "install", "--quiet", "--no-compile"]
    packages = ["jupyterhub", re.search(r"nbgitpuller==\S+", PAGE)[0]]
    subprocess.run([*pip, "--constraint", ROOT / "constraints.txt", *packages], check=True)
    return environment


def publish(repository, labs):
    script = code_block("git -C handout").replace("00-01", labs).replace("REPOSITORY", repository.as_uri())
    script = script.replace("git -C", "git -c user.name=Test -c user.email=test@example.org -C")
    script = script.replace("labkit-grader", f"'{sys.executable}' -m grading")
    subprocess.run(["sh", "-ec", script], cwd=repository.parent, check=True)


@contextmanager
def stock_hub(folder, environment, settings):
    """Run JupyterHub on a private machine, and yield a browser that can reach it."""
    proxy = install_proxy(Layout(folder))
    stock = STOCK.format(hub=HUB, proxy=proxy, folder=folder, environment=environment)
    (folder / "jupyterhub_config.py").write_text(stock + settings)
    log = folder / "hub.log"
    command = ["env", f"--chdir={folder}", environment / "bin/jupyterhub"]
    with private_machine() as machine, log.open("wb") as output, chromium_on(machine, folder) as browser:
        hub = machine.start(*command, stdout=output, stderr=output)
        wait_for(lambda: hub.poll() is not None or "is now running" in log.read_text(), "the hub")
        assert hub.poll() is None, log.read_text()
        yield browser
    hub.wait()
