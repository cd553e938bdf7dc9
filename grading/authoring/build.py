"""``python -m grading build``: generate a lab's notebooks and hints from its source, and verify them.

For example, ``build`` turns the source in ``grading/labs/09_raft/`` (``lab.own``) into the notebooks in
``labs/09_raft/`` (``lab.lab.folder``). The same source and saved cell ids give the same bytes everywhere.

With ``--check``, ``stale_files`` compares the files on disk with a fresh build, and ``verify_notebooks``
executes each notebook twice:

- With the reference solutions, every check must pass.
- Without any answers, every exercise must report that it is not written yet, and no cell may crash or show
  misleading output.

Both runs evaluate the claims. Each executed notebook is saved in ``build/executed/``, in the subfolder that
`keep` names. With ``--record``, ``record_clusters`` runs the notebooks on Ray.
"""

import inspect
import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict
from pathlib import Path

from grading.authoring.execute import Executed, execute
from grading.authoring.misleading import misleading
from grading.authoring.revisions import revisions_text
from grading.content.backups import keep_backup
from grading.content.cell_ids import extended_history
from grading.content.course import CourseLab
from grading.content.source_cells import SourceCell
from labkit.course.files.built_given import GIVEN_RECORD, object_id
from labkit.course.files.cell_digests import HISTORY_FILE, cell_digest
from labkit.course.files.changes import Change
from labkit.course.files.lab_contents import PROJECT_FILE
from labkit.course.files.lab_files import files_of
from labkit.course.files.notebook_file import read_notebook
from labkit.course.update.history import history_text, read_history
from labkit.course.update.revisions import REVISIONS_FILE
from labkit.nodes.text.phrases import NOT_WRITTEN, WAITS_FOR
from labkit.support.errors import CourseError
from labkit.testing.verdicts.check_types import Check

# -- Executing the notebooks -----------------------------------------------------------------------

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
            yield f"grading/labs/{lab.name}/{problem}"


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


# -- Generating the files --------------------------------------------------------------------------


def build(lab: CourseLab, declared: Mapping[str, Change] | None = None) -> list[Path]:
    """Write a lab's generated files, and return all their paths, whether they changed or not.

    Generated notebooks that are no longer in the source are deleted. A notebook with the instructor's own
    text is backed up first. `declared` has the author's classification of each exercise whose text was edited
    since the last build: reworded, relaxed or changed.
    """
    generated = generated_files(lab, declared)
    outdated = [path for path, text in generated.items() if not _is_up_to_date(path, text)]
    obsolete = _obsolete_notebooks(lab)
    for path in (*outdated, *obsolete):
        if path.suffix == ".ipynb" and path.exists() and _has_own_text(lab, path):
            backup = keep_backup(lab.lab.own_folder / "replaced" / path.name, path.read_bytes())
            print(f"{path.name} had text that is not from its source. That version is now {backup}")

    for path in obsolete:
        path.unlink()
    for path in outdated:
        path.write_bytes(generated[path].encode())
    if lab.project:
        _ignore(f"/labs/{lab.id}_*/{lab.project.file}", lab.lab.root / ".gitignore")
    return list(generated)


def _ignore(pattern: str, gitignore: Path) -> None:
    """Add a missing line to ``.gitignore``, which keeps an author's attempt out of Git and of the package."""
    rules = gitignore.read_bytes() if gitignore.exists() else b""
    if pattern.encode() not in rules.splitlines():
        with gitignore.open("ab") as file:
            file.write(f"\n{pattern}\n".encode())


def _obsolete_notebooks(lab: CourseLab) -> list[Path]:
    """Return the notebooks that an earlier build generated, and that the source no longer has."""
    names = read_history(lab.lab.folder).keys() - lab.cells_by_notebook.keys()
    return [path for path in sorted(lab.lab.folder.glob("*.ipynb")) if path.name in names]


def _has_own_text(lab: CourseLab, notebook: Path) -> bool:
    """Whether the notebook is unreadable, or has a cell that no build has generated."""
    try:
        cells = read_notebook(notebook)
    except ValueError:
        return True
    history = read_history(lab.lab.folder).get(notebook.name)
    generated = set[str]().union(*history.digests.values()) if history else set()
    return any(cell.source.strip() and cell_digest(cell.source) not in generated for cell in cells)


def generated_files(lab: CourseLab, declared: Mapping[str, Change] | None = None) -> dict[Path, str]:
    """Return a mapping from each generated file's path to its text.

    Raises CourseError if checks and check cells do not match, or an edited exercise is not in `declared`.
    """
    _require_unique_checks(lab)
    _require_matching_checks(lab)
    folder = lab.lab.folder
    hints = {name: cell.hints for part in lab.parts for name, cell in part.of_kind("hints").items()}
    texts = {folder / name: text for name, text in lab.notebooks().items()}

    # This file keeps cell ids the same from one build to the next.
    texts[folder / HISTORY_FILE] = history_text(extended_history(lab.cells_by_notebook, lab.ids, folder))

    given = {path.name: object_id(path.read_bytes()) for path in files_of(folder, "given")}
    texts[folder / GIVEN_RECORD] = json.dumps(given, indent=1) + "\n"

    if lab.exercises:
        texts[folder / REVISIONS_FILE] = revisions_text(lab, declared or {})
    if lab.project:
        texts[folder / PROJECT_FILE] = json.dumps(asdict(lab.project), ensure_ascii=False, indent=1) + "\n"
    return texts | {folder / "hints.json": json.dumps(hints, ensure_ascii=False, indent=1) + "\n"}


def stale_files(lab: CourseLab) -> list[str]:
    """Return a message for each generated file that is out of date, missing, or no longer in the source."""
    generated = generated_files(lab)
    root = lab.lab.root
    problems = []
    for path, text in generated.items():
        if not _is_up_to_date(path, text):
            problems.append(
                f"{path.relative_to(root)} is missing or out of date; run python -m grading build"
            )
    for path in _obsolete_notebooks(lab):
        problems.append(f"{path.relative_to(root)} has no source; remove it")
    for path in recordings(lab):
        if not path.exists():
            problems.append(f"{path.name} is not recorded; run python -m grading build --record")
    return problems


def _is_up_to_date(path: Path, text: str) -> bool:
    """Whether the file contains exactly `text`. Reading it in text mode would hide CRLF line endings."""
    return path.exists() and path.read_bytes() == text.encode()


def _require_unique_checks(lab: CourseLab) -> None:
    if lab.repeated_checks:
        advice = f"Lab {lab.id} repeats a name. Rename one of each pair, or move a backup out of the lab:"
        raise CourseError("\n  ".join([advice, *lab.repeated_checks]))


def _require_matching_checks(lab: CourseLab) -> None:
    """Raise CourseError unless every check cell has checks, and every check has a cell."""
    cells = check_cells(lab)
    exercises_with_checks = lab.points.keys()
    if without_checks := cells.keys() - exercises_with_checks:
        name = min(without_checks)
        file, line = cells[name].place
        raise CourseError(
            f"{lab.own / file}:{line}: lab {lab.id} has a cell check={name}, but no @checks({name!r}, ...). "
            f"Add one to the checks in {lab.lab.folder}, or delete the cell."
        )
    if without_cell := exercises_with_checks - cells.keys():
        name = min(without_cell)
        places = "\n".join(f"  {_location_of(check)}" for check in lab.checks if check.exercise == name)
        raise CourseError(
            f"lab {lab.id} has @checks({name!r}, ...), but no cell check={name}. "
            f"Add the cell to the source in {lab.own}, or delete these checks:\n{places}"
        )


def _location_of(check: Check) -> str:
    code = inspect.unwrap(check.function).__code__
    return f"{code.co_filename}:{code.co_firstlineno}: {check.name}"
