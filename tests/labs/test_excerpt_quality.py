"""The report of a project's stored bug shows a step in which the edited code behaved differently."""

from functools import cache

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.excerpt_quality import measure
from grading.authoring.programs import open_project

pytestmark = pytest.mark.slow

project = cache(open_project)

# In these runs, the faulty step comes well before the symptom, or looks like routine.
CASES = [
    ("24", "operations in flight still wait for a backup that was removed", "one_at_a_time"),
    ("24", "a promoted backup keeps the operations that it had buffered", "reference"),
    ("24", "a rejoining server keeps its own state if that seems to be as recent", "full_sync"),
    ("24", "an acknowledgement from an earlier view still counts", "reference"),
    ("24", "the backup does not acknowledge a duplicate", "batched"),
    ("25", "without a no-op, a retry that is already in the log needs no new entry", "role_objects"),
    ("25", "any AppendEntries restarts the election timer, even from an older term", "pipelined"),
    ("26", "a timer that fires on a backup is not set again", "pull"),
    ("26", "the snapshot omits the shards that have yet to leave", "no_wait"),
]


def measured(id, misconception, design):
    bugs = read_bugs(project(id))
    return measure(
        project(id), next(b for b in bugs if (b.misconception, b.design) == (misconception, design))
    )


@pytest.mark.parametrize(("id", "misconception", "design"), CASES)
def test_the_report_shows_a_faulty_step(id, misconception, design):
    assert measured(id, misconception, design).in_text


def test_a_shrunk_schedule_is_not_counted():
    assert measured("25", "a server may vote again in the same term", "read_index") is None
