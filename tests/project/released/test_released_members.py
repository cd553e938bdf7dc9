"""The objects that public functions return keep their members; see ``tests/data/released/README.md``."""

from __future__ import annotations

import importlib.util
import sys

import pytest

from tests.testkit.released_data import RELEASED
from tests.testkit.released_members import describe_members, missing_members

SAMPLE = """
from __future__ import annotations

class Entry:
    term: int

class Sized:
    @property
    def size(self) -> int: ...

class Log(Sized):
    def __init__(self):
        self.first, self._cache = 0, {}

    def entries(self) -> list[Entry]: ...

class NoLog:
    first = None

def load() -> Log | NoLog: ...

def create() -> Any:
    log = Log()
    return log
"""
RECORD = [
    "labkit.sample load: entries first size",
    "labkit.sample load: first",
    "labkit.sample create: entries first size",
    "labkit.sample load.entries: term",
]


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(RELEASED.glob("*/members.txt")), ids=lambda path: path.parent.name)
def test_returned_objects_keep_their_members(path):
    lines = path.read_text(encoding="utf-8").splitlines()

    assert lines
    assert [member for line in lines for member in missing_members(line)] == []


@pytest.fixture
def install(tmp_path, monkeypatch):
    """A function that imports source code as the module ``labkit.sample``."""

    def install(source):
        path = tmp_path / "sample.py"
        path.write_text(source)
        spec = importlib.util.spec_from_file_location("labkit.sample", path)
        module = importlib.util.module_from_spec(spec)
        monkeypatch.setitem(sys.modules, spec.name, module)
        spec.loader.exec_module(module)
        return module

    return install


def test_methods_properties_fields_and_attributes_are_recorded(install):
    module = install(SAMPLE)
    public = {"labkit.sample load": module.load, "labkit.sample create": module.create}

    assert list(describe_members(public)) == RECORD


@pytest.mark.parametrize(
    ("old", "new", "missing"),
    [
        ("Log", "Journal", ""),
        ("self.first", "self.start", "load.first create.first"),
        ("Log(Sized)", "Log", "load.size create.size"),
        ("term", "epoch", "load.entries.term"),
        ("entries", "records", "load.entries create.entries load.entries.term"),
    ],
)
def test_a_class_may_be_renamed_but_its_members_may_not(old, new, missing, install):
    install(SAMPLE.replace(old, new))

    found = [member for line in RECORD for member in missing_members(line)]

    assert found == [f"labkit.sample {name}" for name in missing.split()]
