"""Starting Ray sends no requests outside the machine, not even to detect its environment."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.ray
ROOT = Path(__file__).resolve().parents[4]

ALONE = """
import fcntl, http.server, os, socket, struct, sys, threading, time
sys.path.insert(0, {root!r})
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
with socket.socket() as any_socket:  # this namespace has the loopback only, and it is down
    fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sh", b"lo", IFF_UP))

asked = []
class Proxy(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        asked.append(self.path)
        self.send_error(403)
    do_PUT = do_POST = do_HEAD = do_CONNECT = do_GET
    log_message = lambda *_given: None

proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
threading.Thread(target=proxy.serve_forever, daemon=True).start()
for name in ("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY"):
    os.environ[name] = f"http://127.0.0.1:{{proxy.server_port}}"
os.environ["no_proxy"] = os.environ["NO_PROXY"] = "127.0.0.1,localhost"

from labkit.cluster import Cluster
from labkit.cluster.processes import ray_start
from labkit.nodes.system import System
from tests.testkit.cluster_programs import Beat
{before}
with Cluster(Beat, System.of(2, "Beat")) as cluster:
    time.sleep(5)
    print()
    print("asked:", *sorted(set(asked)))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "is_asked"),
    [("", False), ("ray_start.EXTRAS = ()", True)],
    ids=["as it is", "with Ray's own extras"],
)
def test_a_cluster_contacts_nothing_outside_the_machine(before: str, is_asked: bool, tmp_path: Path) -> None:
    """All of Ray's requests go to the test's proxy, in a network namespace with no external route."""
    alone = ["unshare", "--map-current-user", "--keep-caps", "--net"]
    if shutil.which("unshare") is None or subprocess.run([*alone, "true"], check=False).returncode:
        pytest.skip("needs unshare and a network namespace")
    done = subprocess.run(
        [*alone, sys.executable, "-c", ALONE.format(root=str(ROOT), before=before)],
        env={k: v for k, v in os.environ.items() if not k.startswith("RAY_")} | {"HOME": str(tmp_path)},
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    last_line = done.stdout.splitlines()[-1]
    assert last_line.startswith("asked:"), done.stderr[-2000:]
    assert bool(last_line.removeprefix("asked:").strip()) == is_asked
