"""Run an exercise's checks on a bundle in worker processes."""

from labkit.course.checking.runner import in_workers, run_job
from labkit.course.checking.suite import Job
from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle
from labkit.testing.display.report import Report


def check_part(lab: Lab, bundle: Bundle, exercise: str, budget: str) -> Report:
    """Run the checks in worker processes, up to the first failure."""
    return run_job(Job(lab, bundle, exercise, budget), in_workers)
