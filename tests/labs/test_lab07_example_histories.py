"""Each example history in notebook 07a satisfies the model in its row, and no stronger one."""

import ast
import re
from pathlib import Path

import pytest

from labkit import check_linearizable
from labkit.consistency import check_causal, check_convergence, check_sequential, check_sessions
from labkit.consistency.models import Register
from labkit.nodes.history import History

SOURCE = Path(__file__).resolve().parents[2] / "grading/labs/07_cap_trade_offs/a_stores/source.py"
EXAMPLES = dict(re.findall(r"(?m)^# \| (\w+) \| (A [^|]+;[^|]+) \|", SOURCE.read_text(encoding="utf-8")))
MODELS = ["linearizable", "sequential", "causal", "session", "eventual", "nothing"]


def parse(example):
    """Return the history that a table cell describes, and the final state of two replicas."""
    history, open_writes = History(), {}
    replicas = {"n1": "x = 1", "n2": "x = 1"}
    for step in example.split("; "):
        if match := re.fullmatch(r"(\w) (reads|writes|starts to write) (\w) = (\w+)", step):
            client, verb, key, value = *match.groups()[:3], ast.literal_eval(match[4])
            if verb == "reads":
                history.ok(history.invoke(client, "read", key).id, value)
            elif verb == "writes":
                history.ok(history.invoke(client, "write", key, value).id)
            else:
                open_writes[client] = history.invoke(client, "write", key, value)
        elif match := re.fullmatch(r"(\w)'s write returns", step):
            history.ok(open_writes.pop(match[1]).id)
        elif step == "only one replica ends with x = 1":
            replicas["n2"] = "x = None"
        else:
            assert step == "all replicas end with x = 1"
    assert not open_writes
    return history, replicas


@pytest.mark.parametrize("model", MODELS)
def test_an_example_violates_exactly_the_stronger_models(model):
    history, replicas = parse(EXAMPLES[model])
    results = [
        check_linearizable(history, Register()),
        check_sequential(history, Register()),
        check_causal(history),
        check_sessions(history, ("RYW", "MR")),
        check_convergence(replicas),
    ]
    stronger = MODELS.index(model)
    expected = ["violation"] * stronger + ["ok"] * (len(results) - stronger)
    assert [result.verdict for result in results] == expected
