"""Highlighted Python source whose long lines wrap, with a hanging indent, in a narrow window."""

import re

from IPython.display import Code

STYLE = """<style>
.lk-listing { container-type: inline-size; }
.lk-listing.lk-listing pre {
  white-space: pre-wrap; word-break: normal; overflow-wrap: anywhere;
  font-size: clamp(11px, 1.87cqi, var(--jp-code-font-size, 13px));
}
</style>"""
"""The font shrinks so that 88 columns fit, but not below 11 px."""
HANG = 4
"""The hanging indent of a wrapped line, in columns."""


class HighlightedCode(Code):
    """A highlighted code listing for a notebook, such as ``HighlightedCode(text, language="python")``."""

    def __init__(
        self,
        data: str | None = None,
        url: str | None = None,
        filename: str | None = None,
        language: str | None = None,
    ) -> None:
        """Take the arguments of IPython's ``Code``, which has no type annotations."""
        super().__init__(data, url, filename, language)  # type: ignore[no-untyped-call]

    def _repr_html_(self) -> str:
        highlighted: str = super()._repr_html_()  # type: ignore[no-untyped-call]
        head, _, rest = highlighted.partition("<pre>")
        code, _, tail = rest.partition("\n</pre>")
        rows = "".join(map(_row, code.split("\n")))  # Pygments closes its tags at the end of each line
        font = "font-family: monospace"  # in an HTML export, <pre> inherits its font
        return f'{STYLE}<div class="lk-listing" style="{font}">{head}<pre>{rows}</pre>{tail}</div>'


def _row(html: str) -> str:
    text = re.sub(r"<[^>]*>", "", html)  # removes tags such as <span class="k">
    indent = len(text) - len(text.lstrip()) + HANG
    return f'<span style="display: block; padding-left: {indent}ch; text-indent: -{indent}ch">{html}\n</span>'
