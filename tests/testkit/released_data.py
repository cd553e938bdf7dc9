"""Access to the files that earlier releases wrote; see ``tests/data/released/README.md``."""

import re
import tarfile
from functools import cache
from pathlib import Path, PurePosixPath

RELEASED = Path(__file__).resolve().parents[1] / "data" / "released"
SMALL_ARCHIVES = ("files.tar.xz", "622ba01/files.tar.xz")
"""The archives that ``read_released`` and ``copy_released`` keep in memory, because many tests read them."""


def unpack(archive: Path, folder: Path, under: str = "") -> Path:
    """Write the regular files of a tar archive into `folder`, owned by the current user. Return `folder`.

    With `under`, write only the contents of that folder of the archive. A lab's sources move to
    ``grading/labs``, as docs/upgrading.md says.
    """
    with tarfile.open(archive) as members:
        for member in members:
            name = Path(re.sub(r"^grading/(?=\d\d_)", "grading/labs/", Path(member.name).as_posix()))
            if member.isfile() and name.is_relative_to(under):
                target = folder / name.relative_to(under)
                target.parent.mkdir(parents=True, exist_ok=True)
                target.write_bytes(members.extractfile(member).read())
    return folder


def read_released(name: str) -> bytes:
    """Return a file from the small archives, such as "answers_04.json" or "622ba01/laid.json"."""
    return _small_files()[name]


def released_names(folder: str) -> list[str]:
    """Return the sorted names of all files under a folder of the small archives."""
    names = sorted(name for name in _small_files() if name.startswith(f"{folder}/"))
    if not names:
        raise FileNotFoundError(f"there is no folder {folder} in {' or '.join(SMALL_ARCHIVES)}")
    return names


def copy_released(name: str, target: Path) -> Path:
    """Write a file or folder from the small archives to the path `target`. Return `target`."""
    for one in [name] if name in _small_files() else released_names(name):
        path = target / PurePosixPath(one).relative_to(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(read_released(one))
    return target


@cache
def _small_files() -> dict[str, bytes]:
    files = {}
    for archive in SMALL_ARCHIVES:
        with tarfile.open(RELEASED / archive) as members:
            for member in filter(tarfile.TarInfo.isfile, members):
                files[str(PurePosixPath(archive).parent / member.name)] = members.extractfile(member).read()
    return files
