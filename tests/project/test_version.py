"""The package version is the minute of the project's last commit, however the sources were obtained."""

import os
import runpy
import shutil
import subprocess
import sys
import tarfile
import time
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
FILES = (
    *(".ci/version.py", ".gitattributes", "pyproject.toml", "README.md", "LICENSE", "labkit/__init__.py"),
    *("grading/pyproject.toml", "grading/labs/00_start_here/source.py"),
)
COMMITTED, VERSION = "2024-05-06T09:08:00+02:00", "2024.05.06.0708"
NORMALIZED = "2024.5.6.708"

pytestmark = pytest.mark.skipif(shutil.which("git") is None, reason="needs git")


@pytest.fixture(autouse=True)
def _isolated_git(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("GIT_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")


def git(folder: Path, *arguments: str, date: str = COMMITTED, stdin: str = "") -> str:
    command = ["git", "-c", "user.name=A", "-c", "user.email=a@example.invalid", *arguments]
    environment = os.environ | {"GIT_COMMITTER_DATE": date}
    return subprocess.check_output(command, cwd=folder, env=environment, input=stdin, text=True).strip()


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A repository with one commit of the files that a build needs."""
    folder = tmp_path / "project"
    for name in FILES:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    # These tests may themselves run from an archive, where git has filled in the placeholder.
    script = folder / ".ci/version.py"
    archived = runpy.run_path(str(script))["ARCHIVED"]
    script.write_text(script.read_text().replace(archived, "$Format:%ct$"))
    git(folder, "init", "--quiet")
    git(folder, "add", ".")
    git(folder, "commit", "--quiet", "--message=Release")
    return folder


@pytest.fixture
def other(tmp_path: Path) -> Path:
    """An unrelated, older repository."""
    folder = tmp_path / "other"
    folder.mkdir()
    git(folder, "init", "--quiet")
    git(folder, "commit", "--quiet", "--allow-empty", "--message=Other", date="2021-03-04T05:06:00Z")
    return folder


def version(folder: Path) -> str:
    return str(runpy.run_path(str(folder / ".ci/version.py"))["version"]())


def build(folder: Path, target: str) -> Path:
    command = [sys.executable, "-m", "hatchling", "build", "-t", target]
    subprocess.run(command, cwd=folder, check=True, capture_output=True)
    (built,) = (folder / "dist").iterdir()
    return built


def test_a_checkout_has_the_minute_of_its_commit_in_utc(project: Path) -> None:
    assert version(project) == VERSION


def test_a_signed_commit_with_show_signature(project: Path, tmp_path: Path) -> None:
    gpg = tmp_path / "gpg"
    gpg.write_text("#!/bin/sh\ncat >/dev/null\necho 'gpg: Good signature' >&2\n")
    gpg.chmod(0o755)
    headers, _, message = git(project, "cat-file", "commit", "HEAD").partition("\n\n")
    signature = "gpgsig -----BEGIN PGP SIGNATURE-----\n \n AAAA\n -----END PGP SIGNATURE-----"
    commit = f"{headers}\n{signature}\n\n{message}\n"
    signed = git(project, "hash-object", "-t", "commit", "-w", "--stdin", stdin=commit)
    git(project, "update-ref", "HEAD", signed)
    git(project, "config", "gpg.program", str(gpg))
    git(project, "config", "log.showSignature", "true")
    assert "Good signature" in git(project, "log", "-1", "--format=%ct")
    assert version(project) == VERSION


def test_a_worktree_has_the_version_of_its_own_commit(project: Path, tmp_path: Path) -> None:
    git(project, "worktree", "add", "--quiet", "--detach", str(tmp_path / "worktree"))
    git(project, "commit", "--quiet", "--allow-empty", "--message=Later", date="2025-01-02T03:04:00Z")
    assert (version(tmp_path / "worktree"), version(project)) == (VERSION, "2025.01.02.0304")


def test_an_archive_keeps_its_version_inside_another_repository(project: Path, other: Path) -> None:
    git(project, "archive", f"--output={other / 'course.zip'}", "HEAD")
    with zipfile.ZipFile(other / "course.zip") as archive:
        archive.extractall(other / "course")
    assert version(other / "course") == VERSION


def test_a_plain_copy_inside_another_repository_has_the_current_time(
    project: Path, other: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(project, other / "course", ignore=shutil.ignore_patterns(".git"))
    monkeypatch.setattr(time, "time", lambda: 2_000_000_000.0)
    assert version(other / "course") == "2033.05.18.0333"


def test_git_dir_of_another_repository_is_ignored(
    project: Path, other: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Git hooks run with GIT_DIR set."""
    monkeypatch.setenv("GIT_DIR", str(other / ".git"))
    assert version(project) == VERSION


@pytest.mark.slow
def test_the_solutions_package_has_the_same_version(project: Path) -> None:
    assert build(project / "grading", "wheel").name.startswith(f"labkit_solutions-{NORMALIZED}-")


@pytest.mark.slow
def test_a_wheel_built_from_the_sdist_has_the_same_version(project: Path, other: Path) -> None:
    with tarfile.open(build(project, "sdist")) as archive:
        for member in archive.getmembers():
            content = archive.extractfile(member)
            assert content is not None
            (other / member.name).parent.mkdir(parents=True, exist_ok=True)
            (other / member.name).write_bytes(content.read())
    assert build(other / f"labkit-{NORMALIZED}", "wheel").name.startswith(f"labkit-{NORMALIZED}-")
