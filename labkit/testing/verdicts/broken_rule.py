"""``BrokenRule``: the failure of a short scenario, which a report shows before that of a whole cluster."""

from typing import NamedTuple

from labkit.reports.formatted_step import FormattedStep


class BrokenRule(NamedTuple):
    """A rule that a program broke in a scenario. It is an explanation, and never affects a verdict."""

    title: str
    source: str
    """Where the rule is stated."""
    setting: str
    """The servers of the scenario, and its initial situation."""
    steps: tuple[str, ...]
    """The lines that list the inputs, and the program's reactions."""
    what: str
    expected: str
    calls: tuple[FormattedStep, ...]
    """The same steps as records, of which a notebook shows the last few."""
