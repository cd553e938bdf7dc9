"""``labkit-grader init``: set up the folder in which an instructor grades one class.

This *class folder* gets two files::

    course.toml      the settings, such as due dates, and the path of the secret
    course-secret    the secret: a random string from which the seeds for grading are derived

Throughout, `root` is the directory of the course itself. It is a Git clone, or equals ``PACKED`` if the
grader was installed as a package. A clone has settings of its own, in ``grading/course.toml``.
"""

import os
import re
import secrets
from collections.abc import Iterator
from pathlib import Path

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import named_secret, read_settings, settings_file
from grading.classroom.records.store import STORE
from grading.content.course import GRADING, grading_folder
from labkit.course.files.location import PACKED
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import read_text

SECRET_LINE = re.compile(r"(?m)^([ \t]*(?:grading\.)?secret[ \t]*=).*$")
"""Matches a line such as ``secret = "../old-secret"``, and captures it up to the equals sign."""


def initialise_here(root: Path) -> Iterator[str]:
    """Make the current folder a class folder, and yield status messages.

    The instructor may already have graded here with the clone's settings and secret, which apply wherever
    there is no ``course.toml``. The folder therefore starts with a copy of the settings. It gets a copy of
    the secret only if it has grades, whose seeds must stay the same. A new class gets its own secret.
    """
    class_toml = Path("course.toml")
    clone_toml = grading_folder(root) / "course.toml"
    has_clone_settings = root != PACKED and clone_toml.is_file()
    if not has_clone_settings:
        yield from initialise(root, class_toml)
        return

    is_in_clone = Path.cwd().resolve() in (root.resolve(), clone_toml.parent.resolve())
    if is_in_clone:
        active_toml = settings_file(root)  # ./course.toml if it exists, or else `clone_toml`
        yield from initialise(root, active_toml)
    else:
        yield from _initialise_from_clone(root, class_toml, clone_toml)


def _initialise_from_clone(root: Path, class_toml: Path, clone_toml: Path) -> Iterator[str]:
    """Like ``initialise``, but start from the clone's settings and secret instead of the defaults."""
    clone_settings = read_settings(root, file=clone_toml)
    if not class_toml.exists():
        class_toml.write_text(_text_with_local_secret(clone_toml), encoding="utf-8")
        yield f"Created {class_toml}. Add the due dates and your late policy there."
        has_only_defaults = clone_settings == Settings(secret=clone_settings.secret)
        if not has_only_defaults:
            yield (
                f"It has the settings of {clone_toml}, which applied here until now. "
                "Check that they still fit."
            )

    secret_to_copy = clone_settings.secret_file if clone_settings.is_secret and _has_grades() else None
    yield from initialise(root, class_toml, secret_to_copy)


def _has_grades() -> bool:
    """Whether there are grades in or below the current folder, other than in another class's folder."""
    for folder, subfolders, files in os.walk(os.curdir):
        if folder != os.curdir and "course.toml" in files:
            subfolders.clear()
        elif STORE in files:
            return True
    return False


def initialise(root: Path, file: Path, secret_to_copy: Path | None = None) -> Iterator[str]:
    """Create the settings `file` and the secret file that it refers to, and yield status messages.

    `secret_to_copy` is the path of another secret file. Without it, the new secret is random.
    Existing settings and an existing non-empty secret are never overwritten.
    """
    try:
        if not file.exists():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(default_settings(), encoding="utf-8")
            yield f"Created {file}. Add the due dates and your late policy there."
        yield from _create_secret(root, file, secret_to_copy)
    except OSError as error:
        raise CourseError(f"{error.filename} cannot be created: {error.strerror}") from error


def _create_secret(root: Path, file: Path, secret_to_copy: Path | None) -> list[str]:
    """Create the secret that the settings `file` names, unless it exists. Return status messages."""
    path = named_secret(root, file)
    if path is None:
        raise CourseError(f'{file} names no secret. Add secret = "course-secret" under [grading].')
    if path.exists() and path.read_bytes().strip():
        return [f"{path} already exists and was kept, because another secret could change grades."]

    _write_secret(path, secret_to_copy)
    messages = [f"Created {path}. Do not share it with students, and keep it until all grades are final."]
    if secret_to_copy:
        messages.append(f"It is a copy of {secret_to_copy}, so the grades in this folder keep their seeds.")
    return messages


def _write_secret(path: Path, secret_to_copy: Path | None) -> None:
    """Write a copy of `secret_to_copy`, or a random secret, to a new file that only its owner can read."""
    path.parent.mkdir(parents=True, exist_ok=True)
    content = secret_to_copy.read_bytes() if secret_to_copy else f"{secrets.token_hex(32)}\n".encode()
    path.unlink(missing_ok=True)
    with open(path, "xb", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
        file.write(content)


def default_settings() -> str:
    """Return the text of a new ``course.toml``, with comments that explain every setting."""
    return _text_with_local_secret(GRADING / "course.toml")


def _text_with_local_secret(file: Path) -> str:
    """Return the text of a settings file, with the path of its secret replaced by "course-secret"."""
    return SECRET_LINE.sub(r'\1 "course-secret"', read_text(file))
