"""Late submission policy: days late, penalties and slip days."""

import math
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import NamedTuple


class Lateness(NamedTuple):
    """A submission's lateness in days, the number of slip days used, and the penalty in points."""

    days: int = 0
    slip_days: int = 0
    penalty: float = 0.0


@dataclass(frozen=True, slots=True)
class LatePolicy:
    """The ``[late]`` table of ``course.toml``."""

    percent_per_day: float = 0
    grace_minutes: float = 0
    max_percent: float = 100
    slip_days: int = 0
    """Each student's allowance of penalty-free late days for the whole course."""

    def assess(
        self, due: datetime | None, submitted: datetime | None, score: float, slip_days: int = 0
    ) -> Lateness:
        """Compute a submission's lateness and penalty, using at most `slip_days` slip days.

        A submission that would lose no points uses no slip days.

        >>> LatePolicy(10).assess(datetime(2027, 2, 1), datetime(2027, 2, 4), 80, slip_days=2)
        Lateness(days=3, slip_days=2, penalty=8.0)
        """
        return self.assess_days(self.days(due, submitted) if due and submitted else 0, score, slip_days)

    def assess_days(self, days: int, score: float, slip_days: int) -> Lateness:
        """Like `assess`, for a submission that is `days` days late."""
        used = min(days, slip_days) if self.penalty(days, score) else 0
        return Lateness(days, used, self.penalty(days - used, score))

    def days(self, due: datetime, submitted: datetime) -> int:
        """Return the delay in 24-hour days, rounded up. Return 0 if the delay is within the grace period."""
        delay = submitted.astimezone(UTC) - due.astimezone(UTC)
        return math.ceil(delay / timedelta(days=1)) if delay.total_seconds() > 60 * self.grace_minutes else 0

    def penalty(self, days: int, score: float) -> float:
        """Return the points to deduct from `score`.

        >>> LatePolicy(10, max_percent=25).penalty(2, 80), LatePolicy(10, max_percent=25).penalty(3, 80)
        (16.0, 20.0)
        """
        return round(score * min(days * self.percent_per_day, self.max_percent) / 100, 6)
