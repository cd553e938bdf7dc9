"""Find a learner's edits of the given code. Checks ignore them, because the grader has its own copy.

Reformatting the code or sorting its imports does not count as an edit, unless the original is known only by
its hash.
"""

import ast
import hashlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from labkit.course.files.built_given import built_ids, from_git, object_id
from labkit.course.files.folder import delivered_digest, released_files
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import CHECKS, files_of
from labkit.course.files.location import installed_course
from labkit.loading.analysis.statement_kinds import IMPORTS
from labkit.loading.bundle import Bundle
from labkit.support.errors import CourseError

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
FOR_AUTHORS = "If you meant to change the lab itself, run: python -m grading build {}"


def as_graded(lab: Lab, bundle: Bundle) -> Bundle:
    """Return the program as the grader runs it: on the original given code, and under the sandbox's rules.

    Raises CourseError if a file of given code was edited, and its original is not on this machine.
    """
    return replace(_with_originals(lab, bundle), is_restricted=True)


def _with_originals(lab: Lab, bundle: Bundle) -> Bundle:
    bases = tuple((id, _with_originals(load_lab(id, lab.root), base)) for id, base in bundle.bases)
    texts = {}
    for path in lab.files("given"):
        original = _original(lab, path) if _is_edited(lab, path) else None
        texts[path.name] = path.read_text(encoding="utf-8") if original is None else original
    given = bundle.given.replace(lab.given_source, lab.joined_given(texts), 1)  # more code may follow it
    return replace(bundle, given=given, bases=bases)


def _original(lab: Lab, path: Path) -> str | None:
    """Return the original text of an edited file, or None if it is unknown which version that is."""
    if built_id := built_ids(lab.folder).get(path.name):
        return _built_source(lab, path, built_id).decode()
    digest = "" if lab.is_standalone else delivered_digest(path)
    for installed in _installed_copies(lab, path):
        if digest and _has_digest(installed.read_bytes(), (digest,)):
            return installed.read_text(encoding="utf-8")
        if not digest and _has_checks_of(lab, installed.parent):
            return installed.read_text(encoding="utf-8")
    if digest:
        problem = EDITED_FILE_WARNING.format(path.name, lab.remedy)
        raise CourseError(f"Lab {lab.id} cannot be checked, because {problem}")
    return None  # it may be unedited, and from another release or an instructor's edition


def _built_source(lab: Lab, path: Path, built_id: str) -> bytes:
    """Return a file as the last build recorded it. Raise CourseError if that version is not available."""
    for candidate in (path, *_installed_copies(lab, path)):
        if object_id(source := candidate.read_bytes()) == built_id:
            return source.replace(b"\r\n", b"\n")
    if (stored := from_git(lab.folder, built_id)) is not None:
        return stored
    raise CourseError(
        f"Lab {lab.id} cannot be checked, because {path} has changed since the lab was built, and Git cannot "
        "supply the original. The grader uses its own copy. Move any code of yours out of the file, then "
        f"undo your edit or copy the file from a fresh download of the course. {FOR_AUTHORS.format(lab.id)}"
    )


def _installed_copies(lab: Lab, path: Path) -> list[Path]:
    return list(installed_course().glob(f"labs/{lab.id}_*/{path.name}"))


def _has_checks_of(lab: Lab, installed: Path) -> bool:
    """Whether a lab has the installed lab's checks, apart from whitespace, and so is the same release."""
    own_texts = [path.read_bytes().split() for path in lab.files(CHECKS)]
    return all(path.read_bytes().split() in own_texts for path in files_of(installed, CHECKS))


def given_warnings(lab: Lab, bundle: Bundle) -> Iterator[str]:
    """Yield a warning for each edited or stray file of given code, also in the bases of `bundle`."""
    for_authors = f" {FOR_AUTHORS.format(lab.id)}" if built_ids(lab.folder) else ""
    for path in lab.stray_given_files():
        yield STRAY_FILE_WARNING.format(path.name) + for_authors
    for path in lab.files("given"):
        if _is_edited(lab, path):
            warning = EDITED_FILE_WARNING if _original(lab, path) is None else IGNORED_EDIT_WARNING
            yield warning.format(path.name, lab.remedy) + for_authors
    for id, base in bundle.bases:
        yield from (f"Lab {id}: {warning}" for warning in given_warnings(load_lab(id, lab.root), base))


def _is_edited(lab: Lab, path: Path) -> bool:
    """Compare a file with the last build, or else with the installed and the received versions."""
    source = path.read_bytes().replace(b"\r\n", b"\n")
    if built_id := built_ids(lab.folder).get(path.name):
        return object_id(source) != built_id and not is_same_code(source, _built_source(lab, path, built_id))

    originals = [file.read_bytes() for file in _installed_copies(lab, path)]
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

    # There is no record, as in an unpacked handout, so a difference may be due to another release.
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
