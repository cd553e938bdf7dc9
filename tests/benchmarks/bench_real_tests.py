"""Elapsed time of ``check(..., on="ray")`` with the reference solutions, for each question that has one.

    python tests/benchmarks/bench_real_tests.py [LAB ...]

Each test runs in a new kernel, after its notebook's program cells, so the time includes starting Ray. The
faults differ in each run, and the report's first line shows the verdict.
"""

import sys
from datetime import datetime
from pathlib import Path

import nbformat

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.execute import execute, executed_path  # noqa: E402
from grading.content.course import all_labs, open_lab  # noqa: E402
from labkit.course.files.cell_kinds import kind_of  # noqa: E402
from labkit.course.files.cells import PROGRAM_KINDS  # noqa: E402


def run_on_ray(lab, question):
    """Return the executed cell that tests `question` on Ray."""
    for name, text in lab.notebooks(solved=True).items():
        notebook = nbformat.reads(text, as_version=4)
        if any(kind_of(cell.id) == "check" and f'"{question}"' in cell.source for cell in notebook.cells):
            notebook.cells = [cell for cell in notebook.cells if kind_of(cell.id) in PROGRAM_KINDS]
            notebook.cells.append(nbformat.v4.new_code_cell(f'check("{question}", on="ray")'))
            run = execute(lab, name, nbformat.writes(notebook), "bench", strict=False, cluster="ray")
            assert not any(cell.error for cell in run), [cell.error for cell in run]
            return nbformat.read(executed_path(lab, "bench", name), as_version=4).cells[-1]
    raise LookupError(f"no notebook checks {question}")


def main(ids):
    for lab in map(open_lab, ids):
        for question in lab.lab.real_questions():
            cell = run_on_ray(lab, question)
            times = cell.metadata.execution
            began, ended = (datetime.fromisoformat(times[f"iopub.status.{one}"]) for one in ("busy", "idle"))
            texts = (output.get("data", {}).get("text/plain", "") for output in cell.outputs)
            verdict = next(text for text in texts if question in text).partition("\n")[0]
            print(f"{(ended - began).total_seconds():4.0f} s  {verdict}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:] or all_labs()[1:])
