"""The kit alone, and the kit with the grader, installed from wheels and used outside a checkout."""

import json
import re
import subprocess
import sys
import zipfile

import pytest

from grading.content.course import open_lab
from grading.untrusted import sandbox
from tests.browser.installation import install
from tests.project.installed_grader import grader, grader_wheel, run  # noqa: F401
from tests.testkit.sample_class import checks_edited, prefixed, save, with_answers

pytestmark = [pytest.mark.slow, pytest.mark.xdist_group("installed grader")]
LAB = open_lab("01")


def solved(count):
    first = list(LAB.exercises)[:count]
    return with_answers(LAB, lambda cell: cell.solved if cell.name in first else cell.released)


def shadow_modules(folder):
    for module in (*sys.stdlib_module_names, "grading", "labkit", "nbformat"):
        (folder / f"{module}.py").write_text("raise SystemExit('imported from the current folder')")


@pytest.fixture(scope="module")
def kit(tmp_path_factory):
    return install(tmp_path_factory.mktemp("kit"))


def checks_under_nbval(environment, folder, notebooks, *options, **variables):
    """The outcomes of the first two checks, with the notebook in a learner's copy of the course."""
    (course,) = environment.glob("lib/*/site-packages/labkit/course/bundled")
    subprocess.run(["cp", "-r", str(course), str(folder / "course")], check=True)
    save(notebooks, folder / "course" / "labs" / LAB.name)
    pytest_ = ["python", "-m", "pytest", "--nbval-lax", "-v", f"course/labs/{LAB.name}", *options]
    return run(environment, folder, *pytest_, **variables).stdout


def test_the_kit_alone_fails_unsolved_checks_even_if_they_are_edited_and_tagged(kit, tmp_path):
    text = checks_under_nbval(kit, tmp_path, checks_edited(solved(1)), "-k", "setup or exercise or check")
    outcomes = dict(re.findall(r"::check (\S+) (PASSED|FAILED)", text))
    assert outcomes == {id: "PASSED" if id == "1.1" else "FAILED" for id in LAB.points}, text
    assert "run in place, without points" in text


def test_unsolved_checks_fail_even_if_pytest_does_not_load_the_course_plugin(kit, tmp_path):
    """This happens when pytest and the kernel are in different environments."""
    notebooks = solved(0)
    notebooks["01b_ray.ipynb"]["cells"] = []
    for notebook in notebooks.values():
        notebook["cells"] = [c for c in notebook["cells"] if c["id"].startswith(("setup", "check-01-1"))]
    text = checks_under_nbval(kit, tmp_path, notebooks, "-p", "no:labkit", "--nbval-current-env")
    assert "1 failed, 1 passed" in text, text


def test_the_grader_never_fetches_the_kit_from_a_package_index(tmp_path):
    with zipfile.ZipFile(grader_wheel(tmp_path)) as wheel:
        (metadata,) = (wheel.read(name).decode() for name in wheel.namelist() if name.endswith("/METADATA"))
        names = wheel.namelist()
    required = re.findall(r"Requires-Dist: ([\w-]+)", metadata)
    assert "nbval" in required
    assert [name for name in required if "labkit" in name] == []
    assert f"grading/labs/{LAB.name}/hidden.py" in names
    assert [name for name in names if "__pycache__" in name] == []


def test_the_installed_grader_gives_points_under_nbval(grader, tmp_path):
    save(solved(1), tmp_path / "ada" / LAB.name)
    command = ["python", "-m", "pytest", "--nbval-lax", "ada", "-k", "setup or exercise or check"]
    text = run(grader, tmp_path, *command).stdout
    assert re.search(rf"^ +3 of +\d+  ada/{LAB.name}/", text, re.MULTILINE), text


@pytest.mark.skipif(bool(sandbox.lacking()), reason="needs a sandbox")
@pytest.mark.parametrize("workers", ["0", "2"])
def test_nbval_imports_nothing_from_the_current_folder(workers, grader, tmp_path):
    save(solved(1), tmp_path / "class" / "ada" / LAB.name)
    shadow_modules(tmp_path)
    command = ["python", "-P", "-m", "pytest", "--nbval-lax", "class", "-k", "setup or exercise or check"]
    done = run(grader, tmp_path, *command, "-n", workers)
    assert "current folder" not in done.stdout + done.stderr
    assert re.search(rf"^ +3 of +\d+  ada/{LAB.name}/", done.stdout, re.MULTILINE), done.stdout


@pytest.mark.skipif(bool(sandbox.lacking()), reason="needs a sandbox")
@pytest.mark.parametrize("workers", ["--jobs=2", pytest.param("--ray", marks=pytest.mark.ray)])
def test_the_installed_grader_grades_and_hides_its_own_solutions(workers, grader, tmp_path):
    (source,) = grader.glob(f"lib/*/site-packages/grading/labs/{LAB.name}/source.py")
    reads = prefixed(LAB.exercises["1.1"].solved, f"open({str(source)!r})")
    save(solved(2), tmp_path / "class" / "ada" / LAB.name)
    save(
        with_answers(LAB, lambda c: reads if c.name == "1.1" else c.released),
        tmp_path / "class" / "eve" / LAB.name,
    )
    (tmp_path / "course.toml").write_text('[grading]\nsecret = "key"\n[labs.01]\nscale = 2')
    (tmp_path / "key").write_text("hush")
    shadow_modules(tmp_path)
    options = ["--out", "out", "--budget", "small", workers]
    done = run(grader, tmp_path, "labkit-grader", "grade", "class", *options)
    assert (done.returncode, "current folder" in done.stderr) == (0, False), done.stderr
    ada, eve = json.loads((tmp_path / "out" / "grades.json").read_text())
    assert (ada["score"], ada["secret"], eve["score"]) == (20, True, 0)
    assert "No such file" in eve["questions"]["1.1"]["checks"][0]["what"]


def test_the_grader_refuses_to_grade_with_a_kit_from_another_release(monkeypatch, capsys):
    from grading.__main__ import main
    from grading.content import installation

    monkeypatch.setattr(installation, "ROOT", installation.PACKED)
    monkeypatch.setattr(installation.metadata, "version", {"labkit": "1", "labkit-grader": "2"}.get)
    assert main(["grade", ".", "--out", "unused"]) == 2
    assert "labkit-grader 2 needs the labkit package of the same release" in capsys.readouterr().err
