"""Attribute each downloaded file to a student, based on its path.

A layout is a naming scheme, such as Canvas's file names or one folder per student. A download may mix several
layouts.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from grading.classroom.identity import Origin
from grading.lms.files import File
from grading.lms.named_folders import COPY_SUFFIX, LAYOUT, NamedFolders
from grading.lms.pattern import Pattern
from grading.lms.services import AMBIGUOUS_CANVAS, CANVAS, GRADESCOPE_METADATA, MOODLE, Services
from grading.lms.uploads import Upload, listed

__all__ = [
    "AMBIGUOUS_CANVAS",
    "CANVAS",
    "COPY_SUFFIX",
    "GRADESCOPE_METADATA",
    "MOODLE",
    "Upload",
    "attribute",
]


def attribute(
    files: Sequence[File],
    course_names: Collection[str],
    *,
    source: str = "",
    pattern: Pattern | None = None,
    is_on_roster: Callable[[str], bool] = lambda _: False,
) -> tuple[str, list[Upload]]:
    """Return the names of the detected layouts, and one ``Upload`` per author of each file.

    `course_names` are the names of the labs and notebooks. `source` is the name of the download itself.
    """
    if pattern:
        return pattern.text, _with_distinct_names(pattern.uploads(files))
    services, rest = Services(files, source), []
    files = [replace(f, changed=None, doubt="") if f.doubt and services.read(f)[1] else f for f in files]
    uploads = [Upload(file, file.parts[0], layout="home directories") for file in files if file.changed]
    files = [file for file in files if not file.changed]
    containers: dict[tuple[str, ...], set[str]] = {}
    for file in files:
        depth, found = services.read(file)
        uploads += found
        rest += [file] * (not found)
        for length in range(depth + 1) if found else ():
            containers.setdefault(file.parts[:length], set()).add(found[0].layout)
    for upload in NamedFolders(course_names, containers, is_on_roster).uploads(rest):
        *folder, name = upload.file.parts
        is_index = name == "index.html" and "Brightspace" in containers.get(tuple(folder), ())
        uploads.append(Upload(upload.file, is_metadata=True) if is_index else upload)
    layouts = dict.fromkeys(one.layout for one in uploads if one.layout and one.file.is_notebook)
    return ", ".join(layouts) or LAYOUT, _with_distinct_names(_without_shared_ids(uploads))


def _without_shared_ids(uploads: Sequence[Upload]) -> list[Upload]:
    """Discard any parsed user ID that occurs with several names. A real ID belongs to only one person.

    For example, ``ada_1_2027_a`` and ``ben_1_2027_a`` both look like Canvas file names with the user ID 1.
    """
    names: dict[tuple[str, str], set[str]] = {}
    for origin in (upload.origin for upload in uploads):
        if origin.id and origin.service in ("canvas", "brightspace"):
            names.setdefault((origin.service, origin.id), set()).add(origin.name)
    found = []
    for upload in uploads:
        origin = upload.origin
        if len(sharing := names.get((origin.service, origin.id), set())) > 1:
            doubt = f"{listed(sorted(sharing))} have the same number {origin.id}, so it was not used as an ID"
            found.append(
                replace(upload, origin=Origin(origin.name, marked_late=origin.marked_late, notes=doubt))
            )
        else:
            found.append(upload)
    return found


def _with_distinct_names(uploads: Sequence[Upload]) -> list[Upload]:
    """Disambiguate students with the same name by appending their Moodle participant number or section."""
    people: dict[str, set[str]] = {}
    for upload in uploads:
        people.setdefault(upload.student.casefold(), set()).add(_distinction(upload))
    distinct = []
    for upload in uploads:
        suffix = _distinction(upload)
        if upload.student and suffix and len(people[upload.student.casefold()]) > 1:
            origin = replace(upload.origin, name=upload.origin.name or upload.student)
            distinct.append(replace(upload, student=f"{upload.student}_{suffix}", origin=origin))
        else:
            distinct.append(upload)
    return distinct


def _distinction(upload: Upload) -> str:
    origin = upload.origin
    has_id = origin.email or any(not text.startswith("name:") for text in origin.known_as)
    return origin.id if origin.service == "moodle" else "" if has_id else origin.section
