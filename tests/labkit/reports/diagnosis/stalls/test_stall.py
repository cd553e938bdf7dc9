"""The evidence on a stall, for a small lock server that forgets to release one lock."""

import pytest

from labkit import System, checks, expect, scenarios
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check

SOURCE = """
from labkit import Client, Node, message

@message
class Request:
    key: str

@message
class Done:
    pass

class Server(Node):
    def on_start(self):
        self.locks, self.data = {{}}, {{}}

    def on_message(self, source, request):
        {debugging}
        if request.key not in self.locks:
            self.locks[request.key] = source
            self.data[request.key] = self.now_ms
            self.set_timer(request.key, 5)
        if not self.data:
            raise ValueError

    def on_timer(self, key):
        self.send(self.locks[key], Done())
        if key != "b":
            del self.locks[key]

class User(Client):
    def on_invoke(self, operation):
        self.operation = operation
        self.on_timer("retry")

    def on_timer(self, name):
        self.send("n1", Request(self.operation.key))
        self.set_timer("retry", 100)

    def on_message(self, source, done):
        self.cancel_timer("retry")
        self.complete(self.operation, None)
"""


@checks("1.1", "every operation completes")
def completes(program):
    def play(run):
        run.run(2_000)
        expect(all(operation.outcome == "ok" for operation in run.history), "an operation is stuck")

    workload = {"c1": [("put", key, 1) for key in "abb"]}
    scenarios(program, System.of(1, "Server", client="User", workload=workload), play)


def stalled(debugging="pass"):
    loaded = Bundle("", (Section("locks.py", SOURCE.format(debugging=debugging)),)).load()
    return run_check(completes, LocalProgram(loaded.namespace)).counterexample


def test_the_lock_is_left_over_and_its_step_is_a_key_step_but_ordinary_data_is_not_listed():
    example = stalled()
    (step,) = (step for _, step in example.key_steps(2) if "locks['b'] = c1" in step.details)
    assert dict(example.evidence)["left over"] == f"n1: locks['b'] = 'c1', since step {step.number}"
    assert list(dict(example.evidence)) == ["left over", "ignored"]


@pytest.mark.parametrize("debugging", ["pass", "print(request)"])
def test_the_ignored_request_has_the_condition_that_used_to_hold_and_the_last_one(debugging):
    input, *conditions = dict(stalled(debugging).evidence)["ignored"].splitlines()
    assert input.startswith("n1 receives Request('b') from c1: no effect (")
    assert conditions == [
        "  locks.py, line 18: `request.key not in self.locks` was false",
        "  locks.py, line 22: `not self.data` was false",
    ]
