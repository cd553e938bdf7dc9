"""``LiveTour``: the widget in which a learner clicks through a tour of their program on real processes.

``Tour.start`` creates it from a script::

    tour = await replication.start()
    await tour.next()  # run one step, as the button does
    tour.steps[-1].text  # that step's narration

It is a cluster panel plus a guide. This module handles the clicks, and starts and stops the cluster.
``StepRunner`` runs the steps, and ``TourPanel`` shows the nodes.
"""

import asyncio
import time
from collections.abc import Callable
from dataclasses import asdict
from enum import Enum, auto
from typing import Any

from labkit.cluster import Cluster
from labkit.cluster.processes.idle import when_idle
from labkit.cluster.waiting import waiting
from labkit.course.tour.capture import excerpt, index_at
from labkit.course.tour.cards import state_cards
from labkit.course.tour.drawing import draw_step
from labkit.course.tour.panel import TourPanel
from labkit.course.tour.picture import picture_of
from labkit.course.tour.recording import RecordedTour
from labkit.course.tour.script import Script
from labkit.course.tour.step_runner import StepRunner
from labkit.figures.diagrams.spacetime import SpaceTime, spacetime
from labkit.figures.guide import Narration
from labkit.figures.tour import Transcript
from labkit.loading.bundle import Bundle
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.support.shell import notebook_shell
from labkit.testing.running.start_cluster import replace_cluster

FREE_PLAY = "Now break things yourself, below: click a node to kill its process, or a link to cut it."
EDITED_BEFORE_START = "You have edited your code, so the button first starts new processes."
EDITED_SINCE_START = (
    "This run has your code from before your latest edit. Run this cell again for the new code."
)
EVENTS_MAX = 2000


class TourPhase(Enum):
    """The state of a tour, which decides what the guide's button does. ``LiveTour._phase`` computes it.

    A tour normally alternates between READY and BUSY, once for each step, until it has ENDED.
    """

    READY = auto()  # the button runs the next step
    BUSY = auto()  # a step or a restart is in progress: clicks are ignored
    STOPPED = auto()  # the processes ended before the first step: the button starts new ones, and runs it
    ENDED = auto()  # the tour has passed, failed or lost its processes: the button restarts it


class LiveTour(TourPanel):
    """A tour on real processes. Display it to click through it, or await ``next`` or ``play``.

    - `program` returns the learner's current source code, as a ``Bundle``.
    - `caveat` returns a warning about such code, for example that it has failed a check, or "".
    - `is_outdated` says whether the learner has edited that code since.
    """

    def __init__(
        self,
        script: Script,
        program: Callable[[], Bundle],
        caveat: Callable[[Bundle], str] = lambda _bundle: "",
        is_outdated: Callable[[Bundle], bool] = lambda _bundle: False,
    ) -> None:
        self._load_program = program
        self._caveat_for = caveat
        self._is_outdated = is_outdated
        self._cells_run_at_caveat = _cells_run()
        self._loop = asyncio.get_running_loop()
        self._click_task: asyncio.Task[None] | None = None
        self._stage = 0  # counts steps and restarts; the widget sends it back with each click
        super().__init__(_start_cluster(script, program()), script)
        self._reset()

    def _reset(self) -> None:
        """Put the tour before its first step, on a cluster that has just started."""
        script = self._script
        self._close_when_idle(self.cluster)
        caveat = self._caveat_for(self.cluster.bundle)
        self._guide = script.new_guide(Narration(script.title, script.introduction), caveat)
        self._needs_new_cluster = False  # true once the guide has announced a stop or a restart
        self._shows_recording = False  # after ``play``, the finished run is displayed as slides
        self._runner = StepRunner(script, self, self._guide)
        self.clear_failures()
        self._slides: list[dict[str, Any]] = []
        self.snapshots: list[dict[str, Any]] = []
        """The slides for a ``RecordedTour``: one before the first step, and one after each step."""
        replicas = self.public_replicas()
        cards = state_cards(script, replicas, replicas)
        members = [asdict(cards[member][1]) for member in self.nodes]
        self._add_slide(
            {"panel": self.snapshot(), "caveat": caveat, "shows": ["members"], "members": members}
        )

    def _add_slide(self, snapshot: dict[str, Any]) -> None:
        self.snapshots.append(snapshot)
        self._slides = [*self._slides, {"guide": self._guide.bar(), "picture": picture_of(snapshot)}]

    def public_snapshots(self) -> list[dict[str, Any]]:
        """Return the snapshots without the timers, the disk writes and the program's own message classes."""
        given_classes = LocalProgram(self.cluster.bundle.without_answers().load().namespace).classes
        introduction, *steps = self.snapshots
        records = self._runner.records
        return [introduction] + [
            snapshot | {"step": snapshot["step"] and draw_step(records[number], given_classes).encoded()}
            for number, snapshot in enumerate(steps, 1)
        ]

    @property
    def _phase(self) -> TourPhase:
        if self._guide.is_running:
            return TourPhase.BUSY
        if not self._guide.has_next:
            return TourPhase.ENDED
        return TourPhase.STOPPED if self._needs_new_cluster else TourPhase.READY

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
        self._update_narration()
        if self._phase in (TourPhase.READY, TourPhase.STOPPED):
            await self._advance()

    @waiting
    async def play(self) -> None:
        """Run the remaining steps, and stop the processes. Use with ``await``."""
        try:
            while self._guide.has_next:
                if self._phase is TourPhase.BUSY:  # a click has already started a step
                    await asyncio.sleep(self.tick_s)
                else:
                    await self.next()
        finally:
            self._shows_recording = True
            self.close()

    def diagram(self, step: int | None = None) -> SpaceTime:
        """Draw the events that led to a violation, or else the beginning of the latest step.

        With the number of a `step`, draw its beginning, unless that would leave out its violation.
        """
        record = self._runner.records.get(len(self.steps[:step]))
        trace = self.cluster.trace
        start_us = record.began_us if record else 0
        first = index_at(trace, start_us)
        last = record.end if record else len(trace)
        end = first + EVENTS_MAX
        title = f"The first {EVENTS_MAX} events of the step"
        violation = self.known_violation
        if violation and (step is None or end <= violation.at < last):
            end = violation.at + 1
            start_us = trace[max(0, end - EVENTS_MAX)].time_us or 0
            title = "The events before the violation"
        elif last <= end:
            end = last
            title = "The events of the step"
        return spacetime(excerpt(trace, start_us, end), title=title, to_scale=True)

    def close(self) -> None:
        """Stop the processes."""
        self.cluster.close()
        self._update_widget()

    # -- clicks ---------------------------------------------------------------------------------

    def apply(self, command: dict[str, Any]) -> None:
        """Run a command from the widget, ``{"do": name, "given": arguments}``, unless a step is running.

        "tour" is the guide's main button, and "diagram" toggles the diagram. ``Panel`` handles the rest.
        """
        name = command.get("do")
        if name == "alive":  # the widget's heartbeat does not postpone the idle timeout
            super().apply(command)
            return
        self.cluster.used_at = time.monotonic()
        self._update_narration()
        is_handling_click = self._click_task is not None and not self._click_task.done()
        if self._phase is TourPhase.BUSY or is_handling_click:
            return

        if name == "diagram":
            self._widget.diagram = (
                {} if self._widget.diagram else self.diagram(*command.get("given", ())).data()
            )
        elif name == "tour":
            is_stale_click = command.get("given") != [self._stage]  # the tour has advanced since
            if not is_stale_click:
                self._click_task = self._loop.create_task(self._advance())
                self._hide_diagram_and_refresh()
        else:
            super().apply(command)

    async def _advance(self) -> None:
        """Do what the button says: run the next step, or restart a tour that has ended."""
        if self._guide.has_next:
            await self._run_step()
        else:
            await self._restart()
        self._stage += 1
        self._update_widget()

    async def _run_step(self) -> None:
        """Run the next step, on new processes if the current ones are gone or would start with old code."""
        starts_with_old_code = not self.steps and self._is_outdated(self.cluster.bundle)
        if self._needs_new_cluster or starts_with_old_code:
            await self._restart()
        if self._guide.has_next:  # after a failed restart, there is no next step
            snapshot = await self._runner.run_next(on_begin=self._update_widget, on_end=self._update_caveat)
            self._add_slide(snapshot)

    # -- starting and stopping the cluster ------------------------------------------------------

    async def _restart(self) -> None:
        """Start a new cluster with the learner's current code, and go back to the introduction."""
        self._guide.abandon(Narration(self._script.title, "Starting new processes…"))
        self._needs_new_cluster = True
        self._guide.is_running = True  # ``abandon`` made the phase ENDED; keep it BUSY while starting
        self._update_widget()
        await asyncio.sleep(self.tick_s)  # let the widget show that, since starting blocks the event loop
        try:
            self._attach(_start_cluster(self._script, self._load_program()))
            self._reset()
        except Exception as error:
            self._guide.abandon(Narration("The processes did not start", str(error), tone="failed"))
        self._hide_diagram_and_refresh()

    def _close_when_idle(self, cluster: Cluster) -> None:
        def expire(reason: str) -> None:
            if not cluster.is_closed:
                self._announce_stop(reason)
                self.close()

        when_idle(lambda: cluster.used_at, expire)

    def _announce_stop(self, reason: str) -> None:
        """Tell the learner that the processes are gone. The phase becomes STOPPED or ENDED."""
        self._needs_new_cluster = True
        guide = self._guide
        script = self._script
        if guide.has_next and not self.steps:  # as after Run All, if a later cell starts a cluster
            note = f"{reason} The processes below have stopped, so the button first starts new ones."
            guide.shown = Narration(script.title, script.introduction, notes=(note,))
        else:
            text = f"{reason} Restart the tour to get new processes."
            guide.abandon(Narration("The processes have stopped", text, tone="notice"))

    # -- display --------------------------------------------------------------------------------

    def look(self) -> dict[str, Any]:
        """Bring the guide up to date, and return the state that the widget draws."""
        used_at = self.cluster.used_at  # reading the nodes' state, below, resets this idle timer
        guide = self._guide
        if self._cells_run_at_caveat != _cells_run():  # a cell may have changed or checked the code
            self._update_caveat()
        with stops.ignored():  # the tour itself reports an unwritten exercise
            self._update_narration()
            state = super().look()
        self.cluster.used_at = used_at  # a refresh does not postpone the idle timeout

        return state | {
            "link": self.slider_values(),
            "caption": "Live, on Ray" if self.cluster.is_on_ray else "Live, on plain processes",
            "guide": guide.bar(invitation=self._free_play_invitation()),
            "hasEnded": bool(self.steps) and not guide.has_next,
            "isFreePlay": self._runner.free_play.is_shown,
            "stage": self._stage,
            "isRunning": guide.is_running,
        }

    def _update_caveat(self) -> None:
        self._cells_run_at_caveat = _cells_run()
        self._guide.is_outdated = self._is_outdated(self.cluster.bundle)
        if self._guide.is_outdated:
            self._guide.caveat = EDITED_SINCE_START if self.steps else EDITED_BEFORE_START
        else:
            self._guide.caveat = self._caveat_for(self.cluster.bundle)

    def _update_narration(self) -> None:
        """Between steps, replace a narration that no longer describes the cluster."""
        if self._phase is TourPhase.BUSY or self._shows_recording or self._needs_new_cluster:
            return
        if self.is_over:  # the cluster is closed
            self._announce_stop("The cluster was closed, or another cell started a new one.")
        else:
            self._runner.free_play.narrate()  # describe the learner's own actions, such as killing a node

    def _free_play_invitation(self) -> str:
        if self._guide.shown.tone != "passed" or self.is_over:
            return ""
        if self._script.check_ids and not self._guide.caveat:
            return f"One run cannot show every bug. {FREE_PLAY}"
        return FREE_PLAY

    def _hide_diagram_and_refresh(self) -> None:
        if self._widget is not None:
            self._widget.diagram = {}
            self.start()  # the periodic refresh of the panel

    def _update_widget(self) -> None:
        """Send the current state to the widget, and update the static output that the notebook saves."""
        if self._widget is not None:
            picture = self._picture()
            with self._widget.hold_sync():
                self._widget.slides = self._slides
                self._widget.state = picture.state
            static_html = picture.still()
            self._widget.save_as(static_html, picture._repr_mimebundle_())

    def _picture(self) -> Transcript:
        return Transcript(self.look(), repr(self), self._slides, self._guide)

    def _new_widget(self) -> Any:
        from labkit.figures.live import TourView, panel_view

        widget = panel_view(self, TourView)
        widget.set_trait("slides", self._slides)
        return widget

    def _recorded(self) -> RecordedTour:
        notice = "This is a recording of the run that this cell made."
        return RecordedTour(self._script, self.snapshots, self.cluster, notice)

    def _repr_mimebundle_(self, **options: Any) -> Any:
        if self._shows_recording:
            return self._recorded()._repr_mimebundle_()
        return super()._repr_mimebundle_(**options)

    def __repr__(self) -> str:
        introduction = "" if self.steps else self._script.introduction
        return "\n".join(filter(None, [self._script.title, introduction, self._guide.text()]))


@stops.muted()  # a tour explains its cluster's failures itself
def _start_cluster(script: Script, bundle: Bundle) -> Cluster:
    """Close the notebook's previous cluster, and start one on either Ray or plain processes."""
    cluster: Cluster = replace_cluster(
        bundle,
        script.system,
        launcher="either",
        derive=script.derive,
        link=script.link,
        seed=script.seed,
        time_scale=script.time_scale,
    )
    return cluster


def _cells_run() -> int:
    shell = notebook_shell()
    return int(shell.execution_count) if shell else 0
