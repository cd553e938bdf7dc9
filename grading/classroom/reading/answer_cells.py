r"""Find the answers in a submitted notebook, repair common editing mistakes, and flag the others.

An answer may be in any cell. If a student has turned that cell into Markdown by accident, `repaired` turns it
back, and adds the flag "exercise 1.2 is in a Markdown cell; it was graded as code".

The id of a cell that was handed out, such as "ex-01-2", gives its kind (``kind_of``) and its exercise
(``exercise_of``). Any other id has the kind ``OWN``, which means that the student added the cell.

>>> [answer.key for answer in answers_in('@exercise("1.2")\ndef retry(): pass')]
[('1.2', 'retry')]
"""

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from grading.content.course import CourseLab
from grading.content.source_cells import exercise_functions
from labkit.course.files.cell_answers import Definition, answered_in, is_stub, parameters
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import OWN, Cell, exercise_of, kind_of
from labkit.course.files.cells import PROGRAM_KINDS
from labkit.course.program.projects.embedding import is_embedded
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.statement_kinds import first_line
from labkit.loading.analysis.statements import parsed, statements, uses

SOURCE_CHARS_MAX = 300_000
"""The maximum number of characters of code in a notebook. Solved notebooks contain under a tenth as many."""
TEXT_CELL_CHARS_MAX = SOURCE_CHARS_MAX // 10
"""The length of the longest Markdown or raw cell that is searched for answers."""
FENCE = re.compile(r"(?m)^\s*```\w*\s*$")
"""Matches a line that opens or closes a code block in Markdown."""


@dataclass(frozen=True, slots=True)
class Repaired:
    """A notebook's cells after repair, and the flags that describe the repairs and other problems."""

    cells: tuple[Cell, ...]
    flags: tuple[str, ...]
    program: tuple[tuple[str, str], ...] = ()
    """(question id, source) pairs that ``with_project_file`` adds for a project."""
    undecoded: str = ""
    """The message about a project's files that are not UTF-8. Such a program must not be graded."""

    @property
    def written(self) -> dict[tuple[str, str], str]:
        """The AST dump of each answer that is not a stub, keyed by (exercise, function name)."""
        written = {
            answer.key: ast.dump(answer.function)
            for answer in answers_in_cells(self.cells)
            if not answer.is_stub
        }
        for question, source in self.program:
            written[question, "program"] = source
        return written


def repaired(lab: CourseLab, cells: Iterable[Cell]) -> Repaired:
    """Restore lost cell ids, cell types and decorators. Raises ValueError if there is too much code."""
    result = [_with_released_id(lab, cell) for cell in cells]
    size = sum(len(cell.source) for cell in result if cell.cell_type == "code" or answered_in(cell.source))
    if size > SOURCE_CHARS_MAX:
        raise ValueError(f"it has {size:,} characters of code; the limit is {SOURCE_CHARS_MAX:,}")

    result, flags = _restore_cell_types(result)
    if not lab.project:  # a project has no decorated answers
        result, decorator_flags = _restore_decorators(lab, result)
        flags += decorator_flags
    flags += answer_flags(lab, result)
    return Repaired(tuple(result), tuple(dict.fromkeys(flags)))


def _with_released_id(lab: CourseLab, cell: Cell) -> Cell:
    """Restore the original id of an unedited cell by looking up its text. Some editors replace cell ids."""
    if kind_of(cell.id) != OWN:
        return cell
    return replace(cell, id=lab.ids_by_digest.get(cell_digest(cell.source), cell.id))


def _restore_cell_types(cells: Sequence[Cell]) -> tuple[list[Cell], list[str]]:
    """Turn each text cell that has an otherwise missing answer into code. Return (cells, flags)."""
    restored = list(cells)
    flags = []
    written = written_keys(cells)
    for number, cell in enumerate(cells):
        # Skip the lab's own prose (the kind "text"), and raw cells that embed a project's file.
        is_student_text = cell.cell_type != "code" and kind_of(cell.id) != "text" and not is_embedded(cell)
        if not is_student_text or "exercise" not in cell.source:
            continue
        code = replace(cell, cell_type="code", source=FENCE.sub("", cell.source))
        if len(code.source) > TEXT_CELL_CHARS_MAX:
            continue

        if recovered := written_keys([code]) - written:
            restored[number] = code
            exercise, _ = min(recovered)
            kind = "Markdown" if cell.cell_type == "markdown" else "raw"
            flags.append(f"exercise {exercise} is in a {kind} cell; it was graded as code")
    return restored, flags


def _restore_decorators(lab: CourseLab, cells: Sequence[Cell]) -> tuple[list[Cell], list[str]]:
    """Restore deleted ``@exercise`` decorators. Return the cells, and a flag for each repair.

    A function is skipped if the notebook already contains a decorated answer with the same name for that
    exercise.
    """
    restored = list(cells)
    flags = []
    written = written_keys(cells)
    for number, cell in enumerate(cells):
        if cell.cell_type != "code" or kind_of(cell.id) not in PROGRAM_KINDS:
            continue

        functions = [use.statement for use in uses(cell.source) if isinstance(use.statement, Definition)]
        lines = parsed(cell.source).text.split("\n")
        for function in reversed(functions):  # bottom up, so that the other line numbers stay valid
            is_decorated = bool(marked_exercise(function))
            if is_decorated:
                continue
            exercise = _exercise_answered_by(lab, function, cell)
            if exercise and (exercise, function.name) not in written:
                original = exercise_functions(lab.exercises[exercise])[function.name]
                lines.insert(first_line(function) - 1, f"@{ast.unparse(original.decorator_list[0])}")
                restored[number] = replace(cell, source="\n".join(lines))
                flags.append(
                    f"exercise {exercise} lost its @exercise line; it was graded with that line restored"
                )
    return restored, flags


def _exercise_answered_by(lab: CourseLab, function: Definition, cell: Cell) -> str:
    """Return the id of the exercise that an undecorated function answers, or "" if that is unclear.

    Prefer the exercise that the cell belongs to, if that exercise defines a function with the same name.
    Otherwise, exactly one exercise must define such a function, and the parameters must match.
    """
    candidates = lab.exercises_by_function.get(function.name, [])
    cell_exercise = exercise_of(cell.id)
    if cell_exercise in candidates:
        return str(cell_exercise)
    if len(candidates) != 1:
        return ""
    original = exercise_functions(lab.exercises[candidates[0]])[function.name]
    is_alike = type(function) is type(original) and parameters(function) == parameters(original)
    return candidates[0] if is_alike else ""


# -- Problems that cannot be repaired --------------------------------------------------------------


def answer_flags(lab: CourseLab, cells: Sequence[Cell]) -> list[str]:
    """Return the flags for syntax errors, conflicting answers, and answers to unknown exercises."""
    return [*syntax_errors(cells), *_repeated_answers(cells), *_unknown_exercises(lab, cells)]


def syntax_errors(cells: Sequence[Cell]) -> Iterator[str]:
    """Yield a flag for each exercise's cell that is not valid Python, unless another cell has the answer."""
    written = {exercise for exercise, _ in written_keys(cells)}
    for cell in cells:
        exercises = list(answered_in(cell.source))  # a text search, so it finds decorators in broken code
        if "ex-" in cell.id and (exercise := exercise_of(cell.id)):
            exercises.append(exercise)
        unanswered = [exercise for exercise in exercises if exercise not in written]
        if cell.cell_type != "code" or not unanswered:
            continue
        if problem := _syntax_problem(cell.source):
            yield f"the cell of exercise {unanswered[0]} {problem}"


def _syntax_problem(source: str) -> str:
    """Return why a cell is not valid Python, as the end of a sentence, or ""."""
    has_statements = bool(parsed(source).statements)  # an invalid cell has none
    if has_statements:
        return ""
    try:
        compile(statements(source), "cell", "exec", dont_inherit=True)
    except SyntaxError as error:
        return f"has a syntax error, line {error.lineno}: {error.msg}"
    except ValueError, RecursionError, MemoryError:
        return "cannot be compiled"
    if source.lstrip().startswith("%%"):
        return "begins with a cell magic, so it is not Python"
    return ""


def _repeated_answers(cells: Sequence[Cell]) -> Iterator[str]:
    """Yield a flag for each answer that the notebook has in several versions."""
    versions: dict[tuple[str, str], set[str]] = {}
    for cell in cells:
        if cell.cell_type != "code":
            continue
        for statement in parsed(cell.source).statements:
            # Definitions in different branches of one ``if`` statement count as a single answer.
            last_definitions = {
                (marked_exercise(function), function.name): function
                for function in answers_within(statement)
                if not is_stub(function)
            }
            for key, function in last_definitions.items():
                versions.setdefault(key, set()).add(ast.dump(function))

    for (exercise, _), texts in versions.items():
        if len(texts) > 1:
            yield f"exercise {exercise} has {len(texts)} different answers; the last one was graded"


def _unknown_exercises(lab: CourseLab, cells: Sequence[Cell]) -> Iterator[str]:
    answered = {answer.exercise for answer in answers_in_cells(cells)}
    if unknown := sorted(answered - lab.exercises.keys()):
        listed = ", ".join(exercise[:10] for exercise in unknown[:5])  # the student controls their length
        yield f"exercise {listed} is not in this grader's lab {lab.id}; is the notebook from a newer release?"


# -- Finding answers -------------------------------------------------------------------------------


class Answer(NamedTuple):
    """A function or node class decorated with ``@exercise``."""

    exercise: str
    function: Definition

    @property
    def key(self) -> tuple[str, str]:
        """The pair (exercise, function name), which all versions of this answer share."""
        return self.exercise, self.function.name

    @property
    def is_stub(self) -> bool:
        """True if the body only raises NotImplementedError, as in the handout."""
        return is_stub(self.function)


def answers_in(source: str) -> list[Answer]:
    """Return the answers in a cell, in order. A cell that is not valid Python has none."""
    answers = []
    for statement in parsed(source).statements:
        for function in answers_within(statement):
            answers.append(Answer(marked_exercise(function), function))
    return answers


def answers_in_cells(cells: Iterable[Cell]) -> Iterator[Answer]:
    """Yield the answers in the code cells, in order."""
    for cell in cells:
        if cell.cell_type == "code":
            yield from answers_in(cell.source)


def written_keys(cells: Iterable[Cell]) -> set[tuple[str, str]]:
    """Return the keys of the answers that are not stubs."""
    return {answer.key for answer in answers_in_cells(cells) if not answer.is_stub}
