"""``practice("09")``: show a student a new practice question, check the answers, and explain the solution.

The questions are precomputed and stored in each core lab's ``practice.json``. In strict mode, there is no
widget and no saved history.
"""

import re
from collections.abc import Mapping, Sequence
from string import ascii_lowercase
from typing import Any

from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.course.study.practice_display import MarkedAnswer, as_html, as_text, widget_state
from labkit.course.study.practice_history import QuestionSequence
from labkit.course.study.practice_puzzles import ADVICE_FOR_PROJECTS, SchedulePractice, has_puzzles
from labkit.course.study.question_format import (
    PRACTICE_FILE,
    Part,
    Question,
    UnreadableAnswer,
    is_correct,
    read_practice,
)
from labkit.support.errors import CourseError


def practice(
    lab: str | int, number: int | None = None, *, answer: Any = None, schedules: bool = False
) -> Any:
    """Show a new exam-style question about a core lab. Practice does not count toward your grade.

    Enter your answers in the form. If widgets are not available, pass the question's `number` and one answer
    for each part: ``practice("09", 3, answer=["S1, S3", "S1", 2])``. Without `number`, the answers apply to
    the most recently shown question. Pass only `number` to show a question again, with your latest answers.

    With ``schedules=True``, the question shows a protocol with one change. You deliver and drop messages and
    crash nodes until a property is violated, or decide that the change is harmless.
    """
    session_class = SchedulePractice if schedules else Practice
    session = session_class(load_lab(lab))

    count = len(session.questions)
    if number is not None and (type(number) is not int or not 1 <= number <= count):
        message = f"lab {session.lab.id} has practice questions 1 to {count}, but got {number!r}"
        if not schedules:
            message += "; to answer a question, use answer=[...]"
        raise ValueError(message)

    if answer is not None:
        if not isinstance(session, Practice):
            raise ValueError("a schedule question takes no answer=...; show it to see the possible steps")
        session.number = number or session.last_shown()
        session.submit(_answer_texts(answer, session.question.parts))
    elif number is not None:
        session.reopen(number)
    else:
        session.show_next()
        session.mention_latest_answer(", schedules=True" if schedules else "")
    return session


class Practice(QuestionSequence):
    """The state of a practice cell: its current question and the result of the latest attempt."""

    def __init__(self, lab: Lab) -> None:
        self.questions = _read_questions(lab)
        super().__init__(lab, [question.fingerprint for question in self.questions])
        self.has_schedules = has_puzzles(lab)
        """Whether the lab also has puzzles, for ``practice(..., schedules=True)``."""
        self.marks: list[MarkedAnswer] = []
        """The result for each part of the question. It is empty until all answers have been graded."""
        self.problems: dict[int, str] = {}
        """Maps the index of each unparsable answer to its error message."""

    @property
    def question(self) -> Question:
        return self.questions[self.number - 1]

    def show(self, number: int, notice: str = "") -> None:
        super().show(number, notice)
        self.marks = []
        self.problems = {}

    def last_shown(self) -> int:
        """The number of the question that was shown last, in any notebook, or 1 in strict mode."""
        # There is one turn for each question. [2, 0, 1] means that question 3 was shown, and then question 1.
        turns = [seen.turn for seen in self._load_history()]
        latest_turn = max(turns)  # 0 if no question has been shown
        if latest_turn == 0 and not is_strict():
            raise CourseError(
                f'there is no question to answer: run practice("{self.lab.id}") first, '
                f'or give its number, as in practice("{self.lab.id}", 1, answer=[...])'
            )
        return turns.index(latest_turn) + 1

    def submit(self, typed: Sequence[str]) -> None:
        """Grade one answer per question part. If any cannot be parsed, nothing is graded or revealed."""
        self._mark(typed)
        if self.marks:
            self._record_seen(answered=True, answer=[mark.typed for mark in self.marks])

    def _restore(self, answer: Any) -> None:
        has_every_part = isinstance(answer, list) and len(answer) == len(self.question.parts)
        if has_every_part and all(isinstance(text, str) for text in answer):
            self._mark(answer)
            self.problems = {}  # an update may have changed a part's options

    def _mark(self, typed: Sequence[str]) -> None:
        marks = []
        self.problems = {}
        for index, (part, text) in enumerate(zip(self.question.parts, typed, strict=True)):
            try:
                marks.append(MarkedAnswer(text.strip(), is_correct(part, text)))
            except UnreadableAnswer as error:
                self.problems[index] = str(error) if text.strip() else _unanswered_message(part)
        self.marks = [] if self.problems else marks

    def apply(self, command: Mapping[str, Any]) -> None:
        """Handle a click in the widget. A late click on a question that has been replaced is ignored.

        ``{"number": 3, "answers": ["S1", "4"]}`` answers question 3, and ``{"number": 3}`` asks for the next.
        """
        if command["number"] != self.number:
            return
        if "answers" in command:
            self.submit(command["answers"])
        else:
            self.show_next()

    def look(self) -> dict[str, Any]:
        """The state that the widget draws."""
        return widget_state(self)

    def __repr__(self) -> str:
        return as_text(self)

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        static = {"text/plain": as_text(self), "text/html": as_html(self)}
        if self.marks or self.problems or is_strict():
            return static
        from labkit.figures.widgets import practice_view  # imported late: only a notebook needs widgets

        return practice_view(self, static)


def _read_questions(lab: Lab) -> list[Question]:
    try:
        return read_practice(lab.folder / PRACTICE_FILE)
    except FileNotFoundError:
        raise CourseError(
            f"lab {lab.id} has no practice questions. Labs 01 to 13 and 27 have them, in {PRACTICE_FILE}; "
            f"if that file is missing, run labkit lab to update the course. {ADVICE_FOR_PROJECTS}"
        ) from None
    except OSError as error:
        raise CourseError(f"{error.filename} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise CourseError(str(error)) from None


def _unanswered_message(part: Part) -> str:
    return f"This part has no answer yet. {part.instruction}"


def _answer_texts(answer: Any, parts: Sequence[Part]) -> list[str]:
    """Convert `answer` to one string per question part.

    `answer` may be a list, a dict keyed by part letter, or a string separated by semicolons or newlines.
    """
    count = len(parts)
    letters = list(ascii_lowercase[:count])
    if isinstance(answer, Mapping):
        by_letter = {str(key).strip("() ").lower(): value for key, value in answer.items()}
        has_right_keys = sorted(by_letter) == letters
        answer = [by_letter[letter] for letter in letters] if has_right_keys else None  # None raises below
    elif isinstance(answer, str):
        answer = re.split(r";\n?|\n", answer.strip().removesuffix(";"))

    if not isinstance(answer, list | tuple) or len(answer) != count:
        example = ", ".join(f'"answer to ({letter})"' for letter in letters)
        raise UnreadableAnswer(f"this question has {count} parts, so pass answer=[{example}]")
    return [_answer_text(value, part) for value, part in zip(answer, parts, strict=True)]


def _answer_text(value: Any, part: Part) -> str:
    """Convert a Python value to the text that a student would type for it."""
    if isinstance(value, list | tuple):
        return ", ".join(map(str, value)) or "none"
    if isinstance(value, set | frozenset):
        if part.type == "vector":
            raise UnreadableAnswer(f"a set has no order; write {value} as a list, in square brackets")
        return _answer_text(sorted(map(str, value)), part)
    if isinstance(value, bool):
        return "yes" if value else "no"
    return str(value)
