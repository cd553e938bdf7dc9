"""The widgets for prediction and practice questions, with fallbacks if anywidget is not installed."""

from __future__ import annotations

from typing import Any


def predict_view(asked: Any) -> dict[str, Any]:
    """Return the MIME bundle of a prediction question. ``asked.keep`` is called with the student's guess.

    Options are shown as buttons. A question without options gets a field for a number or free text.
    """
    try:
        from labkit.figures.live import question_view
    except ImportError:  # no anywidget
        return {"text/plain": repr(asked)}
    return question_view(asked)


def practice_view(session: Any, static: dict[str, str]) -> dict[str, Any]:
    """Return the MIME bundle of a practice question's form, or `static` if anywidget is not installed."""
    try:
        from labkit.figures.live import practice_form
    except ImportError:  # no anywidget
        return static
    return practice_form(session, static)
