"""``hand_in()`` and ``labkit hand-in``: create a lab's submission ZIP, and check the answers in it."""

from __future__ import annotations

import ast
import os
import re
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import redirect_stdout, suppress
from dataclasses import replace
from functools import partial
from io import StringIO
from pathlib import Path
from textwrap import indent

from labkit.command.hand_in_notebooks import Copy, LabNotebooks
from labkit.command.saved import SavedNotebook, asked_in
from labkit.command.update.files import write
from labkit.command.work_folder import WorkFolder, lab_of_notebook, work_folder
from labkit.judging.verdict import main_cause
from labkit.loading.selection import select
from labkit.loading.statements import parsed, rewritten
from labkit.nodes import breakpoints
from labkit.nodes.plain import counted
from labkit.notebook.course.cells import Cell, answered_in, is_in_program, lab_in
from labkit.notebook.course.given_edits import clone_warnings
from labkit.notebook.course.lab import CourseError, Lab, current_lab_id, is_in_package, is_strict, lab_at
from labkit.notebook.display.report import Report, skipped_milestones
from labkit.notebook.display.shell import notebook_file, notebook_shell
from labkit.notebook.program import answers
from labkit.notebook.program.earlier import with_earlier, with_unsaved_answers
from labkit.notebook.program.exercise import current_code, recorder
from labkit.notebook.program.hand_in_file import ARCHIVE_BYTES_MAX, Member, Results, packed
from labkit.notebook.program.newer_syntax import OLDEST, RUNNING
from labkit.notebook.program.project import project_of
from labkit.notebook.program.warnings import LOCAL_MODULE, Ran, local_imports, unsaved
from labkit.notebook.saving import without_widget_state

NEWER_PYTHON = (
    f"You use Python 3.{RUNNING}. Methods that are newer than 3.{OLDEST} may get no warning here, but fail "
    "in a grader with an older Python. Ask your instructor which version grades your work."
)

Argument = str | int | os.PathLike[str]


class HandInError(CourseError):
    """The submission could not be created or checked. Notebooks show the message without a traceback."""

    def _render_traceback_(self) -> list[str]:
        return [str(self)]


def hand_in(*what: Argument, to: str | os.PathLike[str] | None = None, budget: str = "public") -> None:
    """Create a lab's submission ZIP, and show which of its exercises pass the public checks.

    The archive contains the last saved versions of the lab's notebooks, so save them first. A project's
    ``.py`` file and the modules that it imports are embedded in its notebook. The archive also records the
    versions of Python and labkit and the results, so that your instructor sees if the grader disagrees.

    By default, the current notebook's lab is used. Pass a lab number to select another lab, or notebook file
    names to choose among several copies. `to` is the destination file or folder, and defaults to the lab's
    folder. ``budget="small"`` makes the checks faster but less thorough.
    """
    if is_strict():
        print("hand_in() does nothing while a notebook is being graded.")
        return
    try:
        write_and_check(what, Path(to) if to is not None else None, budget)
    except (CourseError, ValueError, OSError) as error:
        raise HandInError(str(error)) from None


@breakpoints.ignored()
def write_and_check(what: Sequence[Argument], to: Path | None, budget: str) -> int:
    """Write the submission ZIP and run the public checks. Return 0 if they all pass, and 1 otherwise."""
    if budget not in ("small", "public"):
        raise ValueError(f'budget={budget!r} is not valid; use "public" or "small"')
    shell = notebook_shell()
    current = notebook_file(shell) if shell else None
    work, named = _folder_and_notebooks(what, current)
    lab, notebooks = work.lab, LabNotebooks(*work)
    copies = notebooks.choose(named, current)
    if not copies:
        raise CourseError("\n".join(["No hand-in file was written.", *notebooks.warnings, *_outdated(work)]))
    notebooks.warnings += () if named or current else work.other_work()
    for code in (copy.program for copy in copies if copy.program and not copy.program.cells):
        raise CourseError("\n".join([f"No hand-in file was written: {code.problem}", *_outdated(work)]))
    _refuse_unsaved_edits(lab, copies, current, is_chosen_by_name=bool(named))
    target = _write(lab, copies, to or work.folder, {})
    print(f"Wrote {target}")
    for copy in copies:
        origin = "" if copy.path.name == copy.name else f", from {copy.path.name}"
        print(f"  {copy.name}{origin}, saved {_age(copy.path)}")
        for file in map(copy.path.with_name, _embedded_files(lab, copy)):
            print(f"  {file.name}, {f'saved {_age(file)}' if file.exists() else 'as embedded earlier'}")
    notebooks.warnings += dict.fromkeys(notebooks.document(copies).warnings())
    _warn(notebooks.warnings)
    is_blank = _is_blank(lab, copies)
    interruption = "" if is_blank else " The file is complete, so you can interrupt this."
    print(f"\nChecking the saved answers.{interruption}", flush=True)
    results: dict[str, dict[str, dict[str, str]]] = {copy.name: {} for copy in copies}
    given_edits = list(clone_warnings(lab))
    passed = 0
    try:
        for copy in copies:
            _announce(notebooks, copy.name)
            if copy.name in notebooks.settings.optional:
                continue
            notebook = _as_graded(lab, copies, copy)
            count, warnings = _check(
                lab, notebook, copy, notebooks.graded(copy.name), budget, results[copy.name]
            )
            warnings = list(dict.fromkeys([*warnings, *given_edits, *notebook.portability_warnings()]))
            _warn(warnings)
            notebooks.warnings += warnings
            passed += count
    finally:  # also record the results of an interrupted run
        with suppress(CourseError):  # the file is valid without them
            _write(lab, copies, target, results)
    total = sum(map(len, map(notebooks.graded, notebooks.questions)))
    if not total:
        print("\nNothing in this lab is graded.")
        return 0
    print(f"\n{passed} of {total} pass the public checks. The grader also runs hidden checks.")
    if RUNNING > OLDEST and not is_blank:
        print(NEWER_PYTHON)
    print(_no_work(work, target) if is_blank else _next_step(target, len(notebooks.warnings)))
    return int(passed < total)


def _announce(notebooks: LabNotebooks, name: str) -> None:
    """Print the heading of a notebook's results, and say what is not checked because it is not graded."""
    ungraded = [id for id in notebooks.questions[name] if id not in notebooks.graded(name)]
    note = ""
    if name in notebooks.settings.optional:
        note = " (optional, so not checked or graded)"
    elif ungraded:
        note = f" (worth 0 points, so not checked: {', '.join(ungraded)})"
    print(name + note, flush=True)


def _outdated(work: WorkFolder) -> list[str]:
    """Return a note about the file from an earlier hand-in, if there is one."""
    earlier = work.folder.glob(f"lab{work.lab.id}-hand-in.zip")
    return [f"{path.name} is from an earlier hand-in, written {_age(path)}." for path in earlier]


def _is_blank(lab: Lab, copies: Sequence[Copy]) -> bool:
    """Whether the lab asks for code, and the notebooks have only the starter code."""
    if project_of(lab):
        return all(copy.program and copy.program.unwritten for copy in copies)
    exercises = [cell for copy in copies for cell in copy.cells if answered_in(cell.source)]
    has_syntax_error = any(not parsed(cell.source).every for cell in exercises)
    return bool(exercises) and not has_syntax_error and not any(copy.answers for copy in copies)


def _no_work(work: WorkFolder, target: Path) -> str:
    return (
        f"No work was found in {work.folder}, so {target.name} has only the starter code. "
        "Save your files, or change to the folder that has them, and hand in again."
    )


def _next_step(target: Path, warnings: int) -> str:
    see_above = f" Read the {counted(warnings, 'warning')} above first." if warnings else ""
    return f"Upload {target.name}; nothing has been submitted yet.{see_above}"


def _embedded_files(lab: Lab, copy: Copy) -> list[str]:
    """Return the names of a project's Python files that are handed in with this notebook."""
    if not (copy.program and (project := project_of(lab))):
        return []
    return [project.file] * bool(copy.program.file_text) + [one.name for one in copy.program.modules]


def _folder_and_notebooks(what: Sequence[Argument], current: Path | None) -> tuple[WorkFolder, list[Path]]:
    """Return the folder of the lab to hand in, and the notebook paths among the arguments in `what`.

    The lab is inferred from the arguments, or else from the executed cells, or else from the working
    directory.
    """
    ids, named, places = [], [], []
    for text in map(str, what):
        path = Path(text).expanduser()
        number = re.fullmatch(r"(?:lab ?)?(\d\d?)[a-z]?(?:_\w+)?", path.name, re.IGNORECASE)
        if path.suffix.lower() == ".py":
            raise CourseError(
                f"{path.name} is not a notebook. Name the lab or its notebook instead; "
                "a project's Python file is included automatically, with the modules that it imports."
            )
        if path.is_file():
            named.append(path)
            places.append(path)
            ids.append(lab_of_notebook(path))
        elif lab := lab_at(path.resolve()):
            places.append(path)
            ids.append(lab.id)
        elif number:
            places += [path] if path.is_dir() else []
            ids.append(number[1].zfill(2))
        elif path.is_dir():
            places.append(path)
        else:
            raise CourseError(f"{text!r} is neither a lab's number, such as 01, nor an existing notebook.")
    if len(labs := sorted(set(ids) - {""})) > 1:
        raise CourseError(f"A hand-in file holds one lab, but you named labs {' and '.join(labs)}.")
    in_kernel = lab_in(ran.cell for ran in recorder.executed())
    if not (id := labs[0] if labs else in_kernel or current_lab_id()):
        raise CourseError('Name the lab to hand in, as in hand_in("01") or labkit hand-in 01.')
    return work_folder(id, [*places, current] if current else places), named


def _refuse_unsaved_edits(
    lab: Lab, copies: Sequence[Copy], current: Path | None, is_chosen_by_name: bool
) -> None:
    """Raise CourseError if the kernel has run an edited answer that is not in the saved notebook yet."""
    executed = recorder.executed()
    if lab_in(ran.cell for ran in executed) != lab.id:
        return
    if current is not None and is_chosen_by_name and current.resolve() not in [copy.path for copy in copies]:
        return
    # In a project lab, a generated last cell marks the required classes as answers. Treat that cell as
    # executed, so that `unsaved` detects edits to those classes.
    if code := current_code(lab):
        executed = [] if code.file_text else [*executed, *(Ran(cell, None) for cell in code.cells[-1:])]
    files = [current] if current else [copy.path for copy in copies]
    if edit := unsaved(executed, files):
        raise CourseError(
            f"This notebook has unsaved changes to {edit}, so no hand-in file was written. "
            "Save it with Ctrl+S (Cmd+S on a Mac), then run this cell again."
        )


def _write(lab: Lab, copies: Iterable[Copy], to: Path, results: Mapping[str, Results]) -> Path:
    target = to.expanduser().absolute()
    target = target / f"lab{lab.id}-hand-in.zip" if target.is_dir() else target
    if target.suffix.lower() != ".zip":
        raise CourseError(f"{target} is neither a folder nor a name that ends in .zip. Nothing was written.")
    if is_in_package(target):
        raise CourseError(f"{target} is inside the installed package. Name another folder with to= or --to.")
    members = (Member(copy.name, copy.path.name, without_widget_state(copy.data)) for copy in copies)
    data = packed(lab.id, members, results)
    if len(data) > ARCHIVE_BYTES_MAX:
        raise CourseError(
            f"The file would have {len(data):,} bytes; the limit is {ARCHIVE_BYTES_MAX:,}. "
            "Clear the outputs of the notebooks, remove large pasted pictures, save, and try again."
        )
    try:
        write(target, data)
    except OSError as error:
        raise CourseError(
            f"{target} cannot be written: {error.strerror}. Name another folder with to= or --to."
        ) from error
    return target


def _local_imports(copy: Copy) -> dict[str, list[ast.stmt]]:
    return {} if copy.program else local_imports(copy.cells, copy.path.parent)


def _as_graded(lab: Lab, copies: Sequence[Copy], copy: Copy) -> SavedNotebook:
    """Return `copy` as the grader sees it: without local modules, and with the earlier notebooks' answers."""
    imports = {statement for statements in _local_imports(copy).values() for statement in statements}
    cells = [_without(cell, imports) for cell in copy.cells]
    return SavedNotebook(
        lab, cells, partial(_with_earlier_answers, lab, copy.cells_before(copies)), copy.program
    )


def _check(
    lab: Lab,
    notebook: SavedNotebook,
    copy: Copy,
    questions: Sequence[str],
    budget: str,
    results: dict[str, dict[str, str]],
) -> tuple[int, list[str]]:
    """Run the public checks of `copy`, and print the results. Return how many pass, and the warnings.

    A question is an exercise ("9.1") or a group of checks on the whole system ("9.E"). The status of each
    check is added to `results`.
    """
    must_fail, saved, written = asked_in(copy.cells), answers.kept(lab)["answers"], copy.answers
    warnings, passed = [LOCAL_MODULE.format(module) for module in _local_imports(copy)], 0
    warnings += [copy.program.problem] if copy.program and copy.program.problem else []
    for number, question in enumerate(questions, 1):
        with redirect_stdout(StringIO()):  # discard the output of the student's code
            report = notebook.report(question, budget)
        results[question] = {verdict.check.name: verdict.status for verdict in report.verdicts}
        passes = report.passed != must_fail.get(question, False)
        passed += passes
        print(f"  ✓ {question}" if passes else f"  {_failure(report)}", flush=True)
        warnings += report.warnings
        is_saved = question in saved and not copy.program
        if not passes and is_saved and saved[question]["source"].strip() != written.get(question):
            warnings.append(f"A different answer to {question} passed earlier. Is {copy.path.name} saved?")
        if report.never_returned and copy.program and (later := questions[number:]):
            print(indent(skipped_milestones(later, report), "  "))
            warnings.append("The skipped milestones are in the file, and the grader will check them.")
            break
    return passed, warnings


def _failure(report: Report) -> str:
    failed = [verdict for verdict in report.verdicts if not verdict.passed]
    if not failed or all(verdict.status in ("unwritten", "waits") for verdict in report.verdicts):
        return f"○ {report.exercise}: {failed[0].what if failed else 'passes, but it should fail'}"
    if report.never_returned:
        skipped = f", so {counted(report.left, 'more check')} did not run" if report.left else ""
        return f"✗ {report.exercise}: your code does not return{skipped}"
    for verdict in failed:
        if cause := main_cause(verdict):  # the problem is in the use of Python, and not in the protocol
            return f"✗ {report.exercise}: {verdict.causes[cause].splitlines()[0]}"
    return f"✗ {report.exercise}: fails {len(failed)} of {counted(len(report.verdicts), 'check')}"


def _with_earlier_answers(lab: Lab, earlier: Sequence[Cell], cells: Sequence[Cell]) -> list[Cell]:
    """Return `cells` plus the answers that their ``use_answers`` calls load from earlier notebooks.

    labkit stores each passing answer together with its helper functions. The grader sees only the submitted
    notebooks, so two corrections are needed to match its result. First, `cells` may need a stored helper that
    no submitted notebook defines. That helper is removed. Second, an answer that was never stored may appear
    in `earlier`, the cells of the preceding notebooks. In that case, `earlier` is prepended.
    """
    program = list(filter(is_in_program, cells))
    every = (use for cell in (*earlier, *program) for use in parsed(cell.source).every)
    lost = select(tuple(cell.source for cell in program)).needed.difference(*(use.made for use in every))
    result = [
        cell if cell in cells or answered_in(cell.source) else _without(cell, _defining(cell, lost))
        for cell in with_earlier(cells, lab.root)
    ]
    return with_unsaved_answers(earlier, result)


def _defining(cell: Cell, names: frozenset[str]) -> list[ast.stmt]:
    return [use.statement for use in parsed(cell.source).every if use.made & names]


def _without(cell: Cell, statements: Collection[ast.stmt]) -> Cell:
    """Return `cell` with each of `statements` replaced by ``pass``."""
    nodes = (
        (node for use in parsed(cell.source).every for node in ast.walk(use.statement)) if statements else ()
    )
    own = {node: "pass" for node in nodes if isinstance(node, ast.stmt) and node in statements}
    return replace(cell, source=rewritten(cell.source, own))


def _warn(warnings: Iterable[str]) -> None:
    for warning in dict.fromkeys(warnings):
        print(f"! {warning}")


def _age(path: Path) -> str:
    seconds = max(0, int(time.time() - path.stat().st_mtime))
    for unit, length in (("day", 86_400), ("hour", 3_600), ("minute", 60)):
        if seconds >= length:
            return f"{counted(seconds // length, unit)} ago"
    return f"{counted(seconds, 'second')} ago"
