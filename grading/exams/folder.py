"""Write an exam to a folder hidden from students and Git. An existing exam is never silently replaced.

The ``exam`` command keeps each exam in its own folder, beside those of the course's other exams:

    exams/midterm/exam-A.html           one HTML page for each version of the exam
    exams/midterm/keys/key-A.html       its answer key
    exams/midterm/used-questions.json   see `RECORD`
"""

import json
import os
import shutil
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import asdict
from pathlib import Path

from grading.classroom.records.safe_output import replacing
from grading.exams.provenance import Provenance
from labkit.course.files.folder import HANDOUT, is_course
from labkit.course.files.location import KIT_FOLDER
from labkit.support.errors import CourseError

RECORD = "used-questions.json"
"""The file that lists question fingerprints (hashes that identify a question) in each exam's folder.

The key "fingerprints" lists every question ever written to the folder, so that other exams can avoid those
questions. The key "avoided" lists the questions that were excluded when this exam was drawn. The key
"provenance" says how it was drawn.
"""
PUBLISHED = ("labs", "datasets", "labkit", "grading")
"""The folders of a course that are copied into handouts or packages, regardless of ``.gitignore``."""
PACKAGES = (KIT_FOLDER, Path(__file__).resolve().parents[1])
"""The folders of the installed kit and grader."""
_PAGE_PATTERNS = ("exam-[A-Z].html", "answer-sheet-[A-Z].html", "keys/key-[A-Z].html")
GITIGNORE = "# Exams and answer keys must not be committed.\n*\n"


def require_private(folder: Path) -> None:
    """Raise CourseError if students could obtain files in `folder`, or if the path has another use."""
    if reason := _why_exposed(Path(os.path.realpath(folder))):
        raise CourseError(
            f"Students could get an exam in {folder}, because {reason}. Nothing was written. "
            "Choose another folder with --out."
        )
    if not folder.exists() or (folder / RECORD).is_file():
        return
    if folder.is_file() or any(folder.iterdir()):
        raise CourseError(
            f"{folder} exists and is not an exam's folder. Nothing was written. "
            "Choose another --name or --out."
        )


def used_by_others(folder: Path) -> set[str]:
    """Return the question fingerprints of all other exams, which are stored in siblings of `folder`."""
    return {
        fingerprint for other in other_exams(folder) for fingerprint in _read_fingerprints(other / RECORD)
    }


def other_exams(folder: Path) -> list[Path]:
    """Return the siblings of `folder` that hold an exam."""
    exams = [record.parent for record in sorted(folder.parent.glob(f"*/{RECORD}"))]
    if not folder.exists():
        return exams
    return [exam for exam in exams if not exam.samefile(folder)]


def provenance_of(folder: Path) -> Provenance:
    """Return how the exam in `folder` was generated. The result is empty if there is no exam yet."""
    record = folder / RECORD
    if not record.is_file():
        return Provenance()
    try:
        return Provenance.from_record(json.loads(record.read_bytes()))
    except AttributeError, KeyError, TypeError, ValueError:
        raise _damaged_record_error(record) from None


def keep_copy(folder: Path) -> Path:
    """Copy an exam that is about to be replaced into a new subfolder, and return that."""
    number = 1
    while (folder / f"replaced-{number}").exists():
        number += 1
    copy = folder / f"replaced-{number}"
    shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("replaced-*"))
    return copy


def to_avoid(folder: Path) -> set[str]:
    """Return the fingerprints of the questions that the exam in `folder` must not contain.

    A reprint must draw the same questions, even if another exam has since been removed or this exam has been
    copied. The result therefore includes every previously avoided question and excludes this exam's own
    questions.
    """
    record = folder / RECORD
    others = used_by_others(folder)
    if not record.is_file():
        return others
    avoided_before = _read_fingerprints(record, "avoided")
    in_this_exam = _read_fingerprints(record)
    return others.union(avoided_before).difference(in_this_exam)


def write(
    folder: Path,
    pages: Mapping[str, str],
    fingerprints: Iterable[str],
    avoided: Iterable[str],
    *,
    force: bool,
    provenance: Provenance | None = None,
) -> int:
    """Write the pages that are new or have changed, and return the number of pages written.

    `pages` maps relative paths to HTML. `fingerprints`, `avoided` and `provenance` go into the `RECORD` file.

    Changing an existing page requires `force`. With `force`, existing exam versions, answer sheets and keys
    are also deleted unless they are in `pages`.
    """
    existing = _existing_pages(folder)
    pending = {name: text for name, text in pages.items() if existing.get(name) != text.encode()}
    changed = [name for name in pending if name in existing]
    if changed and not force:
        raise CourseError(
            f"{folder / changed[0]} already exists with different content. Nothing was written. "
            "For a new exam with new questions, pass another --name. To replace this exam, pass --force."
        )

    used = set(fingerprints)
    if (folder / RECORD).exists():
        used.update(_read_fingerprints(folder / RECORD))

    folder.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o700)
    content = {
        "format": 1,
        "fingerprints": sorted(used),
        "avoided": sorted(avoided),
        "provenance": asdict(provenance or Provenance()),
    }
    bookkeeping = {RECORD: json.dumps(content, indent=1) + "\n", ".gitignore": GITIGNORE}
    for name, text in (bookkeeping | pending).items():
        with replacing(folder / name) as file:
            file.write(text)

    if force:
        for name in existing.keys() - pages.keys():
            (folder / name).unlink()
    return len(pending)


def _existing_pages(folder: Path) -> dict[str, bytes]:
    """Return the content of each page in the folder, keyed by its relative path."""
    paths = [path for pattern in _PAGE_PATTERNS for path in folder.glob(pattern)]
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in sorted(paths)}


def _why_exposed(folder: Path) -> str:
    """Return the reason why students could get files in `folder` (a resolved path), or "" if they cannot."""
    for ancestor in (folder, *folder.parents):
        if os.path.exists(ancestor / HANDOUT):  # this file marks a handout: the students' copy of a course
            return f"it is inside the handout {ancestor}"
        if ancestor in PACKAGES or (ancestor.name.lower() in PUBLISHED and is_course(ancestor.parent)):
            return f"{ancestor} is copied into handouts or packages"
    return "Git tracks files in it" if _is_tracked(folder) else ""


def _is_tracked(folder: Path) -> bool:
    """Whether Git tracks a file in the folder. A ``.gitignore`` has no effect on such a file."""
    try:
        listing = subprocess.run(["git", "ls-files"], cwd=folder, capture_output=True, check=False)
    except OSError:  # the folder does not exist yet, or Git is not installed
        return False
    return bool(listing.stdout)


def _read_fingerprints(path: Path, key: str = "fingerprints") -> list[str]:
    """Return one list of fingerprints from a `RECORD` file."""
    try:
        content = json.loads(path.read_bytes())
    except ValueError:
        content = None
    match content:
        case {"format": 1, "fingerprints": _}:
            fingerprints = content.get(key, [])
            if isinstance(fingerprints, list) and all(isinstance(item, str) for item in fingerprints):
                return fingerprints
    raise _damaged_record_error(path)


def _damaged_record_error(path: Path) -> CourseError:
    return CourseError(
        f"{path} is damaged or comes from a newer grader, so its questions cannot be avoided. "
        "Nothing was written. Restore the file, or move that exam's folder elsewhere."
    )
