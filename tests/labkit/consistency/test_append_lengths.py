"""The shortcuts for appends that return lengths agree with the plain search."""

import random

from labkit import History, check_linearizable
from labkit.consistency.models import KeyValueWithLengths


class WithoutShortcuts(KeyValueWithLengths):
    pass


def random_history(chance, operations, clients, fault_rate):
    history, states, invoked, executed = History(), [None], [], []
    while len(history) < operations:
        step = chance.randrange(4)
        if step < 2 and len(invoked) + len(executed) < clients:
            f, number = chance.choice(["get", "put", "append"]), len(history)
            invoked.append(history.invoke(f"c{number}", f, "x", None if f == "get" else f"v{number}"))
        elif step == 2 and invoked:
            op = invoked.pop(0)
            before = chance.choice(states) if chance.random() < fault_rate else states[-1]
            state, result = WithoutShortcuts().apply(before, op.f, op.value)
            states.append(state)
            executed.append((op.id, None if op.f == "put" else result))
        elif step == 3 and executed:
            history.ok(*executed.pop(chance.randrange(len(executed))))
    return history


def test_verdicts_are_those_of_the_plain_search():
    chance, verdicts = random.Random(0), set()
    for _ in range(100):
        history = random_history(chance, operations=12, clients=3, fault_rate=0.2)
        verdict = check_linearizable(history, KeyValueWithLengths()).verdict
        assert verdict == check_linearizable(history, WithoutShortcuts()).verdict
        verdicts.add(verdict)
    assert verdicts == {"ok", "violation"}


def test_sixteen_clients_on_one_key_are_decided():
    history = random_history(random.Random(0), operations=500, clients=16, fault_rate=0)
    assert check_linearizable(history, KeyValueWithLengths(), budget=20_000)
