"""Infer who submitted each file from file and folder names. Submissions may be grouped by class section."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from grading.classroom.identity import Origin
from grading.classroom.names import words
from grading.lms.contents import ARCHIVE_SUFFIX
from grading.lms.files import File
from grading.lms.folder_names import SECTION, is_class_folder, may_identify
from grading.lms.uploads import Upload, has_copies, listed

LAYOUT = "files and folders named after students"
COPY_SUFFIX = r"(?: ?\(\d+\)|-Copy\d+)*"
ADVICE = "describe the layout with --pattern, as in '{section}/{student}', or pass --roster"

Parts = tuple[str, ...]


@dataclass(frozen=True)
class NamedFolders:
    """Attributes files to students by file and folder names.

    `course_names` are the names of the labs and notebooks. `containers` are the paths of folders that are
    known to hold many students' submissions.
    """

    course_names: Collection[str]
    containers: Collection[Parts]
    is_on_roster: Callable[[str], bool]

    def uploads(self, files: Sequence[File], depth: int = 0, section: str = "") -> Iterator[Upload]:
        """Yield an ``Upload`` for each file. All files must share their first `depth` path components."""
        folders, loose = _by_part(files, depth, are_folders=True), _by_part(files, depth, are_folders=False)
        candidates = {file.parts[depth] for file in files if file.is_notebook}
        students = {self.name_in(name) for name in candidates}
        for name, own in loose.items():
            student = self.name_in(name if name in candidates else name.rpartition(".")[0])
            is_known = student and (student in students or self.is_on_roster(student))
            yield from (self._upload(file, depth, student if is_known else "", section) for file in own)
        named = {name for name in candidates if name in folders or self.name_in(name)}
        kinds = {name: self._kind(own, depth, named == {name}) for name, own in folders.items()}
        has_sections = any(SECTION.fullmatch(ARCHIVE_SUFFIX.sub("", name)) for name in folders)
        for name, own in folders.items():
            if kinds[name] == "student":
                yield from self._of_student(own, depth, section, has_sections)
            elif kinds[name] == "unclear":
                inner = listed(self._named_children(own, depth))
                problem = f"{name} seems to hold several students ({inner}); {ADVICE}"
                yield from (Upload(file, layout=LAYOUT, problem=problem) for file in own)
            else:
                inner = ARCHIVE_SUFFIX.sub("", name) if kinds[name] == "section" else ""
                yield from self.uploads(own, depth + 1, f"{section} {inner}".strip())

    def name_in(self, name: str) -> str:
        """Extract the student's name from a file or folder name: "ada" from ``ada_04a_views.ipynb``."""
        stem = ARCHIVE_SUFFIX.sub("", name)
        stem = re.sub(rf"(?i){COPY_SUFFIX}(?:\.ipynb{COPY_SUFFIX})*(?:\.json|\.txt)?$", "", stem)
        for known in sorted(self.course_names, key=len, reverse=True):
            stem = "" if stem == known else stem.replace(known, "") if known != "labs" else stem
        stem = re.sub(r"(?i)lab\d\d-hand-in(?:-\d+)?|^(?:lab[ _-]?\d?\d?[a-g]??|untitled\d*)$", "", stem)
        return re.sub(r"(?i)[ _-]+(?:lab[ _-]?\d\d?[a-g]?|\d\d[a-g])$", "", stem).strip(" _-")

    def _kind(self, files: Sequence[File], depth: int, is_alone: bool) -> str:
        """Classify the folder that holds `files` as "student", "section", "wrapper" or "unclear".

        A wrapper, such as ``submissions/``, only adds a level above the students or sections. `is_alone`
        means that no sibling of the folder holds a student's notebook.
        """
        name = ARCHIVE_SUFFIX.sub("", files[0].parts[depth])
        if files[0].parts[: depth + 1] in self.containers or name in self.course_names:
            return "wrapper"
        if self.is_on_roster(name):
            return "student"
        children = self._named_children(files, depth)
        if children and is_class_folder(name):
            return "section" if SECTION.fullmatch(name) else "wrapper"
        if any(map(self.is_on_roster, children)):
            return "wrapper" if is_alone else "section"
        if is_alone and self._holds_a_class(files, depth):
            return "wrapper"
        in_folders = (own for own in children.values() if any(file.parts[depth + 2 :] for file in own))
        return "unclear" if has_copies(in_folders) else "student"

    def _holds_a_class(self, files: Sequence[File], depth: int) -> bool:
        """Return True if a download's only folder holds the work of several students rather than one."""
        name, children = files[0].parts[depth], self._named_children(files, depth)
        if len(children) > 1:
            return not ARCHIVE_SUFFIX.search(name) or has_copies(children.values())
        inner = _by_part([file for file in files if file.is_notebook], depth + 1, are_folders=True)
        if len(inner) != 1:
            return False
        ((inner_name, own),) = inner.items()
        students = self._named_children(own, depth + 1)
        has_folders = any(file.parts[depth + 3 :] for group in students.values() for file in group)
        return has_folders and (inner_name == "submitted" or has_copies(students.values()))

    def _named_children(self, files: Sequence[File], depth: int) -> dict[str, list[File]]:
        """Group a folder's notebooks by the first path component below that folder.

        Keep a component only if it could name a person who is not already identified by the folder's name.
        """
        children: dict[str, list[File]] = {}
        folder = files[0].parts[depth]
        own = set(words(self.name_in(folder)))
        for file in files:
            name = self.name_in(file.parts[depth + 1]) if file.is_notebook and file.parts[depth + 1 :] else ""
            is_numbered = name.isdecimal() and is_class_folder(folder)
            if is_numbered or any(may_identify(word) for word in words(name) if word not in own):
                children.setdefault(name, []).append(file)
        return children

    def _of_student(
        self, files: Sequence[File], depth: int, section: str, has_sections: bool
    ) -> Iterator[Upload]:
        name, children = files[0].parts[depth], self._named_children(files, depth)
        student = self.name_in(name) if ARCHIVE_SUFFIX.search(name) else name
        # Check the roster first, because a student group may have a name that looks like a section name.
        if self.is_on_roster(student):
            is_shared = has_copies(own for child, own in children.items() if self.is_on_roster(child))
        else:
            is_shared = has_copies(children.values()) or bool(has_sections and children)
            is_shared = is_shared or _has_one_named_subfolder(files, depth, children.values())
        doubt = f"{name} was taken to be one student, but may be the folder of {listed(children)}; {ADVICE}"
        times = {
            file.parts[:-1]: _time_in(file)
            for file in files
            if file.parts[depth + 2 :] == ("timestamp.txt",) and student == name  # nbgrader's layout
        }
        for file in files:
            upload = replace(self._upload(file, depth, student, section), time=times.get(file.parts[:-1], ""))
            yield upload.doubted(doubt) if is_shared else upload

    def _upload(self, file: File, depth: int, student: str, section: str) -> Upload:
        entry = "/".join(file.parts[: depth + 1])
        upload = Upload(file, student, Origin(section=section), layout=LAYOUT, entry=entry)
        if re.search(r"20\d\d-\d\d-\d\d|20\d{6}[ T_-]\d{4}", student):
            return upload.doubted(
                f"{student} seems to name an attempt, not a student; use --pattern with {{time}}"
            )
        return upload


def _has_one_named_subfolder(files: Sequence[File], depth: int, children: Iterable[list[File]]) -> bool:
    """Return True if all notebooks are in one subfolder that could be named after a person.

    The outer folder may then be a section with a single student. Course copies, archives and folders inside
    archives do not count, because students can give them any name.
    """
    count = sum(file.is_notebook for file in files)
    paths = [file.parts[depth:] for own in children if len(own) == count for file in own]
    return bool(paths) and all(
        path[2:3] not in ((), ("labs",)) and not any(map(ARCHIVE_SUFFIX.search, path[:2])) for path in paths
    )


def _by_part(files: Sequence[File], depth: int, *, are_folders: bool) -> dict[str, list[File]]:
    groups: dict[str, list[File]] = {}
    for file in files:
        if len(file.parts) > depth and bool(file.parts[depth + 1 :]) == are_folders:
            groups.setdefault(file.parts[depth], []).append(file)
    return groups


def _time_in(file: File) -> str:
    try:
        return file.read(1000, True).decode("utf-8-sig").strip() or "?"
    except ValueError:
        return "?"
