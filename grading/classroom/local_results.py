"""Read what a submission says about the student's machine: its versions, and the results of the checks there.

These *local results* are in the *manifest*, a JSON file in the zip file that the student hands in. It is
saved next to each notebook that is unpacked from there. The student controls these data, so they never
affect the points. They can only cause a warning for the instructor.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from labkit.notebook.program.hand_in_file import (
    MANIFEST,
    MANIFEST_BYTES_MAX,
    LocalResults,
    local_results,
    python_version,
)

MANIFESTS_MAX = 100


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
    old = local_results(manifests_in(notebook.parent).get(path, b""), notebook=data)
    for manifest in manifests:
        if new := local_results(manifest, notebook=data):
            if not old or (new.results and new.results != old.results):
                path.unlink(missing_ok=True)  # never write through a symbolic link
                path.write_bytes(manifest)
            return


def read_local_results(notebook: Path) -> LocalResults:
    """Return a notebook's local results. Without a manifest, at most its kernel's Python version is known."""
    data = notebook.read_bytes()
    manifests = manifests_in(notebook.parent)
    own_manifest = manifests.get(_manifest_path(notebook), b"")
    for manifest in (own_manifest, *manifests.values()):
        if results := local_results(manifest, notebook=data):
            return results

    try:
        kernel_version = json.loads(data)["metadata"]["language_info"]["version"]
        return LocalResults(python=python_version(kernel_version), labkit="", results={})
    except (ValueError, LookupError, TypeError, RecursionError):
        return LocalResults(python="", labkit="", results={})


def _manifest_path(notebook: Path) -> Path:
    return notebook.with_suffix(f".{MANIFEST}")
