"""Track the fate of every file that ``collect`` reads, so that none is dropped silently."""

from collections import Counter
from collections.abc import Iterable, Sequence
from enum import IntEnum

from grading.lms.attribution.uploads import Upload, listed
from grading.lms.downloads.files import File
from labkit.nodes.plain_data.plain_text import counted


class Fate(IntEnum):
    """The outcome of collecting a file. An archive's fate is the highest value among its members."""

    IGNORED = 1
    """A hidden or tool-generated file, or the download's own metadata."""
    ATTRIBUTED = 2
    """A student's file that is not graded: a report, an earlier attempt or another lab's notebook."""
    COLLECTED = 3
    NAMED = 4
    """A rejected file, which a message to the instructor mentions by name."""


class Ledger:
    """Records each file's fate, and the messages about files that were not collected."""

    def __init__(self, messages: list[str]) -> None:
        self._messages = messages
        self._fates: dict[int, tuple[File, Fate]] = {}
        """The fates by ``id(file)``. Each entry holds on to its file, so that the id is not reused."""
        self.hidden = 0
        """The number of hidden or tool-generated files, which are counted but not tracked individually."""

    def enter(self, uploads: Iterable[Upload], fate: Fate) -> None:
        """Record a fate for these files, unless a higher ``Fate`` value is already recorded."""
        for upload in uploads:
            file = upload.file.outer or upload.file  # an archive counts as one file
            _, earlier_fate = self._fates.get(id(file), (file, fate))
            self._fates[id(file)] = (file, max(fate, earlier_fate))

    def reject(self, uploads: Sequence[Upload], reason: str) -> None:
        """Mark files as rejected, and add a message that lists them with the reason."""
        self.enter(uploads, Fate.NAMED)
        notebooks = [upload.file.path for upload in uploads if upload.file.is_notebook]
        others = [upload.file.path for upload in uploads if not upload.file.is_notebook]
        paths = notebooks + others

        names = listed(paths, most=max(10, len(notebooks)))  # never omit a notebook
        verb = "were" if len(set(paths)) > 1 else "was"
        self.say(f"{names} {verb} not collected: {reason}")

    def say(self, message: str) -> None:
        """Add a message for the instructor, unless it is a duplicate."""
        if message not in self._messages:
            self._messages.append(message)

    def totals(self) -> str:
        """Return the file counts that ``collect`` prints as its last line."""
        counts = Counter(fate for _, fate in self._fates.values())
        counts[Fate.IGNORED] += self.hidden
        return (
            f"{counted(counts.total(), 'file')}: {counts[Fate.COLLECTED]} collected, "
            f"{counts[Fate.ATTRIBUTED]} attributed but not needed, {counts[Fate.IGNORED]} ignored, "
            f"{counts[Fate.NAMED]} named above."
        )
