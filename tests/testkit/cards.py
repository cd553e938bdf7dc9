"""Read the HTML of a report as text."""

import re
from html import unescape


def text_of(html: str) -> str:
    """Return the text, with a line for each block."""
    content = re.sub(r"<(style|script)>.*?</\1>", "", html, flags=re.DOTALL)
    lines = unescape(re.sub(r"<[^>]+>", "", re.sub(r"</?(div|summary)\b[^>]*>", "\n", content))).split("\n")
    return "\n".join(line.strip() for line in lines if line.strip())


def first_screen_of(html: str) -> str:
    """Return the HTML above the row of folds."""
    return html.partition('<div class="lk-next">')[0]
