"""Execute a notebook with the reference solutions, and cache the result.

A cached notebook contains the solutions and all widget state, so the cache must never be published.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

import nbformat
from nbformat import NotebookNode

from grading.authoring.execute import Executed, execute, executed_path
from grading.authoring.kernel_setup import KIT
from grading.content.course import CourseLab, open_lab
from labkit.support.interpreter.atomic_file import open_atomic

USES_LAB = re.compile(r'\b(?:earlier_lab|lab_package|load_lab)\("(\d\d)"')
NOT_INPUTS = ("*.ipynb", "*.md", "*.pyc", "answers.json", "hints.json")
"""Files that cannot change a published output. The same is true of hidden files."""
CLUSTER_ATTEMPTS = 2
"""A run on real processes can miss a deadline on a busy machine, so it is repeated if it fails."""


class PageError(Exception):
    """A notebook cannot be published. The message says why."""


def executed(lab: CourseLab, name: str, cache_folder: Path) -> NotebookNode:
    """Return the notebook `name`, solved and with its outputs. Execute it unless it is in the cache.

    Raises PageError if a cell raises an exception, a check fails, or an output contradicts the author's
    claims. A failed run is not cached.
    """
    path = cache_path(lab, name, cache_folder)
    if not path.exists():
        text = _execute(lab, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        with open_atomic(path) as file:
            file.write(text.encode())
    try:
        notebook: NotebookNode = nbformat.read(path, as_version=4)
    except ValueError as error:
        raise PageError(f"the cached notebook {path} is damaged; delete it and build again") from error
    return notebook


def cache_path(lab: CourseLab, name: str, cache_folder: Path) -> Path:
    """Return the notebook's file in the cache. Its name has a hash of everything that affects the outputs."""
    number = lab.number_of(name)
    used = _labs_used_by(lab)
    earlier_parts = [*(part for other in used for part in other.parts), *lab.parts[:number]]
    inputs = {
        "code": [cell.solved for cell in lab.parts[number].cells if cell.is_code],
        "solutions": [cell.solved for part in earlier_parts for cell in part.exercises.values()],
        "labs": [_folder_digest(one.lab.folder) for one in (lab, *used)],
        "datasets": _folder_digest(lab.lab.root / "datasets"),
        "kit": _kit_digest(),
    }
    key = hashlib.sha256(json.dumps(inputs).encode()).hexdigest()[:16]
    return cache_folder / "notebooks" / f"{Path(name).stem}-{key}.ipynb"


def _execute(lab: CourseLab, name: str) -> str:
    """Execute the solved notebook with a student's budget for checks, and return it as JSON text."""
    text, claims = lab.notebooks(solved=True)[name], lab.claims(name, solved=True)
    has_cluster = bool(lab.parts[lab.number_of(name)].of_kind("cluster"))
    path = executed_path(lab, "site", name)
    for _ in range(CLUSTER_ATTEMPTS if has_cluster else 1):
        try:
            run = execute(
                lab, name, text, "site", strict=True, cluster="subprocess", claims=claims, budget="public"
            )
        except (TimeoutError, RuntimeError) as error:  # a cell did not finish, or the kernel died
            raise PageError(f"{name} did not run to its end: {error}") from error
        if not (failures := list(_failures(run))):
            return path.read_text(encoding="utf-8")
    raise PageError("\n  ".join([f"{name} failed with the reference solutions (see {path}):", *failures]))


def _failures(run: Iterable[Executed]) -> Iterator[str]:
    for cell in run:
        if cell.error:
            yield f"cell {cell.id} raised {cell.error}"
        yield from cell.false_claims


def _labs_used_by(lab: CourseLab) -> list[CourseLab]:
    """Return the other labs whose code `lab` loads, directly or indirectly."""
    found, queue = {lab.id: lab}, [lab]
    while queue:
        code = "".join(path.read_text(encoding="utf-8") for path in queue.pop().lab.folder.rglob("*.py"))
        for id in set(USES_LAB.findall(code)) - found.keys():
            found[id] = open_lab(id, lab.lab.root)
            queue.append(found[id])
    return [found[id] for id in sorted(found) if id != lab.id]


@cache
def _kit_digest() -> str:
    return _folder_digest(KIT / "labkit")


def _folder_digest(folder: Path) -> str:
    digest = hashlib.sha256()
    for path in sorted(folder.rglob("*")):
        name = path.relative_to(folder)
        is_hidden = any(part.startswith(".") for part in name.parts)
        if path.is_file() and not is_hidden and not any(map(path.match, NOT_INPUTS)):
            digest.update(name.as_posix().encode() + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()
