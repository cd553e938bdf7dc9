"""Read what a submission says about the student's machine: its versions, and the results of the checks there.

These *local results* are in the *manifest*, a JSON file in the zip file that the student hands in. It is
saved next to each notebook that is unpacked from there. The student controls these data, so they never
affect the points. They can only cause a flag, or postpone the total. A manifest looks like this::

    {"python": "3.13.1", "labkit": "1.2.0",
     "files": [{"sha256": "<digest of a notebook>", "results": {"1.2": {"<check>": "passed"}}}]}
"""

import hashlib
import json
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from labkit.course.program.hand_in_file import MANIFEST, MANIFEST_BYTES_MAX, Results, parsed_manifest

MANIFESTS_MAX = 100


class LocalResults(NamedTuple):
    """The versions on the student's machine ("" if unknown), and one notebook's check results there."""

    python: str
    labkit: str
    results: Results


def manifests_in(folder: Path) -> dict[Path, bytes]:
    """Return a folder's manifests by path, except those of earlier releases, which have no local results."""
    manifests = {}
    for path in sorted(folder.glob(f"*{MANIFEST}"))[:MANIFESTS_MAX]:
        with suppress(OSError):
            if path.is_file() and not path.is_symlink() and path.stat().st_size <= MANIFEST_BYTES_MAX:
                manifests[path] = path.read_bytes()
    return {path: manifest for path, manifest in manifests.items() if local_results(manifest)}


def save_manifest(manifests: Iterable[bytes], notebook: Path) -> None:
    """Save the first of `manifests` that lists this notebook next to it.

    An existing manifest is replaced only by one with other results. So handing in the same work again,
    even with another version of Python or labkit, leaves the submission unchanged.
    """
    data = notebook.read_bytes()
    path = _manifest_path(notebook)
    saved = manifests_in(notebook.parent)
    old = local_results(saved[path], notebook=data) if path in saved else None
    new = _first_listing(data, manifests)
    if new and _should_replace(old, new.local):
        path.unlink(missing_ok=True)  # never write through a symbolic link
        path.write_bytes(new.raw)


def _should_replace(old: LocalResults | None, new: LocalResults) -> bool:
    return old is None or (bool(new.results) and new.results != old.results)


def read_local_results(notebook: Path) -> LocalResults:
    """Return a notebook's local results. Without a manifest, at most its kernel's Python version is known."""
    data = notebook.read_bytes()
    manifests = manifests_in(notebook.parent)
    own_first = sorted(manifests, key=lambda path: path != _manifest_path(notebook))
    if manifest := _first_listing(data, [manifests[path] for path in own_first]):
        return manifest.local

    try:
        kernel_version = json.loads(data)["metadata"]["language_info"]["version"]
        return LocalResults(python=python_version(kernel_version), labkit="", results={})
    except ValueError, LookupError, TypeError, RecursionError:
        return LocalResults(python="", labkit="", results={})


def _manifest_path(notebook: Path) -> Path:
    return notebook.with_suffix(f".{MANIFEST}")


class _ParsedManifest(NamedTuple):
    raw: bytes
    local: LocalResults


def _first_listing(notebook: bytes, manifests: Iterable[bytes]) -> _ParsedManifest | None:
    """Return the first manifest that lists this notebook's SHA-256 digest, with its results for it."""
    for manifest in manifests:
        if local := local_results(manifest, notebook=notebook):
            return _ParsedManifest(manifest, local)
    return None


def local_results(manifest: bytes, notebook: bytes | None = None) -> LocalResults | None:
    """Read an untrusted manifest's versions, and its results for `notebook`. Malformed parts are dropped.

    Return None if the manifest has no valid Python version, or does not list exactly this notebook.
    """
    content = parsed_manifest(manifest)
    if not (python := python_version(content.get("python"))):
        return None
    labkit = _matching(r"[0-9][0-9A-Za-z.+]{0,39}", content.get("labkit"))  # such as "1.2.0.dev3"
    if notebook is None:
        return LocalResults(python, labkit, {})

    files = content.get("files")
    if not isinstance(files, list):
        return None
    digest = hashlib.sha256(notebook).hexdigest()
    for file in files:
        if isinstance(file, dict) and file.get("sha256") == digest:
            questions = _json_fields_of_type(file.get("results"), dict)
            results = {
                question: _json_fields_of_type(statuses, str) for question, statuses in questions.items()
            }
            return LocalResults(python, labkit, results)
    return None


def python_version(value: object) -> str:
    """Return an untrusted value if it is a version of Python 3, such as "3.14.0rc1", or else ""."""
    return _matching(r"3\.[0-9]{1,2}(\.[0-9]{1,3}((a|b|rc)[0-9]{1,2})?\+?)?", value)


def minor_version(python: str) -> int:
    """Return 13 for "3.13.1"."""
    return int(python.split(".")[1])


def _matching(pattern: str, value: object) -> str:
    return value if isinstance(value, str) and re.fullmatch(pattern, value) else ""


def _json_fields_of_type(value: object, kind: type) -> dict[str, Any]:
    """Return the fields of a JSON object whose values have the type `kind`, or {} for any other value."""
    items = value.items() if isinstance(value, dict) else ()
    return {key: item for key, item in items if isinstance(item, kind)}
