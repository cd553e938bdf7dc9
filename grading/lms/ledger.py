"""Track the outcome of every file in a download, so that none is dropped silently."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from enum import IntEnum

from grading.lms.files import File
from grading.lms.uploads import Upload, listed
from labkit.nodes.plain import counted


class Fate(IntEnum):
    """The outcome of collecting a file. An archive's outcome is the highest value among its members.

    NAMED means that the file was rejected and is listed in a message to the instructor.
    """

    IGNORED = 1
    ATTRIBUTED = 2
    """A student's file that is not graded: a report, an earlier attempt or another lab's notebook."""
    COLLECTED = 3
    NAMED = 4


class Ledger:
    """Records each file's outcome, and the messages about files that were not collected."""

    def __init__(self, messages: list[str]) -> None:
        self._messages = messages
        self._fates: dict[int, tuple[File, Fate]] = {}
        self.hidden = 0
        """The number of hidden or tool-generated files, which are counted but not tracked individually."""

    def enter(self, uploads: Iterable[Upload], fate: Fate) -> None:
        """Record an outcome for these files, unless a higher ``Fate`` value is already recorded."""
        for file in (upload.file.outer or upload.file for upload in uploads):
            self._fates[id(file)] = file, max(fate, self._fates.get(id(file), (file, fate))[1])

    def reject(self, uploads: Sequence[Upload], reason: str) -> None:
        """Mark files as rejected, and add a message that lists them with the reason."""
        self.enter(uploads, Fate.NAMED)
        paths = list(
            dict.fromkeys(one.file.path for one in sorted(uploads, key=lambda u: not u.file.is_notebook))
        )
        most = max(10, sum(one.file.is_notebook for one in uploads))
        self.say(f"{listed(paths, most)} {'were' if paths[1:] else 'was'} not collected: {reason}")

    def say(self, message: str) -> None:
        """Add a message for the instructor, unless it is a duplicate."""
        self._messages += [message] * (message not in self._messages)

    def totals(self) -> str:
        """Return the file counts that ``collect`` prints as its last line."""
        counts = Counter(fate for _, fate in self._fates.values()) + Counter({Fate.IGNORED: self.hidden})
        return (
            f"{counted(counts.total(), 'file')}: {counts[Fate.COLLECTED]} collected, "
            f"{counts[Fate.ATTRIBUTED]} attributed but not needed, {counts[Fate.IGNORED]} ignored, "
            f"{counts[Fate.NAMED]} named above."
        )
