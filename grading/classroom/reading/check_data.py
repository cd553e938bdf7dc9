"""List the data files that a lab's checks may read, so that correcting one causes a regrade.

A check can compute a path, so the list errs on the side of too many files. That only costs a regrade.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from grading.content.course import CourseLab
from labkit.course.update.course_files import SYSTEM_FILES

NOT_DATA = (
    "*.py", "*.ipynb*", "*.md", "*.png", "*.svg", "*~", "*.bak", "lab??-hand-in.zip",
    "answers.json", "hints.json", "practice.json",
    "practice_schedules.json", "project.json", "reworded_predictions.json", "witnesses.json",
    "lab.toml", "needs.toml", "oral.toml", "tour_failures.toml",
)  # fmt: skip
"""Files with another purpose. They count only if the code names them or their folder."""
QUOTED_NAME = re.compile(r"""(?<=["'/])[\w. -]+(?=["'/])""")
USES_DATASETS = re.compile(r"dataset|one_way_ms")


def data_files(lab: CourseLab, code: str) -> dict[str, Path]:
    """Return the files by a name that is the same on every machine. `code` is all that runs in grading."""
    named = set(QUOTED_NAME.findall(code))
    files = {}
    for tree, folder in ((lab.lab.folder.parent, lab.lab.folder), (lab.own.parents[1], lab.own)):
        for path in _files_in(folder):
            if named.intersection(path.parts) or not any(map(path.match, NOT_DATA)):
                files[(folder / path).relative_to(tree.parent).as_posix()] = folder / path
        if "__file__" in code:  # several labs may share a file
            for path in _files_in(tree):
                if path.name in named and not any(map(path.match, NOT_DATA)):
                    files[f"{tree.name}/{path.as_posix()}"] = tree / path

    if USES_DATASETS.search(code):
        datasets = lab.lab.root / "datasets"
        for path in _files_in(datasets):
            if path.name != "README.md":
                files[f"datasets/{path.as_posix()}"] = datasets / path
    return dict(sorted(files.items()))


def _files_in(folder: Path) -> Iterator[Path]:
    """Yield the relative paths of the files below `folder`, except dotfiles and caches."""
    for path in folder.glob("[!.]*"):
        if path.name == "__pycache__" or SYSTEM_FILES.search(path.name):
            continue
        if path.is_dir():
            yield from (path.name / child for child in _files_in(path))
        elif path.is_file():
            yield Path(path.name)
