"""Convert a counterexample to a space-time diagram's ``Scene``.

Each step becomes a ``SceneEvent`` in ``Scene.moments``. Its time is the step's number. If step 2 sends a
message that step 5 delivers, an ``Arrow`` runs from time 2 to time 5. Anything that happens between two steps
gets a fractional time.

A ``FormattedStep`` has the handler call as ``step``, and its results as text. For a delivery:

    str(formatted)           "n1 → n2  Ping(1), at 12 ms"     the line in a text report
    formatted.step.sentence  "n2 receives Ping(1) from n1"
    formatted.when           ", at 12 ms"

Some labs provide a replicated log for the learner's state machine. If the log applies entries in a step,
``formatted.application`` describes them. The diagram shows that text instead of the log's message or timer.
"""

from collections.abc import Iterator
from typing import NamedTuple

from labkit.figures.diagrams.scene import (
    NO_MOMENT,
    TEXT_MAX,
    Arrow,
    Change,
    MarkerCode,
    Omitted,
    Scene,
    SceneEvent,
    Span,
    arrow_type,
)
from labkit.nodes.facts import STORM
from labkit.nodes.handles.schedule_step import INPUT
from labkit.nodes.text.wording import CRASHES_IN_HANDLER
from labkit.reports.counterexample import Counterexample
from labkit.reports.effect_lines import EffectLine
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import change_phrase
from labkit.reports.legacy_text import legacy_message_text
from labkit.support.state.text import brief, readable

DETAIL_MAX = 2_000
"""The maximum length of a message in the details of a counterexample's step."""
_STEP_MARKS = {"start": MarkerCode.RESTART, "timer": MarkerCode.TIMER, "invoke": MarkerCode.INVOKED}


def scene_of_steps(example: Counterexample, title: str | None, last: int) -> Scene:
    """Build the scene of the `last` steps. The default title is the first line of the violation."""
    if title is None:
        title = example.what.splitlines()[0]
    shown = example.numbered(last)
    steps = [formatted for _, formatted in shown]
    run_length = example.events if example.is_excerpt else len(example.steps)
    scene = Scene(title, "step", _nodes_in(steps), omitted=Omitted(steps=run_length - len(steps)))
    if any(formatted.is_in_excerpt for formatted in steps):
        scene.step_numbers = {time: number for time, (number, _) in enumerate(shown, start=1)}
        shown = list(enumerate(steps, start=1))

    for index, (number, formatted) in enumerate(shown):
        step = formatted.step
        time = float(number)
        node_index = scene.nodes.index(step.node)
        if step.kind == "start" and not step.is_first_start:  # a restart, so draw a short outage before it
            scene.spans.append(Span("down", node_index, time - 0.7, time - 0.1, f"{step.node} is down"))
        if (sender := shown_sender(formatted)) is not None:
            scene.arrows.append(_delivery_arrow(scene, time, sender, formatted, steps[:index]))
        # A test of one node never delivers that node's messages, so they get no arrows.
        scene.moments.append(event_of_step(formatted, time, node_index, lists_sends=example.is_unit_test))

    # "broke" says whether the steps end with the violation. In a message storm, no one step is to blame, and
    # a test's last step may be only a probe.
    may_end_innocently = example.rule == STORM or example.is_unit_test
    has_violating_step = example.setup.get("broke", True) and not may_end_innocently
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


def _delivery_arrow(
    scene: Scene, time: float, sender: str, delivery: FormattedStep, earlier_steps: list[FormattedStep]
) -> Arrow:
    """Return the arrow of a delivered message. If its send is not shown, it starts at the left edge."""
    start = _sending_step(earlier_steps, delivery)
    first_time = scene.moments[0].at if scene.moments else time
    sent = first_time - 0.5 if start == NO_MOMENT else scene.moments[start].at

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
    return step.node in line.peers and line.message in (brief(step.data), legacy_message_text(step.data))


class _StepCause(NamedTuple):
    """The description of a step's cause, such as a timer that fires."""

    sentence: str
    label: str  # the short text beside the event
    marker: str


def event_of_step(formatted: FormattedStep, time: float, node_index: int, *, lists_sends: bool) -> SceneEvent:
    """Return a step's event. With `lists_sends`, the messages that it sends are listed beside it."""
    cause = _applied_entries(formatted) if formatted.application else _handler_input(formatted)
    return SceneEvent(
        at=time,
        node=node_index,
        kind=formatted.step.kind,
        text=cause.sentence,
        marks=cause.marker + _result_markers(formatted),
        changes=list(formatted.changes),
        effects=_details(formatted),
        label=cause.label,
        sent=[_send_caption(line) for line in formatted.sendings] if lists_sends else [],
    )


def shown_sender(formatted: FormattedStep) -> str | None:
    """Return the sender of the message that a step delivers, or None if the diagram shows no message."""
    return None if formatted.application else formatted.step.source


def _applied_entries(formatted: FormattedStep) -> _StepCause:
    without_arguments = formatted.application.partition("(")[0]
    return _StepCause(str(formatted), without_arguments, MarkerCode.NOTE)


def _handler_input(formatted: FormattedStep) -> _StepCause:
    """Describe a boot or an operation as a text report does, and a message or a timer in a sentence."""
    step = formatted.step
    marker = "" if step.is_first_start else _STEP_MARKS.get(step.kind, "")
    if step.kind == "start":
        return _StepCause(str(formatted), "", marker)
    if step.kind == "invoke":
        operation_label = INPUT.call(step.data)  # "put('x', 1)"
        return _StepCause(str(formatted), operation_label, marker)
    crash = CRASHES_IN_HANDLER if _crashes_in_handler(formatted) else ""
    timer_label = INPUT.firing(step.data) if step.kind == "timer" else ""  # "timer 'election' fires"
    return _StepCause(f"{step.sentence}{crash}{formatted.when}", timer_label, marker)


def _result_markers(formatted: FormattedStep) -> str:
    markers = ""
    if formatted.changes and formatted.step.kind != "start":
        markers += MarkerCode.STATE_CHANGE
    if _crashes_in_handler(formatted):
        markers += MarkerCode.CRASH
    return markers


def _crashes_in_handler(formatted: FormattedStep) -> bool:
    return formatted.step.cut is not None


def _details(formatted: FormattedStep) -> list[str]:
    """Return the lines that follow a step's state changes."""
    # ``change_texts`` has a line for each change, and then a count of any omitted changes.
    omitted_changes_note = formatted.change_texts()[len(formatted.changes) :]
    lines = omitted_changes_note + formatted.effect_texts
    message = formatted.step.data
    if shown_sender(formatted) is not None and "…" in brief(message):  # the step's sentence truncates it
        lines.append(f"the message is {readable(message, DETAIL_MAX, is_exact=True)}")
    return lines


def _send_caption(send: EffectLine) -> Change:
    """Return a caption such as "→ n1, n2 Ping(1)". The diagram lists it like a state change."""
    recipients = ", ".join(send.peers)
    return change_phrase("→", f"{recipients} {send.message}")
