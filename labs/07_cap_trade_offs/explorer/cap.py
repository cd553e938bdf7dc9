"""``cap_explorer()``: connects a session to the widget, and offers the same actions in Python."""

from __future__ import annotations

import asyncio
import threading
import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from typing import Any

from labkit.figures import Narration, image, markup, narration_html
from labkit.testing import (
    close_cluster,
    has_processes,
    is_strict,
    loading,
    on_next_cluster,
    watched,
    when_idle,
)

from . import page
from .deployment import StoreError
from .lessons import CHOICES
from .metrics import Report, Request
from .picture import Picture
from .regions import ASIA, checked, link_between, links_around, listed
from .session import DEMO_AP, DEMO_CP, TICK_MS, Contender, Session, Ticks
from .stages import stage
from .stores import StoreLike
from .tour import STOPS, Tour, narrate

PROGRESS_INTERVAL_S = 3
STARTING = "Starting one process for each replica and client. This can take a minute."
BEFORE_START = (
    "Each replica and each client gets a process of its own, 20 in all. Starting them can take a minute."
)
CLICK_A_LINK = " Click a link to cut it."
FREE_PLAY = Narration(
    "Explore on your own",
    "Cut off some regions, write on one side, and read on the other. "
    f"Each link shows its round-trip time.{CLICK_A_LINK}",
)


def cap_explorer(
    cp: StoreLike | None = None,
    ap: StoreLike | None = None,
    *,
    on: str = "simulator",
    cp_name: str | None = None,
    ap_name: str | None = None,
) -> CapExplorer:
    """Show a CP store and an AP store side by side in five regions.

    - `cp`, `ap`: stores to run instead of the demonstration stores, such as ``STORES["majority"]`` or
      ``raft_store()``. The map shows the price in a replica's attribute `data`, `kept` or `value`. It counts
      replies if the class that collects them has a class method ``quorum_sizes(kind)``, which returns the
      quorum of each phase of a "read" or a "write", such as ``(3, 3)``.
    - `on`: "simulator", or "ray" for one process per replica and per client, 20 in all. They run until
      you press "Stop processes", call ``close()``, start another cluster, or leave them alone for ten minutes.
      With "processes", they start at the first click, on Ray if it is available.
    - `cp_name`, `ap_name`: the headings of the two stores.
    """
    if on in ("ray", "processes") and loading():  # every check reloads the learner's own cells
        on = "simulator"
    if on == "processes" and not has_processes():
        print("Real processes are disabled or unavailable here, so this explorer runs in the simulator.")
        on = "simulator"
    contenders = _contender(cp, cp_name, DEMO_CP), _contender(ap, ap_name, DEMO_AP)
    if on == "ray":
        print(STARTING)
        close_cluster()
        explorer = CapExplorer(Session(*contenders, on))
        explorer._stop_when_unused()
        return explorer
    if on != "processes":
        return CapExplorer(Session(*contenders, on))
    explorer = CapExplorer(Session(*contenders), on)
    explorer._stop("The CAP explorer on real processes", BEFORE_START, "Start the processes")
    if is_strict():
        explorer._play_through()
    return explorer


def _contender(store: StoreLike | None, name: str | None, default: Contender) -> Contender:
    if store is None:
        return Contender(name or default.name, default.description, default.store)
    client = getattr(getattr(store, "client", None), "__name__", "")
    return Contender(name or default.name, f"plugged in ({client})", store)


class CapExplorer:
    """The explorer. Display it to click through it, or call its methods; both act on the same session."""

    def __init__(self, session: Session, on: str = "") -> None:
        self.session, self._on = session, on or session.on
        self._tour = Tour(session)
        self._start_caption, self._is_played = "", False
        self._is_free_play = False
        self._earlier: dict[int, str] = {}  # the stage of each step that the learner has left, by its number
        self._steps_back = 0
        self._queue: deque[Ticks] = deque()
        self._commands = 0
        self._widget: Any = None
        self._task: asyncio.Task[None] | None = None

    @property
    def cp(self) -> Report:
        """The measurements of the left store so far."""
        return self.session.sides[0].report

    @property
    def ap(self) -> Report:
        """The measurements of the right store so far."""
        return self.session.sides[1].report

    def write(self, region: str) -> list[Request | None]:
        """Write the next price in a region. Returns the outcome in each store."""
        self.perform("write", region)
        return [self.session.outcome(side) for side in self.session.sides]

    def read(self, region: str) -> list[Request | None]:
        """Read the price in a region. Returns the outcome in each store."""
        self.perform("read", region)
        return [self.session.outcome(side) for side in self.session.sides]

    def isolate(self, *regions: str) -> None:
        """Cut these regions off from the others, and restore all other links."""
        self.perform("isolate", *regions)

    def heal(self) -> None:
        """Restore all links."""
        self.perform("heal")

    def perform(self, *command: str) -> None:
        """Run one of the view's commands to its end, after any that were clicked before."""
        self._queue.append(self._ticks(command))
        try:
            while self._queue:
                self.session.finish(self._queue.popleft())
        finally:
            self._redraw()

    def tour(self, until: str = "verdict") -> Tour:
        """Run the guided tour on the same stores in a separate, simulated session.

        By default, it ends with the verdict on the partition. ``tour("race")`` adds the step without one.
        """
        return Tour(Session(*self.session.contenders)).run(until)

    def picture(self) -> Picture:
        """The current state as a static picture; ``picture().save("cap.svg")`` writes it to a file."""
        return Picture(self.session, self._tour.guide.shown.title)

    def preview(self) -> Picture:
        """The tour's read in Singapore during the partition: what a saved notebook shows."""
        return Picture(self.tour("read").session, "The CAP explorer: write in Amsterdam, read in Singapore")

    def close(self) -> None:
        """Stop the stores, and their processes if they run on Ray."""
        self._queue.clear()
        if not self.session.is_closed:
            self._stop("Stopped", "Run the cell again to start a new explorer.")

    def html(self) -> str:
        """The live view as it is now."""
        is_guided = not self._is_free_play and (self._tour.stop is None or not self.session.is_closed)
        shown = stage(self._tour) if is_guided else ""
        if is_guided and self._steps_back:
            shown = self._earlier[self._step_number]
        return page.render(
            self.session, self._bar(), shown, commands=self._commands, is_busy=bool(self._queue)
        )

    @property
    def _step_number(self) -> int:
        """The number of the finished step that the learner is looking at."""
        return len(self._tour.steps) - self._steps_back

    def _bar(self) -> str:
        """During the tour, the guide only sets the scene. The outcome appears below the picture."""
        tour, guide = self._tour, copy(self._tour.guide)
        if self.session.is_closed:
            return guide.html(self._start_caption)
        if self._is_free_play:
            return guide.html("Reset for the tour")
        if self._steps_back:
            guide.steps = guide.steps[: self._step_number]
            guide.shown = Narration(guide.steps[-1].title, STOPS[self._step_number - 1].setup)
        elif tour.stop:
            guide.shown = Narration(guide.shown.title, tour.stop.setup)

        others = [("Back", "back")] if self._step_number > 1 else []
        if guide.has_next:
            others.append(("Skip the tour", "reset"))
        if self.session.on != "simulator":
            others.append(("Stop processes", "close"))
        is_asking = tour.is_asking and not self._steps_back
        if is_asking:  # the two answers replace the button for the next step
            guide.abandon(guide.shown)
        return markup(guide.bar("" if is_asking else FREE_PLAY.title, others))

    def _stop(self, title: str, text: str, start_caption: str = "") -> None:
        """Stop the stores. With a `start_caption`, the next command starts new processes."""
        self.session.close()
        self._tour.guide.abandon(Narration(title, text))
        self._start_caption = start_caption
        self._steps_back = 0
        self._redraw()

    def _start_processes(self) -> Ticks:
        self._start_caption = ""
        self._tour.guide.abandon(Narration("The CAP explorer on real processes", STARTING))
        yield
        with self._showing_elapsed_time():
            close_cluster()
            session = Session(*self.session.contenders, self._on)
        self.session = session
        self._tour, self._is_free_play = Tour(self.session), False
        self._stop_when_unused()

    @contextmanager
    def _showing_elapsed_time(self) -> Iterator[None]:
        """Count the seconds in the guide. This takes a thread, because the start blocks the event loop."""
        has_ended = threading.Event()
        title, started_s = self._tour.guide.shown.title, time.monotonic()

        def count() -> None:
            while not has_ended.wait(PROGRESS_INTERVAL_S):
                text = f"{STARTING} Still starting after {time.monotonic() - started_s:.0f} s…"
                self._tour.guide.abandon(Narration(title, text))
                self._redraw()

        thread = threading.Thread(target=count, daemon=True)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()

    def _stop_when_unused(self) -> None:
        """Stop the processes when they are idle, or when another cell starts a cluster."""
        session = self.session

        def suspend(reason: str) -> None:
            if not session.is_closed:
                self._queue.clear()
                self._stop("The processes have stopped", reason, "Restart the tour")

        on_next_cluster(lambda: suspend("Another cell started a new cluster."))
        with suppress(RuntimeError):  # a script has no event loop
            when_idle(lambda: max(side.deployment.run.used_at for side in session.sides), suspend)

    def _play_through(self) -> None:
        """Start the processes, run the whole tour, and stop them."""
        try:
            self.perform("reset")
            self._tour.run(STOPS[-1].name)
        finally:
            self._is_played = True
            self.session.close()

    def _ticks(self, command: Sequence[str]) -> Ticks:
        """Run a command, and let the guide explain it."""
        self._commands += 1
        if tuple(command) == ("back",):
            if self._step_number > 1 and not (self._is_free_play or self.session.is_closed):
                self._steps_back += 1
            return
        if tuple(command[:1]) == ("tour",) and self._steps_back:
            self._steps_back -= 1
            return

        self._steps_back = 0
        is_past_the_end = tuple(command) == ("tour",) and not self._tour.next_stop
        is_restart = is_past_the_end and self._is_free_play
        is_reset = is_past_the_end or tuple(command) == ("reset",)
        if self._start_caption:
            yield from self._start_processes()
            if is_reset:
                return
        self.session.require_open()
        if is_reset:
            self.session.reset()
            self._tour = Tour(self.session)
            self._is_free_play = not is_restart
            if self._is_free_play:
                self._tour.guide.shown = FREE_PLAY
        elif tuple(command) == ("tour",):
            self._is_free_play = False
            yield from self._advance()
        elif tuple(command) in [("tour", choice) for choice in CHOICES]:
            if self._tour.is_asking:  # ignore the second half of a double click
                self._tour.choice = command[1]
                yield from self._advance()
        else:
            title, ticks = self._action(command)
            self._is_free_play = True
            self._tour.guide.abandon(Narration(title, "Running…"))
            yield from ticks
            self._tour.guide.abandon(Narration(title, narrate(self.session)))

    def _advance(self) -> Ticks:
        """Run the next step. Keep the current one's view for Back, because a session cannot be rewound."""
        self._earlier[self._step_number] = stage(self._tour, is_answered=True)
        yield from self._tour.advance()

    def _action(self, command: Sequence[str]) -> tuple[str, Ticks]:
        session = self.session
        match command:
            case ["read", region]:
                return f"Read in {checked(region)}", session.read(region)
            case ["write", region]:
                return f"Write {session.next_value} in {checked(region)}", session.write(region)
            case ["isolate", *regions] if regions:
                return f"Isolate {listed(map(checked, regions))}", session.set_cuts(links_around(regions))
            case ["cut", *regions] if regions:
                cuts = session.cuts | links_around(regions)
                return f"Cut off {listed(regions)}", session.set_cuts(cuts)
            case ["asia"]:
                return "Cut off Asia", session.set_cuts(links_around(ASIA))
            case ["heal"]:
                return "Heal the network", session.set_cuts(frozenset())
            case ["toggle", one, other]:
                link = link_between(one, other)
                verb = "Restore" if link in session.cuts else "Cut"
                return f"{verb} the link between {one} and {other}", session.set_cuts(session.cuts ^ {link})
        raise ValueError(
            f"Unknown command {list(command)}. Use read REGION, write REGION, isolate REGION..., "
            "cut REGION..., toggle REGION REGION, asia, heal, tour, back or reset."
        )

    def _clicked(self, command: Sequence[str]) -> None:
        if list(command) == ["close"]:
            self.close()
        elif not self.session.is_closed or (self._start_caption and not self._queue):
            self._queue.append(self._ticks(command))
            if self._task is None or self._task.done():
                self._task = asyncio.get_running_loop().create_task(self._animate())

    async def _animate(self) -> None:
        """Run the clicked commands without blocking the kernel. The view then replays the last one."""
        while self._queue:
            try:
                with watched():
                    next(self._queue[0])
            except StopIteration:
                self._queue.popleft()
            except Exception as error:  # a task has no cell in which to raise it
                self._queue.clear()
                is_explained = isinstance(error, StoreError)
                text = str(error) if is_explained else f"{type(error).__name__}: {error}"
                did_not_start = self._on != "simulator" and self.session.is_closed
                self._stop("Stopped", text, "Try again" if did_not_start else "")
            if self._queue and self._on == "simulator":
                await asyncio.sleep(0)
            else:
                self._redraw()
                await asyncio.sleep(TICK_MS / 1000)

    def _redraw(self) -> None:
        if self._widget is None:
            return
        self._widget.html = self.html()
        if self._tour.guide.steps and not self._queue and not self.session.is_closed:
            self._widget.save_as(*self._transcript())

    def _transcript(self) -> tuple[str, dict[str, Any]]:
        """What a saved notebook shows once the tour has begun: as HTML, and in the other formats."""
        picture = self.picture()
        narration = narration_html(f"The CAP explorer\n{self._tour.guide.text()}")
        return narration + picture.still(), picture._repr_mimebundle_()

    def _repr_mimebundle_(self, **_: Any) -> Any:
        if self._is_played:
            return self.picture()._repr_mimebundle_()
        preview = self.preview()
        try:
            asyncio.get_running_loop()
            from .widgets import ExplorerWidget
        except ImportError, RuntimeError:  # no anywidget, or no event loop to serve clicks
            return preview._repr_mimebundle_()
        if self._widget is None:
            self._widget = ExplorerWidget(html=self.html())
            self._widget.on_msg(lambda _, command, __: self._clicked(command))
        if self._tour.guide.steps:
            return self._widget.bundle(*self._transcript())
        still = image(preview.svg(), preview.alt()) + page.STATIC_NOTE
        return self._widget.bundle(still, preview._repr_mimebundle_())

    def __repr__(self) -> str:
        return self.picture().text()
