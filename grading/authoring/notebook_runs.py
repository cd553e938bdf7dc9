"""Execute a lab's notebooks for the build, to verify them or to record their clusters.

``verify_notebooks`` executes each notebook twice:

- With the reference solutions, every check must pass.
- Without any answers, every exercise must report that it is not written yet, and no cell may crash or show
  misleading output.

Both runs evaluate the *claims*, which are the author's assertions about cell outputs. Each executed
notebook is saved in ``build/executed/``, in the subfolder that `keep` names.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from grading.authoring.execute import Executed, execute
from grading.authoring.misleading import misleading
from grading.content.course import CourseLab
from grading.content.source_cells import SourceCell
from labkit.nodes.phrases import NOT_WRITTEN, WAITS_FOR

EXCERPT_CHARS = 200
SILENT = (NOT_WRITTEN, WAITS_FOR)
"""Phrases that a check cell prints instead of a verdict while an exercise is unanswered."""


def verify_notebooks(lab: CourseLab, only: str = "") -> Iterator[str]:
    """Execute each notebook with and without the solutions, and yield a message for each problem.

    If `only` is a file name, execute just that notebook.
    """
    for name, text in lab.notebooks(solved=True).items():
        if only and name != only:
            continue
        solved_run = _run_solved(lab, name, text)
        yield from _failures(f"{name}, solved", solved_run)

        unsolved_run = as_handed_out(lab, name)
        yield from _failures(f"{name}, as handed out", unsolved_run)
        yield from _premature_verdicts(name, unsolved_run, lab)

        cells = {lab.ids[cell]: cell for cell in lab.cells_by_notebook[name]}
        for problem in misleading(cells, solved_run, unsolved_run):
            yield f"grading/{lab.name}/{problem}"


def _run_solved(lab: CourseLab, name: str, text: str) -> list[Executed]:
    """Execute a notebook that has the reference solutions. A check that does not pass raises."""
    claims = lab.claims(name, solved=True)
    return execute(lab, name, text, keep="solved", strict=True, cluster="subprocess", claims=claims)


def as_handed_out(lab: CourseLab, name: str) -> list[Executed]:
    """Execute a notebook as a new learner would: without any answers or solutions."""
    text = lab.notebooks()[name]
    claims = lab.claims(name, solved=False)
    return execute(
        lab, name, text, keep="released", strict=False, cluster="subprocess", new_learner=True, claims=claims
    )


def record_clusters(lab: CourseLab) -> Iterator[str]:
    """Run the solved notebooks on Ray and save their recordings. Yield a message for each failure.

    Each notebook runs in a temporary copy of the lab, whose ``recorded/`` folder is then copied back.
    """
    for name, text in lab.notebooks(solved=True).items():
        run = execute(lab, name, text, keep="recorded", strict=False, cluster="ray", bring_back="recorded")
        yield from _failures(f"{name}, recorded", run)
    for path in recordings(lab):
        if not path.exists():
            yield f"{path.name} was not recorded; its cell must start a cluster"


def recordings(lab: CourseLab) -> list[Path]:
    """Return the paths of the recorded runs. A cell shows its recording if it cannot start a cluster."""
    cells = (cell for part in lab.parts for cell in part.cells)
    return [lab.lab.folder / "recorded" / f"{cell.name}.json" for cell in cells if cell.kind == "cluster"]


def _failures(name: str, run: Iterable[Executed]) -> Iterator[str]:
    for cell in run:
        yield from (f"{claim} ({name})" for claim in cell.false_claims)
        if cell.error:
            yield f"{name}: cell {cell.id} raised {cell.error}"
        if cell.stderr:
            yield f"{name}: cell {cell.id} wrote to stderr: {_excerpt(cell.stderr)}"


def _excerpt(output: str) -> str:
    return output.strip()[:EXCERPT_CHARS]


def _premature_verdicts(name: str, run: Iterable[Executed], lab: CourseLab) -> Iterator[str]:
    """Yield a message for each check cell that gives a verdict although no exercise has been answered."""
    # A check with should="fail" is meant to show a failure.
    check_ids = {lab.ids[cell] for cell in check_cells(lab).values() if 'should="fail"' not in cell.text}
    for cell in run:
        if cell.id not in check_ids or cell.error:
            continue
        says_unanswered = any(phrase in cell.text for phrase in SILENT)
        shows_failure = "✗" in cell.text
        if shows_failure or not says_unanswered:
            yield f'{name}, as handed out: {cell.id} does not say "{NOT_WRITTEN}": {_excerpt(cell.text)}'


def check_cells(lab: CourseLab) -> dict[str, SourceCell]:
    """Return the cells that run checks, by the id of their exercise."""
    return {name: cell for part in lab.parts for name, cell in part.of_kind("check").items()}
