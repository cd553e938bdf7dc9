"""``labkit-grader hub``: its options, its accounts, and the unsafe installations that it refuses."""

import os
import shutil
import sys
import zipfile

import pytest

from grading.__main__ import _parser
from grading.content.course import ROOT
from grading.hub import install
from grading.hub.command import listening_options, memory_limit
from grading.hub.wheel import write_wheel
from labkit.support.errors import CourseError
from tests.grading.hub.certificates import certificate
from tests.grading.hub.private_machine import HOMES, lacking, private_machine

pytestmark = pytest.mark.slow


def options(*words):
    return listening_options(_parser().parse_args(["hub", "start", *map(str, words)]))


def test_the_hub_listens_on_loopback_by_default(tmp_path):
    assert options()["url"] == "http://127.0.0.1:8000/"
    assert options("--ip", "::1")["url"] == "http://[::1]:8000/"
    assert options("--ip", "0.0.0.0", "--allow-http")["url"] == "http://0.0.0.0:8000/"
    assert options("--ip", "0.0.0.0", "--port", 443, *certificate(tmp_path))["url"] == "https://0.0.0.0:443/"


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--ip", "0.0.0.0"], "unencrypted"),
        (["--ip", "::"], "unencrypted"),
        (["--ip", ""], "not an IP address"),
        (["--port", "8081"], "uses itself"),
        (["--port", "70000"], "from 1 to 65535"),
        (["--ssl-cert", __file__], "needs both"),
        (["--ssl-cert", __file__, "--ssl-key", __file__], "not a PEM certificate"),
        (["--ssl-cert", "missing", "--ssl-key", "missing"], "No such file"),
    ],
)
def test_bad_listening_options_are_refused(words, message):
    with pytest.raises(CourseError, match=message):
        options(*words)


def test_memory_limits_are_converted_to_bytes():
    sizes = {"512M": 2**29, "2G": 2**31, "2 GiB": 2**31, "0.5gb": 2**29, "none": 0}
    assert {size: memory_limit(size) for size in sizes} == sizes


@pytest.mark.parametrize(
    "size", ["", "2", "0G", "-1G", "511M", "1025G", "1,5G", "nanG", "2T", "9" * 400 + "G"]
)
def test_a_bad_memory_limit_is_refused(size):
    with pytest.raises(CourseError, match="from 512M to 1024G"):
        memory_limit(size)


def test_the_students_wheel_is_reproducible_and_has_only_the_kit(tmp_path):
    first = write_wheel(tmp_path).read_bytes()
    assert write_wheel(tmp_path).read_bytes() == first
    with zipfile.ZipFile(write_wheel(tmp_path)) as wheel:
        names = wheel.namelist()
    assert "labkit/command/jupyter_settings/jupyter_lab_config.json" in names
    assert {name.split("/")[0].split("-")[0] for name in names} == {"labkit"}
    assert [name for name in names if name.endswith((".ipynb", ".pyc"))] == []


@pytest.fixture(scope="module")
def machine():
    if lacking():
        pytest.skip(lacking())
    with private_machine() as machine:
        for name in ("grading", "labkit", "labs"):  # a clone whose permissions the tests may change
            shutil.copytree(ROOT / name, machine.path(f"/srv/clone/{name}"))
        yield machine


def hub(machine, *words, clone_mode=0o700):
    machine.path("/srv/clone").chmod(clone_mode)
    command = ["env", "--chdir=/srv/clone", sys.executable, "-m", "grading", "hub", *words]
    return machine.run(*command, check=False)


def test_new_accounts_get_a_password_and_a_private_home_and_existing_ones_keep_theirs(machine):
    machine.run("useradd", "--password", "unchanged", "hub-old")
    rows = dict(
        row.split(",") for row in hub(machine, "add-users", "hub-new", "hub-old", "hub-new").stdout.split()
    )
    assert {name: len(password) for name, password in rows.items()} == {"hub-new": 19, "hub-old": 0}
    assert machine.run("getent", "group", "labkit-students").stdout.endswith(":hub-new,hub-old\n")
    assert "hub-old:unchanged:" in machine.path("/etc/shadow").read_text()
    assert machine.path(f"{HOMES}/hub-new").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize("name", ["root", "Ada", "a:b"])
def test_one_bad_name_changes_no_account(machine, name):
    before = machine.path("/etc/passwd").read_text()
    done = hub(machine, "add-users", "hub-first", name)
    assert (done.returncode, name in done.stderr) == (2, True)
    assert machine.path("/etc/passwd").read_text() == before


def test_the_hub_does_not_start_while_students_could_read_the_solutions(machine):
    done = hub(machine, "start", clone_mode=0o711)
    assert (done.returncode, "chmod 700 /srv/clone" in done.stderr) == (2, True)
    assert not machine.path("/srv/labkit").exists()


@pytest.mark.parametrize(
    ("mode", "message"),
    [(0o777, "other users can change"), (0o700, "cannot enter"), (0o755, "already contains other files")],
)
def test_an_unsuitable_prefix_is_left_unchanged(machine, mode, message):
    folder = machine.path(f"/srv/{mode}")
    folder.mkdir()
    folder.chmod(mode)
    (folder / "thesis.tex").touch()
    done = hub(machine, "start", "--prefix", f"/srv/{mode}")
    assert (done.returncode, message in done.stderr) == (2, True)
    assert os.listdir(folder) == ["thesis.tex"]


@pytest.mark.parametrize(("python", "is_kept"), [("older", False), ("removed", False), ("recent", True)])
def test_the_environment_is_replaced_only_if_its_python_is_unusable(tmp_path, monkeypatch, python, is_kept):
    layout = install.Layout(tmp_path)
    layout.state.mkdir()
    layout.python.parent.mkdir(parents=True)
    layout.python.with_name("pip").touch()
    (layout.environment / "lib/python3/site-packages/labkit/course").mkdir(parents=True)
    programs = {"older": shutil.which("false"), "removed": tmp_path / "gone", "recent": sys.executable}
    layout.python.symlink_to(programs[python])
    commands = []
    monkeypatch.setattr(install, "_shared_python", lambda _: sys.executable)
    monkeypatch.setattr(install, "_run", lambda command, advice: commands.append(command[3]))

    install.install_packages(layout, None)

    assert commands == (["pip", "pip"] if is_kept else ["venv", "pip", "pip"])


@pytest.mark.slow
def test_an_upgrade_does_not_install_code_through_an_older_hubs_link_to_the_handout(tmp_path, monkeypatch):
    layout = install.Layout(tmp_path)
    package = layout.environment / "lib/python3/site-packages/labkit"
    for folder in (layout.state, layout.course / "labs", layout.python.parent, package):
        folder.mkdir(parents=True)
    layout.python.symlink_to(sys.executable)
    layout.python.with_name("pip").touch()
    (package / "course").symlink_to(layout.course)

    def unpack_wheel(_layout, *arguments):
        if "--force-reinstall" in arguments:
            shutil.unpack_archive(arguments[-1], package.parent, "zip")

    monkeypatch.setattr(install, "_pip_install", unpack_wheel)

    install.install_packages(layout, None)

    assert os.listdir(layout.course) == ["labs"]
    assert (package / "course/__init__.py").is_file()
    assert (package / "course/bundled").readlink() == layout.course
