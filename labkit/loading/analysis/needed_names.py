"""Find the globals that a learner's answers depend on.

The search starts from the answers, and works backwards through the statements that affect a needed name::

    SIZE = 5                     # 3. this defines a needed name, and reads no further one
    QUORUM = SIZE // 2 + 1       # 2. this defines QUORUM, so SIZE is needed
    @exercise("1.1")
    def quorum(): return QUORUM  # 1. this is an answer, so QUORUM is needed
"""

import ast
from collections.abc import Callable, Iterable, Mapping, Sequence

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import ANSWER, ANY_NAME, effects_of
from labkit.loading.analysis.load_safety import LoadSafety
from labkit.loading.analysis.statement_kinds import DEFINITIONS
from labkit.loading.analysis.statements import names_defined_by, names_read_by
from labkit.loading.analysis.sweeps import is_dispensable, is_sweep


def needed_names(
    program: Sequence[TopLevelStatement],
    outputs: Mapping[TopLevelStatement, frozenset[str]],
    safety: LoadSafety,
) -> frozenset[str]:
    """Return the needed names.

    `outputs` has the names that each statement defines or mutates. `safety` tells which statements the loader
    must skip, such as those that start a simulation or read a file.
    """

    def inputs_are_needed(top_level: TopLevelStatement, needed: set[str]) -> bool:
        needed_outputs = outputs[top_level] & needed
        if not needed_outputs:
            return False
        # A sweep only tries out values: ``for TIMEOUT in CANDIDATES: simulate(Server)``. The loader drops
        # this one without a warning, so CANDIDATES is not needed, even if TIMEOUT is.
        is_dropped_sweep = (
            is_sweep(top_level, program, needed)
            and safety.reason_to_skip(top_level.statement)
            and is_dispensable(top_level, needed_outputs, safety)
        )
        return not is_dropped_sweep

    return frozenset(closure(program, _directly_needed(program), inputs_are_needed))


def _directly_needed(statements: Sequence[TopLevelStatement]) -> set[str]:
    """Return the names from which the search for needed names starts."""
    # ANSWER and ANY_NAME are made-up names that select statements. ANSWER is an output of each answer.
    # ANY_NAME is an output of those whose effect belongs to no one variable: ``import *`` and logging setup.
    needed = {ANSWER, ANY_NAME, *defined_answers(statements)}
    for top_level in statements:
        # A definition always runs, so it needs its bases and decorators.
        if isinstance(top_level.statement, DEFINITIONS):
            needed |= top_level.read_immediately
    return needed


def closure(
    every: Iterable[TopLevelStatement],
    needed: set[str],
    matters: Callable[[TopLevelStatement, set[str]], object],
) -> set[str]:
    """Add to `needed`, in place, the names that relevant statements read, until nothing changes. Return it.

    `every` is every statement to consider. One is relevant if ``matters(statement, needed)`` is true.
    """
    waiting = list(every)
    while True:
        relevant = {id(top_level): top_level for top_level in waiting if matters(top_level, needed)}
        if not relevant:
            return needed
        needed.update(names_read_by(relevant.values()))
        waiting = [top_level for top_level in waiting if id(top_level) not in relevant]


def defined_answers(every: Iterable[TopLevelStatement]) -> set[str]:
    """Return the global names of the answers, except those that become methods (see ``is_method``)."""
    answers = (top_level for top_level in every if _defines_answer(top_level.statement))
    names = names_defined_by(top_level for top_level in answers if not is_method(top_level.statement))
    return names - {"_marked"}  # a variable of the generated cell that marks a project's answers


def _defines_answer(statement: ast.stmt) -> bool:
    return ANSWER in effects_of(statement).changed


def is_method(statement: ast.stmt) -> bool:
    """Whether `statement` is marked ``@exercise(..., into=...)``, which makes it a method of a class."""
    for decorator in getattr(statement, "decorator_list", ()):
        if isinstance(decorator, ast.Call) and any(keyword.arg == "into" for keyword in decorator.keywords):
            return True
    return False
