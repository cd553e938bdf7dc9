"""Parse the file names from Canvas, Moodle, Gradescope, Blackboard, Brightspace and GitHub Classroom.

These systems are called services here. Each encodes the student's identity in the paths of its downloads.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Any

import yaml

from grading.classroom.identity import Origin
from grading.lms.contents import ARCHIVE_SUFFIX
from grading.lms.files import File
from grading.lms.folder_names import DATE, is_class_folder, may_identify
from grading.lms.uploads import Upload
from labkit.notebook.lab import CourseError

CANVAS = re.compile(
    r"(?:(?:LATE_)?anon_(?P<anonymous>[^\W_]+)|(?P<name>[^\s.-]*?)_(?:LATE_)?(?P<id>\d+))"
    r"_(?:(?P<file>\d{3,})_(?P<rest>.+)|(?:text|link)\.html)",
    re.DOTALL,
)
"""Matches a Canvas file name: student name, optional LATE, user id, file id and uploaded name.

Source: ``get_filename`` in Canvas's lib/content_zipper.rb.
"""
AMBIGUOUS_CANVAS = r"_\d\d?_(LATE_)?\d+_\d{3,}_"
"""Matches names such as ``team_2_48215_9034421_x.ipynb``, where 2 may be the user id or part of the name."""
MOODLE = re.compile(
    r"(?P<name>.*?)_(?P<id>\d+)_assignsubmission_(?:file|onlinetext)(?:_(?P<rest>.*))?", re.DOTALL
)
"""Matches a Moodle file or folder name: the student's or group's name and id, then the uploaded name.

Source: ``get_student_prefix`` in Moodle's mod/assign/classes/downloader.php.
"""
BLACKBOARD = re.compile(r"(?P<prefix>.+?_.+?)_attempt_(?P<time>\d{4}(?:-\d\d){5})(?:_(?P<rest>.+)|\.\w+)?")
"""Matches a Blackboard file name: assignment, user name, time and uploaded name.

It also matches the ``.txt`` receipt that Blackboard adds to each attempt.
"""
BRIGHTSPACE = re.compile(
    r"(?P<id>\d+)-\d+ - (?P<name>.+?) ?- (?P<time>[^-]*\b\d{4}\b[^-]*?)(?: - (?P<rest>.+)|\.zip)?"
)
"""Matches a Brightspace folder name or file name prefix: user id, assignment id, name and time.

Source: folder_feedback.py in UINDY-INSTRUCTORS/brightspace-utils, which builds such names from user ids.
"""
GRADESCOPE = re.compile(r"submission_\d+")
GRADESCOPE_METADATA = "submission_metadata.yml"
GITHUB_SUFFIX = "-submissions"
"""GitHub Classroom's ``gh classroom clone student-repos`` creates ASSIGNMENT-submissions/ASSIGNMENT-USER/."""

Parts = tuple[str, ...]


class Services:
    """Parses the service-generated names in a download. `source` is the download's file or folder name."""

    def __init__(self, files: Sequence[File], source: str = "") -> None:
        self._source = source
        self._by_path = {file.parts: file for file in files}
        self._metadata: dict[Parts, dict[str, Any]] = {}
        self._canvas_names: dict[Parts, list[re.Match[str]]] = {}
        self._prefixes: dict[Parts, set[str]] = {}
        self._exports: set[Parts] = set()
        for file in files:
            for depth, part in enumerate(file.parts):
                if found := BLACKBOARD.fullmatch(part):
                    self._prefixes.setdefault(file.parts[:depth], set()).add(found["prefix"])
                elif found := CANVAS.fullmatch(part):
                    self._canvas_names.setdefault(file.parts[:depth], []).append(found)
                elif GRADESCOPE.fullmatch(part):
                    self._exports.add(file.parts[:depth])
        self._canvas_folders = {
            path for path, names in self._canvas_names.items() if _is_canvas_download(path, names)
        }

    def read(self, file: File) -> tuple[int, list[Upload]]:
        """Find the path component that a service generated, and return (its index, one upload per author).

        The outermost such component is used, because the student controls the names below it. Return (0, [])
        if there is none.
        """
        for depth, part in enumerate(file.parts):
            folder = file.parts[:depth]
            if found := MOODLE.fullmatch(part):
                uploads = [_moodle(file, found)]
            elif found := BLACKBOARD.fullmatch(part):
                uploads = [self._blackboard(file, folder, found)]
            elif found := BRIGHTSPACE.fullmatch(part):
                uploads = [_brightspace(file, found)]
            elif (found := CANVAS.fullmatch(part)) and self._is_canvas(file, depth):
                uploads = [_canvas(file, found)]
            else:
                uploads = self._gradescope(file, depth) or self._github(file, depth)
            if uploads:
                name = found["rest"] or "" if found and depth == len(file.parts) - 1 else ""
                return depth, [replace(upload, name=name, entry="/".join(folder)) for upload in uploads]
        return 0, []

    def _is_canvas(self, file: File, depth: int) -> bool:
        """Return True if Canvas could have generated this path component. Canvas never generates folders."""
        is_file = depth + 1 >= len((file.outer or file).parts)
        return is_file and file.parts[:depth] in self._canvas_folders

    def _blackboard(self, file: File, folder: Parts, found: re.Match[str]) -> Upload:
        prefix, name, doubt = found["prefix"], "", ""
        receipt = self._by_path.get((*folder, f"{prefix}_attempt_{found['time']}.txt"))
        line = re.match(r"\W*\w+ ?: *(.*) \((.+)\)", _start_of(receipt)) if receipt else None
        if line and prefix.endswith(f"_{line[2]}"):
            name, login = line[1], line[2]
        else:  # the assignment's name and the user name may both contain underscores
            others = self._prefixes[folder]
            ends = [at + 1 for at, letter in enumerate(prefix[:-1]) if letter == "_"]
            shared = [end for end in ends if all(other.startswith(prefix[:end]) for other in others)]
            login = prefix[max(shared if len(others) > 1 else [], default=ends[0]) :]
            doubt = f"Blackboard's receipt is missing, so the user name {login} is a guess" * ("_" in login)
        day, clock = found["time"][:10], found["time"][11:].replace("-", ":")
        origin = Origin(name, id=login, service="blackboard", notes=doubt)
        return Upload(file, login, origin, f"{day} {clock}", "Blackboard")

    def _gradescope(self, file: File, depth: int) -> list[Upload]:
        """Attribute a file in a Gradescope export to its submitters, with one upload per group member."""
        folder, part = file.parts[:depth], file.parts[depth]
        metadata = self._by_path.get((*folder, GRADESCOPE_METADATA))
        if metadata and file.parts == metadata.parts and folder in self._exports:
            return [Upload(file, is_metadata=True)]
        if not GRADESCOPE.fullmatch(part) or not file.parts[depth + 1 :]:
            return []
        if not metadata:
            problem = f"it looks like Gradescope's export, but {GRADESCOPE_METADATA} is missing"
            is_students_own = depth and len(part) < len("submission_100")
            return [] if is_students_own else [Upload(file, problem=problem)]
        if folder not in self._metadata:
            try:
                self._metadata[folder] = _read_metadata(metadata)
            except CourseError as error:
                if all(parts[:depth] == folder for parts in self._by_path):
                    raise
                return [Upload(file, problem=str(error))]
        entry = self._metadata[folder].get(part)
        people = entry.get(":submitters") if isinstance(entry, dict) else None
        uploads = []
        for person in (one for one in people if isinstance(one, dict)) if isinstance(people, list) else ():
            name, email, id = (str(person.get(key) or "") for key in (":name", ":email", ":sid"))
            time = str(self._metadata[folder][part].get(":created_at") or "")
            origin = Origin(name, email, id, "gradescope")
            uploads.append(Upload(file, email.lower() or id or name, origin, time, "Gradescope"))
        return uploads or [Upload(file, layout="Gradescope")]

    def _github(self, file: File, depth: int) -> list[Upload]:
        parent, part = file.parts[depth - 1] if depth else self._source, file.parts[depth]
        login = part.removeprefix(f"{parent.removesuffix(GITHUB_SUFFIX)}-")
        if not parent.endswith(GITHUB_SUFFIX) or login in (part, "") or not file.parts[depth + 1 :]:
            return []
        return [Upload(file, login, Origin(id=login, service="github"), layout="GitHub Classroom")]


def _is_canvas_download(folder: Parts, names: Sequence[re.Match[str]]) -> bool:
    """Return True if the Canvas-style file names in this folder really come from Canvas.

    A name that a student chose, such as ``lab_1_20270201_a.ipynb``, can match the same pattern by accident.
    """
    if not folder or is_class_folder(ARCHIVE_SUFFIX.sub("", folder[-1])):
        return True
    people = [one for one in names if one["anonymous"] or may_identify(one["name"].casefold())]
    ids = {one["id"] or one["anonymous"] for one in people if not DATE.fullmatch(one["file"] or "")}
    return len(ids) > 1 or any(len(id) > 2 and not DATE.fullmatch(id) for id in ids)


def _canvas(file: File, found: re.Match[str]) -> Upload:
    if re.match(AMBIGUOUS_CANVAS, found.string[len(found["name"] or "") :]):
        return Upload(file, layout="Canvas")
    is_late = "LATE_" in found.string[: found.start("id" if found["id"] else "anonymous")]
    student = f"{found['name']}_{found['id']}" if found["id"] else f"anon_{found['anonymous']}"
    return_as = f"{student}_{found['file']}_feedback.html" if found["file"] else ""
    origin = Origin(found["name"] or "", "", found["id"] or "", "canvas", return_as, is_late)
    number = int((found["file"] or "0")[:18])
    return Upload(file, student, replace(origin, upload_number=number), layout="Canvas")


def _moodle(file: File, found: re.Match[str]) -> Upload:
    name, id = found["name"], found["id"]
    return_as = f"{name}_{id}_assignsubmission_file_feedback.html"
    return Upload(file, name, Origin(name, id=id, service="moodle", return_as=return_as), layout="Moodle")


def _brightspace(file: File, found: re.Match[str]) -> Upload:
    name, time = found["name"], found["time"]
    # "815 PM" means 8:15 PM. A non-English timestamp is left unparsed, and ``grade`` flags it.
    with suppress(ValueError):
        spelled = re.sub(
            r"(\d\d?)[:_]?(\d\d)\s*([AP]M)$", r"\1:\2 \3", re.sub(r"^(\w{3})\w*\.?", r"\1", time)
        )
        time = f"{datetime.strptime(spelled, '%b %d, %Y %I:%M %p'):%Y-%m-%d %H:%M}"
    doubt = f"{name} may be a Brightspace group, whose members are not known" * (" - " in name)
    origin = Origin(name, id=found["id"], service="brightspace", notes=doubt)
    return Upload(file, f"{name}_{found['id']}", origin, time, "Brightspace")


def _start_of(file: File) -> str:
    try:
        return file.read(1000, True).decode(errors="replace")
    except ValueError:
        return ""


def _read_metadata(file: File) -> dict[str, Any]:
    try:  # read all values as strings, so that an ID such as 0123 is not parsed as octal
        entries = yaml.load(file.read(), getattr(yaml, "CBaseLoader", yaml.BaseLoader))
    except (ValueError, yaml.YAMLError, RecursionError) as error:
        raise CourseError(f"{file.path} cannot be read: {' '.join(str(error).split())}") from None
    if not isinstance(entries, dict):
        raise CourseError(f"{file.path} does not list any submissions. Export them from Gradescope again.")
    return entries
