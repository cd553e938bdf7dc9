"""Every answer key agrees with an independent solution of the printed question."""

from dataclasses import replace

import pytest

from grading.questions.catalog import generate
from tests.grading.questions.key_comparison import wrong_parts
from tests.grading.questions.question_oracles import KINDS


@pytest.mark.parametrize(
    "seeds",
    [pytest.param(range(-5, 0), id="5"), pytest.param(range(500), id="500", marks=pytest.mark.slow)],
)
@pytest.mark.parametrize("kind", KINDS)
def test_the_key_agrees_with_the_oracle(kind, seeds):
    for seed in seeds:
        try:
            assert wrong_parts(generate(kind, seed)) == []
        except Exception as error:
            error.add_note(f"in generate({kind!r}, {seed})")
            raise


def near_misses(part):
    if part.type == "integer":
        return [part.answer - 1, part.answer + 1]
    if part.type == "vector":
        return [tuple(n + (i == j) for j, n in enumerate(part.answer)) for i in range(len(part.answer))]
    if part.type == "choice":
        return [option for option in part.options if option != part.answer]
    return [tuple(set(part.answer) ^ {option}) for option in part.options]


@pytest.mark.parametrize("kind", KINDS)
def test_the_oracle_rejects_a_wrong_key_for_each_part(kind):
    question = generate(kind, 0)
    for index, part in enumerate(question.parts):
        for answer in near_misses(part):
            parts = (*question.parts[:index], replace(part, answer=answer), *question.parts[index + 1 :])
            assert wrong_parts(replace(question, parts=parts)) == [index]
