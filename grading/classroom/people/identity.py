"""Read submission metadata, and look up students by name, email address or ID."""

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, NamedTuple

from grading.classroom.people.names import Strength, compare_names, folded, keys

FILE_TIME = "file"
"""The `time_source` of a time at which a file in a home directory was saved."""
UNCERTAIN_TIME = "uncertain"
"""The `time_source` of a time that may belong to another student, or to other work."""
PERSONAL = ("name", "email", "id", "service", "known_as")
"""The ``Origin`` fields that describe the student rather than one submission."""


@dataclass(frozen=True, slots=True)
class EarlierAttempt:
    """A version of a submission that ``collect`` has stored in `folder`, below the student's folder."""

    folder: str
    time: str
    changed: tuple[int, ...]
    """The indices of the notebooks whose work differs from the current submission's."""
    marked_late: bool | None
    """Whether Canvas marked it late, or None if it is not known to be from Canvas."""
    time_notes: str
    is_superseded: bool
    time_source: str = ""
    changed_after: str = ""

    def __post_init__(self) -> None:
        object.__setattr__(self, "changed", tuple(self.changed))


@dataclass(frozen=True, slots=True)
class Origin:
    """A submission's metadata, which ``collect`` reads from an LMS download."""

    name: str = ""
    email: str = ""
    id: str = ""
    """The student's ID in the LMS named by `service`."""
    service: str = ""
    return_as: str = ""
    """The file name under which the service accepts feedback."""
    marked_late: bool = False
    notes: str = ""
    """Warnings for the instructor, other than those in `time_notes` and `history_notes`."""
    upload_number: int = 0
    """Canvas's file ID, which is higher for a later upload."""
    known_as: tuple[str, ...] = ()
    """Additional identifiers from a roster or from ``--pattern``, each written as ``kind:value``."""
    section: str = ""
    group: str = ""
    time_notes: str = ""
    """Warnings about the submission time. They are kept until the timestamp is replaced."""
    time_source: str = ""
    """`FILE_TIME`, `UNCERTAIN_TIME`, or "" for a time from the LMS or the instructor."""
    changed_after: str = ""
    """With `FILE_TIME`, the time of the last collection that found other work in the home directory."""
    is_listed_home: bool = False
    """True for work from a home directory whose `time_source` is not `FILE_TIME`."""
    history_notes: str = ""
    """Warnings from comparing the submission with an earlier one."""
    due: str = ""
    """The student's own due date, as the LMS writes it."""
    uncollected: str = ""
    """Why no file was collected, if none was. Unlike the warnings, it is also shown to the student."""
    inherited: tuple[int, ...] = ()
    """The indices of the notebooks that were copied from an earlier submission."""
    untimed: tuple[int, ...] = ()
    """In a home directory, the indices of the notebooks that were optional when its time was determined."""
    is_superseded: bool = False
    """True for the backup of an upload that was collected again, so that its time no longer counts."""
    earlier_attempts: tuple[EarlierAttempt, ...] = ()
    """The earlier versions, oldest first. ``read_submission`` replaces them with the three fields below."""
    time_from: str = ""
    """The folder of the earlier attempt whose time counts, if there is one."""
    uploaded: str = ""
    """The submission's own time, if an earlier one counts."""
    late_notes: str = ""
    """A warning that matters only if the submission is late."""

    def __post_init__(self) -> None:
        # JSON decodes these fields as lists, and an attempt as a dict.
        for name in ("known_as", "inherited", "untimed"):
            object.__setattr__(self, name, tuple(getattr(self, name)))
        attempts = (EarlierAttempt(**one) if isinstance(one, dict) else one for one in self.earlier_attempts)
        object.__setattr__(self, "earlier_attempts", tuple(attempts))

    @property
    def is_from_home(self) -> bool:
        """Whether the work was collected from a home directory, and not uploaded."""
        return self.time_source == FILE_TIME or self.is_listed_home

    @property
    def doubts(self) -> list[str]:
        """The warnings from ``collect``, such as guesses that it made. The instructor reviews them."""
        return [text for text in (self.notes, self.time_notes, self.history_notes) if text]

    def encoded(self) -> dict[str, Any]:
        """Return the non-empty fields as a JSON-serializable dict."""
        fields = json.loads(json.dumps(asdict(self)))  # with lists for tuples, as when it is read back
        for attempt in fields["earlier_attempts"]:
            for key in ("time_source", "changed_after"):
                if not attempt[key]:
                    del attempt[key]
        return {key: value for key, value in fields.items() if value}


def origin_path(folder: Path) -> Path:
    """Return the path of a submission's metadata file.

    The file is next to `folder` rather than inside it, because the student controls the folder's contents.
    """
    return folder.with_name(f".{folder.name}.json")


def read_origin(folder: Path) -> Origin:
    """Read the metadata of the submission in `folder`. Return an empty Origin if ``collect`` wrote none."""
    path = origin_path(folder)
    try:
        return Origin(**json.loads(path.read_bytes())) if path.is_file() else Origin()
    except OSError, ValueError, TypeError:
        return Origin(notes=f"{path.name} is damaged; collect this submission again")


def identifiers(student: str, origin: Origin) -> list[str]:
    """Return every identifier by which an instructor may refer to the student."""
    others = (text.partition(":")[2] for text in origin.known_as)
    return [student, origin.name, origin.email, origin.id, *others]


class _BestEntries(NamedTuple):
    """The entries that match a search best, and how well they match."""

    strength: Strength
    entries: list[str]


class Directory:
    """An index of entries, such as students, searchable by any identifier: a name, email address or ID."""

    def __init__(self, entries: Iterable[tuple[str, Iterable[str]]]) -> None:
        self._by_key: dict[str, set[tuple[str, str]]] = {}
        """The (entry, identifier) pairs under each lookup key. Variant spellings share a key."""
        for entry, texts in entries:
            for text in filter(None, texts):
                for key in (folded(text), *sorted(keys([text]))):
                    self._by_key.setdefault(key, set()).add((entry, text))

    def find(self, text: str) -> list[str]:
        """Return the best matches. An exact match takes precedence over variant spellings."""
        return self._best(text).entries

    def is_exact(self, text: str) -> bool:
        """Return True if an entry has exactly this identifier, ignoring case and spacing."""
        return self._best(text).strength == Strength.NAME

    def is_guess(self, text: str) -> bool:
        """Return True if the best match is uncertain because it requires reordering the words of `text`."""
        return self._best(text).strength == Strength.GUESS

    def _best(self, text: str) -> _BestEntries:
        candidates: set[tuple[str, str]] = set()
        for key in (folded(text), *keys([text])):
            candidates.update(self._by_key.get(key, ()))

        matches = {(compare_names(text, identifier), entry) for entry, identifier in candidates}
        best = max((strength for strength, _ in matches), default=Strength.NONE)
        if best == Strength.NONE:
            return _BestEntries(best, [])
        return _BestEntries(best, sorted(entry for strength, entry in matches if strength == best))
