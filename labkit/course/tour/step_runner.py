"""Run the steps of a tour on one cluster, and narrate their outcomes. ``LiveTour`` says when to run each.

A step acts on the cluster through a ``Run``. It returns its narration, such as "n2 is the new leader.", or
raises ``StepFailed``. Either text goes to the guide. A step may also *reveal* the outcome of a question that
the learner has predicted.
"""

import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict
from typing import Any, NamedTuple

from labkit.cluster import Cluster, ClusterError
from labkit.course.tour.capture import StepRecord, StepStart, record_step
from labkit.course.tour.drawing import draw_step
from labkit.course.tour.failure import ClusterStopped, StepFailed, advice, raised, violated
from labkit.course.tour.panel import TourPanel
from labkit.course.tour.recording import revealed
from labkit.course.tour.run import Drawing, Run, State
from labkit.course.tour.script import Script, TourStep
from labkit.figures.guide import Guide, Narration
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.handles import stops
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import listed
from labkit.runs.network import Link

LONG_WAIT_S = 2
"""A step that has waited this long says what it is waiting for."""
FATAL_RULES = (RAISED, STORM, UNWRITTEN)
"""The violations that end any tour: an exception in a handler, a message storm, or an unwritten exercise."""
STOPPED_EARLY = "The processes were stopped before this step ended."

Reveals = list[tuple[str, Any]]
"""The (prediction key, outcome) pairs that a step has revealed."""


class StepRunner:
    """One pass through the steps of `script`, on the cluster that `panel` shows."""

    def __init__(self, script: Script, panel: TourPanel, guide: Guide) -> None:
        self._script = script
        self._panel = panel
        self.guide = guide
        self._run = Run(panel.cluster, self)
        self._faults = ScriptedFaults(panel.cluster, script.link)
        self._first_failure: StepFailed | None = None
        self._expects_violation = False
        self.free_play = FreePlay(panel, guide, self._faults)
        self.drawing = Drawing()
        self.records: dict[int, StepRecord] = {}
        """The events and states of each step so far, by its number."""

    async def run_next(self, on_begin: Callable[[], None], on_end: Callable[[], None]) -> dict[str, Any]:
        """Run the next step between the two callbacks, and return a snapshot for the recording."""
        finished_count = len(self.guide.steps)
        step = self._script.steps[finished_count]
        self.guide.begin()
        self._expects_violation |= step.expects_violation
        self.drawing = Drawing()

        on_begin()
        start, reveals = await self._execute(step)
        on_end()

        self.free_play.step_ended()
        narration = self.guide.shown
        return {
            **self._views(step, start, has_failed=narration.tone == "failed"),
            "panel": self._panel.snapshot(),
            "text": narration.text,
            "tone": narration.tone,
            "reveals": reveals,
        }

    def _views(self, step: TourStep, start: StepStart, *, has_failed: bool) -> dict[str, Any]:
        """Return the part of a snapshot that describes the picture of the step that has just ended."""
        drawing = Drawing() if self._first_failure else self.drawing  # its author assumes correct code
        try:
            with stops.ignored():  # the tour itself reports an unwritten exercise
                record = record_step(self._script, self._panel, start, drawing, has_failed=has_failed)
            self.records[len(self.guide.steps)] = record
            picture = draw_step(record)
        except Exception as error:  # the narration must still appear
            warnings.warn(f"labkit could not draw {step.title!r}: {error!r}", RuntimeWarning, stacklevel=1)
            return {"shows": ["tables"], "step": None}
        shows = ["messages"] if has_failed else list(step.shows)
        if shows == ["messages"] and not picture.scene.moments:
            shows = ["tables"]
        return {"shows": shows, "step": picture.encoded() if "messages" in shows else None}

    def _step_start(self) -> StepStart:
        panel = self._panel
        return StepStart(
            panel.public_replicas(), panel.cuts, panel.cluster.now_ms * 1000 * self._script.time_scale
        )

    async def _execute(self, step: TourStep) -> tuple[StepStart, Reveals]:
        """Undo the faults that the learner has injected, run `step`, and narrate its outcome."""
        notes: list[str] = []
        reveals: Reveals = []
        start = self._step_start()
        try:
            if undone := self._faults.undo_learner_changes():
                notes.append(f"Before this step, the tour {listed(undone)}.")
                start = self._step_start()
            reveals = self._run.begin_step()  # the step appends to this list
            with self._faults.recording_link_changes():
                self.require_healthy()
                text = await step.action(self._run)
                self.require_healthy()
            self._finish_successful(text, notes + revealed(reveals))
        except Exception as error:  # after a click, no cell is running that could show the exception
            violation = self._panel.known_violation
            if violation and violation.rule in FATAL_RULES:  # a run with an exception has no outcome
                reveals.clear()
            with suppress(ValueError):  # a wrong program's outcome may be none of the question's options
                notes += revealed(reveals)
            self._finish_failed(step, self._as_failure(error), notes)
        except BaseException:
            self.guide.abandon(Narration(self.guide.shown.title, "This step was interrupted.", tone="notice"))
            raise
        return start, reveals

    # -- narration ------------------------------------------------------------------------------

    def _finish_successful(self, text: str, notes: list[str]) -> None:
        is_last = len(self.guide.steps) + 1 == len(self._script.steps)
        if not is_last:
            self.guide.finish(text, notes=notes)
        elif self._first_failure:
            self._panel.show_failure(())  # the earlier step's marks do not apply to this one
            earlier = _with_advice(self._first_failure)
            self.guide.finish(
                f"This step found no further harm, but an earlier one failed. {earlier}",
                tone="failed",
                notes=notes,
            )
        else:
            self.guide.finish(text, tone="passed", notes=notes)

    def _finish_failed(self, step: TourStep, failure: StepFailed, notes: list[str]) -> None:
        if isinstance(failure, ClusterStopped):  # the learner's program is not to blame
            self.guide.finish(str(failure), tone="failed", notes=notes)
            return
        self._record_failure(step, failure)
        if self.free_play.has_happened:
            notes.append("Your own faults may have caused this. Restart the tour to run it without them.")
        self.guide.finish(_with_advice(failure), tone="failed", notes=notes, continues=failure.continues)

    def _record_failure(self, step: TourStep, failure: StepFailed) -> None:
        """Remember a bug in the program for the rest of the tour, and mark it in the panel."""
        failure.checks = failure.checks or step.checks or self._script.check_ids
        self._first_failure = self._first_failure or failure
        self._expects_violation = True  # any later steps are there to show the bug's consequences
        self._panel.show_failure(failure.marks)

    def _as_failure(self, error: Exception) -> StepFailed:
        """Explain an exception from a step by its most basic cause."""
        if self._panel.is_over:
            return ClusterStopped(STOPPED_EARLY)
        if self._panel.known_violation and self._panel.known_violation.rule in FATAL_RULES:
            return violated(self._panel.known_violation)
        if exceptions := self._run.events("error"):
            return raised(exceptions[0].data)
        if isinstance(error, StepFailed):
            return error
        if isinstance(error, ClusterError):
            return ClusterStopped(str(error))
        return StepFailed(f"The tour cannot continue from this state ({type(error).__name__}: {error}).")

    # -- called by the Run, during a step -------------------------------------------------------

    def states(self, ids: Iterable[NodeId]) -> dict[NodeId, State]:
        return self._panel.states(ids)

    def leaders(self) -> list[NodeId]:
        return self._panel.leaders()

    def require_healthy(self) -> None:
        """Raise StepFailed if the processes have stopped, or the program has violated an invariant."""
        if self._panel.is_over:
            raise ClusterStopped(STOPPED_EARLY)
        violation = self._panel.poll_violation()
        if not violation:
            return
        if violation.rule in FATAL_RULES:
            raise violated(violation)
        if not self._expects_violation:
            explain = self._script.explain
            explanation = explain(self._run, violation) if explain else None
            raise explanation or violated(violation)

    def report_wait(self, what: str, waited_s: float) -> None:
        """Keep the panel current while a step waits, and say what a long wait is for."""
        self._panel.refresh_soon()
        if waited_s > LONG_WAIT_S:
            self.guide.begin(f"Waiting for {what}…")


def _with_advice(failure: StepFailed) -> str:
    """Return a failure's message, followed by the checks that may find the bug."""
    if not failure.checks:
        return str(failure)
    return f"{failure}\n{advice(failure.checks)}"


# -- narrating free play ---------------------------------------------------------------------------

TITLE = "Free play"


class FreePlay:
    """Notices the learner's actions on one cluster. `faults` tells the learner's faults from the script's."""

    def __init__(self, panel: TourPanel, guide: Guide, faults: ScriptedFaults) -> None:
        self._panel = panel
        self._guide = guide
        self._faults = faults
        self._actions_at_last_step = 0
        self.has_happened = False

    @property
    def is_shown(self) -> bool:
        """Whether the guide describes the learner's actions."""
        return self._guide.shown.title == TITLE

    def step_ended(self) -> None:
        """Attribute all changes from now on to the learner."""
        self._faults.accept_current()
        self._actions_at_last_step = len(self._panel.actions)

    def narrate(self) -> None:
        """If the learner has acted on the cluster since the last step, describe that in place of the step."""
        changes = self._faults.learner_changes()
        has_used_panel = len(self._panel.actions) != self._actions_at_last_step
        if changes or has_used_panel or self.is_shown:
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


# -- noticing and undoing the learner's faults -----------------------------------------------------

STATUS_PHRASES = {"down": "was killed", "paused": "is paused", "up": "is running again"}


class Faults(NamedTuple):
    """The faults of a cluster at one moment: each member's status and process, and the link changes."""

    status: dict[NodeId, str]
    pids: dict[NodeId, int]
    link_change_count: int
    cuts: frozenset[tuple[NodeId, NodeId]]

    @classmethod
    def of(cls, cluster: Cluster) -> Faults:
        """Return the cluster's current faults."""
        members = [member for member, _ in cluster.system.members]
        status = {member: _status(cluster, member) for member in members}
        pids = {member: cluster.pid_of(member) for member in members}
        return cls(status, pids, len(cluster.link_changes), frozenset(cluster.network.cuts))

    def changes_since(self, before: Faults) -> list[str]:
        """Describe the differences from `before`, as clauses."""
        clauses = []
        for member, status in self.status.items():
            if status != before.status[member] or self.pids[member] != before.pids[member]:
                clauses.append(f"{member} (process {self.pids[member]}) {STATUS_PHRASES[status]}")
        if self.link_change_count != before.link_change_count:
            clauses.append("the links have changed")
        return clauses


class ScriptedFaults:
    """The faults that a tour's own steps have injected into `cluster`, whose links began as `link`.

    Each step expects the cluster as the previous step left it. If step 1 cuts a link and the learner then
    kills n2, the tour restarts n2 before step 2, but leaves the link cut.

    A cluster logs each *link change* as a call on its network: (method name, arguments, keyword arguments).
    """

    def __init__(self, cluster: Cluster, link: Link) -> None:
        self._cluster = cluster
        self._initial_link = link
        self._expected = Faults.of(cluster)
        self._step_link_changes: list[tuple[Any, ...]] = []

    @contextmanager
    def recording_link_changes(self) -> Iterator[None]:
        """Attribute the link changes within the block to a step."""
        first = len(self._cluster.link_changes)
        try:
            yield
        finally:
            self._step_link_changes += self._cluster.link_changes[first:]

    def accept_current(self) -> None:
        """Expect the cluster's current faults from now on. Call this after each step."""
        self._expected = Faults.of(self._cluster)

    def learner_changes(self) -> list[str]:
        """Describe the changes since the last step, in clauses such as "the links have changed"."""
        return Faults.of(self._cluster).changes_since(self._expected)

    def undo_learner_changes(self) -> list[str]:
        """Undo the changes since the last step. Return a clause for each action, such as "restarted n2"."""
        now = Faults.of(self._cluster)
        clauses = []
        if now.link_change_count != self._expected.link_change_count:
            self._restore_links()
            clauses.append("restored the links")
        for member, status in self._expected.status.items():
            if status != now.status[member]:
                clauses.append(_restore_member(self._cluster, member, status))
        return clauses

    def _restore_links(self) -> None:
        cluster = self._cluster
        learner_changes = cluster.link_changes[self._expected.link_change_count :]

        # Healing all links briefly opens a step's partition, so prefer to heal only the learner's cuts.
        must_heal_all = any(method in ("heal", "slow") for method, *_ in learner_changes)
        if must_heal_all:
            cluster.heal()
        else:
            for source, destination in sorted(frozenset(cluster.network.cuts) - self._expected.cuts):
                cluster.network.heal(source, destination)
        cluster.set_link(**asdict(self._initial_link))

        # Repeat those of the steps' changes that were just overwritten.
        for method, arguments, keywords in self._step_link_changes:
            if must_heal_all or method == "set_link":
                getattr(cluster.network, method)(*arguments, **keywords)


def _status(cluster: Cluster, member: NodeId) -> str:
    if cluster.is_paused(member):
        return "paused"
    return "up" if cluster.is_up(member) else "down"


def _restore_member(cluster: Cluster, member: NodeId, status: str) -> str:
    """Bring a member back to `status` from a different one. Return a clause such as "restarted n2"."""
    if status == "down":
        cluster.crash(member)
        return f"killed {member}"
    if cluster.is_paused(member):
        cluster.resume(member)
        return f"resumed {member}"
    cluster.restart(member)  # does nothing if the member is running
    if status == "paused":
        cluster.pause(member)
        return f"paused {member}"
    return f"restarted {member}"
