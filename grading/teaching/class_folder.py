"""Create a class's settings file and the secret used to derive the random seeds for grading.

A *class folder* holds both. `root` is the course that the grader uses: a Git clone, or ``PACKED``, the copy
in the installed package.
"""

from __future__ import annotations

import os
import re
import secrets
from collections.abc import Iterator
from pathlib import Path

from grading.classroom.settings import Settings, named_secret, read_settings, settings_file
from grading.content.course import GRADING, sources_of
from labkit.notebook.course.lab import PACKED, CourseError

SECRET_LINE = re.compile(r"(?m)^([ \t]*(?:grading\.)?secret[ \t]*=).*$")
"""Matches a line such as ``secret = "../old-secret"``, and captures it up to the equals sign."""


def initialise_here(root: Path, *, new_secret: bool = False) -> Iterator[str]:
    """Make the current folder a class folder, and yield status messages.

    Without a ``course.toml``, a folder uses the settings and the secret of the grader's clone. Both are
    copied, so that a class that relied on them keeps its due dates and, unless `new_secret`, its seeds.
    """
    file = Path("course.toml")
    clone_file = sources_of(root) / "course.toml"
    has_clone_settings = root != PACKED and clone_file.is_file()
    if not has_clone_settings:
        yield from initialise(root, file)
    elif Path.cwd().resolve() in (root.resolve(), clone_file.parent.resolve()):  # we are in the clone
        yield from initialise(root, settings_file(root))
    else:
        yield from _initialise_from_clone(root, file, clone_file, new_secret=new_secret)


def _initialise_from_clone(root: Path, file: Path, clone_file: Path, *, new_secret: bool) -> Iterator[str]:
    """Like ``initialise``, but start from the clone's settings and secret instead of the defaults."""
    clone_settings = read_settings(root, file=clone_file)
    if not file.exists():
        file.write_text(_with_own_secret(clone_file), encoding="utf-8")
        yield f"Created {file}. Add the due dates and your late policy there."
        has_only_defaults = clone_settings == Settings(secret=clone_settings.secret)
        if not has_only_defaults:
            yield (
                f"It has the settings of {clone_file}, which applied here until now. "
                "Check that they still fit."
            )

    clone_has_secret = clone_settings.is_secret
    copies_secret = clone_has_secret and not new_secret
    yield from initialise(root, file, earlier_secret=clone_settings.secret_file if copies_secret else None)


def initialise(root: Path, file: Path, earlier_secret: Path | None = None) -> Iterator[str]:
    """Create the settings `file` and the secret file that it refers to, and yield status messages.

    The secret is a copy of `earlier_secret`, or else random.
    Existing settings and an existing non-empty secret are never overwritten.
    """
    try:
        if not file.exists():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(default_settings(), encoding="utf-8")
            yield f"Created {file}. Add the due dates and your late policy there."
        yield from _create_secret(root, file, earlier_secret)
    except OSError as error:
        raise CourseError(f"{error.filename} cannot be created: {error.strerror}") from error


def _create_secret(root: Path, file: Path, earlier_secret: Path | None) -> list[str]:
    """Create the secret that the settings `file` names, unless it exists. Return status messages."""
    path = named_secret(root, file)
    if path is None:
        raise CourseError(f'{file} names no secret. Add secret = "course-secret" under [grading].')
    if path.exists() and path.read_bytes().strip():
        return [f"{path} already exists and was kept, because another secret could change grades."]

    _write_secret(path, earlier_secret)
    messages = [f"Created {path}. Do not share it with students, and keep it until all grades are final."]
    if earlier_secret:
        messages.append(
            f"It is a copy of {earlier_secret}, so a class that was graded with that secret keeps its seeds. "
            f"If this is a new class, delete {path} and run: labkit-grader init --new-secret"
        )
    return messages


def default_settings() -> str:
    """Return the text of a new ``course.toml``, with comments that explain every setting."""
    return _with_own_secret(GRADING / "course.toml")


def _write_secret(path: Path, earlier_secret: Path | None) -> None:
    """Write a copy of `earlier_secret`, or a random secret, to a new file that only its owner can read."""
    path.parent.mkdir(parents=True, exist_ok=True)
    content = earlier_secret.read_bytes() if earlier_secret else f"{secrets.token_hex(32)}\n".encode()
    path.unlink(missing_ok=True)
    with open(path, "xb", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
        file.write(content)


def _with_own_secret(file: Path) -> str:
    """Return the text of a settings file, changed to name a secret in the same folder."""
    return SECRET_LINE.sub(r'\1 "course-secret"', file.read_text(encoding="utf-8-sig"))
