"""Create and update the handout: the students' course folder, with the labs and solutions released so far.

``labkit-grader handout DIR --labs 03 --solutions 02`` calls ``hand_out``, which adds lab 03 and the solutions
of lab 02 to DIR. Whatever was released earlier stays, and is brought up to date.

Three folders are involved. `root` is the instructor's complete course, and `folder` is the handout. The
handout's next version is first built in `stage`, a temporary folder, and the handout is updated from there.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.adaptation import Adaptation
from grading.classroom.hint_policy import HintPolicy
from grading.classroom.notebooks import notebook_files, read
from grading.content.course import CourseLab, all_labs, open_lab
from grading.teaching import handout_kit, handout_needs, handout_settings, withheld_hints
from grading.teaching.handout_changes import find_changes, lab_ids
from grading.teaching.handout_files import files_for, find_strays
from grading.teaching.handout_pages import PARTIAL_TEXT as PARTIAL_TEXT  # also public under this module
from grading.teaching.handout_pages import adapt_pages, link_warnings
from grading.teaching.handout_solutions import release_solutions as release_solutions
from grading.teaching.handout_solutions import solutions_to_release, write_solutions
from grading.teaching.handout_solutions import solved_by as solved_by
from grading.teaching.handout_source import (
    HandoutSource,
    require_no_conflict,
    source_of,
    store_source,
    stored_source,
)
from labkit.command.update.folder import installed_version, require_kit_for, update
from labkit.notebook.course.folder import HANDOUT, lab_folders
from labkit.notebook.course.lab import CourseError
from labkit.notebook.program.answers import earlier_labs

FIRST_LAB = "00"
"""The lab that every handout includes. It has no exercises and comes first on the start page."""
MARKER_TEXT = "This course comes from an instructor's handout, and only a newer handout updates it.\n"
"""The content of the file ``HANDOUT``, whose presence identifies a folder as a handout."""


@dataclass(frozen=True)
class _HandoutPlan:
    """The contents of a handout's next version."""

    labs: Mapping[str, CourseLab]
    """The labs, by id."""
    solutions: Mapping[str, set[str]]
    """The exercises whose solutions are released, by the id of their lab."""
    files: Mapping[str, Path]
    """The course's files to copy, by their relative path."""
    hints: HintPolicy
    """Which hints are withheld from students."""
    adaptation: Adaptation
    """The title, optional notebooks and points."""


def hand_out(
    root: Path,
    folder: Path,
    labs: Sequence[str],
    solutions: Sequence[str],
    hints: HintPolicy | None = None,
    *,
    replace: bool = False,
    adaptation: Adaptation | None = None,
) -> Iterator[str]:
    """Add labs and solutions to the handout in `folder`, update its other files, and yield status messages.

    For labs that `hints` does not cover, the handout's previous hint policy still applies. Unless `replace`
    is true, raise HandoutConflict instead of replacing edited files or labs from another source. Without an
    `adaptation`, the handout keeps its title, optional notebooks and points.
    """
    _require_handout_or_unused(folder)
    hints = hints or HintPolicy()
    if not hints.course:  # without a setting for the whole course, the previous policy fills the gaps
        hints = hints.over(earlier=withheld_hints.stored_policy(folder))

    course_lab_ids = all_labs(root)
    released_ids = lab_ids(folder).intersection(course_lab_ids)
    wanted_ids = released_ids.union(selected_labs(labs, course_lab_ids))
    if not wanted_ids:
        wanted_ids = set(course_lab_ids)
    mandatory_ids = {FIRST_LAB}.intersection(course_lab_ids)
    chosen_labs = _with_prerequisites(root, wanted_ids | mandatory_ids)
    solved = solutions_to_release(root, folder, chosen_labs, solutions)

    if adaptation is None:
        adaptation = handout_settings.stored_adaptation(root, folder)
        yield from handout_settings.reuse_notice(adaptation)
    all_solved = set[str]().union(*solved.values())
    handout_needs.require_solvable(folder, chosen_labs, adaptation, all_solved)
    if added_ids := sorted(chosen_labs.keys() - wanted_ids - {FIRST_LAB}):
        yield f"Also handing out {', '.join(added_ids)}, whose code a selected lab uses."
    yield from handout_needs.missing_prerequisite_notices(chosen_labs, released_ids)

    files = files_for(root, chosen_labs.values())
    strays = find_strays(root, files, chosen_labs)  # the instructor's own files, such as backups
    for name, reason in strays.items():
        del files[name]
        yield f"Left out {name}: {reason}.".encode(errors="replace").decode()  # names may be invalid UTF-8

    plan = _HandoutPlan(chosen_labs, solved, files, hints, adaptation)
    yield from _write_handout(root, folder, plan, replace=replace)
    yield from handout_settings.report(chosen_labs, adaptation)
    yield from _warnings_about_answers(chosen_labs, folder)
    yield from _warnings_about_strays(strays, folder)
    yield _summary(plan, folder)


def selected_labs(texts: Sequence[str], known: Collection[str]) -> list[str]:
    """Expand lab numbers and ranges into a sorted list of labs.

    >>> selected_labs(["1-3,05"], ["01", "02", "03", "04", "05"])
    ['01', '02', '03', '05']
    """
    if not texts:
        return []
    selected: set[str] = set()
    for text in ",".join(texts).split(","):
        selected.update(_labs_in_range(text.strip(), known))
    return sorted(selected)


def _labs_in_range(text: str, known: Collection[str]) -> list[str]:
    """Return the labs that a number ("5") or a range ("01-05") selects. Raises CourseError."""
    if match := re.fullmatch(r"(?P<first>\d\d?)(?:-(?P<last>\d\d?))?", text):
        first = match["first"].zfill(2)
        last = (match["last"] or first).zfill(2)
        if first in known and last in known and first <= last:
            return [lab_id for lab_id in known if first <= lab_id <= last]
    raise CourseError(f"{text!r} is not a lab or a range such as 01-05. The labs are {', '.join(known)}.")


def _require_handout_or_unused(folder: Path) -> None:
    if folder.exists() and not (folder / HANDOUT).exists() and not _is_unused(folder):
        raise CourseError(
            f"{folder} is not a handout and is not empty. Nothing was changed. Name a new folder."
        )


def _is_unused(folder: Path) -> bool:
    """Return True if the folder is empty, or holds only the remains of an interrupted first handout."""
    if not folder.is_dir():
        return False
    names = {path.name for path in folder.iterdir()}
    return names <= {".labkit", "labs"} and not lab_folders(folder)


def _with_prerequisites(root: Path, ids: Collection[str]) -> dict[str, CourseLab]:
    """Open these labs, and all earlier labs whose code they use, directly or indirectly."""
    labs = {lab_id: open_lab(lab_id, root) for lab_id in sorted(ids)}
    needed = {earlier for lab in labs.values() for earlier in earlier_labs(lab.lab.given_source)}
    if needed <= labs.keys():
        return labs
    return _with_prerequisites(root, {*labs, *needed})


def _write_handout(root: Path, folder: Path, plan: _HandoutPlan, *, replace: bool) -> Iterator[str]:
    """Build the planned version in a temporary folder, update the handout, and yield status messages."""
    with TemporaryDirectory(prefix="labkit-handout-") as temporary:
        stage = Path(temporary)
        _fill_stage(stage, plan)
        removed_hints = withheld_hints.withhold(stage, plan.labs.values(), plan.hints)
        # This report compares with the old handout, so it must be computed before the update.
        hint_messages = list(withheld_hints.report(folder, plan.labs, plan.hints))
        handout_settings.apply(root, stage, plan.labs.values(), plan.adaptation)
        adapt_pages(root, stage)
        yield from link_warnings(stage)

        try:
            yield from _publish(stage, folder, source_of(root), plan.hints, replace=replace)
            withheld_hints.require_absent(removed_hints, folder, stage)
        except OSError as error:
            raise CourseError(f"The handout cannot be written to {folder}: {error.strerror}") from error
    yield from hint_messages


def _fill_stage(stage: Path, plan: _HandoutPlan) -> None:
    """Copy the planned files to `stage`, regenerate the notebooks and add the released solutions."""
    for name, path in plan.files.items():
        (stage / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, stage / name)

    # Regenerate the notebooks, because an instructor working in a Git clone may have typed answers into them.
    for lab_id, lab in plan.labs.items():
        for name, text in lab.notebooks().items():
            (stage / "labs" / lab.name / name).write_text(text, encoding="utf-8")
        if plan.solutions[lab_id]:
            write_solutions(lab, plan.solutions[lab_id], stage)
    (stage / HANDOUT).write_text(MARKER_TEXT, encoding="utf-8")


def _publish(
    stage: Path, folder: Path, source: HandoutSource, hints: HintPolicy, *, replace: bool
) -> Iterator[str]:
    """Update the handout from `stage`, and report what that means for students.

    `source` identifies the clone or package that the labs come from.
    """
    handout_kit.declare(stage, folder)  # the oldest version of labkit that students may use
    changes = list(find_changes(stage, folder))
    if not replace:
        require_no_conflict(stage, folder, source, installed_version(), changes)
    require_kit_for(stage)

    # Report and save these before updating the files, so that an interrupted update cannot lose them.
    if stored_source(folder) not in (None, source):
        yield f"The handout now has another source, {source.description}."
    if changes:
        yield "Changes to labs that were already handed out:"
        yield from map(str, changes)
    yield from handout_kit.report(stage, folder)
    withheld_hints.store_policy(folder, hints)
    store_source(folder, source)
    is_existing_handout = bool(lab_folders(folder))
    if is_existing_handout:
        handout_kit.store(stage, folder)
        yield from handout_settings.store(stage, folder)

    notices = list(update(stage, folder, installed_version(), downgrade=replace))
    yield from (notice.text for notice in notices if not notice.routine)


def _warnings_about_answers(labs: Mapping[str, CourseLab], folder: Path) -> Iterator[str]:
    """Yield a warning for each handout notebook that contains answers.

    An update preserves edits, so answers that the instructor typed into the handout would reach the students.
    """
    for lab in labs.values():
        for path in notebook_files(folder / "labs" / lab.name):
            with suppress(ValueError):
                answers = read(lab, path).content.written
                if answers:
                    yield f"Warning: {path} contains answers. Delete it, then run this command again."


def _warnings_about_strays(strays: Collection[str], folder: Path) -> Iterator[str]:
    """Yield a warning for each excluded file that is in the handout nonetheless.

    An earlier version of this command may have copied these files, and ``update`` never deletes notebooks.
    """
    for name in strays:
        if (folder / name).exists():
            yield f"Warning: {folder / name} is still in the handout. Delete it unless students need it."


def _summary(plan: _HandoutPlan, folder: Path) -> str:
    solved = []
    for lab in plan.labs.values():
        solved += [exercise for exercise in lab.exercises if exercise in plan.solutions[lab.id]]
    solved_list = ", ".join(solved) or "none"
    return f"{folder} has labs {', '.join(plan.labs)}. Released solutions: {solved_list}."
