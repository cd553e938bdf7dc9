"""Word the labels of a counterexample's steps in a space-time diagram. The steps are ``Scene.moments``.

A label has a line for the step's input, for each message sent and for each state change. Space is scarce, so
it comes in a long and a short version, and the layout takes the one that fits better::

    → c1 Reply(7)              → c1 Reply
    role candidate→leader      role = leader
"""

from typing import NamedTuple

from labkit.figures.diagrams.labels import LEFT, RIGHT
from labkit.figures.diagrams.scene import Change, Scene, SceneEvent
from labkit.reports.formatting import as_words

STEPS_MAX = 16
"""A diagram of more steps than this has no labels at its steps."""
LINES_MAX = 3
"""The maximum number of lines in a step's label."""
LABEL_STEPS = 2
"""The approximate number of steps that a label spans."""


class StepLabel(NamedTuple):
    """The label of one step, before it is placed."""

    moment_index: int  # into ``Scene.moments``
    preferred_side: int  # LEFT or RIGHT
    versions: list[list[str]]  # the lines in their long forms, and the lines in their short forms


def step_labels(scene: Scene) -> list[StepLabel]:
    """Return each step's label. The final step matters most, so it comes first and has first pick of space.

    A line that is much wider than a step, or that holds a truncated value ("…"), is left out.
    """
    if scene.unit != "step" or not 0 < len(scene.moments) <= STEPS_MAX:
        return []
    max_length = max(28, 200 // len(scene.moments))  # in characters; fewer steps leave more room for each
    *earlier, final = [
        StepLabel(index, _preferred_side(scene, index), _label_versions(step, max_length))
        for index, step in enumerate(scene.moments)
    ]
    return [final, *earlier]


def _label_versions(step: SceneEvent, max_length: int) -> list[list[str]]:
    """Return the lines of a step's label twice: each in its longest form that fits, and in its shortest."""
    forms_per_line = [[step.label]]
    forms_per_line += [_long_and_short_form(change) for change in step.sent + step.changes]

    long_lines = []
    short_lines = []
    for forms in forms_per_line:
        usable = [form for form in forms if 0 < len(form) <= max_length and "…" not in form]
        if usable:
            long_lines.append(usable[0])
            short_lines.append(usable[-1])
    return [long_lines[:LINES_MAX], short_lines[:LINES_MAX]]


def _long_and_short_form(change: Change) -> list[str]:
    """Word a state change, or a sent message, which is stored as a change with the name "→".

    >>> _long_and_short_form(("role", "candidate", "leader"))
    ['role candidate→leader', 'role = leader']
    >>> _long_and_short_form(("→", "", "c1 Reply(7)"))
    ['→ c1 Reply(7)', '→ c1 Reply']
    """
    name, before, after = change
    long_form = as_words(change)
    if name == "→":
        return [long_form, long_form.partition("(")[0]]
    if not before:
        return [long_form]
    return [long_form, f"{name} = {after}"]


def _preferred_side(scene: Scene, index: int) -> int:
    """Return LEFT if only a label on the right would reach another step of the same node, else RIGHT."""
    node = scene.moments[index].node
    before = scene.moments[:index][-LABEL_STEPS:]
    after = scene.moments[index + 1 :][:LABEL_STEPS]
    is_left_taken = any(step.node == node for step in before)
    is_right_taken = any(step.node == node for step in after)
    return LEFT if is_right_taken and not is_left_taken else RIGHT
