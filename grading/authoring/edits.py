"""Apply the text replacements that turn a right answer into a wrong one, or into a harmless variant.

Lab authors test their checks on the results. An edit is an (old text, new text) pair: ("a > b", "a >= b").
"""

import ast
import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Any

from labkit.course.files.cell_answers import Definition


class EditError(ValueError):
    """The replacements cannot be applied, or do not produce a different, valid program."""


def is_edit_list(pairs: Any) -> bool:
    """Return True if `pairs` is a non-empty list or tuple of (old text, new text) pairs."""
    return bool(pairs) and isinstance(pairs, list | tuple) and all(map(_is_pair, pairs))


def _is_pair(pair: Any) -> bool:
    return isinstance(pair, list | tuple) and len(pair) == 2 and all(isinstance(text, str) for text in pair)


def apply_edits(source: str, edits: Iterable[tuple[str, str]]) -> str:
    """Apply the replacements in order, and return the new source.

    Each old text must occur exactly once, so that a bug cannot silently disappear when the right answer
    changes. Raises EditError if an old text is missing or repeated, or if the result is unchanged or does not
    compile.
    """
    text = source
    for old, new in edits:
        count = len(re.findall(f"(?={re.escape(old)})", text))  # overlapping occurrences count too
        if count != 1:
            raise EditError(f"the old text occurs {count} times instead of once: {old!r}")
        if old == new:
            raise EditError(f"the new text is the same as the old text: {old!r}")
        text = text.replace(old, new)
    try:
        compile(text, "<edited>", "exec", dont_inherit=True)
    except SyntaxError as error:
        raise EditError(f"the edited code does not compile: line {error.lineno}: {error.msg}") from error
    if _tree(text) == _tree(source):
        raise EditError("the edits do not change the code")
    return text


@lru_cache(maxsize=32)
def _tree(source: str) -> str:
    """Return the syntax tree of `source` as text.

    The result is cached, because hundreds of wrong answers edit the same few programs.
    """
    return ast.dump(ast.parse(source))


def without_docstrings(source: str) -> str:
    """Remove the docstrings of top-level definitions. A docstring often quotes the code to be replaced."""
    lines = source.splitlines()
    for node in reversed(ast.parse(source).body):  # bottom up, so that deletions keep line numbers valid
        if isinstance(node, Definition) and ast.get_docstring(node):
            docstring, *code = node.body
            if code:  # a definition with an empty body would not compile
                del lines[docstring.lineno - 1 : docstring.end_lineno]
    return "\n".join(lines)
