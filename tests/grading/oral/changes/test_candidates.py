"""The changes to a program, their diffs, and the probes that tell when a change could matter."""

import ast
import itertools
from types import SimpleNamespace

import pytest

from grading.authoring.mutant_records import MutationKind
from grading.oral.changes.announcements import ENTERS, READS, RECEIVES, TAKES_EFFECT
from grading.oral.changes.candidates import candidates_in, with_probes
from grading.oral.changes.probes import MARK
from grading.oral.changes.switch import arguments_text
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.trace import Event
from labkit.support.interpreter import running

SOURCE = """\
def decide(term, own, voted):
    type = "shadowed"
    if term < own:
        return "stale"
    if term == own and not voted:
        return "granted"
    return [n for n in (term, own) if n != 1]
"""
PROGRAM = Bundle("", (Section("cell 1", SOURCE),))
INPUTS = list(itertools.product(range(3), range(3), (False, True)))


def decide(program, arguments):
    printed = []
    namespace = {"print": lambda *parts: printed.append(" ".join(parts))}
    exec(program.sections[0].source, namespace)
    return namespace["decide"](*arguments), {text.removeprefix(MARK) for text in printed}


def test_probes_do_not_change_what_a_program_computes():
    probed = with_probes(PROGRAM, candidates_in(PROGRAM))
    assert [decide(probed, one)[0] for one in INPUTS] == [decide(PROGRAM, one)[0] for one in INPUTS]


def test_a_probe_reports_whenever_its_change_matters_but_not_always():
    candidates = candidates_in(PROGRAM)
    probed = with_probes(PROGRAM, candidates)
    assert len(candidates) == 10
    for candidate in candidates:
        changed = candidate.applied_to(PROGRAM)
        differs = {one for one in INPUTS if decide(changed, one)[0] != decide(PROGRAM, one)[0]}
        reports = {one for one in INPUTS if candidate.probe in decide(probed, one)[1]}
        assert differs <= reports < set(INPUTS), candidate.mutant.after


@pytest.mark.slow
def test_a_changed_program_announces_its_change_without_computing_anything_else():
    for candidate in candidates_in(PROGRAM):
        changed, announced = candidate.applied_to(PROGRAM), candidate.applied_with_reporting(PROGRAM)
        assert [decide(announced, one)[0] for one in INPUTS] == [decide(changed, one)[0] for one in INPUTS]
        differs = {one for one in INPUTS if decide(changed, one)[0] != decide(PROGRAM, one)[0]}
        reports = {one for one in INPUTS if TAKES_EFFECT in decide(announced, one)[1]}
        assert differs <= reports < set(INPUTS), candidate.mutant.after


def test_a_changed_condition_reports_the_operands_that_it_evaluates():
    changed = next(one for one in candidates_in(PROGRAM) if one.mutant.after == "not voted")
    _, printed = decide(changed.applied_with_reporting(PROGRAM), (2, 1, False))
    assert {text.removeprefix(READS) for text in printed if text.startswith(READS)} == {"term = 2", "own = 1"}


@pytest.mark.parametrize(
    ("node", "now_us", "timer", "is_on"),
    [
        ("n1", 4, "b", True),
        ("n1", 5, "a", True),
        ("n1", 5, "b", False),
        ("n1", 6, "a", False),
        ("n2", 0, "a", False),
    ],
)
def test_a_switched_change_is_on_only_within_its_limits(monkeypatch, node, now_us, timer, is_on):
    monkeypatch.setattr(running, "node", SimpleNamespace(id=node, _now_us=now_us, _handler_args=(timer,)))
    for candidate in candidates_in(PROGRAM):
        switched = candidate.applied_until(
            PROGRAM, {"n1": (5, [arguments_text(Event(5, "timer", "n1", None, "b"))])}
        )
        expected = candidate.applied_to(PROGRAM) if is_on else PROGRAM
        assert [decide(switched, one) for one in INPUTS] == [decide(expected, one) for one in INPUTS]


def test_an_earlier_line_is_recognized_by_its_function_and_text():
    touching = [one for one in candidates_in(PROGRAM) if one.touches([("decide", "if term < own:")])]
    assert {one.mutant.line for one in touching} == {3}
    assert not any(one.touches([("other", "if term < own:")]) for one in candidates_in(PROGRAM))


def test_every_announced_change_to_a_statement_is_valid_python():
    source = (
        "def vote(self):\n    if self.a: self.b = 1  # on one line\n    self.storage.save(a=1, b=2)\n"
        "    for peer in self.peers:\n        self.send(peer)\n"
    )
    program = Bundle("", (Section("raft.py", source),))
    texts = [one.applied_with_reporting(program).sections[0].source for one in candidates_in(program)]
    assert len(texts) == 7
    assert all(TAKES_EFFECT in ast.unparse(ast.parse(text)) for text in texts)


@pytest.mark.parametrize(("granted", "effects"), [(True, [TAKES_EFFECT, "send", "save"]), (False, ["send"])])
def test_a_moved_save_is_announced_before_the_send_at_which_a_node_may_crash(granted, effects):
    source = "def vote(self, granted):\n    if granted:\n        self.storage.save('save')\n"
    source += "    self.send('send')\n"
    program, done = Bundle("", (Section("raft.py", source),)), []
    (moved,) = (one for one in candidates_in(program) if one.mutant.kind == MutationKind.SAVE_DELAYED)
    namespace = {"print": lambda *parts: done.append(" ".join(parts))}
    exec(moved.applied_with_reporting(program).sections[0].source, namespace)
    namespace["vote"](SimpleNamespace(send=done.append, storage=SimpleNamespace(save=done.append)), granted)
    assert done == [ENTERS, f"{RECEIVES}granted = {granted}", *effects]


@pytest.mark.parametrize("padding", [0, 10])
def test_a_diff_turns_the_original_into_the_changed_program(padding):
    saves = "def vote(self):\n    self.storage.save(\n        a=1, b=2\n    )\n    self.send(1)\n"
    source = "\n" * padding + SOURCE + saves + "\n" * padding
    for candidate in candidates_in(Bundle("", (Section("raft.py", source),))):
        lines, diff = source.split("\n"), candidate.diff()
        old = [(number, text) for sign, number, text in diff if sign != "+"]
        assert all(lines[number - 1] == text for number, text in old)
        lines[old[0][0] - 1 : old[-1][0]] = [text for sign, _, text in diff if sign != "-"]
        assert "\n".join(lines) == candidate.mutant.text


def test_modules_are_changed_too_and_a_cell_that_does_not_parse_is_skipped():
    program = Bundle("", (Section("cell 1", "def broken(:"),), modules=(Section("votes.py", SOURCE),))
    first, *_ = candidates_in(program)
    changed = first.applied_to(program)
    assert (first.section.name, changed.sections) == ("votes.py", program.sections)
    assert changed.modules == (Section("votes.py", first.mutant.text),) != program.modules
