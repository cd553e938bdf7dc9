"""Figure 8 of the Raft paper with a caption for each step, and the debugger's view of the same run."""

import tomllib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from docs.website.demos.layout import HERE, page
from grading.content.course import open_lab
from labkit import debug
from labkit.debugger.session import Session
from labkit.debugger.steps import NodeState
from labkit.debugger.timeline import Timeline
from labkit.debugger.view import ViewState
from labkit.figures.theme import node_colour
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.state.text import text as text_of
from labkit.support.state.values import entries as entries_of

CAPTIONS = HERE / "raft_captions.toml"
TITLE_LENGTH = 300
COMMIT_BUG = '''
from labkit import exercise
from given import LogRaft

@exercise("9.8", into=LogRaft)
def committable(self):
    """Commit any entry that a majority stores, whatever its term."""
    matches = sorted([self.last_log_index, *self.match_index.values()])
    return max(self.commit_index, matches[(len(matches) - 1) // 2])
'''


def faulty_program() -> Bundle:
    """Return lab 09's reference solution, but with a commit rule that ignores the entry's term."""
    lab = open_lab("09")
    return lab.program([*lab.submitted(), Section("exercise 9.8", COMMIT_BUG)], ["9.8"])


def write(folder: Path) -> None:
    """Search for the failing run, and write its page to `folder`."""
    debugger = failing_run()
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    timeline = debugger.timeline
    steps = captioned(story(timeline), tomllib.loads(CAPTIONS.read_text(encoding="utf-8"))["step"])
    states = [_state_at(view, position) for position in range(len(timeline.steps))]
    colours = {node: node_colour(node) for node in timeline.nodes}
    html = page("raft", steps=steps, states=states, colours=colours)
    (folder / "index.html").write_text(html, encoding="utf-8")


def failing_run() -> Session:
    """Return a debugger on the counterexample that lab 09's guided search finds."""
    given: Any = faulty_program().load().given
    return debug(given.find_loss(given.LogRaft, given.figure_8))


def story(timeline: Timeline) -> list[dict[str, Any]]:
    """Describe each step for the page. Step 0 is the moment at which all nodes have booted."""
    start = timeline.index(1) - 1
    steps = []
    for position, step in enumerate(timeline.steps[start:], start):
        event, message, text = step.event, None, step.title(TITLE_LENGTH)
        if event.kind == "deliver":
            sent = timeline.sends[event.peer, event.id][0] - start
            message = {"from": event.peer, "sent": sent, "type": type(event.data).__name__}
            text += f", sent at step {sent}"
        servers = {id: _server(timeline.state(id, position)) for id in timeline.servers}
        steps.append({"node": step.node, "event": text, "message": message, "servers": servers})
    return steps


def _server(state: NodeState) -> dict[str, Any]:
    fields = state.attributes or {}
    entries = (entries_of(entry) for entry in fields["log"])
    return {
        "role": text_of(fields["role"], TITLE_LENGTH),
        "term": fields["current_term"],
        "vote": fields["voted_for"],
        "log": [(entry["command"], entry["term"]) for entry in entries],
        "committed": fields["commit_index"],
    }


def facts(step: Mapping[str, Any]) -> dict[str, str]:
    """Return what a caption relies on: the event, and the resulting state of the server that handled it."""
    server = step["servers"].get(step["node"], {})
    return {"event": step["event"], "state": ", ".join(f"{name} {value}" for name, value in server.items())}


def captioned(steps: Sequence[dict[str, Any]], captions: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Add its caption to each step. Raises ValueError if the captions were written for another run."""
    advice = f"Rewrite {CAPTIONS.name} for the run that the search finds now."
    if len(steps) != len(captions):
        raise ValueError(f"The Raft run has {len(steps)} steps, but {len(captions)} captions. {advice}")
    for number, (step, caption) in enumerate(zip(steps, captions, strict=True)):
        if changed := {name: fact for name, fact in facts(step).items() if caption[name] != fact}:
            raise ValueError(f"Step {number} of the Raft run now has {changed}. {advice}")
    return [step | caption for step, caption in zip(steps, captions, strict=True)]


def _state_at(view: ViewState, position: int) -> dict[str, Any]:
    """Return what the widget shows at `position`, with each link replaced by its target."""

    def look() -> dict[str, Any]:
        view.apply({"name": "position", "value": position})
        return view.look()

    def target(name: str, value: int | None = None) -> int | str:
        """Return the position after a command, or the debugger's explanation of why it stays."""
        view.apply({"name": name, "value": value, "serial": look()["serial"]})
        after = view.look()
        notice: str = after["notice"]
        position: int = after["position"]
        return notice or position

    # Branches run the nodes' code, so the page has none.
    state = look()
    state |= {"canBranch": False, "options": [], "line": "", "send": target("to_send")}
    effects = state["step"]["effects"]
    state["step"]["effects"] = [
        (text, link if link is None else target("link", link)) for text, link in effects
    ]
    for row in (row for node in state["nodes"] for row in node["state"] + node["storage"]):
        row |= {"toggle": None, "history": target("link", row["history"])}
    return state
