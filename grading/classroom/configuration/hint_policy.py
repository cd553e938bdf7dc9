"""The ``withhold_hints`` setting in ``course.toml``, which removes hints from the student handout."""

from collections.abc import Mapping
from dataclasses import dataclass, field

SETTING = "withhold_hints"
LEVELS = ("none", "last", "all")


@dataclass(frozen=True, slots=True)
class HintPolicy:
    """Specifies which hints to withhold.

    `course` is the optional course-wide default, and `labs` contains per-lab overrides. Each value is one of
    ``LEVELS``.
    """

    course: str | None = None
    labs: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        levels = {f"[labs.{lab}]": level for lab, level in self.labs.items()}
        if self.course is not None:
            levels["[handout]"] = self.course
        for table, level in levels.items():
            if level not in LEVELS:
                raise ValueError(f'{SETTING} in {table} is {level!r}; use "none", "last" or "all"')

    def level(self, lab: str) -> str:
        """Return the level that applies to a lab."""
        return self.labs.get(lab, self.course or "none")

    def withheld(self, lab: str, count: int) -> list[int]:
        """Return the numbers of the withheld hints, for an exercise that has `count` hints.

        >>> policy = HintPolicy("last", {"25": "all", "01": "none"})
        >>> [policy.withheld(lab, 3) for lab in ("01", "02", "25")]
        [[], [3], [1, 2, 3]]
        """
        numbers = list(range(1, count + 1))
        return {"none": [], "last": numbers[-1:], "all": numbers}[self.level(lab)]

    def over(self, earlier: HintPolicy) -> HintPolicy:
        """Merge this policy with `earlier`. Levels that this policy sets take precedence.

        This keeps hints withheld when a handout is updated without the instructor's ``course.toml``.
        """
        return self if self.course else HintPolicy(earlier.course, {**earlier.labs, **self.labs})
