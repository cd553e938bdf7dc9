"""Measure how often the report of a project's stored bug shows a faulty step (see ``faulty_steps``).

Run ``python -m grading.authoring.excerpt_quality 24``. A *project* is a lab whose answer is one whole
program. When a long run fails a check, the report shows only a selection of its steps: the *excerpt*.

- A stored bug is an edit of a correct program. Before each step of a report's excerpt, the node's state is
  copied into the correct program, and both programs get the same event. The step is faulty if their effects
  or resulting states differ. Students' reports never use a correct program.
- The sample is the first SAMPLE bugs, in the order of a hash of their names, whose rejecting check reports an
  excerpt under the public seed. A shrunk schedule or a unit test is not an excerpt, and is left out.
- The first, third, ... bug are reported apart from the others, so that the weights in
  ``labkit/diagnosis/suspicion.py`` can be tuned on one half. Adding a bug moves others between the halves.
- Any faulty step counts, even if a different one caused the failure. So does one that is listed as ignored.
"""

from __future__ import annotations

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
from labkit.judging.reproduce import reproduce
from labkit.judging.verdict import run_check
from labkit.nodes.counterexample import IGNORED
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.program import LocalProgram
from labkit.notebook.course.lab import CourseError
from labkit.notebook.display.report import Report

SAMPLE = 20
IGNORED_STEP = re.compile(r"last in step (\d+)")
"""Matches a step's number in a report's list of the inputs that a node ignored."""
PRINTED_STEP = re.compile(r"ms\s+\(step\s+(\d+)\)")
"""Matches the number of a step that a report prints."""


class Measured(NamedTuple):
    """Whether a faulty step is in the whole excerpt, in the report's text, and in the notebook's diagram."""

    in_excerpt: bool
    in_text: bool
    in_diagram: bool


def in_sample_order(lab: CourseLab) -> list[Bug]:
    """Return the bugs that name their rejecting check, in an order that a new bug does not disturb."""
    bugs = [bug for bug in read_bugs(lab) if bug.rejected_by]
    return sorted(bugs, key=lambda bug: sha256(str(bug).encode()).digest())


def measure(lab: CourseLab, bug: Bug) -> Measured | None:
    """Run the check that rejects `bug`. Return None if the failure is not reported as an excerpt."""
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
    example = verdict.counterexample
    if example is None or not example.summary:
        return None

    ignored = _step_numbers(IGNORED_STEP, dict(example.evidence).get(IGNORED, ""))
    excerpt = ignored | {step.number for step in example.steps if step.number}
    compared = ComparedProgram(wrong, right, excerpt, added_attributes(wrong_file.source, right_file.source))
    rerun = reproduce(None if "script" in example.setup else check, wrong, example).rerun
    assert rerun is not None
    rerun(compared)
    faulty = set(compared.faulty)

    report = str(Report(check.exercise, (verdict,)))
    printed = ignored | _step_numbers(PRINTED_STEP, report)
    drawn = {step.number for _, step in example.numbered(SHOWN)}
    return Measured(
        in_excerpt=bool(faulty & excerpt), in_text=bool(faulty & printed), in_diagram=bool(faulty & drawn)
    )


def _step_numbers(pattern: re.Pattern[str], text: str) -> set[int]:
    return {int(number) for number in pattern.findall(text)}


def _lines(lab: CourseLab, count: int) -> Iterator[str]:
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
        for line in _lines(open_project(arguments.lab), arguments.count):
            print(line, flush=True)
    except (AnswersError, CourseError) as error:
        parser.error(str(error))


if __name__ == "__main__":
    main()
