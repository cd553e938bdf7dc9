"""The revisions of each exercise's stub, and whether they changed its requirements.

Authors classify each revision when they build the lab. The build records the classification in
``labs/NN_name/.revisions.json``. An unclassified revision is assumed to change the requirements.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.course.files.cell_digests import cell_digest, digest_of
from labkit.course.files.changes import CHANGED, KINDS, Change, matches_stub, requirements_in
from labkit.support.errors import CourseError

REVISIONS_FILE = ".revisions.json"


@dataclass(frozen=True)
class Revision:
    """One version of an exercise's stub."""

    cell: str
    """The digest of the stub cell's full text."""
    definitions: str
    """Space-separated digests, each covering the name, parameters and docstring of one function or class.

    Learners rarely edit those parts of a stub, so the digests identify the revision that an answer is based
    on.
    """
    kind: str = CHANGED
    """How the requirements differ from the previous revision: "reworded", "relaxed" or "changed"."""
    note: str = ""
    """A note that tells the learner which requirement changed."""

    def __post_init__(self) -> None:
        if self.kind not in KINDS or not all(isinstance(text, str) for text in vars(self).values()):
            raise ValueError(f"invalid revision: {self}")


def revision_of(stub: str, kind: str = CHANGED, note: str = "") -> Revision:
    """Build a ``Revision`` from the source of a stub."""
    return Revision(cell_digest(stub), " ".join(sorted(_definition_digests(stub))), kind, note)


def read_revisions(lab_folder: Path) -> dict[str, list[Revision]]:
    """Return each exercise's revisions, oldest first, or {} if the lab has no revisions file."""
    path = lab_folder / REVISIONS_FILE
    try:
        revisions = {}
        for exercise, entries in json.loads(path.read_bytes()).items():
            revisions[exercise] = [Revision(**entry) for entry in entries]
        return revisions
    except FileNotFoundError:
        return {}
    except (ValueError, TypeError, AttributeError) as error:
        raise CourseError(f"{path} is damaged. Restore it from version control.") from error


def answered_stub_digest(revisions: Sequence[Revision], answer: str, received: str) -> str:
    """The digest of the stub that `answer` was written for.

    Prefer a revision whose signatures and docstrings appear in the answer. Otherwise use `received`, the
    digest of the stub that the learner got. If `received` is empty, assume the oldest revision, so that no
    change is missed.
    """
    answer_definitions = _definition_digests(answer)
    matching_stubs = [
        revision.cell
        for revision in revisions
        if revision.definitions and answer_definitions.issuperset(revision.definitions.split())
    ]
    if matching_stubs and received not in matching_stubs:
        return matching_stubs[0]
    if received:
        return received
    return revisions[0].cell if revisions else ""


def change_since(revisions: Sequence[Revision], digest: str, answer: str, stub: str) -> Change | None:
    """Return the change from the revision identified by `digest` to the current `stub`.

    Return None if `answer` is up to date. If either stub is missing from `revisions`, the answer counts as up
    to date only if it has the current stub's signatures and docstrings.
    """
    digests = [revision.cell for revision in revisions]
    are_both_recorded = digest in digests and digests[-1] == cell_digest(stub)
    if not are_both_recorded:
        return None if matches_stub(answer, stub) else Change(CHANGED)

    # A stub may have returned to an earlier text, so a digest can occur more than once.
    last_occurrence = max(index for index, recorded in enumerate(digests) if recorded == digest)
    later = revisions[last_occurrence + 1 :]
    if not later:
        return None
    strongest_kind = max((revision.kind for revision in later), key=KINDS.index)  # KINDS is mildest first
    notes = tuple(revision.note for revision in later if revision.note)
    return Change(strongest_kind, notes)


def requirements_changed(
    revisions: Sequence[Revision], old_stub: str, old_digest: str, new_stub: str
) -> bool:
    """Whether an answer to `old_stub` may be wrong for `new_stub`. Pass "" for an unknown stub and digest."""
    # Only an answer's signatures and docstrings are compared, so the old stub can stand for its answers.
    digest = answered_stub_digest(revisions, answer=old_stub, received=old_digest)
    change = change_since(revisions, digest, answer=old_stub, stub=new_stub)
    return change is not None and change.kind == CHANGED


def _definition_digests(source: str) -> set[str]:
    return {digest_of(json.dumps(definition)) for definition in requirements_in(source)}
