"""Find the answers in a cell, and tell whether they are still stubs."""

import ast
import re

from labkit.course.files.cell_kinds import (
    Cell,
)
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.statements import parsed

EXERCISE_DECORATOR = re.compile(
    r"""^[ \t]*(?:>>> |In \[\d+\]: )?@exercise\(\s*["'](\d{1,2}\.\d{1,2})["']""", re.MULTILINE
)
"""Matches ``@exercise("1.3"``, even after a pasted prompt, and captures the exercise id."""
Definition = ast.FunctionDef | ast.ClassDef
"""The syntax nodes that ``@exercise`` can decorate."""


def answered_in(source: str) -> list[str]:
    """Return the exercise ids in a cell's ``@exercise`` decorators, without parsing the cell.

    Unlike ``written_in``, this includes exercises that are still stubs.

    >>> answered_in('@exercise("1.3", into=Echo)\\ndef on_echo(self): ...'), answered_in("x = 1")
    (['1.3'], [])
    """
    return EXERCISE_DECORATOR.findall(source)


def written_in(cell: Cell) -> set[str]:
    """Return the ids of the exercises that a code cell answers with more than a stub."""
    if cell.cell_type != "code" or "exercise" not in cell.source:
        return set()

    written = set()
    for statement in parsed(cell.source).statements:
        for answer in answers_within(statement):
            if not is_stub(answer):
                written.add(marked_exercise(answer))
    return written


def is_stub(answer: Definition) -> bool:
    """Whether an answer is still the stub that was handed out, which raises NotImplementedError."""
    body = answer.body[1:] if ast.get_docstring(answer) else answer.body
    if isinstance(answer, ast.ClassDef):
        return all(isinstance(member, ast.FunctionDef) and is_stub(member) for member in body)
    if not body or not isinstance(body[0], ast.Raise):
        return False

    raised = body[0].exc
    if isinstance(raised, ast.Call):
        raised = raised.func
    return isinstance(raised, ast.Name) and raised.id == "NotImplementedError"


def parameters(definition: Definition) -> list[str]:
    """Return a function's parameter names, or an empty list for a class."""
    if not isinstance(definition, ast.FunctionDef):
        return []
    return [parameter.arg for parameter in definition.args.args]
