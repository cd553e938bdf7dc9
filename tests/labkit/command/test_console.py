"""The commands print correct output on terminals whose encoding is not UTF-8."""

import os
import subprocess
import sys

import pytest

from tests.labkit.course.first_lab import ROOT

LAB01 = "labs/01_messages_and_failures/01_messages_and_failures.ipynb"


def run(*command, encoding):
    variables = {"PYTHONIOENCODING": encoding, "LABKIT_CLUSTER": "subprocess"}
    done = subprocess.run(
        [sys.executable, "-m", *command], cwd=ROOT, env=os.environ | variables, capture_output=True
    )
    return done.returncode, done.stdout.decode(encoding), done.stderr.decode(encoding)


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["latin-1", "ascii", "cp1252", "utf-8"])
def test_check_prints_its_report_in_any_encoding(encoding):
    status, said, errors = run("labkit", "check", LAB01, "--budget", "small", encoding=encoding)
    mark = "○" if encoding == "utf-8" else "o"
    assert (status, errors) == (1, "")
    assert said.startswith(f"{mark} Exercise 1.1: not written yet\n")


@pytest.mark.slow
def test_demo_prints_its_output_in_latin_1():
    status, said, errors = run("labkit", "demo", "--launcher", "subprocess", encoding="latin-1")
    assert (status, errors) == (0, "")
    assert "x Part 0.C: the check failed\n  broken rule     at most one leader" in said


@pytest.mark.slow
def test_an_error_escapes_characters_that_the_terminal_cannot_encode():
    status, _, errors = run("labkit", "check", "01_日本.ipynb", encoding="latin-1")
    assert status == 2
    assert errors == "01_\\u65e5\\u672c.ipynb cannot be read: No such file or directory.\n"
