"""The cross on a cut link touches no other link, in the static ring and in the panel."""

import json
import math
import shutil
import subprocess
from itertools import combinations

import pytest

from labkit.figures.assets import module
from labkit.figures.ring import cross_places, distance_to_line, ring_layout

CROSS_RADIUS = math.hypot(6, 6)


def cuts_in_ring(count):
    links = list(combinations(ring_layout(count)[1], 2))
    return [
        (ends, [other for other in links if other != ends], *directions)
        for ends in links
        for directions in ((True, True), (True, False), (False, True))
    ]


@pytest.mark.parametrize("count", range(3, 8))
def test_a_cross_touches_only_its_own_link(count):
    for ends, others, there, back in cuts_in_ring(count):
        crosses = cross_places(ends, others, there, back)
        assert max(distance_to_line(cross, ends) for cross in crosses) < 0.01
        assert min(distance_to_line(cross, other) for cross in crosses for other in others) > CROSS_RADIUS


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("node") is None, reason="needs node")
def test_the_panel_places_its_crosses_like_the_static_ring():
    cuts = [cut for count in range(2, 8) for cut in cuts_in_ring(count)]
    program = f"""{module(("panel",))}
        const at = ([ends, others, ...cut]) => crossPlaces(ends.flat(), others.map(o => o.flat()), ...cut);
        console.log(JSON.stringify({json.dumps(cuts)}.map(at).flat(2)));"""
    printed = subprocess.run(["node"], input=program, capture_output=True, text=True, check=True).stdout
    expected = [number for cut in cuts for point in cross_places(*cut) for number in point]
    assert json.loads(printed) == pytest.approx(expected)
