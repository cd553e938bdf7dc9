"""Stop a build while a lab has unresolved Git conflicts, and say how to resolve each one.

Otherwise the build would copy the markers from a source into a notebook. It would also treat a conflicted
notebook as missing, and give its edited cells new ids.
"""

import json
from collections.abc import Iterable, Iterator
from pathlib import Path

from grading.content.course import CourseLab
from labkit.course.files.built_given import GIVEN_RECORD
from labkit.course.files.cell_digests import HISTORY_FILE
from labkit.course.files.lab_contents import HINTS_FILE, PROJECT_FILE
from labkit.course.files.merge_conflicts import first_marker
from labkit.course.update.history import read_history
from labkit.course.update.revisions import REVISIONS_FILE
from labkit.support.errors import CourseError

TEXT_SUFFIXES = (".py", ".ipynb", ".json", ".toml", ".md")
OVERWRITTEN = (GIVEN_RECORD, HINTS_FILE, PROJECT_FILE)
"""Generated files that the build does not read, so that it resolves their conflicts by itself."""


def require_no_conflicts(labs: Iterable[CourseLab]) -> None:
    """Raise CourseError if a file that the build reads has conflict markers or duplicate cell ids."""
    places = []
    commands = []
    for lab in labs:
        for path, line in _conflicts(lab):
            if command := _resolving_command(lab, path):
                commands.append(command)
            else:
                places.append(f"{_relative(lab, path)}:{line}")
        if _has_duplicate_ids(lab):
            commands.append(_command_to_restore_notebooks(lab, "ORIG_HEAD"))
    advice = [
        *_listed("Resolve the conflicts in these files with an editor:", places),
        *_listed("For the generated files, run in the clone's top folder:", commands),
    ]
    if advice:
        raise CourseError("\n".join(["Nothing was built, because a Git merge left conflicts.", *advice]))


def _conflicts(lab: CourseLab) -> Iterator[tuple[Path, int]]:
    """Yield each conflicted file in the lab's grading and student folders, and its first conflict's line."""
    for path in sorted([*lab.own.rglob("*"), *lab.lab.folder.rglob("*")]):
        is_ignored = path.name in OVERWRITTEN or path.parent.name.startswith(".")
        if is_ignored or path.suffix not in TEXT_SUFFIXES or not path.is_file():
            continue
        if line := first_marker(path.read_text(encoding="utf-8", errors="replace")):
            yield path, line


def _resolving_command(lab: CourseLab, path: Path) -> str:
    """Return the command that resolves a generated file, or "" if the file is not generated.

    Cell ids come from the current branch, because its students already use them. The log of edits to
    exercises (REVISIONS_FILE) comes from the other branch, so that the next build asks the author only about
    their own edits.
    """
    if path.suffix == ".ipynb" or path.name == HISTORY_FILE:
        return _command_to_restore_notebooks(lab, "HEAD")
    if path.name == REVISIONS_FILE or path.parent.name == "recorded":
        return f"git checkout --theirs -- {_relative(lab, path)}"
    return ""


def _command_to_restore_notebooks(lab: CourseLab, commit: str) -> str:
    folder = _relative(lab, lab.lab.folder)
    return f'git checkout {commit} -- "{folder}/*.ipynb" {folder}/{HISTORY_FILE}'


def _has_duplicate_ids(lab: CourseLab) -> bool:
    """Whether two branches gave the same id to different new cells.

    Git sees no conflict in that, so the merge may be committed already. ORIG_HEAD is the commit before it.
    """
    ids = []
    try:
        notebook_names = read_history(lab.lab.folder).keys()
        for name in notebook_names:
            path = lab.lab.folder / name
            if path.exists():
                ids += [cell["id"] for cell in json.loads(path.read_bytes())["cells"]]
    except CourseError, ValueError, KeyError, TypeError:  # a conflicted or damaged file
        return False
    return len(set(ids)) < len(ids)


def _relative(lab: CourseLab, path: Path) -> str:
    return path.relative_to(lab.lab.root).as_posix()


def _listed(heading: str, items: Iterable[str]) -> list[str]:
    lines = [f"  {item}" for item in dict.fromkeys(items)]
    return [heading, *lines] if lines else []
