"""The projects' reports show the changed entry of a given store, and the steps of a transaction."""

from __future__ import annotations

import json
from contextlib import closing

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import open_project
from grading.untrusted.channel import Template
from grading.untrusted.programs import TrustedProgram, remote_program
from labkit import expect, node_harness
from labkit.judging.verdict import Check, run_check
from labkit.loading.bundle import Bundle, Section
from labkit.nodes.counterexample import LAST_PROGRESS, Counterexample

pytestmark = pytest.mark.slow

WRITER = """
from given import *
from labkit import Node

class Log:
    def record_change(self, change):
        pass

class Writer(Node):
    def on_start(self):
        {create}
        for index in range(1, 30):
            self.put(index, f"{{index}}x6", "old")
        self.set_timer("write", 1)

    def put(self, index, key, value):
        self.store.{put}

    def on_timer(self, name):
        self.put(30, "15x6", "new")
"""
STORES = {
    "24": ("self.store = KeyValueStore()", "apply(Command('put', key, value))", "store.data"),
    "25": (
        "self.store = StateMachine(self)",
        "apply(index, Command('c1', index, 'put', key, value))",
        "store._data",
    ),
    "26": ("self.store = ShardStore(Log()); self.store.create(6)", "write(key, value)", "store._data[6]"),
}


def fails_after_a_write(program):
    node_harness(program, "Writer").fire("write")
    expect(False, "the key was written")


@pytest.mark.parametrize("id", STORES)
def test_a_write_to_the_given_store_is_shown_by_its_path_on_every_host_and_when_saved(id):
    create, put, path = STORES[id]
    source = WRITER.format(create=create, put=put)
    bundle = Bundle(open_project(id).lab.given_source, (Section("cell 1", source),))
    check, here = Check(f"{id}.1", "a write", fails_after_a_write), TrustedProgram(bundle)
    local = run_check(check, here).counterexample
    with Template() as host, closing(remote_program(host, bundle, here.given)) as there:
        remote = run_check(check, there).counterexample
    saved = Counterexample.from_encoded(json.loads(json.dumps(remote.encoded())), here.classes)
    for example in (local, remote, saved):
        assert f"{path}['15x6'] old→new" in example.steps[-1].details


@pytest.mark.lab("26")
def test_a_stalled_transaction_is_shown_with_its_steps():
    lab, misconception = open_project("26"), "a participant acknowledges a decision before it is committed"
    bug = next(one for one in read_bugs(lab) if (one.misconception, one.design) == (misconception, "pull"))
    example = bug.runner(lab).run(bug.rejected_by, shrink=True).verdict.counterexample
    assert " txn((('" in dict(example.summary)[LAST_PROGRESS]
    assert "txn()" not in example.text()
