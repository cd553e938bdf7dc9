"""The recordings of clusters and tours that earlier releases made open whole.

A recording has a copy of its release's given code, and no update replaces a recording of one's own.

The files are described in ``tests/data/released/README.md``.
"""

import html
import json
import re
from pathlib import Path

import pytest

from labkit import message
from labkit.cluster.recording import load_recording
from labkit.course.tour.recording import load_tour
from labkit.course.tour.start import Tour
from tests.project.released.folders import lab_folder, labs_of, releases
from tests.testkit.released_data import copy_released, released_names

TOURS = [("00", "naive_election"), ("09", "election"), ("09", "replication")]


def assert_loads_whole(path, tmp_path, **options):
    """Saving the loaded recording again gives the same trace, history, observations and snapshots."""
    recording = load_recording(path, **options)
    recording.save(tmp_path / "saved_again.json")
    stored, again = (json.loads(one.read_bytes()) for one in (path, tmp_path / "saved_again.json"))
    del stored["bundle"]  # its imports are migrated
    assert {key: again[key] for key in stored} == stored, path.name
    assert recording.bundle.load().problems == [], path.name


@pytest.mark.parametrize("name", released_names("recorded"), ids=lambda name: Path(name).stem)
def test_a_recording_loads_with_its_trace(name: str, tmp_path: Path) -> None:
    path = copy_released(name, tmp_path / name)
    assert len(load_recording(path).trace) > 50
    assert_loads_whole(path, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "release"),
    [
        *labs_of("622ba01", 0, 13),
        *((id, "142a993") for id in ("14", "15", "16", "17", "18", "19", "20", "23")),
        *labs_of("3aba0b96", 24, 27),
        ("28", "59056155"),
        ("09", "3f3225f1"),
        *((id, "0e90a72a") for id in ("00", "01", "08", "09", "10", "24", "29")),
    ],
)
def test_recordings_load_with_all_their_events(id, released_course, tmp_path):
    measurements = ("scorecard", "transaction_latency")  # only the lab's own code reads these
    paths = [
        path for path in released_course.glob(f"labs/{id}_*/recorded/*.json") if path.stem not in measurements
    ]
    assert paths
    for path in paths:
        assert_loads_whole(path, tmp_path)


@pytest.mark.slow
@releases("3f3225f1")
@pytest.mark.parametrize("name", ["serve_200", "serve_800"])
def test_a_recording_loads_with_the_message_class_of_its_notebook(name, released_course, tmp_path):
    @message
    class Packet:
        kind: str
        value: int | None = None

    path = lab_folder(released_course, "07") / "recorded" / f"{name}.json"
    assert_loads_whole(path, tmp_path, others={"Packet": Packet})


async def never_run(run):
    raise AssertionError("a recorded tour runs no step")


def show_recording(course, lab, name, tmp_path):
    """Return the saved snapshots, and how a script with the same number of steps shows them."""
    path = lab_folder(course, lab) / "recorded" / f"{name}_tour.json"
    assert_loads_whole(path, tmp_path)
    saved = json.loads(path.read_bytes())["snapshots"]
    script = Tour(path.stem, "A tour", "It has already run.", load_recording(path).system)
    for number in range(1, len(saved)):
        script.step(f"Step {number}")(never_run)
    tour = load_tour(script, path, "")
    shown = json.loads(json.dumps(dict(tour.data(), passed=tour.passed, text=tour.text(), svg=tour.svg())))

    assert shown["passed"] == (saved[-1]["tone"] == "passed")
    for step, slide in zip(saved, shown["snapshots"], strict=True):
        assert slide["nodes"] == step["panel"]["nodes"]
    for step in saved[1:]:
        assert step["text"] in shown["text"]
    return saved, shown


@pytest.mark.parametrize(
    ("release", "lab", "name"),
    [
        *((release, *tour) for release in ("cc777ccb", "3ab2a09b", "0bbb2870") for tour in TOURS),
        *((release, "01", "retries") for release in ("cc777ccb", "3ab2a09b")),
        *((release, "24", "failover") for release in ("cc777ccb", "3ab2a09b")),
    ],
)
@pytest.mark.slow
def test_a_recorded_tour_shows_every_step(lab, name, released_course, tmp_path):
    saved, shown = show_recording(released_course, lab, name, tmp_path)

    for node in saved[0]["panel"]["nodes"]:
        assert node["name"] in shown["svg"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "lab", "name"),
    [
        *((release, *tour) for release in ("5002c2c1", "59056155", "0e90a72a") for tour in TOURS),
        *((release, "24", "failover") for release in ("5002c2c1", "59056155", "0e90a72a")),
        *((release, "25", "raft") for release in ("5002c2c1", "59056155")),
        ("0e90a72a", "01", "retries"),
        ("0e90a72a", "08", "recovery"),
        ("0e90a72a", "10", "sessions"),
    ],
)
def test_a_recorded_tour_draws_every_picture(lab, name, released_course, tmp_path):
    saved, shown = show_recording(released_course, lab, name, tmp_path)

    pictures = [
        (step["step"], slide["picture"])
        for step, slide in zip(saved, shown["snapshots"], strict=True)
        if "messages" in step.get("shows", ())
    ]
    assert pictures
    for stored, picture in pictures:
        drawn = set(html.unescape(re.sub("<[^>]*>", " ", "".join(picture["images"]))).split())
        names = [card["name"] for card, _ in stored["cards"]]
        callouts = [note for _, _, _, note, _ in stored["events"]]
        gaps = [text for _, text in stored.get("gaps", ())]
        assert set(" ".join([*names, *callouts, *gaps]).split()) <= drawn
