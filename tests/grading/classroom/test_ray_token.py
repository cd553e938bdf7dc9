"""Nothing is sent to an existing Ray cluster that does not require a token."""

import sys
from types import SimpleNamespace

import pytest

from grading.classroom import ray_workers
from labkit.support.errors import CourseError


@pytest.mark.parametrize("mode", ["", "disabled"])
def test_one_host_without_token_authentication_stops_the_run(monkeypatch, mode):
    monkeypatch.setattr(ray_workers, "launcher_for", lambda *_: None)
    monkeypatch.setattr(ray_workers, "_authentication_modes", lambda: [("head", "token"), ("worker", mode)])
    monkeypatch.setitem(sys.modules, "ray", SimpleNamespace())  # any use of it would fail
    with pytest.raises(CourseError, match="Ray on worker does not require a token"):
        next(ray_workers.on_ray(None, [], {}, "127.0.0.1:6379", print))
