"""Output that depends on an unwritten exercise names the exercise, and nothing else is replaced."""

import asyncio
import json
from pathlib import Path

import pytest

from grading.authoring.build import build
from grading.authoring.execute import Executed, execute
from grading.authoring.misleading import misleading
from grading.content.course import CourseLab
from grading.content.source_cells import SourceCell
from labkit import (
    Client,
    Cluster,
    Node,
    System,
    check_isolation,
    check_linearizable,
    history_figure,
    simulate,
    unwritten,
)
from labkit.consistency import (
    check_bounded_staleness,
    check_causal,
    check_pram,
    check_sequential,
    check_sessions,
)
from labkit.consistency.models import Register
from labkit.course.program.dataflow import Dataflow
from labkit.course.program.pending import Pending
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram, ProgramError, Unwritten
from tests.testkit.tiny import DOUBLE, copy_course

CELLS = {
    "define": """from labkit import Node, simulate, start_cluster
class Doubler(Node):
    def on_start(self):
        self.value = double(2)
class Adder(Counter):
    def on_start(self):
        self.total = 0
        self.on_add(self.id, Add(1))""",
    "solved": 'simulate(Doubler).observe("n1")["value"]',
    "stopped": 'sizes = [1, 2]\ntotals = [simulate(Adder, n).observe("n1")["total"] for n in sizes]\ntotals',
    "derived": "mean = sum(totals) / 2\nprint(mean)",
    "twice derived": "mean * 100",
    "constant": "sizes",
    "reassigned": "totals = [7]\ntotals",
}


@pytest.mark.slow
def test_a_half_solved_notebook_names_the_exercise_that_is_missing(tmp_path: Path) -> None:
    lab = copy_course(tmp_path)
    source = lab.own / "source.py"
    added = "".join(f"\n# %% [markdown]\n# {name}\n\n# %% run\n{code}\n" for name, code in CELLS.items())
    source.write_text(source.read_text() + added)
    lab = CourseLab(lab.lab, lab.own)
    build(lab)
    ((name, text),) = lab.notebooks().items()
    notebook = json.loads(text)
    next(cell for cell in notebook["cells"] if cell["id"] == "ex-90-2")["source"] = DOUBLE
    notebook["cells"].append({**notebook["cells"][-2], "id": "own", "source": "mean", "metadata": {}})
    run = execute(lab, name, json.dumps(notebook), "half", strict=False, cluster="subprocess")
    shown = dict(zip([*CELLS, "own"], (cell.text.strip() for cell in run[-len(CELLS) - 1 :]), strict=True))
    derived = (
        "No result yet: `{}` comes from a cell that ran without exercise 90.1.\n"
        "Once you have solved it, rerun that cell and then this one."
    )
    assert shown == {
        "define": "",
        "solved": "4",
        "stopped": "No result yet: this needs exercise 90.1, which is not written.\n"
        "Solve it, then rerun this cell.",
        "derived": derived.format("totals"),
        "twice derived": derived.format("mean"),
        "constant": "[1, 2]",
        "reassigned": "[7]",
        "own": "0.0",
    }


def test_the_notice_names_another_notebook_and_goes_away_after_a_complete_run() -> None:
    pending = Pending()
    stops.take()
    stops.report("Exercise 9.10: not written yet")
    stops.report("Exercise 9.9: not written yet")
    notice = pending.after_cell("run = play()", "run-10-x", {})
    assert "exercises 9.9 and 9.10, which are not written" in notice
    assert "09b_log.ipynb and 09c_persistence.ipynb" in notice
    assert pending.after_cell("run", "chart-10-y", {})
    with stops.ignored():
        stops.report("Exercise 9.1: not written yet")
    assert pending.after_cell("run = play()", "run-10-x", {}) == ""
    assert pending.after_cell("run", "chart-10-y", {}) == ""


@pytest.mark.parametrize(
    ("source", "inputs"),
    [
        ("run = again(run)", ["again", "run"]),
        ("run = 1\nrun", []),
        ("total += 1", ["total"]),
        ("for run in runs:\n    run.close()", ["runs"]),
        ("def f(run):\n    return run, rows\nf(1)", ["rows"]),
        ("[run for run in runs], run", ["runs", "run"]),
        ("await cluster.run(5)", ["cluster"]),
        ("not python", ["python"]),
        ("1 +", []),
    ],
)
def test_a_cells_inputs_are_what_it_reads_before_assigning(source: str, inputs: list[str]) -> None:
    assert Dataflow(source).inputs == inputs


@pytest.mark.parametrize("keyword", ["def", "async def"])
def test_a_function_assigns_its_name_and_keeps_its_variables_local(keyword: str) -> None:
    flow = Dataflow(f"{keyword} measure(run):\n    total = run + rows\n    return total\nmeasure(total)")
    assert flow.inputs == ["rows", "total"]
    assert flow.assigned == {"measure": False}


class Writer(Client):
    on_invoke = unwritten("5.7")


def test_the_history_of_a_stopped_run_gets_no_verdict_and_no_figure() -> None:
    history = simulate(Node, client=Writer, workload={"c1": [("write", "k", 1)]}).history
    judgements = [
        *(check(history, Register()) for check in (check_linearizable, check_sequential)),
        *(check(history) for check in (check_causal, check_pram, check_sessions, check_isolation)),
        check_bounded_staleness(history, ms=5),
    ]
    assert {(one.verdict, str(one)) for one in judgements} == {
        ("unknown", "no verdict: exercise 5.7 is not written, so the run stopped")
    }
    assert str(history_figure(history)) == "Nothing to draw yet: exercise 5.7 is not written."


@pytest.mark.parametrize(
    ("kind", "solved", "handed_out", "is_reported"),
    [
        ("run", "linearizable: 9 operations", "linearizable: 0 operations", True),
        ("chart", "a chart", "Nothing to draw yet: ms is 0 everywhere.", True),
        ("run", "12.5", "0.0", True),
        ("run", "12.5", "12.5", False),
        ("run", "12.5", "No result yet: this needs exercise 1.4", False),
        ("run", "12.5 (your store)", "12.5 (recorded run of the reference solution)", False),
        ("cluster", "leader: n1", "leader: n3", False),
        ("cluster", "leader: n1", "leader: None", True),
    ],
)
def test_the_build_reports_a_misleading_output(
    kind: str, solved: str, handed_out: str, is_reported: bool
) -> None:
    cells = {"id": SourceCell(kind, "", "show()", 7, "source.py")}
    found = list(misleading(cells, [Executed("id", solved, "", "")], [Executed("id", handed_out, "", "")]))
    assert [line[:12] for line in found] == ["source.py:7:"] * is_reported


def test_calling_a_function_that_only_has_a_placeholder_names_its_exercise() -> None:
    with pytest.raises(Unwritten, match=r"Exercise 5\.7"):
        LocalProgram({"Writer": Writer}).call("on_invoke")
    with pytest.raises(ProgramError, match="there is no function 'on_start'"):
        LocalProgram({"Writer": Writer}).call("on_start")


@pytest.mark.slow
def test_the_history_of_a_stopped_cluster_names_the_exercise() -> None:
    system = System.of(1, "Node", client="Writer", workload={"c1": [("write", "k", 1)]})
    source = (
        "from labkit import Client, Node, unwritten\nclass Writer(Client):\n    on_invoke = unwritten('5.7')"
    )
    stops.take()
    with Cluster(Bundle("", (Section("setup", source),)), system, launcher="subprocess") as cluster:
        assert not asyncio.run(_until_finished(cluster))
        assert cluster.history.unwritten == cluster.recording().history.unwritten == "5.7"
    assert stops.take() == ["5.7"]


async def _until_finished(cluster: Cluster) -> bool:
    return await cluster.until(lambda: cluster.finished)
