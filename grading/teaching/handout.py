"""Create and update the handout: the students' course folder, with the labs and solutions released so far."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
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
from labkit.notebook.course.lab import CourseError, files_of
from labkit.notebook.program.answers import earlier_labs

FIRST_LAB = "00"
"""The lab that every handout includes. It has no exercises and comes first on the start page."""
MARKER_TEXT = "This course comes from an instructor's handout, and only a newer handout updates it.\n"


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
    if folder.exists() and not (folder / HANDOUT).exists() and not _is_unused(folder):
        raise CourseError(
            f"{folder} is not a handout and is not empty. Nothing was changed. Name a new folder."
        )
    if not (hints and hints.course):
        hints = (hints or HintPolicy()).over(withheld_hints.stored_policy(folder))
    known = all_labs(root)
    released = lab_ids(folder).intersection(known)
    wanted = released | set(selected_labs(labs, known)) or set(known)
    chosen = _with_prerequisites(root, wanted | {FIRST_LAB}.intersection(known))
    exercises = {id: _released_exercises(lab, folder) for id, lab in chosen.items()}
    for name in (name for text in solutions for name in text.split(",")):
        lab, ids = solved_by(root, name)
        if lab.id not in chosen:
            raise CourseError(f"Lab {lab.id} has not been handed out. Add --labs {lab.id}.")
        exercises[lab.id] |= ids
    if adaptation is None:
        adaptation = handout_settings.stored_adaptation(root, folder)
        yield from handout_settings.kept_notice(adaptation)
    handout_needs.require_solvable(folder, chosen, adaptation, set[str]().union(*exercises.values()))
    if added := sorted(chosen.keys() - wanted - {FIRST_LAB}):
        yield f"Also handing out {', '.join(added)}, whose code a selected lab uses."
    yield from handout_needs.absent_background(chosen, released)
    withheld = _withheld(root, chosen.values())
    found = {name: path for name, path in learners_files(root).items() if not name.startswith(withheld)}
    strays = _strays(root, found, chosen)
    for name, reason in strays.items():
        yield f"Left out {name}: {reason}.".encode(errors="replace").decode()  # names may be invalid UTF-8
    with TemporaryDirectory(prefix="labkit-handout-") as stage:
        for name in found.keys() - strays.keys():
            Path(stage, name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(found[name], Path(stage, name))
        _stage(Path(stage), chosen, exercises)
        removed = withheld_hints.withhold(Path(stage), chosen.values(), hints)
        about_hints = list(withheld_hints.report(folder, chosen, hints))
        handout_settings.apply(root, Path(stage), chosen.values(), adaptation)
        adapt_pages(root, Path(stage))
        yield from link_warnings(Path(stage))
        try:
            yield from _publish(Path(stage), folder, source_of(root), hints, replace=replace)
            withheld_hints.require_absent(removed, folder, Path(stage))
        except OSError as error:
            raise CourseError(f"The handout cannot be written to {folder}: {error.strerror}") from error
    yield from about_hints
    yield from handout_settings.report(chosen, adaptation)
    yield from _solved_notebooks(chosen, folder)
    # An earlier version of this command may have copied these files, and ``update`` never deletes notebooks.
    for name in strays:
        if (folder / name).exists():
            yield f"Warning: {folder / name} is still in the handout. Delete it unless students need it."
    shown = [id for lab in chosen.values() for id in lab.exercises if id in exercises[lab.id]]
    yield f"{folder} has labs {', '.join(chosen)}. Released solutions: {', '.join(shown) or 'none'}."


def selected_labs(texts: Sequence[str], known: Collection[str]) -> list[str]:
    """Expand lab numbers and ranges into a sorted list of labs.

    >>> selected_labs(["1-3,05"], ["01", "02", "03", "04", "05"])
    ['01', '02', '03', '05']
    """
    selected: set[str] = set()
    for text in map(str.strip, ",".join(texts).split(",")) if texts else ():
        found = re.fullmatch(r"(\d\d?)(?:-(\d\d?))?", text)
        first, last = (found[1].zfill(2), (found[2] or found[1]).zfill(2)) if found else ("", "")
        if first not in known or last not in known or first > last:
            raise CourseError(
                f"{text!r} is not a lab or a range such as 01-05. The labs are {', '.join(known)}."
            )
        selected.update(id for id in known if first <= id <= last)
    return sorted(selected)


def solved_by(root: Path, name: str) -> tuple[CourseLab, set[str]]:
    """Return the lab and the exercise ids for a lab name ("04") or a notebook name ("04a")."""
    found = re.fullmatch(r"(\d\d?)([a-z]?)", name.strip().lower())
    if not found:
        raise CourseError(f"{name!r} is neither a lab, such as 04, nor a notebook, such as 04a.")
    lab = open_lab(found[1], root)
    notebooks = [file for file in lab.cells_by_notebook if file.startswith(lab.id + found[2])]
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


def _is_unused(folder: Path) -> bool:
    """Return True if the folder is empty, or holds only the remains of an interrupted first handout."""
    return (
        folder.is_dir()
        and {path.name for path in folder.iterdir()} <= {".labkit", "labs"}
        and not (lab_folders(folder))
    )


def _with_prerequisites(root: Path, ids: Collection[str]) -> dict[str, CourseLab]:
    labs = {id: open_lab(id, root) for id in sorted(ids)}
    needed = {earlier for lab in labs.values() for earlier in earlier_labs(lab.lab.given_source)}
    return labs if needed <= labs.keys() else _with_prerequisites(root, {*labs, *needed})


def _withheld(root: Path, labs: Collection[CourseLab]) -> tuple[str, ...]:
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
    texts = {id: cell.solved for id, cell in lab.exercises.items() if id in exercises}
    path.write_text(json.dumps(texts, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    return path


def _notebook_names(labs: Mapping[str, CourseLab]) -> set[str]:
    return {f"labs/{lab.name}/{name}" for lab in labs.values() for name in lab.cells_by_notebook}


def _strays(root: Path, names: Collection[str], labs: Mapping[str, CourseLab]) -> dict[str, str]:
    """Return the files that are not part of the course, each mapped to the reason for excluding it."""
    tracked, notebooks, strays = _tracked_files(root), _notebook_names(labs), {}
    folders = [root / "labs" / lab.name for lab in labs.values()]
    needed = {path for folder in folders for kind in ("given", "checks") for path in files_of(folder, kind)}
    for name in (name for name in names if name not in notebooks):
        if ".ipynb" in name.lower():  # also matches backups such as 01_rpc.ipynb.bak
            strays[name] = "it is not one of the course's notebooks"
        elif tracked is not None and name not in tracked:
            if root / name in needed or lab_of_notes(name):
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


def _stage(stage: Path, labs: Mapping[str, CourseLab], solved: Mapping[str, set[str]]) -> None:
    """Prepare `stage`, a temporary copy of the course, as the source from which the handout is updated.

    Regenerate the notebooks and add the released solutions.
    """
    # Regenerate the notebooks, because an instructor working in a Git clone may have typed answers into them.
    for id, lab in labs.items():
        for name, text in lab.notebooks().items():
            (stage / "labs" / lab.name / name).write_text(text, encoding="utf-8")
        if solved[id]:
            _write_solutions(lab, solved[id], stage)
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
