"""A project's checks in workers give the results of one process, whatever happens to a worker."""

import json
import re
import shutil
import sys
from zipfile import ZipFile

import pytest

from labkit import check, check_project
from labkit.__main__ import main
from labkit.course.checking import worker_pool, workers
from labkit.course.files.folder import HOME_PAGE
from labkit.course.program.cell_recorder import recorder
from labkit.course.study.home_page import write_home_page
from tests.labkit.course.project_kernel import file, lab  # noqa: F401
from tests.testkit.mirror import FORGETFUL, REFERENCE

pytestmark = pytest.mark.slow

CHECKS = """
from labkit import System, checks, expect, scenarios

def run_counter(program, name):
    program.call("prepare", name)

    def play(run):
        for _ in range(3):
            run.run(5)
            run.crash("n1")
            run.restart("n1")
        expect(run.observe("n1")["count"] == 0, "the count is not 0")

    scenarios(program, System.of(1, "Counter"), play, runs=1)
""" + "".join(
    f'\n@checks("93.{1 + number // 3}", "check {name}")\ndef {name}(program): run_counter(program, "{name}")'
    for number, name in enumerate("abcdef")
)
PROGRAM = """
import os, sys
from labkit import Node
SEEN = set()
print("loading")

def prepare(name):
    {prepare}

class Counter(Node):
    def on_start(self):
        self.count = 0
        {start}

    def unused(self):
        return prepare  # the loader keeps only what a class needs
"""


@pytest.fixture
def started(monkeypatch):
    """The worker processes that have been started, on a machine that fits two."""
    processes = []
    start = worker_pool._started
    monkeypatch.setattr(worker_pool, "_started", lambda size: processes.append(start(size)) or processes[-1])
    monkeypatch.setattr(workers, "PROCESSES", None)
    monkeypatch.setattr(workers, "worker_count", lambda _: 2)
    monkeypatch.setattr(sys, "gettrace", lambda: None)
    yield processes
    assert all(process.returncode is not None for process in processes)


@pytest.fixture
def run(tmp_path, monkeypatch, capsys, started):
    """Run ``labkit check``, and return its status, stdout, stderr and saved counterexamples."""
    folder = tmp_path / "labs" / "93_counter"
    folder.mkdir(parents=True)
    (folder / "checks.py").write_text(CHECKS)
    (folder / "given.py").write_text("")
    project = {"file": "counter.py", "classes": ["Counter"], "milestones": ["93.1", "93.2"]}
    (folder / "project.json").write_text(json.dumps(project))
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.chdir(folder)

    def run(*options, prepare="pass", start="pass", remember=False):
        if not remember:
            shutil.rmtree(tmp_path / ".labkit", ignore_errors=True)
        (folder / "counter.py").write_text(PROGRAM.format(prepare=prepare, start=start))
        status = main(["check", "counter.py", *options])
        saved = {path: path.read_text() for path in tmp_path.glob(".labkit/**/????????.json")}
        return status, *capsys.readouterr(), saved

    return run


@pytest.mark.parametrize(
    ("code", "shown"),
    [
        ({"prepare": "print('é', name); print(name, file=sys.stderr)"}, "é a\né b\né c\n"),
        ({"start": "print('starting'); self.count = 1"}, "starting"),
        ({"start": "SEEN.add(1)"}, "all simulated nodes share"),
        ({"start": "breakpoint()"}, "A breakpoint was ignored"),
        ({"start": "exit()"}, "0 of 2 passed"),
    ],
)
def test_workers_give_the_output_and_counterexamples_of_one_process(run, started, code, shown):
    alone = run("-j", "1", **code)
    assert shown in alone[1]
    assert not started
    assert run(**code) == alone
    assert len(started) == 2


def failing(names):
    """Return code that prints the name of each check, and fails those in `names`."""
    return f"print('ran', name); assert name not in {names!r}"


def ran(output):
    return "".join(re.findall("^ran (.)$", output, re.MULTILINE))


def test_only_a_run_that_stops_at_a_failure_starts_with_the_previous_one(run):
    for options, wrong, order, result in [
        (["-x"], "c", "abc", "2 of 3 checks passed"),
        (["-x"], "c", "c", "the check that failed last time ran first, and still does not pass"),
        ([], "c", "abcdef", "2 of 3 checks passed"),
        (["-x"], "b", "cab", "2 of 3 checks passed"),
        (["-x"], "", "bacdef", "all 3 checks passed"),
        (["-x"], "", "abcdef", "all 3 checks passed"),
    ]:
        status, output, *_ = run(*options, prepare=failing(wrong), remember=True)
        assert (status, ran(output)) == (bool(wrong), order)
        assert f"93.1: {result}" in output


def test_a_syntax_error_does_not_erase_the_previous_failure(run):
    run("-x", prepare=failing("c"))
    run("-x", prepare="(", remember=True)
    assert ran(run("-x", prepare=failing("c"), remember=True)[1]) == "c"


@pytest.mark.usefixtures("lab")  # it resets the recorder afterwards
def test_a_notebook_retries_a_failure_first_except_in_a_full_or_strict_run(run, capsys, monkeypatch):
    run(prepare=failing("c"))
    recorder.__init__()
    recorder.note("from given import *", "setup-93-1")
    report = check("93.1")
    assert ran(capsys.readouterr().out) == "c"
    assert all("0 of 3" not in view and "ran first" in view for view in report._repr_mimebundle_().values())

    check_project()
    assert ran(capsys.readouterr().out) == "abcdef"

    monkeypatch.setenv("LABKIT_STRICT", "1")
    with pytest.raises(AssertionError):
        check("93.1")
    assert ran(capsys.readouterr().out) == "abc"


@pytest.mark.parametrize(
    ("options", "is_traced", "count"),
    [(["--seeds", "2"], False, 2), ([], True, 0), (["-x"], True, 0), (["-j", "3"], True, 3)],
)
def test_the_number_of_workers(run, started, monkeypatch, options, is_traced, count):
    monkeypatch.setattr(sys, "gettrace", lambda: print if is_traced else None)
    assert run(*options)[0] == 0
    assert len(started) == count


@pytest.mark.parametrize("options", [[], ["-x", "-j", "1"]])
def test_a_killed_worker_changes_no_verdict(run, started, monkeypatch, options):
    send_task = worker_pool._Worker.send_task

    def kill_first(worker):
        if worker.process is started[0]:
            worker.process.kill()
        send_task(worker)

    monkeypatch.setattr(worker_pool._Worker, "send_task", kill_first)
    assert run(*options) == run("-j", "1")


@pytest.mark.parametrize("broken", [(worker_pool, "WORKER_CODE", "pass"), (sys, "executable", "/missing")])
def test_checks_run_in_this_process_if_no_worker_starts(run, monkeypatch, broken):
    monkeypatch.setattr(*broken)
    assert run() == run("-j", "1")


def test_checks_run_in_this_process_if_no_worker_fits(run, started, monkeypatch):
    monkeypatch.setattr(workers, "free_bytes", lambda: 50 << 20)
    assert "2 of 2 passed" in run()[1]
    assert not started


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux limits a worker's memory")
@pytest.mark.parametrize(
    ("megabytes", "ample", "status", "summary"),
    [
        (80, 768, 0, "2 of 2 passed"),
        (200, 768, 2, "93.1 was not checked: it needs more than the 160 MB of memory"),
        (200, 160, 1, "0 of 2 passed (1 not run)"),
    ],
)
def test_a_large_check_runs_alone_and_fails_only_if_the_memory_was_ample(
    run, started, monkeypatch, megabytes, ample, status, summary
):
    monkeypatch.setattr(worker_pool, "AMPLE_BYTES", ample << 20)
    monkeypatch.setattr(workers, "WORKER_BYTES", 80 << 20)
    monkeypatch.setattr(workers, "free_bytes", lambda: workers.PARENT_BYTES + (160 << 20))
    code, out, err, _ = run(
        prepare=f"if name == 'b': data = b'x' * ({megabytes} << 20); sum(range(5_000_000))"
    )
    assert code == status
    assert summary in out + err
    assert len(started) > 2


@pytest.fixture(params=["at its start", "in its check"])
def out_of_memory(request, started, monkeypatch):
    """Imitate an out-of-memory killer that ends every worker."""
    monkeypatch.setattr(worker_pool, "free_bytes", lambda: 17 << 20)
    if request.param == "at its start":
        monkeypatch.setattr(worker_pool, "WORKER_CODE", "import signal; signal.raise_signal(signal.SIGKILL)")
    else:
        monkeypatch.setattr(worker_pool._Worker, "send_task", lambda worker: worker.process.kill())


@pytest.mark.parametrize("command", [check_project, lambda: check("91.1")])
def test_a_lack_of_memory_gives_no_verdict_in_a_notebook(file, out_of_memory, monkeypatch, capsys, command):
    monkeypatch.setattr(workers, "free_bytes", lambda: 17 << 20)
    file.write_text(REFERENCE)
    with pytest.raises(worker_pool.NotEnoughMemory, match=r"91.1 was not checked.*memory \(17 MB are free"):
        command()
    assert "✗" not in capsys.readouterr().out
    assert not list(file.parents[2].glob(".labkit/**/*.json"))


@pytest.mark.parametrize("options", [[], ["-x"], ["-j", "2"], ["--seeds", "2"]])
def test_a_lack_of_memory_gives_no_verdict_in_a_terminal(run, out_of_memory, tmp_path, options):
    status, out, err, _ = run(*options)
    assert status == 2
    assert "lack of memory" in err
    assert "✗" not in out
    assert not list(tmp_path.glob(".labkit/**/*.json"))


def test_a_lack_of_memory_leaves_a_hand_in_file_without_failures(file, out_of_memory, capsys):
    file.write_text(REFERENCE)
    assert main(["hand-in", "91"]) == 2
    assert "lack of memory" in capsys.readouterr().err
    with ZipFile(next(file.parent.glob("*.zip"))) as archive:
        contents = b"".join(map(archive.read, archive.namelist()))
    assert b"def on_start" in contents
    assert b'"failed"' not in contents


@pytest.mark.parametrize("command", [check_project, lambda: main(["hand-in", "91"])])
def test_the_milestones_share_their_workers(file, started, capsys, command):
    file.write_text(REFERENCE)
    command()
    assert "2 of 2" in capsys.readouterr().out
    assert len(started) == 2


def test_the_home_page_shows_the_results_of_a_hand_in(file):
    root = file.parents[2]
    write_home_page(root)
    for program, shown in ((FORGETFUL, "1/2"), (REFERENCE, "2/2")):
        file.write_text(program)
        main(["hand-in", "91"])
        assert shown in (root / HOME_PAGE).read_text(encoding="utf-8")
