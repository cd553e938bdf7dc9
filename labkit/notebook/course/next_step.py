"""Suggest a learner's next lab and question, based on the checks so far and the labs' prerequisites.

A *question* is anything that ``check`` takes, such as the exercise "9.1". It is *open* if it has never
passed, or has failed since. Learners may skip questions and labs, so a suggestion continues from their latest
check instead of going back to the first gap.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile

from labkit.notebook.course.prerequisites import GROUPS, Listing, ancestors


@dataclass(frozen=True)
class LabProgress:
    """A learner's progress in one lab."""

    listing: Listing
    """The lab's title, group and prerequisites."""
    questions: Sequence[str]
    """The ids that the lab checks, such as "9.1", in order."""
    passed: Collection[str]
    """The questions that have passed at least once."""
    saved_at: float = 0
    """The Unix time at which the learner last worked on the lab."""
    latest: str = ""
    """The question that was checked last, whatever the result, or "" if none is known."""
    in_notebook: Sequence[str] = ()
    """The questions of the notebook that has `latest`, in order."""
    failing: Collection[str] = ()
    """The questions whose latest check failed, even if an earlier one passed."""
    ungraded: Collection[str] = ()
    """The questions that the instructor has made optional, or worth no points."""

    @property
    def required(self) -> list[str]:
        """The graded questions."""
        return [question for question in self.questions if question not in self.ungraded]

    @property
    def missing(self) -> list[str]:
        """The graded questions that are open."""
        return [question for question in self.required if self.is_open(question)]

    @property
    def is_started(self) -> bool:
        return any(question in self.passed for question in self.questions)

    @property
    def ahead(self) -> Sequence[str]:
        """The questions to continue with, best first. Unsolved ones before a passed one count as skipped."""
        not_reached = self._not_reached()
        later = [question for question in self.missing if question in not_reached]
        return [*self._open_in_notebook(), *later, *self._failing_among(self.required)]

    @property
    def next_question(self) -> str:
        return (self.ahead or self.missing)[0]

    def is_open(self, question: str) -> bool:
        """Whether a question has never passed, or has failed since."""
        return question not in self.passed or question in self.failing

    def _not_reached(self) -> Sequence[str]:
        """Return the questions after the latest check or, if that is unknown, after the last passed one."""
        reached = [self.latest] if self.latest else self.passed
        start = 0
        for index, question in enumerate(self.questions):
            if question in reached:
                start = index + 1
        return self.questions[start:]

    def _open_in_notebook(self) -> list[str]:
        """Return the questions to continue with in the notebook of the latest check, best first."""
        if self.latest not in self.in_notebook:
            return []
        after_latest = self.in_notebook.index(self.latest) + 1

        # Run All also checks the questions below the one that the learner is working on, so look back.
        since_last_solved = list(takewhile(self.is_open, reversed(self.in_notebook[:after_latest])))
        since_last_solved.reverse()
        open_below = filter(self.is_open, self.in_notebook[after_latest:])
        candidates = [
            *self._failing_among(since_last_solved),
            *since_last_solved,
            *open_below,
            *self._failing_among(self.in_notebook),
        ]

        is_optional_notebook = set(self.in_notebook).isdisjoint(self.required)
        if is_optional_notebook:
            return candidates
        return [
            question for question in candidates if question in self.failing or question not in self.ungraded
        ]

    def _failing_among(self, questions: Sequence[str]) -> list[str]:
        return [question for question in questions if question in self.failing]


def suggested_labs(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the unfinished labs that the learner is ready for, with the best suggestion first.

    Started labs come first, from the most recently used one, followed by core labs, projects and electives.
    A prerequisite counts as done if it is missing from the course, or if the learner has started a lab that
    requires it. Skipped work is suggested only when nothing else is left.
    """
    active = _active_labs(labs)
    latest = active[0] if active else ""
    done = _done_labs(labs, latest)
    others = sorted(labs.keys() - active, key=lambda lab_id: _rank(labs, lab_id, latest))
    ready = [lab_id for lab_id in others if labs[lab_id].is_started or labs[lab_id].listing.is_ready(done)]
    unfinished = [lab_id for lab_id in active + ready if lab_id not in done]
    return unfinished or _with_missing_questions(labs, active + others)


def _with_missing_questions(labs: Mapping[str, LabProgress], ids: Sequence[str]) -> list[str]:
    return [lab_id for lab_id in ids if labs[lab_id].missing]


def _active_labs(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the lab of the latest check and the started labs that were not left behind, newest first."""
    used = [lab_id for lab_id, lab in labs.items() if lab.is_started or lab.latest]
    if not used:
        return []
    latest, *older = sorted(used, key=lambda lab_id: (labs[lab_id].saved_at, lab_id), reverse=True)
    ongoing = [lab_id for lab_id in older if labs[lab_id].is_started and not _is_behind(labs, lab_id, latest)]
    return [latest, *ongoing]


def _done_labs(labs: Mapping[str, LabProgress], latest: str) -> set[str]:
    """Return the labs that count as done. `latest` is the lab that the learner used last."""
    listings = {lab_id: lab.listing for lab_id, lab in labs.items()}
    started = [lab_id for lab_id, lab in labs.items() if lab.is_started]
    done = ancestors(listings, started) - {latest}

    for lab_id, lab in labs.items():
        for alternatives in lab.listing.choices:
            is_missing_from_course = labs.keys().isdisjoint(alternatives)
            if is_missing_from_course:
                done.add(alternatives[0])
        has_work = lab.ahead and (lab.missing or lab_id == latest)
        if not has_work:
            done.add(lab_id)
    return done


def _rank(labs: Mapping[str, LabProgress], lab_id: str, latest: str) -> tuple[int, bool, str]:
    """Return a sort key: by group, then with skipped labs last, then by number."""
    return GROUPS.index(labs[lab_id].listing.group), _is_behind(labs, lab_id, latest), lab_id


def _is_behind(labs: Mapping[str, LabProgress], lab_id: str, latest: str) -> bool:
    """Whether the learner has moved on from lab `lab_id` to a later one of the same group."""
    return lab_id < latest and labs[lab_id].listing.group == labs[latest].listing.group
