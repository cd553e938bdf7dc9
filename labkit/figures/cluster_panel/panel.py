"""The kernel's side of ``labkit.panel(cluster)``: read the cluster, refresh the widget and apply commands.

At each tick while the widget is visible, a ``RefreshLoop`` calls ``step`` and sends the result to the widget.
The widget sends each click to ``apply``::

    panel.apply({"do": "node", "given": ["crash", "n1"]})
    panel.actions  # ["cluster.crash('n1')  # at 120 ms"], for the user to copy into a cell

`cluster` is a real ``Cluster``, a recording of one, or a ``Simulation``, which runs in slow motion.

The panel runs on the notebook's event loop, without threads, so a cell that waits must use ``await``.
"""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any, Protocol, Self

from labkit.figures.cluster_panel.client_form import ClientForm
from labkit.figures.cluster_panel.form_rules import FormRules
from labkit.figures.cluster_panel.node_summary import node_summary
from labkit.figures.cluster_panel.panel_commands import Commands
from labkit.figures.cluster_panel.panel_nodes import state_tables
from labkit.figures.cluster_panel.panel_state import FLIGHTS_MAX, PanelState, RecentActivity
from labkit.figures.cluster_panel.presets import preset_labels
from labkit.figures.html_tree import Element
from labkit.figures.replica_sources import replica_of
from labkit.figures.ring import ClusterFigure, ring_layout
from labkit.figures.theme import node_colours
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import ProgramError
from labkit.nodes.system import Call
from labkit.nodes.trace import Event
from labkit.support.state.replica_rows import Replica

SILENCE_MAX = 40
"""Refreshing stops after this many ticks without a heartbeat from a visible widget."""
BUSY_TICKS = 5
"""A busy cluster is refreshed only once in this many ticks, because polling slows its nodes down."""

NEWS_MAX = 100
"""The number of recent events that a refresh asks a real cluster for."""


class Panel:
    """The panel's state and commands. The panel displays as a widget, with a static image as a fallback.

    It draws the servers and clients in `shown`, by default all servers. `example` fills in the form for
    client requests, and `rules` restrict it. A simulation advances by `speed` simulated seconds per second,
    and its handlers run within ``guard()``, which may stop them with a ProgramError.
    """

    def __init__(
        self,
        cluster: Any,
        speed: float = 0.1,
        tick_s: float = 0.2,
        *,
        shown: Sequence[str] = (),
        example: Call | None = None,
        rules: FormRules | None = None,
        guard: Callable[[], AbstractContextManager[object]] = nullcontext,
    ) -> None:
        self.tick_s = tick_s
        self._refresher = RefreshLoop(self, self._new_widget)
        self.speed = speed
        self.playing = True
        self._shown = shown
        self._example = example
        self._rules = rules
        self._guard = guard
        self._attach(cluster)

    def _attach(self, cluster: Any) -> None:
        """Show `cluster` from now on, and forget everything about the previous one."""
        self.cluster = cluster
        system = getattr(cluster, "system", None)
        self.members = tuple(cluster.trace.nodes)  # servers and clients
        servers = tuple(getattr(system, "node_ids", self.members))
        self.nodes = tuple(self._shown) or servers  # the members that are drawn
        self.clients = tuple(name for name in self.members if name not in servers)
        self._source = PanelSource(cluster)
        self.is_simulation = self._source.is_simulation

        self._activity = RecentActivity(self.members)
        self.known_violation: Violation | None = None  # the latest result of ``poll_violation``
        self._program_error = ""

        workload = {name: system.calls(name) for name in self.clients} if system else {}
        self._form = ClientForm(workload, self._example, self._rules)
        default_name = "run" if self.is_simulation else "cluster"
        self._commands = Commands(cluster, self.nodes, self._form, self._leader, default_name)

    @property
    def status(self) -> dict[str, str]:
        """Whether each member is "up", "down" or "paused"."""
        return self._activity.status

    @property
    def actions(self) -> list[str]:
        """The user's actions so far, as lines of Python."""
        return self._commands.actions

    @property
    def link(self) -> dict[str, float]:
        """The values of the sliders for the links' delay and loss rate."""
        return self._commands.link

    # -- inspection ---------------------------------------------------------------------------

    def look(self) -> dict[str, Any]:
        """Consume the new events, and return the ``PanelState`` that the widget draws."""
        self._read_trace()
        return self._next_state(self._replicas())

    def leaders(self) -> list[str]:
        """Return the running nodes that consider themselves leaders."""
        return [name for name, replica in self._replicas().items() if node_summary(name, replica)["leads"]]

    def poll_violation(self) -> Violation | None:
        """Look for the first invariant violation. It is cached, since finding it scans the whole run."""
        self.known_violation = self.known_violation or self.cluster.violation
        return self.known_violation

    def _next_state(self, replicas: dict[str, Replica]) -> dict[str, Any]:
        """Build a ``PanelState``. This consumes the pending messages, so that none is animated twice."""
        nodes = [
            node_summary(name, replica) | {"pid": self._source.pid_of(name)}
            for name, replica in replicas.items()
        ]
        size, places = ring_layout(len(nodes))
        messages_to_animate = self._activity.take_flights()
        violation = self.poll_violation()
        state: PanelState = {
            "now": self.cluster.now_ms,
            "isOver": self.is_over,
            "isSimulation": self.is_simulation,
            "playing": self.playing,
            "speed": self.speed,
            "nodes": nodes,
            "ring": {"size": size, "places": places},
            "presets": preset_labels(self.nodes, has_leader=any(node["leads"] for node in nodes)),
            "replicas": self._tables(replicas),
            "clients": list(self.clients),
            "prefilled": self._form.prefilled(),
            "fieldLabels": list(self._form.labels),
            "colours": node_colours(self.nodes),
            "cuts": sorted(self.cuts),
            "link": self.link,
            "actions": self.actions,
            "flights": messages_to_animate,
            "isBusy": not self.is_simulation and len(messages_to_animate) == FLIGHTS_MAX,
            "lines": self._activity.lines,
            "answers": self._form.lines(self.cluster.history.operations) if self.clients else [],
            "violation": violation.what if violation else self._program_error,
            "isUnwritten": bool(violation and violation.is_unwritten),
        }
        return dict(state)

    def _tables(self, replicas: dict[str, Replica]) -> Element | None:
        return state_tables(replicas, self.members)

    @property
    def cuts(self) -> frozenset[tuple[str, str]]:
        """The (source, destination) links that are currently cut."""
        return self._commands.cuts

    @property
    def is_over(self) -> bool:
        """True if a real cluster has been closed. Its state is then final, and commands are ignored."""
        return self._source.is_over

    def _replicas(self) -> dict[str, Replica]:
        """Return a copy of each drawn node's attributes and stored values."""
        observed = self._source.observations([name for name in self.nodes if self.status[name] != "down"])
        return {node_id: self._replica(node_id, observed.get(node_id) or {}) for node_id in self.nodes}

    def _replica(self, node_id: str, observed: dict[str, Any]) -> Replica:
        if self.status[node_id] == "up" and not self._source.has_booted(node_id):
            return Replica({})
        return replica_of(self.cluster, node_id, observed, self.status[node_id])

    def _read_trace(self) -> None:
        for event in self._source.take_new_events():
            self._activity.add(event)

    # -- commands -----------------------------------------------------------------------------

    def apply(self, command: dict[str, Any]) -> None:
        """Run a command from the widget. Ignore the command if it is unknown or the cluster is closed.

        "play" and "speed" control a simulation's clock. ``Commands`` handles faults and client requests.
        """
        name = command.get("do", "")
        arguments = command.get("given", ())
        self._refresher.heartbeat()
        if name == "alive" or self.is_over:  # "alive" is only the widget's heartbeat
            return
        if name == "play":
            self.playing = bool(*arguments)
        elif name == "speed":
            self.speed = float(*arguments)
        else:
            with self._running_handlers():
                self._commands.run(name, arguments)
        self.refresh_soon()

    def step(self) -> dict[str, Any]:
        """Advance a playing simulation by one tick, then return the panel's state."""
        if self.is_simulation and self.playing and not self._program_error and not self.cluster.violation:
            with self._running_handlers():
                simulated_ms_per_tick = self.tick_s * 1000 * self.speed
                self.cluster.run(self.cluster.now_ms + simulated_ms_per_tick)
        return self.look()

    @contextmanager
    def _running_handlers(self) -> Iterator[None]:
        """Guard a block. Its failure is shown in the panel, since there is no cell in which to raise it."""
        try:
            with self._guard():
                yield
        except ProgramError as error:
            self._program_error = str(error)

    def _leader(self) -> str:
        """Return the node to isolate: a leader, or the first node if none leads."""
        leaders = self.leaders()
        return leaders[-1] if leaders else self.nodes[0]

    # -- display ------------------------------------------------------------------------------

    def start(self) -> Self:
        """Start the refresh loop and return self. Raises RuntimeError if no event loop is running."""
        self._refresher.start()
        return self

    def refresh_soon(self) -> None:
        """Refresh at the next tick, even if the cluster is busy."""
        self._refresher.refresh_soon()

    def stop(self) -> ClusterFigure:
        """Stop refreshing, and return a static snapshot that remains in the saved notebook."""
        self._refresher.stop()
        return ClusterFigure(self.look())

    @property
    def _widget(self) -> Any:
        """The widget, or None if the panel has never been started."""
        return self._refresher.widget

    def _new_widget(self) -> Any:
        from labkit.figures.live import panel_view

        return panel_view(self)

    def _picture(self) -> ClusterFigure:
        """Return what the output shows without its widget."""
        return ClusterFigure(self.look())

    def _repr_mimebundle_(self, **_: Any) -> Any:
        picture = self._picture()
        try:
            widget = self.start()._widget
        except ImportError, RuntimeError:  # no anywidget or no event loop: show the static image
            return picture._repr_mimebundle_()
        return widget.bundle(picture.still(), picture._repr_mimebundle_())

    def __repr__(self) -> str:
        return ClusterFigure(self.look()).text()


# -- Refreshing the widget -------------------------------------------------------------------------


class _Refreshable(Protocol):
    """The part of the panel that the loop uses."""

    tick_s: float

    def step(self) -> dict[str, Any]:
        """Return the next state. Its ``isBusy`` slows the loop down, and its ``isOver`` ends the loop."""


class RefreshLoop:
    """Sends the panel's next state to its widget at every tick, between ``start`` and ``stop``.

    Without heartbeats, the loop becomes idle. The next heartbeat resumes it.
    """

    def __init__(self, panel: _Refreshable, new_widget: Callable[[], Any]) -> None:
        self._panel = panel
        self._new_widget = new_widget
        self._silent_ticks = 0
        self._ticks_left = 0  # until the next refresh
        self.widget: Any = None  # created by the first ``start``
        self.task: asyncio.Task[None] | None = None  # None while stopped, and done while idle

    def start(self) -> None:
        """Start or resume the loop. Raises RuntimeError if no event loop is running."""
        loop = asyncio.get_running_loop()
        self.widget = self.widget or self._new_widget()
        self._silent_ticks = 0
        if self.task is None or self.task.done():
            self.task = loop.create_task(self._refresh())

    def heartbeat(self) -> None:
        """Note that someone is watching, and resume the loop if it is idle."""
        is_stopped = self.task is None
        if not is_stopped:
            self.start()

    def refresh_soon(self) -> None:
        """Refresh at the next tick, even if the cluster is busy."""
        self._ticks_left = 0

    def stop(self) -> None:
        """Stop the loop, and tell the widget. Heartbeats do not resume it."""
        if self.task is not None:
            self.task.cancel()
            self.task = None
            self.widget.state = self.widget.state | {"isStopped": True}

    async def _refresh(self) -> None:
        while self._silent_ticks < SILENCE_MAX:
            self.widget.state = state = self._panel.step()
            if state["isOver"]:
                return
            self._ticks_left = BUSY_TICKS if state["isBusy"] else 1
            while self._ticks_left > 0:
                self._ticks_left -= 1
                self._silent_ticks += 1
                await asyncio.sleep(self._panel.tick_s)


# -- Reading the cluster ---------------------------------------------------------------------------


class PanelSource:
    """Reads the events and the nodes of `cluster`.

    It may be a simulation, a real cluster or a recording. This package may not import their classes, so it
    looks for the methods that only some of them have.
    """

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster
        self.is_simulation = hasattr(cluster, "run_until")
        self.position = 0  # how far the trace has been read

    @property
    def is_over(self) -> bool:
        """Whether the cluster has been closed. A simulation can always continue."""
        return bool(getattr(self._cluster, "is_closed", False))

    def take_new_events(self) -> list[Event]:
        """Return the events since the last call. For a busy cluster, return only the most recent ones."""
        is_real_cluster = hasattr(self._cluster, "since")
        if is_real_cluster:
            events, self.position = self._cluster.since(self.position, NEWS_MAX)
            return list(events)
        trace = self._cluster.trace
        first = self.position
        self.position = len(trace)
        return [trace[index] for index in range(first, self.position)]

    def observations(self, nodes: Sequence[str]) -> dict[str, dict[str, Any]]:
        """Return each node's attributes."""
        if hasattr(self._cluster, "observations"):  # query in parallel: a node may be slow to respond
            return dict(self._cluster.observations(*nodes))
        return {name: self._cluster.observe(name) for name in nodes}

    def has_booted(self, node: str) -> bool:
        """Whether a node that has not crashed has started yet. Only a simulation is shown before that."""
        return not self.is_simulation or bool(self._cluster.is_up(node))

    def pid_of(self, node: str) -> int | None:
        """Return the id of a node's process, or None if the nodes are not processes."""
        return self._cluster.pid_of(node) if hasattr(self._cluster, "pid_of") else None
