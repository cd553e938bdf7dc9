"""``check`` rejects a mistyped option before it runs or saves anything."""

import pytest

from labkit.course.checking.check import check


@pytest.mark.parametrize("should", ["Pass", "passed", "", True, None])
def test_should_is_either_pass_or_fail(should, tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    with pytest.raises(ValueError, match='use should="pass" or should="fail"'):
        check("1.1", should=should)
