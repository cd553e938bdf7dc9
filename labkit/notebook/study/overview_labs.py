"""Render the home page's list of labs, grouped into core labs, projects and electives.

Each lab has a *tile*: a link with its number, its title and a progress bar. Tiles normally form a grid. In a
course with few labs, each tile is in a box instead, together with the lab's summary and notebooks.
"""

from __future__ import annotations

from collections.abc import Iterator

from labkit.notebook.study.overview import LabOverview
from labkit.notebook.study.overview_elements import (
    BLUE,
    GREEN,
    GREY,
    LEFT_AND_RIGHT_STYLE,
    MUTED_STYLE,
    OverviewPage,
    div,
    escape_text,
)

GROUP_TITLES = {"core": "Core", "project": "Projects", "elective": "Electives"}

ROW_STYLE = "display:flex;align-items:center;gap:10px"
ELLIPSIS_STYLE = "width:100px;flex-grow:1;white-space:nowrap;overflow:hidden;text-overflow:ellipsis"
BOX_STYLE = f"margin-bottom:8px;padding:8px 18px 10px;border:1px solid {GREY};border-radius:10px"
BADGE_STYLE = (
    "min-width:28px;line-height:28px;border-radius:14px;text-align:center;font-size:12px;font-weight:600"
)


def lab_groups(page: OverviewPage) -> Iterator[str]:
    """Yield the HTML of each group that has any labs."""
    for group, title in GROUP_TITLES.items():
        labs = [lab for lab in page.overview.labs if lab.progress.listing.group == group]
        if not labs:
            continue

        is_only_group = len(labs) == len(page.overview.labs)
        header = _group_header(page, "Labs" if is_only_group else title, labs)
        if page.shows_lab_details:
            yield header + "\n".join(_box(page, lab) for lab in labs)
        else:
            yield header + _grid(page, labs)


def _group_header(page: OverviewPage, title: str, labs: list[LabOverview]) -> str:
    heading = page.heading(title, tag="h2", style="margin:0;font-size:15px")
    finished = sum(lab.is_finished for lab in labs)
    count = div(f"{finished} of {len(labs)} finished", style=MUTED_STYLE)
    return div(heading, count, style=f"{LEFT_AND_RIGHT_STYLE};margin:12px 0 6px")


def _grid(page: OverviewPage, labs: list[LabOverview]) -> str:
    tiles = [_tile(page, lab) for lab in labs]
    tiles += ["", ""]  # a row has up to three tiles; fill the last row, or its tiles would stretch
    cells = [div(tile, style="width:260px;flex-grow:1") for tile in tiles]
    return div("\n".join(cells), style="display:flex;flex-wrap:wrap;gap:0px 22px")


def _box(page: OverviewPage, lab: LabOverview) -> str:
    summary = escape_text(lab.progress.listing.summary)
    details = div(summary, page.notebook_links(lab), style="margin:4px 0 0 38px")
    return div(_tile(page, lab), details, style=BOX_STYLE)


def _tile(page: OverviewPage, lab: LabOverview) -> str:
    listing = lab.progress.listing
    colour = GREEN if lab.is_finished else BLUE
    font = "font-size:15px;font-weight:600" if page.shows_lab_details else "font-size:13px"

    title = div(escape_text(listing.title), style=f"{ELLIPSIS_STYLE};{font}")
    count = div(_passed_count(lab), style="font-size:12px;white-space:nowrap")
    title_row = div(title, count, style=ROW_STYLE)
    body = div(title_row, _progress_bar(lab, colour), style="flex-grow:1")

    link = page.link(lab.next_notebook, _number_badge(lab, colour) + body, style=f"{ROW_STYLE};padding:3px 0")
    tooltip = escape_text(f"{listing.title}. {listing.summary}")
    return f'<div title="{tooltip}">{link}</div>'


def _number_badge(lab: LabOverview, colour: str) -> str:
    colours = f"background-color:{colour};color:#fff" if lab.has_run_check else f"background-color:{GREY}"
    return div(lab.lab.id, style=f"{BADGE_STYLE};{colours}")


def _passed_count(lab: LabOverview) -> str:
    """Return how many of the lab's questions have passed, such as "3/8"."""
    count = f"{sum(lab.results)}/{len(lab.results)}"
    if lab.is_finished:
        return f"✓ {count}"
    return count if lab.progress.graded else f"optional, {count}"


def _progress_bar(lab: LabOverview, colour: str) -> str:
    """Render a bar from two divs. JupyterLab's viewer would not let a ``<progress>`` element be coloured."""
    percent = 100 * sum(lab.results) // max(1, len(lab.results))
    shape = "height:4px;border-radius:2px"
    filled = div(style=f"{shape};width:{percent}%;background-color:{colour}")
    return div(filled, style=f"{shape};margin-top:3px;background-color:{GREY}")
