"""Create and update the handout: the students' course folder, with the labs and solutions released so far.

Three folders are involved. `root` is the instructor's complete course, and `folder` is the handout. The
handout's next version is first built in `stage`, a temporary folder, and the handout is updated from there.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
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
from grading.teaching.handout_pages import PARTIAL_TEXT as PARTIAL_TEXT  # released here
from grading.teaching.handout_pages import adapt_pages, link_warnings
from grading.teaching.handout_source import (
    Source,
    require_no_conflict,
    source_of,
    store_source,
    stored_source,
)
from labkit.command.update.folder import installed_version, learners_files, require_kit_for, update
from labkit.command.update.notes import lab_of_notes, notes_for
from labkit.notebook.course.folder import HANDOUT, lab_folders
from labkit.notebook.course.lab import CourseError
from labkit.notebook.course.lab_files import files_of
from labkit.notebook.program.answers import earlier_labs

FIRST_LAB = "00"
"""The lab that every handout includes. It has no exercises and comes first on the start page."""
MARKER_TEXT = "This course comes from an instructor's handout, and only a newer handout updates it.\n"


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
    if not hints.course:  # a level for the whole course replaces the previous policy
        hints = hints.over(withheld_hints.stored_policy(folder))

    known_ids = all_labs(root)
    released_ids = lab_ids(folder).intersection(known_ids)
    wanted_ids = released_ids.union(selected_labs(labs, known_ids))
    if not wanted_ids:
        wanted_ids = set(known_ids)
    chosen_labs = _with_prerequisites(root, wanted_ids | {FIRST_LAB}.intersection(known_ids))
    solved = _solutions_to_release(root, folder, chosen_labs, solutions)

    if adaptation is None:
        adaptation = handout_settings.stored_adaptation(root, folder)
        yield from handout_settings.kept_notice(adaptation)
    all_solved = set[str]().union(*solved.values())
    handout_needs.require_solvable(folder, chosen_labs, adaptation, all_solved)
    if added_ids := sorted(chosen_labs.keys() - wanted_ids - {FIRST_LAB}):
        yield f"Also handing out {', '.join(added_ids)}, whose code a selected lab uses."
    yield from handout_needs.absent_background(chosen_labs, released_ids)

    files = _files_for(root, chosen_labs.values())
    strays = _strays(root, files, chosen_labs)
    for name, reason in strays.items():
        del files[name]
        yield f"Left out {name}: {reason}.".encode(errors="replace").decode()  # names may be invalid UTF-8

    plan = _HandoutPlan(chosen_labs, solved, files, hints, adaptation)
    yield from _write_handout(root, folder, plan, replace=replace)
    yield from handout_settings.report(chosen_labs, adaptation)
    yield from _solved_notebooks(chosen_labs, folder)
    yield from _remaining_strays(strays, folder)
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


def solved_by(root: Path, name: str) -> tuple[CourseLab, set[str]]:
    """Return the lab and the exercise ids for a lab name ("04") or a notebook name ("04a")."""
    match = re.fullmatch(r"(\d\d?)([a-z]?)", name.strip().lower())
    if not match:
        raise CourseError(f"{name!r} is neither a lab, such as 04, nor a notebook, such as 04a.")
    number, letter = match.groups()
    lab = open_lab(number, root)
    notebooks = [file for file in lab.cells_by_notebook if file.startswith(lab.id + letter)]
    if not notebooks:
        raise CourseError(f"Lab {lab.id} has no notebook {name}; it has {', '.join(lab.cells_by_notebook)}.")
    cells = (cell for file in notebooks for cell in lab.cells_by_notebook[file])
    return lab, {cell.name for cell in cells if cell.kind == "check" and cell.name in lab.exercises}


def release_solutions(root: Path, name: str, course: Path) -> Path:
    """Add a lab's or notebook's solutions to the folder `course`. Return the path of the solutions file."""
    lab, exercises = solved_by(root, name)
    if not (course / "labs" / lab.name).is_dir():
        raise CourseError(f"{course} has no folder labs/{lab.name}. Name the students' copy of the course.")
    return _write_solutions(lab, exercises | _released_exercises(lab, course), course)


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


def _solutions_to_release(
    root: Path, folder: Path, labs: Mapping[str, CourseLab], requested: Sequence[str]
) -> dict[str, set[str]]:
    """Map each lab to the exercises whose solutions are already released, or are `requested` ("04,05a")."""
    solved = {lab_id: _released_exercises(lab, folder) for lab_id, lab in labs.items()}
    for text in requested:
        for name in text.split(","):
            lab, exercises = solved_by(root, name)
            if lab.id not in labs:
                raise CourseError(f"Lab {lab.id} has not been handed out. Add --labs {lab.id}.")
            solved[lab.id] |= exercises
    return solved


def _files_for(root: Path, labs: Collection[CourseLab]) -> dict[str, Path]:
    """Return the files for a handout of `labs`, by their relative path. They may include strays."""
    withheld = _withheld_paths(root, labs)
    return {name: path for name, path in learners_files(root).items() if not name.startswith(withheld)}


def _withheld_paths(root: Path, labs: Collection[CourseLab]) -> tuple[str, ...]:
    """Return the paths that a handout of `labs` omits: other labs, and notes that no notebook links to."""
    others = {path.name for path in lab_folders(root)} - {lab.name for lab in labs}
    if not others:
        return ()
    notes = {name for name in learners_files(root) if lab_of_notes(name)}
    cells = [text for lab in labs for text in lab.released.values()]
    unlinked = notes - notes_for(cells, notes)
    return (*(f"labs/{name}/" for name in others), *unlinked)


def _released_exercises(lab: CourseLab, course: Path) -> set[str]:
    path = course / "labs" / lab.name / "answers.json"
    try:
        return set(json.loads(path.read_bytes())) if path.exists() else set()
    except (OSError, ValueError, TypeError) as error:
        raise CourseError(f"{path} is damaged. Delete it, and release its solutions again.") from error


def _write_solutions(lab: CourseLab, exercises: Collection[str], course: Path) -> Path:
    path = course / "labs" / lab.name / "answers.json"
    texts = {exercise: cell.solved for exercise, cell in lab.exercises.items() if exercise in exercises}
    path.write_text(json.dumps(texts, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    return path


def _notebook_names(labs: Mapping[str, CourseLab]) -> set[str]:
    return {f"labs/{lab.name}/{name}" for lab in labs.values() for name in lab.cells_by_notebook}


def _code_files(root: Path, labs: Mapping[str, CourseLab]) -> set[Path]:
    """Return the files with the labs' provided code and public checks."""
    paths: set[Path] = set()
    for lab in labs.values():
        for kind in ("given", "checks"):
            paths.update(files_of(root / "labs" / lab.name, kind))
    return paths


def _strays(root: Path, names: Collection[str], labs: Mapping[str, CourseLab]) -> dict[str, str]:
    """Return the files that are not part of the course, each mapped to the reason for excluding it."""
    tracked = _tracked_files(root)
    notebooks = _notebook_names(labs)
    code_files = _code_files(root, labs)

    strays = {}
    for name in names:
        if name in notebooks:
            continue
        if ".ipynb" in name.lower():  # also matches backups such as 01_rpc.ipynb.bak
            strays[name] = "it is not one of the course's notebooks"
        elif tracked is not None and name not in tracked:
            if root / name in code_files or lab_of_notes(name):
                raise CourseError(
                    f"{name} looks like part of a lab, but Git does not track it. Nothing was changed. "
                    "Add it with git add, or move it out of labs/."
                )
            strays[name] = "Git does not track it (git add includes it)"
    return strays


def _tracked_files(root: Path) -> set[str] | None:
    """Return the paths in Git's index, or None if the course is not a Git clone."""
    if not (root / ".git").exists():
        return None
    try:
        listing = subprocess.run(["git", "ls-files", "-z"], cwd=root, capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        cause = os.fsdecode(getattr(error, "stderr", b"")).strip() or error
        raise CourseError(
            f"Git is needed to tell the course's files from your own in {root}, but it failed: {cause}"
        ) from error
    return set(os.fsdecode(listing.stdout).split("\0"))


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
            _write_solutions(lab, plan.solutions[lab_id], stage)
    (stage / HANDOUT).write_text(MARKER_TEXT, encoding="utf-8")


def _publish(stage: Path, folder: Path, source: Source, hints: HintPolicy, *, replace: bool) -> Iterator[str]:
    """Update the handout from `stage`, and report what that means for students."""
    handout_kit.declare(stage, folder)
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
    if lab_folders(folder):
        handout_kit.store(stage, folder)
        yield from handout_settings.store(stage, folder)

    notices = list(update(stage, folder, installed_version(), downgrade=replace))
    yield from (notice.text for notice in notices if not notice.routine)


def _solved_notebooks(labs: Mapping[str, CourseLab], folder: Path) -> Iterator[str]:
    """Yield a warning for each handout notebook that contains answers.

    An update preserves edits, so answers that the instructor typed into the handout would reach the students.
    """
    for lab in labs.values():
        for path in notebook_files(folder / "labs" / lab.name):
            with suppress(ValueError):
                if read(lab, path).content.written:
                    yield f"Warning: {path} contains answers. Delete it, then run this command again."


def _remaining_strays(strays: Collection[str], folder: Path) -> Iterator[str]:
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
