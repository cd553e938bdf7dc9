"""Helpers for the checks of lab 21: generate tables, call an analysis, and compare its result."""

from __future__ import annotations

import functools
import json
import random
import runpy
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from labkit import Requirement, expect, seeded_random
from labkit.testing import Program, cut, dataset_path, trial

Row = tuple[Any, ...]
Table = tuple[str, Sequence[Row]]
"""A CSV header, and rows."""

SHOWN_ROWS_MAX = 24
HELD_OUT_SLACK = 1.5
"""Widens the tolerance of estimates on held-out data, whose worst case is noisier than the notebook's."""


@functools.cache
def model(name: str) -> Any:
    """Load the generator of a dataset."""
    path = Path(__file__).resolve().parents[2] / "datasets" / name / "make.py"
    if not path.exists():  # the lab's folder was copied out of the course
        path = dataset_path(name).with_name("make.py")
    return SimpleNamespace(**runpy.run_path(str(path)))


def variants(count: int) -> Sequence[int]:
    """Return the numbers of the periods to generate. A soak test, which tries many seeds, takes only one."""
    return [seeded_random("variant").randrange(count)] if trial().budget == "soak" else range(count)


def shuffled(table: Table) -> Table:
    """Return the table with its rows in an arbitrary, but repeatable, order."""
    header, rows = table
    return header, random.Random(len(rows)).sample(rows, len(rows))


def is_number(value: Any) -> bool:
    return type(value) in (int, float)


def brief(value: Any) -> str:
    text = repr(value)
    return text if len(text) <= 160 else f"{text[:160]}..."


def printed(table: Table) -> str:
    """Return a small table as aligned text, without the columns that are 0 throughout."""
    header, rows = table
    columns = [column for column in zip(header.split(","), *rows, strict=True) if any(column[1:])]
    padded = [
        [str(cell).rjust(max(len(str(one)) for one in column)) for cell in column] for column in columns
    ]
    return "\n".join(" ".join(line) for line in zip(*padded, strict=True))


@dataclass(frozen=True)
class Result:
    """What an analysis returned, or a part of it, and the case to describe if it is wrong."""

    value: Any
    name: str
    case: str
    tables: str = ""
    function: str = ""
    path: tuple[object, ...] = ()
    """The keys that lead from the function's result to this part."""

    @property
    def look_at(self) -> str:
        return f"how {self.function} computes {self.path[0]!r}" if self.path else self.function

    @property
    def rule(self) -> Requirement:
        """The rule that a wrong value breaks. A check's title names just one of the possible mistakes."""
        part = repr(self.path[0]) if self.path else "its result"
        return Requirement(f"{self.function} computes {part} as specified")

    def require(self, condition: object, wanted: str) -> None:
        """Fail unless `condition` holds; `wanted` describes the expected value."""
        expect(
            condition,
            f"{self.case}: {self.name} is {brief(self.value)}, expected {wanted}{self.tables}",
            look_at=self.look_at,
            rule=self.rule,
        )

    def __getitem__(self, key: object) -> Result:
        self.require(isinstance(self.value, dict) and str(key) in self.value, f"a dict with the key {key!r}")
        return replace(self, value=self.value[str(key)], name=f"{self.name}[{key!r}]", path=(*self.path, key))

    def equals(self, wanted: Any) -> None:
        self.require(self.value == wanted, brief(wanted))

    def is_near(self, wanted: float | None, tolerance: float) -> None:
        """Require a number within `tolerance` of `wanted`, or None if that is wanted."""
        if wanted is None:
            self.equals(None)
        else:
            is_close = is_number(self.value) and abs(self.value - wanted) <= tolerance
            self.require(is_close, f"{wanted:.6g} ± {tolerance:.3g}")

    def has_items(self, wanted: Sequence[Any]) -> None:
        """Require a collection of exactly these items, in any order."""
        is_same = isinstance(self.value, list) and sorted(map(repr, self.value)) == sorted(map(repr, wanted))
        self.require(is_same, brief(list(wanted)))

    def matches(self, wanted: dict[Any, Any], tolerance: float | None = None) -> None:
        """Require a dict with exactly these keys, and with these values."""
        has_keys = isinstance(self.value, dict) and set(self.value) == set(map(str, wanted))
        if isinstance(self.value, dict) and not has_keys:  # JSON has turned the student's keys into strings
            got, keys = (cut(", ".join(map(str, one)), 160) for one in (self.value, wanted))
            expect(
                False,
                f"{self.case}: {self.name} has the keys [{got}], expected [{keys}]{self.tables}",
                look_at=self.look_at,
                rule=self.rule,
            )
        self.require(has_keys, f"a dict with the keys {brief(sorted(wanted))}")
        for key, value in wanted.items():
            if tolerance is None:
                self[key].equals(value)
            else:
                self[key].is_near(value, tolerance)


def analyse(
    program: Program, name: str, case: str, *tables: Table, arguments: Row = (), shuffle: bool = True
) -> Result:
    """Call the analysis `name`. A failure begins with `case`, and shows the tables if they are small."""
    sent = tuple((header, tuple(rows)) for header, rows in (map(shuffled, tables) if shuffle else tables))
    value = json.loads(program.call("your_analysis", name, sent, *arguments))
    is_small = sum(len(rows) for _, rows in tables) <= SHOWN_ROWS_MAX
    shown = "".join(f"\n\n{printed(table)}" for table in tables) if is_small else ""
    if shown and shuffle:
        shown += "\n\n(your function got these rows in random order)"
    return Result(value, "your result", case, shown, function=name)
