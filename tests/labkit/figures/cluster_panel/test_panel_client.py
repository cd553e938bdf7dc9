"""The panel's client form, and its list of requests and replies."""

from typing import Any

import pytest

from grading.content.course import open_lab
from labkit.cluster import Cluster
from labkit.figures.cluster_panel.client_form import ClientForm
from labkit.figures.cluster_panel.form_rules import FormRules
from labkit.figures.cluster_panel.panel import NEWS_MAX, Panel
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.history import History
from labkit.nodes.system import System
from labkit.runs.simulator.simulation import Simulation
from tests.testkit.cluster_runs import wait


def raft(workload: dict[str, Any]) -> tuple[Any, System]:
    """Return lab 09c's solved program, and its three servers with these clients."""
    lab = open_lab("09")
    return lab.program(lab.submitted(), ()), System.of(
        3, "DurableRaft", client="ShopClient", workload=workload
    )


@pytest.mark.slow
@pytest.mark.lab("09")
def test_send_works_with_the_prefilled_values() -> None:
    bundle, system = raft({"tea": [("submit", None, "tea 1")]})
    live = Panel(Simulation(LocalProgram(bundle.load().namespace), system).run(1500))
    fields = live.look()["prefilled"]["tea"]
    assert fields == ["submit", "", "tea 1"]
    live.apply({"do": "invoke", "given": ["tea", *fields]})
    live.cluster.run(3000)
    assert live.look()["violation"] == ""
    assert live.look()["answers"] == ["tea: submit('tea 1') → 1", "tea: submit('tea 1') → 2"]


@pytest.mark.slow
@pytest.mark.lab("09")
def test_each_request_has_its_own_reply_when_the_panel_misses_events() -> None:
    bundle, system = raft({"tea": [("submit", None, f"tea {number}") for number in range(20)]})
    with Cluster(bundle, system, launcher="subprocess", time_scale=3) as busy:
        live = Panel(busy)
        wait(busy, lambda: len(busy.history) > 0)
        live.look()
        wait(busy, lambda: busy.finished)
        assert len(busy.trace) > 2 * NEWS_MAX
        expected = [f"tea: submit({op.value!r}) → {op.result}" for op in busy.history.operations[-4:]]
        assert live.look()["answers"] == expected


@pytest.mark.parametrize(
    ("example", "texts", "call"),
    [
        (("put", "x", "a"), ("put", "7", "8"), ("put", "7", "8")),
        (("put", "x", "a"), (" get ", "x", ""), ("get", "x", None)),
        (("add", None, 1), ("add", "", "25"), ("add", None, 25)),
        (("cas", "x", (1, 2)), ("cas", "x", "(2, 3)"), ("cas", "x", (2, 3))),
        (("put", "x", "a"), ("get", "x", ""), ("get", "x", None)),
        (("add", None, 1), ("add", "n1", "(2,"), ("add", "n1", "(2,")),
        (("add", None, 1), ("add", "", "[2]"), ("add", None, "[2]")),
    ],
)
def test_a_field_is_read_like_the_workloads(example: Any, texts: Any, call: Any) -> None:
    assert ClientForm({"c1": [example]}).request("c1", texts, []) == call


def test_the_users_request_stays_in_the_list_under_load() -> None:
    form, history = ClientForm({"c1": [("add", None, 1)], "c2": []}), History()
    form.request("c1", form.prefilled()["c1"], history.operations)
    history.ok(history.invoke("c1", "add", None, 1).id, "the workload's")
    assert form.lines(history.operations)[-1] == "c1: add(1) is queued"
    history.ok(history.invoke("c1", "add", None, 1).id, "mine")
    for number in range(50):
        history.ok(history.invoke("c2", "add", None, number).id, number)
    assert form.lines(history.operations)[-2:] == ["c2: add(49) → 49", "c1: add(1) → 'mine'"]


RULES = FormRules(
    {"submit": ({None, "n1", "n2"}, str), "get": (str, None), "add": (None, [(str, int)])},
    ("node", "command"),
)


@pytest.mark.parametrize(
    ("texts", "call"),
    [
        (("submit", "", "7"), ("submit", None, "7")),
        (("submit", " n2 ", "tea "), ("submit", "n2", "tea ")),
        (("get", "x", "left over"), ("get", "x", None)),
        (("add", "", "(('a', -1),)"), ("add", None, (("a", -1),))),
    ],
)
def test_a_request_that_fits_the_rules_is_sent(texts: Any, call: Any) -> None:
    assert ClientForm({"c1": []}, rules=RULES).request("c1", texts, []) == call


@pytest.mark.parametrize(
    ("texts", "reason"),
    [
        (("put", "x", "a"), "the operation must be add, get or submit"),
        (("submit", "x", "tea"), "the node must be n1, n2 or empty"),
        (("submit", "n1", ""), "the command must be text"),
        (("add", "", "(('a', 'b'),)"), "the command must be a tuple of (text, an integer)"),
    ],
)
def test_any_other_request_is_refused_until_the_next_one(texts: Any, reason: str) -> None:
    form = ClientForm({"c1": []}, rules=RULES)
    assert form.request("c1", texts, []) is None
    assert form.lines([]) == [f"Not sent: {reason}."]
    form.request("c1", ("get", "x", ""), [])
    assert form.lines([]) == ["c1: get('x') is queued"]


@pytest.mark.slow
@pytest.mark.lab("09")
@pytest.mark.parametrize("rules", [None, RULES], ids=["the client fails it", "the form refuses it"])
@pytest.mark.parametrize("fields", [["x", "tea"], ["tea", "tea"], ["", ""]])
def test_a_mistaken_request_does_not_block_rafts_client(fields: list[str], rules: FormRules | None) -> None:
    bundle, system = raft({"tea": []})
    live = Panel(Simulation(LocalProgram(bundle.load().namespace), system).run(1500), rules=rules)
    live.apply({"do": "invoke", "given": ["tea", "submit", *fields]})
    live.apply({"do": "invoke", "given": ["tea", "submit", "n2", "jam"]})
    live.cluster.run(3000)
    assert live.look()["violation"] == ""
    assert [operation.outcome for operation in live.cluster.history] == (["ok"] if rules else ["fail", "ok"])
    assert live.look()["fieldLabels"] == (["node", "command"] if rules else ["key", "value"])
