"""The projects import lab 07's CAP explorer, and plug their own stores into it."""

import sys
from types import SimpleNamespace

import pytest

from labkit.cluster import ClusterError
from labkit.course.files.lab_package import lab_package
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.testkit.cap_explorer import load
from tests.testkit.tiny import copy_course

pytestmark = pytest.mark.lab("07", "24", "25", "26")

explorer = load()


def test_a_store_with_its_own_bundle_runs_that_bundle_on_ray(monkeypatch):
    """A project's classes belong to no module, and are not in lab 07's program."""
    source = "from labkit import Client, Node\nclass Server(Node): pass\nclass User(Client): pass"
    bundle, started = Bundle(sections=(Section("project.py", source),)), []

    def record(program, system, **options):
        started.append(program)
        raise ClusterError("no processes in this test")

    monkeypatch.setattr("labkit.Cluster", record)
    monkeypatch.setattr(load("deployment"), "find_spec", lambda name: True)
    names = bundle.load().namespace
    nodes = dict.fromkeys(explorer.REGIONS, names["Server"])
    with pytest.raises(explorer.StoreError, match="no processes in this test"):
        explorer.cap_explorer(cp=SimpleNamespace(nodes=nodes, client=names["User"], bundle=bundle), on="ray")
    assert bundle in started


def test_another_lab_imports_the_explorer_without_changing_the_path():
    before = list(sys.path)
    package = lab_package("07", "explorer")
    assert package.REGIONS == explorer.REGIONS
    assert package is lab_package("07", "explorer")
    assert sys.path == before


def test_a_handout_without_lab_07_says_that_the_explorer_is_missing(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(copy_course(tmp_path).lab.folder)
    assert lab_package("07", "explorer") is None
    assert "lab 07, which is not in your copy" in capsys.readouterr().out
