"""Checks in worker processes: the same verdicts in order, up to the first failure, and no process left."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import nbformat
import psutil
import pytest
from nbclient import NotebookClient

from labkit.course.checking.runner import check_bundle, in_process, in_workers, run_job
from labkit.course.checking.suite import Job
from labkit.course.files.changes import changes_text
from labkit.course.files.lab import load_lab
from labkit.course.program.projects.project import program_bundle, project_of
from tests.labkit.course.first_lab import bundle_with
from tests.labkit.course.parallel_checks import check_part

ROOT = Path(__file__).resolve().parents[4]
WRONG = "one client at a time", "AtMostOnceServer"


@pytest.fixture(autouse=True)
def course(tmp_path, monkeypatch):
    """Save counterexamples outside the repository."""
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setenv("LABKIT_BUDGET", "small")


@pytest.mark.slow
def test_a_part_that_passes_has_the_report_of_one_process():
    lab = load_lab("01")
    whole = check_bundle(lab, bundle_with(), "1.A", budget="small")
    assert str(check_part(lab, bundle_with(), "1.A", "small")) == str(whole)


@pytest.mark.slow
@pytest.mark.parametrize("platform", ["linux", "emscripten"])
def test_a_part_ends_with_its_first_failure_and_says_how_much_is_left(monkeypatch, platform):
    monkeypatch.setattr(sys, "platform", platform)
    lab = load_lab("01")
    whole = check_bundle(lab, bundle_with(*WRONG), "1.A", budget="small")
    soon = check_part(lab, bundle_with(*WRONG), "1.A", "small")
    first = next(n for n, verdict in enumerate(whole.verdicts, 1) if verdict.status == "failed")
    assert [outcome(v) for v in soon.verdicts] == [outcome(v) for v in whole.verdicts[:first]]
    assert soon.left == len(whole.verdicts) - first > 0
    assert f"{soon.left} more check" in str(soon)
    assert not soon.passed


@pytest.mark.slow
def test_only_a_failure_points_to_changed_requirements(tmp_path, monkeypatch):
    monkeypatch.setattr("labkit.course.checking.workers.PROCESSES", 0)
    shutil.copytree(load_lab("01").folder, tmp_path / "copy" / "labs" / "01_lab")
    lab = load_lab("01", tmp_path / "copy")
    (lab.folder / "01-changes.md").write_text(changes_text("01.ipynb", {"ex-01-7": "pass"}))
    assert "requirements of exercise 1.7 changed" in str(check_part(lab, bundle_with(*WRONG), "1.7", "small"))
    passing = check_part(lab, bundle_with(), "1.7", "small")
    assert (passing.passed, passing.warnings) == (True, ())


@pytest.mark.slow
@pytest.mark.parametrize("executor", [in_process, in_workers])
def test_a_failing_part_points_to_the_changed_requirements_of_its_exercises(executor, tmp_path, monkeypatch):
    monkeypatch.setattr("labkit.course.checking.workers.PROCESSES", 0)
    shutil.copytree(load_lab("01").folder, tmp_path / "copy" / "labs" / "01_lab")
    lab = load_lab("01", tmp_path / "copy")
    (lab.folder / "01-changes.md").write_text(changes_text("01.ipynb", {"ex-01-7": "pass"}))
    report = run_job(Job(lab, bundle_with(*WRONG), "1.A", "small"), executor)
    assert report.warnings == (
        "the requirements of exercise 1.7 changed after you wrote it: see 01-changes.md.",
    )


def outcome(verdict):
    found = verdict.counterexample
    return verdict.check.name, verdict.status, verdict.what, verdict.evidence, found and found.name


def with_answer(text):
    bundle = bundle_with()
    sections = [*bundle.sections, type(bundle.sections[0])("cell mine", text)]
    return type(bundle)(bundle.given, tuple(sections))


@pytest.mark.slow
def test_a_program_that_exits_its_worker_fails_and_the_kernel_survives():
    ends = "import os\nclass AtMostOnceServer(AtMostOnceServer):\n    def on_start(self): os._exit(3)"
    report = check_part(load_lab("01"), with_answer(ends), "1.A", "small")
    assert report.verdicts[-1].status == "failed"
    assert "died: your code made it exit" in report.verdicts[-1].what


LOOPS = """
import sys
from labkit.course.checking import worker_pool, workers
from tests.labkit.course.checking.test_part import with_answer, check_part, load_lab
workers.PROCESSES = 2
started = worker_pool._started
def report_pid(bytes_max):
    process = started(bytes_max)
    print(process.pid, flush=True)
    return process
worker_pool._started = report_pid
loops = "class AtMostOnceServer(AtMostOnceServer):\\n    def on_start(self):\\n        while True: pass"
check_part(load_lab("01"), with_answer(loops), "1.A", "small")
"""


@pytest.mark.slow
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_running_when_the_kernel_is_interrupted_or_killed(how):
    path = os.pathsep.join([str(ROOT), str(ROOT / "tests")])
    with subprocess.Popen(
        [sys.executable, "-c", LOOPS], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
        env={**os.environ, "PYTHONPATH": path},
    ) as kernel:  # fmt: skip
        others = [int(kernel.stdout.readline()) for _ in range(2)]
        assert all(map(is_running, others))
        kernel.send_signal(how)
    assert gone(others)


def gone(pids):
    """Whether all of the processes exit. The long limit is only for a busy machine."""
    return any(not any(map(is_running, pids)) or time.sleep(0.1) for _ in range(600))


def is_running(pid):
    try:
        return psutil.Process(int(pid)).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


class Interactive(NotebookClient):
    """Executes cells as JupyterLab does, with stdin allowed."""

    async def async_start_new_kernel_client(self):
        client = await super().async_start_new_kernel_client()
        client.allow_stdin = True
        return client


class Recording(NotebookClient):
    """Records every output, including those that are cleared later."""

    def output(self, outs, message, *place):
        self.shown = [*getattr(self, "shown", []), str(message["content"].get("data"))]
        return super().output(outs, message, *place)


class RecordingInteractive(Recording, Interactive):
    pass


@pytest.mark.slow
@pytest.mark.parametrize(("client", "grows"), [(Recording, False), (RecordingInteractive, True)])
def test_an_interactive_report_grows_and_the_saved_output_is_one_report(client, grows, tmp_path):
    cells = [nbformat.v4.new_code_cell(section.source) for section in bundle_with().sections]
    cells.append(nbformat.v4.new_code_cell('check("1.A")'))
    notebook = nbformat.v4.new_notebook(cells=cells)
    folder = tmp_path / "labs" / "01_messages_and_failures"
    running = client(notebook, timeout=600, resources={"metadata": {"path": str(folder)}})
    running.execute()
    (output,) = notebook.cells[-1].outputs
    assert output.output_type == "display_data"
    assert "✓ Part 1.A" in output.data["text/plain"]
    assert "more check" not in output.data["text/plain"]
    assert any("more check" in text for text in running.shown) == grows


@pytest.mark.slow
def test_a_later_milestone_points_to_a_projects_changed_requirements(tmp_path, monkeypatch):
    monkeypatch.setattr("labkit.course.checking.workers.PROCESSES", 0)
    shutil.copytree(load_lab("25").folder, tmp_path / "copy" / "labs" / "25_lab")
    lab = load_lab("25", tmp_path / "copy")
    (lab.folder / "25-changes.md").write_text(changes_text("25.ipynb", {"ex-25-1": "pass"}))
    classes = "".join(f"class {name}(Node):\n    x = 1\n" for name in project_of(lab).classes)
    report = check_part(lab, program_bundle(lab, "from labkit import Node\n" + classes), "25.2", "small")
    assert "see 25-changes.md" in str(report)
