"""Predictions: ask for a guess before a run, save it, and show it next to the run's outcome.

A lab's notebook makes one call above the run, and one below it::

    predict("7.1", "Can a read be stale?", {"yes": "Yes, it can", "no": "Never"}, key="stale_read")
    reveal("stale_read", "yes" if stale_reads else "no")
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from labkit.course.files.lab import lab_of
from labkit.course.files.strict import is_strict
from labkit.course.study.guesses import PosedQuestion
from labkit.course.study.prediction_views import PredictionPrompt, RevealedOutcome, VerbatimText
from labkit.nodes.handles import stops
from labkit.support.errors import CourseError

_asked: dict[str, PosedQuestion] = {}
"""The questions that this kernel has shown, by key, for ``reveal`` to look up."""


def predict(
    exercise: str,
    question: str,
    options: Sequence[str] | Mapping[str, str] | None = None,
    answer: Any = None,
    *,
    key: str | None = None,
) -> Any:
    """Ask for a guess before a run, and save it. Guesses are never graded.

    Click an option, or pass it as ``answer=`` if widgets are not available. `key` identifies the question
    within its lab, so that ``reveal`` can find it. `options` is a list of labels, or a mapping from option
    keys to labels.
    """
    is_name = isinstance(key, str) and re.fullmatch(r"[A-Za-z_]\w*", key, re.ASCII)
    if key is not None and not is_name:
        raise ValueError(f'key={key!r} is not a name; use letters, digits and _, such as "stale_read"')

    if not isinstance(options, Mapping):
        options = {option: str(option) for option in options or ()}
    asked = PosedQuestion(
        lab_of(exercise), key=key or f"{exercise} {question}", text=question, options=options
    )
    if key:
        _asked[key] = asked

    if answer is not None:
        guess = asked.save(answer)
        return VerbatimText(f"{question}\nyour guess: {asked.label(guess)}")
    return PredictionPrompt(asked)


def was_asked(key: str) -> bool:
    """Whether the cell of the question with this key has run in this kernel."""
    return key in _asked


def reveal(key: str, outcome: Any, detail: str = "") -> Any:
    """Show the outcome of a run next to the saved guess for the question ``predict(..., key=key)``.

    Compute `outcome` from the run: an option's key, or any value if the question has no options.
    `detail` is a sentence with the evidence, such as "5 of 8 reads were stale."
    The outcome is withheld if an exception has stopped a run that it may depend on.
    """
    question = _asked.get(key)
    if question is None:
        if is_strict():  # an automated run executes all cells in order, so the key must be wrong
            known_keys = ", ".join(_asked) or "none"
            raise CourseError(f"no question above has key={key!r}; known keys: {known_keys}")
        return VerbatimText("Run the cell with the question above, then run this cell again.")

    if stops.cell and (stops.cell.error or stops.cell.inherited):
        return VerbatimText("No outcome yet: a run stopped with an error. Fix it, and rerun the experiment.")
    outcome = question.option(outcome)
    return RevealedOutcome(question, outcome, detail)
