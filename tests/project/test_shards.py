"""The shards partition the slow tests, and the make targets run the subset that they promise."""

import os
import re
import shutil
import subprocess
import sys
from collections import Counter

import pytest
import yaml

from tests.testkit import shards
from tests.testkit.course_files import NOTEBOOKS, ROOT
from tests.testkit.shards import COUNT, PINNED, SHARDS, chosen_shard, group_of, shard_of

INHERITED = ("SHARD", "FULL", "PASSED", "LAB", "TEST_ARGS", "MAKEFLAGS", "LABKIT_PASSED")
INHERITED += ("PYTEST_XDIST_WORKER", "QUICK")
"""The settings of the test run itself, which must not reach the runs that these tests start."""
MARKERS = ("", "ray", "slow", "slow ray", "browser", "browser ray", "slow browser", "slow browser ray")
SUPPORT = ("__init__", "course_files", "network_namespace", "shards", "subsets")
RECORDING_TEST = """
@pytest.mark.parametrize("lab", ["01", "02"])
def test_{name}(lab, request):
    with open("ran", "a") as file:
        print(request.node.originalname, lab, file=file)
"""


def run(command, folder=ROOT, **variables):
    environment = {name: value for name, value in os.environ.items() if name not in INHERITED} | variables
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


class SmallProject:
    """The real Makefile and pytest plugins, with two labs and a test for each combination of markers."""

    def __init__(self, folder):
        self.folder = folder
        for name in (".ci", ".venv", "bin", "tests/testkit", "labs/01_first", "labs/02_second"):
            (folder / name).mkdir(parents=True)
        support = [f"tests/testkit/{name}.py" for name in SUPPORT]
        for name in ("Makefile", "pyproject.toml", "tests/conftest.py", *support):
            shutil.copy(ROOT / name, folder / name)
        (folder / "bin/chromium").touch(0o755)  # so that browser tests are not skipped
        (folder / ".ci/shard").write_text("2\n")
        self.tests, source = set(), "import pytest\n"
        for markers in map(str.split, MARKERS):
            name = "_".join(markers) or "quick"
            source += "".join(f"\n@pytest.mark.{marker}" for marker in markers)
            source += RECORDING_TEST.format(name=name)
            self.tests |= {f"test_{name} {lab}" for lab in ("01", "02")}
        (folder / "tests/test_it.py").write_text(source)
        self.quick = {test for test in self.tests if "slow" not in test and "browser" not in test}

    def make(self, *arguments):
        """Run make without installing or linting. Return its result, and how often each test ran."""
        log = self.folder / "ran"
        log.write_text("")
        command = ["make", "--old-file=.venv/dev", "--old-file=.venv/site"]
        command += [f"PY={sys.executable}", "LINT=true", "WORKERS=0"]
        # With the shared TMPDIR, pytest would spend minutes deleting the files of earlier runs.
        variables = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "TMPDIR": str(self.folder)}
        done = run([*command, *arguments], self.folder, **variables)
        return done, Counter(log.read_text().splitlines())


@pytest.fixture
def project(tmp_path):
    return SmallProject(tmp_path)


def collected(*options):
    done = run([sys.executable, "-m", "pytest", "--collect-only", "-q", *options])
    assert done.returncode == 0, done.stdout[-2000:]
    return [line for line in done.stdout.splitlines() if "::" in line]


@pytest.mark.slow
def test_make_test_and_the_shards_together_contain_every_test_exactly_once():
    everything, quick = collected(), collected("-m", "not slow and not browser")
    counts = Counter(quick)
    for shard in SHARDS:
        tests = Counter(collected(f"--shard={shard}", "--repeats"))
        assert Counter(quick) < tests
        counts += tests - Counter(quick)
    assert counts == Counter(everything)
    assert set(counts.values()) == {1}
    assert PINNED.keys() - map(group_of, everything) == set(), "remove these groups from PINNED"


@pytest.mark.slow
def test_ci_runs_each_test_in_one_shard_and_reports_how_many_it_left_out(project):
    done, total = project.make("test", "PASSED=quick")
    assert (done.returncode, total) == (0, Counter(project.quick))
    for shard in SHARDS:
        shutil.copy(project.folder / "quick", project.folder / "passed")
        done, ran = project.make("check-all", f"SHARD={shard}", "PASSED=passed")
        left_out = len(project.tests) - len(project.quick) - len(ran)
        assert done.returncode == 0, done.stdout
        assert f"Shard {shard} of {COUNT}: {left_out} of {len(project.tests)} tests were left" in done.stdout
        total += ran
    assert total == Counter(project.tests)


@pytest.mark.slow
def test_full_runs_every_test_once(project):
    done, ran = project.make("check-all", "FULL=1")
    assert (done.returncode, ran) == (0, Counter(project.tests))
    assert f"All {COUNT} shards" in done.stdout


@pytest.mark.slow
def test_a_job_can_leave_the_quick_tests_and_lint_to_another(project):
    done, ran = project.make("check-all", "FULL=1", "QUICK=0", "LINT=false")
    assert (done.returncode, ran) == (0, Counter(project.tests - project.quick))
    done, ran = project.make("check-all", "FULL=1", "QUICK=1", "LINT=false")
    assert (done.returncode, ran) == (2, Counter(project.tests))


@pytest.mark.slow
def test_repeats_run_on_request_and_with_their_lab(project):
    source = "import pytest\n@pytest.mark.slow\n@pytest.mark.repeat" + RECORDING_TEST.format(name="again")
    (project.folder / "tests/test_again.py").write_text(source)
    done, ran = project.make("check-all", "FULL=1")
    assert (ran, "2 repeats were left out" in done.stdout) == (Counter(project.tests), True)
    assert "test_again 01" in project.make("check-all", "FULL=1", "TEST_ARGS=--repeats")[1]
    assert "test_again 01" in project.make("check-lab", "LAB=01")[1]


@pytest.mark.slow
def test_a_failure_fails_the_run_but_the_later_stages_still_run(project):
    (project.folder / "tests/test_bad.py").write_text("def test_bad(): assert False\n")
    done, ran = project.make("check-all")
    assert done.returncode != 0
    assert f"Shard 2 of {COUNT}" in done.stdout
    assert "test_ray 01" in ran


@pytest.mark.slow
def test_a_worker_that_crashes_during_collection_fails_the_run(project):
    crash = "import os\nif os.environ.get('PYTEST_XDIST_WORKER'): os._exit(1)\n"
    (project.folder / "tests/test_crash.py").write_text(crash)
    done, ran = project.make("check-all", "WORKERS=1", "TEST_ARGS=--max-worker-restart=0")
    assert done.returncode != 0
    assert "test_ray 01" in ran


@pytest.mark.slow
def test_a_run_that_selects_no_test_fails(project):
    done, _ = project.make("check-lab", "LAB=01", "TEST_ARGS=-k misspelled")
    assert (done.returncode, "No test was selected" in done.stderr) == (2, True)


@pytest.mark.slow
def test_check_lab_runs_all_tests_of_one_lab(project):
    body = "def test_it():\n    with open('ran', 'a') as file: print(__name__, file=file)\n"
    (project.folder / "tests/test_lab02_named.py").write_text(body)
    (project.folder / "tests/test_lab01_other.py").write_text(body)
    (project.folder / "tests/test_marked.py").write_text(
        f"import pytest\n@pytest.mark.lab('01', '02')\n{body}"
    )
    done, ran = project.make("check-lab", "LAB=2")
    expected = {test for test in project.tests if test.endswith("02")} | {"test_lab02_named", "test_marked"}
    assert (done.returncode, ran) == (0, Counter(expected))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["check-lab"], "There is no lab ''"),
        (["check-lab", "LAB=03"], "There is no lab '03'"),
        (["check-all", "SHARD=0"], "SHARD must be a number"),
    ],
)
def test_an_unknown_lab_or_shard_is_reported_once_and_runs_nothing(project, arguments, message):
    done, ran = project.make(*arguments)
    assert (done.returncode, done.stderr.count(message), ran) == (2, 1, {})


@pytest.mark.slow
@pytest.mark.parametrize("workers", ["0", "2"])
def test_only_tests_that_passed_are_left_out_of_the_next_run(project, workers):
    (project.folder / "tests/test_it.py").write_text(
        "import pytest\n"
        "@pytest.mark.xdist_group('a group')\ndef test_good(): pass\n"
        "def test_bad(): assert False\n"
        "def test_lacks(): pytest.skip('a tool')\n"
        "@pytest.fixture\ndef torn():\n    yield\n    assert False\n"
        "def test_torn(torn): pass\n"
    )
    for passed in (2, 1):  # test_torn counts as passed, and also as an error
        done, _ = project.make("test", "PASSED=passed", f"WORKERS={workers}")
        assert f"1 failed, {passed} passed, 1 skipped" in done.stdout
        assert (project.folder / "passed").read_text() == "tests/test_it.py::test_good\n"


@pytest.mark.slow
@pytest.mark.parametrize("workers", ["0", "2"])
@pytest.mark.parametrize(("reason", "fails"), [("needs a tool", True), ("needs writable v1 cgroups", False)])
def test_no_skips_fails_a_run_that_lacks_a_tool(project, workers, reason, fails):
    (project.folder / "tests/test_it.py").write_text(
        f"import pytest\ndef test_it(): pytest.skip({reason!r})\n"
    )
    done, _ = project.make("test", "TEST_ARGS=--no-skips", f"WORKERS={workers}")
    assert (done.returncode != 0, f"tests were skipped: {reason}" in done.stdout) == (fails, fails)


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({}, 2),
        ({"SHARD": "", "FULL": ""}, 2),
        ({"SHARD": "3", "FULL": "0"}, 3),
        ({"SHARD": " 03 "}, 3),
        ({"FULL": "1"}, None),
        ({"SHARD": "3", "FULL": "1"}, None),
    ],
)
def test_full_overrides_shard_which_overrides_the_file(variables, expected, tmp_path, monkeypatch):
    monkeypatch.setattr(shards, "SHARD_FILE", tmp_path / "shard")
    shards.SHARD_FILE.write_bytes(b"\xef\xbb\xbf2\r\n")
    assert chosen_shard(variables) == expected


@pytest.mark.parametrize("text", ["0", str(COUNT + 1), "-1", "1.0", "1 2", "three", " "])
def test_a_shard_that_does_not_exist_is_rejected(text):
    with pytest.raises(ValueError, match=f"SHARD must be a number from 1 to {COUNT}"):
        chosen_shard({"SHARD": text})


def test_the_committed_file_and_the_pinned_groups_name_existing_shards():
    assert {chosen_shard({}), *PINNED.values()} <= set(SHARDS)


def test_the_tests_of_a_notebook_share_a_shard():
    for name in NOTEBOOKS:
        ids = f"tests/a.py::test_runs[{name}]", f"tests/b.py::test_drawn[{name}-solved]"
        assert len(set(map(shard_of, ids))) == 1


def test_a_shard_does_not_depend_on_the_hash_seed():
    code = "from tests.testkit.shards import shard_of\n"
    code += "print([shard_of(f'test_{n}.py::test') for n in range(40)])"
    first, second = (run([sys.executable, "-c", code], PYTHONHASHSEED=seed).stdout for seed in "12")
    assert first == second
    assert set(map(int, re.findall(r"\d+", first))) == set(SHARDS)


def test_the_github_workflow_runs_every_shard_without_skipping():
    job = yaml.safe_load((ROOT / ".github/workflows/test.yml").read_text())["jobs"]["shard"]
    assert job["strategy"]["matrix"]["shard"] == list(SHARDS)
    variables = {"SHARD": "${{ matrix.shard }}", "TEST_ARGS": "--no-skips"}
    variables["QUICK"] = "${{ matrix.shard == 1 && '1' || '0' }}"
    assert job["steps"][-1] == {"run": ".ci/run", "env": variables}


@pytest.mark.slow
def test_the_kits_quick_tests_run_on_python_3_15_even_if_they_passed_on_3_14(project):
    for name in ("labkit", "tests/labkit", "tests/conformance", "tests/conformance_hosts", "other/bin"):
        (project.folder / name).mkdir(parents=True)
    (project.folder / "tests/test_it.py").rename(project.folder / "tests/labkit/test_it.py")
    for name in ("bin/python3.15", "other/bin/python"):
        (project.folder / name).write_text(f'#!/bin/sh\nexec "{sys.executable}" "$@"\n')
        (project.folder / name).chmod(0o755)
    project.make("test", "PASSED=passed")
    done, ran = project.make(
        "test-3.15", "PASSED=passed", "TEST_ARGS=--no-skips", "VENV_315=other", "MAKE=true"
    )
    assert (done.returncode, ran) == (0, Counter(["test_quick 01", "test_quick 02"])), done.stdout
