"""The outputs of ``predict`` and ``reveal`` in a notebook: a question with buttons, and its outcome."""

from __future__ import annotations

import html
from typing import Any

from labkit.notebook.study.guesses import PosedQuestion


class VerbatimText:
    """Text that a notebook displays verbatim, without quotes."""

    def __init__(self, text: str) -> None:
        self.text = text

    def __repr__(self) -> str:
        return self.text


class RevealedOutcome(VerbatimText):
    """Text that wraps at word boundaries. By default, JupyterLab may break lines in the middle of a word."""

    def __init__(self, text: str, paragraph: str) -> None:
        super().__init__(text)
        self.paragraph = paragraph
        """The same content as running text, for the narration of a guided tour (``notebook.tour``)."""

    def _repr_html_(self) -> str:
        style = "white-space: pre-wrap; word-break: normal; overflow-wrap: anywhere; margin: 0"
        return f'<pre class="tex2jax_ignore mathjax_ignore" style="{style}">{html.escape(self.text)}</pre>'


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
