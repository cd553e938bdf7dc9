"""Fixtures that save lab 90's notebook and run ``labkit`` in its folder."""

import pytest

from labkit.__main__ import main
from tests.testkit.tiny import hand_in

NOTEBOOK, FILE = "90_tiny.ipynb", "lab90-hand-in.zip"


@pytest.fixture
def folder(tiny, monkeypatch):
    monkeypatch.chdir(tiny.lab.folder)
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})  # other tests have run cells
    for name in ("LABKIT_ROOT", "LABKIT_STRICT"):
        monkeypatch.delenv(name, raising=False)
    return tiny.lab.folder


@pytest.fixture
def write(tiny, folder, tmp_path_factory):
    """Save a notebook in the lab's folder."""
    return lambda name, *own, **answers: hand_in(
        tiny, tmp_path_factory.mktemp("s"), "s", *own, **answers
    ).replace(folder / name)


@pytest.fixture
def run(capsys):
    def command(*arguments):
        status = main(["hand-in", "--budget", "small", *map(str, arguments)])
        return status, "".join(capsys.readouterr())

    return command
