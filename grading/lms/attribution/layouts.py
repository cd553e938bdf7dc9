"""Attribute each downloaded file to a student, based on its path. ``collect`` and the nbval plugin call this.

A download may mix several layouts. Unless the instructor gives a ``--pattern``, they are tried in this order:

1. Home directories, as in ``ada/distributed-systems/labs/...``.
2. Names that a service such as Canvas generated, as in ``ada_48215_9034421_lab.ipynb``.
3. Names that people chose, as in ``ada/lab.ipynb`` or ``ada.ipynb``.

Students of one download who seem to share a name or an ID are kept apart.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from grading.classroom.people.identity import Origin
from grading.lms.attribution.named_folders import LAYOUT as NAMED_AFTER_STUDENTS
from grading.lms.attribution.named_folders import NamedFolders
from grading.lms.attribution.pattern import Pattern
from grading.lms.attribution.services import Services
from grading.lms.attribution.submitted_folder import Parts
from grading.lms.attribution.uploads import Upload, listed
from grading.lms.downloads.files import File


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
        return pattern.text, with_distinct_names(pattern.uploads(files))

    services = Services(files, source)
    files = [_undo_wrong_home_guess(file, services) for file in files]
    in_homes = [file for file in files if file.is_in_home]
    outside_homes = [file for file in files if not file.is_in_home]

    uploads = [Upload(file, student=file.parts[0], layout="home directories") for file in in_homes]
    uploads += _attribute_by_name(outside_homes, services, course_names, is_on_roster)
    return _layout_names(uploads), with_distinct_names(without_shared_ids(uploads))


def _undo_wrong_home_guess(file: File, services: Services) -> File:
    """Stop treating a file as part of a home directory, if that was a guess and a service named the file.

    A file counts as `is_in_home` while it has a time of last save (`changed`), and as `is_home_guessed` while
    it has a warning about that time (`doubt`).
    """
    if file.is_home_guessed and services.read(file).uploads:
        return replace(file, changed=None, doubt="")
    return file


def _attribute_by_name(
    files: Sequence[File],
    services: Services,
    course_names: Collection[str],
    is_on_roster: Callable[[str], bool],
) -> list[Upload]:
    """Attribute files by the names that a service generated, or else by the names that people chose."""
    uploads = []
    unattributed = []
    layouts_by_folder: dict[Parts, set[str]] = {}  # the folders around a service's submissions
    for file in files:
        match = services.read(file)
        if not match.uploads:
            unattributed.append(file)
            continue
        uploads += match.uploads
        # For a/b/NAME, where the service generated NAME, the depth is 2: record the root, a and a/b.
        for length in range(match.depth + 1):
            layouts_by_folder.setdefault(file.parts[:length], set()).add(match.uploads[0].layout)

    named_folders = NamedFolders(course_names, containers=set(layouts_by_folder), is_on_roster=is_on_roster)
    for upload in named_folders.uploads(unattributed):
        file = upload.file
        is_in_brightspace = "Brightspace" in layouts_by_folder.get(file.parts[:-1], ())
        if is_in_brightspace and file.parts[-1] == "index.html":
            uploads.append(Upload(file, is_metadata=True))
        else:
            uploads.append(upload)
    return uploads


def _layout_names(uploads: Sequence[Upload]) -> str:
    layouts = [upload.layout for upload in uploads if upload.layout and upload.file.is_notebook]
    return ", ".join(dict.fromkeys(layouts)) or NAMED_AFTER_STUDENTS


def with_distinct_names(uploads: Sequence[Upload]) -> list[Upload]:
    """Disambiguate students with the same name by appending their Moodle participant number or section."""
    suffixes_by_name: dict[str, set[str]] = {}
    for upload in uploads:
        suffixes_by_name.setdefault(upload.student.casefold(), set()).add(_namesake_suffix(upload))

    distinct = []
    for upload in uploads:
        suffix = _namesake_suffix(upload)
        if upload.student and suffix and len(suffixes_by_name[upload.student.casefold()]) > 1:
            origin = replace(upload.origin, name=upload.origin.name or upload.student)
            distinct.append(replace(upload, student=f"{upload.student}_{suffix}", origin=origin))
        else:
            distinct.append(upload)
    return distinct


def _namesake_suffix(upload: Upload) -> str:
    """Return the suffix that would tell this student from a namesake, or "" if an ID already does."""
    origin = upload.origin
    if origin.service == "moodle":
        return origin.id
    # `known_as` holds identifiers such as "name:Ada Lovelace" and "login:ada".
    has_id = origin.email or any(not text.startswith("name:") for text in origin.known_as)
    return "" if has_id else origin.section


def without_shared_ids(uploads: Sequence[Upload]) -> list[Upload]:
    """Discard any parsed user ID that occurs with several names. A real ID belongs to only one person.

    For example, ``ada_1_2027_a`` and ``ben_1_2027_a`` both look like Canvas file names with the user ID 1.
    """
    names_by_id: dict[tuple[str, str], set[str]] = {}
    for upload in uploads:
        origin = upload.origin
        if origin.id and origin.service in ("canvas", "brightspace"):
            names_by_id.setdefault((origin.service, origin.id), set()).add(origin.name)

    checked = []
    for upload in uploads:
        origin = upload.origin
        names = sorted(names_by_id.get((origin.service, origin.id), ()))
        if len(names) > 1:
            doubt = f"{listed(names)} have the same number {origin.id}, so it was not used as an ID"
            without_id = Origin(origin.name, marked_late=origin.marked_late, notes=doubt)
            checked.append(replace(upload, origin=without_id))
        else:
            checked.append(upload)
    return checked
