"""Suggest the labs that a learner should work on next, for the home page and ``progress()``.

Here, lab 01 is finished, and lab 03 has to wait for lab 02:

>>> from labkit.course.files.prerequisites import Listing
>>> labs = {
...     "01": LabProgress(Listing(), questions=["1.1"], passed={"1.1"}),
...     "02": LabProgress(Listing(requires=["01"]), questions=["2.1"], passed=()),
...     "03": LabProgress(Listing(requires=["02"]), questions=["3.1"], passed=()),
... }
>>> suggested_labs(labs)
['02']

Learners may skip work, so suggestions continue from the *current* lab, the one that was used most recently.
A learner who has *started* lab 03, by passing one of its questions, is not sent back to lab 02:

>>> labs["03"] = LabProgress(Listing(requires=["02"]), questions=["3.1", "3.2"], passed={"3.1"})
>>> suggested_labs(labs)
['03']
"""

from collections.abc import Mapping

from labkit.course.files.lab_progress import LabProgress
from labkit.course.files.prerequisites import GROUPS, ancestors


def suggested_labs(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the ids of the unfinished labs that the learner is ready for, with the best suggestion first.

    Labs in progress come first, followed by core labs, projects and electives.
    """
    in_progress = _labs_in_progress(labs)
    current_id = in_progress[0] if in_progress else ""
    others = sorted(labs.keys() - in_progress, key=lambda lab_id: _sort_key(labs, lab_id, current_id))

    ranked = in_progress + others

    # These labs count as done: they are not suggested, and they satisfy prerequisites.
    settled = _labs_without_next_question(labs, current_id) | _waived_prerequisites(labs, current_id)

    def is_open(lab_id: str) -> bool:
        if lab_id in settled:
            return False
        return lab_id == current_id or labs[lab_id].is_started or labs[lab_id].listing.is_ready(settled)

    if open_labs := list(filter(is_open, ranked)):
        return open_labs
    # Nothing lies ahead, so return to the work that the learner skipped.
    return [lab_id for lab_id in ranked if labs[lab_id].unsolved_graded]


def _labs_in_progress(labs: Mapping[str, LabProgress]) -> list[str]:
    """Return the current lab, then the started labs that were not left behind, most recently used first."""
    used = [lab_id for lab_id, lab in labs.items() if lab.is_started or lab.latest_question]
    if not used:
        return []
    current_id, *older = sorted(used, key=lambda lab_id: (labs[lab_id].saved_at, lab_id), reverse=True)

    in_progress = [current_id]
    for lab_id in older:
        if labs[lab_id].is_started and not _is_left_behind(labs, lab_id, current_id):
            in_progress.append(lab_id)
    return in_progress


def _labs_without_next_question(labs: Mapping[str, LabProgress], current_id: str) -> set[str]:
    """Return the labs with no question to continue with. Optional work counts only in the current lab."""
    lab_ids = set()
    for lab_id, lab in labs.items():
        has_only_optional_work = not lab.unsolved_graded
        if not lab.suggestions or (has_only_optional_work and lab_id != current_id):
            lab_ids.add(lab_id)
    return lab_ids


def _waived_prerequisites(labs: Mapping[str, LabProgress], current_id: str) -> set[str]:
    """Return the prerequisites that count as done, whether or not the learner has finished them."""
    # A learner who has started a lab is not sent back to its prerequisites, but may return by choice.
    listings = {lab_id: lab.listing for lab_id, lab in labs.items()}
    started = [lab_id for lab_id, lab in labs.items() if lab.is_started]
    waived = ancestors(listings, started) - {current_id}

    # An instructor may have left a prerequisite out of the course.
    for listing in listings.values():
        for alternatives in listing.choices:  # such as ["04", "05"] for the prerequisite "04 or 05"
            if labs.keys().isdisjoint(alternatives):
                waived.add(alternatives[0])  # any one of them satisfies it
    return waived


def _sort_key(labs: Mapping[str, LabProgress], lab_id: str, current_id: str) -> tuple[int, bool, str]:
    """Sort by group (core, project, elective), then with the labs left behind last, then by number."""
    return GROUPS.index(labs[lab_id].listing.group), _is_left_behind(labs, lab_id, current_id), lab_id


def _is_left_behind(labs: Mapping[str, LabProgress], lab_id: str, current_id: str) -> bool:
    """Whether the learner has moved on from lab `lab_id` to a later one of the same group."""
    return lab_id < current_id and labs[lab_id].listing.group == labs[current_id].listing.group
