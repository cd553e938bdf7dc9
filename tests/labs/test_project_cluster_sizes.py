"""The projects' checks try small clusters first, and a small omission in lab 25 costs few points."""

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, all_checks, designs, read_program
from grading.authoring.variants import Variant, Variants
from labkit.loading.sections import Section
from labkit.testing.display.report import Report
from tests.labs.projects import project_of
from tests.testkit.project_experiments import experiments_of

pytestmark = pytest.mark.slow

WITH_ONE_SERVER = {"agreement": 3, "restarts": 3, "key_value_service": 3}
"""The checks of lab 25 that use a cluster of one, with their points."""


def waits_for_a_vote():
    """Load a Raft that counts votes only when one arrives."""
    lab = project_of("25")
    right = read_program(designs(lab)["reference"])
    edit = ("self.last_term()))\n        self.count_votes()\n", "self.last_term()))\n")
    return Runner(lab, Section(right.name, apply_edits(right.source, [edit])))


def lost_points(runner):
    verdicts = [runner.run(check.name, budget="small").verdict for check in all_checks(project_of("25"))]
    return {verdict.check.name: verdict.check.points for verdict in verdicts if not verdict.passed}


@pytest.mark.parametrize("id", ["24", "25", "26"])
def test_every_check_runs_its_smallest_clusters_first(id):
    experiments = experiments_of(id)
    for check in all_checks(project_of(id)):
        sizes = [nodes for _, nodes in experiments[check.name]]
        expected = sorted(sizes, key=lambda nodes: (id == "25" and nodes == 1, nodes))
        assert (sorted(sizes, key=check.order) if check.order else sizes) == expected, check.name


@pytest.mark.lab("25")
def test_only_three_checks_use_a_cluster_of_one():
    names = {name for name, batches in experiments_of("25").items() for _, nodes in batches if nodes == 1}
    assert names == WITH_ONE_SERVER.keys()


@pytest.mark.lab("25")
def test_forgetting_the_cluster_of_one_costs_nine_points():
    assert lost_points(waits_for_a_vote()) == WITH_ONE_SERVER


@pytest.mark.lab("25")
def test_the_report_says_that_there_is_only_one_server():
    verdict = waits_for_a_vote().run("agreement", shrink=True).verdict
    assert "in a cluster of only one server" in verdict.what
    assert "1 node: n1\n" in str(Report("25.2", (verdict,)))


@pytest.mark.lab("25")
def test_a_placeholder_of_term_1_at_index_0_costs_nothing():
    lab = project_of("25")
    runner = Runner(lab, Variants(lab).bundle(Variant.parse("reference+placeholder_term")))
    assert lost_points(runner) == {}
