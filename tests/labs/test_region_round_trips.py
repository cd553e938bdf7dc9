"""Round-trip times between regions are physically plausible, and convert to link delays."""

import math

import pytest

from labkit.course.files.datasets import dataset, one_way_ms
from labkit.support.errors import CourseError

FIBRE_KM_PER_MS = 200


def km(row):
    """Return the great-circle distance between the two cities."""
    lat, lon, to_lat, to_lon = map(
        math.radians, (row.source_lat, row.source_lon, row.destination_lat, row.destination_lon)
    )
    cosine = math.sin(lat) * math.sin(to_lat) + math.cos(lat) * math.cos(to_lat) * math.cos(lon - to_lon)
    return 6371 * math.acos(cosine)


def test_no_round_trip_is_faster_than_light_in_fibre():
    rows = list(dataset("region_round_trips").itertuples())
    assert len(rows) == 24 * 23
    assert [row for row in rows if row.round_trip_ms < 2 * km(row) / FIBRE_KM_PER_MS] == []


def test_round_trip_times_are_roughly_symmetric():
    rows = dataset("region_round_trips").itertuples()
    trips = {(row.source, row.destination): row.round_trip_ms for row in rows}
    assert max(abs(ms - trips[ends[::-1]]) for ends, ms in trips.items()) <= 7


def test_the_delay_of_a_link_is_half_of_the_measured_round_trip():
    delays = one_way_ms({"n1": "UK South", "n2": "West US", "c1": "UK South"})
    assert delays == {
        ("n1", "n2"): 74, ("n2", "n1"): 73.5, ("c1", "n2"): 74, ("n2", "c1"): 73.5,
    }  # fmt: skip


def test_the_error_for_a_region_without_measurements_names_it():
    with pytest.raises(CourseError, match="'Atlantis'"):
        one_way_ms({"n1": "UK South", "n2": "Atlantis"})
