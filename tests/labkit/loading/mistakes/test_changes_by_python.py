"""The changes that Python makes for annotations and lazy imports are not shared state."""

import gc
import importlib
import sys
import types

import pytest

from labkit import Register, check_linearizable, linearizable, model_check, node_harness, simulate
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from tests.labkit.testing.protocols import SETUP, Call
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

PROGRAM = """
import copy, dataclasses, gc, typing
from tests.labkit.testing.protocols import Store
{definitions}

class Server(Store):
    def on_message(self, source, call):
        gc.collect(0)
        {line}
        super().on_message(source, call)
"""
ENTRY = "@dataclasses.dataclass\nclass Entry:\n    term: int"
HARMLESS = {
    "dataclass": (ENTRY, "self.log = [copy.copy(Entry(0))]"),
    "annotations read late": (
        "class Entry:\n    term: int\n    if True:\n        index: int\n    def copy(self) -> Entry: ...",
        "typing.get_type_hints(Entry), typing.get_type_hints(Entry.copy)",
    ),
}
SHARING = {"dataclass": (f"{ENTRY}\n    made = []", "Entry.made.append(1)", "Entry.made")}
if sys.version_info >= (3, 15):
    HARMLESS["lazy import"] = ("lazy import json\nlazy from math import floor", "json.dumps(floor(1.5))")
    HARMLESS["unused lazy import"] = ("lazy import not_installed", "call or not_installed.plot()")
    SHARING["frozendict"] = ("TABLE = frozendict(log=[])", "TABLE['log'].append(1)", "TABLE")
    SHARING["lazy import"] = ("lazy from tables import SEEN", "SEEN.append(1)", "SEEN")


@pytest.fixture(autouse=True)
def tables(tmp_path, monkeypatch):
    (tmp_path / "tables.py").write_text("SEEN = []")
    monkeypatch.syspath_prepend(tmp_path)
    importlib.invalidate_caches()
    yield
    sys.modules.pop("tables", None)


def own_server(monkeypatch, definitions, line):
    module = types.ModuleType("own_store")
    del module.__spec__  # if it is None, Python 3.15 warns about each traceback through the module
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(compile(PROGRAM.format(definitions=definitions, line=line), "own_store.py", "exec"), vars(module))
    return module.Server


def lab_verdict(definitions, line):
    source = PROGRAM.format(definitions=definitions, line=line)
    program = LocalProgram(Bundle(sections=(Section("a cell", source),)).load().namespace)

    def ask(program):
        node_harness(program, "Server", clients=("c1",)).deliver("c1", Call(1))
        gc.collect(0)

    return run_check(Check("1.1", "a title", ask), program)


@pytest.mark.parametrize("case", HARMLESS)
def test_a_right_program_passes(case, monkeypatch):
    server = own_server(monkeypatch, *HARMLESS[case])
    for _ in range(2):
        assert model_check(server, 1, **SETUP, judge=linearizable(Register()))
        assert check_linearizable(simulate(server, 1, **SETUP), Register())
    assert lab_verdict(*HARMLESS[case]).passed


@pytest.mark.parametrize("case", SHARING)
def test_a_modification_by_a_node_is_still_found(case, monkeypatch):
    definitions, line, name = SHARING[case]
    run = simulate(own_server(monkeypatch, definitions, line), 1, **SETUP)
    assert f"a node modified {name}" in run.violation.what
    assert f"a node modified {name}" in lab_verdict(definitions, line).what
