"""Turn the text of an IPython cell into plain Python with the same line numbers."""

import ast
import re
import textwrap

RUNNING_MAGICS = ("%%time", "%%timeit", "%%capture", "%%prun")
"""Cell magics that run their body as Python."""
MAGIC = re.compile(r"\s*([%!?]|[\w, ]+=\s*[%!]|[\w.*]+\?+\s*$)")
"""Matches a line of IPython syntax, such as ``!ls``, ``%time f()``, ``files = !ls`` or ``len?``."""
TIMED = re.compile(r"\s*([\w, ]+=\s*)?%time\s+(.+)")
"""Matches ``y = %time f(x)``, with the groups "y = " (optional) and "f(x)"."""
PROMPT = re.compile(r"^[ \t]*(>>>|In \[\d+\]:|\.\.\.:?)( |$)")
"""Matches the prompt of a pasted line, such as ``>>>``, ``In [3]:`` or ``...:``."""
MAGICS_MAX = 100
"""The number of line magics that are replaced in one cell. A further one is a syntax error."""


def as_python(source: str) -> tuple[str, ast.Module]:
    """Return the cell as plain Python, and its syntax tree. Raise SyntaxError if it does not parse.

    Like IPython, this accepts a cell that is indented as a whole or was pasted with its prompts.

    >>> as_python("  x = 1\\n  !ls\\n  %time y = f(x)")[0]
    'x = 1\\npass\\nif True: y = f(x)'
    """
    stripped = source.lstrip()
    if stripped.startswith("%%") and not stripped.startswith(RUNNING_MAGICS):
        return "", ast.Module(body=[], type_ignores=[])
    lines = lines_of(source)
    if stripped.startswith("%%"):
        magic_line = next(index for index, line in enumerate(lines) if line.strip())
        lines[magic_line] = ""
    if stripped.startswith((">>>", "In [")):
        lines = [PROMPT.sub("", line) for line in lines]
    return _parse_replacing_magics(_dedented(lines))


def _parse_replacing_magics(lines: list[str]) -> tuple[str, ast.Module]:
    """Replace one line magic after another until the lines parse. Return their text and syntax tree."""
    for _ in range(MAGICS_MAX):
        try:
            return "\n".join(lines), ast.parse("\n".join(lines))
        # Replace only lines that fail to parse: "% 2)" may be a continuation line, not a magic.
        except SyntaxError as error:
            index = (error.lineno or 0) - 1
            if not (0 <= index < len(lines) and MAGIC.match(lines[index])):
                raise
            _replace_magic(lines, index)
    return "\n".join(lines), ast.parse("\n".join(lines))


def lines_of(source: str) -> list[str]:
    """Split `source` into lines as Python's parser does. ``str.splitlines`` also splits at form feeds."""
    return source.replace("\r\n", "\n").replace("\r", "\n").split("\n")


def _dedented(lines: list[str]) -> list[str]:
    """Unindent a cell whose first line of code is indented.

    IPython versions differ in how they do this, so both methods are applied: remove the first line's
    indentation from every line, then remove any indentation that all lines still have in common.
    """
    first = next((line for line in lines if line.strip() and not line.lstrip().startswith("#")), "")
    margin = first[: len(first) - len(first.lstrip(" \t"))]
    if not margin:
        return lines
    return textwrap.dedent("\n".join(line.removeprefix(margin) for line in lines)).split("\n")


def _replace_magic(lines: list[str], index: int) -> None:
    """Replace the magic at `index` with Python, in place, and blank its continuation lines."""
    line = lines[index]
    lines[index] = line[: len(line) - len(line.lstrip())] + _timed_statement(line)
    while line.endswith("\\") and index + 1 < len(lines):
        index += 1
        line = lines[index]
        lines[index] = ""


def _timed_statement(line: str) -> str:
    """Translate ``%time statement`` to that statement, and any other magic to ``pass``.

    A timed statement is often slow, so it is wrapped in ``if True:`` where the syntax allows. The program
    loader runs every plain assignment, but runs an ``if`` only when an exercise's answer depends on it.
    """
    if timed := TIMED.fullmatch(line):
        assignment_prefix, code = timed.groups(default="")
        statement = assignment_prefix + code
        for text in (f"if True: {statement}", statement):
            try:
                ast.parse(text)
            except SyntaxError:
                continue
            return text
    return "pass"
