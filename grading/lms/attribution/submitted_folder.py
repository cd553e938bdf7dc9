"""View a flat list of downloaded files as a tree of folders, for the search in ``named_folders``.

Each file has its path as a tuple, `parts`. A *depth* is an index into that tuple. For example, the files
``monday/ada/a.ipynb`` and ``monday/ben/a.ipynb`` have the folder monday at depth 0, and the folders ada and
ben at depth 1. An archive counts as a folder, as in ``ada.zip/a.ipynb``.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from grading.lms.downloads.archives import ARCHIVE_SUFFIX
from grading.lms.downloads.files import File

Parts = tuple[str, ...]
"""The components of a path."""


@dataclass(frozen=True)
class SubmittedFolder:
    """A folder or archive, with all the files below it. `depth` is the index of its name in their paths."""

    files: Sequence[File]
    depth: int

    @property
    def parts(self) -> Parts:
        """The components of the folder's own path."""
        return self.files[0].parts[: self.depth + 1]

    @property
    def name(self) -> str:
        """The last component of the path."""
        return self.parts[-1]

    @property
    def stem(self) -> str:
        """The name without an archive's suffix."""
        return ARCHIVE_SUFFIX.sub("", self.name)

    @property
    def is_archive(self) -> bool:
        """True if the name ends in a suffix such as ".zip"."""
        return bool(ARCHIVE_SUFFIX.search(self.name))

    @property
    def notebooks(self) -> list[File]:
        """The notebooks at any level below the folder."""
        return [file for file in self.files if file.is_notebook]

    def relative_path(self, file: File) -> Parts:
        """Return the part of a file's path that is below this folder."""
        return file.parts[self.depth + 1 :]

    def any_in_subfolder(self, files: Iterable[File]) -> bool:
        """Return True if one of these files is in a subfolder, rather than directly in this folder."""
        return any(len(self.relative_path(file)) > 1 for file in files)


def folders_at(files: Sequence[File], depth: int) -> dict[str, SubmittedFolder]:
    """Return the folders at `depth`, by name. The files must share their path up to that depth."""
    nested = [file for file in files if len(file.parts) > depth + 1]
    return {name: SubmittedFolder(group, depth) for name, group in group_by_part(nested, depth).items()}


def group_by_part(files: Sequence[File], depth: int) -> dict[str, list[File]]:
    """Group files by the component of their path at `depth`."""
    groups: dict[str, list[File]] = {}
    for file in files:
        groups.setdefault(file.parts[depth], []).append(file)
    return groups
