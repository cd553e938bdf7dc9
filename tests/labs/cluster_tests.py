"""Run the labs' tests on real processes, or the same tests in the simulator, on stored answers."""

from dataclasses import dataclass
from functools import cache

from grading.authoring.answers import read_answers
from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, designs, is_project, read_program
from grading.content.course import CourseLab
from labkit.course.checking.failures import cluster_tests_of
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.trials import Trial
from tests.labs.loaded_labs import lab_of


def lab_with(question: str) -> CourseLab:
    return lab_of(question.partition(".")[0].zfill(2))


def reference(lab: CourseLab) -> Bundle:
    if is_project(lab):
        return bundle_of(lab, read_program(designs(lab)["reference"]))
    return lab.program(lab.submitted(), [])


@cache
def _wrong_answers(id: str) -> list:
    lab = lab_of(id)
    if is_project(lab):
        return read_bugs(lab)
    return [answer for path in lab.files("wrong") for answer in read_answers(lab, path)]


def wrong_answer(lab: CourseLab, misconception: str) -> Bundle:
    """Return the first stored wrong answer whose name contains `misconception`."""
    if is_project(lab):
        bug = next(bug for bug in _wrong_answers(lab.id) if misconception in str(bug))
        return bundle_of(lab, bug.program(lab))
    return next(answer for answer in _wrong_answers(lab.id) if misconception in answer.name).bundle(lab)


@dataclass
class Subject:
    """A program, and the ``ClusterTest`` of `question` with the classes of that program."""

    question: str
    bundle: Bundle

    def __post_init__(self) -> None:
        loaded = self.bundle.load()
        self.program = LocalProgram(loaded.namespace)
        (self.test,) = cluster_tests_of(lab_with(self.question).lab, loaded, self.question)

    def simulated(self, runs: int, seed: str = "public", *, explains: bool = False) -> Verdict:
        return self._run(self.test.simulated(runs), seed, explains)

    def real(self, seed: object = None) -> Verdict:
        return self._run(self.test.real(self.bundle, seed), "public", explains=True)

    def _run(self, check: Check, seed: str, explains: bool) -> Verdict:
        return run_trial(Trial(check, seed, "public", explains=explains), self.program)
