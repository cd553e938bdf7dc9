"""Find which answers a student's code has and calls, and remove the others, for ``Work.program``.

An answer is a *stub* while it only raises NotImplementedError.

For example, suppose that exercise 1.2 is graded, and its answer calls the answer to 1.4. `called_exercises`
finds 1.4, and `with_only_answers` then replaces all answers but those two with ``pass``. No code is run.
"""

import ast
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import lru_cache

from grading.classroom.reading.answer_cells import Answer, answers_in
from labkit.course.files.cell_answers import answered_in
from labkit.loading.analysis.needed_names import closure
from labkit.loading.analysis.statements import parsed, rewritten
from labkit.loading.sections import Section


def all_answers(sections: Iterable[Section]) -> Iterator[Answer]:
    """Yield the answers in `sections`, including stubs."""
    for section in sections:
        yield from answers_in(section.source)


def attempted_exercises(sections: Iterable[Section]) -> set[str]:
    """Return the exercises that the student attempted, including those whose cell has a syntax error."""
    attempted = set()
    for section in sections:
        answers = answers_in(section.source)
        attempted |= {answer.exercise for answer in answers if not answer.is_stub}
        # A cell with a syntax error seems to define nothing, so search its text instead.
        if not answers and not _definitions(section):
            attempted |= _mentioned_exercises(section)
    return attempted


def called_exercises(sections: Sequence[Section], graded: set[str], among: Collection[str]) -> set[str]:
    """Return the exercises in `among` whose answers the graded code calls, directly or indirectly.

    This is a breadth-first search, in which any use of an answer's name counts as a call.
    """
    answers = list(all_answers(sections))
    names = _names_used_by_graded_code(sections, answers, graded)
    candidates = set(among) - graded
    called: set[str] = set()
    while True:
        remaining = candidates - called
        reached = [
            answer for answer in answers if answer.exercise in remaining and answer.function.name in names
        ]
        if not reached:
            return called

        names = set()
        for answer in reached:
            called.add(answer.exercise)
            names |= _names_in(answer.function)


def exercises_setting(sections: Iterable[Section], attributes: Collection[str]) -> set[str]:
    """Return the exercises whose answers assign to one of these attributes."""
    return {
        answer.exercise
        for answer in all_answers(sections)
        for node in ast.walk(answer.function)
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and node.attr in attributes
    }


def with_only_answers(section: Section, exercises: set[str], written: Collection[tuple[str, str]]) -> Section:
    """Return a copy of `section` that keeps only the answers to `exercises`, and all its other code.

    `written` has (exercise, function name) for each answer that the student wrote, in any cell. A leftover
    stub of such an answer is removed too, so that it cannot replace the answer.
    """
    # Keep a cell that does not parse, so that its syntax error is reported. Drop the cell only if it
    # belongs entirely to other exercises.
    is_empty_or_unparsable = not parsed(section.source).statements
    if is_empty_or_unparsable:
        named = _mentioned_exercises(section)
        if named and named.isdisjoint(exercises):
            return Section(section.name, "")
        return section

    dropped = []
    for answer in answers_in(section.source):
        is_superseded = answer.is_stub and answer.key in written
        if answer.exercise not in exercises or is_superseded:
            dropped.append(answer.function)
    return Section(section.name, rewritten(section.source, dict.fromkeys(dropped, "pass")))


def names_used_while_loading(sections: Iterable[Section]) -> set[str]:
    """Return the global names that top-level code reads, directly or through the functions it calls."""
    top_level = [code for section in sections for code in parsed(section.source).statements]
    names = set().union(*(code.read_immediately for code in top_level))
    functions = (code for code in top_level if isinstance(code.statement, ast.FunctionDef))
    # Add the names that each needed function reads, until no more are found.
    return closure(functions, names, lambda code, needed: code.defined_names & needed)


def _mentioned_exercises(section: Section) -> set[str]:
    """Return the exercises that a section's text or name mentions. The section need not be valid Python."""
    in_decorators = answered_in(section.source)
    in_name = re.findall(r"^exercise (\d+\.\d+)", section.name)  # as in "exercise 1.2"
    return {*in_decorators, *in_name}


def _names_used_by_graded_code(
    sections: Sequence[Section], answers: Sequence[Answer], graded: set[str]
) -> set[str]:
    """Return the names used by the `graded` answers, and by code that is no answer, such as helpers."""
    names = names_used_while_loading(sections)  # covers top-level calls and loops, which are not definitions
    other_answers = {answer.function for answer in answers if answer.exercise not in graded}
    for section in sections:
        for definition in _definitions(section):
            if definition not in other_answers:
                names |= _names_in(definition)

    # Add the graded answers explicitly, because they may be nested in another statement.
    for answer in answers:
        if answer.exercise in graded:
            names |= _names_in(answer.function)
    return names


def _definitions(section: Section) -> list[ast.stmt]:
    """Return the top-level functions, classes, imports and assignments that the grader always loads."""
    return [code.statement for code in parsed(section.source).always_loaded]


@lru_cache(maxsize=1024)
def _names_in(statement: ast.stmt) -> frozenset[str]:
    """Return the names of all variables and attributes in a statement."""
    nodes = (node for node in ast.walk(statement) if isinstance(node, ast.Name | ast.Attribute))
    return frozenset(node.id if isinstance(node, ast.Name) else node.attr for node in nodes)
