"""`Settings`: the contents of ``course.toml``, after ``settings.read_settings`` has validated them.

>>> settings = Settings(labs=(("09", {"scale": 0.5}),))  # [labs.09] has scale = 0.5
>>> settings.scale("09"), settings.scale("10")
(0.5, 1.0)
"""

import hashlib
import hmac
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from datetime import datetime, tzinfo
from pathlib import Path
from typing import Any, TypedDict

from grading.classroom.configuration.adaptation import Adaptation
from grading.classroom.configuration.hint_policy import HintPolicy
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.configuration.settings_labs import Item
from grading.classroom.configuration.weights import Weights
from grading.classroom.records.record import Override
from grading.content.course import CourseLab
from grading.untrusted.limits import Limits

NO_SECRET = b"this course has no secret"
MARKS = "marks"
"""The default folder of the mark sheets."""
DEFAULT_BUDGET = "hidden"


class Adjustment(TypedDict, total=False):
    """A manual change to one student's grade. `points` is added to the score after the late penalty."""

    points: float
    comment: str
    questions: dict[str, Override]


@dataclass(frozen=True, slots=True)
class Settings:
    """The grading settings from ``course.toml``."""

    secret: bytes = NO_SECRET
    late: str = "none"
    """The short form of a late policy: "zero" gives late work no points."""
    labs: tuple[tuple[str, dict[str, Any]], ...] = ()
    """A (two-digit lab number, validated table) pair for each table ``[labs.NN]``."""
    limits: Limits = field(default_factory=Limits)
    secret_file: Path | None = field(default=None, compare=False)
    late_policy: LatePolicy = field(default_factory=LatePolicy)
    timezone: tzinfo | None = None
    hints: HintPolicy = field(default_factory=HintPolicy, compare=False)
    marks_folder: Path = field(default=Path(MARKS), compare=False)
    roster: Path | None = field(default=None, compare=False)
    adaptation: Adaptation = field(default_factory=Adaptation, hash=False)
    """The instructor's title, optional notebooks and points."""
    budget: str = DEFAULT_BUDGET
    """The name of the preset that sets how many runs each check makes."""

    def __post_init__(self) -> None:
        if self.late == "zero":
            object.__setattr__(self, "late_policy", replace(self.late_policy, percent_per_day=100))

    @property
    def is_secret(self) -> bool:
        """True if the seeds are derived from a secret. Otherwise, a student could compute them."""
        return self.secret != NO_SECRET

    def seed(self, *names: str) -> str:
        """Return a random seed that is derived from the secret and `names`."""
        return hmac.new(self.secret, "/".join(names).encode(), hashlib.sha256).hexdigest()[:16]

    def scale(self, lab: str) -> float:
        """Return the factor by which a lab's points are multiplied."""
        return float(self._of_lab(lab).get("scale", 1))

    def weights(self, lab: str) -> Weights:
        """Return a lab's optional notebooks and reweighted questions."""
        return self.adaptation.weights(lab)

    def maximum(self, lab: CourseLab) -> float:
        """Return a lab's maximum score, with its weights and its scale."""
        return self.weights(lab.id).maximum(lab, self.scale(lab.id))

    def due(self, lab: str) -> datetime | None:
        due: datetime | None = self._of_lab(lab).get("due")
        return due

    def is_late(self, lab: str, time: datetime | None) -> bool:
        """Whether `time` is known to be after the class's due date and its grace period."""
        due = self.due(lab)
        return bool(due and time and self.late_policy.days(due, time))

    def last_on_time(self, lab: str, times: Iterable[datetime | None]) -> int:
        """Return the index of the last of `times` that is not known to be late, or 0 if all are late."""
        return max((index for index, time in enumerate(times) if not self.is_late(lab, time)), default=0)

    def max_slip_days(self, lab: str) -> int:
        """Return how many slip days a student may use for one lab."""
        return int(self._of_lab(lab).get("max_slip_days", self.late_policy.slip_days))

    @property
    def all_items(self) -> list[Item]:
        """Everything in the course that is marked by hand, such as design documents and oral checks."""
        return [item for lab, _ in self.labs for item in self.items(lab)]

    def items(self, lab: str) -> list[Item]:
        return list(self._of_lab(lab).get("items", ()))

    def penalty(self, lab: str, handed_in: datetime | None, score: float) -> float:
        """Return the late penalty in points, assuming that the student has no extension or slip days."""
        return self.late_policy.assess(self.due(lab), handed_in, score).penalty

    def _of_lab(self, lab: str) -> dict[str, Any]:
        return dict(self.labs).get(lab, {})
