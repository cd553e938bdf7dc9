"""Play a student who solves a lab in order, and checks each answer while the later ones are unwritten."""

import re

from grading.content.course import open_lab
from labkit.course.checking.check import _save_progress
from labkit.course.checking.runner import in_process, run_job
from labkit.course.checking.suite import Job
from labkit.course.files.lab import load_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section


class Student:
    """Saves progress in the course that ``LABKIT_ROOT`` names."""

    def __init__(self, lab_id, budget="small"):
        self.source = open_lab(lab_id)
        self.lab = load_lab(lab_id)
        self.budget = budget
        self.answers = {}

    def write(self, exercise, *sections):
        """Answer an exercise with these cells or, by default, with a copy of the reference solution."""
        solution = Section(f"exercise {exercise}", self.source.exercises[exercise].solved)
        self.answers[exercise] = sections or (solution,)

    def job(self, question):
        cells = [section for sections in self.answers.values() for section in sections]
        bundle = Bundle(self.lab.given_source, (*self.source.submitted(), *cells), self.source.bases)
        return Job(self.lab, bundle, question, self.budget)

    def check(self, question, executor=in_process):
        job = self.job(question)
        report = run_job(job, executor)
        _save_progress(job, report, as_expected=report.is_correct)
        return report


def named_in(report):
    """Return the exercises that the reruns name. A check's fixed advice does not count."""
    return set(re.findall(r"[Ee]xercise (\d+\.\d+)", report.first.added_advice))


def one_of(first, second):
    """Return the advice for two exercises that reruns cannot tell apart."""
    pair = f"exercise {first} and exercise {second}"
    return f"The checks of {pair} now fail together: one of these two has a mistake."
