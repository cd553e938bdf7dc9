"""Evaluate a claim, to verify a notebook's description of a cell's output.

A lab's author writes it in the lab's source, as a ``# %% claim`` cell below the cell that it tests.

``evaluate`` runs inside the notebook's kernel as a silent execution, so that the kit never mistakes a claim
for one of the learner's cells.
"""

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

    `output` is the text that the cell displayed. The claim can read it as the variable ``output``.

    >>> evaluate("assert n == 3", "source.py", line=7, output="", notebook={"n": 4})
    Traceback (most recent call last):
    grading.authoring.claims.FalseClaim: source.py:7: false claim: assert n == 3, where n is 4
    """
    tree = ast.increment_lineno(ast.parse(source), line - 1)
    names = {**notebook, "output": output}
    try:
        exec(compile(tree, file, "exec", dont_inherit=True, optimize=0), names)
    except Exception as error:
        frames = traceback.extract_tb(error.__traceback__)
        claim_frames = [frame for frame in frames if frame.filename == file]
        failed_line = claim_frames[-1].lineno
        assertion = _assertion_at(tree, failed_line or 0)
        raised_in_claim = frames[-1].filename == file

        if isinstance(error, AssertionError) and assertion and raised_in_claim:
            note = f" ({error})" if str(error) else ""
            message = f"false claim: assert {ast.unparse(assertion.test)}{_operands(assertion, names)}{note}"
        else:
            message = f"the claim raised {type(error).__name__}: {error}"
        raise FalseClaim(f"{file}:{failed_line}: {message}") from None


def _assertion_at(tree: ast.Module, line: int) -> ast.Assert | None:
    for node in ast.walk(tree):
        if isinstance(node, ast.Assert) and node.lineno <= line <= (node.end_lineno or 0):
            return node
    return None


def _operands(assertion: ast.Assert, names: dict[str, Any]) -> str:
    """Format the operands of a failed comparison for the error message, as in ", where n is 4"."""
    test = assertion.test
    if not isinstance(test, ast.Compare):
        return ""

    values = []
    for operand in [test.left, *test.comparators]:
        text = ast.unparse(operand)
        with suppress(Exception):  # skip an operand that cannot be evaluated here, such as a local variable
            value = repr(eval(text, names))
            if value != text:  # a literal needs no explanation
                values.append(f"{text} is {value[:VALUE_CHARS_MAX]}")
    if not values:
        return ""
    return ", where " + " and ".join(values)
