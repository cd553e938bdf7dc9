"""Every data set has a complete card, the right checksum, and a script that regenerates it."""

import importlib.util
import runpy
import shutil
from pathlib import Path

import pytest

from labkit.course.files.datasets import dataset, dataset_path
from labkit.support.errors import CourseError

ROOT = Path(__file__).resolve().parents[2]
NAMES = sorted(path.parent.name for path in (ROOT / "datasets").glob("*/README.md"))


@pytest.mark.parametrize("name", NAMES)
def test_a_card_lists_columns_source_licence_flaws_and_checksum(name):
    card = (ROOT / "datasets" / name / "README.md").read_text()
    header = (ROOT / "datasets" / name / f"{name}.csv").read_text().splitlines()[0]
    assert all(f"| {column} |" in card for column in header.split(","))
    assert all(word in card for word in ("Source", "Licence", "Known flaws", "SHA-256", "Used in"))


@pytest.mark.parametrize("name", NAMES)
def test_its_script_regenerates_the_file_byte_for_byte(name):
    spec = importlib.util.spec_from_file_location("make", ROOT / "datasets" / name / "make.py")
    make = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(make)
    assert make.text() == dataset_path(name).read_text()


@pytest.mark.parametrize(
    "name", [name for name in NAMES if (ROOT / "datasets" / name / "incidents.csv").exists()]
)
def test_its_script_regenerates_the_incident_list(name):
    folder = ROOT / "datasets" / name
    make = runpy.run_path(str(folder / "make.py"))
    assert make["incidents_text"]() == (folder / "incidents.csv").read_text()


def test_a_data_set_loads_as_a_data_frame():
    assert len(dataset("cafe_orders")) == 120


def test_the_error_for_an_unknown_name_lists_the_available_data_sets():
    with pytest.raises(CourseError, match="available datasets: .*cafe_orders"):
        dataset("no_such_thing")


def test_a_changed_file_is_refused(tmp_path, monkeypatch):
    (tmp_path / "labs" / "01_x").mkdir(parents=True)
    shutil.copytree(ROOT / "datasets", tmp_path / "datasets")
    with (tmp_path / "datasets/cafe_orders/cafe_orders.csv").open("a") as file:
        file.write("121,200,1,tea,280\n")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    with pytest.raises(CourseError, match="does not match the checksum in its README"):
        dataset_path("cafe_orders")


@pytest.mark.parametrize("file", ["cafe_orders.csv", "README.md"])
def test_the_error_for_a_missing_file_says_how_to_restore_it(tmp_path, monkeypatch, file):
    (tmp_path / "labs" / "01_x").mkdir(parents=True)
    folder = shutil.copytree(ROOT / "datasets/cafe_orders", tmp_path / "datasets/cafe_orders")
    (folder / file).unlink()
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    with pytest.raises(CourseError, match=f"{file} is missing; run labkit lab"):
        dataset_path("cafe_orders")
