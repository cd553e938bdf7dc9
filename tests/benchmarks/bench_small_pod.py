"""Run solved labs as a student in a small pod on a large host, and report their peak memory and threads.

The installed package's JupyterLab runs as the user nobody, in a new memory cgroup below this process's own. A
preloaded library reports 64 cores. Every tour is played, and a lab's kernels stay open until its end.

This needs root, cgroups v1, a C compiler, and a Python installation that every user can read.
"""

import argparse
import json
import os
import re
import secrets
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import nbformat
from jupyter_client.blocking import BlockingKernelClient

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from grading.authoring.kernel_setup import course_copy
from grading.content.course import open_lab
from labkit.cluster.processes import limits
from tests.browser.installation import install
from tests.testkit.direct_http import fetch
from tests.testkit.network_namespace import loopback_only
from tests.testkit.ray_runs import eventually

TIMEOUT_S = 900
TOKEN = secrets.token_hex()
MANY_CORES = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>
int get_nprocs(void) { return 64; }
int sched_getaffinity(int pid, size_t size, void *set) { memset(memset(set, 0, size), 255, 8); return 0; }
long sysconf(int name) {
    if (name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF) return 64;
    return ((long (*)(int))dlsym(RTLD_NEXT, "sysconf"))(name);
}
"""
FIRST_CELL = "import labkit, os; assert 'site-packages' in labkit.__file__ and os.cpu_count() == 64"
FOLLOW_UPS = {
    r"^tour = await": "for _step in tour._script.steps: await tour.next()\nassert tour.passed, tour",
    r"^on_ray = cap_explorer": "on_ray._play_through()",
    r'^check(_project)?\("[^"]*"\)\Z': "assert Out[max(Out)].is_correct, Out[max(Out)]",
}
"""The code that clicks through or verifies the result of a cell, by a pattern for that cell."""


@contextmanager
def measured_cgroup(megabytes: int) -> Iterator[Path]:
    """Yield a new memory cgroup. Afterwards, print its peak usage and remove it."""
    group = next(limits._cgroup_folders("memory")) / f"labkit-pod-{os.getpid()}"
    group.mkdir()
    samples = [(0, 0)]
    stopped = threading.Event()

    def tasks() -> int:
        return len((group / "tasks").read_text().split())

    def sample() -> None:
        while not stopped.wait(0.1):
            samples.append((limits._used_bytes(group, limits.MEMORY_FILES[-1]), tasks()))

    threading.Thread(target=sample).start()
    try:
        (group / "memory.limit_in_bytes").write_text(f"{megabytes}M")
        yield group
    finally:
        stopped.set()
        memory, threads = map(max, zip(*samples, strict=True))
        with_cache = int((group / "memory.max_usage_in_bytes").read_text())
        kills = (group / "memory.oom_control").read_text().splitlines()[-1]
        print(f"peak: {memory >> 20} MB ({with_cache >> 20} MB with page cache), {threads} threads, {kills}")
        eventually(lambda: not tasks(), 60)
        group.rmdir()


@contextmanager
def jupyter_server(tools: Path, home: Path, group: Path, threads: int) -> Iterator[None]:
    """Run JupyterLab on the course in `home`."""
    subprocess.run(["chown", "-R", "nobody", home], check=True)
    environment = {
        "HOME": str(home),
        "PATH": f"{tools}/venv/bin:{os.defpath}",
        "LD_PRELOAD": str(tools / "cores.so"),
        "JUPYTER_TOKEN": TOKEN,
        "JUPYTER_PATH": f"{sys.prefix}/share/jupyter",
        "JUPYTERLAB_DIR": f"{sys.prefix}/share/jupyter/lab",
    }
    command = (
        f"echo $$ > {group}/cgroup.procs && exec prlimit --nproc={threads} "
        "setpriv --reuid=nobody --regid=nogroup --clear-groups "
        "labkit lab --no-browser --ip=127.0.0.1 --port=8888 --log-level=ERROR"
    )
    with subprocess.Popen(command, shell=True, cwd=home, env=environment, stdin=subprocess.DEVNULL) as server:
        try:
            assert eventually(is_up, 120)
            yield
        finally:
            server.terminate()


def request(path: str, body: bytes | None = None) -> bytes:
    return fetch(urllib.request.Request(f"http://127.0.0.1:8888{path}?token={TOKEN}", body), TIMEOUT_S)


def is_up() -> bool:
    with suppress(OSError):
        return bool(request("/api/status"))
    return False


def run_cells(folder: Path, cells: list[str]) -> None:
    """Run cells in a new kernel, and print the output that mentions Ray."""
    started = json.loads(request("/api/kernels", json.dumps({"path": folder.name}).encode()))
    (file,) = folder.parents[1].rglob(f"kernel-{started['id']}.json")
    kernel = BlockingKernelClient()
    kernel.load_connection_file(str(file))
    kernel.start_channels()
    kernel.wait_for_ready(TIMEOUT_S)

    def show(message: dict) -> None:
        if "Ray" in (text := message["content"].get("text", "")):
            print(f"  {text.strip()}")

    for cell in cells:
        follow_ups = [code for pattern, code in FOLLOW_UPS.items() if re.search(pattern, cell, re.MULTILINE)]
        for code in (cell, *follow_ups):
            reply = kernel.execute_interactive(code, timeout=TIMEOUT_S, output_hook=show)["content"]
            if reply["status"] != "ok":
                print(f"  FAILED: {code}\n  {reply['ename']}: {reply['evalue']}")
    kernel.stop_channels()


def measure(lab_id: str, tools: Path, options: argparse.Namespace) -> None:
    """Run all notebooks of a lab in one server."""
    lab = open_lab(lab_id)
    notebooks = lab.notebooks(solved=True)
    with (
        course_copy(lab, list(notebooks)[-1]) as folder,
        measured_cgroup(options.megabytes) as group,
        jupyter_server(tools, folder.parents[1], group, options.threads),
    ):
        for name, text in notebooks.items():
            print(name)
            (folder / name).write_text(text)
            cells = [cell.source for cell in nbformat.reads(text, 4).cells if cell.cell_type == "code"]
            run_cells(folder, [FIRST_CELL, *cells, *options.then])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("labs", nargs="*", default=["00", "07", "25"])
    parser.add_argument("--megabytes", type=int, default=1024)
    parser.add_argument("--threads", type=int, default=4096, help="the value of ulimit -u")
    parser.add_argument("--then", action="append", default=[], help="a cell to run after each notebook")
    options = parser.parse_args()
    with loopback_only() as is_isolated, TemporaryDirectory() as temporary:
        assert is_isolated, "this benchmark needs root"
        tools = Path(temporary)
        tools.chmod(0o755)
        install(tools)
        compiler = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", tools / "cores.so"]
        subprocess.run(compiler, input=MANY_CORES, text=True, check=True)
        for lab_id in options.labs:
            measure(lab_id, tools, options)


if __name__ == "__main__":
    main()
