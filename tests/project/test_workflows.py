"""The GitHub workflows spend no minutes on a result that nobody can use."""

import subprocess

import pytest
import yaml

from tests.testkit.course_files import ROOT


def workflow(name):
    return yaml.safe_load((ROOT / ".github" / "workflows" / f"{name}.yml").read_text())


def test_a_push_cancels_only_the_tests_of_its_own_branch():
    concurrency = workflow("test")["concurrency"]
    assert concurrency["cancel-in-progress"]
    assert "github.ref" in concurrency["group"]


@pytest.mark.parametrize(
    ("response", "status", "output"),
    [
        ("echo workflow", 0, "source=workflow"),
        ("echo legacy", 0, "source=legacy"),
        ("echo {}; echo 'gh: Not Found (HTTP 404)' >&2; false", 0, "source=none"),
        ("echo 'gh: Bad Gateway (HTTP 502)' >&2; false", 1, ""),
    ],
)
def test_the_website_is_built_only_if_pages_can_deploy_it(tmp_path, response, status, output):
    jobs = workflow("pages")["jobs"]
    (step,) = jobs["settings"]["steps"]
    (tmp_path / "output").touch()
    script = f"GITHUB_OUTPUT=output\ngh() {{ {response}; }}\n{step['run']}"
    done = subprocess.run(["bash", "-ec", script], cwd=tmp_path, capture_output=True)
    assert (done.returncode, (tmp_path / "output").read_text().strip()) == (status, output)
    assert jobs["build"]["if"] == "needs.settings.outputs.source == 'workflow'"
