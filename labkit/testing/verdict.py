"""Run a check on a learner's program, and classify the result as a ``Verdict``.

The notebook and the grader both run their checks through this module:

    verdict = run_check(check, program)
    verdict.status          # "failed"
    verdict.what            # the message, such as "n1 voted twice in term 2"
    verdict.counterexample  # the steps that led to the failure

A check passes by returning. ``classification`` maps each exception that it can raise to a status. An
``Inspector`` then looks for a cause outside the protocol.
"""

from dataclasses import replace
from weakref import WeakKeyDictionary

from labkit.loading.mistakes import nondeterminism
from labkit.nodes.capture import printing
from labkit.nodes.capture.print_capture import output_by_step
from labkit.nodes.handles.program import LocalProgram, Program
from labkit.reports.counterexample import Counterexample
from labkit.support.interpreter import breakpoints
from labkit.testing.classification import run_and_classify
from labkit.testing.verdicts.assertions import monitored as monitored
from labkit.testing.verdicts.causes import explained
from labkit.testing.verdicts.check_types import Check as Check
from labkit.testing.verdicts.check_types import NotExercised as NotExercised
from labkit.testing.verdicts.check_types import Undecided as Undecided
from labkit.testing.verdicts.check_types import Verdict as Verdict
from labkit.testing.verdicts.inspector import Inspector
from labkit.testing.verdicts.replayed import base_seed_of
from labkit.testing.verdicts.trials import Trial
from labkit.testing.verdicts.trials import trial as trial


def run_check(
    check: Check,
    program: Program,
    *,
    seed: str = "public",
    budget: str = "public",
    replaying: Counterexample | None = None,
    minimize: bool = True,
) -> Verdict:
    """Run a check and return its verdict, even if the program raises. `minimize` shrinks timed runs.

    `seed` determines all random choices, and `budget` is a key of BUDGETS, which scales the number of runs.
    Notebooks use "public" for both. With `replaying`, the check repeats the run of that counterexample.
    Without `minimize`, an untimed schedule is still shrunk, but with a small budget.
    """
    if seed == "public":  # the default, which gives way to the seed of a replayed counterexample
        seed = base_seed_of(replaying)
    current = Trial(check, seed, budget, replaying, minimizes=minimize)
    return run_trial(current, program)


def run_trial(current: Trial, program: Program) -> Verdict:
    """Like ``run_check``, for a caller that afterwards inspects the trial, `current`."""
    if current.check.fixed_seed:
        current.base_seed = "public"
    current.program = program

    sample = printing.Sample()  # collects the first lines that handlers print
    token = printing.sample.set(sample)
    try:
        if isinstance(program, LocalProgram):
            verdict = _run_with_inspector(current, program)
        else:
            verdict = run_and_classify(current, program)
    finally:
        printing.sample.reset(token)
    return replace(verdict, printed=sample.lines()) if sample.steps else verdict


_inspectors: WeakKeyDictionary[LocalProgram, Inspector] = WeakKeyDictionary()
"""Each program keeps its inspector, which remembers the program's globals from one check to the next."""


@breakpoints.managed()  # also covers the inspector, which reports a ``breakpoint()`` that was ignored
def _run_with_inspector(current: Trial, program: LocalProgram) -> Verdict:
    """Run a check on nodes in this process. Collect their output, and look for misuse of Python."""
    if program not in _inspectors:
        _inspectors[program] = Inspector(program.namespace, is_own_test=current.is_own_test)
    nodes_before = program.nodes  # the number of nodes created so far
    nondeterminism.observed.clear()  # a simulation outside of any check may have left entries
    with output_by_step():
        verdict = run_and_classify(current, program)
    needs_explanation = not verdict.passed and current.explains  # unless only the status matters
    causes = _inspectors[program].causes(ran_nodes=program.nodes > nodes_before, has_failed=needs_explanation)
    return explained(verdict, causes)
