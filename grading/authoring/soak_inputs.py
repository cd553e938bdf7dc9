"""Hash the inputs of a soak test, so that it resumes only while its earlier results are still valid."""

from hashlib import sha256
from pathlib import Path

import labkit
from grading.content.course import CourseLab


def inputs_digest(lab: CourseLab) -> str:
    """Hash the code and data that a lab's verdicts depend on, apart from the answer under test.

    The hash covers ``labkit``, the lab's modules and hidden checks, the data sets, and the reference programs
    of the earlier labs that this lab builds on.
    """
    files = [
        *_files(Path(labkit.__file__).parent, "**/*.py"),
        *_files(lab.lab.folder, "**/*.py"),
        *lab.files("hidden"),
        *_files(lab.lab.root, "datasets/*/*.csv"),
        *_files(lab.lab.root, "datasets/*/*.json"),
    ]
    hashes = [(path.name, sha256(path.read_bytes()).hexdigest()) for path in sorted(files)]
    hashes += [(lab_id, program.digest) for lab_id, program in lab.bases]
    return sha256(repr(hashes).encode()).hexdigest()


def _files(folder: Path, pattern: str) -> list[Path]:
    """Return the matching files, except dotfiles and dot folders, such as editors' locks and checkpoints."""
    return [path for path in folder.glob(pattern) if not _is_hidden(path.relative_to(folder))]


def _is_hidden(path: Path) -> bool:
    return any(part.startswith(".") for part in path.parts)
