"""A script that exits with status 1 if an archive holds a course notebook, and otherwise with 0.

labkit's pytest entry point runs it, and passes the archives' paths on stdin, separated by zero bytes.
"""

import os
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.lms.downloads.contents import Examiner
from grading.nbval.files import describe_files


def has_course_notebook(archive: Path) -> bool:
    with TemporaryDirectory() as storage:
        members = describe_files(archive, archive.parent, Examiner(Path(storage)))
        return any(file.content and file.content.lab for _, file in members)


if __name__ == "__main__":
    archives = (Path(os.fsdecode(name)) for name in sys.stdin.buffer.read().split(b"\0"))
    sys.exit(any(map(has_course_notebook, archives)))
