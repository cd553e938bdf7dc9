"""The routes through the course, as ``labs/README.md`` describes them."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "labs" / "README.md").read_text(encoding="utf-8")


def description(route: str) -> str:
    (text,) = re.findall(rf"^\*\*{route}\b.*?(?=^\*\*|^## )", PAGE, flags=re.MULTILINE | re.DOTALL)
    return text
