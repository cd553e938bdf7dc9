"""A check fails if a node modifies state that all simulated nodes share."""

import pytest

from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram, Unwritten
from labkit.testing.node_harness import node_harness
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, CheckViolation, Verdict

COUNTER = """
import itertools
from functools import lru_cache
from labkit import Node, message, unwritten

@message
class Ask:
    pass

WORDS = {{"one": [1]}}
number, count, ids, made = 0, itertools.count(), iter(range(99)), (n for n in range(99))

def counting():
    inner = []
    def more():
        inner.append(1)
    return more

more = counting()

@lru_cache
def known(word):
    return WORDS[word]

class Server(Node):
    total = 0

    def on_start(self):
        self.mine = []

    def on_message(self, source, message, past=[], *, seen={{}}):
        {line}
"""


def verdict_on(line: str, ends: Exception | None = None) -> Verdict:
    """Return the verdict for a server whose handler runs `line`. The check then raises `ends`, if given."""
    program = LocalProgram(Bundle(sections=(Section("a cell", COUNTER.format(line=line)),)).load().namespace)

    def ask(program):
        node_harness(program, "Server", clients=("c1",)).deliver("c1", program.classes["Ask"]())
        if ends:
            raise ends

    return run_check(Check("1.1", "a title", ask), program)


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("past.append(1)", "the default argument past of Server.on_message"),
        ("seen[1] = 1", "the default argument seen of Server.on_message"),
        ("global number; number += 1", "number"),
        ("next(count)", "count"),
        ("next(ids)", "ids"),
        ("next(made)", "made"),
        ("WORDS['one'].append(2)", "WORDS"),
        ("more()", "the closure variable inner of more"),
        ("Server.total += 1", "Server.total"),
        ("type(self).another = 1", "Server.another"),
        ("more.n = 1", "more.n"),
    ],
)
def test_modified_shared_state_is_named(line: str, name: str) -> None:
    verdict = verdict_on(line)
    assert verdict.status == "failed"
    assert verdict.what.startswith(f"a node modified {name}, which all simulated nodes share")


@pytest.mark.parametrize("line", ["self.mine.append(1)", "self.total += 1", "known('one')", "past = [1]"])
def test_a_node_may_modify_its_own_state(line: str) -> None:
    assert verdict_on(line).passed


def test_shared_state_takes_precedence_over_a_violation_but_not_over_an_unwritten_exercise() -> None:
    failing = CheckViolation("no reply")
    assert "a node modified number" in verdict_on("global number; number += 1", failing).what
    assert verdict_on("pass", failing).what == "no reply"
    assert verdict_on("past.append(1)", Unwritten("Exercise 1.1: write it")).status == "unwritten"


@pytest.mark.filterwarnings("ignore:careful")
@pytest.mark.parametrize(
    "line", ["import copy; copy.deepcopy(Log())", "import warnings; warnings.warn('careful')"]
)
def test_the_caches_of_python_itself_are_not_shared_state(line: str) -> None:
    assert verdict_on(f"{line}\n\nclass Log:\n    pass").passed
