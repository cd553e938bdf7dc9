"""Released names, parameters, commands and exercises keep working; see ``tests/data/released/README.md``."""

from __future__ import annotations

import ast
import importlib
import json
import re
import shlex
import subprocess
import sys
import tomllib
from importlib.metadata import entry_points
from pathlib import Path

import pytest
from tests.testkit.released_interface import PROGRAMS, make_interface, parameters, parser_of, resolve

from labkit.notebook.course.cell_answers import Definition
from labkit.notebook.course.cell_answers import parameters as parameters_of
from labkit.notebook.course.lab import load_lab
from labkit.notebook.program.projects.project import project_of
from tests.testkit.released_data import RELEASED, unpack

ROOT = Path(__file__).resolve().parents[3]


def pinned(pattern: str) -> list[str]:
    """The lines of all releases' files that match a pattern."""
    texts = (path.read_text(encoding="utf-8") for path in RELEASED.glob(pattern))
    return sorted({line for text in texts for line in text.splitlines()})


NAMES, COMMANDS = pinned("*/names.txt"), pinned("**/commands.txt")


def commands_of(program: str) -> list[list[str]]:
    """The pinned argument lists of one program, from all releases."""
    found = [shlex.split(line.removeprefix(program)) for line in COMMANDS if line.startswith(f"{program} ")]
    assert found
    return found


def test_every_released_import_path_still_works() -> None:
    missing = []
    for line in pinned("names.txt"):
        module, _, name = line.partition(" ")
        found = importlib.import_module(module)
        if name and not hasattr(found, name):
            try:
                importlib.import_module(f"{module}.{name}")
            except ImportError:
                missing.append(line)
    assert missing == []


def test_every_name_can_be_imported() -> None:
    missing = []
    for name in (line.partition("(")[0] for line in NAMES):
        try:
            resolve(name)
        except (ImportError, AttributeError):
            missing.append(name)
    assert missing == []


def accepts_all_calls(old: str, new: str) -> bool:
    """Whether every call that is valid for the `old` parameters is valid for `new`, with the same meaning."""
    before, after = (ast.parse(f"def f{text}: pass").body[0].args for text in (old, new))

    def positional(one: ast.arguments) -> list[str]:
        return [argument.arg for argument in [*one.posonlyargs, *one.args]]

    def keywords(one: ast.arguments) -> set[str]:
        return {argument.arg for argument in [*one.args, *one.kwonlyargs]}

    def required(one: ast.arguments) -> set[str]:
        named = {
            name.arg for name, default in zip(one.kwonlyargs, one.kw_defaults, strict=True) if not default
        }
        return named | set(positional(one)[: -len(one.defaults) or None])

    return (
        positional(after)[: None if before.vararg else len(positional(before))] == positional(before)
        and keywords(before) <= keywords(after)
        and required(after) <= required(before)
        and bool(after.vararg or not before.vararg)
        and bool(after.kwarg or not before.kwarg)
    )


@pytest.mark.parametrize(
    ("old", "new", "is_compatible"),
    [
        ("(a, b=...)", "(a=..., b=..., c=..., *, d=...)", True),
        ("(*, a, b)", "(b, a)", True),
        ("(a, b)", "(a, c)", False),
        ("(a, b)", "(b, a)", False),
        ("(a, b)", "(a, *, b)", False),
        ("(a)", "(a, /)", False),
        ("(a=...)", "(a)", False),
        ("(a)", "(a, *, b)", False),
        ("(*, a=...)", "()", False),
        ("(*rest)", "()", False),
        ("(*rest)", "(a=..., *rest)", False),
        ("(**rest)", "()", False),
    ],
)
def test_the_signature_comparison_detects_incompatible_changes(
    old: str, new: str, is_compatible: bool
) -> None:
    assert accepts_all_calls(old, new) == is_compatible


def test_functions_and_classes_accept_the_released_parameters() -> None:
    signatures = (re.fullmatch(r"(.+?)(\(.*)", line).groups() for line in NAMES if "(" in line)
    pairs = ((name, old, parameters(resolve(name))) for name, old in signatures)
    assert [f"{name}{old} is now {new}" for name, old, new in pairs if not accepts_all_calls(old, new)] == []


@pytest.mark.slow
@pytest.mark.parametrize("program", PROGRAMS)
def test_every_command_and_flag_is_accepted(
    program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The commands are parsed but not run."""
    monkeypatch.chdir(tmp_path)
    rejected = []
    for arguments in commands_of(program):
        parser, given = parser_of(program, arguments)
        try:
            _, unknown = parser.parse_known_args(given)
        except SystemExit:
            unknown = given
        if set(unknown) - {"FOLDER"}:  # labkit lab may look for its folder among JupyterLab's arguments
            rejected.append(shlex.join(arguments))
    assert rejected == []


@pytest.mark.parametrize(
    ("name", "module"), [("labkit", "labkit.__main__"), ("labkit-singleuser", "labkit.command.singleuser")]
)
def test_the_commands_are_installed(name: str, module: str) -> None:
    (script,) = entry_points(group="console_scripts", name=name)
    assert script.load() is resolve(f"{module} main")


def test_labkit_grader_runs_the_same_program_as_python_m_grading(monkeypatch: pytest.MonkeyPatch) -> None:
    """``commands.txt`` lists the grader's commands only once, as ``python -m grading``."""
    project = tomllib.loads((ROOT / "grading" / "package" / "pyproject.toml").read_text(encoding="utf-8"))
    script = resolve(project["project"]["scripts"]["labkit-grader"].replace(":", " "))
    monkeypatch.setattr("grading.__main__.main", lambda arguments: arguments)
    monkeypatch.setattr(sys, "argv", ["labkit-grader", "exam", "--labs", "01"])
    assert script() == ["exam", "--labs", "01"]


@pytest.mark.slow
@pytest.mark.parametrize("loading", [[], ["-p", "grading.nbval.plugin"]], ids=["automatically", "by name"])
def test_the_pytest_plugin_loads_and_accepts_its_flags(loading: list[str], tmp_path: Path) -> None:
    """The flags up to cc777ccb work without a submission. The next test covers the later ones too."""
    flags = [line.split()[1] for line in pinned("cc777ccb/commands.txt") if line.startswith("pytest ")]
    command = [sys.executable, "-m", "pytest", *loading, "--nbval-lax", *flags]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED, done.stdout + done.stderr


@pytest.mark.slow
def test_the_pytest_plugin_collects_a_submission_with_every_released_flag(tmp_path: Path) -> None:
    unpack(RELEASED / "3ab2a09b" / "class.tar.xz", tmp_path / "ada", "downloads/ada")
    (tmp_path / "FILE").touch()
    flags = [flag for (flag,) in commands_of("pytest")]
    flags += [f"--course={ROOT}", "--only-lab=01", "--lab-host=process"]  # the last value of a flag counts
    command = [sys.executable, "-m", "pytest", "--nbval-lax", "ada", "--collect-only", *flags]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.OK, done.stdout + done.stderr


def test_make_has_the_released_targets_and_variables() -> None:
    assert {f"make {word}" for (word,) in commands_of("make")} - set(make_interface(ROOT)) == set()


def exercise_cells(course: Path) -> dict[str, list[str]]:
    """The ids of exercise, check and hint cells, each with the definitions that a learner has to write."""
    found = {}
    for path in course.glob("labs/*/*.ipynb"):
        for cell in json.loads(path.read_bytes())["cells"]:
            if cell["id"].startswith(("check-", "hint-")):
                found[cell["id"]] = []
            elif cell["id"].startswith("ex-"):
                body = ast.parse("".join(cell["source"])).body
                starter_classes = [node.name for node in body if isinstance(node, ast.ClassDef)]
                decorated = [
                    f"@{ast.unparse(node.decorator_list[0])} {node.name}{parameters_of(node)}"
                    for node in body
                    if isinstance(node, Definition) and node.decorator_list
                ]
                found[cell["id"]] = sorted(decorated or starter_classes)  # a project has no decorators
                assert found[cell["id"]], cell["id"]
    return found


@pytest.mark.parametrize(
    "archive",
    [
        "notebooks.tar.xz",
        "622ba01/course.tar.xz",
        "142a993/course.tar.xz",
        pytest.param("3aba0b96/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("eff5112a/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("cc777ccb/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("3ab2a09b/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("59056155/course.tar.xz", marks=pytest.mark.slow),
    ],
)
def test_exercises_keep_their_ids_and_signatures(archive: str, tmp_path: Path) -> None:
    released, current = exercise_cells(unpack(RELEASED / archive, tmp_path)), exercise_cells(ROOT)
    assert released
    assert {id: current.get(id) for id in released} == released


def test_projects_keep_their_file_classes_and_milestones(tmp_path: Path) -> None:
    paths = sorted(unpack(RELEASED / "3aba0b96" / "course.tar.xz", tmp_path, "labs").glob("*/project.json"))
    assert len(paths) == 3
    for path in paths:
        released, current = json.loads(path.read_bytes()), project_of(load_lab(path.parent.name[:2], ROOT))
        assert (current.file, list(current.classes)) == (released["file"], released["classes"])
        assert list(current.milestones)[: len(released["milestones"])] == released["milestones"]
