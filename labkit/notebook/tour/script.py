"""The declaration of a tour: a narrated run of the learner's program on real processes, in a few steps.

Labs use the subclass ``Tour`` (start.py), which can also start the tour.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from labkit.figures.guide import Guide, Narration
from labkit.nodes.facts import Violation
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call, System
from labkit.notebook.course.lab import Lab
from labkit.notebook.tour.failure import StepFailed
from labkit.notebook.tour.run import Run, State
from labkit.runs.network import Link
from labkit.runs.runtime import Derive
from labkit.state.declaration import Show

Action = Callable[[Run], Awaitable[str]]


class TourStep(NamedTuple):
    """A step of a tour. `title` is also the caption of its button."""

    title: str
    action: Action
    expects_violation: bool
    checks: Sequence[str] = ()


@dataclass(eq=False)
class Script:
    """The declaration of a tour. The *guide* is the bar with the narration and the button.

    The public subclass ``Tour`` describes the fields.
    """

    name: str
    title: str
    introduction: str
    system: System
    _: KW_ONLY
    needs: Sequence[str] = ()

    # Passed on to the cluster.
    link: Link = field(default_factory=Link)
    time_scale: float = 1.0
    seed: int = 0
    derive: Sequence[Derive] = ()

    # The panel's contents.
    shown: Sequence[NodeId] = ()
    display: Callable[[NodeId, State, Show], None] | None = None
    monitor: Callable[[Any], Mapping[NodeId, State]] | None = None
    example: Call | None = None
    heading: str = "Replicas"
    monitor_reads_disks: bool = False

    explain: Callable[[Run, Violation], StepFailed | None] | None = None
    shows_flaw: bool = False
    steps: list[TourStep] = field(default_factory=list, init=False)

    def step(
        self, title: str, *, expects_violation: bool = False, checks: Sequence[str] = ()
    ) -> Callable[[Action], Action]:
        """Add a step: an ``async`` function that acts on a ``Run``, and returns two sentences of narration.

        A violated invariant ends the tour, unless this step or an earlier one `expects_violation`. If the
        step fails, the tour suggests the `checks` with these ids, by default those of all that it needs.
        """

        def add(action: Action) -> Action:
            self.steps.append(TourStep(title, action, expects_violation, checks))
            return action

        return add

    @property
    def check_ids(self) -> Sequence[str]:
        """The exercises that the tour runs or, for a project, the milestones that its steps name."""
        if self.needs:
            return self.needs
        return sorted({check_id for step in self.steps for check_id in step.checks})

    def new_guide(self, introduction: Narration, caveat: str) -> Guide:
        """Return a guide through the steps."""
        titles = [step.title for step in self.steps]
        return Guide(titles, introduction, caveat=caveat, shows_flaw=self.shows_flaw)

    def path_in(self, lab: Lab) -> Path:
        """Return the path of the tour's recording."""
        return lab.folder / "recorded" / f"{self.name}.json"
