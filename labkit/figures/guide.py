"""The guide of a tour: the bar with the narration, the progress and a button.

The cluster panel's tours and lab 07's CAP explorer both use it:

>>> guide = Guide(["Write", "Read"], Narration("Replication", "There are three nodes."))
>>> guide.begin()
>>> guide.finish("n1 stored x.")
>>> guide.text()
'Step 1 of 2: Write. n1 stored x.'

A button sends the command in its ``data-command``. js/guide.js updates the bar in place, and guide.css styles
the CSS classes, which ``element`` takes as `kind`.
"""

import json
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from labkit.figures.html_tree import Element, element, markup
from labkit.nodes.plain_data.plain_text import listed as listed

TONES = {"": "", "passed": "lk-pass", "failed": "lk-fail", "notice": "lk-warning"}
"""The CSS class that colours the bar, for each tone of narration."""


class Narration(NamedTuple):
    """The guide's text. `tone` is a key of TONES, and `notes` are further lines in smaller type."""

    title: str
    text: str
    tone: str = ""
    notes: tuple[str, ...] = ()


class Guide:
    """The progress through the steps with these `titles`. `shown` is the current narration.

    A `caveat` is a warning that is shown at the start and at the end. The end is not coloured as a success if
    there is one, or if the tour `shows_flaw`. A failure has its own advice, which replaces the caveat unless
    the learner's code `is_outdated`.
    """

    def __init__(
        self, titles: Sequence[str], introduction: Narration, *, caveat: str = "", shows_flaw: bool = False
    ) -> None:
        self.caveat = caveat
        self.is_outdated = False
        self._shows_flaw = shows_flaw
        self.titles = titles
        self.shown = introduction
        self.steps: list[Narration] = []  # the finished steps
        self.is_running = self.is_abandoned = False

    @property
    def has_next(self) -> bool:
        """Whether another step can follow."""
        return len(self.steps) < len(self.titles) and not self.is_abandoned

    def begin(self, text: str = "Running…") -> None:
        """Show that the next step is running."""
        done = len(self.steps)
        self.is_running = True
        self.shown = Narration(f"Step {done + 1} of {len(self.titles)}: {self.titles[done]}", text)

    def finish(
        self, text: str, tone: str = "", notes: Iterable[str] = (), *, continues: bool = False
    ) -> None:
        """Narrate the step that is running. A failed step ends the tour, unless the tour `continues`."""
        self.shown = Narration(self.shown.title, text, tone, tuple(notes))
        self.steps.append(self.shown)
        self.is_running = False
        self.is_abandoned = tone == "failed" and not continues

    def abandon(self, narration: Narration) -> None:
        """Show `narration`, after which the tour can only start again."""
        self.shown = narration
        self.is_running = False
        self.is_abandoned = True

    def bar(
        self, restart: str = "Restart the tour", others: Iterable[tuple[str, str]] = (), invitation: str = ""
    ) -> Element:
        """Return the bar. `restart` is the button's caption after the last step, or "" for no button.

        `others` lists the (caption, command) of secondary buttons. `invitation` is a last note that holds
        only while the kernel runs.
        """
        return element(
            "div",
            element("div", *self._paragraphs(invitation), kind="lk-guide-words", role="status"),
            element("div", *self._controls(restart, others), kind="lk-guide-action"),
            kind=f"lk-guide lk-callout {TONES[self._shown_tone()]}".strip(),
        )

    def _paragraphs(self, invitation: str) -> Iterator[Element]:
        yield element("b", self.shown.title)
        yield element("div", self.shown.text, kind="lk-guide-text")

        is_mid_tour = self.is_running or (self.steps and self.has_next)
        has_failed = self.shown.tone == "failed"
        if self.has_caveat() and (has_failed or not is_mid_tour):
            yield element("div", self.caveat, kind="lk-guide-caveat")
        for note in self.shown.notes:
            yield element("div", note, kind="lk-guide-note")
        if invitation:
            yield element("div", invitation, kind="lk-guide-note lk-guide-invitation")

    def _controls(self, restart: str, others: Iterable[tuple[str, str]]) -> Iterator[Element]:
        """Yield the main button, the dots that show the progress, and the secondary buttons."""
        done = len(self.steps)
        if self.has_next:
            action = "Next" if done else "Start the tour"
            yield _button(f"{action}: {self.titles[done]}", "tour", "lk-next lk-primary")
        elif restart:
            yield _button(restart, "tour", "lk-next lk-primary")

        dots = [element("i", kind="lk-done" if index < done else "") for index in range(len(self.titles))]
        yield element("span", *dots, kind="lk-dots")
        for caption, command in others:
            yield _button(caption, command)

    def has_caveat(self) -> bool:
        """Whether there is a caveat that no failure replaces."""
        return bool(self.caveat) and (self.is_outdated or self.shown.tone != "failed")

    def _shown_tone(self) -> str:
        if self.shown.tone == "passed" and (self.caveat or self._shows_flaw):
            return "notice"
        return self.shown.tone

    def html(self, restart: str = "Restart the tour") -> str:
        """Return the bar as markup."""
        return markup(self.bar(restart))

    def text(self) -> str:
        """Return the narration of the steps so far, and the caveat."""
        lines = ["\n  ".join([f"{step.title}. {step.text}", *step.notes]) for step in self.steps]
        if self.has_caveat():
            lines.append(self.caveat)
        return "\n".join(lines)


def _button(caption: str, command: str, kind: str = "") -> Element:
    return element("button", caption, kind=kind, type="button", **{"data-command": json.dumps([command])})


def duration(ms: float) -> str:
    """Format a duration with a sensible precision.

    >>> duration(2.34), duration(234.5), duration(2345)
    ('2.3 ms', '234 ms', '2.3 s')
    """
    # The thresholds are the values that round up to 1000 ms and to 10.0 ms.
    if ms >= 999.5:
        return f"{ms / 1000:.1f} s"
    if ms >= 9.95:
        return f"{ms:.0f} ms"
    return f"{ms:.1f} ms"
