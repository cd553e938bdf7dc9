"""The mistakes that stop ``build``. Only those of ``content.lint`` also stop ``grade``."""

import ast
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from grading.authoring.conflicts import OVERWRITTEN
from grading.content.confidential import (
    ADVICE,
    HIDDEN_FILE,
    secrets_in_file,
    secrets_in_sources,
    tracked_files,
)
from grading.content.course import CourseLab
from grading.content.lint import SourceError, read_checked
from grading.content.source import HEADS, LOOSE_MARKER, numbered_lines, read_source, source_text
from grading.content.source_cells import SourceCell
from labkit.course.update.course_files import UNWANTED

CHECK_CALL = re.compile(
    r"""^[^#\n]*?(?<![\w.])(?:labkit\.)?check\(\s*(?:\w+\s*=\s*)?["']([\w.]+)["']""", re.MULTILINE
)
"""Captures the id in ``check("9.1")``, unless the call is in a comment or is a method's."""


def require_valid_sources(labs: Iterable[CourseLab]) -> None:
    """Raise SourceError if a lab has mistakes. Name its folder, because every lab has a source.py."""
    for lab in labs:
        problems = [*_source_problems(lab), *_syntax_errors(lab)]
        if secrets := [*secrets_in_sources(lab.files("source")), *_secrets_in_folder(lab)]:
            problems += [*secrets, ADVICE]
        if problems:
            raise SourceError("\n".join([f"In {lab.own}:", *problems]))


def _source_problems(lab: CourseLab) -> Iterator[str]:
    paths = lab.files("source")
    try:
        read_checked(paths)
    except SourceError as error:
        yield str(error)

    for path in paths:
        yield from _misplaced_lines(path)
    for part in read_source(paths):
        for name, cell in part.of_kind("check").items():
            called = CHECK_CALL.findall(cell.text)
            if set(called) != {name}:
                yield (
                    f"{cell.file}:{cell.line}: cell check={name} checks {', '.join(called) or 'nothing'}; "
                    f'it must call only check("{name}")'
                )


def _misplaced_lines(path: Path) -> Iterator[str]:
    """Yield a message for each line that would end up in the wrong cell, or in none."""
    for cell, number, line in numbered_lines(path):
        place = f"{cell.file}:{number}"
        if LOOSE_MARKER.match(line) and not _is_ordinary_comment(cell, line):
            yield f"{place}: unknown cell marker {line.strip()!r}; use one of: {', '.join(HEADS)}"
        elif cell.kind == "part" and line.strip():
            yield f"{place}: this line is in no cell; add a cell marker above it"
        elif cell.kind == "hints" and line.strip() and not line.startswith("#"):
            yield f"{place}: this line would become part of a hint; begin it with #, or add a cell marker"


def _is_ordinary_comment(cell: SourceCell, line: str) -> bool:
    """Whether a line that resembles a marker is a disabled magic, an indented example or a divider."""
    is_magic = cell.is_code and cell.kind != "hints" and re.search(r"%%(?!markdown)\w+( |$)", line)
    is_example = cell.kind == "markdown" and line.startswith("#   ")
    return bool(is_magic) or is_example or "%%%" in line


def _code_files(lab: CourseLab) -> list[Path]:
    return [*lab.lab.files("given"), *lab.lab.files("checks")]


def _syntax_errors(lab: CourseLab) -> Iterator[str]:
    for path in (*_code_files(lab), *lab.files("hidden")):
        try:
            ast.parse(source_text(path))
        except SyntaxError as error:
            yield f"{path}:{error.lineno}: {error.msg}"
        if json.detect_encoding(path.read_bytes()) != "utf-8":  # students' kits cannot load such a module
            yield f"{path}:1: the file begins with a byte-order mark; save it as UTF-8 without one"


def _secrets_in_folder(lab: CourseLab) -> Iterator[str]:
    for path in sorted(lab.lab.folder.rglob("*")):
        is_regenerated_or_omitted = ".ipynb" in path.name.lower() or path.name in OVERWRITTEN
        if is_regenerated_or_omitted or UNWANTED.intersection(path.parts) or not path.is_file():
            continue
        secrets = list(secrets_in_file(path))
        if secrets and not _is_private(lab, path):
            yield from secrets


def _is_private(lab: CourseLab, path: Path) -> bool:
    """Whether this is an untracked file of the instructor's, which ``handout`` leaves out."""
    if path in _code_files(lab) or HIDDEN_FILE.fullmatch(path.name):
        return False
    tracked = tracked_files(lab.lab.root)
    return tracked is not None and path.relative_to(lab.lab.root).as_posix() not in tracked
