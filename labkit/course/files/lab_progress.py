"""A learner's progress in one lab, and the question to continue with. The home page shows both.

A question is *open* if it has never passed, or has failed since. Learners may skip questions, so the
suggestion continues from where they are, instead of going back to the first gap:

>>> progress = LabProgress(Listing(), questions=["9.1", "9.2", "9.3"], passed={"9.2"})
>>> progress.unsolved_graded
['9.1', '9.3']
>>> progress.next_question
'9.3'
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import takewhile

from labkit.course.files.prerequisites import Listing


@dataclass(frozen=True)
class LabProgress:
    """A learner's progress in one lab."""

    listing: Listing
    """The lab's title, group and prerequisites."""
    questions: Sequence[str]
    """The ids that the lab checks, such as "9.1", in order."""
    passed: Collection[str]
    """The questions that have passed at least once."""
    saved_at: float = 0
    """The Unix time at which the learner last worked on the lab."""
    latest_question: str = ""
    """The question that was checked last, whatever the result, or "" if none is known."""
    notebook_questions: Sequence[str] = ()
    """The questions of the current notebook, the one with `latest_question`. A lab may have several."""
    failing: Collection[str] = ()
    """The questions whose latest check failed, even if an earlier one passed."""
    ungraded: Collection[str] = ()
    """The questions that the instructor has made optional, or worth no points."""
    provisional: Collection[str] = ()
    """The passed questions that are only correct so far. They are not open: a later pass settles them."""

    @property
    def graded(self) -> list[str]:
        return [question for question in self.questions if question not in self.ungraded]

    @property
    def unsolved_graded(self) -> list[str]:
        """The graded questions that are open."""
        return [question for question in self.graded if self.is_open(question)]

    @property
    def is_started(self) -> bool:
        """Whether any question has passed."""
        return any(question in self.passed for question in self.questions)

    @property
    def suggestions(self) -> Sequence[str]:
        """The questions to continue with, best first, without skipped ones. A question may occur twice."""
        not_reached = self._not_reached()
        later_in_lab = [question for question in self.unsolved_graded if question in not_reached]
        return [*self._suggestions_in_notebook(), *later_in_lab, *self._failing_among(self.graded)]

    @property
    def next_question(self) -> str:
        """The best suggestion, or else the first skipped question. Raises IndexError if there is neither."""
        return (self.suggestions or self.unsolved_graded)[0]

    def is_open(self, question: str) -> bool:
        """Whether a question has never passed, or has failed since."""
        return question not in self.passed or question in self.failing

    def is_solved(self, question: str) -> bool:
        """Whether a question's latest check passed, with all of its cases."""
        return not self.is_open(question) and question not in self.provisional

    def _not_reached(self) -> Sequence[str]:
        """Return the questions after the latest check or, if that is unknown, after the last passed one."""
        reached = [self.latest_question] if self.latest_question else self.passed
        start = 0
        for index, question in enumerate(self.questions):
            if question in reached:
                start = index + 1
        return self.questions[start:]

    def _suggestions_in_notebook(self) -> list[str]:
        """Return the questions to continue with in the current notebook, best first."""
        if self.latest_question not in self.notebook_questions:
            return []
        split = self.notebook_questions.index(self.latest_question) + 1
        up_to_last_check = self.notebook_questions[:split]
        below_last_check = self.notebook_questions[split:]

        # After Run All, the last check may be 9.5 although the learner is working on 9.3. So go back to
        # the last solved question, and continue from there. An answer that no longer passes comes first.
        in_progress = self._after_last_solved(up_to_last_check)
        broken = [question for question in self._failing_among(up_to_last_check) if question in self.passed]
        candidates = broken + self._failing_among(in_progress)
        candidates += in_progress
        candidates += filter(self.is_open, below_last_check)
        candidates += self._failing_among(self.notebook_questions)
        return [question for question in candidates if self._is_worth_suggesting(question)]

    def _after_last_solved(self, questions: Sequence[str]) -> list[str]:
        """Return the open questions at the end of `questions`, in order."""
        last_first = list(takewhile(self.is_open, reversed(questions)))
        return last_first[::-1]

    def _is_worth_suggesting(self, question: str) -> bool:
        """Whether a question is graded, or the learner has chosen to work on it or on its notebook."""
        if question not in self.ungraded:
            return True
        is_optional_notebook = set(self.notebook_questions).isdisjoint(self.graded)
        return question in self.failing or is_optional_notebook

    def _failing_among(self, questions: Sequence[str]) -> list[str]:
        return [question for question in questions if question in self.failing]
