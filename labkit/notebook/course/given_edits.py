"""Find a learner's edits of the given code. Local checks use them, but the grader has its own copy."""

from __future__ import annotations

import ast
import hashlib
from collections.abc import Iterator
from pathlib import Path

from labkit.loading.statements import IMPORTS
from labkit.notebook.course.folder import released_files
from labkit.notebook.course.lab import Lab, installed_course

STRAY = "{} did not come with the lab, so checks ignore it, as the grader does. Rename or delete it."


def given_warnings(lab: Lab) -> Iterator[str]:
    """Yield a warning for each file of given code that the grader would see differently."""
    for path in lab.stray_given_files():
        yield STRAY.format(path.name)
    for path in lab.files("given"):
        if _is_edited(lab, path):
            yield (
                f"{path.name} differs from the original. It is not handed in, and the grader uses its own "
                f"copy. Move any code of yours out of it, then delete it and {lab.remedy}."
            )


def _is_edited(lab: Lab, path: Path) -> bool:
    """Compare a file with the installed one, and with the versions that its course folder has received."""
    data = path.read_bytes().replace(b"\r\n", b"\n")
    installed = [one.read_bytes() for one in installed_course().glob(f"labs/{lab.id}_*/{path.name}")]
    if data in installed or _code(data) in map(_code, installed):
        return False
    if lab.is_standalone:
        return bool(installed)
    digests = released_files(lab.folder).get(path.name, ())
    contents = (data, path.read_bytes())
    return bool(digests) and not any(
        hashlib.sha256(one).hexdigest().startswith(tuple(digests)) for one in contents
    )


def _code(data: bytes) -> str:
    """Return a form of Python source that a formatter or an import sorter does not change."""
    try:
        body = [statement for statement in ast.parse(data).body if not isinstance(statement, IMPORTS)]
    except (SyntaxError, ValueError):
        return repr(data)
    text = "".join(map(ast.dump, body))
    return "".join(text.replace("\\n", " ").split())  # a formatter may indent a docstring
