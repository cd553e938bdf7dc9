"""Create a class's settings file and the secret used to derive the random seeds for grading."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from pathlib import Path

from grading.classroom.settings import named_secret
from grading.content.course import GRADING
from labkit.notebook.course.lab import CourseError


def initialise(root: Path, file: Path) -> Iterator[str]:
    """Create the settings `file` and the secret file that it refers to, and yield status messages.

    Existing settings and an existing non-empty secret are never overwritten.
    """
    try:
        if not file.exists():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(default_settings(), encoding="utf-8")
            yield f"Created {file}. Add the due dates and your late policy there."
        secret = named_secret(root, file)
        if secret is None:
            raise CourseError(f'{file} names no secret. Add secret = "course-secret" under [grading].')
        if secret.exists() and secret.read_bytes().strip():
            yield f"{secret} already exists and was kept, because another secret could change grades."
            return
        secret.parent.mkdir(parents=True, exist_ok=True)
        secret.unlink(missing_ok=True)
        with open(
            secret, "x", encoding="ascii", opener=lambda path, flags: os.open(path, flags, 0o600)
        ) as new:
            new.write(secrets.token_hex(32) + "\n")
    except OSError as error:
        raise CourseError(f"{error.filename} cannot be created: {error.strerror}") from error
    yield f"Created {secret}. Do not share it with students, and keep it until all grades are final."


def default_settings() -> str:
    """Return the text of a new ``course.toml``, with comments that explain every setting."""
    text = (GRADING / "course.toml").read_text(encoding="utf-8")
    return text.replace('".labkit/course-secret"', '"course-secret"')
