"""Decide what an exam may share with the exams that were written before it.

After ``exam --labs 01-08 --name midterm``, another run is one of these::

    --labs 01-08 --name midterm    a *reprint*: it must give the same questions
    --labs 01-08 --name resit      a *resit*: the same kinds, with other cases
    --labs 01-13 --name final      a new exam: other kinds, where possible

An exam's `Provenance` records how it was generated. `earlier` is always the provenance in the exam's own
folder. It has no `slots` (questions) unless this run is a reprint.
"""

import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from grading.exams import folder as exam_folder
from grading.exams.paper import Version
from grading.exams.planning import Slot, choose_kinds, eligible
from grading.exams.provenance import Provenance
from grading.questions.kind import Kind
from labkit.course.study.question_format import Question
from labkit.support.errors import CourseError


class QuestionOptions(NamedTuple):
    """The options that determine an exam's questions."""

    minutes: int | None
    only: list[str]
    excluded: list[str]
    weights: dict[str, int]
    no_rules: bool
    own_questions: tuple[Question, ...]

    def as_json(self) -> str:
        """Return a canonical form, by which a reprint recognizes that it has the same options."""
        options = [
            self.minutes,
            sorted(self.only),
            sorted(self.excluded),
            sorted(self.weights.items()),
            self.no_rules,
        ]
        own_questions_hash = Version(letter="", questions=self.own_questions).digest
        return json.dumps([options, own_questions_hash])


class KindSelection(NamedTuple):
    """The kinds of an exam's questions, and what the other exams have used."""

    allowed: list[Kind]
    """The kinds that the labs and options permit."""
    chosen: list[Kind]
    """The kind of each question, in order."""
    used_kinds: list[str]
    """The names of the kinds that were avoided where possible, because other exams have them."""
    used_slots: list[Slot]
    """The (kind, case) of the other exams' questions. Those listed most often are avoided most."""


def select_kinds(
    labs: Sequence[str], options: QuestionOptions, folder: Path, earlier: Provenance
) -> KindSelection:
    """Choose the kinds for the exam in `folder`, given its `earlier` printing and the exams beside it.

    A new exam normally avoids the kinds of the others. But if its labs and options reproduce the kinds of
    another exam, it is a *resit* of that *original*: it keeps the same kinds, and should get other cases.
    """
    allowed = eligible(labs, options.only, options.excluded, options.weights)
    reserved_minutes = sum(question.minutes for question in options.own_questions)

    def plan(kinds_to_avoid: list[str]) -> list[Kind]:
        return choose_kinds(allowed, labs, options.minutes, reserved_minutes, kinds_to_avoid)

    others = [exam_folder.provenance_of(other) for other in exam_folder.other_exams(folder)]
    originals = [other for other in others if _is_resit(other, plan)]
    # List the originals' cases twice. If a case must be reused, one from an unrelated exam then comes first.
    used_slots = [slot for other in others + originals for slot in other.slots]
    used_kinds = _kinds_to_avoid(earlier, originals, used_slots)
    return KindSelection(allowed, plan(used_kinds), used_kinds, used_slots)


def _is_resit(exam: Provenance, plan: Callable[[list[str]], list[Kind]]) -> bool:
    """Whether the labs and options of the new exam lead to the same kinds as those of `exam`."""
    return [kind.name for kind in plan(exam.used_kinds)] == [slot.kind for slot in exam.slots]


def _kinds_to_avoid(earlier: Provenance, originals: Sequence[Provenance], used: Sequence[Slot]) -> list[str]:
    """Return the kinds that other exams have used.

    A reprint or a resit must arrive at the same plan as before, so it takes the list that was recorded then.
    """
    is_reprint = bool(earlier.slots)
    if is_reprint:
        return earlier.used_kinds
    if originals:
        return originals[0].used_kinds
    return sorted({slot.kind for slot in used})


def reconcile_with_earlier(folder: Path, earlier: Provenance, new: Provenance, *, force: bool) -> Provenance:
    """Check that the new exam may overwrite the earlier one, and return the provenance to record.

    If the questions differ, this requires `force`, and first makes a backup of the earlier exam.
    """
    if not earlier.conflicts_with(new):
        return replace(new, digests=earlier.digests | new.digests)
    if earlier.request == new.request:
        # The options and the secret are the same, so a change in the grader must have caused the difference.
        raise earlier.cannot_reprint_error(folder)
    if not force:
        raise CourseError(
            f"{folder} already has an exam with other questions: the options, your own questions or the "
            "secret differ. Nothing was written. For a new exam, pass another --name. To replace this exam, "
            "pass --force."
        )
    backup = exam_folder.keep_copy(folder)
    print(
        "Warning: the questions have changed, because the options, your own questions or the secret differ. "
        f"The previous exam and its keys are kept in {backup}. Any PDFs that you made are out of date."
    )
    return new
