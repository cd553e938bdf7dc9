"""Compare a generated question's key with the answer of an independent solver."""

from tests.grading.questions.printed_page import Page
from tests.grading.questions.question_oracles import oracle_for


def wrong_parts(question):
    """The indexes of the parts whose key differs from the oracle's answer."""
    solved = oracle_for(question.kind)(Page(question))
    return [
        index
        for index, (part, answer) in enumerate(zip(question.parts, solved, strict=True))
        if (set(part.answer) != set(map(str, answer)) if part.type == "subset" else part.answer != answer)
    ]
