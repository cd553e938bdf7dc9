"""Measurements that are split into tasks give the same results as in one process."""

import pytest

from labkit.cluster import ClusterError, tasks
from labkit.cluster.processes.ray_refusals import WITHOUT
from labkit.cluster.tasks import measure
from labkit.nodes.handles.program import ProgramError
from tests.labkit.testing.doubling import PROGRAM, ROWS, SETTINGS


def test_a_measurement_gives_its_rows_in_the_order_of_the_settings():
    assert measure(PROGRAM, "doubled", SETTINGS, on="here") == ROWS
    assert measure(PROGRAM, "doubled", [], on="here") == []


def test_an_error_in_a_measurement_is_raised_immediately():
    with pytest.raises(ProgramError, match="no function 'halved'"):
        measure(PROGRAM, "halved", SETTINGS)


def test_the_error_suggests_a_valid_alternative_if_ray_cannot_start(monkeypatch):
    def refuse(*_given):
        raise ClusterError("Ray needs more memory.", alternative=WITHOUT)

    monkeypatch.setattr(tasks, "launcher_for", refuse)
    with pytest.raises(ClusterError, match=r'^Ray needs more memory. To run without Ray, pass on="here".$'):
        measure(PROGRAM, "doubled", SETTINGS)


@pytest.mark.ray
@pytest.mark.slow
def test_a_measurement_on_ray_gives_the_rows_of_one_process(capsys):
    assert measure(PROGRAM, "doubled", SETTINGS) == ROWS
    assert "29 of 29 more runs completed" in capsys.readouterr().out
