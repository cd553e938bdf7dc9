"""A core lab's report shows the values that matter, names no wrong type, and ends at the violation."""

from __future__ import annotations

from grading.content.course import open_lab
from labkit.judging.verdict import run_check
from labkit.loading.bundle import Section
from labkit.nodes.program import LocalProgram
from labkit.notebook.display.report import say


def verdict_after_edit(exercise, check_name, old, new):
    lab = open_lab(exercise.partition(".")[0].zfill(2))
    answer = Section(f"exercise {exercise}", lab.exercises[exercise].solved.replace(old, new))
    loaded = lab.program([*lab.submitted(), answer], (exercise,)).load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == check_name)
    return run_check(check, LocalProgram(loaded.namespace))


def test_the_steps_end_at_the_first_repeated_id():
    assert verdict_after_edit("1.2", "ids_differ_in_one_life", "{self.made}", "").counterexample.events == 2


def test_a_list_is_not_called_a_tuple():
    verdict = verdict_after_edit("2.8", "opens_all_channels", "set(self.peers)", "list(self.peers)")
    assert verdict.what.startswith("self.open is not a set")


def test_an_outdated_configuration_is_shown_with_one_shard():
    report = say(verdict_after_edit("12.2", "sends_copies", "shard.plan < plan.number and ", ""))
    assert "Shard 1 (plan 9, 'abc', c1#7)" in report
    assert "Shard 0" not in report
