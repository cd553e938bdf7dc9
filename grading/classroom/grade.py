"""Grade one submission, independently of all others, and produce its grade record.

A record is plain JSON. The ``report`` module derives the output tables from the records. Points are awarded
per question: either an exercise (1.2) or a part (1.A), which tests all the answers of a notebook together.
"""

from __future__ import annotations

import hashlib
import json
import os
import platform
import sys
import traceback
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

from grading.classroom.disagreement import disagreement
from grading.classroom.examiner import NO_CREDIT, Examiner
from grading.classroom.explanation import messages_of
from grading.classroom.flags import REVIEW, cause_of, flags_for, grouped
from grading.classroom.leaks import LeakFilter, WithheldVerdict
from grading.classroom.local_results import read_local_results
from grading.classroom.nbval_cross_check import run_nbval
from grading.classroom.record import CheckResult, CodeCell, QuestionResult, Record, checks_of
from grading.classroom.settings import Settings
from grading.classroom.submissions import Submission
from grading.classroom.weights import DIGITS
from grading.classroom.work import Work
from grading.content.course import CourseLab
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import judging
from grading.untrusted.limits import NOT_LOADED
from labkit.command.update.cells import cell_digest
from labkit.judging.explanation import fix_first, look_at, problem, reference, safety_first
from labkit.judging.verdict import Check, Verdict
from labkit.nodes.message import canonical
from labkit.nodes.phrases import NOT_WRITTEN
from labkit.notebook.course.cells import Cell, answered_in, exercise_of, kind_of
from labkit.notebook.course.document import PROSE_CHARS_MAX, Document
from labkit.notebook.course.settings import is_settings_note
from labkit.notebook.program.hand_in_file import LocalResults, kit_version
from labkit.notebook.program.project_file import embedded_in, embedded_modules, is_embedded
from labkit.state.text import brief

__all__ = ["PROSE_CHARS_MAX", "REVIEW", "Grading", "Record", "answers_digest", "save_counterexamples"]


@dataclass(frozen=True)
class Grading:
    """Grades submissions, and writes their counterexample files to the folder `out`.

    `host` says where student code runs: "sandbox", "process" or "local". `budget` selects how many runs each
    check makes. `public_only` leaves out the hidden checks.
    """

    settings: Settings
    out: Path
    host: str = "process"
    budget: str = "hidden"
    nbval: bool = False
    public_only: bool = False

    def grade(self, submission: Submission) -> Record:
        """Grade one submission. A grader error is reported in the record instead of being raised.

        The late penalty is provisional: ``Policy.apply`` recomputes it with the student's extensions and slip
        days (penalty-free late days).
        """
        record = self._empty(submission)
        if "weights" in record and not record["max_score"] and not self.public_only:
            return record | {"digest": answers_digest(submission)}  # nbval still reports each verdict
        if submission.lab is None or submission.problem:
            return record | {"flags": [*filter(None, [submission.problem, submission.doubt])]}
        try:
            record = self._judged(record, submission, submission.lab)
            save_counterexamples(record, self.out)
        except (Exception, HostFailed):  # report the grader error, and continue with the next submission
            traceback.print_exc(file=sys.stderr)
            details = traceback.format_exc(limit=-1).strip()
            record["flags"].append(f"the grader failed; run grade again to retry. {details}")
            record["failed"] = True
        return record

    def _empty(self, submission: Submission) -> Record:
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
            "max_score": self.settings.maximum(lab, public_only=self.public_only) if lab else 0.0,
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
        return record

    def _points(self, lab: CourseLab) -> dict[str, float]:
        return self.settings.weights(lab.id).question_points(lab, public_only=self.public_only)

    @cached_property
    def _examiner(self) -> Examiner:
        return Examiner(self.host, self.budget, self._seed)

    def _judged(self, record: Record, submission: Submission, lab: CourseLab) -> Record:
        work = work_of(submission, lab)
        verdicts = self._verdicts(lab, work)
        questions: dict[str, QuestionResult] = {}
        credited: set[str] = set()
        # Score the exercises first, because a part earns points only if one of its exercises does.
        for question in sorted(verdicts, key=lambda id: id not in lab.exercises):
            earns = self._earns_points(lab, question, verdicts[question], credited)
            questions[question] = self._question(lab, verdicts[question], earns)
            if earns and any(verdict.passed for verdict in verdicts[question]):
                credited.add(question)
        questions = {question: questions[question] for question in verdicts}
        if work.code and work.code.problem:
            for result in (result for one in questions.values() for result in one["checks"]):
                result["problem"] = NOT_LOADED
        flags = [submission.doubt] if submission.doubt else []
        local = {one.number: read_local_results(one.path) for one in submission.notebooks}
        flags += _failure_flags(work, verdicts, local) + work.flags
        if python := next((one.python for one in local.values() if one.python), ""):
            record = record | {"student_python": python}
        document = Document(_own_prose(submission, lab))
        if document.prose:
            record = record | {"prose": document.prose}
        if document.figures:
            record = record | {"figures": document.figures}
        if self.nbval:
            flags += run_nbval(submission, lab, questions, self.out, self.settings.weights(lab.id))
        score = self._total(lab, [question["points"] for question in questions.values()])
        return record | {
            "digest": _digest(work),
            "code": list(_own_code(submission, lab)),
            "questions": questions,
            "score": score,
            "penalty": self.settings.penalty(lab.id, submission.handed_in, score),
            "flags": flags,
        }

    def _verdicts(self, lab: CourseLab, work: Work) -> dict[str, list[Verdict]]:
        found: dict[str, list[Verdict]] = {}
        leaks = LeakFilter(lab, [*work.sections, *work.modules])
        with judging(lab, self.host, self.settings.limits) as judge:
            for question in self._points(lab):
                checks = [check for check in lab.checks if check.exercise == question]
                if self.public_only:
                    checks = [check for check in checks if check.name in lab.public]
                if work.is_blank(question):
                    found[question] = [Verdict(check, "unwritten", NOT_WRITTEN) for check in checks]
                    continue
                if work.code and work.code.problem:
                    found[question] = [
                        Verdict(replace(c, look_at=""), "failed", work.code.problem) for c in checks
                    ]
                    continue
                verdicts = self._examiner.verdicts(judge, work, checks)
                if not all(verdict.passed for verdict in verdicts):
                    # The leak filter must see all code that may have run, including cells below the check.
                    program = work.program(question, whole=True)
                    verdicts = [leaks.filtered(verdict, program) for verdict in verdicts]
                found[question] = verdicts
        return {question: _with_blame(lab, question, found) for question in found}

    def _seed(self, check: Check) -> str:
        """Return the check's seed. All students share it, so identical answers get identical grades."""
        return self.settings.seed(check.exercise, check.name)

    def _earns_points(
        self, lab: CourseLab, question: str, verdicts: list[Verdict], credited: set[str]
    ) -> bool:
        """Return True if the question's passed checks should earn their points.

        A partly correct answer earns nothing if an empty answer would pass the same checks. A part earns
        points only if one of its exercises is in `credited`, the set of questions that have earned points.
        """
        if question not in lab.exercises and credited.isdisjoint(lab.exercises_of(question)):
            return False
        return not self._examiner.is_no_better_than_nothing(lab, verdicts)

    def _question(self, lab: CourseLab, verdicts: Iterable[Verdict], earns_points: bool) -> QuestionResult:
        checks = [
            self._check(lab, verdict, rank) for rank, verdict in enumerate(safety_first(list(verdicts)))
        ]
        checks.sort(key=lambda check: lab.column_order.index(check["name"]))
        for check in checks:
            if check["status"] == "passed" and not earns_points:
                check.update({"points": 0.0, "what": NO_CREDIT})
        points = self._total(lab, [check["points"] for check in checks])
        most = self._total(lab, [check["max"] for check in checks])
        return {"points": points, "max": most, "checks": checks}

    def _check(self, lab: CourseLab, verdict: Verdict, rank: int) -> CheckResult:
        check = next(check for check in lab.checks if check.name == verdict.check.name)
        most = self.settings.weights(lab.id).check_points(lab, self.settings.scale(lab.id))[check.name]
        made: CheckResult = {
            "name": check.name, "title": check.title, "public": check.name in lab.public,
            "status": verdict.status, "what": verdict.what, "source": check.source,
            "points": most if verdict.passed else 0.0, "max": most,
            "column": lab.column(check),
        }  # fmt: skip
        if verdict.status == "failed":
            made["rank"] = rank
        if verdict.status == "failed" and not isinstance(verdict, WithheldVerdict):
            made["source"] = reference(verdict)
            if problem(verdict):
                made["problem"] = problem(verdict)
            elif verdict.check.title != check.title:
                made["rule"] = verdict.check.title
            if look_at(verdict):
                made["look_at"] = look_at(verdict)
        if verdict.counterexample is not None:
            made["counterexample"] = verdict.counterexample.encoded()
            made["messages"] = [brief(one) for one in messages_of(verdict.counterexample)]
            made["file"] = f"{verdict.counterexample.name}.json"
            made["replay"] = f'replay("{check.exercise}", file="{made["file"]}")'
        return made

    def _total(self, lab: CourseLab, points: Sequence[float]) -> float:
        """Add up points. Reweighted checks have fractions, whose sum must be exactly the points set."""
        return round(sum(points), DIGITS) if self.settings.weights(lab.id) else sum(points)


def _with_blame(lab: CourseLab, question: str, verdicts: Mapping[str, list[Verdict]]) -> list[Verdict]:
    """Return a question's verdicts. If a part's exercise fails too, the part's advice is that exercise."""
    if question in lab.exercises:
        return verdicts[question]
    exercises = lab.part_of(question).exercises
    failing = [id for id in exercises if any(one.status == "failed" for one in verdicts.get(id, ()))]
    blame = fix_first(failing[0]) if failing else ""
    return [replace(one, blame=blame) if one.status == "failed" else one for one in verdicts[question]]


def _failure_flags(
    work: Work, verdicts: Mapping[str, Sequence[Verdict]], local: Mapping[int, LocalResults]
) -> list[str]:
    """Return the flags for failed checks. `local` maps each notebook's index to its local results."""
    lab, disagreements, others = work.lab, [], list[Verdict]()
    for question, own in verdicts.items():
        results = local.get(lab.parts.index(lab.part_of(question)), LocalResults("", "", {}))
        found = disagreement(own, results, partial(work.program, question, whole=True))
        disagreements += [(question, found.text)] if found else []
        others += (verdict for verdict in own if not found or cause_of(verdict) != found.replaces)
    return grouped(disagreements) + flags_for(others)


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
    return _digest(work_of(submission, submission.lab)) if submission.lab and not submission.problem else ""


def _own_code(submission: Submission, lab: CourseLab) -> Iterator[CodeCell]:
    """Yield a project's files, if any, then the code cells that the student added or changed."""
    if lab.project and (text := embedded_in(submission.cells)):
        yield {"exercises": [], "source": text, "title": lab.project.file}
    for name, text in embedded_modules(submission.cells if lab.project else ()).items():
        yield {"exercises": [], "source": text, "title": name}
    released = {source.strip() for source in lab.released.values()}
    for cell in submission.cells:
        # Skip unedited cells, including those from earlier releases of the notebook.
        if cell_digest(cell.source) in lab.ids_by_digest:
            continue
        if cell.cell_type == "code" and cell.source.strip() and cell.source.strip() not in released:
            own = [str(exercise_of(cell.id))] if kind_of(cell.id) == "ex" else []
            yield {"exercises": sorted(answered_in(cell.source)) or own, "source": cell.source}


def _own_prose(submission: Submission, lab: CourseLab) -> Iterator[Cell]:
    """Yield the Markdown and raw cells that the student added or changed."""
    released = {source.strip() for source in lab.released.values()}
    for cell in (cell for cell in submission.cells if cell.cell_type != "code" and not is_embedded(cell)):
        is_released = cell.source.strip() in released or cell_digest(cell.source) in lab.ids_by_digest
        if not (is_released or is_settings_note(cell.source)):
            yield cell


def work_of(submission: Submission, lab: CourseLab) -> Work:
    """Return the student's code in a submission."""
    notebooks = {one.number: one.content.cells for one in submission.notebooks}
    return Work(lab, notebooks or {0: submission.cells})


def _digest(work: Work) -> str:
    sources = [[one.name, one.source] for one in (*work.sections, *work.modules)]
    return hashlib.sha256(canonical(sources).encode()).hexdigest()
