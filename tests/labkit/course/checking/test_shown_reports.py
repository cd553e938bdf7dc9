"""A check shows its report wherever it stands in a cell, and once. A report is true only if it passed."""

import pytest
from IPython.utils.capture import capture_output

from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE

pytestmark = pytest.mark.slow


@pytest.fixture
def shown(kernel):
    """``shown(cell)`` returns the first words of each output. Exercise 90.1 is right, and 90.2 is wrong."""
    kernel.run(ADD, "ex-90-1")
    kernel.run(DOUBLE.replace("2 *", "3 *"), "ex-90-2")

    def shown(cell):
        with capture_output() as captured:
            kernel.run(cell, "check-90-2")
        return [output.data["text/plain"].partition(":")[0] for output in captured.outputs]

    return shown


PASS, FAILURE = "✓ Exercise 90.1", "✗ Exercise 90.2"


@pytest.mark.parametrize(
    ("cell", "expected"),
    [
        ('check("90.2")', [FAILURE]),
        ('check("90.2");', [FAILURE]),
        ('check("90.2")\ncheck("90.1")', [FAILURE, PASS]),
        ('for id in "90.1", "90.2":\n    check(id)', [PASS, FAILURE]),
        ('report = check("90.2")\nreport', [FAILURE]),
        ('display(check("90.2"))', [FAILURE]),
        ('assert check("90.1") and not check("90.2")', [PASS, FAILURE]),
        ('assert not check("90.2", should="fail")', [FAILURE]),
    ],
)
def test_each_check_of_a_cell_is_shown_once(shown, cell, expected):
    assert shown(cell) == expected


def test_a_report_is_shown_again_as_the_value_of_a_later_cell(shown):
    assert shown('report = check("90.2")') == shown("report") == [FAILURE]


def test_a_list_of_reports_does_not_repeat_them_in_full(kernel, shown):
    assert kernel.run('[check("90.1")]').startswith(f"[{PASS}: ")
