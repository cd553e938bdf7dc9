"""Sort one student's uploads into a submission for each lab. ``collect`` calls this.

For example, with ``--lab 09``, Ada's 09a_election.ipynb becomes a ``Choice``. Her 04a_views.ipynb is
rejected, with a note that the instructor sees next to her grade.

This module decides which labs a student submitted. ``choice_rules`` then picks among each lab's files.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import tzinfo
from typing import NamedTuple

from grading.classroom.reading.unread_files import wrong_format
from grading.content.course import FORK_ADVICE, CourseLab
from grading.lms.attribution.uploads import Upload, joined
from grading.lms.collecting.attempts import AttemptOrder
from grading.lms.collecting.choice import Choice
from grading.lms.collecting.choice_rules import choose_submission, earlier_choices, reject_with_note
from grading.lms.collecting.ledger import Fate, Ledger
from grading.lms.collecting.strays import is_in_course_copy
from grading.lms.collecting.upload_details import content, has_answers, is_in_home, work_in_other_formats

REJECTION_NOTES_MAX = 3
"""The number of notes about rejected files that a submission keeps. The ledger reports all of them."""


class _SortedNotebooks(NamedTuple):
    by_lab: dict[str, list[Upload]]
    rejection_notes: list[str]
    """A note for each notebook that is unreadable, or was uploaded for the wrong lab."""
    unrelated: list[Upload]
    """The unwanted notebooks that merely came with a copy of the course."""


@dataclass(frozen=True)
class Chooser:
    """Groups a student's files by lab. If `only` is a lab number, other labs are skipped."""

    labs: Mapping[str, CourseLab]
    only: str
    """The lab from ``--lab``, or else the one inferred from the download, or "" for all labs."""
    ledger: Ledger
    """Records what happens to each file, for the report that ``collect`` prints."""
    zone: tzinfo | None
    """The time zone assumed for submission times that name none."""

    def choices(self, own: Sequence[Upload]) -> list[Choice]:
        """Return a submission for each lab in `own`, which holds all of one student's uploads.

        Every candidate file is either used or reported.
        """
        self.ledger.enter(own, Fate.ATTRIBUTED)  # "not needed", unless it is collected or rejected later
        notebooks = self._sort_notebooks(own)
        if not notebooks.by_lab:
            return self._empty_submission(own, notebooks)

        order = AttemptOrder(self.zone)
        choices = []
        for lab_id, candidates in self._started_labs(notebooks.by_lab).items():
            choice = choose_submission(self.labs[lab_id], candidates, own, order, self.ledger)
            choice.notes += notebooks.rejection_notes[:REJECTION_NOTES_MAX]
            choice.manifests = [content(upload).manifest for upload in order.latest_first(own)]
            choice.earlier = earlier_choices(choice, candidates, own, order)
            choices.append(choice)
        return choices

    def _sort_notebooks(self, own: Sequence[Upload]) -> _SortedNotebooks:
        """Group the wanted notebooks by lab, and enter the rejected ones in the ledger."""
        notebooks = _SortedNotebooks(by_lab={}, rejection_notes=[], unrelated=[])
        for upload in own:
            if not upload.file.is_notebook:
                continue
            lab_id = content(upload).lab
            if lab_id and self._is_wanted(lab_id):
                notebooks.by_lab.setdefault(lab_id, []).append(upload)
            elif reason := self._rejection_reason(upload):
                notebooks.rejection_notes.append(reject_with_note(self.ledger, [upload], reason))
            else:
                notebooks.unrelated.append(upload)
        return notebooks

    def _is_wanted(self, lab_id: str) -> bool:
        return lab_id in self.labs and self.only in ("", lab_id)

    def _rejection_reason(self, upload: Upload) -> str:
        """Say why a notebook is not collected, or return "" if it merely came with a copy of the course."""
        if content(upload).problem:
            return content(upload).problem
        if is_in_course_copy(upload):
            return ""
        if content(upload).lab in self.labs:
            return f"it is a notebook of lab {content(upload).lab}, not of lab {self.only}"
        if content(upload).lab:
            return f"this grader has no lab {content(upload).lab}. {FORK_ADVICE}"
        return "it is not a notebook of this course"

    def _empty_submission(self, uploads: Sequence[Upload], notebooks: _SortedNotebooks) -> list[Choice]:
        """Report the files of a student who has no usable notebook.

        If the lab is known, return an empty submission, so that the tables show the student and the reason.
        """
        latest = max(uploads, key=AttemptOrder(self.zone).attempt_of)
        notes = notebooks.rejection_notes or self._reject_first(notebooks.unrelated)
        if notebooks.unrelated and is_in_home(latest):
            return []  # a home directory with only other labs is not a submission

        if work := work_in_other_formats(uploads):
            notes = [*notes[: REJECTION_NOTES_MAX - 1], self._reject_format(work)]
        elif not notes:  # there are only files such as a README, so name those
            notes = [self._reject_format(uploads)]

        if not self.only:
            return []
        return [
            Choice(self.labs[self.only], latest, used=[], uncollected=joined(notes[:REJECTION_NOTES_MAX]))
        ]

    def _reject_first(self, unrelated: Sequence[Upload]) -> list[str]:
        """Reject one notebook, if there is any, to stand for all of them. Return the notes about that."""
        if not unrelated:
            return []
        wanted = f"lab {self.only}" if self.only else "this course"
        reason = f"it is not a notebook of {wanted}, and this student has none"
        return [reject_with_note(self.ledger, unrelated[:1], reason)]

    def _reject_format(self, uploads: Sequence[Upload]) -> str:
        return reject_with_note(self.ledger, uploads, wrong_format(len(uploads)))

    def _started_labs(self, by_lab: dict[str, list[Upload]]) -> dict[str, list[Upload]]:
        """Drop unstarted labs, which are present when a student uploads the whole course folder."""
        if len(by_lab) == 1:
            return by_lab
        started = {}
        for lab_id, uploads in by_lab.items():
            if any(_counts_as_started(self.labs[lab_id], upload) for upload in uploads):
                started[lab_id] = uploads
        return started or by_lab


def _counts_as_started(lab: CourseLab, upload: Upload) -> bool:
    """Return False only for a notebook without answers in an uploaded copy of the whole course."""
    return is_in_home(upload) or not is_in_course_copy(upload) or has_answers(lab, [upload])
