"""Elapsed time from running ``check`` to its report, for every exercise, passing and failing.

    python tests/benchmarks/bench_check_time.py [LAB ...]

Each notebook runs in a real kernel, with a student's budget and without its experiments. A check's time is
from the start of its cell until the kernel is idle, so it includes loading the program and writing the
report. The checks run in one process; in JupyterLab, those of a protocol or a milestone can use several.

A *failing* check is timed with the first stored wrong answer to each exercise, in this process: from loading
the program, through shrinking and saving its counterexample, to the report's text and HTML.
"""

import re
import statistics
import sys
import time
from datetime import datetime
from pathlib import Path

import nbformat

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.execute import execute, executed_path  # noqa: E402
from grading.authoring.stored import wrong_answers  # noqa: E402
from grading.content.course import all_labs, open_lab  # noqa: E402
from labkit.course.checking.runner import in_process, run_job  # noqa: E402
from labkit.course.checking.suite import Job  # noqa: E402
from labkit.course.files.cell_kinds import kind_of  # noqa: E402
from labkit.course.files.cells import PROGRAM_KINDS  # noqa: E402


def check_seconds(lab, name, text):
    """Return the seconds that each check cell of a solved notebook takes, by the id that it checks."""
    notebook = nbformat.reads(text, as_version=4)
    notebook.cells = [cell for cell in notebook.cells if kind_of(cell.id) in (*PROGRAM_KINDS, "check")]
    options = {"strict": True, "cluster": "recorded", "budget": "public"}
    run = execute(lab, name, nbformat.writes(notebook), "bench", **options)
    assert not any(cell.error for cell in run), [cell.error for cell in run]
    seconds = {}
    for cell in nbformat.read(executed_path(lab, "bench", name), as_version=4).cells:
        if kind_of(cell.id) == "check" and (id := re.search(r'check\("([^"]+)"', cell.source)):
            times = cell.metadata.execution
            began, ended = (datetime.fromisoformat(times[f"iopub.status.{one}"]) for one in ("busy", "idle"))
            seconds[id[1]] = (ended - began).total_seconds()
    return seconds


def failing_seconds(lab):
    """Return the seconds until the report on a wrong answer, for each exercise that has one."""
    seconds = {}
    for answer in wrong_answers(lab):
        exercise = answer.exercises[0]
        if exercise in seconds:
            continue
        began = time.perf_counter()
        report = run_job(Job(lab.lab, answer.bundle(lab), exercise, "public"), in_process)
        report._repr_mimebundle_()
        if report.has_failed:  # otherwise only a hidden check or a part rejects it
            seconds[exercise] = time.perf_counter() - began
    return seconds


def summarize(label, seconds):
    if seconds:
        slowest, median = max(seconds, key=seconds.get), statistics.median(seconds.values())
        print(f"{len(seconds)} {label}: median {median:.2f} s, slowest {seconds[slowest]:.1f} s ({slowest})")


def main(ids):
    groups = {"exercises": {}, "whole protocols": {}, "milestones": {}, "failing exercises": {}}
    for lab in map(open_lab, ids):
        seconds = {}
        for name, text in lab.notebooks(solved=True).items():
            seconds |= check_seconds(lab, name, text)
        print(f"lab {lab.id}: {sum(seconds.values()):.1f} s", flush=True)
        for id, took in seconds.items():
            group = "milestones" if lab.project else "exercises" if id in lab.exercises else "whole protocols"
            groups[group][id] = took
        if not lab.project:
            groups["failing exercises"] |= failing_seconds(lab)
    for label, seconds in groups.items():
        summarize(label, seconds)


if __name__ == "__main__":
    main(sys.argv[1:] or all_labs()[1:])
