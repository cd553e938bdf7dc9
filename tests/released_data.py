"""Access to the files that earlier releases wrote; see ``tests/data/released/README.md``."""

from __future__ import annotations

import tarfile
from pathlib import Path

RELEASED = Path(__file__).resolve().parent / "data" / "released"


def unpack(archive: Path, folder: Path, under: str = "") -> Path:
    """Write the regular files of a tar archive into `folder`, owned by the current user. Return `folder`.

    With `under`, write only the contents of that folder of the archive.

    This avoids ``extractall``: its ``filter`` argument does not exist before Python 3.11.4, but omitting the
    argument causes a warning in 3.12 and 3.13.
    """
    with tarfile.open(archive) as members:
        for member in members:
            if member.isfile() and Path(member.name).is_relative_to(under):
                target = folder / Path(member.name).relative_to(under)
                target.parent.mkdir(parents=True, exist_ok=True)
                target.write_bytes(members.extractfile(member).read())
    return folder
