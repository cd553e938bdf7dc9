"""The shortcuts that ``execute`` takes do not change its results or the course."""

import pytest
import vl_convert

from grading.authoring.batch_kernel import chart_server, remote_renderer
from grading.authoring.kernel_setup import course_copy
from grading.content.course import open_lab

CHART = {"data": {"values": [{"x": 1}]}, "mark": "point", "encoding": {"x": {"field": "x"}}}


@pytest.mark.slow
def test_the_chart_server_returns_the_images_and_errors_of_vl_convert() -> None:
    with chart_server() as connection:
        render = remote_renderer(connection)
        with pytest.raises(ValueError, match="conversion failed"):
            render({**CHART, "mark": "no such mark"})
        assert render(CHART) == vl_convert.vegalite_to_svg(CHART)
        assert render(CHART, allowed_base_urls=[]) == render(CHART)


@pytest.mark.slow
def test_a_course_copy_shares_no_file_that_a_notebook_may_write() -> None:
    lab = open_lab("01")
    with course_copy(lab, "submitted.ipynb") as folder:
        assert {path.stat().st_nlink for path in folder.parent.glob("*/given.py")} == {1}
    with course_copy(lab, "submitted.ipynb", link_other_labs=True) as folder:
        assert {path.stat().st_nlink for path in folder.rglob("*") if path.is_file()} == {1}
