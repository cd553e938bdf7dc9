"""A handout is as readable as its folder, and a student who cannot read it gets an error message."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.testkit.instructor import instructor  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("setpriv"), reason="needs Linux")]


@pytest.mark.parametrize(("top", "file"), [(0o755, 0o644), (0o750, 0o640), (0o700, 0o600)])
def test_a_release_under_a_strict_umask_is_as_readable_as_the_folder(instructor, top, file):
    Path("handout").mkdir()
    Path("handout").chmod(top)
    previous = os.umask(0o077)
    try:
        instructor.run("handout", "handout", "--labs", "90")
    finally:
        os.umask(previous)
    modes = {(path.is_dir(), path.stat().st_mode & 0o777) for path in Path("handout").glob("labs/**")}
    assert modes == {(True, top), (False, file)}
    assert Path("handout/.labkit").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize("name", ["labs/91_new", "labs/90_tiny/checks.py"])
def test_an_unreadable_part_of_a_handout_is_named_and_fails_the_command(instructor, name):
    instructor.run("handout", "handout", "--labs", "90")
    command = [sys.executable, "-m", "labkit", "lab", "mine", "--from", "handout", "--copy-only"]
    if os.geteuid() == 0:  # root reads everything
        command[:0] = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    assert subprocess.run(command, capture_output=True).returncode == 0
    shutil.copytree("handout/labs/90_tiny", "handout/labs/91_new")
    Path("handout", name).chmod(0)
    done = subprocess.run(command, capture_output=True, text=True)
    Path("handout", name).chmod(0o700)
    assert done.returncode != 0
    assert f"no permission to read {Path('handout', name).resolve()}" in done.stderr
    assert "course.json" not in done.stdout + done.stderr
    assert Path("mine/labs/90_tiny/checks.py").exists()
