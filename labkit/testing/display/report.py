"""``Report``: the result of ``check``, which displays as text in a terminal and as HTML in a notebook."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

from labkit.notebook.front_end import replace_card, show_replaceable
from labkit.support.shell import notebook_shell
from labkit.testing.display.layout import as_text
from labkit.testing.display.outline import PROVISIONAL, SEARCH_SKIPPED, Outline
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import broken_rule


@dataclass(frozen=True, repr=False)
class Report(Outline):
    """The verdicts from one ``check(...)`` call. It is true only if the checks passed."""

    shown_in: int | None = field(default=None, kw_only=True, compare=False)
    """The execution count of the cell that has shown the report."""

    def __bool__(self) -> bool:
        return self.passed

    def shown(self) -> Self:
        """Show the report now, and return a copy that does not show again as the value of the same cell."""
        shell = notebook_shell()
        if shell is None:
            print(self)
            return self
        from IPython.display import display

        if self.is_provisional:
            show_replaceable(self.exercise, self._repr_mimebundle_())
        else:
            display(self._repr_mimebundle_(), raw=True)
        return replace(self, shown_in=shell.execution_count)

    def replace_provisional_card(self) -> None:
        """Show this report in place of the exercise's "correct so far" card, in that card's own cell."""
        if notebook_shell() is not None and not self.is_provisional:
            replace_card(self.exercise, self._repr_mimebundle_())

    @property
    def only_waits(self) -> bool:
        """Whether some checks are waiting for another exercise to be written, and all the rest passed."""
        return {verdict.status for verdict in self.verdicts} - {"passed"} == {"waits"}

    @property
    def summary(self) -> str:
        """A one-line summary. It describes the first failure or, without one, the first blocked check."""
        if self.failures:
            return f"{self.mark} {self.exercise}: {broken_rule(self.failures[0])}"
        if self.is_provisional:
            return f"{self.mark} {self.exercise}: {PROVISIONAL}"
        blocked = next((verdict for verdict in self.verdicts if not verdict.passed), None)
        if blocked:
            return f"○ {self.exercise}: {blocked.what}"
        has_skipped = any(verdict.skipped_searches for verdict in self.verdicts)
        return f"✓ {self.exercise} · {SEARCH_SKIPPED}" if has_skipped else f"✓ {self.exercise}"

    def __str__(self) -> str:
        return as_text(self)

    def __repr__(self) -> str:
        return f"{self.mark} {self.result}"

    def _ipython_display_(self) -> None:
        if notebook_shell().execution_count != self.shown_in:
            self.shown()

    def _repr_mimebundle_(self, **_: Any) -> dict[str, str]:
        from labkit.testing.display.card import as_html  # imported late: a terminal needs no figures

        return {"text/plain": str(self), "text/html": as_html(self, self._button())}

    def _button(self) -> str:
        """Return the HTML of the button that opens the debugger, if there is one."""
        return ""


def skipped_milestones(milestones: Sequence[str], stuck: Report) -> str:
    """Return a line for each milestone that was not checked because the program hung during `stuck`."""
    reason = f"skipped, because your code does not return in {stuck.exercise}"
    return "\n".join(f"○ {milestone}: {reason}" for milestone in milestones)


def say(verdict: Verdict) -> str:
    """Format one verdict as text, with all its steps."""
    return str(Report(verdict.check.exercise, (verdict,), whole=True))
