"""The course without a network: installing from a folder of wheels, as docs/installing.md describes.

The notebooks run offline in test_build.py and in the browser tests, through the ``offline`` fixtures.
"""

import os
import re
import socket
import subprocess
import sys
import venv
from pathlib import Path

import pytest

from tests.testkit.network_namespace import loopback_only

ROOT = Path(__file__).resolve().parents[2]
NEEDS_ROOT = "needs root for a network namespace; the notebooks were tested with the network available"
USE = """
import altair, jupyterlab, labkit_solutions, vl_convert
chart = altair.Chart(altair.Data(values=[{"x": 1}])).mark_point().encode(x="x:Q")
print(vl_convert.vegalite_to_svg(chart.to_dict())[:4])
"""


def test_an_offline_test_and_its_processes_have_only_a_loopback_interface() -> None:
    before = socket.if_nameindex()
    with loopback_only() as is_offline:
        if not is_offline:
            pytest.skip(NEEDS_ROOT)
        child = [sys.executable, "-c", "print(len(open('/proc/net/route').readlines()[1:]))"]
        assert subprocess.run(child, capture_output=True, text=True).stdout == "0\n", "no route leads out"
        assert "lo" in dict(socket.if_nameindex()).values()
        with socket.create_server(("127.0.0.1", 0)) as server:
            socket.create_connection(server.getsockname()).close()
        namespace = os.readlink("/proc/thread-self/ns/net")
    assert os.readlink("/proc/thread-self/ns/net") != namespace
    assert socket.if_nameindex() == before


def shell(command: str, folder: Path, environment: dict[str, str]) -> str:
    done = subprocess.run(command, shell=True, cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, f"{command}\n{done.stdout[-2000:]}{done.stderr[-2000:]}"
    return done.stdout


@pytest.mark.ray
@pytest.mark.slow
def test_the_course_installs_and_runs_from_a_folder_of_wheels(tmp_path: Path) -> None:
    with loopback_only() as is_offline:
        if not is_offline:
            pytest.skip(NEEDS_ROOT)
    section = (ROOT / "docs/installing.md").read_text(encoding="utf-8").partition("## Without a network")[2]
    collect, install = re.findall(r"```\n(.*?)\n```", section, re.DOTALL)[:2]
    here = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    shell(collect.replace(" wheels ", f" {tmp_path}/wheels "), ROOT, here)

    venv.create(tmp_path / "venv", symlinks=True, with_pip=True)
    there = {"PATH": f"{tmp_path}/venv/bin:{os.defpath}", "HOME": str(tmp_path), "LANG": "C.UTF-8"}
    with loopback_only():
        shell(f"{install} --no-compile", tmp_path, there)
        assert "starting Ray" in shell("labkit demo --launcher ray", tmp_path, there)
        (tmp_path / "use.py").write_text(USE)
        assert shell("python use.py", tmp_path, there) == "<svg\n"
