"""Which exercises the reports name for a student who solves labs 01 to 13 in order, without solutions.

    python tests/benchmarks/bench_blame.py [CASES.json]

- Forward: a stored wrong answer passes provisionally. The student goes on with correct answers, to the end of
  that notebook or of the one that the pass awaits. Each later failure should name the wrong exercise.
- Reverse: after correct, provisional answers, an exercise that they await gets a stored wrong answer. Its
  report should seldom mention a correct exercise, and then only as "one of these two". Reports with a
  larger group are listed.

The cases are read from the file if it exists, and saved there otherwise, so that another commit can be timed
on the same ones. Times are CPU seconds from loading the program to the report.
"""

import json
import os
import random
import statistics
import sys
import tempfile
import time
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.stored import wrong_answers  # noqa: E402
from grading.content.course import open_lab  # noqa: E402
from labkit.course.checking.reruns import fails, passes  # noqa: E402
from labkit.course.checking.suite import Job  # noqa: E402
from tests.testkit.in_order import Student, named_in  # noqa: E402

LABS = [f"{number:02}" for number in range(1, 14)]
REVERSE_CASES = 200


@cache
def stored(lab):
    return [answer for answer in wrong_answers(open_lab(lab)) if len(answer.exercises) == 1]


def progress_path(student):
    return student.lab.own_folder / "answers" / f"{student.lab.id}.json"


@cache
def correct_run(lab):
    """Map each exercise to the answers and the progress file before it, and to its solution's report."""
    student, stages = Student(lab, "public"), {}
    progress = b"{}"
    for exercise in student.source.exercises:
        answers = dict(student.answers)
        student.write(exercise)
        stages[exercise] = answers, progress, student.check(exercise)
        progress = progress_path(student).read_bytes()
    return stages


def student_with(lab, answer):
    """Return a student who has passed the earlier exercises, and has just written `answer`."""
    student, (exercise,) = Student(lab, "public"), answer.exercises
    answers, progress, _ = correct_run(lab)[exercise]
    student.answers |= answers
    progress_path(student).write_bytes(progress)
    student.write(exercise, *answer.sections)
    return student, exercise


def find_cases():
    forward, reverse = [], []
    for lab in LABS:
        skipped = {exercise: report.skipped_for for exercise, (*_, report) in correct_run(lab).items()}
        for index, answer in enumerate(stored(lab)):
            student, exercise = student_with(lab, answer)
            job = student.job(exercise)
            if passes(job):
                if fails(Job(student.lab, answer.bundle(student.source), exercise)):
                    forward.append((lab, index, sorted(student.check(exercise).skipped_for)))
            elif any(exercise in awaited for awaited in skipped.values()) and fails(job):
                reverse.append((lab, index))
    return {"forward": forward, "reverse": sorted(random.Random(0).sample(reverse, REVERSE_CASES))}


def timed_check(student, question):
    start = time.process_time()
    return student.check(question), time.process_time() - start


def play_forward(lab, index, awaited):
    """Yield (whether it names the wrong exercise, seconds) for each later failure."""
    student, wrong = student_with(lab, stored(lab)[index])
    student.check(wrong)
    ids = list(student.source.exercises)
    last = list(student.source.part_of(max([wrong, *awaited], key=ids.index)).exercises)[-1]
    for exercise in ids[ids.index(wrong) + 1 : ids.index(last) + 1]:
        student.write(exercise)
        report, seconds = timed_check(student, exercise)
        if report.has_failed:
            if wrong not in named_in(report):
                print(f"  {exercise} does not name {wrong} ({stored(lab)[index].name})")
            yield wrong in named_in(report), seconds


def play_reverse(lab, index):
    """Return whether the report mentions a correct exercise, whether it accuses one, and the seconds."""
    student, wrong = student_with(lab, stored(lab)[index])
    report, seconds = timed_check(student, wrong)
    mentions = bool(named_in(report) - {wrong})
    accuses = mentions and bool(report.first.blame or "one of these" not in report.first.aside)
    if accuses or (mentions and "one of these two" not in report.first.aside):
        print(f"  {wrong} ({stored(lab)[index].name}): {report.first.added_advice}")
    return mentions, accuses, seconds


def times(seconds):
    return f"median {statistics.median(seconds):.2f} s, at most {max(seconds):.1f} s"


def main(course):
    for name in ("labs", "datasets"):
        (course / name).symlink_to(ROOT / name)
    os.environ["LABKIT_ROOT"] = str(course)
    path = Path(sys.argv[1]) if sys.argv[1:] else course / "cases.json"
    if not path.exists():
        path.write_text(json.dumps(find_cases()))
    cases = json.loads(path.read_text())

    unnoticed = sum(not awaited for *_, awaited in cases["forward"])
    print(
        f"{len(cases['forward'])} wrong answers pass in order; {unnoticed} of these passes count as complete"
    )
    named, seconds = zip(*(one for case in cases["forward"] for one in play_forward(*case)), strict=True)
    print(f"forward: {sum(named)} of {len(named)} later failures name the wrong exercise; {times(seconds)}")
    mentions, accuses, seconds = zip(*(play_reverse(*case) for case in cases["reverse"]), strict=True)
    print(f"reverse: {sum(mentions)} of {len(mentions)} mention a correct exercise; {times(seconds)}")
    return unnoticed or statistics.mean(named) < 0.9 or statistics.mean(mentions) > 0.15 or any(accuses)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        sys.exit(bool(main(Path(folder))))
