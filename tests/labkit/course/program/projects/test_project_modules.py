"""A project's program can import the student's own modules: in checks, the debugger and real clusters."""

import asyncio
import json
import re
import sys

import pytest

from labkit import System, debug, load_project, simulate, start_cluster
from labkit.cluster import Cluster, load_recording
from labkit.course.checking import workers
from labkit.course.checking.check import check, replay
from labkit.course.files.folder import RECORD
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.current import current_bundle
from labkit.course.program.projects.module_search import MODULES_MAX, PROGRAM_BYTES_MAX
from labkit.loading import guarded_execution
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.model_checker.actor import may_use_random
from tests.testkit.mirror import FILE, REFERENCE, copy_project, line_of
from tests.testkit.mirror_modules import ACCOUNTS, MODULES, NODES, PROGRAM, STYLES, with_addition

ANSWER = "ex-91-1"
WORKLOAD = {"c1": [("add", None, 2)]}


@pytest.fixture
def lab(tmp_path, monkeypatch):
    """A kernel in the lab's folder that has run the setup and the starter cell."""
    lab = copy_project(tmp_path)
    monkeypatch.chdir(lab.lab.folder)
    monkeypatch.syspath_prepend(lab.lab.folder)
    monkeypatch.setattr(workers, "PROCESSES", 0)
    for name in ("LABKIT_ROOT", "LABKIT_STRICT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.delitem(sys.modules, "given", raising=False)
    recorder.__init__()
    recorder.note("from given import *", "setup-91-1")
    recorder.note(lab.project.starter, ANSWER)
    yield lab.lab
    recorder.__init__()
    sys.modules.pop("given", None)


def save(lab, files):
    for name, text in files.items():
        (lab.folder / name).parent.mkdir(exist_ok=True)
        (lab.folder / name).write_bytes(text.encode())


def failure(milestone="91.2"):
    report = check(milestone)
    assert report.has_failed
    return " ".join(str(report).split())


@pytest.mark.slow
@pytest.mark.parametrize("style", STYLES)
def test_ordinary_imports_work(lab, style):
    save(lab, STYLES[style] | {"test_mirror.py": "raise SystemExit"})
    names = ("accounts", "protocol", "mirror")
    before = [sys.modules.get(name) for name in names]  # pytest collects tests/testkit/mirror.py as "mirror"
    report = check("91.2")
    assert (report.passed, report.warnings) == (True, ()), report
    assert {one.name for one in current_bundle(lab).modules} == STYLES[style].keys() - {FILE}
    assert [sys.modules.get(name) for name in names] == before


@pytest.mark.parametrize("answer", [NODES, "from nodes import Mirror, Server", "from nodes import *"])
def test_a_program_in_cells_imports_modules_but_not_those_of_its_experiments(lab, answer):
    save(lab, MODULES | {"nodes.py": NODES, "charts.py": "x = 1"})
    recorder.note(answer, ANSWER)
    recorder.note("import charts\nprint(charts.x)", "own")
    try:
        report = check("91.2")
    finally:
        sys.modules.pop("charts", None)
    assert (report.passed, report.warnings) == (True, ()), report
    assert {one.name for one in current_bundle(lab).modules} - {"nodes.py"} == MODULES.keys()


@pytest.mark.parametrize("names", ["Mirror, Server", "*"])
def test_the_starter_cell_does_not_hide_an_imported_class(lab, names):
    save(lab, MODULES | {"nodes.py": NODES})
    starter = recorder.cells()[-1].source
    recorder.note(f"from nodes import {names}", "own")
    recorder.note(starter, ANSWER)
    assert check("91.2").passed


@pytest.mark.slow
def test_an_edited_module_changes_the_digest_and_the_next_check_and_replay(lab):
    save(lab, with_addition("amount += 1"))
    before = current_bundle(lab).digest
    assert "the sums are [2, 7], not [1, 5]" in failure()
    assert not replay("91.2").passed
    save(lab, PROGRAM)
    assert current_bundle(lab).digest != before
    assert replay("91.2").passed
    assert "With your current code, the check passes this scenario" in str(debug("91.2"))
    assert check("91.2").passed


def test_a_bundle_keeps_its_modules_and_a_single_file_keeps_its_encoding(lab):
    save(lab, PROGRAM)
    bundle = current_bundle(lab)
    assert Bundle.from_encoded(bundle.encoded()) == bundle
    save(lab, {FILE: REFERENCE})
    assert list(current_bundle(lab).encoded()) == ["given", "sections"]


def test_a_module_in_a_bundle_cannot_replace_the_given_code():
    main, forged = Section("main.py", "from given import ANSWER"), Section("given.py", "ANSWER = 0")
    assert Bundle("ANSWER = 42", (main,), modules=(forged,)).load().namespace["ANSWER"] == 42


@pytest.mark.parametrize("style", ["plain", "required class"])
def test_load_project_runs_the_modules_and_rerun_reloads_them(lab, style):
    from given import Adder

    save(lab, STYLES[style])
    run = simulate(load_project().Server, 2, client=Adder, workload=WORKLOAD)
    assert [operation.result for operation in run.history] == [2]
    debugger = debug(run)
    save(lab, {"accounts.py": ACCOUNTS.replace("INITIAL[key] = 0", "INITIAL[key] = 10")})
    assert [operation.result for operation in debugger.rerun().history] == [12]


def test_print_in_a_module_is_recorded_as_an_effect_of_the_node(lab, capsys):
    save(lab, with_addition("print('adding', amount)"))
    program = LocalProgram(current_bundle(lab).load().namespace)
    server = program.handle("Server", "n1", (), ("n1", "c1"), "seed")
    server.start({}, 1, 0)
    assert ("print", "adding 2") in server.deliver("c1", program.classes["Add"](2), 0)
    assert capsys.readouterr().out == ""


RAISING = with_addition("amount = account.sum")
LINE = line_of(RAISING["accounts.py"], "account.sum")
END = ACCOUNTS.count("\n") + 1
CLASS = "from labkit import message\n@message\nclass {}: total: int\n"
FAILURES = {
    "handler raises": (RAISING, f"accounts.py, line {LINE}, in added: amount = account.sum"),
    "import raises": ({"accounts.py": ACCOUNTS + "1 / 0"}, f"accounts.py, line {END}, in <module>: 1 / 0"),
    "syntax": ({"accounts.py": ACCOUNTS + "def f(:"}, f"accounts.py, line {END}: SyntaxError"),
    "missing name": ({"accounts.py": ""}, "cannot import name 'INITIAL' from 'accounts'"),
    "undefined name": (with_addition("amount = nothing"), "nothing (in added, accounts.py)"),
    "two message classes": (
        {"accounts.py": ACCOUNTS + CLASS.format("Copy")},
        "protocol.py and accounts.py each define a class Copy",
    ),
    "given message class": (
        {"accounts.py": ACCOUNTS + CLASS.format("Sum")},
        "the given code and accounts.py each define a class Sum",
    ),
    "class not imported": ({FILE: "import nodes\nx = 1", "nodes.py": NODES}, "from nodes import Server"),
    "shared container": (with_addition("SEEN.append(1)", "SEEN = []"), "a node modified accounts.SEEN"),
    "shared class attribute": (with_addition("Account.last = amount"), "a node modified Account.last"),
    "shared global": (with_addition("global last; last = amount"), "a node modified accounts.last"),
    "simulation at import": (
        {"accounts.py": ACCOUNTS + "import labkit\nlabkit.simulate(labkit.Node, 1)"},
        "importing accounts.py starts a simulation or a check",
    ),
}


@pytest.mark.parametrize("case", FAILURES)
def test_a_fault_in_a_module_is_reported_with_its_place(lab, case):
    files, message = FAILURES[case]
    save(lab, PROGRAM | files)
    assert message in failure()


@pytest.mark.parametrize(
    ("statement", "finding"),
    [
        (
            "global last; last = 1",
            f"changes the global 'last', which all nodes share (accounts.py, line {LINE})",
        ),
        ("random.random()", f"through added, uses random (accounts.py, line {LINE})"),
        ("jitter.delay()", "through delay, uses random (jitter.py, line 2)"),
    ],
)
def test_the_lint_follows_calls_into_modules(lab, statement, finding):
    save(lab, with_addition(statement, "import jitter, random"))
    save(lab, {"jitter.py": "import random\ndef delay(): return random.random()"})
    (found,) = LocalProgram(current_bundle(lab).load().namespace).findings(["Server"])
    assert finding in str(found)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no CPU timer")
def test_a_module_that_never_finishes_loading_is_stopped(lab, monkeypatch):
    monkeypatch.setattr(guarded_execution, "CPU_S", 0.1)
    save(lab, PROGRAM | {"accounts.py": ACCOUNTS + "while True: pass"})
    assert f"accounts.py, line {END}, in <module>: while True: pass" in failure()


REFUSED = {
    "missing": ("import log", {}, "imports log, which is not an installed library, and there is no log.py"),
    "wrong case": ("import Accounts", {}, "there is no Accounts.py"),
    "standard": ("import queue", {"queue.py": ""}, "your queue.py has the name of a standard module"),
    "checks": ("import checks", {}, "imports checks, but that name is reserved"),
    "like checks": (
        "import checks_log",
        {"checks_log.py": ""},
        "imports checks_log, but that name is reserved",
    ),
    "like given": ("import given_log", {}, "imports given_log, but that name is reserved"),
    "support": ("import charts", {"support/charts.py": "", "charts.py": ""}, "that name is reserved"),
    "support package": ("from support import charts", {"support/charts.py": ""}, "that name is reserved"),
    "package": ("from parts import log", {"parts/log.py": ""}, "Packages are not supported"),
    "submodule": ("import accounts.more", {}, "accounts.py is a module, not a package"),
    "relative": ("from . import accounts", {}, "relative imports are not supported"),
    "too large": ("import log", {"log.py": "#" * (PROGRAM_BYTES_MAX + 1)}, "log.py is too large"),
    "too large in total": ("import log", {"log.py": "#" * (PROGRAM_BYTES_MAX - 9)}, "200,000 bytes in total"),
}


@pytest.mark.parametrize("case", REFUSED)
def test_an_import_that_cannot_be_handed_in_is_refused(lab, case):
    statement, files, message = REFUSED[case]
    save(lab, PROGRAM | files | {"accounts.py": ACCOUNTS + statement})
    assert message in failure()
    assert "large" in case or f"accounts.py, line {END}, imports" in failure()


@pytest.mark.parametrize(("choice", "is_random"), [("node.random.random()", True), ("4", False)])
def test_the_model_checker_sees_random_choices_in_a_module(lab, choice, is_random):
    main = (
        "import dice\nfrom labkit import Node\nclass Server(Node):\n    def on_start(self): dice.roll(self)"
    )
    save(lab, {FILE: main, "dice.py": f"def roll(node): return {choice}"})
    assert may_use_random(load_project().Server) == is_random


def test_a_module_outside_the_folder_is_refused(lab, tmp_path, monkeypatch):
    (tmp_path / "log.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    save(lab, with_addition("import log"))
    assert "Files in other folders are not handed in" in failure()
    (lab.folder / "log.py").symlink_to(tmp_path / "log.py")
    assert "log.py is a symbolic link" in failure()


def test_a_students_file_that_is_named_like_given_code_is_refused(lab):
    (lab.root / RECORD).parent.mkdir(exist_ok=True)
    (lab.root / RECORD).write_text(json.dumps({"known": {f"labs/{lab.folder.name}/given.py": {}}}))
    save(lab, PROGRAM)
    assert check("91.2").passed
    save(lab, with_addition("import given_log") | {"given_log.py": ""})
    assert "imports given_log, but that name is reserved" in failure()


def test_an_installed_library_can_be_imported(lab):
    save(lab, with_addition("pass", "import pytest"))
    assert check("91.2").passed


def test_the_number_of_modules_is_limited(lab):
    chain = {f"m{n}.py": f"import m{n + 1}" for n in range(1, MODULES_MAX - len(MODULES))}
    last = f"m{len(chain) + 1}.py"
    save(lab, with_addition("pass", "import m1") | chain | {last: "", "extra.py": ""})
    assert check("91.2").passed
    save(lab, {last: "import extra"})
    assert f"imports more than {MODULES_MAX} of your modules" in failure()


@pytest.mark.slow
def test_worker_processes_report_the_same_failure(lab, monkeypatch):
    save(lab, RAISING)
    here = failure()
    monkeypatch.setattr(workers, "PROCESSES", 2)
    assert failure() == here


@pytest.mark.slow
@pytest.mark.parametrize("launcher", ["subprocess", pytest.param("ray", marks=pytest.mark.ray)])
def test_a_cluster_and_its_recording_need_no_files(lab, tmp_path, launcher):
    save(lab, STYLES["in functions"])
    bundle = current_bundle(lab)
    for name in PROGRAM:
        (lab.folder / name).unlink()
    system = System.of({"n1": "Server", "n2": "Mirror"}, client="Adder", workload=WORKLOAD)
    with Cluster(bundle, system, launcher=launcher) as cluster:
        asyncio.run(cluster.until(lambda: cluster.observe("n2").get("total") == 2))
        cluster.save_recording(tmp_path / "run.json")
    recording = load_recording(tmp_path / "run.json")
    assert (recording.bundle, recording.observe("n2")["total"]) == (bundle, 2)


@pytest.mark.slow
@pytest.mark.parametrize("style", STYLES)
def test_start_cluster_runs_a_loaded_project_with_its_changes(lab, style):
    save(lab, STYLES[style])
    project = load_project()
    project.Mirror.NOTE = "changed"

    class Noting(project.Mirror):
        def on_start(self):
            super().on_start()
            self.note = self.NOTE

    roles = {"n1": project.Server, "n2": Noting}
    with start_cluster(roles, client=project.Adder, workload=WORKLOAD, launcher="subprocess") as cluster:
        assert asyncio.run(cluster.until(lambda: cluster.observe("n2").get("total") == 2))
    assert cluster.observe("n2")["note"] == "changed"


USES_SUBSTITUTES = """
import logging, random, time
from datetime import date
from functools import cache
from logging import warning
from random import Random, choice
from time import monotonic
logging.basicConfig(level=logging.INFO)
log = logging.getLogger("mirror")

@cache
def first(items):
    return choice(items)

class Chatty(Server):
    def on_start(self):
        log.info("%s", first((1,)) + Random(1).randrange(1) + random.randrange(1))
        logging.info("%s", date(2020, 1, 1).year)
        warning("%s", monotonic() <= time.monotonic())
        raise KeyError("stop")
"""


@pytest.mark.slow
def test_a_projects_processes_have_the_standard_modules_and_its_lines(lab):
    save(lab, PROGRAM | {FILE: PROGRAM[FILE] + USES_SUBSTITUTES})
    cluster = start_cluster(load_project().Chatty, 1, until_ms=0, launcher="subprocess")
    printed = [event.data for event in cluster.trace.of_kind("print")]
    assert printed == ["INFO:mirror:1", "INFO:root:2020", "WARNING:root:True"]
    assert re.search(rf'  {FILE}, line \d+, in on_start: raise KeyError\("stop"\)', cluster.violation.what)
