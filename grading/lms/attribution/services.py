"""Identify students from the paths that a service, such as Canvas or Moodle, generates in its downloads.

``layouts.attribute`` calls ``Services.read`` for each file, and gets an ``Upload``. The paths look like this:

    Canvas              lovelaceada_48215_9034421_lab.ipynb
    Moodle              Ada Lovelace_657742_assignsubmission_file/lab.ipynb
    Blackboard          Lab 1_ada_attempt_2027-02-01-23-59-00_lab.ipynb
    Brightspace         48215-77 - Ada Lovelace - Feb 1, 2027 1159 PM/lab.ipynb
    Gradescope          submission_1234567/lab.ipynb
    GitHub Classroom    lab1-submissions/lab1-ada/lab.ipynb
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from grading.classroom.people.identity import Origin
from grading.classroom.reading.timestamps import is_whole_day, written_time
from grading.lms.attribution.folder_names import DATE, is_class_folder, may_identify
from grading.lms.attribution.gradescope_metadata import read_metadata
from grading.lms.attribution.submitted_folder import Parts
from grading.lms.attribution.uploads import Upload
from grading.lms.downloads.archives import ARCHIVE_SUFFIX
from grading.lms.downloads.files import File, is_folder_at
from labkit.support.errors import CourseError

MOODLE = re.compile(
    r"(?P<name>.*?)_(?P<id>\d+)_assignsubmission_(?:file|onlinetext)(?:_(?P<rest>.*))?", re.DOTALL
)
"""Matches a Moodle file or folder name: the student's or group's name and id, then the uploaded name.

Source: ``get_student_prefix`` in Moodle's mod/assign/classes/downloader.php.
"""
BRIGHTSPACE = re.compile(
    r"(?P<id>\d+)-\d+ - (?P<name>.+?) ?- (?P<time>[^-]*\b\d{4}\b[^-]*?)(?: - (?P<rest>.+)|\.zip)?"
)
"""Matches a Brightspace folder name or file name prefix: user id, assignment id, name and time.

Source: folder_feedback.py in UINDY-INSTRUCTORS/brightspace-utils, which builds such names from user ids.
"""
GITHUB_SUFFIX = "-submissions"
"""GitHub Classroom's ``gh classroom clone student-repos`` creates ASSIGNMENT-submissions/ASSIGNMENT-USER/."""


class ServiceMatch(NamedTuple):
    """The result of looking for a service-generated name in a file's path."""

    depth: int
    """The index of that name in the path."""
    uploads: list[Upload]
    """One upload per author, or none if the path has no such name."""


class Services:
    """Parses the service-generated names in a download. `source` is the download's file or folder name."""

    def __init__(self, files: Sequence[File], source: str = "") -> None:
        self._source = source
        by_path = {file.parts: file for file in files}
        self._gradescope = GradescopeExports(by_path)
        self._blackboard = BlackboardNames(by_path)

        # A name from Canvas can be ambiguous by itself, so gather the names in each folder.
        canvas_names: dict[Parts, list[re.Match[str]]] = {}
        for file in files:
            for depth, part in enumerate(file.parts):
                if not BLACKBOARD.fullmatch(part) and (match := CANVAS.fullmatch(part)):
                    canvas_names.setdefault(file.parts[:depth], []).append(match)
        self._canvas_folders = {
            path for path, names in canvas_names.items() if is_canvas_download(path, names)
        }

    def read(self, file: File) -> ServiceMatch:
        """Find the outermost path component that a service generated. The student controls those below."""
        for depth, part in enumerate(file.parts):
            if uploads := self._uploads_at(file, depth):
                name = "" if is_folder_at(file, depth) else _uploaded_name(part)
                folder = "/".join(file.parts[:depth])
                return ServiceMatch(depth, [replace(upload, name=name, entry=folder) for upload in uploads])
        return ServiceMatch(depth=0, uploads=[])

    def _uploads_at(self, file: File, depth: int) -> list[Upload]:
        """Try each service on one component of the file's path."""
        part = file.parts[depth]
        if match := MOODLE.fullmatch(part):
            return [_moodle_upload(file, match)]
        if match := BLACKBOARD.fullmatch(part):
            return [self._blackboard.upload(file, file.parts[:depth], match)]
        if match := BRIGHTSPACE.fullmatch(part):
            return [_brightspace_upload(file, match)]
        if (match := CANVAS.fullmatch(part)) and self._is_canvas(file, depth):
            return [canvas_upload(file, match)]
        return self._gradescope.uploads(file, depth) or self._github_uploads(file, depth)

    def _is_canvas(self, file: File, depth: int) -> bool:
        """Return True if Canvas could have generated this path component. Canvas never generates folders."""
        # For a member of an archive, the file that Canvas named is the archive (`outer`).
        is_file = depth + 1 >= len((file.outer or file).parts)
        return is_file and file.parts[:depth] in self._canvas_folders

    def _github_uploads(self, file: File, depth: int) -> list[Upload]:
        parent = file.parts[depth - 1] if depth else self._source
        if not parent.endswith(GITHUB_SUFFIX) or not is_folder_at(file, depth):
            return []

        assignment = parent.removesuffix(GITHUB_SUFFIX)
        repository = file.parts[depth]
        login = repository.removeprefix(f"{assignment}-")
        if not login or login == repository:
            return []
        return [Upload(file, login, Origin(id=login, service="github"), layout="GitHub Classroom")]


def _uploaded_name(file_name: str) -> str:
    """Return the part of a service's file name that the student chose, or ""."""
    for pattern in (MOODLE, BLACKBOARD, BRIGHTSPACE, CANVAS):
        if match := pattern.fullmatch(file_name):
            return match["rest"] or ""
    return ""


def _moodle_upload(file: File, match: re.Match[str]) -> Upload:
    name = match["name"]
    return_as = f"{name}_{match['id']}_assignsubmission_file_feedback.html"
    origin = Origin(name, id=match["id"], service="moodle", return_as=return_as)
    return Upload(file, name, origin, layout="Moodle")


def _brightspace_upload(file: File, match: re.Match[str]) -> Upload:
    time = match["time"]
    parsed_time = written_time(time)
    if parsed_time and not is_whole_day(parsed_time):  # ``grade`` flags an unreadable time
        time = f"{parsed_time:%Y-%m-%d %H:%M}"

    name = match["name"]
    doubt = f"{name} may be a Brightspace group, whose members are not known" if " - " in name else ""
    origin = Origin(name, id=match["id"], service="brightspace", notes=doubt)
    return Upload(file, f"{name}_{match['id']}", origin, time, layout="Brightspace")


# -- Blackboard ------------------------------------------------------------------------------------

BLACKBOARD = re.compile(r"(?P<prefix>.+?_.+?)_attempt_(?P<time>\d{4}(?:-\d\d){5})(?:_(?P<rest>.+)|\.\w+)?")
"""Matches a Blackboard file name: assignment, user name, time and uploaded name.

It also matches the ``.txt`` receipt that Blackboard adds to each attempt.
"""
RECEIPT_NAME = re.compile(r"\W*\w[^\s:]* ?: *(?P<name>.*) \((?P<login>.+)\)")
"""Matches the first line of a Blackboard receipt in any language, such as "Name: Ada Lovelace (ada)"."""
RECEIPT_START_BYTES = 1000


class BlackboardNames:
    """Reads the names in one download. `by_path` has all its files.

    A name's *prefix*, such as "Lab 1_ada", joins the assignment and the login, and either may contain
    underscores. So the login is taken from the *receipt*, a text file that Blackboard adds to each attempt,
    if there is one.
    """

    def __init__(self, by_path: Mapping[Parts, File]) -> None:
        self._by_path = by_path
        self._prefixes_by_folder: dict[Parts, set[str]] = {}
        for path in by_path:
            for depth, part in enumerate(path):
                if match := BLACKBOARD.fullmatch(part):
                    self._prefixes_by_folder.setdefault(path[:depth], set()).add(match["prefix"])

    def upload(self, file: File, folder: Parts, match: re.Match[str]) -> Upload:
        """Identify the student from the attempt's receipt, or else guess their login from the file name."""
        prefix = match["prefix"]
        receipt = self._by_path.get((*folder, f"{prefix}_attempt_{match['time']}.txt"))
        submitter = RECEIPT_NAME.match(_receipt_start(receipt)) if receipt else None

        name = ""
        doubt = ""
        if submitter and prefix.endswith(f"_{submitter['login']}"):
            name = submitter["name"]
            login = submitter["login"]
        else:
            login = _guess_blackboard_login(prefix, self._prefixes_by_folder[folder])
            if "_" in login:
                doubt = f"Blackboard's receipt is missing, so the user name {login} is a guess"

        year, month, day, hour, minute, second = match["time"].split("-")
        origin = Origin(name, id=login, service="blackboard", notes=doubt)
        return Upload(
            file, login, origin, f"{year}-{month}-{day} {hour}:{minute}:{second}", layout="Blackboard"
        )


def _guess_blackboard_login(prefix: str, all_prefixes: set[str]) -> str:
    """Return the LOGIN in ASSIGNMENT_LOGIN, where both parts may contain underscores.

    The assignment is the longest start that all students share, or else ends at the first underscore.
    """
    login_starts = [index + 1 for index, character in enumerate(prefix[:-1]) if character == "_"]
    if len(all_prefixes) > 1:
        for start in reversed(login_starts):
            if all(other.startswith(prefix[:start]) for other in all_prefixes):
                return prefix[start:]
    return prefix[login_starts[0] :]


def _receipt_start(file: File) -> str:
    truncate = True  # passed by position, since not every ``File.read`` function takes keywords
    try:
        return file.read(RECEIPT_START_BYTES, truncate).decode(errors="replace")
    except ValueError:
        return ""


# -- Canvas ----------------------------------------------------------------------------------------

CANVAS = re.compile(
    r"(?:(?:LATE_)?anon_(?P<anonymous>[^\W_]+)|(?P<name>[^\s.-]*?)_(?:LATE_)?(?P<id>\d+))"
    r"_(?:(?P<file>\d{3,})_(?P<rest>.+)|(?:text|link)\.html)",
    re.DOTALL,
)
"""Matches a Canvas file name: student name, optional LATE, user id, file id and uploaded name.

A text or link submission has no file id, as in ``lovelaceada_48215_text.html``.

Source: ``get_filename`` in Canvas's lib/content_zipper.rb.
"""
AMBIGUOUS_CANVAS = r"_\d\d?_(LATE_)?\d+_\d{3,}_"
"""Matches names such as ``team_2_48215_9034421_x.ipynb``, where 2 may be the user id or part of the name."""
UPLOAD_NUMBER_DIGITS_MAX = 18


def is_canvas_download(folder: Parts, names: Sequence[re.Match[str]]) -> bool:
    """Return True if the Canvas-style file names in this folder really come from Canvas.

    A name that a student chose, such as ``lab_1_20270201_a.ipynb``, can match the same pattern by accident.
    """
    is_top_level = not folder
    if is_top_level or is_class_folder(ARCHIVE_SUFFIX.sub("", folder[-1])):
        return True
    user_ids = {match["id"] or match["anonymous"] for match in names if _is_plausible_canvas_name(match)}
    if len(user_ids) > 1:
        return True
    # A single ID counts only if it cannot be a lab's number or a date.
    return any(len(user_id) > 2 and not DATE.fullmatch(user_id) for user_id in user_ids)


def _is_plausible_canvas_name(match: re.Match[str]) -> bool:
    names_a_person = bool(match["anonymous"]) or may_identify(match["name"].casefold())
    return names_a_person and not DATE.fullmatch(match["file"] or "")


def canvas_upload(file: File, match: re.Match[str]) -> Upload:
    """Attribute a file by its match of ``CANVAS``. If the name is ambiguous, the upload has no student.

    For example, ``lovelaceada_LATE_48215_9034421_lab.ipynb`` is the file lab.ipynb, which the user 48215
    submitted late. 9034421 is the file's id, which is higher for a later upload. With anonymous grading,
    "anon" and a code replace the name and the user id.
    """
    name = match["name"] or ""
    after_name = match.string[len(name) :]
    if re.match(AMBIGUOUS_CANVAS, after_name):
        return Upload(file, layout="Canvas")

    if match["id"]:
        student = f"{name}_{match['id']}"
        id_start = match.start("id")
    else:
        student = f"anon_{match['anonymous']}"
        id_start = match.start("anonymous")

    file_id = match["file"]
    origin = Origin(
        name,
        id=match["id"] or "",
        service="canvas",
        return_as=f"{student}_{file_id}_feedback.html" if file_id else "",
        marked_late="LATE_" in match.string[:id_start],
        upload_number=int(file_id[:UPLOAD_NUMBER_DIGITS_MAX]) if file_id else 0,
    )
    return Upload(file, student, origin, layout="Canvas")


# -- Gradescope ------------------------------------------------------------------------------------

GRADESCOPE = re.compile(r"submission_\d+")
GRADESCOPE_METADATA = "submission_metadata.yml"


class GradescopeExports:
    """The exports among a download's files. Each is identified by the path of its folder.

    The folders of an export are only numbered. A metadata file names each folder's submitters and its time:

        export/submission_metadata.yml
        export/submission_1234567/lab.ipynb

    An entry may also be a single file, such as ``9001.ipynb``. A group's file gives one upload for each
    submitter.
    """

    def __init__(self, files_by_path: Mapping[Parts, File]) -> None:
        self._by_path = files_by_path
        self._metadata: dict[Parts, dict[str, Any]] = {}
        self._errors: dict[Parts, str] = {}
        self._export_folders: set[Parts] = set()
        for parts in files_by_path:
            for depth, part in enumerate(parts):
                if GRADESCOPE.fullmatch(part):
                    self._export_folders.add(parts[:depth])

    def uploads(self, file: File, depth: int) -> list[Upload]:
        """Return the file's uploads, or [] if Gradescope did not generate ``file.parts[depth]``."""
        folder = file.parts[:depth]
        name = file.parts[depth]
        metadata = self._by_path.get((*folder, GRADESCOPE_METADATA))
        if metadata:
            self._load_metadata(folder, metadata)
        entries = self._metadata.get(folder, {})
        if metadata and file.parts == metadata.parts:
            is_export = folder in self._export_folders or any(map(_submitters, entries.values()))
            return [Upload(file, is_metadata=True)] if is_export else []
        if _submitters(entries.get(name)):
            return _uploads_from_entry(file, entries[name])
        if not GRADESCOPE.fullmatch(name) or not is_folder_at(file, depth):
            return []

        if not metadata:
            # A number of one or two digits, as in ada/submission_2/, is probably the student's own.
            is_named_by_student = depth > 0 and len(name) < len("submission_100")
            problem = f"it looks like Gradescope's export, but {GRADESCOPE_METADATA} is missing"
            return [] if is_named_by_student else [Upload(file, problem=problem)]

        if folder in self._errors:
            return [Upload(file, problem=self._errors[folder])]
        return _uploads_from_entry(file, entries.get(name))

    def _load_metadata(self, folder: Parts, metadata: File) -> None:
        """Read an export's metadata once. An error is fatal only if the download contains nothing else."""
        if folder in self._metadata or folder in self._errors:
            return
        try:
            self._metadata[folder] = read_metadata(metadata)
        except CourseError as error:
            is_whole_download = all(parts[: len(folder)] == folder for parts in self._by_path)
            if is_whole_download:
                raise
            self._errors[folder] = str(error)


def _uploads_from_entry(file: File, entry: Any) -> list[Upload]:
    """Return an upload for each submitter in a metadata entry, or one without a student if it names none."""
    uploads = []
    for submitter in _submitters(entry):
        name = str(submitter.get(":name") or "")
        email = str(submitter.get(":email") or "")
        student_id = str(submitter.get(":sid") or "")
        time = str(entry.get(":created_at") or "")
        origin = Origin(name, email, id=student_id, service="gradescope")
        student = email.lower() or student_id or name
        uploads.append(Upload(file, student, origin, time, layout="Gradescope"))
    return uploads or [Upload(file, layout="Gradescope")]


def _submitters(entry: Any) -> list[dict[str, Any]]:
    """Return the well-formed submitters in a metadata entry, which may be any YAML value."""
    if not isinstance(entry, dict) or not isinstance(entry.get(":submitters"), list):
        return []
    return [submitter for submitter in entry[":submitters"] if isinstance(submitter, dict)]
