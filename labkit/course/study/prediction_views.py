"""The outputs of ``predict`` and ``reveal`` in a notebook: a question with buttons, and its outcome."""

import html
from typing import Any

from labkit.course.study.guesses import PosedQuestion


class VerbatimText:
    """Text that a notebook displays verbatim, without quotes."""

    def __init__(self, text: str) -> None:
        self.text = text

    def __repr__(self) -> str:
        return self.text


class RevealedOutcome(VerbatimText):
    """The question's card again, with the outcome marked among its options, and the learner's guess."""

    def __init__(self, asked: PosedQuestion, outcome: Any, detail: str) -> None:
        self._asked = asked
        self._outcome = asked.label(outcome)
        self._detail = detail
        guess = asked.guess()
        self._guess = f"Your guess: {'none yet' if guess is None else asked.label(guess)}"
        self._tone = "lk-hint"
        if guess is not None and asked.options:
            self._guess += " (correct)" if guess == outcome else " (the run disagrees)"
            self._tone = "lk-pass" if guess == outcome else "lk-warning"

        lines = [asked.text, self._guess, f"Outcome:    {self._outcome}", detail]
        super().__init__("\n".join(filter(None, lines)))
        self.paragraph = f"{asked.text} {self._guess}. Outcome: {self._outcome} {detail}"
        """The same content as running text, for the narration of a guided tour (``course.tour``)."""

    def _repr_html_(self) -> str:
        from labkit.figures.assets import stylesheet  # imported late: a terminal needs no figures

        choices = " ".join(map(self._choice, self._asked.options.values() or [self._outcome]))
        return (
            f"<style>{stylesheet('base')}{stylesheet('prediction')}</style>"
            '<div class="lk lk-outcome tex2jax_ignore mathjax_ignore">'
            f'<div class="lk-title">{html.escape(self._asked.text)}</div>'
            f'<div class="lk-bar">{choices}</div>'
            f'<div class="lk-evidence">{html.escape(self._detail or "")}</div>'
            f'<div class="{self._tone}">{html.escape(self._guess)}\n</div></div>'
        )

    def _choice(self, label: str) -> str:
        if label == self._outcome:
            return f'<b class="lk-choice">Outcome: {html.escape(str(label))}</b>'
        return f'<span class="lk-choice">{html.escape(str(label))}</span>'


class PredictionPrompt(VerbatimText):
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
            text += "options:\n" + "".join(f"- {option}\n" for option in self.options)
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
        from labkit.figures.widgets import predict_view  # imported late: only a notebook needs widgets

        return predict_view(self)
