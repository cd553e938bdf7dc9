"""Nondeterminism is detected by static analysis and by a second process. Correct nodes pass both."""

import random
import threading
import time
from random import uniform

import pytest
from bugs.bank import PROTOCOLS

from labkit import Node, System, exercise
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.inspection.lint import advice_on, findings_in
from labkit.testing.randomized_testing import portfolio
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.evidence import Cause
from tests.testkit.second_process import differs_in_another_process

COUNT = 0


def _roll():
    return random.random()


class UsesTime(Node):
    def on_timer(self, name):
        self.since = time.time()


class UsesDice(Node):
    def on_timer(self, name):
        self.wait = random.random()


class UsesImportedDice(Node):
    def on_timer(self, name):
        self.wait = uniform(1, 2)


class UsesDiceElsewhere(Node):
    def on_timer(self, name):
        self.wait = _roll()


class UsesThreads(Node):
    def on_start(self):
        threading.Thread(target=print).start()


class UsesId(Node):
    def on_start(self):
        self.name = id(self)


class UsesHash(Node):
    def on_start(self):
        self.slot = hash(self.id) % 8


class UsesFiles(Node):
    def on_start(self):
        with open("state.txt") as file:
            self.state = file.read()


class ImportsInside(Node):
    def on_start(self):
        import socket

        self.socket = socket.socket()


class UsesGlobal(Node):
    def on_start(self):
        global COUNT
        COUNT += 1


class SharesAList(Node):
    log = []  # noqa: RUF012 - the mistake under test

    def on_message(self, source, message):
        self.log.append(message)


class HasATable(Node):
    PRICES = {"espresso": 2}  # noqa: RUF012 - never modified

    def on_start(self):
        self.price = self.PRICES["espresso"]


class LoopsOverASet(Node):
    def on_timer(self, name):
        for peer in set(self.peers):
            self.send(peer, None)


@pytest.mark.parametrize(
    ("cls", "what", "instead"),
    [
        (UsesDice, "uses random", "self.random"),
        (UsesImportedDice, "uses uniform of random", "self.random"),
        (UsesDiceElsewhere, "uses random", "self.random"),
        (UsesThreads, "uses threading", "messages and timers"),
        (UsesId, "calls id()", "differs between"),
        (UsesHash, "calls hash()", "hashlib"), (UsesFiles, "calls open()", "self.storage"),
        (ImportsInside, "imports socket", "messages and timers"),
        (UsesGlobal, "changes the global 'COUNT'", "self"),
        (SharesAList, "is one list that all nodes would share", "self.log"),
    ],
    ids=lambda p: p.__name__ if isinstance(p, type) else "",
)  # fmt: skip
def test_static_analysis_reports_the_problem_its_location_and_an_alternative(cls, what, instead):
    found = findings_in(cls)
    assert len(found) == 1
    assert what in str(found[0])
    assert instead in str(found[0])
    assert cls.__name__ in str(found[0])
    assert found[0].line > 20


def test_a_loop_over_a_set_gives_advice_but_no_failure():
    (report,) = advice_on(LoopsOverASet.on_timer)
    assert "loops over a set" in str(report)
    assert "sorted" in str(report)
    assert findings_in(LoopsOverASet) == []


def test_the_time_is_no_finding_since_it_is_simulated():
    assert findings_in(UsesTime) == []


def test_a_read_only_table_is_not_shared_state():
    assert findings_in(HasATable) == []


def test_a_default_that_on_start_replaces_is_shared_only_through_the_class():
    class Server(Node):
        log = []  # noqa: RUF012 - replaced in on_start
        seen = []  # noqa: RUF012 - the mistake under test

        def on_start(self):
            self.log, self.seen = [], []

        def on_message(self, source, message):
            self.log.append(message)
            Server.seen.append(message)

    assert [finding.where for finding in findings_in(Server)] == ["Server.seen"]


def test_an_answer_is_analyzed_when_it_is_defined(capsys):
    class Given(Node):
        pass

    @exercise("9.1", into=Given)
    def on_timer(self, name):
        self.set_timer("election", uniform(150, 300))

    output = capsys.readouterr().out
    assert output.startswith("Exercise 9.1: on_timer uses uniform of random (line ")
    assert "Use a timer range, or self.random." in output


@pytest.mark.parametrize("protocol", PROTOCOLS, ids=lambda p: f"{p.name} {p.bugs[0]}")
def test_correct_protocols_have_no_findings(protocol):
    program = protocol.program()
    for _, role in protocol.system.members:
        assert findings_in(program.role(role)) == []


def test_a_portfolio_warns_about_static_analysis_findings():
    program = LocalProgram({"UsesId": UsesId})
    check = Check("1.1", "t", lambda _: portfolio(program, System.of(2, "UsesId"), events=1_000))
    verdict = run_check(check, program)
    assert verdict.passed
    assert "UsesId.on_start calls id()" in verdict.causes[Cause.NONDETERMINISM]


HEAD = """
from labkit import Node, message
@message
class Rumour:
    text: str
class Teller(Node):
    def on_start(self):
        self.heard = set()
        self.set_timer("tell", 10, 20)
    def on_timer(self, name):
        self.broadcast(Rumour(self.id))
        self.set_timer("tell", 10, 20)
"""
SORTED = (
    HEAD
    + """
    def on_message(self, source, message):
        self.heard.add(message.text)
        self.storage.save(first=sorted(self.heard)[0])
"""
)
UNSORTED = SORTED.replace("sorted(self.heard)[0]", "next(iter(self.heard))")
SYSTEM = System.of(["alice", "bob", "carol", "dave", "eve"], "Teller")


@pytest.mark.slow
def test_a_second_process_detects_state_that_depends_on_set_order():
    report = differs_in_another_process(Bundle(sections=(Section("cell 1", UNSORTED),)), SYSTEM)
    assert report is not None
    assert "did something else in another process" in report
    assert "save" in report
    assert "Use sorted(...)" in report


@pytest.mark.slow
def test_a_second_process_agrees_with_a_deterministic_program():
    assert differs_in_another_process(Bundle(sections=(Section("cell 1", SORTED),)), SYSTEM) is None
