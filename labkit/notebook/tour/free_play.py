"""Narrate *free play*: the learner's own actions between a tour's steps, such as killing a node.

The text goes to the *guide*, the panel's bar with the narration and the button.
"""

from __future__ import annotations

from labkit.figures.guide import Guide, Narration, listed
from labkit.notebook.tour.faults import ScriptedFaults
from labkit.notebook.tour.panel import TourPanel

TITLE = "Free play"


class FreePlay:
    """Notices the learner's actions on one cluster. `faults` tells the learner's faults from the script's."""

    def __init__(self, panel: TourPanel, guide: Guide, faults: ScriptedFaults) -> None:
        self._panel = panel
        self._guide = guide
        self._faults = faults
        self._actions_at_last_step = 0
        self.has_happened = False

    def step_ended(self) -> None:
        """Attribute all changes from now on to the learner."""
        self._faults.accept_current()
        self._actions_at_last_step = len(self._panel.actions)

    def narrate(self) -> None:
        """If the learner has acted on the cluster since the last step, describe that in place of the step."""
        changes = self._faults.learner_changes()
        has_used_panel = len(self._panel.actions) != self._actions_at_last_step
        is_already_shown = self._guide.shown.title == TITLE
        if changes or has_used_panel or is_already_shown:
            self.has_happened = True
            self._guide.shown = Narration(TITLE, self._describe(changes))

    def _describe(self, changes: list[str]) -> str:
        if not changes:
            return "The panel shows the effect of your actions."
        since = "last step" if self._guide.steps else "start"
        text = f"Since the {since}, {listed(changes)}."
        if self._guide.has_next:
            text += " The next step first undoes your faults."
        return text
