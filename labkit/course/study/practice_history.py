"""Remember which practice questions a student has seen and how they answered, and choose the next one.

The history identifies questions by *fingerprint*, a hash of their content, so it stays valid when a course
update adds or reorders questions.
"""

from dataclasses import asdict, dataclass, field
from typing import Any

from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.course.program import progress_file


@dataclass(frozen=True, order=True, slots=True)
class _Seen:
    """A student's history with one question.

    The sort order puts unseen questions first, then skipped ones, then answered ones. Within each group, the
    least recently seen comes first.
    """

    answered: bool = False
    turn: int = 0
    """A sequence number for the last time that the question was shown or answered; 0 means never."""
    answer: Any = field(default=None, compare=False)
    """The student's latest answer as JSON data, or None if none is stored."""


class QuestionSequence:
    """A position in a list of questions, which are given by their fingerprints and numbered from 1.

    It is the base class of ``Practice`` and ``SchedulePractice``.
    """

    def __init__(self, lab: Lab, fingerprints: list[str]) -> None:
        self.lab = lab
        self.number = 1
        self.notice = ""
        self._fingerprints = fingerprints
        self._seen = dict.fromkeys(self._fingerprints, _Seen())

    def show(self, number: int, notice: str = "") -> None:
        """Switch to a question for a new attempt, and record that the student has seen it."""
        self.number = number
        self.notice = notice
        self._record_seen(answered=False)

    def reopen(self, number: int) -> None:
        """Switch to a question, with the student's latest answer to it."""
        self.show(number)
        answer = self._seen[self._fingerprints[number - 1]].answer
        if answer is not None:
            self._restore(answer)

    def _restore(self, answer: Any) -> None:
        """Show a stored answer to the current question, unless it is damaged or no longer fits."""
        raise NotImplementedError

    def show_next(self) -> None:
        """Switch to the first unseen question. If all have been seen, repeat a question with a notice."""
        history = self._load_history()
        chosen = min(history)
        notice = ""
        has_seen_all = chosen.turn > 0
        if has_seen_all:
            repeated = "one that you have answered before" if chosen.answered else "one that you skipped"
            notice = f"You have seen all {len(history)} questions for lab {self.lab.id}. Here is {repeated}."
        self.show(history.index(chosen) + 1, notice)

    def mention_latest_answer(self, options: str = "") -> None:
        """Add to the notice how to reopen the question that was answered last. `options` ends that call."""
        history = self._load_history()
        latest = max(history)
        number = history.index(latest) + 1
        if latest.answered and number != self.number:
            call = f'practice("{self.lab.id}", {number}{options})'
            self.notice = f"{self.notice} To see your last answered question again, run {call}.".lstrip()

    def _load_history(self) -> list[_Seen]:
        """Return each question's history. Strict runs, as under nbval, ignore the saved one."""
        saved = {} if is_strict() else progress_file.kept(self.lab).get("practice", {})
        for fingerprint in self._fingerprints:
            match saved.get(fingerprint):
                case {"answered": bool(answered), "turn": int(turn)} if turn > self._seen[fingerprint].turn:
                    self._seen[fingerprint] = _Seen(answered, turn, saved[fingerprint].get("answer"))
        return [self._seen[fingerprint] for fingerprint in self._fingerprints]

    def _record_seen(self, *, answered: bool, answer: Any = None) -> None:
        """Make the current question the most recently seen one, and store `answer` if there is one.

        Once answered, a question stays answered.
        """
        turn = max(seen.turn for seen in self._load_history()) + 1
        fingerprint = self._fingerprints[self.number - 1]
        before = self._seen[fingerprint]
        seen = _Seen(answered or before.answered, turn, before.answer if answer is None else answer)
        self._seen[fingerprint] = seen
        if not is_strict():
            progress_file.remember(self.lab, "practice", fingerprint, asdict(seen))
