"""Questions for lab 07: the strongest consistency model that a history satisfies.

If c1 writes x = 1, and c2 afterwards reads x = 0, the history is sequential but not linearizable.

`draw.variant_order` gives each version of an exam its own order of the two histories.
"""

from dataclasses import dataclass

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, RuleParagraph, choice
from grading.questions.kind import AnswersByPart, Kind, QuestionCase, WrongSolver
from grading.questions.random_history import random_history
from labkit.course.study.question_format import Question

MODELS = ["linearizable", "sequential", "causal", "none of these"]
MODELS_BY_CASE = {
    "a stale read, and clients that disagree on the order of writes": ("sequential", "causal"),
    "a stale read, and a violation of causality": ("sequential", "none of these"),
    "overlapping operations, and clients that disagree on the order of writes": ("linearizable", "causal"),
    "overlapping operations, and a violation of causality": ("linearizable", "none of these"),
}
"""Each situation that an exam can ask for (`draw.case_name`), and the strongest models of its histories."""


def consistency_models(draw: Draw) -> Draft:
    """Ask for the strongest model of each of two histories."""
    if draw.case_name:
        answers = draw.shuffled(MODELS_BY_CASE[draw.case_name])
    else:
        answers = [draw.pick(MODELS), draw.pick(MODELS)]

    names = ["H1", "H2"]
    histories = {}
    parts = {}
    for name, model in zip(draw.variant_order(names), answers, strict=True):
        histories[name], notes = random_history(draw, model)
        parts[name] = choice(
            f"What is the strongest model that {name} satisfies?", MODELS, model, notes, points=2
        )

    return Draft(
        body=[
            "H1 and H2 are separate histories of the clients c1, c2 and c3 on the registers x and y, which "
            "start at 0. Each bar spans an operation from its start to its end. A read shows the value "
            "that it returned.",
            *(figures.history(name, histories[name]) for name in names),
            RuleParagraph(
                "A history is sequential (sequentially consistent) if some total order of its operations "
                "keeps each client's program order, and every read returns the latest write to its register "
                "in that order. It is linearizable if some such order also puts each operation before all "
                "those that start after it ends."
            ),
            RuleParagraph(
                "The causal order is the transitive closure of program order and of the order from a write "
                "to each read that returns its value. The initial values count as writes that precede "
                "everything. A history is causal (causally consistent) unless some read returns the value of "
                "a write w1, although another write w2 to the same register comes after w1 and before the "
                "read in the causal order."
            ),
        ],
        parts=[parts[name] for name in names],
        data={name: histories[name] for name in names},
    )


@dataclass(frozen=True)
class _ModelConfusion:
    """A misconception: for a history whose strongest model is `correct`, a student gives `answered`."""

    correct: str
    answered: str

    def __call__(self, question: Question) -> AnswersByPart:
        """Return the student's wrong answers, by the letter of the part."""
        parts = zip("ab", question.parts, strict=True)
        return {letter: self.answered for letter, part in parts if part.answer == self.correct}


MISCONCEPTIONS = {
    "operations take effect when they start": _ModelConfusion(correct="linearizable", answered="sequential"),
    "sequential consistency respects real time": _ModelConfusion(correct="sequential", answered="causal"),
    "causal consistency needs one order for all clients": _ModelConfusion(
        correct="causal", answered="none of these"
    ),
    "causality does not pass from one client to another": _ModelConfusion(
        correct="none of these", answered="causal"
    ),
}


def _case(name: str, models: tuple[str, str]) -> QuestionCase:
    """A misconception loses the 2 points of the history whose model it fails to recognize."""
    points: dict[WrongSolver, float] = {
        confusion: 2 if confusion.correct in models else 0 for confusion in MISCONCEPTIONS.values()
    }
    return QuestionCase(name, points_lost_by=points, hard=models != ("linearizable", "none of these"))


KINDS = (
    Kind(
        lab="07",
        sample=consistency_models,
        title="Consistency models",
        minutes=8,
        points=4,
        misconceptions=MISCONCEPTIONS,
        cases=tuple(_case(name, models) for name, models in MODELS_BY_CASE.items()),
    ),
)
