"""The public ``model_check``, ``walks`` and ``scenarios``, which also take classes, as ``simulate`` does."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import wraps
from inspect import Parameter, Signature, getdoc, signature
from typing import Any

from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.system import System
from labkit.testing import model_checking
from labkit.testing.rules import linearizable
from labkit.testing.running.simulate import assemble, node_and_nodes, refuse_measurement
from labkit.testing.seeded_runs import random_walks, simulation_testing
from labkit.testing.seeded_runs.coverage import requiring_coverage
from labkit.testing.verdicts.trials import is_checking, trial

SETUP = signature(assemble).parameters
FAULT_EXAMPLES = {
    "model_check": "bounds=Bounds(restarts=1)",
    "walks": "limits=Walk(restarts=1)",
    "scenarios": 'link=Link(loss=0.1) or play=lambda run: run.at(50, run.crash, "n1").run(2_000)',
}
USAGE = """
In place of a check's `program` and `system`, pass a node class or a dictionary of roles, and the `nodes`,
`client`, `workload`, `gap_ms` and `fifo` of ``simulate``::

    {name}(Server, 3, client=User, judge=linearizable(Register()),
        workload={{"c1": [("write", "x", 1)], "c2": [("read", "x")]}})

A run fails if a handler raises, if ``Node.facts`` conflict, if a condition fails, or if ``judge(run)``
objects. A judge returns None, a ``Violation``, or a checker's result, such as
``check_linearizable(run, Register())``.

A test passes, fails or is inconclusive. Outside a check, this shows and returns a report, which is truthy
only for a pass. In a script or in pytest, the other two results raise an exception.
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
            program = LocalProgram.of(*classes).with_own_values(part_of=trial().program)
            system = system if has_system else assembled

        def test(tested: Any) -> None:
            __tracebackhide__ = True
            with _coverage_of(explore, tested, system, arguments, options):
                explore(tested, system, *arguments, **options)

        def run() -> Any:
            __tracebackhide__ = True
            if is_checking() or not isinstance(program, LocalProgram) or not isinstance(system, System):
                return test(program)
            from labkit.testing.own_tests.direct import report_on  # imported late: a check does not need it

            return report_on(test, program, system, explore.__name__)

        return _with_display(run) if options.get("on") == "ray" and not trial().replaying else run()

    added = [SETUP[name].replace(kind=Parameter.KEYWORD_ONLY) for name in SETUP if name != "node"]
    call.__signature__ = Signature([*signature(explore).parameters.values(), *added])  # type: ignore[attr-defined]
    call.__module__ = __name__  # where pickle looks for it
    call.__doc__ = f"{getdoc(explore)}\n{USAGE.format(name=explore.__name__)}"
    return call


def _with_display(run: Callable[[], Any]) -> Any:
    """Call `run`, which tests real processes. Show its progress, and then its chart."""
    __tracebackhide__ = True
    # Imported late: it loads the cluster.
    from labkit.testing.own_tests.real_test_display import RealTestDisplay

    display = RealTestDisplay("your scenario")
    with display.running():
        report = run()
    display.show_chart()
    return report


def _check_options(explore: Callable[..., None], options: dict[str, Any]) -> None:
    refuse_measurement(options)
    if options.get("judge") is linearizable:
        raise TypeError("linearizable needs a model, as in judge=linearizable(Register())")
    if "at_rest" in options and explore is simulation_testing.scenarios:
        raise TypeError(
            "scenarios has no at_rest, because play decides when a run ends. Assert the condition at the "
            "end of play, or pass it to model_check or walks"
        )
    if "on" in options and explore is not simulation_testing.scenarios:
        raise TypeError(f"{explore.__name__} needs the simulator. Only scenarios takes on=")
    for name in options:
        if name not in signature(explore).parameters:
            example = FAULT_EXAMPLES[explore.__name__]
            raise TypeError(f"{explore.__name__} has no argument {name}. It takes faults as {example}")


def _coverage_of(
    explore: Callable[..., None], program: Any, system: Any, arguments: Sequence[Any], options: dict[str, Any]
) -> AbstractContextManager[None]:
    """Return the context in which a call explores its runs. Only a learner's own test needs coverage."""
    if not trial().is_own_test:
        return nullcontext()
    is_timed = explore is simulation_testing.scenarios
    return requiring_coverage(
        program,
        system,
        has_judge=bool(options.get("judge")),
        has_condition=bool(options.get("invariant") or options.get("at_rest")),
        has_scenario=is_timed and any((*arguments[:1], options.get("play"))),
        has_faults=is_timed and bool(options.get("link")),
    )


model_check = _accepting_classes(model_checking.model_check)
walks = _accepting_classes(random_walks.walks)
scenarios = _accepting_classes(simulation_testing.scenarios)
