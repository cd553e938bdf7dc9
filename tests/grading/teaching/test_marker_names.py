"""A marker's name must fit in a file name."""

import pytest

from grading.teaching.marker_listing import require_file_names
from labkit.support.errors import CourseError


def test_only_an_existing_marker_may_exceed_the_length_limit():
    require_file_names(["a" * 60])
    require_file_names(["a" * 61], existing=["A" * 61])
    with pytest.raises(CourseError, match="at most 60 characters"):
        require_file_names(["a" * 61])
