"""Ordinary Python works, or the report's first line names the cause. The grader reaches the same verdict."""

import logging
import shutil
import sys
import warnings
from collections.abc import Iterator
from pathlib import Path

import pytest

from grading.authoring.programs import open_project
from grading.content.course import CourseLab
from grading.untrusted.judge import LabJudge, judging
from grading.untrusted.leftover_state import LeftoverState
from labkit.course.checking.runner import check_bundle
from labkit.course.program.projects.project import program_bundle
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.testing.verdicts.explanation import look_at
from tests.grading.untrusted.counter_programs import case, checked
from tests.testkit.counter_project import COURSE

BUG = "; self.total += 1"
MEMO = "CACHE = {}\ndef f(n):\n if n not in CACHE:\n  CACHE[n] = n * 2\n return CACHE[n]"


HARMLESS = {
    "constants": case("T['a'], P.match('a'), C.n", "import re, types, dataclasses\nP = re.compile('a')\n"
        "T = types.MappingProxyType({'a': (1,)})\n@dataclasses.dataclass(frozen=True)\n"
        "class K:\n n: int = 1\nC = K()"),
    "a read-only table": case("self.TABLE[1]", members="TABLE = {1: [2]}"),
    "a pure cache": case("f(request.id)", "from functools import cache\n@cache\ndef f(n): return (n,)"),
    "an unmodified cached list": case("f(1)[0]",
        "import functools\n@functools.lru_cache\ndef f(n): return [n]"),
    "a memo dict": case("f(request.id)", MEMO),
    "a memo argument": case("f(request.id)", "def f(n, memo={}):\n return memo.setdefault(n, n * 2)"),
    "a clock that is switched off": case("DEBUG and print(time.time())", "import time\nDEBUG = False"),
    "a printed clock": case("print(time.time())", "import time"),
    "a stored time stamp": case("self.at = clock(), datetime.now()",
        "from time import monotonic as clock\nfrom datetime import datetime"),
    "a seeded generator": case("assert isinstance(self.random, Random); Random(1).random()",
        "from random import Random"),
    "dates": case("assert isinstance(date(2020, 1, 1) + timedelta(1), date)", "from datetime import *"),
    "a consumed generator": case("list(self.parts())", members="def parts(self):\n yield 1"),
    "an extended send": case(members="def send(self, peer, message):\n super().send(peer, message)"),
    "a main block": case(top="if __name__ == '__main__':\n raise SystemExit"),
}  # fmt: skip
OUTPUT = {
    "warnings": case("warnings.warn('hello')", "import warnings\nwarnings.simplefilter('error')"),
    "the root logger": case("logging.warning('hello')", "import logging"),
    "basicConfig": case("logging.info('hello')", "import logging\nlogging.basicConfig(level=logging.INFO)"),
    "a named logger": case("log.error('hello')", "from logging import getLogger\nlog = getLogger('raft')"),
    "a handler": case("log.debug('hello')", "import logging, sys\nlog = logging.getLogger('raft')\n"
        "log.setLevel('DEBUG')\nlog.addHandler(logging.StreamHandler(sys.stdout))"),
    "a log file": case("logging.error('hello')",
        "import logging\nlogging.basicConfig(filename='/no/such.log')"),
    "a rotating file": case("log.error('hello')", "import logging.handlers\nlog = logging.getLogger()\n"
        "log.addHandler(logging.handlers.RotatingFileHandler('/no/such.log', maxBytes=9))"),
    "dictConfig": case("logging.info('hello')",
        "import logging.config\nlogging.config.dictConfig({'version': 1,"
        "'handlers': {'h': {'class': 'logging.StreamHandler'}}, 'root': {'level': 10, 'handlers': ['h']}})"),
    "stderr": case("print('he', 'llo', sep='', file=sys.stderr)", "import sys"),
    "an imported stderr": case("stderr.write('hello')", "from sys import stderr"),
    "pprint": case("pprint(['hello'])", "from pprint import pprint"),
}  # fmt: skip
WARNED = {
    "random.uniform()": case("self.wait = r.uniform(1, 2)", "import random as r"),
    "random.Random": case("self.wait = R.randint(1, 2)", "import random\nR = random.Random()"),
    "uuid.uuid4()": case("self.name = uuid.uuid4().hex", "import uuid"),
}
FAILING = {
    "Counter defines __init__": case(members="def __init__(self): pass"),
    "ZeroDivisionError": case(top="LIMIT = 1 // 0\nclass Other:\n limit = LIMIT"),
    "Counter.on_message is async": case().replace("def on_message", "async def on_message"),
    "Counter.on_message is a generator": case("yield"),
    "calls add, which is async": case("self.add()" + BUG, members="async def add(self): pass"),
    "calls add, which is a generator": case("self.add()" + BUG, members="def add(self): yield"),
    "Counter.peers has the name of the kit's": case(members="def peers(self): pass"),
    "replaces the kit's method send": case(members="def send(self, message): pass"),
    "overwrites self.send": case("self.send = []"),
    "overwrites self.storage": case("self.storage = {}; self.storage.save(a=1)"),
    "overwrites self.now_ms": case("self.now_ms = 0"),
    "overwrites self.id": case("self.id = 0" + BUG),
    "redefines Sum": case(top="@message\nclass Sum:\n total: int"),
    "modified SEEDED": case("SEEDED.random()", "import random\nSEEDED = random.Random(0)"),
    "modified LATER": case("LATER.random()", "import random\nLATER = random.Random()\nLATER.seed(0)"),
    "modified COUNT": case("global COUNT; COUNT += 1", "COUNT = 0"),
    "modified Counter.seen": case("self.seen.append(1)", members="seen = []"),
    "modified Counter.Inner.n": case("self.Inner.n += 1", members="class Inner:\n n = 0"),
    "modified Log.items": case("Log().items.append(1)", "import abc\nclass Log(abc.ABC):\n items = []"),
    "argument items of Log.__init__": case("Log().items.append(1)",
        "class Log:\n def __init__(self, items=[]): self.items = items"),
    "argument past of Counter.add": case("self.add()",
        members="@staticmethod\ndef add(past=[]): past.append(1)"),
    "variable n of f": case("f()",
        "def make():\n n = 0\n def f():\n  nonlocal n\n  n += 1\n return f\nf = make()"),
    "modified f.calls": case("f.calls += 1", "def f(): pass\nf.calls = 0"),
    "a cached result of f": case("f().append(1)", "from functools import cache\n@cache\ndef f(): return []"),
    "modified next_id": case("next_id()", "import itertools\nnext_id = itertools.count().__next__"),
    "modified TURNS": case("next(TURNS)", "import itertools\nTURNS = itertools.cycle(range(9))"),
    "modified STATE": case("STATE.inner.n += 1",
        "from types import SimpleNamespace as S\nSTATE = S(inner=S(n=0))"),
    "modified STATS": case("STATS.n += 1",
        "from dataclasses import dataclass\n@dataclass(slots=True)\nclass S:\n n: int = 0\nSTATS = S()"),
    "modified FIRST": case("f(request.id, self.id)",
        "FIRST = {}\ndef f(n, id):\n return FIRST.setdefault(n, id)"),
    "modified SEEN": case("f(request.id)",
        "SEEN = {}\ndef f(n):\n if n in SEEN:\n  return True\n SEEN[n] = 1\n return False"),
}  # fmt: skip


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> CourseLab:
    return open_project("92", Path(shutil.copytree(COURSE, tmp_path_factory.mktemp("python") / "course")))


@pytest.fixture(scope="module")
def judge(lab: CourseLab) -> Iterator[LabJudge]:
    with judging(lab, "process") as running:
        yield running


@pytest.mark.parametrize("name", HARMLESS)
def test_harmless_code_passes_without_a_warning(lab: CourseLab, name: str) -> None:
    report = checked(lab, HARMLESS[name])
    assert (report.passed, report.warnings) == (True, ()), str(report)


@pytest.mark.parametrize("name", HARMLESS)
def test_harmless_code_does_not_hide_a_protocol_bug(lab: CourseLab, name: str) -> None:
    report = checked(lab, HARMLESS[name].replace("+ request.amount", "+ 100"))
    assert report.summary == "✗ 92.1: the reply is the sum so far"


@pytest.mark.parametrize("name", OUTPUT)
def test_output_is_shown_under_its_step_and_nowhere_else(
    lab: CourseLab, name: str, capfd: pytest.CaptureFixture[str]
) -> None:
    def settings() -> list[object]:
        known = logging.root.manager.loggerDict
        return [logging.root.level, *logging.root.handlers, *known, *warnings.filters, sys.stdout, sys.stderr]

    before = settings()
    report, again = checked(lab, OUTPUT[name]), checked(lab, OUTPUT[name])
    assert (report.passed, report.warnings) == (True, ()), str(report)
    for verdict in (*report.verdicts, *again.verdicts):
        assert [["hello" in line for line in lines] for _, lines in verdict.printed] == [[True], [True]]
    assert settings() == before
    assert capfd.readouterr() == ("", "")


def test_logging_outside_a_handler_is_bounded(lab: CourseLab, capfd: pytest.CaptureFixture[str]) -> None:
    assert checked(lab, case("N", "import logging\nN = [logging.error('x') for _ in range(999)]")).passed
    assert len(capfd.readouterr().err.splitlines()) == 21


@pytest.mark.parametrize("call", WARNED)
def test_nondeterminism_in_a_passing_program_gets_one_warning(lab: CourseLab, call: str) -> None:
    report = checked(lab, WARNED[call])
    assert report.passed
    assert [call in warning for warning in report.warnings] == [True]


@pytest.mark.filterwarnings("ignore:coroutine 'Counter.add' was never awaited")  # one of the mistakes
@pytest.mark.parametrize("cause", FAILING)
def test_the_first_line_of_the_only_failure_names_the_cause(lab: CourseLab, cause: str) -> None:
    report = str(checked(lab, FAILING[cause]))
    assert cause in report.splitlines()[0]
    assert (report.count("✗"), report.count("look at")) == (1, 0)


@pytest.mark.slow
def test_the_grader_passes_the_same_programs(lab: CourseLab, judge: LabJudge) -> None:
    for name, source in (HARMLESS | OUTPUT | WARNED).items():
        verdicts = judge.verdicts(program_bundle(lab.lab, source), {"adds_up"}, lambda _: "seed", "small")
        assert [verdict.status for verdict in verdicts] == ["passed"], (name, verdicts[0].what)


@pytest.mark.slow
def test_the_grader_names_the_same_causes(lab: CourseLab, judge: LabJudge) -> None:
    for cause, source in FAILING.items():
        (verdict,) = judge.verdicts(program_bundle(lab.lab, source), {"adds_up"}, lambda _: "seed", "small")
        assert (verdict.status, look_at(verdict)) == ("failed", ""), cause
        assert cause in verdict.what.splitlines()[0]


@pytest.mark.slow
def test_the_graders_own_work_on_a_large_table_is_no_hang(lab: CourseLab, judge: LabJudge) -> None:
    source = case("TABLE[1]", "TABLE = [[n] for n in range(400_000)]")
    (verdict,) = judge.verdicts(program_bundle(lab.lab, source), {"adds_up"}, lambda _: "seed", "small")
    assert verdict.status == "passed", verdict.what


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "top"),
    [
        ("raise ValueError(R.random())", "R = random.Random()"),
        ("raise ValueError(SALT)", "SALT = random.Random().random()"),
        ("raise ValueError(random.Random().random())", ""),
        ("random.seed(); raise ValueError(random.random())", ""),
    ],
)
def test_an_unseeded_generator_gets_the_same_verdict_every_time(
    lab: CourseLab, judge: LabJudge, line: str, top: str
) -> None:
    bundle = program_bundle(lab.lab, case(line, f"import random\n{top}"))
    first, second = (judge.verdicts(bundle, {"adds_up"}, lambda _: "seed", "small")[0].what for _ in range(2))
    assert "ValueError: 0." in first
    assert first == second


@pytest.mark.parametrize(
    "name", ["constants", "a stored time stamp", "a pure cache", "a named logger", "an imported stderr"]
)
def test_the_grader_can_reuse_the_process_of_a_program_without_state(lab: CourseLab, name: str) -> None:
    assert LeftoverState(program_bundle(lab.lab, (HARMLESS | OUTPUT)[name]).load().namespace).prepare_reuse()


def test_a_load_error_in_an_unrelated_cell_does_not_hide_a_failure(lab: CourseLab) -> None:
    cells = (Section("cell 1", "class Unused:\n x = 1 / 0"), Section("cell 2", case("pass" + BUG)))
    report = check_bundle(lab.lab, Bundle(lab.lab.given_source, cells), "92.1")
    assert report.summary == "✗ 92.1: the reply is the sum so far"
    assert "ZeroDivisionError" in report.warnings[0]


def test_a_load_error_in_a_cell_that_defines_a_needed_class_comes_first(lab: CourseLab) -> None:
    cells = (
        Section("cell 1", "class Base:\n x = 1 / 0"),
        Section("cell 2", case().replace("(Node)", "(Base)")),
    )
    report = check_bundle(lab.lab, Bundle(lab.lab.given_source, cells), "92.1")
    assert report.summary == "✗ 92.1: a cell did not load: cell 1: ZeroDivisionError: division by zero"
    assert len(report.verdicts) == 1
