"""Write grades in Gradescope's ``results.json`` format.

Each check becomes a Gradescope test.

Source: "Autograder Specifications" at gradescope-autograders.readthedocs.io.
"""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from grading.classroom.records.explanation import for_student
from grading.classroom.records.record import CheckResult, Record, checks_of, final_score
from grading.classroom.records.record_text import comments, policy_notes
from grading.classroom.records.safe_output import replacing
from grading.classroom.records.stored_counterexamples import counterexample_of


def results(record: Record) -> dict[str, Any]:
    """Convert a grade record to Gradescope's format. Hidden checks become visible after the due date."""
    record = for_student(record)  # removes the details that only the instructor may see
    tests = [
        {
            "name": f"{question} {check['title']}",
            "score": check["points"],
            "max_score": check["max"],
            "status": "passed" if check["status"] == "passed" else "failed",
            "output": "\n".join(_explanation(check)),
            "visibility": "visible" if check["public"] else "after_due_date",
        }
        for question, check in checks_of(record)
    ]
    output = "\n".join([*policy_notes(record), *comments(record), *record["flags"]])
    formats = dict.fromkeys(("output_format", "test_output_format", "test_name_format"), "text")
    return {"score": final_score(record), "output": output, **formats, "tests": tests}


def write_results(record: Record, path: Path) -> None:
    """Write one submission's results."""
    with replacing(path) as file:
        json.dump(results(record), file, indent=1)


def is_results_file(path: Path) -> bool:
    """Whether the file looks like the output of ``write_results``. Raises ValueError if it is not JSON."""
    content = json.loads(path.read_bytes())
    return isinstance(content, dict) and {"score", "output", "test_name_format", "tests"} <= content.keys()


def _explanation(check: CheckResult) -> Iterator[str]:
    if "rule" in check:
        yield f"Broken rule: {check['rule']}"
    yield check["what"]
    if check.get("look_at"):
        yield f"Look at: {check['look_at']}"
    if example := counterexample_of(check):
        yield example.text()
