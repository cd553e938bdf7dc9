"""Measure how often a failure report shows the student a step in which the bug acted.

When a long run fails a check, the report shows only a selection of its steps, the excerpt. This command tests
that selection on a sample of a project's stored bugs. A project is a lab whose answer is one whole program,
and each stored bug is an edit of a correct program. For example:

    python -m grading.authoring.excerpt_quality 24

A bug is "shown" if its excerpt has a faulty step: one in which the correct program, given the same state and
event, behaves differently. Otherwise it is "MISSED". Any faulty step counts, even if a different one caused
the failure. Only this measurement uses the correct program; students' reports never do.
"""

import argparse
import re
from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import NamedTuple

from grading.authoring.answers import AnswersError
from grading.authoring.bugs import Bug, read_bugs
from grading.authoring.faulty_steps import ComparedProgram, added_attributes
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.authoring.project_command import LAB_HELP, positive
from grading.content.course import CourseLab
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import IGNORED, Counterexample
from labkit.reports.counterexample_summary import SHOWN
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report
from labkit.testing.reproduce import reproduce
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict

SAMPLE = 20
"""The default number of excerpts to measure."""
IGNORED_STEP = re.compile(r"last in step (\d+)")
"""Matches a step's number in a report's list of the inputs that a node ignored."""
PRINTED_STEP = re.compile(r"(?m)^ {0,4}(\d+)  \w")
"""Matches the number of a step that a report prints, in its left column."""


class Measured(NamedTuple):
    """Whether a faulty step is in the whole excerpt, in the report's text, and in the notebook's diagram."""

    in_excerpt: bool
    in_text: bool
    in_diagram: bool


class _ShownStepNumbers(NamedTuple):
    excerpt: set[int]
    text: set[int]
    diagram: set[int]


def in_sample_order(lab: CourseLab) -> list[Bug]:
    """Return the bugs that name their rejecting check, shuffled in a way that a new bug does not disturb."""
    bugs = [bug for bug in read_bugs(lab) if bug.rejected_by]
    return sorted(bugs, key=lambda bug: sha256(str(bug).encode()).digest())


def measure(lab: CourseLab, bug: Bug) -> Measured | None:
    """Run the check that rejects `bug` under the public seed, and look for faulty steps in its report.

    Return None if the report has no excerpt, as for a unit test or a shrunk schedule.
    """
    wrong_file = bug.program(lab)
    right_file = read_program(designs(lab)[bug.design])
    wrong_loaded = bundle_of(lab, wrong_file).load()
    right_loaded = bundle_of(lab, right_file).load()
    wrong = LocalProgram(wrong_loaded.namespace)
    right = LocalProgram(right_loaded.namespace)

    check = next(check for check in lab.checks_over(wrong_loaded.given) if check.name == bug.rejected_by)
    verdict = run_check(check, wrong)
    if not verdict.rejects:
        raise bug.error(f"{check.name} does not reject it")
    counterexample = verdict.counterexample
    if counterexample is None or not counterexample.summary:
        return None

    shown = _shown_steps(verdict, counterexample)
    ignored_attributes = added_attributes(wrong_file.source, right_file.source)
    compared = ComparedProgram(wrong, right, shown.excerpt, ignored_attributes)
    faulty_steps = _replay_for_faulty_steps(check, wrong, counterexample, compared)
    return Measured(
        in_excerpt=bool(faulty_steps & shown.excerpt),
        in_text=bool(faulty_steps & shown.text),
        in_diagram=bool(faulty_steps & shown.diagram),
    )


def _shown_steps(verdict: Verdict, counterexample: Counterexample) -> _ShownStepNumbers:
    """Find the steps that a student sees. This reads the rendered report, which may omit steps."""
    # A report may also list the inputs that a node ignored. Their steps count as shown.
    ignored_inputs = _step_numbers(IGNORED_STEP, dict(counterexample.evidence).get(IGNORED, ""))
    report = str(Report(verdict.check.exercise, (verdict,)))
    return _ShownStepNumbers(
        excerpt=ignored_inputs | {step.number for step in counterexample.steps if step.number},
        text=ignored_inputs | _step_numbers(PRINTED_STEP, report),
        diagram={step.number for _, step in counterexample.numbered(SHOWN) if step.number},
    )


def _replay_for_faulty_steps(
    check: Check, wrong: LocalProgram, counterexample: Counterexample, compared: ComparedProgram
) -> set[int]:
    """Repeat the failing run on `compared`, and return the steps in which its two programs differed."""
    can_replay_without_check = "script" in counterexample.setup
    failing_run = reproduce(None if can_replay_without_check else check, wrong, counterexample)
    assert failing_run.rerun is not None
    failing_run.rerun(compared)
    return set(compared.faulty)


def _step_numbers(pattern: re.Pattern[str], text: str) -> set[int]:
    return {int(number) for number in pattern.findall(text)}


def _measurement_lines(lab: CourseLab, count: int) -> Iterator[str]:
    """Yield a line for each bug until `count` excerpts are measured, and then the totals."""
    results: list[Measured] = []
    for bug in in_sample_order(lab):
        result = measure(lab, bug)
        if result is None:
            status = "no excerpt"
        else:
            results.append(result)
            status = "shown" if result.in_excerpt else "MISSED"
        yield f"{status:<12}{bug}"
        if len(results) == count:
            break

    # Two halves, so that the weights in diagnosis/ranking/suspicion.py can be tuned on one and tested
    # on the other. Adding a bug moves others between the halves.
    yield _totals("first, third, ...", results[::2])
    yield _totals("second, fourth, ...", results[1::2])


def _totals(label: str, results: Sequence[Measured]) -> str:
    in_excerpt = sum(result.in_excerpt for result in results)
    in_text = sum(result.in_text for result in results)
    in_diagram = sum(result.in_diagram for result in results)
    return f"{label}: of {len(results)}, {in_excerpt} in excerpt, {in_text} in text, {in_diagram} in diagram"


def main() -> None:
    """Print the measurements for the project that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument("--count", type=positive, default=SAMPLE, help=f"the sample size (default: {SAMPLE})")
    arguments = parser.parse_args()
    try:
        for line in _measurement_lines(open_project(arguments.lab), arguments.count):
            print(line, flush=True)
    except (AnswersError, CourseError) as error:
        parser.error(str(error))


if __name__ == "__main__":
    main()
