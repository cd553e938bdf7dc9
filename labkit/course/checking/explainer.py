"""Run a lab's *explainer*: short scenarios that look for broken rules after a check has failed.

A lab declares one by having the package ``support/explainer/``. Its function
``broken_rules(program, verdict)`` yields ``BrokenRule`` records, the most relevant first.
Only ``check`` outside strict mode and ``labkit check`` call it, so grading never loads it.
"""

import io
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import replace
from itertools import islice
from types import ModuleType

from labkit.course.files.check_modules import Importer
from labkit.course.files.given_edits import as_graded
from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram, Program
from labkit.support.interpreter import breakpoints
from labkit.support.interpreter.source_files import located_in
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.broken_rule import BrokenRule
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.trials import Trial

PACKAGE = "support/explainer"
RULES_MAX = 3


def with_broken_rules(report: Report, lab: Lab, bundle: Bundle) -> Report:
    """Add the explainer's findings to a failing report. If it hangs or raises, keep those made so far."""
    failure = report.first
    if failure is None or failure.status != "failed" or main_cause(failure) or report.never_returned:
        return report
    if not (lab.folder / PACKAGE).is_dir():
        return report
    found: list[BrokenRule] = []

    def explain(program: Program) -> None:
        rules = load_explainer(lab, loaded.given).broken_rules(program, failure)
        found.extend(islice(rules, RULES_MAX))

    with breakpoints.ignored(), redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        with located_in(lab.folder):
            loaded = as_graded(lab, bundle).load()
        # A trial has a watchdog, and turns every error into a verdict, which is discarded.
        trial = Trial(Check(report.exercise, "scenarios", explain), explains=False)
        run_trial(trial, LocalProgram(loaded.namespace))
    return replace(report, broken_rules=tuple(found))


def load_explainer(lab: Lab, given: ModuleType | None) -> ModuleType:
    """Load the lab's explainer, with the message classes of the module `given`."""
    paths = [path for path in sorted((lab.folder / PACKAGE).glob("*.py")) if path.stem.isidentifier()]
    files = {f"explainer.{path.stem}".removesuffix(".__init__"): path for path in paths}
    return Importer(files, {"given": given} if given else {}).load()["explainer"]
