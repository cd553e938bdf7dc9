"""``Choice``: the files that count as one student's submission for one lab.

``staging.Chooser`` selects them from the student's uploads. ``collect`` then calls ``Choice.write`` to copy
them to a folder, under safe versions of the names that the student gave them.
"""

import re
import shutil
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from grading.classroom.reading import submitted_notebook
from grading.classroom.reading.local_results import save_manifest
from grading.classroom.reading.optional import ignored_notebooks
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import Upload
from grading.lms.collecting.safe_names import safe_name
from grading.lms.collecting.upload_details import content, notebook_path, original_name
from labkit.course.files.cell_kinds import Cell

_NOTEBOOK_EXTENSIONS = re.compile(r"(?i)\.ipynb(?:\.\w+)*$")  # such as ".ipynb" or ".ipynb.json"
_PROGRAM_EXTENSIONS = re.compile(r"(?i)\.py(?:\.txt)?$")  # ".py" or ".py.txt"


@dataclass
class Choice:
    """The files selected as one student's submission for a lab.

    `used` lists the notebooks to grade. `latest` is the upload that sets the submission's time and metadata.
    """

    lab: CourseLab
    latest: Upload
    used: list[Upload]
    notes: list[str] = field(default_factory=list)
    """Warnings that the selection may be wrong. The instructor sees them next to the grade."""
    programs: list[Upload] = field(default_factory=list)
    """The Python files that were submitted with a project's notebook."""
    manifests: list[bytes] = field(default_factory=list)
    """The JSON files in which ``labkit hand-in`` recorded the student's own check results, latest first."""
    uncollected: str = ""
    """The names of the student's files and why each was not collected, if `used` is empty."""
    earlier: list[Choice] = field(default_factory=list)
    """The submission as it stood after each earlier attempt in the same download."""

    def graded(self) -> list[Upload]:
        """Return the notebooks and programs, without the optional notebooks that cannot affect the grade."""
        if not self.lab.optional:
            return [*self.used, *self.programs]

        # A notebook's number is its index among the lab's notebooks.
        number_by_path: dict[Path | None, int] = {}
        cells_by_number: dict[int, list[Cell]] = {}
        for upload in self.used:
            with suppress(ValueError):  # an unusable notebook stays in the result
                notebook = submitted_notebook.read(self.lab, notebook_path(upload))
                number_by_path[notebook.path] = notebook.number
                cells_by_number.setdefault(notebook.number, []).extend(notebook.content.cells)

        ignored_numbers = ignored_notebooks(self.lab, cells_by_number)
        graded = [
            upload
            for upload in self.used
            if number_by_path.get(content(upload).notebook) not in ignored_numbers
        ]
        return [*graded, *self.programs]

    def write(self, folder: Path) -> None:
        """Copy the notebooks and programs to a new folder."""
        folder.mkdir()
        for upload in self.used:
            stem = _NOTEBOOK_EXTENSIONS.sub("", upload.name or upload.file.parts[-1])
            copy = _unused_path(folder, safe_name(stem), ".ipynb")
            shutil.copyfile(notebook_path(upload), copy)
            save_manifest(self.manifests, copy)

        for upload in self.programs:
            stem = _PROGRAM_EXTENSIONS.sub("", original_name(upload))
            copy = _unused_path(folder, safe_name(stem), ".py")
            shutil.copyfile(str(content(upload).program), copy)


def _unused_path(folder: Path, stem: str, suffix: str) -> Path:
    """Return the first of "name.py", "name (2).py", ... that does not exist in `folder`."""
    path = folder / f"{stem}{suffix}"
    number = 1
    while path.exists():
        number += 1
        path = folder / f"{stem} ({number}){suffix}"
    return path
