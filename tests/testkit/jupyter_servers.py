"""Real Jupyter servers for tests, each with its own home folder, reached over the REST API."""

import json
import os
import socket
import subprocess
import time
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.course.files.widget_state import VIEW
from tests.testkit.direct_http import fetch

TOKEN = "labkit-tests"
READY_S = 120
VIEWERS = "@jupyterlab/docmanager-extension:plugin", "defaultViewers"
SAVE_STATE = "@jupyter-widgets/jupyterlab-manager:plugin", "saveState"
OWN_HOOK = """
def mark(model, **_):
    model["content"]["metadata"]["marked"] = True
c.ContentsManager.pre_save_hook = mark
"""
"""A Jupyter config file that defines a user's own pre-save hook."""


def notebook(cell_id: str) -> dict[str, Any]:
    """Return a notebook with a formula and a widget output whose model no longer exists.

    `cell_id` determines whether the kit treats the notebook as a course notebook.
    """
    data = {VIEW: {"model_id": "dead"}, "text/plain": "a slider"}
    output = {"output_type": "display_data", "metadata": {}, "data": data}
    cells = [
        {"cell_type": "markdown", "id": "formula", "source": "$x^2$"},
        {"cell_type": "code", "id": cell_id, "source": "", "execution_count": 1, "outputs": [output]},
    ]
    cells = [cell | {"metadata": {}} for cell in cells]
    return {"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}


def write(path: Path, content: str | Mapping[str, Any]) -> None:
    """Write `content` to `path` as text or JSON, creating any missing parent folders."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))


def environment(home: Path) -> dict[str, str]:
    """Return environment variables that make Jupyter ignore the real user's files."""
    return {"PATH": os.environ["PATH"], "HOME": str(home)}


@dataclass(frozen=True)
class Server:
    """A running server."""

    url: str
    log: Path

    def request(self, path: str, body: Any = None, method: str = "PUT") -> str:
        """Send a GET request for `path`, or use `method` if `body` is given. Return the response text."""
        data, method = (None, "GET") if body is None else (json.dumps(body).encode(), method)
        request = urllib.request.Request(self.url + path, data, {"Authorization": f"token {TOKEN}"})
        request.method = method
        return fetch(request, READY_S).decode()

    def save(self, name: str, cell_id: str) -> tuple[bool, bool]:
        """Save a notebook. Return whether its widget output was preserved, and whether OWN_HOOK ran."""
        self.request(f"/api/contents/{name}", {"type": "notebook", "content": notebook(cell_id)})
        saved = json.loads(self.request(f"/api/contents/{name}"))["content"]
        return VIEW in saved["cells"][1]["outputs"][0]["data"], "marked" in saved["metadata"]

    def setting(self, plugin: str, name: str) -> Any:
        """Return the effective value of a JupyterLab setting."""
        found = json.loads(self.request(f"/lab/api/settings/{plugin}"))
        return found["settings"].get(name, found["schema"]["properties"][name]["default"])

    def page_config(self) -> dict[str, Any]:
        """Return the options that the server passes to JupyterLab's page."""
        after = self.request("/lab").partition('id="jupyter-config-data"')[2].partition(">")[2]
        return dict(json.loads(after.partition("</script>")[0]))


@contextmanager
def serving(command: Sequence[str | Path], home: Path, **variables: str) -> Iterator[Server]:
    """Run `command` in `home` as a server on a free loopback port until the block ends."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    options = ["--no-browser", "--allow-root", "--ip=127.0.0.1", f"--port={port}", "--port-retries=0"]
    server = Server(f"http://127.0.0.1:{port}", home / "server.log")
    with server.log.open("wb") as log:
        process = subprocess.Popen(
            [*command, *options, f"--IdentityProvider.token={TOKEN}"],
            cwd=home,
            env=environment(home) | variables,
            stdout=log,
            stderr=subprocess.STDOUT,
        )
    try:
        _wait_until_ready(server, process)
        yield server
    finally:
        process.kill()  # safe, because the server has no kernels that could be orphaned
        process.wait()


def _wait_until_ready(server: Server, process: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + READY_S
    while process.poll() is None and time.monotonic() < deadline:
        with suppress(OSError):
            server.request("/api/status")
            return
        time.sleep(0.1)
    raise AssertionError(f"The server did not start:\n{server.log.read_text()}")
