"""Show a student new practice questions, check the answers, and explain the solutions.

The questions are precomputed and stored in each core lab's ``practice.json``. The student's history
identifies questions by fingerprint, so it stays valid when a course update changes ``practice.json``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from string import ascii_lowercase
from typing import Any

from labkit.notebook.course.lab import CourseError, Lab, is_strict, load_lab
from labkit.notebook.program import answers
from labkit.notebook.study.practice_display import Mark, as_html, as_text, widget_state
from labkit.notebook.study.question_format import (
    PRACTICE_FILE,
    Part,
    Question,
    UnreadableAnswer,
    is_correct,
    read_practice,
)


def practice(lab: str | int, number: int | None = None, *, answer: Any = None) -> Any:
    """Show a new exam-style question about a core lab. Practice does not count toward your grade.

    Enter your answers in the form. If widgets are not available, pass the question's `number` and one answer
    for each part: ``practice("09", 3, answer=["S1, S2", 4])``. Without `number`, the answers apply to the
    most recently shown question. Pass only `number` to show a question again.
    """
    session = Practice(load_lab(lab))
    count = len(session.questions)
    if number is not None and (type(number) is not int or not 1 <= number <= count):
        raise ValueError(
            f"lab {session.lab.id} has practice questions 1 to {count}, but got {number!r}; "
            "to answer a question, use answer=[...]"
        )
    if answer is not None:
        session.number = number or session.last_shown()
        session.submit(_typed_answers(answer, session.question.parts))
    elif number is not None:
        session.show(number)
    else:
        session.show_next()
    return session


@dataclass(frozen=True, order=True, slots=True)
class _Seen:
    """A student's history with one question.

    The sort order puts unseen questions first, then skipped ones, then answered ones. Within each group, the
    least recently seen comes first.
    """

    answered: bool = False
    turn: int = 0
    """A sequence number for the last time that the question was shown or answered; 0 means never."""


class Practice:
    """The state of a practice cell: its current question and the result of the latest attempt."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.questions = lab, _questions(lab)
        self.number, self.notice = 1, ""
        self.marks: list[Mark] = []
        self.problems: dict[int, str] = {}
        """Maps the index of each unparsable answer to its error message."""
        self._keys = [question.fingerprint for question in self.questions]
        self._seen = dict.fromkeys(self._keys, _Seen())

    @property
    def question(self) -> Question:
        return self.questions[self.number - 1]

    def show(self, number: int, notice: str = "") -> None:
        """Switch to a question, and record that the student has seen it."""
        self.number, self.notice, self.marks, self.problems = number, notice, [], {}
        self._record(answered=False)

    def show_next(self) -> None:
        """Switch to the first unseen question. If all have been seen, repeat a question with a notice."""
        history = self._history()
        chosen, notice = min(history), ""
        if chosen.turn:
            repeated = "one that you have answered before" if chosen.answered else "one that you skipped"
            notice = f"You have seen all {len(history)} questions for lab {self.lab.id}. Here is {repeated}."
        self.show(history.index(chosen) + 1, notice)

    def last_shown(self) -> int:
        """The number of the question that was shown last, in any notebook."""
        turns = [seen.turn for seen in self._history()]
        if not max(turns) and not is_strict():
            raise CourseError(
                f'there is no question to answer: run practice("{self.lab.id}") first, '
                f'or give its number, as in practice("{self.lab.id}", 1, answer=[...])'
            )
        return turns.index(max(turns)) + 1

    def submit(self, typed: Sequence[str]) -> None:
        """Grade one answer per question part. If any cannot be parsed, nothing is graded or revealed."""
        marks, self.problems = [], {}
        for index, (part, text) in enumerate(zip(self.question.parts, typed, strict=True)):
            try:
                marks.append(Mark(text.strip(), is_correct(part, text)))
            except UnreadableAnswer as error:
                self.problems[index] = str(error) if text.strip() else _missing(part)
        self.marks = [] if self.problems else marks
        if self.marks:
            self._record(answered=True)

    def apply(self, command: Mapping[str, Any]) -> None:
        """Handle a click in the widget. A late click on a question that has been replaced is ignored."""
        if command["number"] != self.number:
            return
        if "answers" in command:
            self.submit(command["answers"])
        else:
            self.show_next()

    def look(self) -> dict[str, Any]:
        """The state that the widget draws."""
        return widget_state(self)

    def _history(self) -> list[_Seen]:
        """Return each question's history. Automated runs ignore the saved history, to be reproducible."""
        saved = {} if is_strict() else answers.kept(self.lab).get("practice", {})
        for key in self._keys:
            match saved.get(key):
                case {"answered": bool(answered), "turn": int(turn)} if turn > self._seen[key].turn:
                    self._seen[key] = _Seen(answered, turn)
        return [self._seen[key] for key in self._keys]

    def _record(self, *, answered: bool) -> None:
        history, key = self._history(), self._keys[self.number - 1]
        answered, turn = answered or self._seen[key].answered, max(seen.turn for seen in history) + 1
        self._seen[key] = _Seen(answered, turn)
        if not is_strict():
            answers.remember(self.lab, "practice", key, {"answered": answered, "turn": turn})

    def __repr__(self) -> str:
        return as_text(self)

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        static = {"text/plain": as_text(self), "text/html": as_html(self)}
        if self.marks or self.problems or is_strict():
            return static
        from labkit.figures.widgets import practice_view  # imported late: only a notebook needs widgets

        return practice_view(self, static)


def _questions(lab: Lab) -> list[Question]:
    try:
        return read_practice(lab.folder / PRACTICE_FILE)
    except FileNotFoundError:
        raise CourseError(
            f"lab {lab.id} has no practice questions. Labs 01 to 13 and 27 have them, in {PRACTICE_FILE}; "
            "if that file is missing, run labkit lab to update the course"
        ) from None
    except OSError as error:
        raise CourseError(f"{error.filename} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise CourseError(str(error)) from None


def _missing(part: Part) -> str:
    return f"This part has no answer yet. {part.instruction}"


def _typed_answers(answer: Any, parts: Sequence[Part]) -> list[str]:
    """Convert `answer` to one string per question part.

    `answer` may be a list, a dict keyed by part letter, or a string separated by semicolons or newlines.
    """
    count = len(parts)
    letters = list(ascii_lowercase[:count])
    if isinstance(answer, Mapping):
        by_letter = {str(key).strip("() ").lower(): value for key, value in answer.items()}
        answer = [by_letter[letter] for letter in letters] if sorted(by_letter) == letters else None
    elif isinstance(answer, str):
        answer = answer.strip().removesuffix(";").replace(";\n", ";").replace("\n", ";").split(";")
    if not isinstance(answer, list | tuple) or len(answer) != count:
        example = ", ".join(f'"answer to ({letter})"' for letter in letters)
        raise UnreadableAnswer(f"this question has {count} parts, so pass answer=[{example}]")
    return [_as_typed(value, part) for value, part in zip(answer, parts, strict=True)]


def _as_typed(value: Any, part: Part) -> str:
    """Convert a Python value to the text that a student would type for it."""
    if isinstance(value, list | tuple):
        return ", ".join(map(str, value)) or "none"
    if isinstance(value, set | frozenset):
        if part.type == "vector":
            raise UnreadableAnswer(f"a set has no order; write {value} as a list, in square brackets")
        return _as_typed(sorted(map(str, value)), part)
    if isinstance(value, bool):
        return "yes" if value else "no"
    return str(value)
