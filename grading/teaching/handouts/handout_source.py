"""Record where a handout's labs came from.

``handout_conflicts`` refuses an update from another source.
"""

import json
import re
from dataclasses import asdict, dataclass, field
from importlib import metadata
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import url2pathname

from labkit.course.files.cell_digests import digest_of
from labkit.course.files.location import is_in_package
from labkit.course.update import files

SOURCE_FILE = Path(".labkit", "source.json")
CLONE = "a clone"


@dataclass(frozen=True)
class HandoutSource:
    """The origin of a handout's labs. Students can read it, so it holds no path or URL."""

    description: str = field(compare=False)
    digest: str
    """The digest of the clone's path or of the repository's address."""


PACKAGE_FILE = HandoutSource("a package installed from a wheel or archive", digest="")
"""All wheels and archives count as this one source, because their file names change with every version."""


def source_of(root: Path) -> HandoutSource:
    """Identify the course in `root`. A clone differs from its installed package, which lacks later edits."""
    if not is_in_package(root):
        return HandoutSource(CLONE, digest_of(str(root.resolve())))

    # The installer records where a package came from in this file (PEP 610).
    origin = json.loads(metadata.distribution("labkit").read_text("direct_url.json") or "{}")
    url = urlsplit(origin.get("url", ""))
    path = Path(url2pathname(url.path))
    is_from_git = "vcs_info" in origin
    if url.scheme == "file" and (is_from_git or (path / ".git").exists()):
        return HandoutSource(
            "a package installed from a clone", digest_of(f"installed from {path.resolve()}")
        )
    if is_from_git:
        repository = re.sub(r"(\.git)?/*$", "", url.path)  # "/ann/course.git/" becomes "/ann/course"
        return HandoutSource("a package installed from a Git URL", digest_of(f"{url.hostname}{repository}"))
    return PACKAGE_FILE


def stored_source(folder: Path) -> HandoutSource | None:
    """Return the source of the handout in `folder`, or None if its record is missing or damaged."""
    try:
        stored = json.loads((folder / SOURCE_FILE).read_bytes())
        return HandoutSource(stored["description"], stored["digest"])
    except OSError, ValueError, KeyError, TypeError:
        return None


def store_source(folder: Path, source: HandoutSource) -> None:
    """Record the source of the handout in `folder`."""
    files.write(folder / SOURCE_FILE, json.dumps(asdict(source)).encode())
