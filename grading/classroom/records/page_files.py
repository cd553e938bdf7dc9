"""Locate the HTML pages that other commands write into the grades folder."""

import glob
from pathlib import Path

FEEDBACK = "feedback"
"""The folder with the pages for students."""
OVERVIEW = "overview.html"
OVERVIEW_PAGES = "overview_pages"
"""The folder with the feedback pages that the overview links to."""


def delete_pages(out: Path, student: str) -> None:
    """Delete a student's feedback and oral sheets, and the overview, which lists the student."""
    name = f"{student}.html"
    oral_sheets = out.glob(f"oral/*/*/{glob.escape(name)}")
    for path in (out / FEEDBACK / name, out / OVERVIEW_PAGES / name, out / OVERVIEW, *oral_sheets):
        path.unlink(missing_ok=True)
