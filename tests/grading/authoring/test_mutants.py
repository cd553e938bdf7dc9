"""Mutation testing: each mutant makes one change, and surviving mutants are reported."""

import ast
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.mutant_records import MutationKind
from grading.authoring.mutants import mutants
from tests.testkit.tiny import copy_course

VOTE = '''
@exercise("0.1")
def vote(self, term):
    """May it?  Größe zählt nicht."""
    if term >= self.term and not self.voted:
        self.term = max(term, self.term + 1)
    return [peer for peer in self.peers if peer]
'''

CHANGES = {
    "term >= self.term": "term > self.term",
    "not self.voted": "self.voted",
    "term >= self.term and not self.voted": "False",
    "self.term = max(term, self.term + 1)": "pass",
    "max": "min",
    "self.term + 1": "(self.term)",
    "1": "2",
    "peer": "True",
}


def test_each_mutant_is_the_answer_with_one_change() -> None:
    found = {(one.before, one.after): one for one in mutants(VOTE)}
    for before, after in CHANGES.items():
        mutant = found[before, after]
        ast.parse(mutant.text)
        assert mutant.text.splitlines()[mutant.line - 1].count(after)
    assert len({one.text for one in found.values()}) == len(found)
    assert all("Größe zählt nicht" in one.text for one in found.values())


def test_surviving_mutants_are_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lab = copy_course(tmp_path)
    command = ["--root", str(lab.lab.root), "mutants", "90", "90.2", "--host", "local"]
    assert main(command) == 0
    assert capsys.readouterr().out == ""
    (source,) = lab.files("source")
    source.write_text(source.read_text().replace("return 2 * number", "return 2 * number + 0 * 5"))
    assert main(command) == 0
    assert "90.2, line 4: '5' -> '6' survives" in capsys.readouterr().out


def test_an_unknown_exercise_gives_a_clear_error(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lab = copy_course(tmp_path)
    assert main(["--root", str(lab.lab.root), "mutants", "90", "90.7"]) == 2
    assert capsys.readouterr().err == "lab 90 has no exercise '90.7'; it has 90.1, 90.2\n"


VOTER = """
class Outer:
    class Voter:
        def persist(self):
            self.storage.save(term=self.term, vote=self.vote)

        def reply(self, to):
            self.send(to, self.vote)

        def on_request(self, to, term):
            if term != self.term:
                return
            self.vote = to
            self.persist()
            self.count += 1  # one more
            self.reply(to)

        def on_message(self, name):
            match name:
                case "ping" if self.is_stale:
                    pass
                case _ if name == "tick" and (self.a or self.b):
                    local = 1
"""


def of_kind(kind: MutationKind) -> set[tuple[str, str]]:
    return {(one.before, one.after) for one in mutants(VOTER, [kind])}


def test_a_save_is_removed_whole_or_in_part_and_also_through_a_helper() -> None:
    save = "self.storage.save(term=self.term, vote=self.vote)"
    assert of_kind(MutationKind.SAVE_REMOVED) == {
        (save, "pass"),
        (save, "self.storage.save(term=self.term)"),
        (save, "self.storage.save(vote=self.vote)"),
        ("self.persist()", "pass"),
    }


def test_a_save_is_moved_after_an_indirect_send() -> None:
    (mutant,) = mutants(VOTER, [MutationKind.SAVE_DELAYED])
    moved = ["self.count += 1  # one more", "self.reply(to)", "self.persist()"]
    assert mutant.text.splitlines()[13:16] == [" " * 12 + line for line in moved]
    assert (mutant.function, mutant.line) == ("Outer.Voter.on_request", 14)


def test_a_conditional_save_is_moved_with_its_condition_unless_that_changes_more() -> None:
    head, send = "def vote(self, granted):\n", "    self.send(granted)\n"
    block = "    if granted:\n        self.storage.save(vote=1)\n"
    assert [one.text for one in mutants(head + block + send, [MutationKind.SAVE_DELAYED])] == [
        head + send + block
    ]
    assert [*mutants(head + block + "        return\n" + send, [MutationKind.SAVE_DELAYED])] == []
    assert [*mutants(head + block + "        granted = 2\n" + send, [MutationKind.SAVE_DELAYED])] == []


def test_guards_are_dropped_whole_or_one_condition_at_a_time() -> None:
    both = 'name == "tick" and (self.a or self.b)'
    assert of_kind(MutationKind.GUARD_DROPPED) == {
        ("term != self.term", "False"),
        ("self.is_stale", "False"),
        (both, "True"),
        (both, 'name == "tick"'),
        (both, "self.a or self.b"),
        ("self.a or self.b", "self.a"),
        ("self.a or self.b", "self.b"),
    }


def test_a_mutant_keeps_the_value_of_every_string() -> None:
    for literal in ('"a"', "'a'", '"it\'s"', "'say \"a\"'", '"\\x27"', '"""a "b" c"""'):
        (first, _) = mutants(f"def f(x):\n    return x or {literal}", [MutationKind.GUARD_DROPPED])
        assert ast.literal_eval(first.after) == ast.literal_eval(literal)


def test_a_test_of_equality_becomes_one_sided_unless_it_compares_strings() -> None:
    assert {after for _, after in of_kind(MutationKind.COMPARISON_CHANGED)} == {
        "term < self.term",
        "term > self.term",
    }


def test_removing_an_assignment_to_a_local_variable_is_no_protocol_mistake() -> None:
    removed = {before for before, _ in of_kind(MutationKind.STATEMENT_REMOVED)}
    assert removed == {"self.send(to, self.vote)", "self.vote = to", "self.count += 1", "self.reply(to)"}


@pytest.mark.parametrize("operand", ["b or c", "b if c else a"])
def test_dropping_a_negation_keeps_the_grouping(operand: str) -> None:
    source = f"def decide(a, b, c):\n    return a and not ({operand})\n"
    assert source.replace("not ", "") in [mutant.text for mutant in mutants(source)]
