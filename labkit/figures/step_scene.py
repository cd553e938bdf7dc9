"""Convert a counterexample, the numbered steps that made a check fail, to a space-time diagram's ``Scene``.

Each step is one handler call, and becomes a ``SceneEvent`` in ``Scene.moments``. Its time is the step's
number. If step 2 sends a message that step 5 delivers, an ``Arrow`` runs from time 2 to time 5.
Anything that happens between two steps gets a fractional time.

A ``FormattedStep`` has the call as ``step``, and its results as text. Some labs provide a replicated log
for the learner's state machine. If the log applies entries in a step, the step's ``application`` describes
them. The diagram then shows that text instead of the message or timer that the log handled.
"""

from __future__ import annotations

from collections.abc import Iterator

from labkit.figures.scene import (
    NO_MOMENT,
    TEXT_MAX,
    Arrow,
    Change,
    MarkerCode,
    Scene,
    SceneEvent,
    Span,
    arrow_type,
)
from labkit.nodes.counterexample import Counterexample, FormattedStep
from labkit.nodes.effect_lines import EffectLine
from labkit.nodes.facts import STORM
from labkit.nodes.formatted_step import INPUT
from labkit.nodes.formatting import change_phrase
from labkit.nodes.legacy_text import released_text
from labkit.nodes.wording import CRASHES_IN_HANDLER
from labkit.state.text import brief, readable

DETAIL_MAX = 2_000
"""The maximum length of a message in the details of a counterexample's step."""
_STEP_MARKS = {"start": MarkerCode.RESTART, "timer": MarkerCode.TIMER, "invoke": MarkerCode.INVOKED}


def scene_of_steps(example: Counterexample, title: str | None, last: int) -> Scene:
    """Build the scene of the `last` steps. The default title is the first line of the violation."""
    shown = example.numbered(last)
    steps = [formatted for _, formatted in shown]
    if title is None:
        title = example.what.splitlines()[0]
    scene = Scene(title, "step", _nodes_in(steps))

    for index, (number, formatted) in enumerate(shown):
        _add_step(scene, number, formatted, steps[:index], example.is_unit_test)

    # "broke" says whether the steps end with the violation. In a message storm, no one step is to blame.
    has_violating_step = example.setup.get("broke", True) and example.rule != STORM
    if scene.moments and has_violating_step:
        scene.moments[-1].marks += MarkerCode.VIOLATION

    for node_index, name in enumerate(scene.nodes):
        scene.leaders += _leader_spans(shown, node_index, name)
    return scene


def _nodes_in(steps: list[FormattedStep]) -> tuple[str, ...]:
    """Return the nodes that act, send, or lead at the end. Clients (c1, c2, ...) come last."""
    names: set[str] = set()
    for formatted in steps:
        names.update(name for name in (formatted.step.node, formatted.step.source) if name)
    if steps:
        names.update(steps[-1].leaders_after)
    return tuple(sorted(names, key=lambda name: (name.startswith("c"), name)))


def _leader_spans(shown: list[tuple[int, FormattedStep]], node_index: int, name: str) -> Iterator[Span]:
    """Yield the intervals in which the node `name` leads."""
    margin = 0.6  # how far a span extends before or after a step, in steps
    samples = []  # (time, whether the node leads)
    for number, formatted in shown:
        samples.append((number - margin, name in formatted.leaders_before))
        samples.append((number, name in formatted.leaders_after))
    final_number, _ = shown[-1]
    samples.append((final_number + margin, False))

    start = None
    for time, leads in samples:
        if leads and start is None:
            start = time
        elif not leads and start is not None:
            yield Span("leads", node_index, start, time, f"{name} leads")
            start = None


def _add_step(
    scene: Scene,
    number: int,
    formatted: FormattedStep,
    earlier_steps: list[FormattedStep],
    is_unit_test: bool,
) -> None:
    """Add a counterexample's step, `formatted`, to the scene. `earlier_steps` holds the steps already added.

    `is_unit_test` is true if the counterexample comes from a node harness. That node's messages are never
    delivered, so they are listed beside the step instead of being drawn as arrows.
    """
    step = formatted.step
    time = float(number)
    node_index = scene.nodes.index(step.node)
    changes: list[Change] = list(formatted.changes)
    # ``change_texts`` has a line for each change, and then a count of any omitted changes.
    omitted_changes_note = formatted.change_texts()[len(changes) :]
    effects = omitted_changes_note + formatted.effect_texts

    if step.kind == "start" and not step.is_first_start:  # a restart, so draw a short outage before it
        scene.spans.append(Span("down", node_index, number - 0.7, number - 0.1, f"{step.node} is down"))
    applies_log_entries = bool(formatted.application)
    if step.source is not None and not applies_log_entries:
        scene.arrows.append(_delivery_arrow(scene, time, step.source, formatted, earlier_steps))
        if "…" in brief(step.data):  # the step's sentence truncates the message
            effects.append(f"the message is {readable(step.data, DETAIL_MAX, is_exact=True)}")

    sentence, label = _sentence_and_label(formatted)
    undelivered = formatted.sendings if is_unit_test else []
    scene.moments.append(
        SceneEvent(
            at=time,
            node=node_index,
            kind=step.kind,
            text=sentence,
            marks=_step_marks(formatted),
            changes=changes,
            effects=effects,
            label=label,
            sent=[_send_caption(line) for line in undelivered],
        )
    )


def _send_caption(send: EffectLine) -> Change:
    """Return a caption such as "→ n1, n2 Ping(1)". The diagram lists it like a state change."""
    recipients = ", ".join(send.peers)
    return change_phrase("→", f"{recipients} {send.message}")


def _delivery_arrow(
    scene: Scene, time: float, sender: str, delivery: FormattedStep, earlier_steps: list[FormattedStep]
) -> Arrow:
    """Return the arrow of a delivered message. If its send is not shown, it starts just before this step."""
    start = _sending_step(earlier_steps, delivery)
    if start != NO_MOMENT:
        sent = scene.moments[start].at
    elif earlier_steps:
        sent = time - 0.8  # just after the previous step
    else:
        sent = time - 0.5  # within the diagram's left margin

    message = delivery.step.data
    return Arrow(
        start=start,
        end=len(earlier_steps),
        source=scene.nodes.index(sender),
        destination=scene.nodes.index(delivery.step.node),
        sent=sent,
        received=time,
        type=arrow_type(message),
        text=readable(message, TEXT_MAX, is_exact=True),
        fate="arrived",
    )


def _sentence_and_label(formatted: FormattedStep) -> tuple[str, str]:
    """Return a step's description in the debugger's wording, and its label in the diagram."""
    step = formatted.step
    if step.kind == "start" or formatted.application:
        without_arguments = formatted.application.partition("(")[0]
        return str(formatted), without_arguments
    if step.kind == "invoke":
        return str(formatted), INPUT.call(step.data)
    crashes_in_handler = step.cut is not None
    crash = CRASHES_IN_HANDLER if crashes_in_handler else ""
    label = INPUT.firing(step.data) if step.kind == "timer" else ""
    return f"{step.sentence}{crash}{formatted.when}", label


def _step_marks(formatted: FormattedStep) -> str:
    """Return a step's markers: see ``SceneEvent.marks``."""
    step = formatted.step
    marks = "" if step.is_first_start else _STEP_MARKS.get(step.kind, "")
    if formatted.application:
        marks = MarkerCode.NOTE
    if formatted.changes and step.kind != "start":
        marks += MarkerCode.STATE_CHANGE
    crashes_in_handler = step.cut is not None
    if crashes_in_handler:
        marks += MarkerCode.CRASH
    return marks


def _sending_step(earlier_steps: list[FormattedStep], delivery: FormattedStep) -> int:
    """Return the index of the last of `earlier_steps` that sent the delivered message, or NO_MOMENT."""
    for index, sender in reversed(list(enumerate(earlier_steps))):
        is_source = sender.step.node == delivery.step.source
        if is_source and any(_is_delivered(line, delivery) for line in sender.sendings):
            return index
    return NO_MOMENT


def _is_delivered(line: EffectLine, delivery: FormattedStep) -> bool:
    """Return True if the send effect `line` sent the message that `delivery` delivers."""
    if delivery.message_id:
        return delivery.message_id in line.ids
    # Tests of one node, and counterexamples saved by earlier releases, have no message ids. Compare the text.
    step = delivery.step
    return step.node in line.peers and line.message in (brief(step.data), released_text(step.data))
