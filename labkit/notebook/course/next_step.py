"""Suggest a learner's next lab, based on the checks passed so far and the labs' prerequisites."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from labkit.notebook.course.prerequisites import GROUPS, Listing, ancestors


@dataclass(frozen=True)
class LabProgress:
    """A learner's progress in one lab.

    `questions` lists the ids that the lab checks, such as "9.1", in order. `passed` holds those that have
    passed, and `saved_at` is the Unix time at which the lab's progress was last saved.
    """

    listing: Listing
    questions: Sequence[str]
    passed: Collection[str]
    saved_at: float = 0

    @property
    def missing(self) -> list[str]:
        return [id for id in self.questions if id not in self.passed]

    @property
    def is_started(self) -> bool:
        return len(self.missing) < len(self.questions)

    @property
    def ahead(self) -> Sequence[str]:
        """The questions after the last passed question. Earlier unsolved questions count as skipped."""
        last = max((n for n, id in enumerate(self.questions, 1) if id in self.passed), default=0)
        return self.questions[last:]

    @property
    def next_question(self) -> str:
        return (self.ahead or self.missing)[0]


def suggested_labs(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the unfinished labs that the learner is ready for, with the best suggestion first.

    The most recently used lab comes first, followed by core labs, projects and electives. A prerequisite
    counts as done if it is missing from the course, or if the learner has started a lab that requires it.
    Skipped work is suggested only when nothing else is left.
    """
    listings = {id: lab.listing for id, lab in labs.items()}
    started = [id for id, lab in labs.items() if lab.is_started]
    latest = max(started, key=lambda id: (labs[id].saved_at, id), default="")
    choices = (choice for listing in listings.values() for choice in listing.choices)
    absent = {choice[0] for choice in choices if labs.keys().isdisjoint(choice)}
    done = (
        {id for id, lab in labs.items() if not lab.ahead} | (ancestors(listings, started) - {latest}) | absent
    )
    ordered = sorted(labs, key=lambda id: (id != latest, GROUPS.index(listings[id].group), id))
    ready = [id for id in ordered if id not in done and (id in started or listings[id].is_ready(done))]
    return ready or [id for id in ordered if labs[id].missing]
