"""The declaration of a tour: its settings and its steps.

Labs use the subclass ``Tour`` (start.py), which can also start the tour.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from labkit.course.files.lab_contents import Lab
from labkit.course.tour.failure import StepFailed
from labkit.course.tour.run import Run, State
from labkit.figures.guide import Guide, Narration
from labkit.nodes.facts import Violation
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call, System
from labkit.runs.derived_facts import Derive
from labkit.runs.network import Link
from labkit.support.state.declaration import Show

Action = Callable[[Run], Awaitable[str]]
RequestTexts = tuple[str, str] | tuple[str, str, bool]
VIEWS = ("messages", "tables", "ring")
STATE_ERRORS = (LookupError, AttributeError, TypeError, ValueError)
"""A node that is down or still starting lacks attributes, and a wrong program may have any value in them."""


class TourStep(NamedTuple):
    """A step of a tour. `title` is also the caption of its button."""

    title: str
    action: Action
    expects_violation: bool
    checks: Sequence[str] = ()
    shows: Sequence[str] = ("messages",)


@dataclass(eq=False)
class Script:
    """A tour's settings and steps. ``Tour`` has a complete example."""

    name: str  # of the recording's file
    title: str
    introduction: str
    system: System
    _: KW_ONLY
    needs: Sequence[str] = ()  # the ids of the exercises whose code the system runs

    # Passed on to the cluster.
    link: Link = field(default_factory=Link)
    time_scale: float = 1.0
    seed: int = 0
    derive: Sequence[Derive] = ()

    # The contents of the panel that shows the cluster.
    shown: Sequence[NodeId] = ()  # the nodes and clients to draw; by default, all nodes
    display: Callable[[NodeId, State, Show], None] | None = None  # replaces the nodes' ``__display__``
    card: Callable[[NodeId, State], Mapping[str, object]] | None = None  # the texts on a member's card
    request: Callable[[Operation], RequestTexts] | None = None  # words a client's call and its result
    monitor: Callable[[Any], Mapping[NodeId, State]] | None = None  # derives node states from the messages
    example: Call | None = None  # the operation that prefills the client form
    operations: Mapping[str, tuple[Any, Any]] = field(default_factory=dict)  # the form's ``FormRules``
    field_labels: tuple[str, str] = ("key", "value")
    heading: str = "Replicas"  # the title of the state tables
    monitor_reads_disks: bool = False  # whether `monitor` reports a crashed node's disk as its state

    explain: Callable[[Run, Violation], StepFailed | None] | None = None  # may reword a violation
    shows_flaw: bool = False  # the protocol is wrong on purpose, so the end is not shown as a success
    steps: list[TourStep] = field(default_factory=list, init=False)

    def step(
        self,
        title: str,
        *,
        expects_violation: bool = False,
        checks: Sequence[str] = (),
        shows: Sequence[str] = ("messages",),
    ) -> Callable[[Action], Action]:
        """Add a step: an ``async`` function that acts on a ``Run``, and returns two sentences of narration.

        A violated invariant ends the tour, unless this step or an earlier one `expects_violation`. If the
        step fails, the tour suggests running the checks whose ids are in `checks`, or else ``check_ids``.
        The step `shows` one or more of "messages", "tables" and "ring".
        """
        if not shows or not set(shows) <= set(VIEWS):
            raise ValueError(f"shows must list one or more of {VIEWS}, but it is {shows!r}")

        def add(action: Action) -> Action:
            self.steps.append(TourStep(title, action, expects_violation, checks, shows))
            return action

        return add

    @property
    def check_ids(self) -> Sequence[str]:
        """The exercises that the tour runs or, for a project, the milestones that its steps name."""
        if self.needs:
            return self.needs
        return sorted({check_id for step in self.steps for check_id in step.checks})

    def new_guide(self, introduction: Narration, caveat: str) -> Guide:
        """Return the bar with the narration and the button. `caveat` is a warning to show in it, if any."""
        titles = [step.title for step in self.steps]
        return Guide(titles, introduction, caveat=caveat, shows_flaw=self.shows_flaw)

    def path_in(self, lab: Lab) -> Path:
        """Return the path of the tour's recording."""
        return lab.folder / "recorded" / f"{self.name}.json"
