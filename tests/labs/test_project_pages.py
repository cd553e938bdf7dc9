"""The pages of labs 24 to 26: their examples and commands run, and their limits are those of the checks."""

import inspect
import json
import re

import pytest

from grading.authoring.programs import bundle_of, designs, open_project, read_program
from labkit import Simulation
from labkit.course.program.projects.module_search import MODULES_MAX, PROGRAM_BYTES_MAX
from labkit.testing.verdicts.watchdog import CPU_S
from tests.testkit.project_folders import program_of, python, student_folder

pytestmark = pytest.mark.parametrize("id", ["24", "25", "26"])
PYTEST = "-m", "pytest", "-q", "-p", "no:cacheprovider"


def cells(lab, cell_type):
    found = json.loads((lab.lab.folder / f"{lab.name}.ipynb").read_bytes())["cells"]
    return ["".join(cell["source"]) for cell in found if cell["cell_type"] == cell_type]


def section(lab, heading):
    """Return the text under a heading of the built notebook."""
    (text,) = re.findall(rf"(?ms)^### {heading}\n(.*?)(?=^##)", "\n".join(cells(lab, "markdown")))
    return text


def example(text):
    (code,) = re.findall(r"(?s)```python\n(.*?)```", text)
    return code


def run_example_test(lab, course, program, *runner):
    text, folder = section(lab, "Your own tests"), student_folder(lab, course, program)
    (folder / re.search(r"Save it as `(\w+\.py)`", text)[1]).write_text(example(text), encoding="utf-8")
    return python(folder, *runner, *PYTEST).stdout


@pytest.mark.slow
def test_the_example_test_passes_with_the_reference_solution(id, tmp_path):
    lab = open_project(id)
    assert run_example_test(lab, tmp_path, program_of(lab)).splitlines()[-1].startswith("1 passed")


@pytest.mark.slow
def test_coverage_reports_on_the_program_after_the_example_test(id, tmp_path):
    lab = open_project(id)
    run_example_test(lab, tmp_path, program_of(lab), "-m", "coverage", "run", "--source=.")
    done = python(tmp_path / "labs" / lab.name, "-m", "coverage", "report")
    assert done.returncode == 0, done.stdout
    assert re.search(rf"(?m)^{lab.project.file} .* [5-9]\d%$", done.stdout)


@pytest.mark.slow
def test_the_example_test_fails_with_the_starter_code(id, tmp_path):
    lab = open_project(id)
    output = run_example_test(lab, tmp_path, lab.project.starter)
    assert output.splitlines()[-1].startswith("1 failed")
    assert "not written yet" in output


@pytest.mark.slow
def test_the_first_experiment_runs_after_the_setup_cell(id, tmp_path):
    lab = open_project(id)
    setup = next(cell for cell in cells(lab, "code") if "from given import *" in cell)
    report = "print(run.violation, {op.outcome for op in run.history} <= {'ok'}, len(run.trace) > 20)"
    code = "\n".join([setup, example(section(lab, "How to test")), report])
    done = python(student_folder(lab, tmp_path, program_of(lab)), "-c", code)
    assert done.stdout.endswith("None True True\n"), done.stderr


@pytest.mark.slow
def test_the_commands_are_accepted_and_select_checks(id, tmp_path):
    lab = open_project(id)
    folder = student_folder(lab, tmp_path, program_of(lab))
    commands = re.findall(r"`labkit (check [^`]+)`", section(lab, "How to test"))
    assert len(commands) == 7
    for command in commands:
        done = python(folder, "-m", "labkit", *command.split(), "--list")
        assert (done.returncode, f"{id}." in done.stdout) == (0, True), f"{command}: {done.stderr}"


def limits_of_lab_24(checks):
    limits, recovery_ms = checks["checks.limits"], checks["checks.driver"].RECOVERY_MS
    most = {name: limit.most for name, limit in limits.LIMITS.items()}
    return {
        "time to complete an operation": recovery_ms,
        "time between a server's pings": most[limits.PING_GAP],
        "to the view service": most[limits.PING_RATE],
        "attributes": most[limits.MEMORY],
        "storage": checks["checks.monitor"].STORAGE_BYTES_MAX,
        "time to acknowledge": recovery_ms,
        "mean latency": most[limits.LATENCY],
        "messages between replicas": most[limits.MESSAGES],
        "bytes between replicas": most[limits.BYTES],
        "messages between idle": most[limits.IDLE_MESSAGES],
        "bytes between idle": most[limits.IDLE_BYTES],
    }


def limits_of_lab_25(checks):
    limits, replication = checks["checks.limits"], checks["checks.milestone2_replication"]
    return {
        "election timeout": limits.TIMEOUT_MS,
        "to elect a leader": limits.PROGRESS_MS / 1000,
        "median time": limits.FAILOVER_MEDIAN_MS / 1000,
        "first election": limits.ELECTION_MESSAGES_PER_SERVER,
        "messages in an idle": limits.IDLE_MESSAGES_PER_FOLLOWER_S,
        "time to complete": limits.PROGRESS_MS / 1000,
        "has applied it": limits.PROGRESS_MS / 1000,
        "repair a log": limits.BACKTRACKING_STEPS,
        "mean latency": limits.LATENCY_MS,
        "messages per command": limits.MESSAGES_PER_FOLLOWER,
        "bytes per put": limits.COPIES_PER_FOLLOWER * replication.VALUE_LENGTH,
        "storage": limits.STORAGE_BYTES,
        "attributes": limits.ATTRIBUTE_BYTES,
        "catch up": limits.PROGRESS_MS / 1000,
        "entries in one message": min(replication.BATCH_SIZES),
    }


def limits_of_lab_26(checks):
    limits = checks["checks.limits"]
    return {
        "at the controller": limits.PROGRESS_MS / 1000,
        "in a settled configuration": limits.PROGRESS_MS / 1000,
        "a shard that stays": limits.PROGRESS_MS / 1000,
        "settling time": (limits.PROGRESS_MS / 1000, limits.SETTLING_MS_PER_CONFIG / 1000),
        "latency": limits.LATENCY_MS,
        "storage": limits.STORAGE_GROWTH_BYTES,
        "attributes": limits.ATTRIBUTE_GROWTH_BYTES,
        "messages in an idle": limits.IDLE_MESSAGES_PER_GROUP_S,
        "log entries": limits.IDLE_ENTRIES_PER_GROUP_S,
        "your own timers": limits.IDLE_TIMERS_PER_SERVER_S,
        "complete a transaction": limits.PROGRESS_MS / 1000,
        "under contention": limits.CONTENTION_MS / 1000,
    }


def test_the_table_of_limits_agrees_with_the_checks(id):
    lab = open_project(id)
    given = bundle_of(lab, read_program(designs(lab)["reference"])).load().given
    of_lab = {"24": limits_of_lab_24, "25": limits_of_lab_25, "26": limits_of_lab_26}[id]
    enforced = of_lab(lab.lab.load_checks_modules(given)) | {
        "events": inspect.signature(Simulation).parameters["events_max"].default,
        "CPU time": CPU_S,
        "program's files": PROGRAM_BYTES_MAX,
        "modules": MODULES_MAX,
    }
    rows = re.findall(r"(?m)^\| (.+) \| (.+) \| .+ \|$", section(lab, "Limits"))
    for quantity, value in enforced.items():
        (stated,) = (limit for name, limit in rows if quantity in name)
        numbers = tuple(map(int, re.findall(r"\d+", stated.replace(",", ""))))
        expected = value if isinstance(value, tuple) else (value,)
        assert numbers[: len(expected)] == expected, quantity
