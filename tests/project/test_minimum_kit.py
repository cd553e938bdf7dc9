"""The labs use nothing that their declared minimum kit lacks."""

from __future__ import annotations

import pytest

from labkit.notebook.course.folder import lab_folders
from labkit.notebook.course.minimum_kit import SUPPORTED, minimum_kit
from tests.testkit.kit_features import ROOT, kit_features, lab_features, offered, recorded, used


def test_the_kit_supports_exactly_the_highest_minimum_of_its_labs():
    assert minimum_kit(ROOT) == SUPPORTED


@pytest.fixture(scope="module")
def current():
    return kit_features(ROOT)


@pytest.mark.slow
@pytest.mark.parametrize("lab", lab_folders(ROOT), ids=lambda lab: lab.name[:2])
def test_a_lab_uses_only_what_its_minimum_kit_has(lab, current):
    minimum = minimum_kit(ROOT, lab.name[:2])
    unknown = lab_features(lab) - recorded(minimum)
    missing = sorted(feature for feature in unknown if feature in current or feature.startswith("labkit"))
    assert not missing, f"labkit {minimum} lacks these. Avoid them, or raise the minimum (docs/releasing.md)."


@pytest.mark.parametrize(
    ("addition", "lab", "feature"),
    [
        ("LIMIT = 3", "from labkit.runs import LIMIT", "labkit.runs LIMIT"),
        ("def run(system, *, seed): ...", "run(system, seed=1)", "run(seed=)"),
        ("def run(system, seed): ...", "run(system, 1)", "run(2)"),
        ("class Node:\n def pause(self): ...", "self.pause", ".pause"),
        ("class Node:\n def __init__(self): self.age = 0", "node.age", ".age"),
        ("class Node:\n def __init__(self, zone): ...", "Node(zone=1)", "Node(zone=)"),
        ("class Node:\n zone: int", "Node(zone=1)", "Node(zone=)"),
    ],
)
def test_the_use_of_a_new_feature_is_found(addition, lab, feature):
    old = "def run(system): ...\nclass Node:\n def __init__(self): ..."
    added = set(offered(addition, "labkit.runs")) - set(offered(old, "labkit.runs"))
    assert added.intersection(used(lab)) == {feature}
