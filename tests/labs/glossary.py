"""The terms of the course's glossary."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LABS = ROOT / "labs"
TEXT = (LABS / "GLOSSARY.md").read_text(encoding="utf-8")
TERMS = re.findall(r"(?m)^\| ([^|]+) \| [^|]+ \| \[(\w+)\]\(([^)]+)\) \|$", TEXT)


def words(text: str) -> str:
    """Normalise case, hyphens and Markdown emphasis."""
    return " ".join(re.findall(r"[a-z0-9]+", text.casefold()))
