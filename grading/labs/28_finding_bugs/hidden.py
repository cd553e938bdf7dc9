"""Hidden checks for lab 28: more histories. The other exercises get the notebook's verdict."""

from __future__ import annotations

from checks.history_checker import expect_random_verdicts

from labkit import checks
from labkit.testing import Program


@checks("28.1", "further random histories get the right verdict", points=1)
def judges_further_histories(program: Program) -> None:
    expect_random_verdicts(program, [6, 8, 10], repeats=150)
