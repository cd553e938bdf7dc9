"""Add the navigation links to a lab's notebooks: home, the notes, and the previous and next notebooks.
A notebook with checks also ends by saying how to hand in.

No stored link leads to another lab, so a notebook is the same in every handout; the student's server adds the
next lab (``labkit.course.study.home_link``). The links have their own cells, and the title remains the first
cell.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from grading.content.notebook import notebook_name
from grading.content.source_cells import Part, SourceCell
from labkit.course.files.links import MAP_LINK, SEPARATOR
from labkit.course.update.notes import lab_of_notes, linked_notes

TITLE = re.compile(r"^# (?:Lab \w+: )?(.+)", re.MULTILINE)
"""Captures "CAP and PACELC" in the heading "# Lab 07: CAP and PACELC"."""
BRACKETS = str.maketrans("[]", "()")
"""Replaces square brackets, which delimit the text of a Markdown link."""
HAND_IN = (
    "# **Handing in.** If your course asks for a file, finish the lab and run `hand_in()` in a new cell. "
    "It puts the lab's notebooks into `lab{lab}-hand-in.zip`, for you to upload."
)


def with_links(folder: str, parts: Sequence[Part]) -> Iterator[Part]:
    """Yield each notebook of the lab in `folder`, with links below its title cell and at its end."""
    names = [notebook_name(folder, part, number) for number, part in enumerate(parts)]
    lab_id = folder[:2]
    notes = list(_notes(lab_id, parts))
    for number, part in enumerate(parts):
        links = [MAP_LINK, *notes]
        if number > 0:
            links.append(f"[← Previous: {_title(parts[number - 1])}]({names[number - 1]})")
        if number + 1 < len(parts):
            links.append(f"[Next: {_title(parts[number + 1])} →]({names[number + 1]})")

        title, *body = part.cells
        text = "# " + SEPARATOR.join(links)  # in a lab's source, Markdown is written as comments
        top = SourceCell("markdown", f"links_top_{number}", text, title.line, title.file)
        bottom = replace(top, name=f"links_bottom_{number}")
        if _needs_hand_in_advice(part):
            body.append(replace(top, name=f"links_hand_in_{number}", text=HAND_IN.format(lab=lab_id)))
        yield replace(part, cells=(title, top, *body, bottom))


def _needs_hand_in_advice(part: Part) -> bool:
    """Whether a required notebook with checks imports ``hand_in``, and its own text does not explain it."""
    is_imported = any(cell.kind == "setup" and "hand_in" in cell.text for cell in part.cells)
    is_explained = any("hand_in()" in cell.text for cell in part.cells)
    return is_imported and not is_explained and bool(part.of_kind("check")) and not part.is_optional


def _notes(lab: str, parts: Sequence[Part]) -> Iterator[str]:
    """Yield a link to each page of notes that the lab's text refers to."""
    for page in linked_notes(cell.text for part in parts for cell in part.cells):
        owner = lab_of_notes(page)
        label = "Notes" if owner == lab else f"Notes for lab {owner}"
        yield f"[{label}](../{page.removeprefix('labs/')})"


def _title(part: Part) -> str:
    """Return a notebook's title as the text of a link, without its number."""
    heading = TITLE.search(part.cells[0].released)
    title = heading[1].translate(BRACKETS) if heading else part.name
    return f"{title} (optional)" if part.is_optional else title
