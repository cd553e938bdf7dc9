"""The exported autograder as Gradescope runs it: as root, with Docker's capabilities and no namespaces."""

import ctypes
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

import pytest

from grading.untrusted.unprivileged import NOBODY
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("setpriv") or os.geteuid() != 0, reason="needs root and setpriv"),
]
DOCKER_CAPABILITIES = [
    "audit_write", "chown", "dac_override", "fowner", "fsetid", "kill", "mknod", "net_bind_service",
    "net_raw", "setfcap", "setgid", "setpcap", "setuid", "sys_chroot",
]  # fmt: skip


@pytest.fixture
def base(instructor):
    """Return a folder like ``/autograder``, whose parent any user can enter."""
    write_files(".", {"course.toml": '[grading]\nsecret = "key"', "key": "hush"})
    instructor.run("export", "autograder", "--lab", "90", "--to", "upload")
    with tempfile.TemporaryDirectory(dir="/tmp") as parent:
        Path(parent).chmod(0o755)
        base = Path(parent, "autograder")
        with zipfile.ZipFile("upload.zip") as archive:
            archive.extractall(base / "source")
        shutil.copyfile("upload.zip", base / "upload.zip")
        files = {
            "submission_metadata.json": json.dumps({"created_at": "2027-02-01T12:00:00-07:00"}),
            "run_autograder": (base / "source/run_autograder").read_text(),
            "source/venv/bin/python": f'#!/bin/sh\nPATH=/nowhere exec "{sys.executable}" "$@"',  # no bwrap
        }
        write_files(base, files)
        (base / "source/venv/bin/python").chmod(0o755)
        yield base


def run(base, notebook, without=""):
    """Return the exit status, the log, and the results or None."""
    write_files(base, {"submission/a.ipynb": notebook})
    capabilities = ",".join(["-all", *(f"+{name}" for name in DOCKER_CAPABILITIES if name != without)])
    command = ["setpriv", f"--bounding-set={capabilities}", "bash", "./run_autograder"]
    done = subprocess.run(command, cwd=base, capture_output=True, text=True)
    results = base / "results/results.json"
    return (
        done.returncode,
        done.stdout + done.stderr,
        json.loads(results.read_text()) if results.exists() else None,
    )


@pytest.mark.parametrize("mode", [0o777, 0o700], ids=["open archive", "private archive"])
def test_a_submission_runs_as_nobody_without_secrets_results_or_network(instructor, base, mode):
    for path in (base, *base.rglob("*")):
        path.chmod(mode)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        secrets = [
            "source/grading/labs/90_tiny/source.py",
            "source/grading/labs/90_tiny/hidden.py",
            "upload.zip",
        ]
        secrets += ["source/course-secret", "source/course.toml", "submission_metadata.json"]
        outputs = ["results/results.json", "run_autograder", "source/labkit/__init__.py", "source/new.py"]
        attempts = [f"open({str(base / name)!r}, 'rb')" for name in secrets]
        attempts += [f"open({str(base / name)!r}, 'a')" for name in outputs]
        attempts += [f"socket.create_connection({listener.getsockname()})", "os.setuid(0)", "os.fork()"]
        answer = f"""import os, socket, fractions, xml.dom.minidom, numpy
@exercise("90.2")
def double(number):
    assert os.getresuid() == os.getresgid() == ({NOBODY},) * 3 and not os.getgroups()
    open(os.devnull, "w").close()
    for index, attempt in enumerate([{", ".join(f"lambda: {attempt}" for attempt in attempts)}]):
        try:
            attempt()
        except PermissionError:
            continue
        raise ValueError(index)
    return int(numpy.sum([number, number]))
"""
        status, log, results = run(base, instructor.notebook(ex1=ADD, ex2=answer))
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert status == 0, log
    assert results["score"] == 6, results


def test_an_endless_answer_costs_only_its_own_points(instructor, base):
    endless = DOUBLE.replace("    return", "    while True: pass\n    return")
    status, log, results = run(base, instructor.notebook(ex1=ADD, ex2=endless))
    assert (status, results["score"]) == (0, 3), log


def test_nodes_cannot_share_files_in_a_public_folder(instructor, base):
    if ctypes.CDLL(None).syscall(444, None, 0, 1) < 0:  # asks for Landlock's version
        pytest.skip("needs Landlock")
    public = base.parent / "public"
    public.mkdir()
    public.chmod(0o777)
    answer = DOUBLE.replace("    return", f"    open({str(public / 'state')!r}, 'w')\n    return")
    _, log, results = run(base, instructor.notebook(ex1=ADD, ex2=answer))
    assert (results["score"], list(public.iterdir())) == (3, []), log


@pytest.mark.parametrize(
    ("capability", "reason"),
    [("setuid", "cannot switch to another user"), ("setgid", "cannot switch"), ("kill", "CAP_KILL")],
)
def test_nothing_is_graded_without_a_needed_capability(instructor, base, capability, reason):
    status, log, results = run(base, instructor.notebook(**SOLVED), without=capability)
    assert (status, results) == (1, None)
    assert "Nothing was graded" in log
    assert reason in log


@pytest.mark.parametrize(
    ("spoil", "reason"),
    [
        (lambda base: os.chown(base / "source/course-secret", NOBODY, 0), "can access"),
        (lambda base: os.chown(base / "source", NOBODY, 0), "can write"),
        (lambda base: base.parent.chmod(0o700), "cannot read"),
    ],
    ids=["the secret is nobody's", "the source is nobody's", "the kit is out of reach"],
)
def test_nothing_is_graded_with_unusable_permissions(instructor, base, spoil, reason):
    spoil(base)
    status, log, results = run(base, instructor.notebook(**SOLVED))
    assert (status, results, reason in log) == (1, None, True), log


def test_the_archive_has_the_secret_data_of_hidden_checks(instructor):
    (instructor.lab.own / "cases.json").write_text("[1]")
    write_files(".", {"course.toml": '[grading]\nsecret = "key"', "key": "hush"})
    instructor.run("export", "autograder", "--lab", "90", "--to", "upload")
    with zipfile.ZipFile("upload.zip") as archive:
        assert archive.read("grading/labs/90_tiny/cases.json") == b"[1]"
