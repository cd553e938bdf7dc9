"""In a kernel, ``check``, ``replay``, ``debug`` and tours run the program as the grader does."""

import json

import pytest

from labkit.course.files.cell_digests import digest_of
from labkit.course.files.folder import RECORD
from labkit.course.files.lab import load_lab
from labkit.course.tour.start import _bundle
from tests.labkit.course.first_lab import LAB, SETUP, course  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401
from tests.testkit.instructor import write_files

pytestmark = pytest.mark.slow

ANSWER = """@exercise("1.1", into=EchoServer)
def on_echo(self, source, request):
    {}
    self.send(source, EchoReply(request.text))
"""
IGNORED = "Your edit of given.py was ignored"


@pytest.fixture
def edited_given(course):
    name = f"labs/{LAB}/given.py"
    text = (course / name).read_text()
    record = {"known": {name: {"": [digest_of(text)]}}, "delivered": {name: digest_of(text)}}
    write_files(course, {RECORD: json.dumps(record), name: text + "def helper(): pass\n"})


def outputs(shell, capsys, line):
    """Return the outputs of check, replay and debug for an answer with this line."""
    shell.run(SETUP + "from labkit import debug, replay", "setup-01-1")
    shell.run(ANSWER.format(line), "ex-01-1")
    calls = ('check("1.1")', 'replay("1.1")', 'debug("1.1").print_steps()')
    texts = [shell.run(call, "check-01-1") + capsys.readouterr().out for call in calls]
    return [" ".join(text.split()) for text in texts]


def test_a_helper_in_the_given_file_is_ignored_and_named(edited_given, shell, capsys):
    for output in outputs(shell, capsys, "helper()"):
        assert ("NameError" in output, IGNORED in output) == (True, True), output
    tour = _bundle(load_lab("01"), ["1.1"])
    assert (tour.is_restricted, "def helper" in tour.given) == (True, False)


def test_an_answer_that_needs_no_edit_still_passes(edited_given, shell):
    shell.run(SETUP, "setup-01-1")
    shell.run(ANSWER.format("print('hello')"), "ex-01-1")
    output = shell.run('check("1.1")', "check-01-1")
    assert (output[0], "hello" in output, IGNORED in output) == ("✓", True, True)


def test_a_file_cannot_be_written(shell, capsys, tmp_path):
    for output in outputs(shell, capsys, f"open({str(tmp_path / 'debug.txt')!r}, 'a').close()"):
        assert "PermissionError" in output
    assert not (tmp_path / "debug.txt").exists()
