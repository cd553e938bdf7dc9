"""Recognize the parameter sweeps among the top-level loops of a notebook.

When the loader reruns a notebook's cells, it skips loops that start simulations or depend on the machine.
``selection`` uses this module to decide whether that deserves a warning. If TIMEOUT and PEERS are needed::

    TIMEOUT = 20
    for TIMEOUT in (10, 50): simulate(Server)    # a dispensable sweep: clearly an experiment, so no warning
    for line in open("t"): TIMEOUT = int(line)   # a sweep, but it may set the intended value: a warning
    for line in open("p"): PEERS.append(line)    # no sweep, since it builds a part of the program: a warning
"""

import ast
from collections.abc import Sequence, Set

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import ANSWER, effects_of
from labkit.loading.analysis.load_safety import LoadSafety
from labkit.loading.analysis.statement_kinds import LOADED_BY_DEFAULT
from labkit.loading.analysis.statements import names_defined_by
from labkit.loading.analysis.syntax import names_in


def is_sweep(loop: TopLevelStatement, program: Sequence[TopLevelStatement], needed: Set[str]) -> bool:
    """Whether a statement is a loop that builds no part of the program.

    It builds one if it defines an answer, fills a needed variable, or has the only definition of one.
    """
    if not isinstance(loop.statement, ast.For | ast.While):
        return False
    # Imports, definitions and assignments, such as ``TIMEOUT = 20``.
    loaded_by_default = (other for other in program if isinstance(other.statement, LOADED_BY_DEFAULT))
    defined_only_here = loop.defined_names - names_defined_by(loaded_by_default)
    effects = effects_of(loop.statement)
    defines_answer = ANSWER in effects.changed  # ANSWER is a marker for any use of ``@exercise``
    results = effects.filled | defined_only_here  # ``rows += [x]`` fills ``rows``
    return not defines_answer and results.isdisjoint(needed)


def is_dispensable(sweep: TopLevelStatement, needed_outputs: Set[str], safety: LoadSafety) -> bool:
    """Whether a sweep is clearly an experiment, so that skipping it needs no warning.

    It is one if it runs simulations or checks, or changes no needed name other than its loop variable.
    `needed_outputs` has the needed names that it changes.
    """
    if safety.experiment_api_used_by(sweep.read_immediately):
        return True
    loop_variables = names_in(sweep.statement.target) if isinstance(sweep.statement, ast.For) else set()
    return needed_outputs <= loop_variables
