"""Ctrl-C ends a command without a traceback, a process that is left running or a half-written file."""

import json
import shutil
import zipfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from types import SimpleNamespace

import psutil
import pytest

from grading.content.course import ROOT
from labkit.__main__ import main
from labkit.cluster.host.machine import start_time
from tests.labkit.course.own_test_folder import lab  # noqa: F401
from tests.labkit.nodes.mirror_commands import CHECK, HAND_IN, save
from tests.testkit.mirror import NAME, REFERENCE, notebook
from tests.testkit.ray_runs import eventually
from tests.testkit.terminal import TIMEOUT_S, finish, terminal
from tests.testkit.tiny import copy_course

pytestmark = pytest.mark.slow
SWALLOWING = """
    while True:
        try:
            while True:
                try:
                    {}
                except:
                    pass
        except BaseException as error:
            continue"""
ON_EVENT = """
import runpy, signal, sys

def press(event, arguments):
    if event == {event!r} and str(arguments[0]).endswith({subject!r}) and not pressed:
        pressed.append(True)
        signal.raise_signal(signal.SIGINT)

pressed = []
sys.addaudithook(press)
runpy.run_module(sys.argv.pop(1), run_name="__main__")
"""
"""Runs a module, and presses Ctrl-C at an audit event, such as an import or the opening of a file."""


@pytest.fixture
def mark(tmp_path):
    """A statement, and a test of whether it has run. A checked program cannot create a file."""
    path = tmp_path / "mark"
    path.touch()
    return SimpleNamespace(
        statement=f"import os; os.utime({str(path)!r}, (0, 0))", has_run=lambda: path.stat().st_mtime == 0
    )


def press_ctrl_c(child, is_ready):
    """Interrupt the process group once `is_ready()`. Return the exit status after all processes end."""
    assert eventually(is_ready, TIMEOUT_S)
    children = [one.pid for one in psutil.Process(child.pid).children(recursive=True)]
    child.sendintr()
    status, output = finish(child)
    assert "Traceback" not in output
    assert "does not return" not in output
    assert eventually(lambda: not any(map(start_time, children)), TIMEOUT_S)
    return status


def has_workers(child):
    return any("spawn_main" in " ".join(one.cmdline()) for one in psutil.Process(child.pid).children())


@pytest.mark.parametrize(
    "command", [CHECK, (*CHECK, "-x"), (*CHECK, "--seeds", "9"), HAND_IN], ids=lambda one: " ".join(one[2:])
)
def test_a_handler_cannot_swallow_ctrl_c(lab, mark, command):
    save(lab, "pass" + SWALLOWING.format(mark.statement))
    with terminal(lab.lab.folder, *command) as child:
        assert press_ctrl_c(child, mark.has_run) == 130
    if command == HAND_IN:
        with zipfile.ZipFile(lab.lab.folder / "lab91-hand-in.zip") as archive:
            assert archive.testzip() is None


def test_the_top_level_of_a_module_cannot_swallow_ctrl_c(lab, mark):
    save(lab, "pass", "if True:" + SWALLOWING.format(mark.statement))
    with terminal(lab.lab.folder, *CHECK) as child:
        assert press_ctrl_c(child, mark.has_run) == 130


@pytest.mark.parametrize(
    "command", ["labkit progress", "labkit doctor", "labkit check-history x", "labkit demo", "grading exam"]
)
def test_ctrl_c_while_a_command_imports_the_kit(tmp_path, command):
    script = ON_EVENT.format(event="import", subject="labkit.nodes.history")
    with terminal(tmp_path, "-c", script, *command.split()) as child:
        assert finish(child) == (130, "\r\nInterrupted.\r\n")


def test_ctrl_c_in_a_callback_is_not_lost(tmp_path):
    script = (
        "import signal, sys, weakref\n"
        "from labkit.command.interruption import until_interrupted\n"
        "def command():\n"
        "    watched = {1}\n"
        "    reference = weakref.ref(watched, lambda _: signal.raise_signal(signal.SIGINT))\n"
        "    del watched\n"
        "    return 0\n"
        "sys.exit(until_interrupted(command))"
    )
    with terminal(tmp_path, "-c", script) as child:
        assert finish(child) == (130, "\r\nInterrupted.\r\n")


def test_a_file_that_is_being_written_is_finished(tmp_path):
    lab = copy_course(tmp_path)
    (path := lab.lab.folder / "90_tiny.ipynb").unlink()
    script = ON_EVENT.format(event="open", subject=path.name)
    with terminal(tmp_path, "-c", script, "grading", "--root", lab.lab.root, "build", "90") as child:
        assert finish(child)[0] == 130
    assert json.loads(path.read_text())["cells"]


def test_an_interrupted_sample_class_is_removed(tmp_path):
    script = ON_EVENT.format(event="open", subject="submissions.zip")
    with terminal(tmp_path, "-c", script, "grading", "sample", "class") as child:
        assert finish(child)[0] == 130
    assert not (tmp_path / "class").exists()


def test_grade_stops_workers_that_are_still_starting(lab, tmp_path):
    for student in "ada", "bob":
        (folder := tmp_path / "submitted" / student / NAME).mkdir(parents=True)
        (folder / f"{NAME}.ipynb").write_text(notebook(lab, f"{REFERENCE}\nNAME = {student!r}"))
    options = "submitted", "--out", "grades", "--host", "process", "--jobs", "2"
    with terminal(tmp_path, "-m", "grading", "--root", lab.lab.root, "grade", *options) as child:
        assert press_ctrl_c(child, lambda: has_workers(child)) == 1
    assert "Run the same command to resume" in child.logfile_read.getvalue()


def test_soak_stops_its_workers(tmp_path):
    for tree in "labs", "grading/labs":
        shutil.copytree(
            ROOT / tree / "24_primary_backup_project", tmp_path / tree / "24_primary_backup_project"
        )
    with terminal(tmp_path, "-m", "grading", "--root", tmp_path, "soak", "24", "--jobs", "2") as child:
        assert press_ctrl_c(child, lambda: has_workers(child)) == 130


def test_executing_a_notebook_stops_its_kernel(tmp_path, mark):
    endless = f"{mark.statement}\nwhile True: pass"
    script = (
        "import sys, nbformat.v4 as v4\n"
        "from nbclient import NotebookClient\n"
        "from grading.authoring.batch_kernel import run_notebook\n"
        "from labkit.command.interruption import until_interrupted\n"
        f"cells = [v4.new_code_cell({endless!r})]\n"
        "client = NotebookClient(v4.new_notebook(cells=cells), kernel_name='python3')\n"
        "sys.exit(until_interrupted(lambda: run_notebook(client)))"
    )
    with terminal(tmp_path, "-c", script) as child:
        assert press_ctrl_c(child, mark.has_run) == 130


def is_serving(port):
    with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        try:
            connection.request("GET", "/api")
        except ConnectionRefusedError:
            return False
        return connection.getresponse().status == 200


def test_jupyterlab_shuts_down_without_a_question(tmp_path):
    options = "--no-browser", "--ip=127.0.0.1"
    with terminal(tmp_path, "-m", "labkit", "lab", "course", *options, HOME=str(tmp_path)) as child:
        # Jupyter Server prints its URL before it listens, and loses a Ctrl-C while it registers its socket.
        child.expect(r"http://127\.0\.0\.1:(\d+)/")
        port = int(child.match[1])
        assert press_ctrl_c(child, lambda: is_serving(port)) == 0


def test_a_command_can_run_in_another_thread():
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(main, ["check", "01", "--list"]).result() == 0
