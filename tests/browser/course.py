"""Copies of the course for browser tests, so that opening a notebook never changes the repository."""

import shutil
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LABS = ROOT / "labs"
UNWANTED = shutil.ignore_patterns(".ipynb_checkpoints", "__pycache__", ".labkit")


def copy_course(folder: Path) -> Path:
    """Copy the student-facing course files into `folder`, without saved answers. Return the labs folder."""
    (folder / "labs").mkdir()
    for name in ("labs", "datasets"):
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, folder / name, ignore=UNWANTED, dirs_exist_ok=True)
    return folder / "labs"


def copy_beside(notebook: Path, folder: Path) -> tuple[Path, str]:
    """Copy the course into `folder`, and put a notebook into the copy.

    Return the folder to serve and the notebook's path in it. If the notebook's folder has a lab's name, the
    notebook goes into that lab. Otherwise it gets a new folder, with the Python files that were next to it.
    """
    labs = copy_course(folder)
    home = labs / notebook.resolve().parent.name
    if not home.is_dir():
        home.mkdir(parents=True)
        for beside in notebook.resolve().parent.glob("*.py"):
            shutil.copy(beside, home)
    shutil.copy(notebook, home)
    return labs, f"{home.name}/{notebook.name}"
