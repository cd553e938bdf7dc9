"""Run a direct call of ``model_check``, ``walks`` or ``scenarios`` as a check, and show its report."""

import os
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial

from labkit.nodes.facts import RAISED
from labkit.nodes.handles.program import LocalProgram, Program
from labkit.nodes.system import System
from labkit.support.interpreter.loading_guard import refuse_while_loading
from labkit.support.shell import notebook_shell
from labkit.testing.display.debuggable_report import DebuggableReport
from labkit.testing.display.report import Report
from labkit.testing.display.verdict_fields import ReportField
from labkit.testing.own_tests import import_source, saved_tests
from labkit.testing.own_tests.own_test import OwnTest
from labkit.testing.own_tests.reported_run import ReportedRun
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import CheckViolation, Undecided
from labkit.testing.verdicts.explanation import broken_rule

DUPLICATE_WARNING = (
    "The network duplicated a message in this run. If your protocol assumes links like TCP, pass fifo=True."
)


@dataclass(frozen=True, repr=False)
class DirectReport(Report):
    """A report without an exercise."""

    file: str = ""  # the saved counterexample

    @property
    def result(self) -> str:
        return f"{self.exercise}: {self.verdicts[0].evidence if self.passed else self._result_summary()}"

    @property
    def may_scroll(self) -> bool:
        return bool(self.example and self.example.is_short)

    @property
    def commands(self) -> list[ReportField]:
        if not self.file:
            return []
        return [ReportField("debug", _debug_command(self.file))]


@dataclass(frozen=True, repr=False)
class DebuggableDirectReport(DirectReport, DebuggableReport):
    """The report of a failing run that the debugger can open."""


def report_on(test: Callable[[Program], None], program: LocalProgram, system: System, name: str) -> Report:
    """Run `test` and show the result. Outside a notebook, anything but a pass also raises."""
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    refuse_while_loading()

    def expect(tested: Program) -> None:  # a check's name is part of its seeds: see ``trials._no_check``
        test(tested)

    own_test = OwnTest(expect, exercise=name, title="the invariants of this protocol")
    verdict = own_test.run(program)
    classes = [program.role(role) for role in dict.fromkeys(role for _, role in system.members)]

    title = broken_rule(verdict)
    warnings: tuple[str, ...] = ()
    reported = None
    file = ""
    if example := verdict.counterexample:
        title = "the nodes run without errors" if example.rule == RAISED else example.rule
        if example.duplicate_steps and not system.fifo:
            warnings = (DUPLICATE_WARNING,)
        with suppress(import_source.NotSaved):
            reported = ReportedRun.of(own_test, example)
            file = str(saved_tests.save(reported, classes))
    verdicts = (replace(verdict, check=replace(verdict.check, title=title)),)
    call = f"{name}({', '.join(role.__name__ for role in classes)})"
    if reported is None:
        report = DirectReport(call, verdicts, warnings).shown()
    else:
        # Imported late: a pass needs no debugger.
        from labkit.testing.own_tests.debugging import debug_reported

        opened_by = _debug_command(file) if file else "from labkit import debug; debug(report)"
        opener = cache(partial(debug_reported, reported, opened_by))
        report = DebuggableDirectReport(call, verdicts, warnings, file=file, open_debugger=opener).shown()

    if report.passed or notebook_shell():
        return report
    if own_test.error and not main_cause(verdict):
        raise own_test.error.with_traceback(None)
    raise CheckViolation(verdict.what) if verdict.status == "failed" else Undecided(verdict.what)


def _debug_command(file: str) -> str:
    shown = os.path.relpath(file) if notebook_shell() else file  # a notebook may be published
    return f"from labkit import debug; debug(file={shown!r})"
