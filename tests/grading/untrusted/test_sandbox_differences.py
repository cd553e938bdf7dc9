"""A local check applies the rules of the grader's sandbox, so a program gets the same verdict in both."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from grading.authoring.answers import read_answers
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.content.course import ROOT, CourseLab, all_labs, open_lab
from grading.untrusted.judge import LabJudge, judging
from labkit.course.checking.runner import check_bundle
from labkit.course.files.given_edits import as_graded
from labkit.course.program.projects.project import program_bundle
from labkit.loading.bundle import Bundle
from labkit.loading.environment.sandbox_rules import PACKAGES, REFUSAL
from labkit.loading.sections import Section
from tests.grading.untrusted.counter_programs import case, checked
from tests.grading.untrusted.markers import needs_sandbox
from tests.testkit.counter_project import COURSE

ALLOWED = {
    # An open file that is collected during a later test would fail that one, so this stays until the exit.
    "the null device": case("print(1, file=OUT)", "import atexit, os\ndef kept(file):\n"
        " atexit.register(file.close)\n return file\nOUT = kept(open(os.devnull, 'w'))"),
    "a file that is switched off": case("DEBUG and open('debug.txt', 'w')", "DEBUG = False"),
    "a caught refusal": case("log()", "def log():\n try: open('debug.txt', 'w')\n except OSError: pass"),
    "a file that may be missing": case("limit()",
        "def limit():\n try: open('no.txt')\n except FileNotFoundError: pass"),
    "a printed traceback": case("log()", "import os, traceback\ndef log():\n traceback.print_stack()\n"
        " try: 1 / 0\n except Exception: traceback.print_exc()"),
    "a print": case("print(request)", "import os"),
    "a database in memory": case("sqlite3.connect(':memory:').close()", "import sqlite3"),
    "a file of Python": case("open(os.__file__).close()", "import os"),
    "a dataset": case("len(ROWS)", "from labkit.testing import dataset_path\n"
        "ROWS = dataset_path('region_round_trips').read_text()"),
    "an import by compiled code": case("datetime.strptime('1', '%m'), pickle.loads(pickle.dumps(request))",
        "import os, pickle\nfrom datetime import datetime"),
    "an optional package": case("tool", "try:\n import mine as tool\nexcept ImportError:\n tool = None"),
    "a lock": case("with threading.Lock(): pass", "import threading"),
    "a late import": case("import os, difflib"),
    "an import by name": case("importlib.import_module('.path', 'os'), importlib.simple.SimpleReader",
        "import importlib\nimport importlib.simple"),
    "the clock outside a handler": case("STARTED", "import time\nSTARTED = time.time()"),
    "the clock in a log": case("logging.log(10, time.time()); logging.exception(time.time())",
        "import logging, time"),
    "the clock in a conditional print": case("request and print(time.time())", "import time"),
    "the clock in a print helper": case("say(1)", "import time\nsay = lambda x: print(time.time(), x)"),
    "the user's name": case("USER", "import getpass\nUSER = getpass.getuser()"),
    "dispatch on a quoted type": case("assert f(1)", "import functools\nfrom numbers import Integral\n"
        "@functools.singledispatch\ndef f(x): pass\n@f.register\ndef _(x: 'Integral'): return True"),
    "evaluated annotations": case("hints(Entry)", "from typing import get_type_hints as hints\n"
        "Index = int\nclass Entry:\n index: 'list[Index]'"),
    "a checker on an empty history": case("assert check_linearizable(History(), Register())",
        "from labkit import History, Register, check_linearizable"),
    "a class made by a call": case("assert Base.__subclasses__()",
        "class Base: pass\nGet = type('Get', (Base,), {})"),
}  # fmt: skip
FORBIDDEN = [
    ("writes a file", case("open('debug.txt', 'a').close()")),
    ("writes a file", case("LOG.close()", "LOG = open('debug.txt', 'w')")),
    ("writes a file", case("tempfile.TemporaryFile().close()", "import tempfile")),
    ("writes a file", case("sqlite3.connect('a.db').close()", "import sqlite3")),
    ("writes a file", case("gzip.open('a.gz', 'wb').close()", "from compression import gzip")),
    ("reads limit.txt", case("open('limit.txt').close()")),
    ("reads limit.txt", case("LIMIT", "from pathlib import Path\nLIMIT = Path('limit.txt').read_text()")),
    ("limit.txt", case("numpy.loadtxt('limit.txt')", "import numpy")),
    ("imports mine", case("mine.LIMIT", "import mine")),
    ("imports mine", case("from mine import LIMIT")),
    ("imports mine", case("importlib.import_module('mine')", "import importlib.util")),
    ("imports mine", case("import_module('mine')", "from importlib import import_module")),
    ("imports checks", case("import checks")),
    ("starts a process", case("subprocess.run(['true'])", "import subprocess")),
    ("writes a file", case("Path('debug.txt').write_text('')", "from pathlib import Path")),
    ("creates a folder", case("os.makedirs('logs', exist_ok=True)", "import os")),
    ("starts a thread", case("with Pool() as pool: pool.submit(int)",
        "from concurrent.futures import ThreadPoolExecutor as Pool")),
    ("an event loop", case("asyncio.new_event_loop().close()", "import asyncio")),
]  # fmt: skip


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> CourseLab:
    return open_project("92", Path(shutil.copytree(COURSE, tmp_path_factory.mktemp("python") / "course")))


@pytest.fixture(scope="module")
def judge(lab: CourseLab) -> Iterator[LabJudge]:
    with judging(lab, "sandbox") as running:
        yield running


@pytest.fixture(autouse=True)
def _among_own_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    Path("limit.txt").write_text("3")
    Path("mine.py").write_text("LIMIT = 3")


@pytest.mark.parametrize("name", ALLOWED)
def test_allowed_code_gets_no_warning(lab: CourseLab, name: str) -> None:
    report = checked(lab, ALLOWED[name])
    assert (report.passed, report.warnings) == (True, ()), str(report)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")  # the unfinished event loop
@pytest.mark.parametrize(("refusal", "source"), FORBIDDEN, ids=[refusal for refusal, _ in FORBIDDEN])
def test_a_forbidden_operation_fails_at_its_line(lab: CourseLab, refusal: str, source: str) -> None:
    report = checked(lab, source)
    assert report.has_failed
    assert re.search(rf"(?s){refusal}, {REFUSAL}.*program\.py, line (4|5|11|12),", report.first.what)
    assert {path.name for path in Path().iterdir()} <= {"limit.txt", "mine.py", "__pycache__"}


@pytest.mark.parametrize("package", ["hypothesis", "jupyterlab", "ray"])
def test_an_installed_package_that_a_grader_may_lack_is_refused(lab: CourseLab, package: str) -> None:
    assert f"imports {package}, {REFUSAL}" in checked(lab, case(package, f"import {package}")).first.what


def test_the_documentation_lists_the_packages_that_a_program_may_import() -> None:
    page = (ROOT / "docs" / "grading.md").read_text(encoding="utf-8")
    assert re.findall(r"`(\w+)`", page.partition("| Packages |")[2].partition("\n")[0]) == list(PACKAGES)


@pytest.mark.parametrize(
    "experiment",
    ["def save():\n open('results.txt', 'w').close()\nsaved = save()", "import mine\nlimit = mine.LIMIT"],
)
def test_an_experiment_in_another_cell_gets_no_warning(lab: CourseLab, experiment: str) -> None:
    cells = (Section("cell 1", experiment), Section("cell 2", case()))
    report = check_bundle(lab.lab, Bundle(lab.lab.given_source, cells), "92.1")
    assert (report.passed, report.warnings, Path("results.txt").exists()) == (True, (), False)


def test_only_a_restricted_program_is_restricted(lab: CourseLab) -> None:
    source = "class Saver:\n def save():\n  import mine\n  open('a.txt', 'w').close()"
    bundle = Bundle(sections=(Section("cell 1", source),))
    restricted = Bundle.from_encoded(as_graded(lab.lab, bundle).encoded())  # as in a tour's processes
    with pytest.raises(ModuleNotFoundError):
        restricted.load().namespace["Saver"].save()
    bundle.load().namespace["Saver"].save()
    assert (Path("a.txt").exists(), restricted.digest) == (True, bundle.digest)


@pytest.mark.slow
@needs_sandbox
def test_the_sandbox_fails_exactly_the_programs_that_fail_locally(lab: CourseLab, judge: LabJudge) -> None:
    for name, source in [*ALLOWED.items(), *FORBIDDEN]:
        (verdict,) = judge.verdicts(program_bundle(lab.lab, source), {"adds_up"}, lambda _: "seed", "small")
        assert verdict.passed == (name in ALLOWED), (name, verdict.what)


@pytest.mark.slow
@needs_sandbox
@pytest.mark.parametrize("package", PACKAGES)
def test_an_allowed_package_works_in_the_sandbox(lab: CourseLab, judge: LabJudge, package: str) -> None:
    source = case(f"assert {package}.__name__", f"import {package}")
    report = checked(lab, source)
    assert (report.passed, report.warnings) == (True, ()), str(report)
    (verdict,) = judge.verdicts(program_bundle(lab.lab, source), {"adds_up"}, lambda _: "seed", "small")
    assert verdict.passed, verdict.what


@pytest.mark.slow
@pytest.mark.parametrize("id", all_labs())
def test_the_rules_refuse_no_stored_right_answer_while_it_loads(id: str) -> None:
    lab = open_lab(id)
    if lab.project:
        programs = [bundle_of(lab, read_program(path)) for path in designs(lab).values()]
    else:
        programs = [answer.bundle(lab) for path in lab.files("right") for answer in read_answers(lab, path)]
        programs.append(lab.program(lab.submitted(), exercises=()))
    for program in programs:
        loaded = as_graded(lab.lab, program).load()
        assert (loaded.problems, loaded.omissions, loaded.missing_names()) == ([], [], [])
