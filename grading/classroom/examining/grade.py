"""Grade one submission, independently of all others. Each worker process calls ``Grading.grade``.

``Work`` extracts the student's code, ``Examiner`` runs each question's checks on it, and ``Scorer`` converts
their verdicts to points. The result is a record, a dict that is stored as JSON::

    {"student": "ada", "assignment": "09_raft", "score": 71.0, "questions": {...}, "flags": [], ...}
"""

import hashlib
import json
import os
import platform
import sys
import traceback
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from grading.classroom.configuration.course_settings import DEFAULT_BUDGET, Settings
from grading.classroom.examining.examiner import Examiner
from grading.classroom.examining.flags import failure_flags
from grading.classroom.examining.leaks import LeakFilter
from grading.classroom.examining.newer_python import needed_python, no_total_flag
from grading.classroom.examining.own_cells import own_code, own_prose, prompts
from grading.classroom.examining.scoring import Scorer
from grading.classroom.examining.work import Work
from grading.classroom.reading.local_results import LocalResults, read_local_results
from grading.classroom.reading.submissions import Submission
from grading.classroom.reading.timestamps import lacks_time_zone
from grading.classroom.records.record import UNDECODED, QuestionResult, Record, checks_of
from grading.content.course import CourseLab
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import LabJudge, judging
from grading.untrusted.limits import NOT_LOADED
from labkit.course.checking.slips import with_slips
from labkit.course.files.document import Document
from labkit.course.program.hand_in_file import kit_version
from labkit.loading.bundle import Bundle
from labkit.nodes.message import canonical
from labkit.nodes.text.phrases import NOT_WRITTEN
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.explanation import listed_exercises

UNTOUCHED = "nothing handed in: the lab in the home directory is untouched"


@dataclass(frozen=True)
class Grading:
    """Grades submissions."""

    settings: Settings
    out: Path
    """The folder for the counterexample files, with which a failed check can be replayed."""
    host: str = "process"
    """Where student code runs: "sandbox", "process" or "local"."""
    budget: str = DEFAULT_BUDGET
    """The name of the preset that sets how many runs each check makes."""

    def grade(self, submission: Submission) -> Record:
        """Grade one submission. A grader error is reported in the record instead of being raised.

        The late penalty is provisional: ``Policy.apply`` recomputes it with the student's extensions and slip
        days.
        """
        record = self._empty_record(submission)

        is_lab_waived = "weights" in record and not record["max_score"]  # the settings leave it no points
        if is_lab_waived:
            return record | {"digest": answers_digest(submission)}
        if submission.lab and submission.undecoded:
            return _undecoded_record(record, submission, submission.lab)
        if submission.lab is None or submission.problem:
            return record | {"flags": [*filter(None, [submission.problem, submission.doubt])]}
        if submission.origin.is_from_home and _is_untouched(submission, submission.lab):
            flags = [*filter(None, ["; ".join(submission.origin.doubts)]), UNTOUCHED]
            return record | {"timestamp": None, "digest": answers_digest(submission), "flags": flags}

        try:
            record = self._graded_record(record, submission, submission.lab)
            save_counterexamples(record, self.out)
        except HostFailed as error:
            record["flags"].append(f"the grader failed: {error}")
            record["failed"] = True
        except Exception:  # report the grader error, and continue with the next submission
            traceback.print_exc(file=sys.stderr)
            details = traceback.format_exc(limit=-1).strip()
            record["flags"].append(f"the grader failed; run grade again to retry. {details}")
            record["failed"] = True
        return record

    def _empty_record(self, submission: Submission) -> Record:
        lab = submission.lab
        record: Record = {
            "student": submission.student,
            "assignment": submission.assignment,
            "timestamp": submission.handed_in.isoformat() if submission.handed_in else None,
            "host": self.host,
            "budget": self.budget,
            "labkit": kit_version(),
            "python": platform.python_version(),
            "secret": self.settings.is_secret,
            "max_score": self.settings.maximum(lab) if lab else 0.0,
            "score": 0.0,
            "questions": {},
            "flags": [],
        }

        if lab and (weights := self.settings.weights(lab.id)):
            record["weights"] = weights.encoded()
        if origin := submission.origin.encoded():
            record["origin"] = origin
        if lab and not submission.handed_in and os.path.lexists(submission.folder / "timestamp.txt"):
            record["has_unreadable_time"] = True
        if submission.handed_in and not self.settings.timezone and lacks_time_zone(submission.folder):
            record["has_assumed_zone"] = True
        return record

    @cached_property
    def _examiner(self) -> Examiner:
        return Examiner(self.host, self.budget, self._seed)

    def _graded_record(self, record: Record, submission: Submission, lab: CourseLab) -> Record:
        """Run the checks, and return a copy of the empty `record` with their results."""
        work = work_of(submission, lab)
        verdicts = self._verdicts(lab, work)
        scorer = Scorer(self.settings, self._examiner)
        questions = scorer.score_questions(lab, verdicts)
        if work.load_error:
            _mark_not_loaded(questions.values())

        # The results of the checks on the student's own machine. They never affect the points.
        local = {notebook.number: read_local_results(notebook.path) for notebook in submission.notebooks}
        flags = [submission.doubt] if submission.doubt else []
        if version := needed_python(work, verdicts, local):
            record = record | {"needs_python": version}
            flags.append(no_total_flag(version))
        flags += failure_flags(work, verdicts, local)
        flags += work.flags
        flags += [f"the instructor must correct this lab: {problem}" for problem in lab.repeated_checks]

        record = _with_student_python(record, local.values())
        record = _with_document(record, Document(own_prose(submission, lab)))
        if any(questions_asked := list(prompts(submission, lab))):
            record["prompts"] = questions_asked

        score = scorer.total(lab, [question["points"] for question in questions.values()])
        return record | {
            "digest": _digest(work),
            "code": list(own_code(submission, lab)),
            "questions": questions,
            "score": score,
            "penalty": self.settings.penalty(lab.id, submission.handed_in, score),
            "flags": flags,
        }

    def _verdicts(self, lab: CourseLab, work: Work) -> dict[str, list[Verdict]]:
        """Run the checks of every graded question, and return their verdicts by question."""
        verdicts: dict[str, list[Verdict]] = {}
        leaks = LeakFilter(lab, [*work.sections, *work.modules])
        with judging(lab, self.host, self.settings.limits) as judge:
            for question in self.settings.weights(lab.id).question_points(lab):
                verdicts[question] = self._run_question(judge, work, question, leaks)
            # This comes last, so that it cannot use up the time of any question's first attempt.
            verdicts |= self._examiner.passes_with_own_answers(judge, work, verdicts)

        program = Bundle(lab.lab.given_source, tuple(work.sections), lab.bases, work.modules)
        has_program = not work.load_error and not (work.code and work.code.unwritten)
        advised = {}
        for question in verdicts:
            found = _with_failing_exercises(lab, question, verdicts)
            advised[question] = (
                list(with_slips(found, program, is_project=bool(work.code))) if has_program else found
            )
        return advised

    def _run_question(self, judge: LabJudge, work: Work, question: str, leaks: LeakFilter) -> list[Verdict]:
        """Return one question's verdicts. `leaks` removes details that could reveal a reference solution."""
        checks = [check for check in work.lab.checks if check.exercise == question]
        if work.is_blank(question):
            return [Verdict(check, "unwritten", NOT_WRITTEN) for check in checks]
        if work.load_error:
            # The program cannot be loaded, so a check's hint at the likely bug (`look_at`) does not apply.
            return [Verdict(replace(check, look_at=""), "failed", work.load_error) for check in checks]

        verdicts = self._examiner.verdicts(judge, work, checks)
        if all(verdict.passed for verdict in verdicts):
            return verdicts
        # The leak filter must see all code that may have run, including cells below the check.
        program = work.program(question, whole=True)
        return [leaks.filtered(verdict, program) for verdict in verdicts]

    def _seed(self, check: Check) -> str:
        """Return the check's seed. All students share it, so identical answers get identical grades."""
        return self.settings.seed(check.exercise, check.name)


def _is_untouched(submission: Submission, lab: CourseLab) -> bool:
    """Whether the student has written nothing, and every file could be read."""
    usual_flags = 1 if lab.project else 0  # a project's starter code has a flag
    if any(len(notebook.content.flags) > usual_flags for notebook in submission.notebooks):
        return False
    has_answers = any(notebook.content.written for notebook in submission.notebooks)
    return not (has_answers or any(own_code(submission, lab)) or Document(own_prose(submission, lab)).prose)


def _undecoded_record(record: Record, submission: Submission, lab: CourseLab) -> Record:
    """Return a copy of the empty `record` that has no total, but shows the work to a marker."""
    record = _with_document(record, Document(own_prose(submission, lab)))
    flags = dict.fromkeys(filter(None, [submission.doubt, submission.undecoded]))
    return record | {
        "failed": True,
        "undecoded": submission.undecoded,
        "code": list(own_code(submission, lab)),
        "flags": [*flags, UNDECODED],
    }


def _mark_not_loaded(questions: Iterable[QuestionResult]) -> None:
    """Note in every check that the project's program could not be loaded."""
    for question in questions:
        for check in question["checks"]:
            check["problem"] = NOT_LOADED


def _with_student_python(record: Record, local: Iterable[LocalResults]) -> Record:
    """Add the Python version of the first notebook that names one."""
    for results in local:
        if results.python:
            return record | {"student_python": results.python}
    return record


def _with_document(record: Record, document: Document) -> Record:
    """Add the student's own text and pictures, such as a design document, for grading by hand."""
    if document.prose:
        record = record | {"prose": document.prose}
    if document.figures:
        record = record | {"figures": document.figures}
    return record


def _with_failing_exercises(
    lab: CourseLab, question: str, verdicts: Mapping[str, list[Verdict]]
) -> list[Verdict]:
    """Return a question's verdicts. A failed part lists its notebook's failing exercises.

    It accuses none, because only reruns could show which of them it calls.
    """
    if question in lab.exercises:
        return verdicts[question]

    failing = [
        exercise
        for exercise in lab.part_of(question).exercises
        if any(verdict.status == "failed" for verdict in verdicts.get(exercise, ()))
    ]
    aside = (
        f"Also failing in this notebook, perhaps unrelated: {listed_exercises(failing)}." if failing else ""
    )
    return [
        replace(verdict, aside=aside) if verdict.status == "failed" else verdict
        for verdict in verdicts[question]
    ]


def save_counterexamples(record: Record, out: Path) -> None:
    """Write each of a record's counterexamples to the file named in its replay command, under `out`."""
    folder = out / "counterexamples" / record["student"] / record["assignment"]
    for _, check in checks_of(record):
        if "counterexample" in check:
            folder.mkdir(parents=True, exist_ok=True)
            text = json.dumps(check["counterexample"], indent=1, sort_keys=True)
            (folder / check["file"]).write_text(text, encoding="utf-8")


def answers_digest(submission: Submission) -> str:
    """Return a digest of the student's own code, ignoring outputs and provided cells."""
    if not submission.lab or submission.problem:
        return ""
    return _digest(work_of(submission, submission.lab))


def work_of(submission: Submission, lab: CourseLab) -> Work:
    """Return the student's code in a submission."""
    notebooks = {notebook.number: notebook.content.cells for notebook in submission.notebooks}
    return Work(lab, notebooks or {0: submission.cells})


def _digest(work: Work) -> str:
    sources = [[section.name, section.source] for section in (*work.sections, *work.modules)]
    return hashlib.sha256(canonical(sources).encode()).hexdigest()
