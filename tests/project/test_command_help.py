"""The commands and the package explain themselves."""

import argparse
import re
import subprocess
import sys
from importlib import metadata

import pytest

from grading.__main__ import _parser
from grading.__main__ import main as grader
from grading.content.course import ROOT
from grading.teaching import usage
from labkit.__main__ import main as kit


@pytest.fixture
def printed(capsys):
    def run(main, *arguments):
        with pytest.raises(SystemExit, match=r"^0$"):
            sys.exit(main(arguments))
        return capsys.readouterr().out

    return run


def python(code):
    return subprocess.check_output([sys.executable, "-X", "utf8", "-c", code], encoding="utf-8")


def test_the_graders_help_lists_every_command_once(printed):
    (commands,) = [action.choices for action in _parser()._actions if action.nargs == argparse.PARSER]
    listed = re.findall(r"(?m)^ {2,4}(\w[\w-]*)  +\w", printed(grader, "--help"))
    assert sorted(listed) == sorted(commands)


def test_the_weekly_commands_are_in_the_manuals_order():
    manual = (ROOT / "docs" / "teaching.md").read_text(encoding="utf-8")
    routine = manual.partition("## Every week")[2].split("```")[1]
    assert tuple(re.findall(r"labkit-grader (\w+)", routine)) == usage.GROUPS["every week, in this order"]


@pytest.mark.parametrize(
    ("path", "name"), [("bin/labkit-grader", "labkit-grader"), ("grading/__main__.py", "python -m grading")]
)
def test_the_usage_names_the_command_that_was_typed(printed, monkeypatch, path, name):
    monkeypatch.setattr(sys, "argv", [path])
    assert printed(grader, "new", "--help").startswith(f"usage: {name} new [-h]")


def test_the_kit_prints_its_version(printed):
    assert printed(kit, "--version") == f"labkit {metadata.version('labkit')}\n"


def test_the_grader_prints_its_clone_or_its_installed_version(printed, monkeypatch, tmp_path):
    assert printed(grader, "--version") == f"labkit-grader from the source in {ROOT}\n"
    package = tmp_path / "labkit_grader-2027.1.dist-info"
    package.mkdir()
    (package / "METADATA").write_text("Name: labkit-grader\nVersion: 2027.1\n")
    monkeypatch.setattr(usage, "GRADING", tmp_path / "grading")
    assert printed(grader, "--version") == "labkit-grader 2027.1\n"


@pytest.mark.slow
def test_a_name_completes_before_its_first_use():
    code = "import labkit, rlcompleter; print(rlcompleter.Completer(vars()).attr_matches('labkit.sim'))"
    assert python(code) == "['labkit.simulate(']\n"


@pytest.mark.slow
def test_help_describes_the_functions_and_classes_without_ray():
    page = python("import sys; sys.modules['ray'] = None; import labkit; help(labkit)")
    assert "\n    simulate(" in page
    assert "\n    class Node(" in page
