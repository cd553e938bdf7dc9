"""Find the causes of a failure that lie in a program's use of Python, and not in its protocol.

An ``Inspector`` runs in the process that holds the learner's nodes, and ``verdict.explained`` adds its causes
to a verdict. Local checks and the grader both do this, so that they reach the same verdict.
"""

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from labkit.loading.loaded import CLASH
from labkit.loading.mistakes import nondeterminism
from labkit.loading.mistakes.class_mistakes import class_mistakes
from labkit.loading.mistakes.shared import SharedState
from labkit.support.interpreter import breakpoints
from labkit.testing.verdicts.evidence import Cause

ALWAYS_FAIL = (Cause.REDEFINED_CLASS, Cause.SHARED_STATE)
"""The causes that fail a check whose properties all held."""
EXPLAIN = (Cause.CLASS_MISTAKE,)
"""The causes that come first in the report of a failure. After a pass, they are only warnings."""
ONLY_WARN = (Cause.RANDOMNESS, Cause.NONDETERMINISM, Cause.IGNORED_BREAKPOINT)
"""The causes that are only warnings, whatever the verdict."""
INSPECTED = (*ALWAYS_FAIL, *EXPLAIN, *ONLY_WARN)
SHARED_STATE_MESSAGE = (
    "a node modified {}, which all simulated nodes share; "
    "real nodes share no memory, so keep this state in an attribute of self. "
    "To count messages, use such an attribute, or len(run.trace.of_kind('send')) after a run"
)

_CAUSE_OF_NONDETERMINISM = {
    nondeterminism.RANDOM: Cause.RANDOMNESS,
    nondeterminism.OTHER: Cause.NONDETERMINISM,
}


class Inspector:
    """Watches a loaded program. It must be created before the program's first node starts.

    The namespace of a learner's own test also has the test's variables, so ``own_nodes`` looks for shared
    state there instead.
    """

    def __init__(self, namespace: Mapping[str, Any], *, is_own_test: bool = False) -> None:
        self._namespace = namespace
        self._shared = SharedState({} if is_own_test else namespace)

    def causes(self, *, ran_nodes: bool, has_failed: bool) -> dict[Cause, str]:
        """Return what the program has done wrong since the last call.

        A check that ran no nodes may change globals. The source code is analyzed only after a failure.
        """
        causes = {_CAUSE_OF_NONDETERMINISM[kind]: text for kind, text in nondeterminism.observed.items()}
        nondeterminism.observed.clear()

        modified_variable = self._shared.take_modified()  # also sets the baseline for the next check
        if modified_variable and ran_nodes:
            causes[Cause.SHARED_STATE] = SHARED_STATE_MESSAGE.format(modified_variable)
        if warning := breakpoints.take_warning():
            causes[Cause.IGNORED_BREAKPOINT] = warning
        if CLASH in self._namespace:
            causes[Cause.REDEFINED_CLASS] = self._namespace[CLASH]
        if has_failed and ran_nodes and self._first_class_mistake:
            causes[Cause.CLASS_MISTAKE] = self._first_class_mistake
        return causes

    @cached_property
    def _first_class_mistake(self) -> str:
        return next(class_mistakes(self._namespace), "")
