"""Read and replace source text at the positions that the ast module reports.

>>> SourceText("x = 1").replaced(SourceSpan(line=1, column=4, end_line=1, end_column=5), "2")
'x = 2'
"""

import ast
from typing import NamedTuple


class SourceSpan(NamedTuple):
    """A range of source text. As in the ast module, columns count UTF-8 bytes."""

    line: int
    column: int
    end_line: int
    end_column: int

    @classmethod
    def of(cls, first: ast.expr | ast.stmt, last: ast.expr | ast.stmt | None = None) -> SourceSpan:
        """Return the range of one syntax node, or from `first` to `last`."""
        last = last or first
        return cls(first.lineno, first.col_offset, last.end_lineno or 0, last.end_col_offset or 0)


class SourceText:
    """Source text that is addressed by ``SourceSpan``."""

    def __init__(self, text: str) -> None:
        self._bytes = text.encode()
        self._line_starts = [0]
        for line in self._bytes.splitlines(keepends=True):
            self._line_starts.append(self._line_starts[-1] + len(line))

    def at(self, span: SourceSpan) -> str:
        """Return the text in a range."""
        start, end = self._offsets(span)
        return self._bytes[start:end].decode()

    def replaced(self, span: SourceSpan, new: str) -> str:
        """Return the whole text, with a range replaced."""
        start, end = self._offsets(span)
        return (self._bytes[:start] + new.encode() + self._bytes[end:]).decode()

    def _offsets(self, span: SourceSpan) -> tuple[int, int]:
        starts = self._line_starts
        return starts[span.line - 1] + span.column, starts[span.end_line - 1] + span.end_column
