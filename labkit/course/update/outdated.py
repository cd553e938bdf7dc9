"""Find the outdated cells of a notebook.

An update keeps the learner's version of such a cell, so ``update_notebook`` must tell them about the new
text. For example, a learner answers exercise 1.2 by filling in its stub:

1. The next release adds a requirement to the stub. The cell becomes outdated, and the update reports that
   the exercise has "changed".
2. The release after that fixes a typo in the stub. The cell is still outdated, and still lacks the added
   requirement, but this update reports only that the exercise was "reworded".
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labkit.course.files.cell_kinds import exercise_of, kind_of
from labkit.course.files.changes import CHANGED, Change
from labkit.course.update.cells import DigestedCell, source_of
from labkit.course.update.merge import Merged
from labkit.course.update.revisions import Revision, answered_stub_digest, change_since, read_revisions
from labkit.course.update.stamp import Stamp


@dataclass
class Outdated:
    """A notebook's outdated cells, to be listed in ``NOTEBOOK-changes.md``. All mappings are by cell id."""

    cells: list[DigestedCell] = field(default_factory=list)
    """The released version of each outdated cell."""
    answered_stubs: dict[str, str] = field(default_factory=dict)
    """For each exercise cell, the digest of the stub that the learner's answer was written for."""
    changes: dict[str, Change] = field(default_factory=dict)
    """For each exercise cell, the difference between the current stub and the answered one."""
    to_report: dict[str, str] = field(default_factory=dict)
    """The kind of each change that is new in this update: "reworded", "relaxed" or "changed"."""


def find_outdated(
    lab_folder: Path, release: Sequence[DigestedCell], merged: Merged, stamp: Stamp
) -> Outdated:
    """Find the cells that are outdated after a merge.

    `release` holds the cells of the new notebook, and `lab_folder` is its folder in the new course. `stamp`
    is the metadata that the previous update stored in the learner's notebook.
    """
    outdated = Outdated()
    merged_sources = {raw["id"]: source_of(raw) for raw in merged.cells}
    candidates = [cell for cell in release if cell.id in stamp.outdated or cell.id in merged.conflicts]
    if not candidates:
        return outdated

    revisions_by_exercise = read_revisions(lab_folder)
    for cell in candidates:
        learners_text = merged_sources.get(cell.id)
        if learners_text is None or learners_text == cell.source:
            continue  # the learner has deleted the cell, or has the new text

        kind_to_report = CHANGED  # the course's authors classify only the changes to exercises
        is_exercise = kind_of(cell.id) == "ex"
        if is_exercise:
            revisions = revisions_by_exercise.get(exercise_of(cell.id) or "", [])
            comparison = _compare_with_stub(learners_text, cell, revisions, stamp)
            if comparison is None:
                continue
            outdated.answered_stubs[cell.id] = comparison.answered_stub
            outdated.changes[cell.id] = comparison.total_change
            kind_to_report = comparison.latest_change.kind

        outdated.cells.append(cell)
        is_changed_by_this_update = cell.id in merged.conflicts
        if is_changed_by_this_update:
            outdated.to_report[cell.id] = kind_to_report
    return outdated


@dataclass(frozen=True)
class _StubComparison:
    """How an exercise's current stub differs from the one that the learner answered."""

    answered_stub: str
    """The digest of the stub that the answer was written for."""
    total_change: Change
    """The change since that stub: "changed" in step 2 of the module's example."""
    latest_change: Change
    """The change since the previous update ("reworded" in step 2), or `total_change` if there is none."""


def _compare_with_stub(
    answer: str, stub: DigestedCell, revisions: Sequence[Revision], stamp: Stamp
) -> _StubComparison | None:
    """Compare `answer` with the current `stub`, given all its `revisions`. None means it is up to date."""
    answered_stub = answered_stub_digest(revisions, answer, received=stamp.stub_digest(stub.id))
    total_change = change_since(revisions, answered_stub, answer, stub.source)
    if total_change is None:
        return None

    latest_change = None
    if stub.id in stamp.outdated:  # an earlier update has reported a part of the change
        previous_stub = stamp.cells.get(stub.id, "")
        latest_change = change_since(revisions, previous_stub, answer, stub.source)
    return _StubComparison(answered_stub, total_change, latest_change or total_change)
