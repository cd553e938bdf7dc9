"""The front page's animation: a simulated run of lab 09's Raft, in which the leader is killed.

It is an SVG image with SMIL animations and no script, so it plays in an ``<img>`` element, also on GitHub.
"""

import math
from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any

from grading.content.course import open_lab
from labkit import debug, simulate
from labkit.debugger.timeline import Timeline
from labkit.figures.replicas import COLOURS
from labkit.figures.svg import circle, line, picture, rect, tag, text_at
from labkit.figures.theme import BAND, CLIENT_COLOUR, FAINT, INK, PAPER, VIOLATION

WIDTH, HEIGHT = 760, 372
SLOWDOWN = 16
SEED = 10
"""Under this seed, each election has a single candidate."""
NODES = ("n1", "n2", "n3", "n4", "n5")
PLACES = {"c1": (170.0, 204.0)} | {
    id: (170 + 122 * math.sin(turn * 2 * math.pi / 5), 204 - 122 * math.cos(turn * 2 * math.pi / 5))
    for turn, id in enumerate(NODES)
}
BLUE, PURPLE = "#0072B2", "#A080FF"
MESSAGES = {"AppendEntries": BLUE, "RequestVote": PURPLE, "Submit": CLIENT_COLOUR}
"""The colour of each request. Its reply is a ring of the same colour."""
REDUCED_MOTION = (
    "<style>@media (prefers-reduced-motion: reduce) {"
    'svg:root [opacity="0"], svg:root #progress { display: none } '
    'svg:root [opacity="1"] { opacity: 1 !important }'
    "}</style>"
)
"""Shows only the final state of an SVG that is an image of its own. Inside a page, a script pauses it."""


def failover_run() -> Any:
    """Commit three commands, kill the leader, commit three more, and restart the old leader."""
    lab = open_lab("09")
    given: Any = lab.program(lab.submitted(), ()).load().given
    run = simulate(
        given.DurableRaft,
        5,
        client=given.ShopClient,
        workload={"c1": []},
        delay_ms=(14, 20),
        seed=SEED,
        until_ms=0,
    )

    def submit_to_leader(*commands: str) -> str:
        while not (leaders := [id for id in NODES if run.observe(id).get("role") is given.Role.LEADER]):
            run.run(run.now_ms + 10)
        for command in commands:
            run.invoke("c1", "submit", leaders[0], command)
            run.run(run.now_ms + 80)
        run.run(run.now_ms + 50)
        return leaders[0]

    first = submit_to_leader("x=1", "y=2", "x=3")
    run.crash(first)
    submit_to_leader("z=4", "y=5", "x=6")
    run.restart(first)
    return run.run(run.now_ms + 220)


class Animation:
    """Draws a run from shortly before its first election, in a loop."""

    def __init__(self, run: Any) -> None:
        self.timeline: Timeline = debug(run).timeline
        self.times = [step.time_ms or 0.0 for step in self.timeline.steps]
        self.start_ms = run.trace.of_kind("timer")[0].time_us / 1000 - 30
        self.length_ms = run.now_ms - self.start_ms
        self.loop: dict[str, Any] = {"dur": f"{self.length_ms * SLOWDOWN:.0f}ms", "repeatCount": "indefinite"}

    def svg(self) -> str:
        """Return the image. A viewer without animations shows the final state."""
        parts = [REDUCED_MOTION, *_background(), *self._messages(), *self._frames(self._captions())]
        for id in NODES:
            states = [self.timeline.state(id, index) for index in range(len(self.times))]
            parts += self._frames(_node(id, state) for state in states)
            parts += self._frames(_log(id, state) for state in states)
        growth = tag("animate", attributeName="width", values=f"0;{WIDTH}", **self.loop)
        parts += [
            _client(),
            tag("rect", growth, id="progress", y=HEIGHT - 3, width=WIDTH, height=3, fill=BLUE),
        ]
        about = " ".join(dict.fromkeys(self._events()))
        return picture(parts, WIDTH, HEIGHT, "Raft replaces a killed leader", about)

    def _events(self) -> Iterator[str]:
        """Yield, for each step, a sentence about the latest election, crash or restart."""
        text = "Five Raft nodes start without a leader."
        for step in self.timeline.steps:
            if step.event.kind == "crash":
                text = f"The leader {step.node} is killed, and its heartbeats stop."
            elif step.event.kind == "start" and step.event.id > 1:
                text = f"{step.node} restarts as a follower, and catches up."
            elif step.event.kind == "timer" and step.event.data == "election":
                text = f"{step.node} times out, and asks for votes."
            for (fact, number), _ in (event.data for event in step.events if event.kind == "fact"):
                if fact == "leader of term":
                    text = f"{step.node} wins term {number}, and replicates the client's commands."
            yield text

    def _captions(self) -> Iterator[str]:
        return (text_at(20, 31, text, font_size=19, font_weight=600) for text in self._events())

    def _share(self, time_ms: float) -> str:
        return f"{min(1, max(0, (time_ms - self.start_ms) / self.length_ms)):.4f}"

    def _shown(self, content: str, start_ms: float, end_ms: float) -> str:
        """Return a group that is visible between two times."""
        times = f"0;{self._share(start_ms)};{self._share(end_ms)}"
        is_final = end_ms == math.inf
        values = "0;1;1" if is_final else "0;1;0"
        switch = tag(
            "animate",
            attributeName="opacity",
            calcMode="discrete",
            values=values,
            keyTimes=times,
            **self.loop,
        )
        return tag("g", switch + content, opacity=int(is_final))

    def _frames(self, drawings: Iterable[str]) -> Iterator[str]:
        """Show each step's drawing until a later step has a different one."""
        times, first = [*self.times, math.inf], 0
        for drawing, equal in groupby(drawings):
            end = first + len(list(equal))
            yield self._shown(drawing, times[first], times[end])
            first = end

    def _messages(self) -> Iterator[str]:
        for step, arrived_ms in zip(self.timeline.steps, self.times, strict=True):
            if (event := step.event).kind in ("deliver", "drop"):
                sent_ms = self.times[self.timeline.sends[event.peer, event.id][0]]
                source, target = ("{:.0f},{:.0f}".format(*PLACES[str(id)]) for id in (event.peer, event.node))
                flight = tag(
                    "animateTransform",
                    attributeName="transform",
                    values=f"{source};{source};{target};{target}",
                    keyTimes=f"0;{self._share(sent_ms)};{self._share(arrived_ms)};1",
                    **self.loop,
                )
                yield self._shown(flight + _dot(0, 0, type(event.data).__name__), sent_ms, arrived_ms)


def _background() -> Iterator[str]:
    for place, one in enumerate(NODES):
        yield from (line(*PLACES[one], *PLACES[other], BAND) for other in NODES[:place])
        yield text_at(356, _row(one) + 23, one, font_size=15, font_weight=600)
        yield from (
            rect(_column(index), _row(one), 55, 37, PAPER, rx=5, stroke=BAND) for index in range(1, 7)
        )
    yield text_at(356, 70, "Logs: an entry is filled once it is committed", font_size=13, fill=CLIENT_COLOUR)
    for x, name in (362, "AppendEntries"), (492, "RequestVote"), (610, "Submit"), (692, "Reply"):
        yield _dot(x, 326, name) + text_at(x + 11, 330, name, font_size=13)
    note = f"A run in the simulator, {SLOWDOWN} times slower"
    yield text_at(356, 354, note, font_size=13, fill=CLIENT_COLOUR)


def _dot(x: float, y: float, message: str) -> str:
    colour = MESSAGES.get(message.removesuffix("Reply"), INK)
    if message.endswith("Reply"):
        return circle(x, y, 4, PAPER, stroke=colour, stroke_width=2)
    return circle(x, y, 6, colour)


def _client() -> str:
    x, y = PLACES["c1"]
    box = rect(x - 26, y - 13, 52, 26, PAPER, rx=6, stroke=CLIENT_COLOUR)
    return box + text_at(x, y + 4, "client", "middle", font_size=13)


def _node(id: str, state: Any) -> str:
    x, y = PLACES[id]
    if state.status != "up":
        disc = circle(x, y, 36, PAPER, stroke=VIOLATION, stroke_width=2, stroke_dasharray="5 4")
        role, ink = "killed", VIOLATION
    else:
        role = state.attributes["role"].value
        fill = {"leader": BLUE, "candidate": "#E3D9FF", "follower": "#F3F5F7"}[role]
        disc, ink = circle(x, y, 36, fill, stroke=FAINT), PAPER if role == "leader" else INK
    name = text_at(x, y - 2, id, "middle", font_size=17, font_weight=700, fill=ink)
    return disc + name + text_at(x, y + 14, role, "middle", font_size=12, fill=ink)


def _row(id: str) -> int:
    return 82 + 45 * NODES.index(id)


def _column(index: int) -> int:
    return 328 + 60 * index


def _log(id: str, state: Any) -> str:
    """Draw a node's log, with each term in the debugger's colour. A killed node still has its disk."""
    is_up, y, cells = state.status == "up", _row(id), []
    log = state.attributes["log"] if is_up else (state.storage or {}).get("log", ())
    for index, entry in enumerate(log, 1):
        x, colour = _column(index), COLOURS[entry.term - 1]
        is_committed = is_up and index <= state.attributes["commit_index"]
        cells += [
            rect(x, y, 55, 37, colour if is_committed else PAPER, fill_opacity=0.5, rx=5, stroke=colour),
            text_at(x + 27.5, y + 17, entry.command, "middle", font_size=14, font_weight=600),
            text_at(x + 27.5, y + 31, f"term {entry.term}", "middle"),
        ]
    return tag("g", cells, opacity=None if is_up else "0.35")
