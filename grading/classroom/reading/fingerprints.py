"""Digests of submissions, checks and the grading code, so that unchanged submissions are not regraded."""

import hashlib
import re
import stat
import sys
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

import labkit
from grading.classroom.people.identity import origin_path
from grading.classroom.reading.check_data import data_files
from grading.classroom.reading.local_results import manifests_in
from grading.classroom.reading.notebooks import NOTEBOOKS_MAX, gradable_files
from grading.classroom.reading.program_files import python_files
from grading.classroom.reading.unread_files import unread_files
from grading.content.course import GRADING, CourseLab, open_lab
from labkit.course.files.location import is_in_package
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX
from labkit.course.program.answers import earlier_labs

KIT_PACKAGES = ("consistency", "course", "loading", "nodes", "reports", "runs", "support", "testing")
"""The packages of labkit whose code can affect a grade."""
GRADER_PACKAGES = ("classroom", "content", "untrusted")
"""The packages of the grader whose code can affect a grade."""
WITHOUT_PROJECTS = re.compile(r"([01]\d|2[0-3])_")
"""Matches the folders of labs 00 to 23, such as "09_raft". None is a project.

The grader reads submitted Python files only for projects, so the digests for these labs omit such files.
"""


def digest(parts: Iterable[str | bytes]) -> str:
    """Return a short SHA-256 digest of a sequence of strings or bytes."""
    total = hashlib.sha256()
    for part in parts:
        data = part if isinstance(part, bytes) else ascii(part).encode()
        total.update(hashlib.sha256(data).digest())
    return total.hexdigest()[:16]


def of_checks(lab: CourseLab) -> str:
    """Return a digest of the lab's checks, data, provided code and reference solutions, and of the grader."""
    inputs: list[str | bytes] = [_of_engine()]
    for earlier in earlier_labs(lab.lab.given_source):  # the labs that this one builds on
        inputs.append(of_checks(open_lab(earlier, lab.lab.root)))
    modules = (*lab.lab.files("given"), *lab.lab.files("checks"), *lab.files("hidden"))
    code = [path.read_text(encoding="utf-8", errors="replace") for path in modules]
    for part in lab.parts:
        code += [cell.solved for cell in part.cells if cell.kind in ("setup", "given", "exercise")]
    for name, path in data_files(lab, "\n".join(code)).items():
        inputs += [name, path.read_bytes()]
    return digest([*inputs, *code])


def of_files(folder: Path, assignment: str = "") -> str:
    """Return a digest of a submission: the files that the grader reads, and the names of those it skips."""
    parts: list[str | bytes] = []
    for path in submitted_files(folder, assignment):
        parts += [path.name, content_of(path)]
    parts += [path.name for path in unread_files(folder)]
    return digest(parts)


def submitted_files(folder: Path, assignment: str = "") -> Iterator[Path]:
    """Yield the paths of a submission's notebooks, archives, programs, manifests, timestamp and metadata.

    `assignment` names the lab that the folder is graded as. It matters if the folder is misnamed, as when
    "01_final" holds "25_raft_project".
    """
    names = (folder.name, assignment or folder.name)
    may_be_project = not all(WITHOUT_PROJECTS.match(name) for name in names)
    try:
        if not folder.is_symlink():
            yield from gradable_files(folder)[: NOTEBOOKS_MAX + 1]  # one more shows that there are too many
            if may_be_project:
                yield from python_files(folder)
            yield from manifests_in(folder)
    except OSError:
        return
    yield from (path for path in (folder / "timestamp.txt", origin_path(folder)) if path.exists())


def content_of(path: Path) -> bytes:
    """Return a regular file's contents, truncated to one byte more than the notebook size limit.

    Return b"" if `path` is not a regular file or cannot be read.
    """
    try:
        if stat.S_ISREG(path.lstat().st_mode):
            with path.open("rb") as file:
                return file.read(min(path.stat().st_size, NOTEBOOK_BYTES_MAX + 1))
    except OSError:
        pass
    return b""


@cache
def _of_engine() -> str:
    """Return a digest of the grading code and of the Python version."""
    folders = [Path(labkit.__file__).parent / name for name in KIT_PACKAGES]
    folders += [GRADING / name for name in GRADER_PACKAGES]
    paths = sorted(Path(labkit.__file__).parent.glob("*.py"))  # these say what the public names stand for
    paths += [path for folder in folders for path in sorted(folder.rglob("*.py"))]
    sources = (path.read_bytes() for path in paths if not is_in_package(path))  # the labs are no grading code
    return digest([str(sys.version_info[:2]), *sources])  # another Python can load other programs
