"""The example in docs/own_protocol.md behaves as that page says."""

import re
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest
from bugs import multi_paxos

from labkit import (
    Bounds,
    Node,
    Stage,
    System,
    model_based_test,
    model_check,
    node_harness,
    scenarios,
    verify,
    walks,
)
from labkit.runs.random_stream import Stream

ROOT = Path(__file__).resolve().parents[2]
PYTHON = re.compile(r"(?s)```python\n(.*?)```")
PAGE = (ROOT / "docs" / "own_protocol.md").read_text(encoding="utf-8")
FILES = dict(re.findall(r"(?s)Save this as `(\w+\.py)`[^\n]*\n\n```python\n(.*?)```", PAGE))
((BUG, FIX),) = re.findall(r"```diff\n-(.*)\n\+(.*)\n```", PAGE)
PYTEST = "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider"


def run(folder, *arguments, edits=()):
    for name, text in FILES.items():
        for old, new in edits:
            text = text.replace(old, new)
        (folder / name).write_text(text, encoding="utf-8")
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, encoding="utf-8", timeout=180).stdout


def test_the_example_imports_nothing_from_inside_the_package():
    assert list(FILES) == ["chain.py", "test_chain.py", "run_chain.py", "retrying.py", "test_retrying.py"]
    assert "labkit." not in "".join(FILES.values())


@pytest.mark.slow
def test_the_planted_bug_is_found_with_the_output_on_the_page(tmp_path):
    output = run(tmp_path, *PYTEST, "test_chain.py")
    (shown,) = re.findall(r"(?s)```text\n(.*?)```", PAGE)
    assert "2 failed, 1 passed" in output
    assert "check: inconclusive" in output  # the search, whose client chooses at random
    assert [line for line in shown.splitlines() if line != "..." and line not in output] == []


@pytest.mark.slow
def test_the_fix_passes(tmp_path):
    assert re.search(r"(?m)^3 passed", run(tmp_path, *PYTEST, "test_chain.py", edits=[(BUG, FIX)]))


@pytest.mark.slow
def test_the_fixed_protocol_is_wrong_without_fifo_links(tmp_path):
    output = run(tmp_path, *PYTEST, "-k", "replicas_agree", edits=[(BUG, FIX), (", fifo=True", "")])
    assert "1 failed" in output
    assert "log entry" in output


@pytest.mark.slow
@pytest.mark.parametrize(("edits", "result"), [([], "1 failed"), ([(BUG, FIX)], "1 passed")])
def test_the_directed_schedule_finds_the_bug(tmp_path, edits, result):
    (test,) = re.findall(r"(?s)```python\n(def test_a_read.*?)```", PAGE)
    (tmp_path / "test_directed.py").write_text(f"from chain import *\nfrom labkit import *\n{test}")
    assert result in run(tmp_path, *PYTEST, "test_directed.py", edits=edits)


@pytest.mark.ray
@pytest.mark.slow
def test_the_protocol_runs_on_ray(tmp_path):
    assert run(tmp_path, "run_chain.py", edits=[(BUG, FIX)]).endswith("\nlinearizable: 40 operations\n")
    command = "-m", "labkit", "check-history", "history.jsonl", "--model", "register"
    assert run(tmp_path, *command) == "yes: linearizable: 40 operations\n"


RECIPE = (*PYTEST, "test_retrying.py")
ON_MULTI_PAXOS = [
    ("from retrying import Response, RetryingClient, Server", "from multi_paxos import *"),
    ('"node": Server', '"node": NoGapFill'),
    ('"client": RetryingClient', '"client": PaxosClient'),
    ('survivors = ["n1", "n2", "n3"]', 'survivors = ["n2", "n3"]'),
]


@pytest.mark.slow
def test_the_retrying_chain_passes_the_recipe(tmp_path):
    assert re.search(r"(?m)^4 passed", run(tmp_path, *RECIPE))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("test", "right", "wrong", "finding"),
    [
        ("every_order", "self.storage.save(log=log)", "pass", "log entry"),
        ("random_orders", "dict.fromkeys(log)", "log", "not linearizable"),
        ("recovery", 'self.set_timer("retry", 100, 200)', "pass", "some operation never finished"),
        ("stale_response", " and response.id == self.operation.id", "", "assert ('ok', 1) is None"),
    ],
)
def test_each_test_of_the_recipe_finds_a_bug(tmp_path, test, right, wrong, finding):
    output = run(tmp_path, *RECIPE, "-k", test, edits=[(right, wrong)])
    assert "1 failed" in output
    assert finding in output


@pytest.mark.slow
def test_a_search_without_the_recipes_bound_suggests_one(tmp_path):
    edits = [('within=lambda id, state: len(state.get("log", ())) <= 3', "states_max=1_000")]
    output = run(tmp_path, *RECIPE, "-k", "every_order", edits=edits)
    assert 'within=lambda id, state: len(state.get("log") or ()) <= 2' in output


@pytest.mark.slow
def test_the_recipe_finds_a_gap_in_the_log_of_multi_paxos(tmp_path):
    shutil.copy(ROOT / "tests" / "bugs" / "multi_paxos.py", tmp_path)
    assert "some operation never finished" in run(tmp_path, *RECIPE, "-k", "recovery", edits=ON_MULTI_PAXOS)


@pytest.mark.parametrize(("role", "decides"), [(multi_paxos.Paxos, False), (multi_paxos.OldAck, True)])
def test_a_reply_from_an_earlier_ballot_exposes_a_leader_that_counts_it(role, decides):
    node = node_harness(role, id="n2", peers=["n1", "n3"], clients=["c1"])
    prepare, _ = node.fire("suspect")
    node.deliver("n3", multi_paxos.Promise(prepare.ballot, ()))
    node.deliver("c1", multi_paxos.Cmd("c1", 1, "write", "x", 1))
    assert bool(node.deliver("n3", multi_paxos.Accepted((0, "n2"), slot=0))) == decides


@pytest.mark.ray
@pytest.mark.slow
def test_the_recipe_ends_on_ray(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "ray")
    (test,) = re.findall(r"(?s)```python\n(def test_recovery_on_ray.*?)```", PAGE)
    (tmp_path / "test_real.py").write_text(f"from test_retrying import *\n{test}")
    output = run(tmp_path, *PYTEST, "test_real.py", "-k", "on_ray")
    assert re.search(r"(?m)^1 passed", output), output


def run_notebook(folder, cells):
    """Return the text that each cell shows in a new kernel.

    A cell is source text, or a function that returns it from the previous cell's output.
    """
    import nbformat
    from nbclient import NotebookClient

    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell() for _ in cells])
    client = NotebookClient(notebook, timeout=300, resources={"metadata": {"path": str(folder)}})
    texts = []
    with client.setup_kernel():
        for index, (cell, source) in enumerate(zip(notebook.cells, cells, strict=True)):
            cell.source = source(texts[-1]) if callable(source) else source
            outputs = client.execute_cell(cell, index).outputs
            texts.append("\n".join(one.get("text") or one.data.get("text/plain", "") for one in outputs))
    return texts


@pytest.mark.slow
@pytest.mark.parametrize("launcher", ["subprocess", pytest.param("ray", marks=pytest.mark.ray)])
def test_the_readmes_example_finds_its_bug_and_runs_the_fix(tmp_path, monkeypatch, launcher):
    monkeypatch.setenv("LABKIT_CLUSTER", launcher)
    (example,) = PYTHON.findall((ROOT / "README.md").read_text(encoding="utf-8"))
    assert len(example.splitlines()) <= 40
    again = (
        "run = start_cluster(Replica, **setup, until_ms=2_000)\n"
        "run.is_on_ray, [send.peer for send in run.trace.of_kind('send') if send.node == 'c2']"
    )

    def printed_command(output):
        return re.search(r"(?m)^ +debug +(.*)", output)[1]

    output, debugger, routes = run_notebook(tmp_path, [example, printed_command, again])
    assert debugger.startswith("Violation at the end: not linearizable")  # although the cell has fixed it
    assert "Step 8 of 8: c3 receives Call(f='read', value=None" in debugger
    assert re.search(r"(?s)not linearizable.*None by c3.*search complete", output)
    assert output.count("linearizable: 3 operations") == 2
    assert "! " not in output
    assert routes == str((launcher == "ray", ["n2"]))


@pytest.mark.ray
@pytest.mark.slow
def test_the_notebook_route_and_the_random_faults(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "ray")
    nodes, search, on_ray, conditions, *_, faults = PYTHON.findall(PAGE.partition("## 5.")[0])
    simulated = faults.replace("start_cluster", "simulate")
    cells = [nodes, search, nodes.replace(BUG, FIX), search, on_ray, conditions]
    cells += [simulated, faults + "assert run.faults"]
    _, wrong, _, right, real, held, *under_faults = run_notebook(tmp_path, cells)
    assert held.startswith("✓")
    assert wrong.startswith("linearizable: 3 operations")
    assert "not linearizable" in wrong
    assert "search complete" in right
    assert "linearizable: 3 operations" in real
    assert all(re.search(r"(?m)^linearizable: ", output) for output in under_faults)


@pytest.mark.parametrize("classes", [(), ("Replica",), (Node, dict)])
def test_verify_needs_node_classes(classes):
    with pytest.raises(TypeError, match="one or more Node subclasses"):
        verify(print, *classes)


class Ticker(Node):
    def on_start(self):
        self.set_timer("tick", 1)

    def on_timer(self, name):
        pass


TICKER = System.of(1, "Ticker")


def test_verify_names_a_bound_that_raises():
    bounds = Bounds(within=lambda node, state: state["typo"])
    with pytest.raises(AssertionError, match="within raised KeyError: 'typo'"):
        verify(lambda program: model_check(program, TICKER, bounds, "ticks"), Ticker)


def test_verify_fails_a_check_that_explores_nothing():
    with pytest.raises(AssertionError, match="check: not exercised\nthe check ran nothing"):
        verify(lambda program: None, Ticker)
    unreachable = [Stage(lambda nodes: False)]
    with pytest.raises(AssertionError, match="inconclusive\nmodel checking skipped"):
        verify(lambda program: model_check(program, TICKER, Bounds(), "ticks", stages=unreachable), Ticker)


def test_verify_accepts_a_unit_test_and_a_partial_function():
    assert verify(lambda program: node_harness(program, "Ticker"), Ticker) == ""
    assert "search complete" in verify(
        partial(
            model_check, system=TICKER, bounds=Bounds(), about="t", invariant=lambda run: run.is_up("n1")
        ),
        Ticker,
    )


@pytest.mark.parametrize("error", [KeyError("mine"), NameError("mine")])
def test_verify_propagates_an_exception_from_the_test_itself(error):
    def play(run):
        raise error

    with pytest.raises(type(error)) as caught:
        verify(lambda program: scenarios(program, TICKER, play), Ticker)
    assert caught.value is error


def test_verify_accepts_model_based_testing():
    class Actions:
        def __init__(self, program):
            self.node = node_harness(program, "Ticker")

        def restart(self, random):
            self.node.restart()

    assert verify(lambda program: model_based_test(program, Actions), Ticker) == ""


@pytest.mark.slow
def test_an_invalid_system_gives_a_clear_error():
    with pytest.raises(TypeError, match='pass "Node", in quotes'):
        System.of(2, Node)
    with pytest.raises(TypeError, match="expected a system such as"):
        verify(lambda program: walks(program, 3), Node)


def test_the_page_lists_every_method_of_the_drivers_random_generator():
    table = PAGE.partition("`driver.random`")[2].split("\n\n")[1]
    methods = [name for name, value in vars(Stream).items() if callable(value) and not name.startswith("_")]
    assert re.findall(r"(?m)^\| `(\w+)\(", table) == methods
