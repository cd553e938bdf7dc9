"""Render an exam's versions and answer keys as self-contained HTML pages. Every value is escaped."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from string import ascii_lowercase

import jinja2

from grading.exams.paper import Version
from labkit.nodes.plain import counted
from labkit.notebook.study.question_format import Part

MIN_OPTIONS_FOR_PARTIAL_CREDIT = 4
"""With fewer options, at least half of all guesses would be within one mistake of the answer."""


def pages(versions: Sequence[Version], title: str, duration: int) -> dict[str, str]:
    """Return the HTML of each exam version and answer key, keyed by its path in the exam folder."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(Path(__file__).with_name("templates")),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals.update(
        title=title, duration=duration, letters=ascii_lowercase, counted=counted, marking=marking
    )
    return {
        f"{name}-{version.letter}.html": environment.get_template(template).render(version=version)
        for name, template in (("exam", "exam.html"), ("keys/key", "key.html"))
        for version in versions
    }


def marking(part: Part) -> str:
    """Return the marking scheme for one part of a question, as printed in the answer key."""
    full, half = counted(part.points, "point"), f"{part.points / 2:g}"
    if part.type == "subset" and len(part.options) >= MIN_OPTIONS_FOR_PARTIAL_CREDIT:
        return f"{full} for exactly this selection; {half} if one option is missing or extra; otherwise 0."
    if part.type == "subset":
        return f"{full} for exactly this selection; otherwise 0."
    if part.type == "vector" and isinstance(part.answer, tuple) and len(part.answer) > 2:
        return f"{full} if every number is right; {half} if one is wrong; otherwise 0."
    if part.type == "choice":
        return f"{full} for this option alone; otherwise 0."
    return f"{full} for this answer; {half} for the right method with one slip; otherwise 0."
