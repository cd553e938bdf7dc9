"""A loaded program is freed once nothing uses it, and works for as long as something does."""

import asyncio
import gc
import sys
import weakref

import pytest

from labkit import debug, model_check, simulate, start_cluster
from labkit.loading.bundle import Bundle, Section
from labkit.loading.environment.modules import fresh_module
from labkit.nodes.handles.program import LocalProgram
from labkit.support.interpreter.class_caches import clear_class_caches
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.support.interpreter.namespaces import namespaces_of
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.tiny import ADD

pytestmark = pytest.mark.slow  # full garbage collections

PROTOCOL = """
from __future__ import annotations
import pickle, sys, typing
from dataclasses import dataclass
from labkit import Node, message

@dataclass
class Entry:
    token: Token

@message
class Token:
    hops: tuple[int, ...]

class Ring(Node):
    def on_start(self):
        assert typing.get_type_hints(Entry) == {"token": Token}
        self.send(self.peers[0], sys.modules[__name__].Token((1,)))

    def on_message(self, source, token):
        self.entry = Entry(token)

def copied():
    return pickle.loads(pickle.dumps(Entry(Token((1,)))))
"""


def load(name="Ring", source=PROTOCOL):
    loaded = Bundle(sections=(Section("ring.py", source + f"\nclass Uses: name = {name}"),)).load()
    assert not loaded.problems
    return loaded.namespace[name]


def collect():
    """Free the unused programs, and remove their names from ``sys.modules``."""
    gc.collect()
    gc.collect()  # for the values of weak dictionaries, which the first one has released
    fresh_module("unused")


def programs():
    collect()
    return {name for name in sys.modules if name.startswith("labkit_") and "unused" not in name}


def test_a_program_is_freed_after_its_own_tests():
    ring = load()
    simulate(ring, 2)
    assert model_check(ring, 2, invariant=lambda run: True)
    name, reference = ring.__module__, weakref.ref(ring)
    del ring
    simulate(load(), 2)
    assert name not in programs()
    assert reference() is None


def test_a_held_class_function_and_run_keep_working():
    ring, copied, run = load(), load("copied"), simulate(load(), 2)
    simulate(load(), 2)
    collect()
    assert simulate(ring, 2).observe("n1")["entry"].token.hops == (1,)
    assert copied().token.hops == (1,)
    assert "Token" in str(debug(run))


def test_a_held_cluster_keeps_working(monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    source = PROTOCOL.replace("sys.modules[__name__].", "")
    with start_cluster(load(source=source), 2) as cluster:
        simulate(load(), 2)
        collect()
        cluster.crash("n1")
        cluster.restart("n1")
        cluster.crash("n2")
        cluster.restart("n2")
        assert asyncio.run(cluster.until(lambda: "Token" in str(cluster.observe("n1"))))


def test_the_entry_of_a_module_passes_on_changes_and_is_empty_once_the_module_is_freed():
    module = fresh_module("program")
    entry = sys.modules[module.__name__]
    entry.first = entry.second = 1
    del entry.first
    assert (hasattr(module, "first"), module.second) == (False, 1)
    del module
    gc.collect()
    assert not hasattr(entry, "second")


def test_a_run_does_not_keep_the_one_that_its_variable_held_before(kernel):
    kernel.run(PROTOCOL + "from labkit import simulate\nruns = [simulate(Ring, 2)]")
    first = weakref.ref(kernel.ipython.user_ns["runs"][0])
    kernel.run("runs = [simulate(Ring, 2)]")
    gc.collect()
    assert first() is None


def test_checks_leave_no_modules_behind_and_an_old_failure_still_opens(kernel):
    kernel.run('@exercise("90.2")\ndef double(number):\n    return 2 * number', "ex-90-2")
    kernel.run(ADD.replace("+=", "="), "ex-90-1")
    kernel.run('held = check("90.1")')
    before = programs()
    kernel.run('assert check("90.1").has_failed')
    at_once = kernel.run('str(debug("90.1"))')
    assert "Add(4)" in at_once

    counts = []
    for _ in range(3):
        kernel.run('assert check("90.2")')
        counts.append(len(programs() - before))
    assert max(counts) <= 3  # the latest check's program, given code and checks

    assert kernel.run('str(debug("90.1"))') == kernel.run("str(debug(held))") == at_once
    kernel.run('assert replay("90.1").has_failed')


def test_a_program_with_many_modules_keeps_them_all():
    modules = tuple(Section(f"part{n}.py", "class Part: pass") for n in range(600))
    loaded = Bundle(sections=(Section("main.py", ""),), modules=modules).load()
    collect()
    parts = [namespace["Part"] for namespace in namespaces_of(loaded.namespace)[1:]]
    assert [sys.modules[part.__module__].Part for part in parts] == parts
    assert len(parts) == 600


def test_freeing_a_program_runs_no_code_that_could_swallow_an_interrupt():
    collect()
    with gc_disabled():
        name = LocalProgram.of(load()).role("Ring").__module__
        clear_class_caches()
        events = []
        sys.setprofile(lambda frame, event, _: events.append((event, frame.f_code.co_qualname)))
        gc.collect()
        sys.setprofile(None)
    assert name not in programs()
    assert [function for event, function in events if event == "call"] == []
