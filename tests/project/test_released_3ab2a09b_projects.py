"""Counterexamples that release 3ab2a09b saved for labs 24 to 26 still lead to the same runs."""

from __future__ import annotations

import json

import pytest

from grading.authoring.programs import bundle_of, designs, open_project, read_program
from labkit.judging.verdict import run_check
from labkit.nodes.program import LocalProgram
from labkit.notebook.checking.failures import originating_check, read_counterexample
from tests.testkit.project_experiments import experiments_of
from tests.testkit.released_data import RELEASED, unpack

pytestmark = pytest.mark.slow

ARCHIVE = RELEASED / "3ab2a09b" / "projects.tar.xz"
KEPT_A_CLUSTER_OF_ONE = ("agreement", "restarts", "key_value_service")


def replay(lab, program_file, path):
    loaded = bundle_of(lab, read_program(program_file)).load()
    program = LocalProgram(loaded.namespace)
    example = read_counterexample(path, program)
    check = originating_check(lab.checks_over(loaded.given), program, example)
    return run_check(check, program, replaying=example)


@pytest.mark.parametrize(("id", "count"), [("24", 3), ("25", 12), ("26", 3)])
def test_a_counterexample_fails_its_program_on_its_cluster_and_passes_the_reference(id, count, tmp_path):
    lab = open_project(id)
    paths = sorted(unpack(ARCHIVE, tmp_path, id).glob("*/*.json"))
    assert len(paths) == count
    for path in paths:
        saved = json.loads(path.read_bytes())
        verdict = replay(lab, path.with_name("program.py"), path)
        assert verdict.rejects, path
        assert verdict.counterexample.setup["nodes"] == saved["setup"]["nodes"], path
        assert replay(lab, designs(lab)["reference"], path).passed, path


@pytest.mark.parametrize("id", ["24", "25", "26"])
def test_every_experiment_keeps_its_number(id, tmp_path):
    """A saved counterexample finds its experiment by number, so add new ones at the end of a check."""
    released = json.loads((unpack(ARCHIVE, tmp_path, id) / "experiments.json").read_bytes())
    current = experiments_of(id)
    assert released.keys() == current.keys()
    for name, expected in released.items():
        if id == "25" and name not in KEPT_A_CLUSTER_OF_ONE:
            expected = [[scenario, max(nodes, 3)] for scenario, nodes in expected]
        assert current[name][: len(expected)] == expected, name
