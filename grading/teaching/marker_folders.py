"""Write the HTML pages for each *marker*, a person who grades part of a lab by hand.

The ``marks`` command gives each marker a folder. All its links are relative, so that it can be sent to them::

    marks/lab24-Ann/
        24-design-Ann.csv   the *mark sheet* for the *item* "design", with a row per student (``marking.py``)
        index.html          the work of these students (``write_pages``)
        rubric.html
        oral/               their *oral sheets*, the pages for an oral check (``marker_oral_sheets``)

A ``Record`` is the result of grading one submission automatically.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import mistune

from grading.classroom.explanation import for_student
from grading.classroom.mark_sheets import PAGE_SUFFIX, item_of, lab_of_folder
from grading.classroom.record import Record
from grading.classroom.settings import Settings
from grading.teaching.document_layout import blocks_of
from grading.teaching.feedback import lab_title
from grading.teaching.marker_listing import (
    INDEX,
    Listing,
    folders_of,
    read_listing,
    sheets_in_folder,
    students_on,
    write_html,
)
from grading.teaching.pages import render

RUBRIC = "rubric.html"


def write_pages(
    settings: Settings, lab: str, records: Sequence[Record], names: Mapping[str, str], rubric: str = ""
) -> None:
    """Write each marker's page with the latest submissions, and the `rubric`, which is Markdown.

    `names` maps student ids to display names.
    """
    listing = read_listing(settings, lab, records)
    title = lab_title(records[0]["assignment"]) if records else f"Lab {lab}"
    items = {item.id: item for item in settings.items(lab)}

    def write_page(path: Path, sheets: Listing, *, is_index: bool) -> None:
        students = students_on(sheets)
        sheet_links = []
        for sheet in sheets:
            link = (settings.marks_folder / sheet).relative_to(path.parent)
            sheet_links.append((link, items[item_of(sheet)]))
        page = render(
            "marking.html",
            title=title,
            sheets=sheet_links,
            records=[_for_marker(record) for record in records if record["student"] in students],
            names=names,
            blocks_of=blocks_of,
            has_rubric=is_index and bool(rubric),
            is_index=is_index,
        )
        write_html(path, page)

    for folder in folders_of(settings, lab):
        write_page(folder / INDEX, sheets_in_folder(listing, folder), is_index=True)
        if rubric:
            markdown = mistune.create_markdown(escape=True, plugins=["table"])
            without_heading = re.sub(r"\A# .*", "", rubric)
            body = markdown(without_heading)
            write_html(folder / RUBRIC, render("rubric.html", title=title, body=body))

    # A mark sheet outside the markers' folders has no index.html, so it gets a page next to it.
    for sheet, students in listing.items():
        is_in_marker_folder = bool(lab_of_folder(sheet))
        if not is_in_marker_folder:
            page_path = (settings.marks_folder / sheet).with_suffix(PAGE_SUFFIX)
            write_page(page_path, {sheet: students}, is_index=False)


def _for_marker(record: Record) -> Record:
    """Copy a record with only the warnings ("flags") that the student sees, and those about marks.

    The other warnings can name other students.
    """
    titles = tuple(f"{item['title']}: " for item in record.get("items", {}).values())
    flags_about_marks = [flag for flag in record["flags"] if flag.startswith(titles)]
    shown = record.copy()
    shown["flags"] = [*for_student(record)["flags"], *flags_about_marks]
    return shown
