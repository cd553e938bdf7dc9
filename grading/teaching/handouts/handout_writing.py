"""Build the next version of a handout in `stage`, and update the handout from there.

Each version has a *declaration*: the file that states the interface version of the kit that built it. The
instructor is told when students must upgrade.
"""

import shutil
import stat
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.configuration.adaptation import Adaptation
from grading.classroom.configuration.hint_policy import HintPolicy
from grading.content.course import CourseLab
from grading.teaching.handouts import handout_settings, withheld_hints
from grading.teaching.handouts.handout_changes import find_changes, lab_ids
from grading.teaching.handouts.handout_conflicts import require_current_labs, require_no_conflict
from grading.teaching.handouts.handout_pages import adapt_pages, link_warnings
from grading.teaching.handouts.handout_setting_notes import add_setting_notes
from grading.teaching.handouts.handout_solutions import write_solutions
from grading.teaching.handouts.handout_source import HandoutSource, source_of, store_source, stored_source
from labkit.course.files.folder import HANDOUT, lab_folders
from labkit.course.files.minimum_kit import (
    DECLARATION,
    INTERFACE_VERSION,
    DamagedDeclaration,
    declaration_text,
    minimum_kit,
)
from labkit.course.update.folder import installed_version, update
from labkit.support.errors import CourseError

MARKER_TEXT = "This course comes from an instructor's handout, and only a newer handout updates it.\n"
"""The content of the file ``HANDOUT``, whose presence identifies a folder as a handout."""


@dataclass(frozen=True)
class HandoutPlan:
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


def write_handout(root: Path, folder: Path, plan: HandoutPlan, *, replace: bool) -> Iterator[str]:
    """Build the planned version in a temporary folder, update the handout, and yield status messages."""
    with TemporaryDirectory(prefix="labkit-handout-") as temporary:
        stage = Path(temporary)
        _fill_stage(stage, plan)
        removed_hints = withheld_hints.withhold(stage, plan.labs.values(), plan.hints)
        # This report compares with the old handout, so it must be computed before the update.
        hint_messages = list(withheld_hints.report(folder, plan.labs, plan.hints))
        handout_settings.write_settings_file(root, stage, plan.adaptation)
        add_setting_notes(stage, plan.labs.values(), plan.adaptation)
        adapt_pages(root, stage)
        yield from link_warnings(stage)

        try:
            yield from _publish(stage, folder, source_of(root), plan.hints, replace=replace)
            withheld_hints.require_absent(removed_hints, folder, stage)
        except OSError as error:
            raise CourseError(f"The handout cannot be written to {folder}: {error.strerror}") from error
    yield from hint_messages


def _fill_stage(stage: Path, plan: HandoutPlan) -> None:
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
    (stage / DECLARATION).write_text(declaration_text(), encoding="utf-8")


def _publish(
    stage: Path, folder: Path, source: HandoutSource, hints: HintPolicy, *, replace: bool
) -> Iterator[str]:
    """Update the handout from `stage`, and report what that means for students.

    `source` identifies the clone or package that the labs come from.
    """
    require_current_labs(stage, folder)
    changes = list(find_changes(stage, folder))
    if not replace:
        require_no_conflict(stage, folder, source, installed_version(), changes)

    # Report and save these before updating the files, so that an interrupted update cannot lose them.
    if stored_source(folder) not in (None, source):
        yield f"The handout now has another source, {source.description}."
    if changes:
        yield "Changes to labs that were already handed out:"
        yield from map(str, changes)
    yield _required_kit_notice(folder)
    withheld_hints.store_policy(folder, hints)
    store_source(folder, source)
    is_existing_handout = bool(lab_folders(folder))
    if is_existing_handout and handout_settings.copy_if_changed(stage, folder):
        yield handout_settings.CHANGED_NOTICE

    notices = list(update(stage, folder, installed_version(), downgrade=replace))
    _share(stage, folder)
    yield from (notice.text for notice in notices if not notice.routine)


def _share(stage: Path, folder: Path) -> None:
    """Let everyone who can read the handout's folder read the files from `stage`, whatever the umask."""
    folder_access = folder.stat().st_mode & (stat.S_IRGRP | stat.S_IXGRP | stat.S_IROTH | stat.S_IXOTH)
    file_access = folder_access & (stat.S_IRGRP | stat.S_IROTH)
    for staged in stage.rglob("*"):
        path = folder / staged.relative_to(stage)
        if path.is_symlink() or not path.exists():
            continue
        mode = path.stat().st_mode
        shared_mode = mode | (folder_access if path.is_dir() else file_access)
        if shared_mode != mode:
            with suppress(PermissionError):  # it belongs to another teacher
                path.chmod(shared_mode)


def _required_kit_notice(folder: Path) -> str:
    """Name the kit that students need, and warn if an older one was enough for the handout in `folder`."""
    is_existing_handout = bool(lab_ids(folder))
    if is_existing_handout and _declared_version(folder) < INTERFACE_VERSION:
        return (
            f"Warning: students must upgrade to labkit {INTERFACE_VERSION} or newer before they use this "
            "handout. Tell them, and give them the Git URL or labkit wheel of this version: an older kit may "
            "copy the labs without a warning, and then fail to check them. On the course's hub, hub start "
            "upgrades it."
        )
    return f"Students need labkit {INTERFACE_VERSION} or newer."


def _declared_version(folder: Path) -> str:
    """Return the handout's minimum version, or "" if its declaration is missing or damaged."""
    try:
        return minimum_kit(folder)
    except DamagedDeclaration:
        return ""
