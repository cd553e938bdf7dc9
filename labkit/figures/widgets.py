"""The widgets for prediction and practice questions, with fallbacks if anywidget is not installed."""

from typing import Any

from labkit.figures.theme import clean


def predict_view(asked: Any) -> dict[str, Any]:
    """Return the MIME bundle of a prediction question. ``asked.keep`` is called with the student's guess.

    Options are shown as buttons. A question without options gets a field for a number or free text.

    `asked` has the ``question``, its ``options``, any earlier guess as ``before``, and ``keep(guess)``, which
    saves a new one. The browser sends ``{"option": index}`` or ``{"text": typed_text}``.
    """
    try:
        from labkit.figures.live import QuestionView
    except ImportError:  # no anywidget
        return {"text/plain": repr(asked)}

    saved_guess = "" if asked.before is None else str(asked.before)
    view = QuestionView(
        question=asked.question, options=[str(option) for option in asked.options], guess=saved_guess
    )

    def save_guess(_view: Any, content: dict[str, Any], _buffers: Any) -> None:
        guess = asked.options[content["option"]] if "option" in content else content["text"]
        asked.keep(guess)
        view.guess = str(guess)

    view.on_msg(save_guess)
    guess_line = f"your guess: {saved_guess}" if saved_guess else "Run this cell to see your guess."
    lines = [f"<b>{clean(asked.question)}</b>", *map(clean, view.options), clean(guess_line)]
    bundle, _metadata = view.bundle("<br>".join(lines), {"text/plain": repr(asked)})
    return bundle


def practice_view(session: Any, static: dict[str, str]) -> dict[str, Any]:
    """Return the MIME bundle of a practice question's form, or `static` if anywidget is not installed.

    ``session.look()`` returns the state to show, and ``session.apply(command)`` handles the student's input.
    """
    try:
        from labkit.figures.live import PracticeView, answer_commands
    except ImportError:  # no anywidget
        return static

    widget = PracticeView(state=session.look())
    answer_commands(widget, session)
    bundle, _metadata = widget.bundle(static["text/html"], static)
    return bundle
