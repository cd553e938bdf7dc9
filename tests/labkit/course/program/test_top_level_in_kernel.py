"""``check`` in IPython accepts the cells that the grader accepts, and names the same statements."""

import pytest

from labkit.course.program.cell_recorder import recorder
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.top_level_cases import CALLS, GRADED, NAMED, TWICE


@pytest.mark.slow
@pytest.mark.parametrize("name", GRADED)
def test_check_passes_cells_that_work_in_the_kernel(kernel, name):
    for number, source in enumerate(GRADED[name]):
        kernel.run(source, f"own{number}")
    assert kernel.run("double(21)", "try") == "42"
    report = kernel.run('check("90.2")', "check-90-2")
    assert report.startswith("✓")
    assert "\n!" not in report


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMED)
def test_check_names_a_statement_that_cannot_be_graded(kernel, name):
    cells, message = NAMED[name]
    for number, source in enumerate(cells):
        recorder.note(source, f"own{number}")
    assert message in kernel.run('check("90.2")', "check-90-2")


def test_check_names_a_helper_in_a_demonstration_cell(kernel):
    kernel.run(TWICE, "run-90-0123abcd")
    kernel.run(CALLS, "ex-90-2")
    assert "a demonstration cell is not graded. Define twice in a new" in kernel.run('check("90.2")')
