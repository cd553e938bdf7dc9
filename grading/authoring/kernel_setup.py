"""Prepare a notebook's run: a temporary copy of the course, and the kernel's environment variables.

The copy contains only the folders that students receive (``labs/`` and ``datasets/``). Saved answers are not
copied, so a run can neither read nor change them. Solutions to earlier notebooks and labs are added, unless
the run simulates a new learner.
"""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from grading.content.course import CourseLab, open_lab
from labkit.course.files.location import SOLUTIONS
from labkit.course.program.answers import earlier_labs

UNWANTED = shutil.ignore_patterns(".ipynb_checkpoints", "__pycache__", ".labkit", "answers.json")
"""Files to omit from the copy. If ``answers.json`` were hard-linked, a run would overwrite the original."""
KIT = Path(__file__).resolve().parents[2]
"""The folder that contains the ``labkit`` and ``grading`` packages."""


@contextmanager
def course_copy(
    lab: CourseLab, notebook: str, *, new_learner: bool = False, link_other_labs: bool = False
) -> Iterator[Path]:
    """Make a temporary copy of the course for running `notebook` (a file name), and yield the lab's folder.

    The copy contains the solutions of earlier labs and notebooks, but never this notebook's own. With
    `new_learner`, it contains no solutions at all, even if the solutions package is installed.

    `link_other_labs` hard-links the other labs' files, which is faster. Never use this option with a
    student's code, which could then overwrite the originals.
    """

    def copy(source: str, target: str) -> None:
        is_in_other_lab = source.startswith(str(lab.lab.root / "labs")) and lab.name not in source
        if link_other_labs and is_in_other_lab:
            with suppress(OSError):  # copy the file if linking fails, for example across file systems
                os.link(source, target)
                return
        shutil.copy2(source, target)

    with tempfile.TemporaryDirectory(prefix="labkit-course-") as temporary:
        course = Path(temporary)
        for name in ("labs", "datasets"):
            if (lab.lab.root / name).is_dir():
                shutil.copytree(lab.lab.root / name, course / name, ignore=UNWANTED, copy_function=copy)

        lab_folder = course / "labs" / lab.name
        if lab.project:  # remove any project file that the instructor left in the lab's folder
            (lab_folder / lab.project.file).unlink(missing_ok=True)
        if new_learner:
            hide_installed_solutions(lab_folder)
        else:
            lab.release_answers(course, before=notebook)
            _write_earlier_solutions(lab, course)
        yield lab_folder


def _write_earlier_solutions(lab: CourseLab, folder: Path) -> None:
    """Write to `folder` the reference solutions of all labs that `lab` builds on, transitively."""
    for lab_id in earlier_labs(lab.lab.given_source):
        earlier = open_lab(lab_id, lab.lab.root)
        earlier.release_answers(folder)
        _write_earlier_solutions(earlier, folder)


def hide_installed_solutions(folder: Path) -> None:
    """For a kernel that starts in `folder`, shadow the solutions package with an empty one."""
    (folder / SOLUTIONS.name).mkdir()
    (folder / SOLUTIONS.name / "__init__.py").touch()


@contextmanager
def environment(*, strict: bool, cluster: str, record: bool = False, budget: str = "small") -> Iterator[None]:
    """Temporarily configure new kernels: set the LABKIT_* variables and add labkit to PYTHONPATH.

    With `strict`, a check raises unless it passes. `cluster` is "ray", "subprocess" or "recorded". With
    `record`, cells save their runs as recordings. `budget` scales the number of runs per check.

    LABKIT_ROOT is unset, so that a kernel uses the course in its working directory.
    """
    variables = {
        "LABKIT_STRICT": str(int(strict)),
        "LABKIT_RECORD": str(int(record)),
        "LABKIT_BUDGET": budget,
        "LABKIT_CLUSTER": cluster,
        "LABKIT_DATABASES": "recorded",  # the claims of notebook 22b describe recorded database runs
        "PYTHONPATH": os.pathsep.join(filter(None, [str(KIT), os.environ.get("PYTHONPATH")])),
        "PYDEVD_DISABLE_FILE_VALIDATION": "1",
        "JUPYTER_PREFER_ENV_PATH": "1",
    }
    before = {name: os.environ.get(name) for name in [*variables, "LABKIT_ROOT"]}
    os.environ.pop("LABKIT_ROOT", None)
    os.environ.update(variables)
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
