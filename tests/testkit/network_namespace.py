"""Network namespaces that have only a loopback interface.

They keep tests offline. Without them, a test that starts unmodified Ray would query cloud metadata servers.
"""

import ctypes
import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys
from contextlib import contextmanager

CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
UNSHARE = ["unshare", "--map-current-user", "--keep-caps", "--net"]
LOOPBACK_UP = """
import fcntl, os, socket, struct, sys
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
with socket.socket() as any_socket:
    fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sh", b"lo", IFF_UP))
os.execvp(sys.argv[1], sys.argv[1:])
"""


def has_namespaces():
    """Return whether the current user can create a network namespace."""
    return (
        bool(shutil.which("unshare"))
        and not subprocess.run([*UNSHARE, "true"], capture_output=True).returncode
    )


def isolated(home):
    """Return a command prefix that restricts a command to the loopback interface and sets HOME to `home`.

    This also writes an empty cluster configuration to `home`, which makes Ray skip its cloud metadata query.
    """
    (home / "ray_bootstrap_config.yaml").write_text("{}\n")
    return [*UNSHARE, sys.executable, "-c", LOOPBACK_UP, "env", f"HOME={home}"]


@contextmanager
def loopback_only():
    """Move this thread, and the processes it starts, to a network that has only a loopback interface.

    Yield whether the move succeeded. The move requires Linux and root privileges. If it fails, the block runs
    on the normal network.
    """
    if sys.platform != "linux":
        yield False
        return
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as original:
        if libc.unshare(CLONE_NEWNET):
            yield False
            return
        try:
            with socket.socket() as any_socket:
                fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sh", b"lo", IFF_UP))
            yield True
        finally:
            if libc.setns(original.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
