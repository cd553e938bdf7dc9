"""Find a learner's edits of the given code. Checks ignore them, because the grader has its own copy.

Reformatting the code or sorting its imports does not count as an edit, unless the original is known only by
its hash.
"""

from __future__ import annotations

import ast
import hashlib
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from labkit.loading.analysis.statement_kinds import IMPORTS
from labkit.loading.bundle import Bundle
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.folder import delivered_digest, released_files
from labkit.notebook.course.lab import load_lab
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.course.lab_files import CHECKS, files_of
from labkit.notebook.course.location import installed_course

STRAY_FILE_WARNING = (
    "{} did not come with the lab, so checks ignore it, as the grader does. Rename or delete it."
)
EDITED_FILE_WARNING = (
    "{} differs from the original. It is not handed in, and the grader uses its own copy. "
    "Move any code or imports of yours out of it, then delete it and {}."
)
IGNORED_EDIT_WARNING = (
    "Your edit of {} was ignored: this ran on the original, as the grader does. "
    "Move any code or imports of yours out of the file, then delete it and {}."
)


def as_graded(lab: Lab, bundle: Bundle) -> Bundle:
    """Return the program as the grader runs it: on the original given code, and under the sandbox's rules.

    Raises CourseError if a file of given code was edited, and its original is not on this machine.
    """
    return replace(_with_originals(lab, bundle), is_restricted=True)


def _with_originals(lab: Lab, bundle: Bundle) -> Bundle:
    bases = tuple((id, _with_originals(load_lab(id, lab.root), base)) for id, base in bundle.bases)
    paths = lab.files("given")
    originals = [_original(lab, path) for path in paths]
    given = bundle.given
    if originals != paths:
        given = given.replace(lab.given_source, lab.joined_given(originals), 1)  # more code may follow it
    return replace(bundle, given=given, bases=bases)


def _original(lab: Lab, path: Path) -> Path:
    """Return the file to load in place of `path`: the installed original if `path` was edited."""
    if not _is_edited(lab, path):
        return path
    digest = "" if lab.is_standalone else delivered_digest(path)
    for installed in installed_course().glob(f"labs/{lab.id}_*/{path.name}"):
        if digest and _has_digest(installed.read_bytes(), (digest,)):
            return installed
        if not digest and _has_checks_of(lab, installed.parent):
            return installed
    if digest:
        problem = EDITED_FILE_WARNING.format(path.name, lab.remedy)
        raise CourseError(f"Lab {lab.id} cannot be checked, because {problem}")
    return path  # it may be unedited, and from another release or an instructor's edition


def _has_checks_of(lab: Lab, installed: Path) -> bool:
    """Whether a lab has the installed lab's checks, apart from whitespace, and so is the same release."""
    own_texts = [path.read_bytes().split() for path in lab.files(CHECKS)]
    return all(path.read_bytes().split() in own_texts for path in files_of(installed, CHECKS))


def given_warnings(lab: Lab, bundle: Bundle) -> Iterator[str]:
    """Yield a warning for each edited or stray file of given code, also in the bases of `bundle`."""
    for path in lab.stray_given_files():
        yield STRAY_FILE_WARNING.format(path.name)
    for path in lab.files("given"):
        if _is_edited(lab, path):
            warning = EDITED_FILE_WARNING if _original(lab, path) == path else IGNORED_EDIT_WARNING
            yield warning.format(path.name, lab.remedy)
    for id, base in bundle.bases:
        yield from (f"Lab {id}: {warning}" for warning in given_warnings(load_lab(id, lab.root), base))


def clone_warnings(lab: Lab) -> Iterator[str]:
    """Yield a warning for each file of given code that was edited in a clone since the last pull or push.

    After ``make lab``, the clone is the installed course, so only Git has the original. Checks do not call
    this, because a lab's author runs them on edited given code.
    """
    if not lab.is_in_clone:
        return
    commit = _git(lab.folder, "merge-base", "HEAD", "@{upstream}").decode().strip() or "HEAD"
    for path in lab.files("given"):
        original = _git(lab.folder, "cat-file", "blob", f"{commit}:./{path.name}")
        if original and not is_same_code(original, path.read_bytes()):
            yield EDITED_FILE_WARNING.format(path.name, lab.remedy)


def _git(folder: Path, *arguments: str) -> bytes:
    """Return the output of a Git command, or nothing if it fails or Git is not installed."""
    try:
        return subprocess.run(["git", *arguments], cwd=folder, capture_output=True, check=True).stdout
    except OSError, subprocess.CalledProcessError:
        return b""


def _is_edited(lab: Lab, path: Path) -> bool:
    """Compare a file with the installed one, and with the versions that its course folder has received."""
    source = path.read_bytes().replace(b"\r\n", b"\n")
    originals = [file.read_bytes() for file in installed_course().glob(f"labs/{lab.id}_*/{path.name}")]
    if source in originals or any(is_same_code(source, original) for original in originals):
        return False
    differs_from_installed = bool(originals)
    if lab.is_standalone:  # outside a course folder, there is nothing else to compare it with
        return differs_from_installed

    # The course folder may be from another release than the installed package. So also compare the file with
    # the SHA-256 prefixes that ``labkit lab`` recorded when it copied the course.
    digests = tuple(released_files(lab.folder).get(path.name, ()))
    if digests:
        return not (_has_digest(source, digests) or _has_digest(path.read_bytes(), digests))

    # There is no record, as in a Git clone, so a difference may be due to another release.
    # Only one difference points to the learner: a change to nothing but the imports.
    return any(is_same_except_imports(source, original) for original in originals)


def _has_digest(data: bytes, prefixes: tuple[str, ...]) -> bool:
    return hashlib.sha256(data).hexdigest().startswith(prefixes)


def is_same_code(first: bytes, second: bytes) -> bool:
    """Whether two files differ at most in comments, formatting and the order of their imports.

    >>> is_same_code(b"import sys, os; x=1", b"import os; import sys; x = 1")
    True
    """
    return _normalized(first) == _normalized(second)


def is_same_except_imports(first: bytes, second: bytes) -> bool:
    """Like ``is_same_code``, but the top-level imports may differ too."""
    return _normalized(first, with_imports=False) == _normalized(second, with_imports=False)


def _normalized(data: bytes, *, with_imports: bool = True) -> str:
    """Return a form of Python source that a formatter or an import sorter does not change."""
    try:
        tree = ast.parse(data)
    except SyntaxError, ValueError:
        return repr(data)
    if not with_imports:
        tree.body = [statement for statement in tree.body if not _is_import(statement)]
    for node in ast.walk(tree):
        match node:
            case ast.Expr(ast.Constant(str(text)) as docstring):  # a formatter may indent it
                docstring.value = "".join(text.split())
        for _, block in ast.iter_fields(node):
            if isinstance(block, list):
                block[:] = _with_sorted_imports(block)
    return ast.dump(tree)


def _is_import(statement: ast.stmt) -> bool:
    """Whether a statement is an import, or an ``if`` or ``try`` around one."""
    if isinstance(statement, ast.If | ast.Try):
        return any(map(_is_import, statement.body))
    return isinstance(statement, IMPORTS)


def _with_sorted_imports(block: list[ast.AST]) -> list[ast.AST]:
    """Return `block` with its imports first: sorted, without duplicates, and with one name in each."""
    imports: list[ast.AST] = []
    others = []
    for node in block:
        if isinstance(node, ast.Import):
            imports += [ast.Import([alias]) for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            imports += [ast.ImportFrom(node.module, [alias], node.level) for alias in node.names]
        else:
            others.append(node)
    by_text = {ast.dump(node): node for node in imports}
    return [by_text[text] for text in sorted(by_text)] + others
