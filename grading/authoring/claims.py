"""Evaluate a claim: a block of assertions that verify a notebook's description of a cell's output.

``evaluate`` runs inside the notebook's kernel as a silent execution, so that the kit never mistakes a claim
for one of the learner's cells.
"""

from __future__ import annotations

import ast
import traceback
from contextlib import suppress
from typing import Any

VALUE_CHARS_MAX = 300


class FalseClaim(Exception):
    """A claim does not hold. The message starts with its file and line."""


def kernel_code(source: str, file: str, line: int, output: str) -> str:
    """Return code that evaluates a claim in a kernel without adding names to the kernel's namespace."""
    arguments = f"{source!r}, {file!r}, {line}, {output!r}, globals()"
    return f"__import__('importlib').import_module('grading.authoring.claims').evaluate({arguments})"


def evaluate(source: str, file: str, line: int, output: str, notebook: dict[str, Any]) -> None:
    """Run `source`, which starts at `line` of `file`, on a copy of the notebook's variables.

    >>> evaluate("assert n == 3", "source.py", 7, "", {"n": 4})
    Traceback (most recent call last):
    grading.authoring.claims.FalseClaim: source.py:7: false claim: assert n == 3, where n is 4
    """
    tree = ast.increment_lineno(ast.parse(source), line - 1)
    names = {**notebook, "output": output}
    try:
        exec(compile(tree, file, "exec", dont_inherit=True, optimize=0), names)
    except Exception as error:
        frames = traceback.extract_tb(error.__traceback__)
        at = [frame.lineno for frame in frames if frame.filename == file][-1]
        failed = [node for node in ast.walk(tree) if isinstance(node, ast.Assert) and _spans(node, at)]
        if isinstance(error, AssertionError) and failed and frames[-1].filename == file:
            note = f" ({error})" if str(error) else ""
            what = f"false claim: assert {ast.unparse(failed[0].test)}{_operands(failed[0], names)}{note}"
        else:
            what = f"the claim raised {type(error).__name__}: {error}"
        raise FalseClaim(f"{file}:{at}: {what}") from None


def _spans(statement: ast.stmt, line: int | None) -> bool:
    return statement.lineno <= (line or 0) <= (statement.end_lineno or 0)


def _operands(assertion: ast.Assert, names: dict[str, Any]) -> str:
    """Format the operands of a failed comparison for the error message, as in ", where n is 4"."""
    test, values = assertion.test, []
    for operand in [test.left, *test.comparators] if isinstance(test, ast.Compare) else []:
        text = ast.unparse(operand)
        with suppress(Exception):  # skip an operand that cannot be evaluated here, such as a local variable
            if (value := repr(eval(text, names))) != text:
                values.append(f"{text} is {value[:VALUE_CHARS_MAX]}")
    return f", where {' and '.join(values)}" if values else ""
