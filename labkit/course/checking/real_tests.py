"""``check(..., on="ray")``: run a question's ``ClusterTest``. It saves a counterexample, but no progress."""

from dataclasses import replace

from labkit.course.checking import failures
from labkit.course.checking.runner import run_job
from labkit.course.checking.suite import Job, Suite
from labkit.course.files.folder import lab_folders
from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker
from labkit.testing.own_tests.real_test_display import RealTestDisplay
from labkit.testing.verdicts.check_types import Verdict

NO_POINTS = "This earns no points, and finds fewer bugs than the simulated checks."
SKIPPED = "skipped, because a test on real processes does not run during grading"


def require_real_test(lab: Lab, exercise: str) -> None:
    """Raise CourseError, which names the questions that have a test on real processes, if this has none."""
    own = lab.real_questions()
    if exercise in own:
        return
    labs = [Lab(folder.name[:2], folder) for folder in lab_folders(lab.root)] if not own else []
    questions = own or [question for other in labs for question in other.real_questions()]
    others = f"These have one: {', '.join(questions)}" if questions else 'Remove on="ray"'
    raise CourseError(f"{exercise} has no test on real processes. {others}")


def run_real_test(job: Job, display: RealTestDisplay, seed: object, address: str | None) -> Report:
    """Run the test on real processes of the job's question, unless a grader runs the notebook."""

    def execute(suite: Suite, _ticker: Ticker) -> Report:
        (test, *_) = failures.cluster_tests_of(job.lab, suite.loaded, job.exercise)
        check = test.real(suite.bundle, seed, address)
        if is_strict():
            return Report(job.exercise, (Verdict(check, "waits", SKIPPED),))
        with display.running():
            return Report(job.exercise, (suite.run(check),))

    report = run_job(job, execute)
    if report.passed:
        return replace(report, closing_note=f"{report.verdicts[0].evidence}. {NO_POINTS}")
    return report
