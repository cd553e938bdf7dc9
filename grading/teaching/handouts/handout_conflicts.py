"""Refuse an update of a handout that could undo the instructor's changes.

Suppose that an instructor rewords an exercise in their clone, and writes the handout from it. If an assistant
later ran the ``handout`` command from an unmodified package, the old wording would return.
``require_no_conflict`` stops that second command.
"""

from collections.abc import Sequence
from pathlib import Path

from grading.teaching.handouts.handout_changes import FileChange, lab_ids
from grading.teaching.handouts.handout_fingerprints import fingerprint, released_cells
from grading.teaching.handouts.handout_source import CLONE, PACKAGE_FILE, HandoutSource, stored_source
from grading.teaching.handouts.withheld_hints import PLACEHOLDER
from labkit.course.files.folder import lab_folders
from labkit.course.files.lab_contents import HINTS_FILE
from labkit.course.files.minimum_kit import has_old_labs
from labkit.course.update.history import read_history
from labkit.course.update.record import is_newer, read_record
from labkit.support.errors import CourseError

PUBLISHED = Path(__file__).with_name("published_files.txt")
"""Early releases recorded no source. This lists the digests of their files, to recognize unedited ones."""
PUBLISHED_DIGITS = 8
"""The length to which those digests are shortened."""
_USE_SAME_SOURCE = "To keep the labs, run the command from the clone or package that wrote the handout."


class HandoutConflict(CourseError):
    """Raised, before anything is written, if an update could undo the instructor's changes."""


def require_no_conflict(
    stage: Path, folder: Path, source: HandoutSource, version: str, changes: Sequence[FileChange]
) -> None:
    """Raise HandoutConflict if the update could undo the instructor's changes.

    `folder` holds the current handout, `stage` holds its replacement, and `changes` lists the files that
    differ. `source` and `version` are those of the grader that is running now.
    """
    previous_source = stored_source(folder)
    previous_version = read_record(folder).version

    _require_same_source(folder, previous_source, source, changes)
    _require_no_downgrade(folder, previous_version, version, changes)
    _require_no_edits_in_handout(folder, source, changes)
    _require_same_labs(stage, folder, changes)

    # In two cases, only the files can reveal a different source: the handout names none (None), or it came
    # from a wheel or archive, all of which count as the same source (PACKAGE_FILE).
    replaced = [change for change in changes if change.action != "added"]
    if previous_source is None:
        _require_published_files(folder, replaced)
    elif previous_source == PACKAGE_FILE and replaced:
        _require_new_version(folder, previous_version, version, replaced)
        _require_known_cells(stage, folder, replaced)


def require_current_labs(stage: Path, folder: Path) -> None:
    """Raise HandoutConflict if the handout would keep a lab that is too old for the kit that it declares.

    An update replaces every lab that the course has, so this concerns only labs from another source.
    """
    staged = lab_ids(stage)
    kept = [f"labs/{path.name}" for path in lab_folders(folder) if path.name[:2] not in staged]
    if kept and has_old_labs(folder):
        raise HandoutConflict(
            f"The handout in {folder} has labs for an older labkit that this course lacks: "
            f"{', '.join(kept)}. Nothing was changed. Run the command from a course that has their "
            "current version, or move them out of the handout."
        )


def _require_same_source(
    folder: Path, previous_source: HandoutSource | None, source: HandoutSource, changes: Sequence[FileChange]
) -> None:
    if previous_source and previous_source != source and changes:
        problem = f"came from {previous_source.description}, but this command uses another source"
        raise _conflict(folder, f"{problem}, {source.description}", changes, _USE_SAME_SOURCE)


def _require_same_labs(stage: Path, folder: Path, changes: Sequence[FileChange]) -> None:
    """Refuse to replace a lab that students have by another lab with its number."""
    handed_out = [path.name for path in lab_folders(folder)]
    for new in lab_folders(stage):
        namesakes = [name for name in handed_out if name[:2] == new.name[:2]]
        if namesakes and new.name not in namesakes:
            problem = f"has the lab {namesakes[0]}, which {new.name} would replace"
            raise _conflict(folder, problem, changes, "To keep the lab, restore its folders in the course.")


def _require_no_downgrade(
    folder: Path, previous_version: str, version: str, changes: Sequence[FileChange]
) -> None:
    if is_newer(previous_version, version):
        problem = f"was written by version {previous_version} of the grader, but this one is {version}"
        raise _conflict(folder, problem, changes, "To keep the labs, upgrade or reinstall this grader.")


def _require_new_version(
    folder: Path, previous_version: str, version: str, replaced: Sequence[FileChange]
) -> None:
    """Refuse to replace files without an upgrade: the same package would have written the same files."""
    if previous_version == version:
        raise _conflict(folder, "came from another package of the same version", replaced, _USE_SAME_SOURCE)


def _require_no_edits_in_handout(folder: Path, source: HandoutSource, changes: Sequence[FileChange]) -> None:
    edited = [change for change in changes if change.is_edited]
    if edited:
        raise _conflict(folder, "has edits that this update would replace", edited, _advice_on_edits(source))


def _require_published_files(folder: Path, replaced: Sequence[FileChange]) -> None:
    """Refuse to replace a file that no early release had in this form, since it may be customised."""
    customised = _unpublished_files(folder, replaced)
    if customised:
        problem = "has no record of its source, and has files that may have been customised"
        advice = (
            "If this clone or package wrote the handout, and you edited nothing in the handout itself, "
            "it is safe to replace these files. Otherwise, use the source that has your edits."
        )
        raise _conflict(folder, problem, customised, advice)


def _require_known_cells(stage: Path, folder: Path, replaced: Sequence[FileChange]) -> None:
    """Refuse to replace a notebook with a cell that no version of this package's labs ever had."""
    customised = [change for change in replaced if _has_unknown_cells(change.name, stage, folder)]
    if customised:
        problem = "came from another source: it has text that this package's labs never had"
        raise _conflict(folder, problem, customised, _USE_SAME_SOURCE)


def _advice_on_edits(source: HandoutSource) -> str:
    if source.description == CLONE:
        return "To keep the edits, make them in this clone before you replace the files."
    return "To keep the edits, make them in a clone of the course, and run the command from there."


def _conflict(folder: Path, problem: str, changes: Sequence[FileChange], advice: str) -> HandoutConflict:
    lines = [f"The handout in {folder} {problem}. Nothing was changed."]
    if changes:
        lines += ["The update would have:", *map(str, changes)]
    lines += [advice, "To replace them, run the same grader's handout command with --replace."]
    return HandoutConflict("\n".join(lines))


def _unpublished_files(folder: Path, changes: Sequence[FileChange]) -> list[FileChange]:
    """Select the files whose content in the handout is not that of a published version."""
    published = set(PUBLISHED.read_text(encoding="utf-8").split())
    unpublished = []
    for change in changes:
        content = (folder / change.name).read_bytes()
        # The handout command itself rewrites a hints file to withhold hints, so that is no customisation.
        withholds_hints = change.name.endswith(HINTS_FILE) and PLACEHOLDER.encode() in content
        is_published = fingerprint(change.name, content)[:PUBLISHED_DIGITS] in published
        if not is_published and not withholds_hints:
            unpublished.append(change)
    return unpublished


def _has_unknown_cells(name: str, stage: Path, folder: Path) -> bool:
    """Whether the handout has a notebook `name` with a cell that no version of the staged lab had."""
    if not name.endswith(".ipynb"):
        return False
    known_digests: set[str] = set()
    for history in read_history((stage / name).parent).values():
        known_digests.update(*history.digests.values())  # {cell id: the digests of all its versions}
    handout_cells = released_cells((folder / name).read_bytes())
    return not known_digests.issuperset(handout_cells.values())
