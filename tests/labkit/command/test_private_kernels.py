"""The kernels of ``labkit lab`` listen where no other user can connect."""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from jupyter_client.blocking import BlockingKernelClient

from labkit.command import server as jupyter
from tests.testkit.course_files import ROOT
from tests.testkit.jupyter_servers import Server, serving, write
from tests.testkit.served_stores import eventually

START = "import sys; from labkit.command.server import Path, start; start(Path.cwd(), sys.argv[1:])"


@contextmanager
def kernel_of(server: Server, home: Path) -> Iterator[tuple[str, dict[str, Any]]]:
    """Start a kernel, and yield its address in the REST API and its connection file's contents."""
    kernel = json.loads(server.request("/api/kernels", {}, method="POST"))["id"]
    try:
        file = home / f".local/share/jupyter/runtime/kernel-{kernel}.json"
        yield f"/api/kernels/{kernel}", json.loads(file.read_bytes())
    finally:
        server.request(f"/api/kernels/{kernel}", {}, method="DELETE")


def runs_code(connection: dict[str, Any]) -> bool:
    client = BlockingKernelClient()
    client.load_connection_info(connection)
    client.start_channels(hb=False)
    try:
        return bool(client.execute("1", reply=True, timeout=120)["content"]["status"] == "ok")
    finally:
        client.stop_channels()


@pytest.mark.slow
def test_kernels_have_private_sockets_despite_long_paths_and_restarts(tmp_path: Path) -> None:
    home = tmp_path / ("long" * 30)
    home.mkdir()
    with serving([sys.executable, "-c", START], home, PYTHONPATH=str(ROOT), TMPDIR=str(home)) as server:
        with kernel_of(server, home) as (address, first), kernel_of(server, home) as (_, second):
            folders = {Path(connection["ip"]).parent for connection in (first, second)}
            assert first["transport"] == "ipc"
            assert [folder.stat().st_mode & 0o777 for folder in folders] == [0o700, 0o700]
            assert runs_code(first)
            server.request(f"{address}/restart", {}, method="POST")
            assert runs_code(first)
            assert runs_code(second)
        server.request("/api/shutdown", {}, method="POST")
        eventually(lambda: not any(folder.exists() for folder in folders))


@pytest.mark.slow
@pytest.mark.parametrize("setting", [{"transport": "tcp"}, {"ip": "127.0.0.1"}])
def test_the_users_choice_of_tcp_wins(setting: dict[str, str], tmp_path: Path) -> None:
    write(tmp_path / ".jupyter/jupyter_server_config.json", {"KernelManager": setting})
    with (
        serving([sys.executable, "-c", START], tmp_path, PYTHONPATH=str(ROOT)) as server,
        kernel_of(server, tmp_path) as (_, connection),
    ):
        assert (connection["transport"], connection["ip"]) == ("tcp", "127.0.0.1")
        assert runs_code(connection)


@pytest.mark.slow
def test_the_arguments_for_windows_encrypt_tcp(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        arguments = jupyter.arguments(tmp_path)
    with (
        serving([sys.executable, "-m", "jupyterlab", *arguments], tmp_path, PYTHONPATH=str(ROOT)) as server,
        kernel_of(server, tmp_path) as (_, connection),
    ):
        assert connection["transport"] == "tcp"
        assert connection["curve_publickey"]
        assert runs_code(connection)
