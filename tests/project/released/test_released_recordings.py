"""The recordings of clusters and tours that earlier releases made open whole.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from labkit.cluster.recording import load_recording
from tests.project.released.folders import labs_of
from tests.testkit.released_data import RELEASED, copy_released, released_names, unpack

SHOW_RECORDING = """
import asyncio, json
from {module} import {name}

tour = asyncio.run({name}.start(recorded=True))
print(json.dumps(dict(tour.data(), passed=tour.passed, text=tour.text(), svg=tour.svg())))
"""

TOURS = [("00", "tours", "naive_election"), ("09", "tours", "election"), ("09", "tours", "replication")]
OTHER_TOURS = [("01", "tours", "retries"), ("24", "support.tours", "failover")]


@pytest.mark.parametrize("name", released_names("recorded"), ids=lambda name: Path(name).stem)
def test_a_recording_loads_with_its_trace(name: str, tmp_path: Path) -> None:
    recording = load_recording(copy_released(name, tmp_path / name))
    assert len(recording.trace) > 50


@pytest.mark.slow
@pytest.mark.parametrize(("id", "release"), [*labs_of("622ba01", 0, 13), *labs_of("3aba0b96", 24, 27)])
def test_recordings_load_with_all_their_events(id, released_course):
    measurements = ("scorecard", "transaction_latency")  # only the lab's own code reads these
    paths = [
        path for path in released_course.glob(f"labs/{id}_*/recorded/*.json") if path.stem not in measurements
    ]
    assert paths
    for path in paths:
        assert load_recording(path).trace.encoded() == json.loads(path.read_bytes())["trace"], path.name


@pytest.mark.parametrize(
    ("release", "lab", "module", "name"),
    [
        *((release, *tour) for release in ("cc777ccb", "3ab2a09b") for tour in TOURS + OTHER_TOURS),
        *(("0bbb2870", *tour) for tour in TOURS),
    ],
)
@pytest.mark.slow
def test_a_recorded_tour_shows_every_step(lab, module, name, release, tmp_path):
    """A process can import the tours of only one lab, so each tour gets its own."""
    (folder,) = unpack(RELEASED / release / "course.tar.xz", tmp_path).glob(f"labs/{lab}_*")
    saved = json.loads((folder / "recorded" / f"{name}_tour.json").read_bytes())["snapshots"]
    command = [sys.executable, "-c", SHOW_RECORDING.format(module=module, name=name)]

    shown = json.loads(subprocess.check_output(command, cwd=folder))

    assert shown["passed"] == (saved[-1]["tone"] == "passed")
    for step, slide in zip(saved, shown["snapshots"], strict=True):
        assert slide["nodes"] == step["panel"]["nodes"]
    for step in saved[1:]:
        assert step["text"] in shown["text"]
    for node in saved[0]["panel"]["nodes"]:
        assert node["name"] in shown["svg"]
