"""Build untidy downloads, and collect them."""

import io
import tarfile
from pathlib import Path

import pytest

from grading.lms.collecting.home_log import LOG
from tests.grading.lms.collect_runs import graded
from tests.testkit.instructor import LAB, SOLVED, write_zip
from tests.testkit.tiny import ADD

COURSE = f"course/labs/{LAB}/{LAB}.ipynb"


def zipped(files):
    return write_zip(io.BytesIO(), files).getvalue()


def tarred(files):
    with tarfile.open(fileobj=(data := io.BytesIO()), mode="w:gz") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
    return data.getvalue()


def write(files, folder="."):
    for name, data in files.items():
        Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, name).write_bytes(data if isinstance(data, bytes) else data.encode())
    return folder


def snapshot():
    """Return the collected files, without the log of the times at which home directories were collected."""
    paths = (path for path in Path("submitted").rglob("*") if path.is_file() and path.name != LOG)
    return {path: path.read_bytes() for path in paths}


class Class:
    def __init__(self, instructor):
        self.instructor = instructor
        self.full, self.half = instructor.notebook(**SOLVED), instructor.notebook(ex1=ADD)
        self.blank = instructor.notebook()

    def collect(self, files, *options, source="in", status=0):
        """Collect twice, which must change nothing, and return the first output."""
        command = ["collect", write(files, source), "--lab", "90", *options]
        printed, before = self.instructor.run(*command, status=status), snapshot()
        self.instructor.run(*command, status=status)
        assert snapshot() == before
        return printed

    def scores(self):
        return graded(self.instructor)

    def flags(self):
        self.instructor.grade()
        return {name: " ".join(r["flags"]) for name, r in self.instructor.records().items() if r["flags"]}


@pytest.fixture
def c(instructor):
    return Class(instructor)
