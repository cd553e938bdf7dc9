"""A project's report names the log entry, attribute or message class that causes a failure."""

import re

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of
from labkit.figures.diagrams.failure import failure_html
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from tests.labs.projects import project_of
from tests.testkit.cards import first_screen_of, text_of
from tests.testkit.project_folders import program_of

pytestmark = pytest.mark.slow


def failure(id, selected, *edits):
    """Return the first failure of a check or a milestone on the edited reference solution."""
    lab = project_of(id)
    loaded = bundle_of(lab, Section("program.py", apply_edits(program_of(lab, "reference"), edits))).load()
    checks = [check for check in lab.checks_over(loaded.given) if selected in (check.name, check.exercise)]
    verdicts = (run_check(check, LocalProgram(loaded.namespace)) for check in checks)
    return next(verdict for verdict in verdicts if not verdict.passed)


def after(statement, addition):
    return statement, f"{statement}; {addition}"


def first_lines(verdict):
    return " ".join(" ".join(str(Report(verdict.check.exercise, (verdict,))).splitlines()[:30]).split())


@pytest.mark.lab("26")
def test_an_exception_in_apply_shows_its_entry():
    edit = "not self.serves(command.keys[0])", "self.config.shards[shard_of(command.keys[0])] != self.group"
    verdict = failure("26", "26.3", edit)
    assert re.search(r"g\d\w applies c\d#\d+ .{,40} raises KeyError", first_lines(verdict))
    card = text_of(first_screen_of(failure_html(verdict.counterexample)))
    assert re.search(r"applies c\d#.*\n⇒ raises KeyError", card)


@pytest.mark.lab("26")
def test_a_leftover_shard_names_its_attribute():
    keeps = after("self.send_to_group(self.config.shards[shard], install)", "self.sent[shard] = install")
    verdict = failure("26", "26.4", after("self.outgoing: list[int] = []", "self.sent = {}"), keeps)
    assert "in its attribute `sent`" in verdict.what


@pytest.mark.lab("26")
def test_growing_state_names_its_attribute():
    keeps = after("[command.client] = answer", "self.seen.append(command)")
    verdict = failure("26", "static_costs", after("self.outgoing: list[int] = []", "self.seen = []"), keeps)
    assert "`seen` grew the most" in verdict.what


@pytest.mark.lab("25")
def test_a_large_raft_server_names_its_attribute():
    keeps = after(
        "self.on_client_request(message.command)", "self.seen = (*getattr(self, 'seen', ()), message)"
    )
    assert "`seen` takes" in failure("25", "bounded_storage", keeps).what


@pytest.mark.lab("24")
def test_a_large_replica_names_its_attribute():
    keeps = after("self.store.apply(request.command))", "self.seen.append(request.sequence * 1000)")
    verdict = failure("24", "24.1", after("self.view = INITIAL_VIEW", "self.seen = []"), keeps)
    assert re.search(r"the limit is 5,000; `seen` takes [\d,]+ bytes", verdict.what)


@pytest.mark.lab("24")
def test_too_many_bytes_name_their_message_class():
    always = "if self.synced_view < self.view.number:\n            sessions", "if True:\n            sessions"
    goes_on = (
        "sessions))\n            return",
        "sessions))\n        if self.synced_view < self.view.number: return",
    )
    verdict = failure("24", "replication_costs", always, goes_on)
    assert re.search(r"\d+ Transfer messages make up \d+% of that", verdict.what)


@pytest.mark.lab("24")
def test_a_storm_of_retries_names_its_message_class_and_not_the_ping_timer():
    verdict = failure(
        "24",
        "replication_costs",
        (" or not self.is_new(request):", ":"),
        ("elif request not in self.log.values():", "else:"),
        ("forward.index > self.executed", "forward.index == self.executed + 1"),
        ('"tick", PING_MS', '"tick", 45'),
    )
    assert re.search(r"message storm; of its [\d,]+ messages, .*\d are Forward", verdict.what)
    assert "cycle" not in first_lines(verdict)
