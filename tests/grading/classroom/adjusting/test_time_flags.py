"""Each doubtful input to a late penalty gets exactly one flag."""

from datetime import UTC, datetime, timedelta

import pytest

from grading.classroom.adjusting.policy_flags import time_doubts
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.configuration.settings import ASSUMED_UTC

DUE = datetime(2027, 2, 1, 12, tzinfo=UTC)
DAY = timedelta(days=1)
MARKED_LATE = {"service": "canvas", "marked_late": True}


@pytest.mark.parametrize(
    ("submitted", "origin", "due", "extension", "expected"),
    [
        (None, MARKED_LATE, DUE, None, "gives no time"),
        (None, {}, DUE, None, "the submission time is unknown"),
        (DUE, {}, DUE, DUE - DAY, "is before the lab's due date"),
        (DUE, {}, None, DUE - DAY, "is for a lab without a due date"),
        (DUE, MARKED_LATE, None, None, "the lab has no due date"),
        (DUE - DAY, MARKED_LATE, DUE, None, "is the times file current?"),
        (DUE + DAY, {"service": "canvas"}, DUE, None, "Canvas did not mark it late"),
        (DUE + 365 * DAY, {}, DUE, None, "check both years"),
        (DUE, {}, DUE.replace(tzinfo=ASSUMED_UTC), None, "UTC was assumed"),
    ],
)
def test_a_doubtful_time_is_flagged(submitted, origin, due, extension, expected):
    settings = Settings(labs=(("01", {"due": due}),), late_policy=LatePolicy(percent_per_day=10))
    record = {
        "assignment": "01_lab",
        "timestamp": submitted.isoformat() if submitted else None,
        "questions": {"1.1": {}},
        "score": 1,
        "origin": origin,
    }

    (doubt,) = time_doubts(record, settings, due, extension)

    assert expected in doubt.text
