"""Predictions: ask for a guess before a run, save it, and show it next to the run's outcome.

A lab's notebook makes one call above the run, and one below it::

    predict("7.1", "Can a read be stale?", {"yes": "Yes, it can", "no": "Never"}, key="stale_read")
    reveal("stale_read", "yes" if stale_reads else "no")

A click on "Never" is saved as ``{"stale_read": "no"}``. Since only keys are saved, authors can reword
questions and options without losing guesses. A question without a key is saved under its text, as in earlier
releases; a lab's ``reworded_predictions.json`` maps those old texts to keys.
"""

from __future__ import annotations

import html
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.notebook.course.lab import CourseError, Lab, is_strict, lab_of, load_lab
from labkit.notebook.program import progress_file

REWORDED_FILE = "reworded_predictions.json"


class NotAnOption(ValueError):
    """A guess or an outcome is not among a question's options."""


@dataclass(frozen=True, slots=True)
class PosedQuestion:
    """A prediction question. Its guess is saved under `key`; `options` maps option keys to their labels."""

    lab: Lab
    key: str
    text: str
    options: Mapping[Any, str]

    @property
    def _has_stable_key(self) -> bool:
        """Whether the author chose the key. Otherwise it is made of the exercise id and the text."""
        return self.key.isidentifier()

    def guess(self) -> Any:
        """Return the saved guess, or None if there is no guess or its option has been removed."""
        guess = _read_guess(self.lab, self.key)
        must_be_option = self._has_stable_key and bool(self.options)
        if must_be_option and guess not in list(self.options):  # a list, since a guess may be unhashable
            return None
        return guess

    def save(self, guess: Any) -> Any:
        """Save a guess, given as an option's key or label, and return the stored value."""
        if self._has_stable_key:
            guess = self.option(guess)
        progress_file.remember(self.lab, "predictions", self.key, guess)
        return guess

    def option(self, value: Any) -> Any:
        """Look up an option by key or label, and return its key. If there are no options, return `value`."""
        if not self.options:
            return value
        for key in self.options:
            if str(key) == str(value):
                return key
        for key, label in self.options.items():
            if label == str(value):
                return key
        keys = ", ".join(map(repr, self.options))
        raise NotAnOption(f"{value!r} is not an option; use one of {keys}")

    def label(self, value: Any) -> str:
        """Return the label of the option with key `value`, or ``str(value)`` for a free-form answer."""
        return next((text for key, text in self.options.items() if key == value), str(value))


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
    return _Prediction(asked)


def reveal(key: str, outcome: Any, detail: str = "") -> Any:
    """Show the outcome of a run next to the saved guess for the question ``predict(..., key=key)``.

    Compute `outcome` from the run: an option's key, or any value if the question has no options.
    `detail` is a sentence with the evidence, such as "5 of 8 reads were stale."
    """
    question = _asked.get(key)
    if question is None:
        if is_strict():  # an automated run executes all cells in order, so the key must be wrong
            known_keys = ", ".join(_asked) or "none"
            raise CourseError(f"no question above has key={key!r}; known keys: {known_keys}")
        return VerbatimText(f"Run the cell with the question ({key}) first, then run this cell again.")

    outcome = question.option(outcome)
    guess = question.guess()
    guess_text = "none yet" if guess is None else question.label(guess)
    if guess is not None and question.options:
        guess_text += " (correct)" if guess == outcome else " (the run disagrees)"

    lines = [question.text, f"Your guess: {guess_text}", f"Outcome:    {question.label(outcome)}", detail]
    paragraph = f"{question.text} Your guess: {guess_text}. Outcome: {question.label(outcome)} {detail}"
    return _Outcome("\n".join(filter(None, lines)), paragraph)


def saved_guess(lab: str, key: str) -> Any:
    """Return the saved guess (an option key or a free-form value) for a lab's question, or None."""
    return _read_guess(load_lab(lab), key)


def reworded(lab: Lab) -> dict[str, Any]:
    """Load the migration table for guesses that earlier releases saved under the question's text.

    It maps each old text to the question's key and option keys, or to None if the question was removed::

        {"7.1 Can a read be stale?": {"key": "stale_read", "options": {"Never": "no"}}}
    """
    path = lab.folder / REWORDED_FILE
    try:
        return dict(json.loads(path.read_text(encoding="utf-8"))) if path.exists() else {}
    except (ValueError, TypeError) as error:
        raise CourseError(f"{path} is damaged ({error}); delete it, then run labkit lab") from None


def _read_guess(lab: Lab, key: str) -> Any:
    """Return a saved guess, or None.

    Entries in the old format are converted on each read and left unchanged on disk, because old notebooks
    still use them.
    """
    saved = progress_file.kept(lab)["predictions"]
    if key in saved:
        return saved[key]
    for old_text, migration in reworded(lab).items():
        if migration and migration["key"] == key and old_text in saved:
            old_guess = saved[old_text]
            option_keys = migration.get("options", {})
            return option_keys.get(str(old_guess), old_guess)
    return None


class VerbatimText:
    """Text that a notebook displays verbatim, without quotes."""

    def __init__(self, text: str) -> None:
        self.text = text

    def __repr__(self) -> str:
        return self.text


class _Outcome(VerbatimText):
    """Text that wraps at word boundaries. By default, JupyterLab may break lines in the middle of a word."""

    def __init__(self, text: str, paragraph: str) -> None:
        super().__init__(text)
        self.paragraph = paragraph
        """The same content as running text, for the narration of a guided tour (``notebook.tour``)."""

    def _repr_html_(self) -> str:
        style = "white-space: pre-wrap; word-break: normal; overflow-wrap: anywhere; margin: 0"
        return f'<pre class="tex2jax_ignore mathjax_ignore" style="{style}">{html.escape(self.text)}</pre>'


class _Prediction(VerbatimText):
    """Displays a question, with buttons for its options if widgets are available and otherwise as text.

    The widget, ``figures.predict_view``, reads `question`, `options` and `before`, and calls ``keep``.
    """

    def __init__(self, asked: PosedQuestion) -> None:
        guess = asked.guess()
        self._asked = asked
        self.question = asked.text
        self.options = tuple(asked.options.values())
        self.before = None if guess is None else asked.label(guess)
        """The label of the guess that was saved earlier, for the widget."""

        text = f"{asked.text}\n"
        if self.options:
            text += f"options: {', '.join(self.options)}\n"
        if guess is None:
            text += "no guess yet: click one, or add answer=... to the call"
        else:
            text += f"your guess: {self.before}"
        super().__init__(text)

    def keep(self, guess: Any) -> None:
        """Save the option that the learner clicked, or the text that they typed."""
        matching_keys = [key for key, label in self._asked.options.items() if label == guess]
        self._asked.save(matching_keys[0] if matching_keys else guess)

    def _repr_mimebundle_(self, **_: Any) -> Any:
        from labkit.figures import predict_view  # imported late: only a notebook needs widgets

        return predict_view(self)
