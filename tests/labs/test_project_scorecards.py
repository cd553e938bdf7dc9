"""The scorecards of labs 24 to 26: recorded figures, limits, and unfinished programs."""

import json

import pytest

from grading.authoring.programs import designs, open_project
from tests.testkit.project_folders import program_of, python, student_folder

pytestmark = pytest.mark.slow
LABS = ["24", "25", "26"]
SETUP = "from labkit import load_project\n"
RELEASED_CELLS = {
    "24": "from support.scorecard import scorecard\nfigures = scorecard(load_project())",
    "25": "from support.scorecard import scorecard\nprint(scorecard(load_project().Raft))",
    "26": "from support.scorecard import latency_chart, scorecard, transaction_latency\n"
    "print(scorecard(load_project()))",
}
"""The cells of release 3aba0b96, with `print` in place of the notebook's display."""


def table(id, course, program):
    """Return the scorecard's rows and its list of problems."""
    done = python(student_folder(open_project(id), course, program), "-c", SETUP + RELEASED_CELLS[id])
    assert done.returncode == 0, done.stderr
    header, *lines = done.stdout.splitlines()
    assert header.split()[-3:] == ["yours", "reference", "limit"]
    problems = [line for line in lines if line.startswith("- ")]
    return [line for line in lines if line not in problems], problems


@pytest.mark.parametrize("id", LABS)
def test_the_page_s_claim_fails_only_if_the_recording_is_stale(id, tmp_path):
    lab = open_project(id)
    folder = student_folder(lab, tmp_path, program_of(lab))
    (claim,) = (claim for claim in lab.parts[0].claims if "= scorecard(" in claim.about.text)
    code = f"{SETUP}{claim.about.text}\noutput = ''\n{claim.cell.text}"
    assert python(folder, "-c", code).stderr == ""

    recording = folder / "recorded" / "scorecard.json"
    figures = json.loads(recording.read_bytes())
    figures[next(iter(figures))] += 0.1
    recording.write_text(json.dumps(figures))
    (line,) = (n for n, text in enumerate(code.splitlines(), 1) if f"--record {id}" in text)
    error = python(folder, "-c", code).stderr
    assert f"line {line}, in <module>" in error
    assert error.endswith("AssertionError\n")


@pytest.mark.parametrize(("id", "design"), [(id, name) for id in LABS for name in designs(open_project(id))])
def test_a_correct_program_has_every_figure_within_its_limit(id, design, tmp_path):
    rows, problems = table(id, tmp_path, program_of(open_project(id), design))
    assert len(rows) >= 6
    assert (problems, [row for row in rows if " - " in row or "too high" in row]) == ([], [])


@pytest.mark.parametrize("id", LABS)
def test_a_program_that_raises_gets_dashes_and_the_reason(id, tmp_path):
    program = open_project(id).project.starter.replace("NotImplementedError", "KeyError")
    rows, problems = table(id, tmp_path, program)
    assert [" - " in row for row in rows] == [True] * len(rows)
    assert "KeyError" in problems[0]


def edited_reference(id, old, new):
    program = program_of(open_project(id))
    assert old in program
    return program.replace(old, new)


def test_lab_24_measures_the_costs_of_a_program_without_extra_pings(tmp_path):
    pings = "            self.ping()\n            self.retransmit()"
    rows, problems = table("24", tmp_path, edited_reference("24", pings, "            self.retransmit()"))
    yours = {name: float(value) for name, value, _, _ in (row.rsplit(maxsplit=3) for row in rows)}
    assert (problems, [row for row in rows if "too high" in row]) == ([], [])
    assert yours["replica messages per operation"] == pytest.approx(2, abs=0.3)
    assert yours["replica messages per idle second"] == 0
    assert yours["time to fail over (ms)"] > 300


def test_lab_24_has_no_latency_for_a_program_that_never_replies(tmp_path):
    rows, problems = table("24", tmp_path, edited_reference("24", "self.on_request(message)", "pass"))
    assert [" - " in row for row in rows if row.startswith("mean latency")] == [True]
    assert "progress" in problems[0]


def test_lab_25_marks_the_storage_of_a_program_without_snapshots(tmp_path):
    rows, _ = table("25", tmp_path, edited_reference("25", "= self.machine.snapshot_threshold", "= None"))
    assert [row.split(" with ")[0] for row in rows if "too high" in row] == ["peak storage"]


def test_lab_25_measures_the_elections_of_a_program_without_replication(tmp_path):
    rows, problems = table(
        "25", tmp_path, edited_reference("25", "self.on_client_request(message.command)", "pass")
    )
    assert [row.split()[0] for row in rows if " - " not in row] == ["median", "idle"]
    assert problems == ["- a put did not complete within 5 s"]
