"""Mutation testing of a lab's checks: make small changes to the reference solutions, and list survivors.

>>> [(mutant.before, mutant.after) for mutant in mutants("def is_newer(a, b): return a > b")]
[('a > b', 'a >= b')]

``python -m grading mutants`` lists the ``survivors``, which no check rejects. A survivor either reveals an
untested requirement or is equivalent to the solution, and the author must decide which. See DeMillo, Lipton
and Sayward, "Hints on Test Data Selection" (1978).

``grading.oral`` also calls ``mutants``, to find changes of a student's program to ask about in an oral exam.
Only it uses a mutant's ``MutationKind`` and ``Trigger``.
"""

import ast
import math
from collections.abc import Collection, Iterator
from pathlib import Path

from grading.authoring.mutant_records import Mutant, MutationKind
from grading.authoring.mutation_operators import function_changes
from grading.authoring.saves_and_sends import only_saves, sender_names
from grading.authoring.source_spans import SourceText
from grading.content.course import CourseLab
from grading.untrusted.judge import LabJudge, judging
from grading.untrusted.limits import Limits
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.testing.verdicts.trials import BUDGETS

CONFIRMATION_BUDGET = "small"
"""The smallest budget that a survivor must pass. With fewer runs, checks miss bugs that depend on timing."""
SOURCE_FILES = tuple(
    Path(__file__).with_name(f"{name}.py")
    for name in (
        "mutants",
        "mutant_records",
        "mutation_operators",
        "saves_and_sends",
        "source_spans",
    )
)
"""The code that generates mutants. An oral check repeats its saved searches if any of it changes."""


def survivors(lab: CourseLab, exercise: str, host: str, budget: str) -> Iterator[Mutant]:
    """Yield the solution's mutants that pass the exercise's checks and its notebook's integration checks.

    `budget` scales the number of runs per check. A mutant that passes is tested again with
    ``CONFIRMATION_BUDGET``, if that is larger.
    """
    budgets = [budget]
    if BUDGETS[budget] < BUDGETS[CONFIRMATION_BUDGET]:
        budgets.append(CONFIRMATION_BUDGET)

    names = {check.name for check in lab.checks if exercise in lab.exercises_of(check.exercise)}
    # The judge runs the checks. It counts all mutants as one submission, so lift its time limit for that.
    # Otherwise, the later mutants would time out and seem rejected.
    with judging(lab, host, Limits(submission_s=math.inf)) as judge:
        for mutant in mutants(lab.exercises[exercise].solved):
            answer = Section(f"exercise {exercise}", mutant.text)
            setup_cells = lab.submitted()
            program = lab.program([*setup_cells, answer], [exercise])
            if all(_survives(judge, program, names, budget_name) for budget_name in budgets):
                yield mutant


def _survives(judge: LabJudge, program: Bundle, check_names: Collection[str], budget: str) -> bool:
    verdicts = judge.verdicts(program, check_names, seed=lambda _: "mutants", budget=budget)
    return all(verdict.status in ("passed", "not exercised") for verdict in verdicts)


def mutants(text: str, kinds: Collection[MutationKind] = tuple(MutationKind)) -> Iterator[Mutant]:
    """Yield every mutant of these `kinds` that differs from `text` by one change inside a function."""
    functions = dict(_functions_with_names(ast.parse(text).body))
    source = SourceText(text)
    # A call of one of the program's own helpers can be a save or a send too.
    savers = {function.name for function in functions if only_saves(function)}
    senders = sender_names(functions)

    for function, name in functions.items():
        for change in function_changes(function, source, savers, senders):
            if change.kind not in kinds:
                continue
            before = source.at(change.span)
            after = _quoted_like(before, change.after)
            yield Mutant(
                text=source.replaced(change.span, after),
                line=change.span.line,
                before=before,
                after=after,
                kind=change.kind,
                function=name,
                span=change.span,
                trigger=change.trigger,
            )


def _quoted_like(before: str, after: str) -> str:
    """Restore the double quotes that ``ast.unparse`` replaced, so that a diff shows only the real change."""
    has_plain_strings = "'" not in before and "\\" not in before and '"' not in after
    return after.replace("'", '"') if has_plain_strings else after


def _functions_with_names(body: list[ast.stmt], prefix: str = "") -> Iterator[tuple[ast.FunctionDef, str]]:
    """Yield each function and method with its qualified name."""
    yield from ((node, prefix + node.name) for node in body if isinstance(node, ast.FunctionDef))
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from _functions_with_names(node.body, f"{prefix}{node.name}.")
