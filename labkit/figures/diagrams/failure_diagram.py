"""Draw a schedule for a failure report: all its steps, with the numbers of those that the report lists."""

from collections.abc import Container

from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.message_diagram import Frame, MessageDiagram
from labkit.figures.diagrams.scene import NO_MOMENT, MarkerCode
from labkit.figures.diagrams.step_scene import scene_of_steps
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.message_labels import message_label

STEPS_MAX = 24
WIDTH = 800
HEADROOM = 18
MARGINS = HEADROOM + 36
"""The usual room above the first lane and below the last, in pixels."""
SPACING_MIN = 28
TWO_LINES_FROM = 46
"""Between lanes that are closer than this, a label has one line."""
_DRAWN_MARKS = (MarkerCode.CRASH, MarkerCode.RESTART)


def is_drawable(example: Counterexample) -> bool:
    """Whether this is a short schedule with messages, in which no arrow would have to be invented."""
    if example.is_unit_test or example.is_excerpt or example.ranking or len(example.steps) > STEPS_MAX:
        return False
    arrows = scene_of_steps(example, "", STEPS_MAX).arrows
    if any(arrow.start == NO_MOMENT for arrow in arrows):  # sent at boot, unless a step omits the send
        return not any(map(_omits_effects, example.steps))
    return bool(arrows)


def _omits_effects(step: FormattedStep) -> bool:
    return bool(step.results and step.results.background) or any(line.is_gap for line in step.effects)


def failure_diagram(example: Counterexample, listed: Container[int], height: float) -> MessageDiagram:
    """Draw a schedule that ``is_drawable``, in about `height` pixels. The `listed` steps are numbered."""
    scene = scene_of_steps(example, "", len(example.steps))
    gaps = max(1, len(scene.nodes) - 1)
    spacing = max(SPACING_MIN, (height - MARGINS) // gaps)

    for number, moment in enumerate(scene.moments, start=1):
        moment.note = str(number) if number in listed else ""
        moment.caption = moment.label  # an operation, a timeout or the entries that a given log applies
        moment.marks = "".join(mark for mark in moment.marks if mark in _DRAWN_MARKS)
    for index, arrow in enumerate(scene.arrows):
        delivery = example.steps[arrow.end]
        label = message_label(delivery.step.data) or delivery.label
        first_line = label.partition("\n")[0]
        scene.arrows[index] = arrow._replace(label=label if spacing >= TWO_LINES_FROM else first_line)

    columns = in_columns(scene, scene.nodes)
    frame = Frame.of(columns)._replace(width=WIDTH, top=HEADROOM, headroom=HEADROOM, lane_spacing=spacing)
    return MessageDiagram(columns, frame)
