"""A week of a class on a real hub, using only the commands in docs/hub.md.

``make hub-test`` has three students, a fresh installation, labs 00 and 09a, TLS, the idle culler, and the
memory limit both with and without cgroups.
The short version has two students, borrows the course's dependencies, runs lab 00 and grades lab 01.
"""

import json
import os
import re
import subprocess
import sys
import sysconfig
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from grading.content.course import ROOT, open_lab
from grading.untrusted import sandbox
from tests.browser.installation import install
from tests.grading.hub.certificates import certificate
from tests.grading.hub.isolation import check_isolation
from tests.grading.hub.private_machine import HOMES, lacking, private_machine, wait_for
from tests.grading.hub.runaway import LIMIT, check_runaway, check_runaway_among_clusters
from tests.grading.hub.student_browser import Student, chromium_on
from tests.project.installed_grader import grader_wheel

pytestmark = [
    *(pytest.mark.slow, pytest.mark.browser, pytest.mark.ray),
    pytest.mark.skipif(bool(lacking()), reason=lacking()),
    pytest.mark.skipif(bool(sandbox.lacking()), reason="needs a sandbox for grading"),
]
FULL = bool(os.environ.get("LABKIT_HUB_FULL"))
NAMES = ["hub-ada", "hub-bob", "hub-cyd"][: 3 if FULL else 2]
PREFIX = "/srv/labkit"
LAB_00 = "00_start_here/00_start_here.ipynb"
LAB = open_lab("09" if FULL else "01")
NOTEBOOK = f"{LAB.name}/{next(iter(LAB.cells_by_notebook))}"
FIRST = next(iter(LAB.exercises))
CORRECTION = "Corrected on Tuesday."
TLS_URL = "https://127.0.0.1:8000"
WARNING = "Warning: the hub cannot fully limit students with cgroups"


def test_a_class_logs_in_works_gets_an_update_and_is_graded(tmp_path):
    grader = installed_grader(tmp_path)
    with private_machine(with_cgroups=True) as machine, chromium_on(machine, tmp_path) as browser:
        install_hub(machine, grader)
        rows = machine.run(grader, "hub", "add-users", *NAMES).stdout.split()
        students = [Student(browser, *row.split(",")) for row in rows]
        assert [student.name for student in students] == NAMES
        teacher = machine.run(grader, "hub", "add-users", "grace").stdout.strip().split(",")
        configure(machine, teachers='["grace"]')
        with running_hub(machine, grader, tmp_path, "--launcher", "ray"):
            log_in(students, tmp_path)
            check_cgroups(machine, tmp_path)
            assert teachers_access(Student(browser, *teacher)) == {"list": 200, "open": 403}
            refuse_others(machine, browser)
            run_lab_00(students)
            check_isolation(machine, students, grader)
            check_runaway_among_clusters(machine, students, tmp_path)
            solve_exercises(students)
            kill_a_server(machine, students[0], tmp_path)
            deliver_an_update(machine, grader, students[0])
            grade(machine, grader, tmp_path)
        assert [path for folder in machine.cgroups.values() for path in folder.glob("labkit-*")] == []
        if FULL:
            for student in students:
                student.page.goto("about:blank")
            machine.hide_cgroups()
            configure(machine, teachers="[]")
            options = ["--idle-minutes", "1", *certificate(tmp_path)]
            with running_hub(machine, grader, tmp_path, *options, stop="KILL"):
                assert WARNING in (tmp_path / "hub.log").read_text()
                assert teachers_access(Student(browser, *teacher, TLS_URL))["list"] == 403
                student = Student(browser, NAMES[1], students[1].password, TLS_URL)
                student.log_in()
                student.first_page()
                student.open(LAB_00)
                check_runaway(machine, student, tmp_path)
                cull_kernels(machine, student)
                cull(machine, student, tmp_path)
                student.start_server()  # so that a server is running when the hub is killed
                student.first_page()


def installed_grader(folder):
    folder.chmod(0o700)
    environment = install(folder)
    pip = [sys.executable, "-m", "pip", "--python", str(environment / "bin" / "python"), "install", "--quiet"]
    subprocess.run([*pip, "--no-deps", "--no-index", str(grader_wheel(folder))], check=True)
    return environment / "bin" / "labkit-grader"


def install_hub(machine, grader):
    """Install the hub. This is the only step with network access; later steps use only loopback."""
    if not FULL:
        borrow_dependencies(machine)
    machine.run(grader, "hub", "start", "--labs", LAB.id, "--install-only", online=True)
    machine.run(f"{PREFIX}/env/bin/python", "-I", "-c", "import psycopg, redis")  # for lab 22b


def configure(machine, teachers):
    """Write local_config.py, with the teacher's role from the documentation."""
    (role,) = re.findall(r"(?s)c\.JupyterHub\.load_roles.*?\n}\)\n", (ROOT / "docs/hub.md").read_text())
    config = (
        role.replace('["grace"]', teachers) + 'c.Spawner.args += ["--LabApp.expose_app_in_browser=True"]\n'
    )
    machine.path(f"{PREFIX}/hub/local_config.py").write_text(config)


def borrow_dependencies(machine):
    """Start from an environment that has this one's packages, so that pip adds only JupyterHub."""
    python = os.path.realpath(sys.executable)
    packages = Path(sysconfig.get_path("purelib")).relative_to(sys.prefix)
    script = f"""set -e; umask 022
        mkdir -p /srv/borrowed {PREFIX} && mkdir -m 700 {PREFIX}/hub
        mount --bind -o ro "$0" /srv/borrowed
        {python} -m venv {PREFIX}/env
        echo /srv/borrowed/{packages} > {PREFIX}/env/{packages}/borrowed.pth
        cp -r /srv/borrowed/etc /srv/borrowed/share {PREFIX}/env"""
    machine.run("sh", "-c", script, sys.prefix)


@contextmanager
def running_hub(machine, grader, folder, *options, stop="TERM"):
    """Run the hub. However it is stopped, no process may be left."""
    before, log = machine.processes(), folder / "hub.log"
    options = ("--memory-limit", LIMIT, *options)
    with log.open("wb") as output:
        hub = machine.start(grader, "hub", "start", *options, stdout=output, stderr=output)
    try:
        wait_for(lambda: "JupyterHub is now running" in log.read_text() or hub.poll() is not None, "the hub")
        assert hub.poll() is None
        assert "Installing" not in log.read_text()
        again = machine.run(grader, "hub", "start", "--port", "8100", check=False)
        assert (again.returncode, "already running" in again.stderr) == (2, True)
        yield
        (process,) = (one for one in machine.processes(0) if "-m jupyterhub --config" in one.command)
        machine.kill(process, stop)
        wait_for(lambda: machine.processes() == before, "all processes of the hub to end")
    finally:
        for path in [log, *machine.path(f"{PREFIX}/hub/logs").iterdir()]:  # pytest shows them on failure
            lines = [line for line in path.read_text().splitlines() if "] 200 GET " not in line]
            print(f"== {path.name}", *lines[-60:], sep="\n")
        hub.kill()
        hub.wait()


def log_in(students, folder):
    for student in students:
        student.log_in()
    for student in students:
        assert "Start →" in student.first_page()
    students[0].page.screenshot(path=folder / "first_page.png")
    text = students[0].terminal("labkit lab; echo seed=$PYTHONHASHSEED; ls ~/distributed-systems/labs")
    assert "already running on this hub" in text
    assert "seed=0" in text
    assert LAB.name in text
    assert "02_time" not in text, "labkit lab must not deliver unreleased labs"


def check_cgroups(machine, folder):
    """Either every student has a cgroup, or the hub has warned that they do not."""
    found = {path.name for path in machine.student_cgroups()}
    assert found == ({f"student-{name}" for name in NAMES} if machine.cgroups else set())
    assert (WARNING in (folder / "hub.log").read_text()) == (not machine.cgroups)


def teachers_access(teacher):
    """The HTTP statuses for the list of all servers, and for a student's server."""
    teacher.log_in("/hub/home")
    teacher.page.wait_for_url("**/hub/home")
    paths = {"list": "/hub/admin", "open": f"/user/{NAMES[0]}/lab"}
    statuses = {action: teacher.page.goto(teacher.url + path).status for action, path in paths.items()}
    teacher.page.close()
    return statuses


def refuse_others(machine, browser):
    machine.run("sh", "-c", "useradd -m hub-guest && echo hub-guest:right-password | chpasswd")
    for name, password in [(NAMES[0], "wrong-password"), ("hub-guest", "right-password")]:
        visitor = Student(browser, name, password)
        visitor.log_in()
        assert "Invalid username or password" in visitor.page.inner_text(".login_error")


def run_all(students):
    for student in students:
        student.start_run_all()
    return [student.finish_run_all() for student in students]


def run_lab_00(students):
    for student in students:
        student.open(LAB_00)
    for student, outputs in zip(students, run_all(students), strict=True):
        assert "n1 and n2 both claim to be the leader" in outputs
        assert student.evaluate("[following['n1'], following['n3']]") == ["n1", "n3"]


def solve_exercises(students):
    """Each student solves the first exercise, or all of 09a. The last one then breaks the first answer."""
    cells = list(LAB.exercises.values())[: 4 if FULL else 1]
    for student in students:
        student.save()
        student.open(NOTEBOOK)
        student.edit({LAB.ids[cell]: cell.solved for cell in cells})
    if FULL:
        for student, outputs in zip(students, run_all(students), strict=True):
            assert "✓" in outputs
            assert student.evaluate("tour.passed", "await tour.play()")
            assert student.evaluate("__import__('ray').is_initialized()")
    does_nothing = cells[0].released.replace("raise NotImplementedError", "print")
    students[-1].edit({LAB.ids[cells[0]]: does_nothing})
    for student in students:
        student.save()


def wait_until_nothing_is_left(machine, name):
    uid = machine.uid(name)
    wait_for(lambda: not machine.processes(uid), f"the processes of {name} to end")
    wait_for(lambda: not any(name in one.command for one in machine.processes(0)), "the supervisor to end")
    folders = ["/tmp", "/var/tmp", "/dev/shm"]
    assert machine.run("find", *folders, "-maxdepth", "2", "-uid", uid, check=False).stdout == ""


def kill_a_server(machine, student, folder):
    student.terminal("setsid -f sleep 9999; touch /tmp/left /var/tmp/left /dev/shm/left")
    student.page.goto("about:blank")
    processes = machine.processes(machine.uid(student.name))
    assert any(one.command.startswith("sleep 9999") for one in processes)
    (server,) = (one for one in processes if "labkit-singleuser" in one.command)
    machine.kill(server)
    wait_until_nothing_is_left(machine, student.name)
    wait_for(lambda: f"Removing user {student.name}" in (folder / "hub.log").read_text(), "the hub to notice")


def deliver_an_update(machine, grader, student):
    """The instructor corrects the notebook and releases lab 02, while the hub runs."""
    source = min(grader.parents[1].glob(f"lib/*/site-packages/grading/labs/{LAB.name}/**/source.py"))
    source.write_text(source.read_text().replace("\n# > ", f"\n# > {CORRECTION} ", 1))
    # The package has changed without a new version, which the instructor has to confirm.
    machine.run(grader, "handout", f"{PREFIX}/course", "--labs", "02", "--replace")
    student.start_server()
    student.first_page()
    labs = machine.path(f"{HOMES}/{student.name}/distributed-systems/labs")
    assert (labs / "02_time_and_order" / "02a_clocks.ipynb").is_file()
    cells = ["".join(cell["source"]) for cell in json.loads((labs / NOTEBOOK).read_text())["cells"]]
    assert CORRECTION in cells[0]
    assert LAB.exercises[FIRST].solved in cells
    assert {path.stat().st_uid for path in labs.parent.rglob("*")} == {machine.uid(student.name)}


def grade(machine, grader, folder):
    machine.run(grader, "collect", HOMES, "--to", folder / "submitted", "--lab", LAB.id)
    machine.run(grader, "grade", folder / "submitted", "--out", folder / "grades", "--budget", "small")
    records = json.loads((folder / "grades" / "grades.json").read_text())
    passed = {one["student"]: one["questions"][FIRST]["points"] > 0 for one in records}
    assert passed == {name: name != NAMES[-1] for name in NAMES}


def cull_kernels(machine, student):
    """An idle kernel is shut down although its notebook is open and the server is in use."""
    uid = machine.uid(student.name)

    def is_culled():
        assert student.status_of(f"/user/{student.name}/api/contents") == 200
        time.sleep(1)
        return not any("ipykernel" in one.command for one in machine.processes(uid))

    assert not is_culled()
    wait_for(is_culled, "the idle kernel to be shut down")


def cull(machine, student, folder):
    student.terminal("setsid -f sleep 9999; touch /tmp/left")
    student.page.goto("about:blank")
    assert machine.processes(machine.uid(student.name))
    wait_until_nothing_is_left(machine, student.name)
    wait_for(lambda: f"User {student.name} server took" in (folder / "hub.log").read_text(), "the hub")
    assert f"Culling server {student.name}" in (folder / "hub.log").read_text()
