"""``verify(...)``: run a check on your own node classes, outside any lab. For example, in a pytest file::

    def test_store():
        verify(lambda program: drive(program, system, scenario), Server, StoreClient)

The first argument is the check, a function of the program. This one runs a *scenario*, a function that
controls one simulation through a driver. The check runs like one of a lab's checks, and its verdict becomes a
return value or an exception.
"""

from collections.abc import Callable, Iterator, Sequence
from types import ModuleType
from warnings import warn

from labkit.nodes.handles.program import Program, Unwritten
from labkit.nodes.node import Node
from labkit.testing.own_tests import saved_tests
from labkit.testing.own_tests.import_source import ClassOrModule, NotSaved
from labkit.testing.own_tests.own_test import SCENARIO_MIXUP_ADVICE, OwnTest
from labkit.testing.own_tests.reported_run import ReportedRun
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause


class _NotWritten(AssertionError, Unwritten):
    """Raised if a check reaches an unwritten exercise.

    pytest treats it as a failed assertion. In a notebook, ``with your_code():`` turns it into a notice.
    """


def verify(check: Callable[[Program], object], *classes: type[Node] | ModuleType, seed: object = 0) -> str:
    """Run `check` on a program made of the given node and client classes, for example in a pytest test.

    - `check` receives the program, and passes it to ``drive``, ``walks``, ``scenarios``, ``model_check`` or
      ``node_harness``. A scenario may use ``assert``.
    - A module among `classes`, such as ``load_project()``, stands for all of its classes.
    - The same `seed` always gives the same result.

    If the check passes, return a summary of the explored runs. If it fails, raise AssertionError with the
    violated invariant, a short counterexample, and the line that opens the run in the debugger. An
    inconclusive result raises it too: the rules are those of a direct call, such as ``model_check``.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    if not classes or not all(map(_is_node_class_or_module, classes)):
        raise TypeError(
            "verify(check, *classes) needs the check first, and then one or more Node subclasses or modules"
        )

    title = getattr(check, "__name__", "check").replace("<lambda>", "check")
    test = OwnTest(check, exercise="", title=title)
    verdict = test.run(saved_tests.program_of(classes), str(seed))
    if Cause.IGNORED_BREAKPOINT in verdict.causes:
        warn(verdict.causes[Cause.IGNORED_BREAKPOINT], stacklevel=2)
    if verdict.passed:
        return verdict.evidence
    if isinstance(test.error, Unwritten):
        raise _NotWritten(f"the test needs code that is not written yet ({test.error})")
    raise AssertionError("\n".join(_failure_lines(test, verdict, classes)))


def _is_node_class_or_module(part: object) -> bool:
    return isinstance(part, ModuleType) or (isinstance(part, type) and issubclass(part, Node))


def _failure_lines(test: OwnTest, verdict: Verdict, parts: Sequence[ClassOrModule]) -> Iterator[str]:
    """Describe a verdict that is no pass, and save its run for the debugger."""
    example = verdict.counterexample
    status = "inconclusive" if verdict.status == "unknown" else verdict.status
    yield f"{example.rule if example else test.check.title}: {status}"
    yield verdict.what
    if example:
        yield example.text()
        try:
            path = saved_tests.save(ReportedRun.of(test, example), parts)
            yield f"To open this run: from labkit import debug; debug(file={str(path)!r})"
        except NotSaved as reason:
            yield f"This run was not saved for the debugger: {reason}."
    # If a scenario was passed as the check, its ``driver.call(...)`` went to ``program.call``, which looked
    # for a function of the program.
    if Cause.MISSING_FUNCTION in verdict.causes:
        yield SCENARIO_MIXUP_ADVICE
