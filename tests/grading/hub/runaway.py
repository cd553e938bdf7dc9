"""Assertions that the hub's memory limit stops a cell that keeps allocating memory."""

LIMIT = "1.5G"
NOTICE = "Out of memory: the hub killed your largest process"
RUNAWAY = """
import time
hoard = []
while len(hoard) < 200:  # stop at 2 GB, which protects the test machine if the limit does not work
    hoard.append(b"x" * 10_000_000)
    time.sleep(0.02)
del hoard
print("It", "survived")
"""
IN_A_CHILD = f"import subprocess, sys; print(subprocess.run([sys.executable, '-c', {RUNAWAY!r}]).returncode)"
ELECT = 'await cluster.until(lambda: all_follow(cluster, "{}", {}))'


def check_runaway_among_clusters(machine, students, folder):
    """Check that an out-of-memory kill of one student's kernel leaves another student's cluster running.

    Both students must have lab 00 open.
    """
    me, other = students[:2]
    for student in (me, other):
        student.evaluate("0", "cluster = start_cluster(Crew, nodes=3)\n" + ELECT.format("n1", "('n2', 'n3')"))
    before = _long_lived(machine, other)
    assert len(before) >= 4, before
    check_runaway(machine, me, folder)
    assert not (lost := before - _long_lived(machine, other)), lost
    assert other.evaluate("[cluster.is_up(node) for node in ('n1', 'n2', 'n3')]") == [True] * 3
    failover = "cluster.crash('n1')\n" + ELECT.format("n2", "('n2', 'n3')")
    assert other.run_cell(failover + "\ncluster.close(); print('elected')") == "elected\n"


def check_runaway(machine, student, folder):
    """Check that the student sees why a process was killed, and that their Jupyter server keeps running."""
    (server,) = (one for one in _long_lived(machine, student) if "labkit-singleuser" in one.command)
    output = student.run_cell(IN_A_CHILD)
    assert (NOTICE in output, "-9" in output) == (True, True), output

    student.start_cell(RUNAWAY)
    title = student.page.locator(".jp-Dialog-header:not(:empty)")  # the dialog's title is empty at first
    outcome = title.or_(student.page.get_by_text("It survived")).first.inner_text()
    assert "Kernel Restarting" in outcome, outcome
    student.page.locator(".jp-Dialog .jp-mod-accept").click()
    notice = student.page.locator(".jp-NotebookPanel:visible .jp-Cell").first.get_by_text(NOTICE)
    assert "may use 1.5 GB" in notice.inner_text()
    student.page.screenshot(path=folder / "out_of_memory.png")
    student.finish_cell()

    assert student.run_cell("print('hoard' in globals())") == "False\n", "a new kernel, and no second notice"
    assert server in machine.processes()


def _long_lived(machine, student):
    """Return the student's server, kernel and Ray daemon processes.

    Ray's workers are excluded, because they start, exit and change their names during normal operation.
    """
    words = ("/labkit-singleuser ", "-m ipykernel_launcher ", "/raylet/raylet ", "/gcs_server ")
    processes = machine.processes(machine.uid(student.name))
    return {one for one in processes if any(word in one.command for word in words)}
