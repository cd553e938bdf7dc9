"""The public ``model_check``, ``walks`` and ``scenarios``, which also take classes, as ``simulate`` does."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from inspect import Parameter, Signature, getdoc, signature
from typing import Any

from labkit.judging import model_checking
from labkit.judging.rules import linearizable
from labkit.judging.seeded_runs import random_walks, simulation_testing
from labkit.judging.verdicts.trials import is_checking, trial
from labkit.nodes.program import LocalProgram
from labkit.nodes.schedule_step import ScheduleStep
from labkit.nodes.system import System
from labkit.notebook.simulate import assemble, node_and_nodes

SETUP = signature(assemble).parameters
FAULT_EXAMPLES = {
    "model_check": "bounds=Bounds(restarts=1)",
    "walks": "limits=Walk(restarts=1)",
    "scenarios": 'link=Link(loss=0.1) or play=lambda run: run.at(50, run.crash, "n1").run(2_000)',
}
TESTS = ("judge", "invariant", "at_rest")
LISTED_MAX = 3
"""The number of operations that a warning names."""
FALSE_WARNING = (
    'The judge returned False, which means "no violation". For a condition that must be True, pass '
    "invariant= (tested in every state) or at_rest= (tested when nothing more can happen)."
)
USAGE = """
In place of a check's `program` and `system`, pass a node class or a dictionary of roles, and the `nodes`,
`client`, `workload`, `gap_ms` and `fifo` of ``simulate``::

    {name}(Server, 3, client=User, judge=linearizable(Register()),
        workload={{"c1": [("write", "x", 1)], "c2": [("read", "x")]}})

A run fails if a handler raises, if ``Node.facts`` conflict, if a condition fails, or if ``judge(run)``
objects. A judge returns None, a ``Violation``, or a checker's result, such as
``check_linearizable(run, Register())``.

Outside a check, this shows and returns a report, which is truthy only for a pass. In a script or in
pytest, a failed or inconclusive result raises an exception. With a ``System``, only a failure does.
"""


def _accepting_classes(explore: Callable[..., None]) -> Callable[..., Any]:
    """Extend a function that tests a check's program and system."""

    @wraps(explore)
    def call(program: Any = None, system: Any = 3, *arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True  # hide this frame from pytest's tracebacks
        setup = {name: options.pop(name) for name in SETUP if name in options}
        _check_options(explore, options)
        has_system = isinstance(system, System)
        if has_system and setup:
            raise TypeError(f"pass either a System or {', '.join(setup)}, not both")
        if isinstance(program, type) or not hasattr(program, "handle"):
            nodes = setup.pop("nodes", 3 if has_system else system)
            classes, assembled = assemble(
                *node_and_nodes(setup.pop("node", program), nodes, default=3), **setup
            )
            program = LocalProgram.of(*classes)
            system = system if has_system else assembled

        is_direct = not is_checking()  # a test under ``verify`` may look only for exceptions

        def test(tested: Any) -> None:
            trial().completed = 0
            trial().completed_calls = set()
            trial().has_judge_returned_false = False
            trial().has_facts = False
            trial().needs_operations = False
            explore(tested, system, *arguments, **options)
            if trial().is_own_test and not trial().caveats:
                may_assert = explore is simulation_testing.scenarios and (arguments or options.get("play"))
                has_test = any(map(options.get, TESTS))
                if has_test or not may_assert:
                    _note_coverage(system, needs_facts=is_direct and not has_test)
                elif is_direct and not trial().has_facts:
                    trial().evidence.append("no judge or facts: only exceptions and assertions were checked")
            if trial().is_own_test:
                _note_warnings(system)

        if not is_direct or not isinstance(program, LocalProgram) or not isinstance(system, System):
            return test(program)
        from labkit.notebook.checking.direct import report_on  # imported late: a check does not need it

        return report_on(test, program, system, explore.__name__, raises_like_check=has_system)

    added = [SETUP[name].replace(kind=Parameter.KEYWORD_ONLY) for name in SETUP if name != "node"]
    call.__signature__ = Signature([*signature(explore).parameters.values(), *added])  # type: ignore[attr-defined]
    call.__module__ = __name__  # where pickle looks for it
    call.__doc__ = f"{getdoc(explore)}\n{USAGE.format(name=explore.__name__)}"
    return call


def _check_options(explore: Callable[..., None], options: dict[str, Any]) -> None:
    if options.get("judge") is linearizable:
        raise TypeError("linearizable needs a model, as in judge=linearizable(Register())")
    if "at_rest" in options and explore is simulation_testing.scenarios:
        raise TypeError(
            "scenarios has no at_rest, because play decides when a run ends. Assert the condition at the "
            "end of play, or pass it to model_check or walks"
        )
    for name in options:
        if name not in signature(explore).parameters:
            example = FAULT_EXAMPLES[explore.__name__]
            raise TypeError(f"{explore.__name__} has no argument {name}. It takes faults as {example}")


def _note_coverage(system: System, *, needs_facts: bool) -> None:
    """Record why a test that found no violation may have been unable to find one."""
    current = trial()
    planned = sum(len(calls) for _, calls in system.workload)
    if needs_facts and not current.has_facts:
        current.caveats.append(
            "no invariant was checked, apart from any assertions in the handlers: "
            "pass invariant= or judge=, or define facts()"
        )
    elif planned and not current.completed:
        current.caveats.append("no operation ever completed: see whether the client calls self.complete")
    elif current.needs_operations and not current.completed:
        current.caveats.append("the judge had no history to check: pass client= and workload=")
    elif current.completed < planned:
        current.evidence.append(f"at most {current.completed} of {planned} operations completed in a run")


def _note_warnings(system: System) -> None:
    """Record what a learner should know about a test that found no violation."""
    current = trial()
    if current.has_judge_returned_false:
        current.warnings.append(FALSE_WARNING)
    never_completed = [
        f"{ScheduleStep('invoke', client, data=call)} (operation {index + 1} of its workload)"
        for client, calls in system.workload
        for index, call in enumerate(calls)
        if (client, index) not in current.completed_calls
    ]
    is_already_reported = current.caveats and not current.completed
    if never_completed and not is_already_reported:
        others = len(never_completed) - LISTED_MAX
        more = f", and {others:,} more" if others > 0 else ""
        current.warnings.append(
            f"Never completed in any run: {', '.join(never_completed[:LISTED_MAX])}{more}."
        )


model_check = _accepting_classes(model_checking.model_check)
walks = _accepting_classes(random_walks.walks)
scenarios = _accepting_classes(simulation_testing.scenarios)
