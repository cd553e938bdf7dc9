"""``LiveTour``: a cluster panel that runs a tour's steps, and narrates them.

Between steps, the learner may inject faults. The next step first undoes them, so that it starts from the
faults that the script left. The panel's fault controls are disabled while a step runs.

The *script* (script.py) declares the steps, and each step acts through a ``Run`` (run.py). The *guide* is the
bar with the narration and the button. A script's *monitor*, if it has one, derives the nodes' state from
their messages. A *reveal* is the outcome of a question that the learner was asked to predict.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import asdict
from typing import Any

from labkit.cluster import Cluster, ClusterError
from labkit.cluster.idle import when_idle
from labkit.cluster.waiting import waiting
from labkit.figures.guide import Narration, listed
from labkit.figures.panel import Panel
from labkit.figures.panel_nodes import state_tables
from labkit.figures.replicas import Element
from labkit.figures.spacetime import SpaceTime
from labkit.figures.tour import Transcript
from labkit.loading.bundle import Bundle
from labkit.nodes import stops
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.message import NodeId
from labkit.notebook.display.shell import notebook_shell
from labkit.notebook.start_cluster import only_cluster
from labkit.notebook.tour.diagram import before_violation, start_of_step
from labkit.notebook.tour.failure import StepFailed, Stopped, advice, raised, violated
from labkit.notebook.tour.faults import Faults, restore
from labkit.notebook.tour.recording import RecordedTour, revealed
from labkit.notebook.tour.run import Run, State
from labkit.notebook.tour.script import Script, Step
from labkit.notebook.tour.tables import displayed, labelled_as_disk, marked_cells, monitored
from labkit.state.conflicts import Conflict
from labkit.state.replicas import Replica

LONG_WAIT_S = 2
"""A step that has waited this long says what it is waiting for."""
FATAL = (RAISED, STORM, UNWRITTEN)
"""The violations after which no tour can continue."""
FREE_PLAY = "You can now play freely: click a node to kill its process, or a link to cut it."
EDITED_BEFORE_START = "You have edited your code, so the button first starts new processes."
EDITED_SINCE_START = (
    "This run has your code from before your latest edit. Run this cell again for the new code."
)
FREE_PLAY_TITLE = "Free play"


class LiveTour(Panel):
    """A tour on real processes. Display it to click through it, or await ``next`` or ``play``.

    ``cluster`` is its cluster, and ``steps`` has the narration of each step so far. `caveat` returns
    a warning about the program that runs, or "". `is_outdated` says whether it has been edited since.
    """

    def __init__(
        self,
        script: Script,
        program: Callable[[], Bundle],
        caveat: Callable[[Bundle], str] = lambda _bundle: "",
        is_outdated: Callable[[Bundle], bool] = lambda _bundle: False,
    ) -> None:
        self._script = script
        self._program = program
        self._caveat = caveat
        self._is_outdated = is_outdated
        self._cells_run = _cells_run()
        self._loop = asyncio.get_running_loop()
        self._action: asyncio.Task[None] | None = None
        self._stage = 0  # counts the button's actions, so that a stale click can be recognized
        super().__init__(self._new_cluster(), shown=script.shown, example=script.example)
        self._reset()

    @property
    def steps(self) -> list[Narration]:
        """The narration of each step so far."""
        return self._guide.steps

    @property
    def passed(self) -> bool:
        """Whether all steps have run, with the outcomes of a correct program."""
        return bool(self.steps) and self.steps[-1].tone == "passed"

    @waiting
    async def next(self) -> None:
        """Run the next step, as the tour's button does. Use with ``await``."""
        self._notice_changes()
        if self._guide.has_next and not self._guide.is_running:
            await self._advance()

    @waiting
    async def play(self) -> None:
        """Run the remaining steps, and stop the processes. Use with ``await``."""
        try:
            while self._guide.has_next:
                await (asyncio.sleep(self.tick_s) if self._guide.is_running else self.next())
        finally:
            self._was_played = True
            self.close()

    def diagram(self) -> SpaceTime:
        """Draw the events that led to a violation, or else the beginning of the latest step."""
        if self._violation:
            return before_violation(self.cluster.trace, self._violation)
        return start_of_step(self.cluster.trace, self._began_ms * 1000 * self.cluster.time_scale)

    def close(self) -> None:
        """Stop the processes."""
        self.cluster.close()
        self._update_widget()

    # -- what a Run uses ------------------------------------------------------------------------

    def states(self, ids: Iterable[NodeId] = ()) -> dict[NodeId, State]:
        """Return the state of the members that are up, from the monitor if there is one."""
        up = [node_id for node_id in ids or self.nodes if self.cluster.is_up(node_id)]
        monitor = self._script.monitor
        observed = monitor(self.cluster) if monitor else self.cluster.observations(*up)
        return {node_id: observed[node_id] for node_id in up if observed.get(node_id)}

    def require_healthy(self) -> None:
        """Raise StepFailed if the processes have stopped, or the program has violated an invariant."""
        if self.is_over:
            raise Stopped("The processes were stopped before this step ended.")
        violation = self._violation = self._violation or self.cluster.violation
        if not violation:
            return
        if violation.rule in FATAL:
            raise violated(violation)
        if not self._expects_violation:
            explain = self._script.explain
            explanation = explain(self._run, violation) if explain else None
            raise explanation or violated(violation)

    def report_wait(self, what: str, waited_s: float) -> None:
        """Keep the panel current while a step waits, and say what a long wait is for."""
        self._refresh_soon()
        if waited_s > LONG_WAIT_S:
            self._guide.begin(f"Waiting for {what}…")

    # -- steps ----------------------------------------------------------------------------------

    def _new_cluster(self) -> Cluster:
        script = self._script
        bundle = self._program()
        options = {"link": script.link, "seed": script.seed, "time_scale": script.time_scale}
        cluster: Cluster = only_cluster(
            bundle, script.system, launcher="either", derive=script.derive, **options
        )
        return cluster

    def _reset(self) -> None:
        """Put the tour before its first step, on a cluster that has just started."""
        script = self._script
        self._close_when_idle(self.cluster)
        caveat = self._caveat(self.cluster.bundle)
        self._guide = script.new_guide(Narration(script.title, script.introduction), caveat)
        self._run = Run(self.cluster, self)
        self._began_ms = 0.0  # when the latest step began
        self._has_stopped = False
        self._was_played = False  # by ``play``, after which the tour displays as a recording

        # The cluster as the latest step left it. Any difference from this is the learner's doing.
        self._faults = Faults.of(self.cluster)
        self._script_link_changes: list[tuple[Any, ...]] = []
        self._actions_seen = 0
        self._learner_interfered = False

        self._first_failure: StepFailed | None = None
        self._marked_cells: list[Conflict] = []
        self._expects_violation = False

        self.snapshots: list[dict[str, Any]] = [{"panel": self._snapshot(), "caveat": caveat}]

    async def _advance(self) -> None:
        """Do what the button says. The first step replaces processes that have stopped or run old code."""
        wants_step = self._guide.has_next
        starts_with_old_code = not self.steps and self._is_outdated(self.cluster.bundle)
        if self._has_stopped or starts_with_old_code or not wants_step:
            await self._restart()
        if wants_step and self._guide.has_next:
            await self._run_step()
        self._stage += 1
        self._update_widget()

    async def _run_step(self) -> None:
        """Run the next step, narrate its outcome, and add a snapshot for the recording."""
        guide = self._guide
        step = self._script.steps[len(self.steps)]
        guide.begin()
        self._expects_violation |= step.expects_violation
        self._began_ms = self.cluster.now_ms
        self._update_widget()

        notes: list[str] = []
        reveals: list[tuple[str, Any]] = []
        try:
            notes += self._undo_faults()
            reveals = self._run.begin_step()
            text = await self._act(step)
            self._succeed(text, notes + revealed(reveals))
        except Exception as error:  # a task has no cell in which to raise it
            with suppress(ValueError):  # a wrong program may have an outcome that is not an option
                notes += revealed(reveals)
            self._fail(step, self._as_failure(error), notes)
        except BaseException:
            guide.abandon(Narration(guide.shown.title, "This step was interrupted.", "notice"))
            raise

        self._update_caveat()
        self._faults = Faults.of(self.cluster)
        self._actions_seen = len(self.actions)
        narration = {"text": guide.shown.text, "tone": guide.shown.tone, "reveals": reveals}
        self.snapshots.append({"panel": self._snapshot(), **narration})

    async def _act(self, step: Step) -> str:
        """Run a step's action, remember its changes to the links, and return its narration."""
        first_change = len(self.cluster.link_changes)
        try:
            self.require_healthy()
            text = await step.action(self._run)
            self.require_healthy()
            return text
        finally:
            self._script_link_changes += self.cluster.link_changes[first_change:]

    def _succeed(self, text: str, notes: list[str]) -> None:
        is_last = len(self.steps) + 1 == len(self._script.steps)
        if not is_last:
            self._guide.finish(text, "", notes)
        elif self._first_failure:
            earlier = self._narrated(self._first_failure)
            self._guide.finish(
                f"This step found no further harm, but an earlier one failed. {earlier}", "failed", notes
            )
        else:
            self._guide.finish(text, "passed", notes)

    def _fail(self, step: Step, failure: StepFailed, notes: list[str]) -> None:
        if isinstance(failure, Stopped):
            self._guide.finish(str(failure), "failed", notes)
            return
        failure.checks = failure.checks or step.checks or self._script.exercises
        self._first_failure = self._first_failure or failure
        self._expects_violation = True  # the later steps are there to show the harm
        self._marked_cells += marked_cells(failure.marks, self._replicas())
        if self._learner_interfered:
            notes.append("Your own faults may have caused this. Restart the tour to run it without them.")
        self._guide.finish(self._narrated(failure), "failed", notes, continues=failure.continues)

    def _narrated(self, failure: StepFailed) -> str:
        if not failure.checks:
            return str(failure)
        return f"{failure}\n{advice(failure.checks)}"

    def _as_failure(self, error: Exception) -> StepFailed:
        """Explain an exception from a step by its most basic cause."""
        if self.is_over:
            return Stopped("The processes were stopped before this step ended.")
        if self._violation and self._violation.rule in FATAL:
            return violated(self._violation)
        if exceptions := self._run.events("error"):
            return raised(exceptions[0].data)
        if isinstance(error, StepFailed):
            return error
        if isinstance(error, ClusterError):
            return Stopped(str(error))
        return StepFailed(f"The tour cannot continue from this state ({type(error).__name__}: {error}).")

    def _undo_faults(self) -> list[str]:
        """Undo the learner's faults. Return a note about that, if there were any."""
        undone = restore(self.cluster, self._faults, self._script.link, self._script_link_changes)
        return [f"Before this step, the tour {listed(undone)}."] if undone else []

    def _update_caveat(self) -> None:
        self._cells_run = _cells_run()
        if self._is_outdated(self.cluster.bundle):
            self._guide.caveat = EDITED_SINCE_START if self.steps else EDITED_BEFORE_START
        else:
            self._guide.caveat = self._caveat(self.cluster.bundle)

    def _notice_changes(self) -> None:
        """Replace a narration that no longer describes the cluster."""
        guide = self._guide
        if guide.is_running or self._was_played or self._has_stopped:
            return
        if self.is_over:
            self._announce_stop("The cluster was closed, or another cell started a new one.")
            return

        changes = Faults.of(self.cluster).changes_since(self._faults)
        has_used_panel = len(self.actions) != self._actions_seen
        if changes or has_used_panel or guide.shown.title == FREE_PLAY_TITLE:
            self._learner_interfered = True
            guide.shown = Narration(FREE_PLAY_TITLE, self._free_play_text(changes))

    def _free_play_text(self, changes: list[str]) -> str:
        if not changes:
            return "The panel shows the effect of your actions."
        since = "last step" if self.steps else "start"
        text = f"Since the {since}, {listed(changes)}."
        if self._guide.has_next:
            text += " The next step first undoes your faults."
        return text

    def _announce_stop(self, reason: str) -> None:
        self._has_stopped = True
        guide = self._guide
        script = self._script
        if guide.has_next and not self.steps:  # as after Run All, if a later cell starts a cluster
            note = f"{reason} The processes below have stopped, so the button first starts new ones."
            guide.shown = Narration(script.title, script.introduction, notes=(note,))
        else:
            text = f"{reason} Restart the tour to get new processes."
            guide.abandon(Narration("The processes have stopped", text, "notice"))

    def _close_when_idle(self, cluster: Cluster) -> None:
        def expire(reason: str) -> None:
            if not cluster.is_closed:
                self._announce_stop(reason)
                self.close()

        when_idle(lambda: cluster.used_at, expire)

    async def _restart(self) -> None:
        self._guide.abandon(Narration(self._script.title, "Starting new processes…"))
        self._has_stopped = True
        self._guide.is_running = True
        self._update_widget()
        await asyncio.sleep(self.tick_s)  # let the widget show that, since starting blocks the event loop
        try:
            self._attach(self._new_cluster())
            self._reset()
        except Exception as error:
            self._guide.abandon(Narration("The processes did not start", str(error), "failed"))
        self._show_progress()

    # -- the panel ------------------------------------------------------------------------------

    def look(self) -> dict[str, Any]:
        """Return the panel's state, with the guide. This does not count as using the cluster."""
        used_at = self.cluster.used_at
        guide = self._guide
        if self._cells_run != _cells_run():
            self._update_caveat()
        with stops.ignored():
            self._notice_changes()
            state = super().look()
        self.cluster.used_at = used_at

        has_failed = guide.shown.tone == "failed" and bool(self.steps)
        extra_buttons = [("Show the run's diagram", "diagram")] if has_failed or self._violation else []
        state["link"] = self._link_settings()
        state["caption"] = "Live, on Ray" if self.cluster.is_on_ray else "Live, on plain processes"
        return state | {
            "guide": guide.bar(others=extra_buttons, invitation=self._invitation()),
            "stage": self._stage,
            "isRunning": guide.is_running,
        }

    def _state(self, replicas: dict[str, Replica]) -> dict[str, Any]:
        state = super()._state(replicas)
        if self._first_failure:
            state["violation"] = ""  # the guide says what went wrong
        return state

    def _invitation(self) -> str:
        if self._guide.shown.tone != "passed" or self.is_over:
            return ""
        if self._script.exercises and not self._guide.caveat:
            return f"One run cannot show every bug. {FREE_PLAY}"
        return FREE_PLAY

    def _link_settings(self) -> dict[str, float]:
        """Return the values for the sliders, since steps and their restoration also change the links."""
        link = asdict(self._script.link)
        for method, ends, changes in self.cluster.link_changes:
            if method == "set_link" and not all(ends):
                link |= changes
        return {"delay_ms": sum(link["delay_ms"]) / 2, "loss": link["loss"]}

    def _snapshot(self) -> dict[str, Any]:
        """Return the panel's state for a recording. If there is a monitor, it has nothing of the nodes."""
        with stops.ignored():
            state = self._state(self._shown_replicas(with_own_state=self._script.monitor is None))
        return state | {"lines": [], "flights": [], "actions": [], "link": {**self.link}, "isOver": False}

    def _replicas(self) -> dict[str, Replica]:
        return self._shown_replicas(with_own_state=True)

    def _shown_replicas(self, with_own_state: bool) -> dict[str, Replica]:
        self._read_trace()
        script = self._script
        empty = {node_id: Replica({}, status=self.status[node_id]) for node_id in self.nodes}
        replicas = super()._replicas() if with_own_state else empty
        if script.monitor:
            derived = script.monitor(self.cluster)
            replicas = {
                node_id: monitored(replica, derived.get(node_id, {})) for node_id, replica in replicas.items()
            }
        if script.display:
            replicas = {
                node_id: displayed(node_id, replica, script.display) for node_id, replica in replicas.items()
            }
        return replicas

    def _tables(self, replicas: dict[str, Replica]) -> Element | None:
        if self._script.monitor_reads_disks:
            replicas = {node_id: labelled_as_disk(replica) for node_id, replica in replicas.items()}
        return state_tables(replicas, self.members, self._script.heading, self._marked_cells)

    def apply(self, command: dict[str, Any]) -> None:
        """Run a command from the widget."""
        name = command.get("do")
        if name == "alive":  # the widget's heartbeat does not count as using the cluster
            super().apply(command)
            return
        self.cluster.used_at = time.monotonic()
        self._notice_changes()
        if self._guide.is_running or (self._action and not self._action.done()):
            return
        if name == "diagram":
            self._widget.diagram = {} if self._widget.diagram else self.diagram().data()
        elif name != "tour":
            super().apply(command)
        elif command.get("given") == [self._stage]:  # otherwise, the click was meant for an earlier button
            self._action = self._loop.create_task(self._advance())
            self._show_progress()

    def _show_progress(self) -> None:
        if self._widget is not None:
            self._widget.diagram = {}
            self.start()

    def _update_widget(self) -> None:
        if self._widget is not None:
            picture = self._picture()
            self._widget.state = picture.state
            self._widget.save_as(picture.still(), picture._repr_mimebundle_())

    def _picture(self) -> Transcript:
        return Transcript(self.look(), repr(self))

    def _new_widget(self) -> Any:
        from labkit.figures.live import TourView, panel_view

        return panel_view(self, TourView)

    def _recorded(self) -> RecordedTour:
        notice = "This is a recording of the run that this cell made."
        return RecordedTour(self._script, self.snapshots, self.cluster, notice)

    def _repr_mimebundle_(self, **options: Any) -> Any:
        if self._was_played:
            return self._recorded()._repr_mimebundle_()
        return super()._repr_mimebundle_(**options)

    def __repr__(self) -> str:
        introduction = "" if self.steps else self._script.introduction
        return "\n".join(filter(None, [self._script.title, introduction, self._guide.text()]))


def _cells_run() -> int:
    shell = notebook_shell()
    return int(shell.execution_count) if shell else 0
