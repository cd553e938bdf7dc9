"""Start each kernel of ``labkit lab`` on Unix sockets in a folder that only its user can open.

With Jupyter's default of TCP, any local user could subscribe to a kernel's code and output. Jupyter's own
place for Unix sockets is its runtime folder, whose path may be too long for a socket, or on a network file
system that has none.
"""

import os
import shutil
import tempfile
import weakref

from jupyter_server.services.kernels.kernelmanager import ServerKernelManager
from traitlets import default

PREFIX = "labkit-kernel-"
PARENT_BYTES_MAX = 103 - len(f"/{PREFIX}12345678/ipc-10")
"""The longest temporary folder that keeps socket paths within the limit of macOS. Linux allows 107 bytes."""


class PrivateKernelManager(ServerKernelManager):
    """Manages one kernel. It only changes defaults, so the user's ``KernelManager`` settings win."""

    @default("transport")
    def _default_transport(self) -> str:
        return "tcp" if "ip" in self.config.KernelManager else "ipc"

    @default("ip")
    def _default_ip(self) -> str:
        """Return the start of the sockets' paths. It stays the same when the kernel restarts."""
        if self.transport != "ipc":
            return self._ip_default()
        parent = tempfile.gettempdir()
        fits = len(os.fsencode(parent)) <= PARENT_BYTES_MAX
        folder = tempfile.mkdtemp(prefix=PREFIX, dir=parent if fits else "/tmp")  # it has mode 0700
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        return os.path.join(folder, "ipc")
