"""Record how an exam was generated, so that no later release changes its questions in a reprint."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from grading.exams.planning import Slot
from labkit.course.update.folder import installed_version
from labkit.support.errors import CourseError

GENERATOR = 2
"""The version of the question generators. Increase it when a reprint would draw other questions."""
FIRST_RELEASE = "2026.12.27.1519 (commit 3aba0b96)"
"""The release with version 1 of the generators, which recorded no provenance."""


@dataclass(frozen=True)
class Provenance:
    """How an exam was generated. The ``exam`` command stores this, and reads it to print the exam again."""

    request: str = ""
    """A hash of the course's secret and of the options that determine the questions."""
    slots: list[Slot] = field(default_factory=list)
    """Each question's template (its kind), and the situation that it shows (its case)."""
    digests: dict[str, str] = field(default_factory=dict)
    """For each version printed so far ("A", "B", ...), a hash of its questions and answer keys."""
    generator: int = GENERATOR
    release: str = field(default_factory=installed_version)
    used_kinds: list[str] = field(default_factory=list)
    """The kinds that this exam avoided where possible, because other exams had used them."""
    is_shuffled: bool = True
    """Whether the order of the questions differs between versions. Early releases did not shuffle them."""

    @classmethod
    def from_record(cls, record: dict[str, Any]) -> Provenance:
        """Parse an exam's JSON record. Raise TypeError, KeyError or ValueError if it is damaged."""
        stored = record.get("provenance", {"generator": 1, "release": FIRST_RELEASE})
        if stored["generator"] != GENERATOR:  # keep only enough to refuse the reprint
            return cls(generator=stored["generator"], release=stored["release"])
        slots = [Slot(str(kind), str(case)) for kind, case in stored["slots"]]
        return cls(
            request=stored["request"],
            slots=slots,
            digests=dict(stored["digests"]),
            release=stored["release"],
            used_kinds=list(map(str, stored.get("used_kinds", ()))),
            is_shuffled=bool(stored.get("is_shuffled", False)),
        )

    def conflicts_with(self, other: Provenance) -> bool:
        """Whether a version that both have differs in its questions or keys."""
        return any(other.digests.get(letter, digest) != digest for letter, digest in self.digests.items())

    def cannot_reprint_error(self, folder: Path) -> CourseError:
        """Return the error for an exam that this release cannot reproduce."""
        return CourseError(
            f"The exam in {folder} was written by release {self.release or 'unknown'} of the grader. This "
            "release would generate other questions or keys, so the folder was left untouched. Print its "
            "existing pages, or install that release in a separate environment to change its title or add "
            "versions. For a new exam, pass another --name."
        )
