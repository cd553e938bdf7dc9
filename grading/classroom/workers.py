"""Grade submissions in this process, or in several processes on this machine."""

from collections.abc import Generator, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from grading.classroom.examining.grade import Grading
from grading.classroom.reading.submissions import Location, read_submission
from grading.classroom.records.record import Record
from grading.content.course import CourseLab, open_lab
from grading.untrusted import sandbox
from grading.untrusted.process_pool import map_in_processes


@dataclass
class Worker:
    """The state that a grading process needs. `private` paths are hidden from submitted code."""

    root: Path
    grading: Grading
    private: tuple[Path, ...]
    _labs: dict[str, CourseLab] = field(default_factory=dict)

    def lab(self, id: str) -> CourseLab:
        """Return the lab with this id, loading it on first use."""
        if id not in self._labs:
            self._labs[id] = self.grading.settings.weights(id).apply(open_lab(id, self.root))
        return self._labs[id]

    def grade(self, location: Location) -> Record:
        """Read and grade one submission."""
        lab = self.lab(location.lab) if location.lab else None
        with sandbox.hiding(*self.private):
            record = self.grading.grade(read_submission(location, lab, self.grading.settings.timezone))
        return record | {"backup": location.backup} if location.backup else record


def in_processes(worker: Worker, locations: Iterable[Location], jobs: int) -> Generator[Record]:
    """Grade with `jobs` processes, and yield records in completion order. Workers exit with the parent."""
    return map_in_processes(worker.grade, locations, jobs)
