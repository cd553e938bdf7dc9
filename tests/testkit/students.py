"""A simulated student: a JupyterLab server, started by ``labkit lab``, with one kernel."""

import json
import os
import secrets
import socket
import subprocess
import sys
import urllib.request
from contextlib import suppress
from pathlib import Path
from typing import Any

from jupyter_client.blocking import BlockingKernelClient

from labkit.cluster.host.machine import send_signal, start_time
from tests.testkit.direct_http import fetch
from tests.testkit.ray_runs import ROOT, eventually

TIMEOUT_S = 600
LAB = "00_start_here"


class Student:
    """Creates `home`, starts JupyterLab on a copy of the course there, and runs cells in lab 00's folder."""

    def __init__(self, home: Path, **variables: str) -> None:
        home.mkdir()
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        self.home, self._url, self._token = home, f"http://127.0.0.1:{port}", secrets.token_hex()
        environment = {"HOME": str(home), "PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), **variables}
        options = ["--no-browser", "--ip=127.0.0.1", f"--port={port}", "--ServerApp.port_retries=0"]
        with (home / "log").open("wb") as log:
            self.server = subprocess.Popen(
                [sys.executable, "-m", "labkit", "lab", str(home / "course"), *options],
                cwd=home,
                env=environment | {"JUPYTER_TOKEN": self._token, "LANG": "C.UTF-8"},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self._kernel = BlockingKernelClient()

    def open_notebook(self) -> list[str]:
        """Wait for the server, open lab 00 as a browser would, and return its code cells."""
        assert eventually(self._is_up, TIMEOUT_S), (self.home / "log").read_text()
        self._request("/lab")
        cells = json.loads(self._request(f"/api/contents/{LAB}/{LAB}.ipynb"))["content"]["cells"]
        kernel = json.loads(self._request("/api/kernels", {"path": LAB}))
        (file,) = self.home.rglob(f"kernel-{kernel['id']}.json")
        self._kernel.load_connection_file(str(file))
        self._kernel.start_channels(hb=False)
        self._kernel.wait_for_ready(TIMEOUT_S)
        return [cell["source"] for cell in cells if cell["cell_type"] == "code"]

    def run(self, cell: str) -> str:
        """Run a cell, assert that it succeeded, and return its printed output."""
        messages: list[Any] = []
        reply = self._kernel.execute_interactive(cell, timeout=TIMEOUT_S, output_hook=messages.append)
        assert reply["content"]["status"] == "ok", reply["content"]
        return "".join(one["content"]["text"] for one in messages if one["msg_type"] == "stream")

    def processes(self) -> list[int]:
        """Return the pids of the server and of all processes that it started, including orphans.

        A process matches if its HOME variable is this student's home folder, or if its parent matches. The
        second rule finds Ray's workers, which overwrite their environment when they change their process
        title.
        """
        parents, found = {}, []
        for entry in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                parents[int(entry.name)] = int((entry / "stat").read_text().rpartition(")")[2].split()[1])
                if f"HOME={self.home}".encode() in (entry / "environ").read_bytes().split(b"\0"):
                    found.append(int(entry.name))
        for pid in found:
            found += [child for child, parent in parents.items() if parent == pid and child not in found]
        return [pid for pid in found if start_time(pid)]

    def close(self) -> None:
        """Kill the server, and then any of its processes that are still running."""
        if self._kernel.shell_port:
            self._kernel.stop_channels()
        self.server.kill()
        self.server.wait()
        eventually(lambda: not self.processes(), 30)
        for pid in self.processes():
            send_signal(pid, "SIGKILL")

    def _is_up(self) -> bool:
        assert self.server.poll() is None, (self.home / "log").read_text()
        with suppress(OSError):
            return bool(self._request("/api/status"))
        return False

    def _request(self, path: str, body: object = None) -> bytes:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self._url + path, data, {"Authorization": f"token {self._token}"})
        return fetch(request, TIMEOUT_S)
