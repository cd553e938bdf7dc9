"""The built package contains the kit and the student-facing course files, but no solutions."""

import ast
import re
import subprocess
import sys
import zipfile
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from grading.content.course import all_labs, open_lab
from grading.content.solution_stubs import is_mark
from labkit.command.server import SETTINGS
from labkit.course.files.lab import load_lab
from labkit.course.program import answers, reference_solutions
from labkit.course.update.course_files import learners_files

ROOT = Path(__file__).resolve().parents[2]
COURSE = "labkit/course/bundled/"


def build_wheel(project: Path, folder: Path) -> dict[str, bytes]:
    """Build a project's wheel, and return its files by name."""
    build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)]
    subprocess.run(build, cwd=project, check=True, capture_output=True)
    (wheel,) = folder.glob("*.whl")
    with zipfile.ZipFile(wheel) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


@pytest.fixture(scope="module")
def package(tmp_path_factory: pytest.TempPathFactory) -> dict[str, bytes]:
    """The files of the wheel that students install."""
    return build_wheel(ROOT, tmp_path_factory.mktemp("wheel"))


def normalized(text: str) -> str:
    """Remove the whitespace and punctuation that differ between source files, notebooks and JSON."""
    return re.sub(r'\\n|[\s"\\,]', "", text)


def solutions() -> dict[str, str]:
    """Return each exercise's reference solution, except one- or two-liners, which may occur elsewhere."""
    found = {}
    for id in all_labs():
        for exercise, cell in open_lab(id).exercises.items():
            _, _, rest = cell.text.partition("# BEGIN SOLUTION\n")
            lines = [line for line in rest.partition("# END SOLUTION")[0].splitlines() if not is_mark(line)]
            lines = cell.solved.splitlines()[-12:] if cell.project else lines
            if len(lines) > 2:
                found[exercise] = normalized("\n".join(lines))
    return found


@pytest.mark.slow
def test_the_package_contains_the_student_files_and_the_kit(package: dict[str, bytes]) -> None:
    tree = {name.removeprefix(COURSE) for name in package if name.startswith(COURSE)}
    assert tree == set(learners_files(ROOT))
    assert {re.sub(r"-[\d.]+", " ", name.split("/")[0]) for name in package} == {"labkit", "labkit dist-info"}


@pytest.mark.slow
def test_the_package_contains_the_jupyter_settings_of_labkit_lab(package: dict[str, bytes]) -> None:
    settings = {path.relative_to(ROOT).as_posix() for path in SETTINGS.rglob("*.json")}
    assert len(settings) == 3
    assert settings <= package.keys()
    assert "labkit/command/hub_settings/labconfig/page_config.json" in package


@pytest.mark.slow
def test_the_package_contains_the_scripts_and_styles_of_all_views(package: dict[str, bytes]) -> None:
    files = [path for kind in ("js", "css") for path in (ROOT / "labkit" / "figures").rglob(f"*.{kind}")]
    assert {"debugger.js", "debugger.css"} <= {path.name for path in files}
    assert {path.relative_to(ROOT).as_posix() for path in files} <= package.keys()


def test_the_package_contains_no_grader_files(package: dict[str, bytes]) -> None:
    names = {Path(name).name for name in package}
    assert not names & {"source.py", "hidden.py", "wrong.py", "right.py", "answers.json"}
    assert not any("grading" in Path(name).parts for name in package)


@pytest.mark.slow
def test_the_package_contains_no_solutions(package: dict[str, bytes]) -> None:
    """This includes the recorded runs of labs that build on earlier ones."""
    written = solutions()
    assert len(written) > 60
    for name, body in package.items():
        if name.endswith("hints.json"):  # a third hint is close to the solution
            continue
        text = normalized(body.decode(errors="replace"))
        assert [exercise for exercise, solution in written.items() if solution in text] == [], name


def test_pytest_loads_the_kits_plugin_if_the_grader_is_not_installed(package: dict[str, bytes]) -> None:
    entries = next(body.decode() for name, body in package.items() if name.endswith("entry_points.txt"))
    module = re.search(r"\[pytest11\]\nlabkit = (\S+)", entries)
    assert module is not None
    source = package[module[1].replace(".", "/") + ".py"].decode()
    names: dict[str, Any] = {"__file__": "/somewhere/site-packages/labkit/command/pytest_entry.py"}
    exec(compile(ast.parse(source), "entry", "exec"), names)
    config = Mock(known_args_namespace=Mock(file_or_dir=[]))
    config.pluginmanager.has_plugin.return_value = False
    list(names["pytest_load_initial_conftests"](config, []))
    config.pluginmanager.import_plugin.assert_called_once_with("labkit.command.nbval_plugin")


@pytest.mark.slow
def test_the_reference_solutions_are_a_separate_package(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """For self-study: when they are installed next to the kit, it finds them as it does in a clone."""
    files = build_wheel(ROOT / "grading", tmp_path)
    projects = [lab.name for lab in map(open_lab, all_labs()) if lab.project]
    others = [name for name in files if "dist-info" not in name and not Path(name).match("source*.py")]
    assert sorted(others) == [f"labkit_solutions/{name}/programs/reference.py" for name in projects]
    for name, body in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(body)
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    lab = load_lab("09", tmp_path)
    assert answers.find(lab, "9.1") == (answers.NOBODY, [])
    monkeypatch.setattr(reference_solutions, "SOLUTIONS", tmp_path / "labkit_solutions")
    whose, (cell,) = answers.find(lab, "9.1")
    assert (whose, cell.source) == (answers.COURSE, open_lab("09").exercises["9.1"].solved)
