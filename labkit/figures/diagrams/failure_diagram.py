"""Draw the message diagram of a failure report.

A step has a callout if the check fails there, if the report names it or, except in a timed run, if it changes
the state that the headline is about (see step_callouts.py). Those steps and the clients' operations are drawn
even if they are early in the run. The steps that are left out are counted.
"""

from __future__ import annotations

from collections.abc import Iterator

from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.message_diagram import NOTE_MARGIN, Frame, MessageDiagram, callout_box
from labkit.figures.diagrams.scene import NO_MOMENT, Arrow, MarkerCode, Omitted, Scene, SceneEvent
from labkit.figures.diagrams.step_callouts import Headline, callout, caption, keeps_state, outcomes
from labkit.figures.diagrams.step_scene import is_delivered, scene_of_selection
from labkit.reports.counterexample import Counterexample
from labkit.reports.effect_lines import EffectLine
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.message_labels import message_label

KEY_STEPS_SHOWN = 3
CHANGING_STEPS_MAX = 4
"""Of the steps that change the state that the headline is about, this many of the last have a callout."""
UNIT_TEST_STEPS_MAX = 8
"""A step of a unit test takes two columns: one for its input, and one for the messages that it sends."""
LANES_MAX = 7
"""A node that only receives messages gets no lane beyond this number."""

Steps = dict[int, FormattedStep]
"""Steps in order, by their numbers in the report."""


def failure_diagram(example: Counterexample, last: int) -> MessageDiagram:
    """Draw `last` steps of a counterexample, or more if more have a callout. It must have a step."""
    steps = dict(example.numbered())
    callouts = _callouts(example, steps)
    shown = _select(
        example, steps, callouts, min(last, UNIT_TEST_STEPS_MAX) if example.is_unit_test else last
    )

    scene = scene_of_selection(example, "", list(shown.items()))
    for moment, (number, formatted) in zip(scene.moments, shown.items(), strict=True):
        moment.note = callouts.get(number, "")
        moment.caption = "\n".join(caption(formatted))
        if not moment.caption and keeps_state(formatted):
            moment.caption = "no change"
        moment.marks = moment.marks.replace(MarkerCode.STATE_CHANGE, "").replace(MarkerCode.TIMER, "")
    for index, arrow in enumerate(scene.arrows):
        delivery = list(shown.values())[arrow.end]
        scene.arrows[index] = arrow._replace(label=message_label(delivery.step.data) or delivery.label)
    if not example.ranking:  # an excerpt of a timed run does not tell which messages arrive
        _add_undelivered(scene, example, shown)
    if example.is_unit_test:
        _deliver_to_the_test(scene)

    columns = in_columns(scene, _lanes(scene, example))
    step_columns = {moment.at for moment in columns.moments if moment.text}
    columns.ticks = [tick for tick in columns.ticks if tick[0] in step_columns]
    sent = sum(line.count for step in shown.values() for line in step.effects if line.kind == "send")
    drawn = sum(arrow.repeats for arrow in columns.arrows if arrow.start != NO_MOMENT)
    total = example.events if example.is_excerpt else len(steps)
    columns.omitted = Omitted(messages=max(0, sent - drawn), steps=total - len(shown))
    heights = [2 * callout_box(moment.note).half_height for moment in columns.moments if moment.node == 0]
    headroom = max(NOTE_MARGIN, max(heights, default=0) + 14)
    return MessageDiagram(columns, Frame.of(columns)._replace(top=headroom, headroom=headroom))


def _symptom(example: Counterexample) -> int:
    """Return the number of the step at which the failure shows."""
    return example.numbered(None if example.setup.get("broke", True) else 1)[-1][0]


def _callouts(example: Counterexample, steps: Steps) -> dict[int, str]:
    headline, claims = Headline(example), example.named_steps
    changing = [
        number
        for number, formatted in steps.items()
        if formatted.step.kind != "invoke" and headline.changes(formatted)
    ]
    symptom = _symptom(example)
    numbers = {symptom, *claims}
    if not example.ranking:  # in a timed run, most steps change that state
        numbers.update(changing[-CHANGING_STEPS_MAX:])
    if example.ranking or claims:
        numbers.update(dict(example.key_steps(KEY_STEPS_SHOWN)))

    texts = {}
    for number in numbers:
        formatted = steps[number]
        lines = callout(formatted, headline, claims.get(number, ""))
        first = next(earlier for earlier in steps if steps[earlier].step == formatted.step)
        if first < number and formatted.step.kind == "deliver" and not formatted.application:
            lines.insert(0, f"same message as step {first}")
        if number == symptom and example.is_unit_test and _is_waiting(example):
            lines.append("does not return")
        if number == symptom:
            lines += headline.unchanged(formatted)
        texts[number] = f"step {number}: " + "\n".join(lines)
    return texts


def _is_waiting(example: Counterexample) -> bool:
    """Whether the last step delivers a message to a client, which neither sends nor ends its operation."""
    last = example.steps[-1]
    if example.is_excerpt or last.step.kind != "deliver" or last.sendings or not last.results:
        return False
    own = [each for each in example.steps if each.step.node == last.step.node]
    ends = [each for each in own if each.step.kind in ("invoke", "start") or outcomes(each)]
    return bool(ends) and ends[-1].step.kind == "invoke" and not outcomes(ends[-1])


def _select(example: Counterexample, steps: Steps, callouts: dict[int, str], limit: int) -> Steps:
    """Keep the steps with `callouts`. Fill up with operations and restarts, senders, and the listed steps."""
    numbers = sorted(callouts, reverse=True)
    numbers += [
        number
        for number, formatted in reversed(example.numbered(limit if example.ranking else None))
        if not example.is_unit_test and (formatted.step.kind in ("invoke", "start") or outcomes(formatted))
    ]
    numbers += [sender for number in numbers for sender in _senders(steps, number)[-1:]]
    numbers += example.ranking or reversed(dict(example.numbered(limit)))
    kept = [number for number in dict.fromkeys(numbers) if number in steps][: max(limit, len(callouts))]
    return {number: steps[number] for number in sorted(kept)}


def _senders(steps: Steps, delivery: int) -> list[int]:
    return [
        number
        for number, formatted in steps.items()
        if number < delivery
        and formatted.step.node == steps[delivery].step.source
        and any(is_delivered(line, steps[delivery]) for line in formatted.sendings)
    ]


def _add_undelivered(scene: Scene, example: Counterexample, shown: Steps) -> None:
    """Add the messages that no step delivers: all in a unit test, and else those of steps with callouts."""
    for index, (number, formatted) in enumerate(shown.items()):
        moment = scene.moments[index]
        if not (moment.note or example.is_unit_test):
            continue
        later = [step for other, step in example.numbered() if other > number]
        for peer, line in _undelivered(formatted, later):
            if peer not in scene.nodes and len(scene.nodes) < LANES_MAX:
                scene.nodes += (peer,)
            if peer in scene.nodes:
                ends = index, NO_MOMENT, moment.node, scene.nodes.index(peer), moment.at, moment.at
                name = line.message_class or line.message.partition("(")[0]
                scene.arrows.append(Arrow(*ends, name, line.message, "open", line.label))


def _undelivered(sender: FormattedStep, later: list[FormattedStep]) -> Iterator[tuple[str, EffectLine]]:
    deliveries = [each for each in later if each.step.source == sender.step.node]
    for line in sender.sendings:
        reached = {each.step.node for each in deliveries if is_delivered(line, each)}
        yield from ((peer, line) for peer in line.peers if peer not in reached)


def _deliver_to_the_test(scene: Scene) -> None:
    """End each arrow to a node that the test plays, right after its step. Such an event has no text."""
    tested = {moment.node for moment in scene.moments}
    moments: list[SceneEvent] = []
    moved = {NO_MOMENT: NO_MOMENT}
    ends = {}
    for index, moment in enumerate(scene.moments):
        moved[index] = len(moments)
        moments.append(moment)
        for position, arrow in enumerate(scene.arrows):
            if arrow.start == index and arrow.destination not in tested:
                ends[position] = len(moments)
                moments.append(SceneEvent(moment.at, arrow.destination, "deliver", ""))
    scene.moments = moments
    scene.arrows = [
        arrow._replace(
            start=moved[arrow.start],
            end=ends.get(position, moved[arrow.end]),
            fate="arrived" if position in ends else arrow.fate,
        )
        for position, arrow in enumerate(scene.arrows)
    ]


def _lanes(scene: Scene, example: Counterexample) -> list[str]:
    """Order the lanes. The node of a unit test comes first, so that its callouts cover no arrows."""
    tested = example.steps[-1].step.node if example.is_unit_test else ""
    return sorted(scene.nodes, key=lambda name: (name != tested, name.startswith("c"), name))
