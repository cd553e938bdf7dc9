"""Lab 12's hash ring: the precomputed keys in its checks, and its figure."""

from grading.content.course import open_lab
from labkit.figures.theme import BAND


def test_the_listed_keys_are_the_closest_to_where_the_ring_wraps_around():
    lab = open_lab("12")
    listed = lab.lab.load_checks_modules(lab.given)["checks"].AT_THE_SEAM
    keys = sorted((f"account {number}" for number in range(10_000)), key=lab.given.place)
    assert listed == keys[:40] + keys[-40:]


def test_both_rings_colour_only_the_keys_that_move():
    def owner(key, servers):
        return servers[-1] if key == "account 7" else servers[0]

    svg = open_lab("12").given.ring_figure(owner, ("s1", "s2"), "s3").svg()
    assert svg.count("<path") - svg.count(f'fill="{BAND}"') == 2
