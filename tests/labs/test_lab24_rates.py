"""Lab 24: a program that sends exactly as often as the page allows is within the limit."""

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, bundle_of, designs, open_project, read_program
from labkit.loading.sections import Section


@pytest.mark.slow
@pytest.mark.parametrize(("interval_ms", "is_allowed"), [(40, True), (37, False)])
def test_a_server_may_ping_25_times_per_second(interval_ms, is_allowed):
    lab = open_project("24")
    reference = read_program(designs(lab)["reference"])
    source = apply_edits(reference.source, [('"tick", PING_MS', f'"tick", {interval_ms}')])
    runner = Runner(lab, bundle_of(lab, Section(reference.name, source)))
    verdicts = [runner.run("pings_regularly", seed=f"soak {number}").verdict for number in range(3)]
    assert [verdict.passed for verdict in verdicts] == [is_allowed] * 3
