"""Suggest a learner's next lab and question, based on the checks so far and the labs' prerequisites."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile

from labkit.notebook.course.prerequisites import GROUPS, Listing, ancestors


@dataclass(frozen=True)
class LabProgress:
    """A learner's progress in one lab."""

    listing: Listing
    questions: Sequence[str]
    """The ids that the lab checks, such as "9.1", in order."""
    passed: Collection[str]
    saved_at: float = 0
    """The Unix time at which the learner last worked on the lab."""
    latest: str = ""
    """The question that was checked last, whatever the result, or "" if none is known."""
    in_notebook: Sequence[str] = ()
    """The questions of the notebook that has `latest`, in order."""
    failing: Collection[str] = ()
    """The questions whose latest check failed, even if an earlier one passed."""
    ungraded: Collection[str] = ()

    @property
    def required(self) -> list[str]:
        return [id for id in self.questions if id not in self.ungraded]

    @property
    def missing(self) -> list[str]:
        return [id for id in self.required if self.is_open(id)]

    @property
    def is_started(self) -> bool:
        return any(id in self.passed for id in self.questions)

    @property
    def ahead(self) -> Sequence[str]:
        """The questions to continue with, best first. Unsolved ones before a passed one count as skipped."""
        reached = [self.latest] if self.latest else self.passed
        last = max((n for n, id in enumerate(self.questions, 1) if id in reached), default=0)
        later = [id for id in self.missing if id in self.questions[last:]]
        return [*self._left_in_notebook(), *later, *self._failing_among(self.required)]

    @property
    def next_question(self) -> str:
        return (self.ahead or self.missing)[0]

    def is_open(self, question: str) -> bool:
        """Whether a question has never passed, or has failed since."""
        return question not in self.passed or question in self.failing

    def _left_in_notebook(self) -> list[str]:
        if self.latest not in self.in_notebook:
            return []
        end = self.in_notebook.index(self.latest) + 1
        # Run All also checks the questions below the one that the learner is working on, so look back.
        unsolved = list(takewhile(self.is_open, reversed(self.in_notebook[:end])))
        unsolved.reverse()
        below = filter(self.is_open, self.in_notebook[end:])
        left = [*self._failing_among(unsolved), *unsolved, *below, *self._failing_among(self.in_notebook)]
        is_optional = set(self.in_notebook).isdisjoint(self.required)
        return [id for id in left if is_optional or id in self.failing or id not in self.ungraded]

    def _failing_among(self, questions: Sequence[str]) -> list[str]:
        return [id for id in questions if id in self.failing]


def suggested_labs(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the unfinished labs that the learner is ready for, with the best suggestion first.

    Started labs come first, from the most recently used one, followed by core labs, projects and electives.
    A prerequisite counts as done if it is missing from the course, or if the learner has started a lab that
    requires it. Skipped work is suggested only when nothing else is left.
    """
    active = _active(labs)
    latest = active[0] if active else ""
    done = _done(labs, latest)
    others = sorted(labs.keys() - active, key=lambda id: _rank(labs, id, latest))
    ready = [id for id in others if labs[id].is_started or labs[id].listing.is_ready(done)]
    unfinished = [id for id in active + ready if id not in done]
    return unfinished or _with_missing(labs, active + others)


def _with_missing(labs: Mapping[str, LabProgress], ids: Sequence[str]) -> list[str]:
    return [id for id in ids if labs[id].missing]


def _active(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the lab of the latest check and the started labs that were not left behind, newest first."""
    used = [id for id, lab in labs.items() if lab.is_started or lab.latest]
    used.sort(key=lambda id: (labs[id].saved_at, id), reverse=True)
    return used[:1] + [id for id in used[1:] if labs[id].is_started and not _is_behind(labs, id, used[0])]


def _done(labs: Mapping[str, LabProgress], latest: str) -> set[str]:
    listings = {id: lab.listing for id, lab in labs.items()}
    started = [id for id, lab in labs.items() if lab.is_started]
    done = ancestors(listings, started) - {latest}
    for id, lab in labs.items():
        done.update(choice[0] for choice in lab.listing.choices if labs.keys().isdisjoint(choice))
        has_work = lab.ahead and (lab.missing or id == latest)
        if not has_work:
            done.add(id)
    return done


def _rank(labs: Mapping[str, LabProgress], id: str, latest: str) -> tuple[int, bool, str]:
    return GROUPS.index(labs[id].listing.group), _is_behind(labs, id, latest), id


def _is_behind(labs: Mapping[str, LabProgress], id: str, latest: str) -> bool:
    """Whether the learner has moved on from lab `id` to a later one of the same group."""
    return id < latest and labs[id].listing.group == labs[latest].listing.group
