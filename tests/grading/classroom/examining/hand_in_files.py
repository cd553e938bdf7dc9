"""Hand-in files for lab 90, with chosen versions and local results."""

import json
import sys
import zipfile
from pathlib import Path

from labkit.course.program.hand_in_file import MANIFEST, ArchivedFile, packed
from tests.testkit.instructor import LAB, write_zip

PYTHON_MINOR = sys.version_info.minor
NOTEBOOK, NEWER = f"{LAB}.ipynb", f"3.{max(14, PYTHON_MINOR + 1)}.2"


def all_passed(lab):
    public = [check for check in lab.checks if check.name in lab.public]
    return {id: {check.name: "passed" for check in public if check.exercise == id} for id in lab.points}


def hand_in_file(instructor, path, answers, results=None, **versions):
    """Write a hand-in file in which, by default, all public checks passed on a newer Python."""
    text, results = instructor.notebook(**answers), all_passed(instructor.lab) if results is None else results
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_bytes(
        packed("90", [ArchivedFile(NOTEBOOK, NOTEBOOK, text.encode())], {NOTEBOOK: results})
    )
    with zipfile.ZipFile(path) as archive:
        manifest = json.loads(archive.read(MANIFEST)) | {"python": NEWER, "labkit": "1.2"} | versions
    return write_zip(path, {MANIFEST: json.dumps(manifest), NOTEBOOK: text})


def graded(instructor, *options):
    instructor.grade(*options)
    return instructor.records()["ada"]
