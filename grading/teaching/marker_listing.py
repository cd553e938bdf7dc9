"""Name and find the markers' folders, list their students, and warn of students on the wrong sheet.

A ``Listing`` says who is on which mark sheet::

    {Path("lab24-Ann/24-design-Ann.csv"): {"ada": "Ada Okafor", "cem": "Cem Kaya"}}

Earlier releases dropped Unicode combining marks, such as the vowel signs of Devanagari, from a folder's name.
That form is the marker's *legacy name*. `legacy` maps markers to these names, and `assigned` maps students to
their markers in the roster.
"""

import re
import unicodedata
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from grading.classroom.adjusting.mark_sheets import Sheets, item_of, lab_of_folder, marker_folder
from grading.classroom.adjusting.marks import Marks
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings_labs import Item
from grading.classroom.people.names import word_characters
from grading.classroom.records.record import Record
from grading.classroom.records.safe_output import replacing
from grading.classroom.results import students_of
from labkit.support.errors import CourseError

INDEX = "index.html"
Listing = dict[Path, dict[str, str]]
"""{a mark sheet's path, relative to ``marks/``: {student id: the student's name on that sheet}}"""

MARKER_LENGTH_MAX = 60


def read_listing(settings: Settings, lab: str, records: Sequence[Record]) -> Listing:
    """Return who is on each of a lab's mark sheets. Raises CourseError if one of them cannot be read."""
    sheets = Sheets.read(settings.marks_folder)
    item_ids = {item.id for item in settings.items(lab)}
    for sheet, reason in sheets.unread.items():
        if item_of(sheet) in item_ids or lab_of_folder(sheet) == lab:
            raise CourseError(f"{settings.marks_folder / sheet.parent}: {reason}")

    student_ids = (record["student"] for record in records)
    marks = Marks(settings, sheets, student_ids, students_of(list(records)))
    listing: Listing = {}
    for row in sheets.rows:
        if row.item not in item_ids:
            continue
        with suppress(ValueError):  # an unknown student, which the ``grade`` command reports
            student = marks.student_of(row)
            listing.setdefault(row.sheet, {})[student] = row.name or student
    return listing


def folders_of(settings: Settings, lab: str) -> list[Path]:
    """Return the folders of a lab's markers."""
    prefix = marker_folder(lab, marker="")
    paths = sorted(settings.marks_folder.glob("*"))
    return [path for path in paths if path.is_dir() and path.name.startswith(prefix)]


def sheets_in_folder(listing: Listing, folder: Path) -> Listing:
    """Select the sheets in one marker's folder."""
    return {sheet: students for sheet, students in listing.items() if sheet.parts[0] == folder.name}


def students_on(sheets: Listing) -> dict[str, str]:
    """Return {student id: name} for everyone on these sheets."""
    return {student: name for students in sheets.values() for student, name in students.items()}


def write_html(path: Path, text: str) -> None:
    """Replace a page in a marker's folder."""
    with replacing(path) as file:
        file.write(text)


def marker_folders_of(sheets: Listing) -> dict[Path, str]:
    """Map each sheet that is in a marker's folder to the name of that folder."""
    return {sheet: sheet.parts[0] for sheet in sheets if lab_of_folder(sheet)}


# -- Folder names ----------------------------------------------------------------------------------


def sanitized_name(marker: str) -> str:
    """Return a marker's name without punctuation.

    >>> sanitized_name("Dr. शिक्षक")
    'Dr शिक्षक'
    """
    # ``\w`` does not match combining marks, so ``word_characters`` adds those in this name.
    words = re.findall(rf"\w[{word_characters(marker)}-]*", marker)
    return " ".join(words)[:MARKER_LENGTH_MAX].strip()


def require_file_names(markers: Sequence[str], existing: Collection[str] = ()) -> None:
    """Raise CourseError if a name cannot be used in a file name as it is.

    The `existing` markers already have a folder. Earlier releases allowed them a longer name.
    """
    for marker in markers:
        if not re.fullmatch(rf"\w[{word_characters(marker)} -]*", marker):
            raise CourseError(f"{marker!r} cannot name a sheet. Use letters and digits: --markers Ann Ben")
        if len(marker) > MARKER_LENGTH_MAX and name_key(marker) not in map(name_key, existing):
            raise CourseError(f"{marker!r} cannot name a sheet. Use at most {MARKER_LENGTH_MAX} characters.")


def name_key(name: str) -> str:
    """Normalize a file name. Some file systems ignore case, and macOS may store accents separately."""
    return unicodedata.normalize("NFKC", name).casefold()


def legacy_names(
    lab: str, listing: Listing, markers: Sequence[str], assigned: Mapping[str, str]
) -> dict[str, str]:
    """Map each marker whose existing folder has their legacy name to that name.

    `listing` has the students on each existing mark sheet, and `assigned` maps students to their markers.
    Several markers can share a legacy name. The folder then belongs to the one with most students in it.
    """
    students_in_legacy_folder: Counter[str] = Counter()  # by marker
    for sheet, students in listing.items():
        folder = name_key(sheet.parts[0])
        for student in students:
            marker = assigned.get(student)
            if marker and folder == name_key(marker_folder(lab, _legacy_name(marker))):
                students_in_legacy_folder[marker] += 1

    folders = {name_key(sheet.parts[0]) for sheet in listing}
    taken = {name_key(marker) for marker in (*markers, *assigned.values())}
    names = {}
    for marker, _ in students_in_legacy_folder.most_common():
        legacy = _legacy_name(marker)
        has_own_folder = name_key(marker_folder(lab, marker)) in folders
        if not has_own_folder and name_key(legacy) not in taken:
            names[marker] = legacy
            taken.add(name_key(legacy))
    return names


def _legacy_name(marker: str) -> str:
    return " ".join(re.findall(r"\w[\w-]*", unicodedata.normalize("NFKC", marker)))


# -- Students on the wrong sheet -------------------------------------------------------------------


def reassignment_warnings(
    item: Item, sheets: Listing, assigned: Mapping[str, str], legacy: Mapping[str, str]
) -> Iterator[str]:
    """Yield a warning for each student whom the roster assigns to one marker, but who is with another."""
    folders = marker_folders_of(sheets)
    for student, marker in assigned.items():
        current_sheets = [sheet for sheet in folders if student in sheets[sheet]]
        current_folders = {name_key(folders[sheet]) for sheet in current_sheets}
        assigned_folder = marker_folder(item.lab, legacy.get(marker, marker))
        if current_sheets and name_key(assigned_folder) not in current_folders:
            sheet = current_sheets[0]
            yield f"! The roster names {marker}, but {student} stays on {sheet} unless you move the row."


def shared_student_warnings(item: Item, sheets: Listing) -> Iterator[str]:
    """Yield a warning if markers share students, as after a sheet was put back in the wrong folder."""
    folders_by_student: dict[str, list[str]] = {}
    for sheet, folder in marker_folders_of(sheets).items():
        for student in sheets[sheet]:
            folders = folders_by_student.setdefault(student, [])
            if folder not in folders:
                folders.append(folder)

    students_by_folders: dict[tuple[str, ...], list[str]] = {}
    for student, folders in folders_by_student.items():
        if len(folders) > 1:
            students_by_folders.setdefault(tuple(folders), []).append(student)

    for shared, students in students_by_folders.items():
        yield (
            f"! The sheets for {item.id} in {' and '.join(shared)} list the same students, so each of these "
            f"folders shows their work: {', '.join(students)}. Unless this is double marking, move the "
            "misplaced sheet or row, and run marks again before you send a folder."
        )
