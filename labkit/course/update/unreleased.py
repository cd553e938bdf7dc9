"""Keep the labs working that are in a student's folder but not in the instructor's handout.

A student who ran ``labkit lab`` before switching to a handout still has those labs. An update copies them
from the installed course again if they are too old for the kit, or if files are missing: earlier versions of
the updater deleted their code and kept only the notebooks.
"""

import os
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

from labkit.course.files.minimum_kit import missing_import_in
from labkit.course.program.answers import earlier_labs
from labkit.course.update.notes import notes_for


def lab_of_file(name: str) -> str:
    """The number of the lab that a course file belongs to, or "" for a shared file.

    >>> lab_of_file("labs/04_primary_backup/given.py"), lab_of_file("labs/README.md")
    ('04', '')
    """
    match = re.match(r"labs/(\d\d)_[^/]*/", name)
    return match[1] if match else ""


def files_to_restore(
    installed: Mapping[str, Path], folder: Path, *, apart_from: Collection[str], are_old: bool = False
) -> dict[str, Path]:
    """Return the entries of `installed` that belong to labs with missing or old files in `folder`.

    `installed` maps names such as "labs/09_raft/given.py" to their paths in the installed course. If the
    folder's labs `are_old`, each of them counts as incomplete, and gets its current notes too.

    Missing notebooks do not count, and the lab ids in `apart_from` are skipped. If an incomplete lab builds
    on an earlier lab that also has missing files, the earlier lab is included too. So are the missing
    pages in ``labs/notes/`` that these labs link to.
    """
    unvisited_labs = _files_by_lab(installed, apart_from)
    present = {lab_of_file(f"labs/{path.name}/") for path in folder.glob("labs/*")}
    pending = sorted(present & unvisited_labs.keys())

    to_copy: dict[str, Path] = {}
    while pending:
        lab_id = pending.pop()
        lab_files = unvisited_labs.pop(lab_id, {})
        if are_old or _needs_repair(folder, lab_files):
            to_copy |= lab_files
            pending.extend(_prerequisite_labs(lab_files.values()))

    notebooks = [path.read_text(encoding="utf-8") for path in to_copy.values() if path.suffix == ".ipynb"]
    for name in notes_for(notebooks, installed):
        if are_old or not os.path.lexists(folder / name):
            to_copy[name] = installed[name]
    return dict(sorted(to_copy.items()))


def _files_by_lab(installed: Mapping[str, Path], apart_from: Collection[str]) -> dict[str, dict[str, Path]]:
    labs: dict[str, dict[str, Path]] = {}
    for name, path in installed.items():
        lab_id = lab_of_file(name)
        if lab_id and lab_id not in apart_from:
            labs.setdefault(lab_id, {})[name] = path
    return labs


def _needs_repair(folder: Path, names: Iterable[str]) -> bool:
    """Whether one of a lab's files is missing, or imports something that the kit no longer has."""
    required = [folder / name for name in names if not name.endswith(".ipynb")]
    modules = [path for path in required if path.suffix == ".py"]
    return not all(map(os.path.lexists, required)) or bool(missing_import_in(modules, folder))


def _prerequisite_labs(lab_files: Iterable[Path]) -> Iterator[str]:
    """Yield the ids of the earlier labs that a lab's provided code, in ``given*.py``, builds on."""
    for path in lab_files:
        if path.match("given*.py"):
            yield from earlier_labs(path.read_text(encoding="utf-8"))
