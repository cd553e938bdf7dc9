"""Load a project's programs, and run the project's checks on them in this process.

A program is one Python file, as a student would write it. Every file in ``grading/labs/<lab>/programs/`` is a
design, whose name is its file name without ".py". Nothing here needs the lab's ``source.py``, so an author
can develop the checks before the notebook.

    lab = open_project("25")
    runner = Runner(lab, read_program(designs(lab)["reference"]))
    results = [runner.run(check.name) for check in public_checks(lab)]
"""

import time
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from grading.authoring.answers import AnswersError, parse_file
from grading.content.course import ROOT, CourseLab, sources_of
from labkit.course.files.lab import load_lab
from labkit.course.program.projects.project import program_bundle
from labkit.course.program.projects.project_code import ProjectError
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.support.errors import CourseError
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.trials import Trial

REFERENCE = "reference"
"""The design that is the reference solution."""


def is_project(lab: CourseLab) -> bool:
    """Whether the lab is a project, which is the case if its grading folder contains ``programs/``."""
    return (lab.own / "programs").is_dir()


def open_unbuilt(id: str, root: Path = ROOT) -> CourseLab:
    """Return the lab with this number. Unlike ``open_lab``, this does not require its ``source.py``."""
    lab = load_lab(id, root)
    return CourseLab(lab, sources_of(root) / lab.folder.name)


def open_project(id: str, root: Path = ROOT) -> CourseLab:
    """Return the project with this number. Raises CourseError if it is not a project or has no checks."""
    lab = open_unbuilt(id, root)
    if not is_project(lab):
        raise CourseError(f"lab {lab.id} is not a project: the folder {lab.own / 'programs'} does not exist")
    try:
        has_checks = bool(lab.checks)
    except ModuleNotFoundError as error:
        raise CourseError(
            f"the code of lab {lab.id} cannot import {error.name}. A file of checks can import only "
            "installed packages, the given*.py files, and other files of checks."
        ) from error
    if not has_checks:
        raise CourseError(
            f"lab {lab.id} has no checks; write them in {lab.lab.folder / 'checks.py'}, "
            "or in a folder checks/ that has an __init__.py"
        )
    return lab


def designs(lab: CourseLab) -> dict[str, Path]:
    """Return {design name: path} for the project's correct programs, with the reference solution first."""
    paths = sorted((lab.own / "programs").glob("*.py"), key=lambda path: (path.stem != REFERENCE, path.stem))
    return {path.stem: path for path in paths}


def milestones(lab: CourseLab) -> list[str]:
    """Return the ids of the project's milestones in numerical order: "25.9" comes before "25.10"."""
    return sorted({check.exercise for check in lab.checks}, key=lambda milestone: (len(milestone), milestone))


def public_checks(lab: CourseLab) -> list[Check]:
    """Return the public checks, ordered by milestone."""
    return [check for check in all_checks(lab) if check.name in lab.public]


def all_checks(lab: CourseLab) -> list[Check]:
    """Return the public and hidden checks, ordered by milestone."""
    order = milestones(lab)
    return sorted(lab.checks, key=lambda check: order.index(check.exercise))


def read_program(path: Path) -> Section:
    """Read a program. Raises AnswersError if the file is unreadable or has a syntax error."""
    text, _ = parse_file(path)
    return Section(path.name, text)


def bundle_of(lab: CourseLab, program: Section) -> Bundle:
    """Combine a program with the lab's provided code. Raises AnswersError if the program is invalid."""
    try:
        return program_bundle(lab.lab, program.source, lab.bases)
    except ProjectError as error:
        raise AnswersError(f"{program.name}: {error}") from error


def base_seeds(count: int) -> list[str]:
    """Return `count` base seeds: "public" (the seed used in notebooks), "soak 1", "soak 2" and so on.

    A check derives the seeds of its individual runs from the base seed.
    """
    return ["public", *(f"soak {number}" for number in range(1, count))]


@dataclass(frozen=True, slots=True)
class Result:
    """One check's verdict under one base seed.

    `goals` maps (name of a ``Goal``, whether it was reached) to a number of runs.
    """

    verdict: Verdict
    seed: str
    cpu_seconds: float
    goals: Counter[tuple[str, bool]]

    @property
    def summary(self) -> str:
        """The first line of the failure message or, if the check passed, of its coverage description."""
        return (self.verdict.what or self.verdict.evidence).partition("\n")[0]


class Runner:
    """Loads one program, and runs checks on it. Raises AnswersError if the program does not load.

    `program` is one file's source (a ``Section``), or a ``Bundle`` that includes the lab's provided code.
    ``warnings`` lists the code that the loader skipped and any undefined names, for the caller to report.
    """

    def __init__(self, lab: CourseLab, program: Section | Bundle) -> None:
        bundle = program if isinstance(program, Bundle) else bundle_of(lab, program)
        loaded = bundle.load()
        if loaded.problems:
            raise AnswersError(loaded.problems[0])
        self.warnings = [*loaded.omissions, *(f"undefined name {name}" for name in loaded.missing_names())]
        self._program = LocalProgram(loaded.namespace)
        self._checks = {check.name: check for check in lab.checks_over(loaded.given)}

    def run(self, name: str, seed: str = "public", budget: str = "public", *, shrink: bool = False) -> Result:
        """Run the check called `name`. If `shrink` is true, minimize any counterexample."""
        trial = Trial(self._checks[name], seed, budget, explains=shrink)
        start = time.process_time()
        verdict = run_trial(trial, self._program)
        return Result(verdict, seed, time.process_time() - start, trial.goals)


@dataclass(frozen=True, slots=True)
class Goal:
    """A coverage goal: a state that a check tries to drive the system into, such as "a leader is elected".

    `tried` counts the runs that attempted to reach the state, and `reached` counts the runs that succeeded.
    """

    check: str
    name: str
    reached: int
    tried: int


def goals_in(results: Iterable[Result]) -> list[Goal]:
    """Total the attempts and successes in `results` for each check and coverage goal."""
    tried: Counter[tuple[str, str]] = Counter()
    reached: Counter[tuple[str, str]] = Counter()
    for result in results:
        check = result.verdict.check.name
        for (goal, is_reached), runs in result.goals.items():
            tried[check, goal] += runs
            if is_reached:
                reached[check, goal] += runs
    return [Goal(check, goal, reached[check, goal], runs) for (check, goal), runs in tried.items()]
