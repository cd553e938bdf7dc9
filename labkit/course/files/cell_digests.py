"""The hashes by which the course records a released cell's text (see tests/data/released/README.md)."""

import hashlib
import json
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

HISTORY_FILE = ".cell_history.json"


def normalised(source: str) -> str:
    """Normalise line endings and strip surrounding whitespace, which editors may change automatically."""
    return source.replace("\r\n", "\n").strip()


def digest_of(text: str | bytes) -> str:
    """Return the digest of a string or bytes: the first 16 hex digits of its SHA-256 hash."""
    data = text.encode(errors="surrogatepass") if isinstance(text, str) else text
    return hashlib.sha256(data).hexdigest()[:16]


def cell_digest(source: str) -> str:
    """The digest of a cell's text."""
    return digest_of(normalised(source))


def released_ids(folder: Path) -> dict[str, str]:
    """Map the digest of each text in a lab's cell history to its cell's id. A damaged history has none."""
    ids: dict[str, str] = {}
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
        for notebook in json.loads((folder / HISTORY_FILE).read_bytes()).values():
            for cell_id, digests in notebook["digests"].items():
                ids |= dict.fromkeys(digests.split(), cell_id)
    return ids


def checksum(source: str, cell_type: str, about: Mapping[str, Any]) -> str:
    """Compute nbgrader's checksum of a cell. `about` is the cell's ``nbgrader`` metadata."""
    locked = not about["solution"] and (about["grade"] or about["locked"])
    parts = [source, cell_type, str(about["grade"]), str(about["solution"]), str(locked), about["grade_id"]]
    if about["grade"]:
        parts.append(str(float(about["points"])))
    return hashlib.md5("".join(parts).encode(), usedforsecurity=False).hexdigest()
