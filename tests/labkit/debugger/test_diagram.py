"""In the debugger's diagram, a step's dot, number, highlight and clickable column line up."""

from xml.etree import ElementTree

import pytest

from labkit import debug
from labkit.debugger.diagram import Diagram
from labkit.figures.diagrams.picture_geometry import WIDTH
from labkit.figures.theme import HIGHLIGHT, WASH
from tests.testkit.debugged import election, faulty_run


def diagrams(run):
    timeline = debug(run).timeline
    return [(step, Diagram(timeline, position)) for position, step in enumerate(timeline.steps)]


@pytest.mark.parametrize("run", [election, lambda: faulty_run(3)], ids=["short", "faulty"])
def test_the_current_step_is_in_the_middle_of_its_column(run):
    for position, (step, diagram) in enumerate(diagrams(run())):
        ((left, width),) = [(left, width) for index, left, width in diagram.columns() if index == position]
        middle = pytest.approx((left + width / 2) * WIDTH, abs=0.2)
        image = ElementTree.fromstring(diagram.svg())
        (band,) = [element for element in image if element.get("fill") == HIGHLIGHT]
        (number,) = [element for element in image if element.text == str(step.number)]

        assert diagram.geometry.x(position) == middle
        assert float(number.get("x")) == middle
        assert float(band.get("x")) + float(band.get("width")) / 2 == middle
        assert 0 < float(number.get("y")) - float(band.get("y")) < float(band.get("height"))


def test_the_columns_and_the_axis_stay_in_place_from_step_to_step():
    shown = [diagram for _, diagram in diagrams(faulty_run(3))]
    assert len({tuple(round(left, 6) for _, left, _ in diagram.columns()) for diagram in shown}) == 1
    assert len({diagram.bottom for diagram in shown}) == 1


def test_the_shading_of_cut_links_does_not_hide_the_highlight():
    images = [diagram.svg() for _, diagram in diagrams(faulty_run(3))]
    shaded = [image for image in images if WASH in image]
    assert shaded
    assert all(image.index(WASH) < image.index(HIGHLIGHT) for image in shaded)


def test_only_a_message_that_was_sent_before_the_window_comes_from_the_left_edge():
    shown = [diagram.svg() for _, diagram in diagrams(faulty_run(3))]
    assert "from the left edge" not in shown[0]
    assert "from the left edge" in shown[60]
