"""Grade a lab's reference solutions as a submission, for ``build --check``.

Running the notebooks does not show that they earn full points: the grader adds hidden checks, uses other
seeds, and runs answers in a sandbox without the lab's files.
"""

import io
import sys
from collections.abc import Iterator
from contextlib import redirect_stderr
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import read_settings
from grading.classroom.examining.grade import Grading
from grading.classroom.reading.submissions import Location
from grading.classroom.records.record import Record, checks_of
from grading.classroom.workers import Worker
from grading.content.course import CourseLab
from grading.untrusted import sandbox

FILE_ADVICE = (
    "In the grader, answers and given code cannot open the lab's files. "
    "If they need data, read it in the check, and pass it as an argument."
)


def verify_reference(lab: CourseLab) -> Iterator[str]:
    """Yield messages unless the reference solutions earn full points. Without a sandbox, only warn."""
    if not lab.exercises:
        return
    if reason := sandbox.lacking():
        print(
            f"Not verified: that the reference solutions of lab {lab.id} earn full points in the grader, "
            f"with the hidden checks. That needs a sandbox ({reason}).",
            file=sys.stderr,
        )
        return

    record = _graded_reference(lab)
    # A question without points may fail on purpose, as with ``check("40.F", should="fail")``.
    graded = [(question, check) for question, check in checks_of(record) if lab.points[question]]
    failed = [(question, check) for question, check in graded if check["status"] != "passed"]
    if record["questions"] and not failed and round(record["max_score"] - record["score"], 4) == 0:
        return
    yield (
        f"Lab {lab.id}: the reference solutions fail in the grader, "
        f"with {record['score']:g} of {record['max_score']:g} points."
    )
    for question, check in failed:
        kind = "public" if check["public"] else "hidden"
        yield f"  {question}, {kind} check {check['name']}: {check['what']}"
    for flag in record["flags"]:
        yield f"  {flag.splitlines()[-1] if record.get('failed') else flag}"  # omit a traceback
    if record.get("failed") or any("problem" in check for _, check in failed):
        yield f"  {FILE_ADVICE}"


def _graded_reference(lab: CourseLab) -> Record:
    """Grade with the course's seeds and limits, but without its weights, which could leave checks out."""
    root = lab.lab.root
    configured = read_settings(root)
    settings = Settings(secret=configured.secret, limits=configured.limits)
    with TemporaryDirectory(prefix="labkit-reference-") as temporary:
        folder = Path(temporary, "reference", lab.name)
        folder.mkdir(parents=True)
        for name, text in lab.notebooks(solved=True).items():
            (folder / name).write_text(text, encoding="utf-8")
        grading = Grading(settings, Path(temporary, "grades"), host="sandbox")
        worker = Worker(root, grading, private=(root / "grading", root / ".labkit"))
        with redirect_stderr(io.StringIO()):  # the record's flags report a failure of the grader
            return worker.grade(Location("reference", lab.name, lab.id, folder))
