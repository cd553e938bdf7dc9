"""The given code as the last ``build`` recorded it.

In the course's source tree, such as a clone, there is no installed copy to compare a lab with. So ``build``
records the Git object id of each file of given code, which both detects an edit and finds the original.
"""

import hashlib
import json
import os
import subprocess
from pathlib import Path

from labkit.support.errors import CourseError

GIVEN_RECORD = ".given.json"
WORKING_COPY = "LABKIT_WORKING_COPY"
"""If this environment variable is set, the record is ignored. The author's commands set it."""


def is_source_tree(root: Path) -> bool:
    """Whether `root` is a clone or an unpacked archive of the whole course."""
    return os.path.exists(root / "grading" / "__main__.py")


def built_ids(lab_folder: Path) -> dict[str, str]:
    """Map the name of each file of given code to its object id. Return {} if the record does not apply."""
    path = lab_folder / GIVEN_RECORD
    is_in_source_tree = lab_folder.parent.name == "labs" and is_source_tree(lab_folder.parent.parent)
    if os.environ.get(WORKING_COPY) or not is_in_source_tree:
        return {}
    try:
        return {name: str(id) for name, id in json.loads(path.read_bytes()).items()}
    except OSError, ValueError, AttributeError:
        raise CourseError(
            f"{path} is missing or damaged. Restore it from Git or from the course's archive, "
            f"or run: python -m grading build {lab_folder.name[:2]}"
        ) from None


def object_id(source: bytes) -> str:
    """Return the id under which Git stores a text file, whether or not it has been committed."""
    source = source.replace(b"\r\n", b"\n")
    return hashlib.sha1(b"blob %d\0%b" % (len(source), source), usedforsecurity=False).hexdigest()


def from_git(folder: Path, id: str) -> bytes | None:
    """Return the file with this object id, or None if the repository lacks it or Git is not installed."""
    command = ["git", "cat-file", "blob", "--end-of-options", id]
    try:
        return subprocess.run(command, cwd=folder, capture_output=True, check=True).stdout
    except OSError, subprocess.CalledProcessError:
        return None
