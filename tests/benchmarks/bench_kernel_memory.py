"""The memory of a kernel that repeats a check or an own test 1,000 times.

    python tests/benchmarks/bench_kernel_memory.py [WORKLOAD ...]

Each workload runs in a real kernel, in a copy of the course, after the cells of the solved notebook 09a. Each
round edits a cell, runs it, and then runs the check or test. The figure is the kernel's resident set size,
without a forced garbage collection. From round 300 to round 1,000, it must grow by less than 20 MB.
"""

import sys
from pathlib import Path

import nbformat
import psutil
from jupyter_client.manager import start_new_kernel

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.kernel_setup import course_copy, environment  # noqa: E402
from grading.content.course import open_lab  # noqa: E402
from labkit.course.files.cell_kinds import kind_of  # noqa: E402
from labkit.course.files.cells import PROGRAM_KINDS  # noqa: E402

FIRST, LAST = 300, 1_000
GROWTH_MAX_MB = 20
PROTOCOL = """
import labkit

@labkit.message
class Token:
    hops: int

class Ring(labkit.Node):
    def on_start(self):
        self.send(self.peers[0], Token(20))

    def on_message(self, source, token):
        if token.hops:
            self.send(source, Token(token.hops - 1))
"""


def passing(answer):
    return answer.id, answer.source, 'assert check("9.1")'


def failing(answer):
    return (
        answer.id,
        answer.source.replace('"""\n    ', '"""\n    return\n    '),
        'assert check("9.1").has_failed',
    )


def own_test(_answer):
    return "own", PROTOCOL, "run = labkit.simulate(Ring, 3)\nsearch = labkit.model_check(Ring, 2)"


WORKLOADS = {workload.__name__: workload for workload in (passing, failing, own_test)}


def run_cell(client, id, source):
    request = client.session.msg(
        "execute_request", {"code": source, "silent": False}, metadata={"cellId": id}
    )
    client.shell_channel.send(request)
    reply = client.get_shell_msg()["content"]
    assert reply["status"] == "ok", reply
    while client.get_iopub_msg()["content"].get("execution_state") != "idle":
        pass


def megabytes(workload):
    """Return the kernel's memory after each round."""
    lab = open_lab("09")
    name, text = next(iter(lab.notebooks(solved=True).items()))
    cells = [cell for cell in nbformat.reads(text, as_version=4).cells if kind_of(cell.id) in PROGRAM_KINDS]
    id, source, test = workload(next(cell for cell in cells if '@exercise("9.1"' in cell.source))
    with (
        course_copy(lab, name, new_learner=False, link_other_labs=True) as folder,
        environment(strict=False, cluster="recorded", record=False, budget="public"),
    ):
        manager, client = start_new_kernel(cwd=str(folder), extra_arguments=["--log-level=ERROR"])
        try:
            for cell in cells:
                run_cell(client, cell.id, cell.source)
            sizes = []
            for number in range(LAST):
                run_cell(client, id, f"{source}\nEDIT = {number}")
                run_cell(client, "test", test)
                sizes.append(psutil.Process(manager.provisioner.pid).memory_info().rss / 1e6)
            return sizes
        finally:
            client.stop_channels()
            manager.shutdown_kernel(now=True)


def main(names):
    growths = []
    for name in names:
        sizes = megabytes(WORKLOADS[name])
        growths.append(sizes[-1] - sizes[FIRST - 1])
        samples = ", ".join(f"{size:.0f}" for size in sizes[99::100])
        print(
            f"{name}: {growths[-1]:+.1f} MB from round {FIRST} to {LAST}; every 100 rounds: {samples}",
            flush=True,
        )
    return max(growths) >= GROWTH_MAX_MB


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or WORKLOADS))
