"""Lab 91's folder with a student's own test in it."""

import pytest

from tests.testkit.mirror import copy_project

TEST = """\
from given import Sum
from labkit import System, drive, load_project, verify

SYSTEM = System.of({"n1": "Server", "n2": "Mirror"}, client="Adder", workload={"c1": []})


def restart(driver):
    replies = driver.hold(kinds=Sum, copy=True)
    driver.call("add", None, 2)
    driver.require("a reply is seen", lambda: replies.messages)
    driver.wait(50)
    driver.reboot("n1")
    driver.wait(50)
    total = driver.call("add", None, 1).result
    assert total == 3


def test_restart():
    verify(lambda program: drive(program, SYSTEM, restart), load_project())


if __name__ == "__main__":
    test_restart()
    print("1 passed")
"""
PYTEST = "-m", "pytest", "-q", "-p", "no:cacheprovider"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    lab = copy_project(tmp_path)
    (lab.lab.root / "conftest.py").unlink()  # it hides the test course from this repository's own pytest
    (lab.lab.folder / "test_mirror.py").write_text(TEST)
    return lab
