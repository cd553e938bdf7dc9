"""Run ``labkit serve`` on a student's folder, with redis-py clients."""

import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import redis

from grading.content.course import ROOT, open_lab
from tests.testkit.project_folders import program_of, student_folder


def solved(course, lab_id, *edits):
    """Put a lab with its edited reference solution into `course`, and return the lab's folder."""
    lab = open_lab(lab_id)
    if lab.project:
        return student_folder(lab, course, edited(program_of(lab), edits))
    for needed in ("labs/09_raft", "grading/labs/09_raft", f"labs/{lab.name}"):
        folder = shutil.copytree(ROOT / needed, course / needed)
    for number, (name, text) in enumerate(lab.notebooks(solved=True).items()):
        (folder / name).write_text(text if number else edited(text, edits), encoding="utf-8")
    return folder


def edited(text, edits):
    for old, new in edits:
        assert old in text
        text = text.replace(old, new)
    return text


def eventually(condition, timeout_s=120):
    deadline = time.monotonic() + timeout_s
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return result


class Served:
    def __init__(self, process, scratch):
        self.process = process
        self.socket = str(scratch / "socket")
        self._log = scratch / "output"

    @property
    def output(self):
        return self._log.read_text()

    def client(self, **options):
        return redis.Redis(unix_socket_path=self.socket, protocol=2, **options)

    def finish(self):
        """Press Ctrl-C, and return the exit status."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(120)


@contextmanager
def serving(folder, *arguments, launcher="subprocess"):
    """Yield the command once it is ready or has ended."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("LABKIT_")}
    with tempfile.TemporaryDirectory() as scratch, open(f"{scratch}/output", "w") as output:
        place = [] if "--port" in arguments else ["--socket", f"{scratch}/socket"]
        process = subprocess.Popen(
            [sys.executable, "-m", "labkit", "serve", *arguments, *place, "--launcher", launcher],
            cwd=folder,
            env=environment | {"PYTHONPATH": str(ROOT)},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        served = Served(process, Path(scratch))
        try:
            eventually(lambda: "Ready." in served.output or process.poll() is not None)
            yield served
        finally:
            process.kill()
            process.wait()
            print(served.output)


def leader(client, group=""):
    """Wait for a leader or primary, and return its name and process id."""

    def leaders():
        servers = client.info().items()
        return [
            (name, one["pid"])
            for name, one in servers
            if one["role"] in ("leader", "primary") and name.startswith(group)
        ]

    return eventually(leaders)[0]


@contextmanager
def unique_values(served, *, appends=True, clients=4, keys=10):
    """Read and write unique values in the background. Yield a function that waits for more successes."""
    stop, successes = threading.Event(), []

    def work(number):
        chance = random.Random(number)
        with served.client() as client:
            while not stop.is_set():
                key, value = f"k{chance.randrange(keys)}", f"{chance.getrandbits(48):x};"
                commands = [("GET", key), ("SET", key, value), ("APPEND", key, value)]
                with suppress(redis.ResponseError):
                    successes.append(client.execute_command(*chance.choice(commands[: 2 + appends])))

    def progress(count=200):
        goal = len(successes) + count
        eventually(lambda: len(successes) >= goal, 60)

    with ThreadPoolExecutor(clients) as pool:
        workers = pool.map(work, range(clients))
        try:
            yield progress
        finally:
            stop.set()
        list(workers)
