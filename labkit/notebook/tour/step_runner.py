"""Run the steps of a tour on one cluster, and narrate their outcomes. ``LiveTour`` says when to run each.

A *tour* is a narrated run of the learner's program on real processes. Between its steps, the learner may
inject faults, which is called *free play*.

A step is an ``async`` function that acts on the cluster through a ``Run``. It returns its narration, such as
"n2 is the new leader.", or raises ``StepFailed``. Either text goes to the *guide*, the panel's bar with the
narration and the button. A step may also *reveal* the outcome of a question that the learner has predicted.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from labkit.cluster import ClusterError
from labkit.figures.guide import Guide, Narration, listed
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.message import NodeId
from labkit.notebook.tour.failure import ClusterStopped, StepFailed, advice, raised, violated
from labkit.notebook.tour.faults import ScriptedFaults
from labkit.notebook.tour.free_play import FreePlay
from labkit.notebook.tour.panel import TourPanel
from labkit.notebook.tour.recording import revealed
from labkit.notebook.tour.run import Run, State
from labkit.notebook.tour.script import Script, TourStep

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
        self.step_began_ms = 0.0
        """When the latest step began, on the cluster's clock."""

    async def run_next(self, on_begin: Callable[[], None], on_end: Callable[[], None]) -> dict[str, Any]:
        """Run the next step between the two callbacks, and return a snapshot for the recording."""
        finished_count = len(self.guide.steps)
        step = self._script.steps[finished_count]
        self.guide.begin()
        self._expects_violation |= step.expects_violation
        self.step_began_ms = self._panel.cluster.now_ms

        on_begin()
        reveals = await self._execute(step)
        on_end()

        self.free_play.step_ended()
        narration = self.guide.shown
        return {
            "panel": self._panel.snapshot(),
            "text": narration.text,
            "tone": narration.tone,
            "reveals": reveals,
        }

    async def _execute(self, step: TourStep) -> Reveals:
        """Undo the faults that the learner has injected, run `step`, and narrate its outcome."""
        notes: list[str] = []
        reveals: Reveals = []
        try:
            if undone := self._faults.undo_learner_changes():
                notes.append(f"Before this step, the tour {listed(undone)}.")
            reveals = self._run.begin_step()  # the step appends to this list
            with self._faults.recording_link_changes():
                self.require_healthy()
                text = await step.action(self._run)
                self.require_healthy()
            self._finish_successful(text, notes + revealed(reveals))
        except Exception as error:  # after a click, no cell is running that could show the exception
            with suppress(ValueError):  # a wrong program's outcome may be none of the question's options
                notes += revealed(reveals)
            self._finish_failed(step, self._as_failure(error), notes)
        except BaseException:
            self.guide.abandon(Narration(self.guide.shown.title, "This step was interrupted.", tone="notice"))
            raise
        return reveals

    # -- narration ------------------------------------------------------------------------------

    def _finish_successful(self, text: str, notes: list[str]) -> None:
        is_last = len(self.guide.steps) + 1 == len(self._script.steps)
        if not is_last:
            self.guide.finish(text, notes=notes)
        elif self._first_failure:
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
