"""Run a direct call of ``model_check``, ``walks`` or ``scenarios`` as a check, and show its report."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, replace

from labkit.interpreter.loading_guard import refuse_while_loading
from labkit.judging.verdict import run_check
from labkit.judging.verdicts.check_types import Check, CheckViolation, Undecided
from labkit.judging.verdicts.evidence import Cause
from labkit.judging.verdicts.explanation import broken_rule
from labkit.judging.verdicts.trials import trial
from labkit.nodes import stops
from labkit.nodes.facts import RAISED
from labkit.nodes.program import LocalProgram, Program, ProgramError, Unwritten
from labkit.nodes.system import System
from labkit.notebook.checking import import_source, saved_tests
from labkit.notebook.checking.verify import without_kit_frames
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import notebook_shell
from labkit.notebook.display.verdict_fields import ReportField
from labkit.runs.model_checker.actor import names_used_by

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
        file = os.path.relpath(self.file) if notebook_shell() else self.file  # a notebook may be published
        return [ReportField("debug", f"from labkit import debug; debug(file={file!r})")]


def report_on(
    test: Callable[[Program], None],
    program: LocalProgram,
    system: System,
    name: str,
    *,
    raises_like_check: bool,
) -> DirectReport:
    """Run `test` and show the result. Outside a notebook, anything but a pass also raises.

    With `raises_like_check`, exactly the exceptions of `test` are raised instead, in a notebook too.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    refuse_while_loading()
    errors: list[Exception] = []
    warnings: list[str] = []
    program = program.with_own_values()

    def expect(tested: Program) -> None:  # a check's name is part of its seeds: see ``trials._no_check``
        current = trial()
        current.is_own_test = True
        current.is_direct = True
        current.warnings = warnings
        try:
            test(tested)
        except Exception as error:
            errors.append(error)
            if isinstance(error, Unwritten) and not error.exercise:  # the learner's own NotImplementedError
                raise ProgramError(str(error)) from error
            raise
        current.caveats += program.unknown_attributes()
        if current.caveats:
            raise Undecided("\n".join(dict.fromkeys([*current.caveats, *current.evidence])))

    classes = [program.role(role) for role in dict.fromkeys(role for _, role in system.members)]
    check = Check(exercise=name, title="the invariants of this protocol", function=expect)
    verdict = run_check(check, _without_unused_globals(program, classes))
    if errors and {Cause.MALFORMED_RESULT, Cause.CHECK_CRASHED} & verdict.causes.keys():
        raise without_kit_frames(errors[0])  # a mistake in the arguments, the judge or the scenario

    file = ""
    title = broken_rule(verdict)
    if example := verdict.counterexample:
        title = "the nodes run without errors" if example.rule == RAISED else example.rule
        if example.duplicate_steps and not system.fifo:
            warnings.append(DUPLICATE_WARNING)
        with suppress(import_source.NotSaved), stops.muted():  # saving may repeat the run
            file = str(saved_tests.save(example, check, classes))
    verdict = replace(verdict, check=replace(verdict.check, title=title))
    call = f"{name}({', '.join(role.__name__ for role in classes)})"
    report = DirectReport(call, (verdict,), tuple(dict.fromkeys(warnings)), file=file).shown()

    needs_pass = not notebook_shell() and not raises_like_check
    if errors and (needs_pass or raises_like_check):
        raise errors[0].with_traceback(None)
    if needs_pass and not report.passed:
        raise CheckViolation(verdict.what) if verdict.status == "failed" else Undecided(verdict.what)
    return report


def _without_unused_globals(program: LocalProgram, classes: Sequence[type]) -> LocalProgram:
    """Leave out the variables that only a judge or a scenario uses, so that no node is blamed for them."""
    used = {name for role in classes for name in names_used_by(role)}
    narrowed = copy(program)
    narrowed.namespace = {
        name: value
        for name, value in program.namespace.items()
        if name in used or name.startswith("__") or isinstance(value, type)
    }
    return narrowed
