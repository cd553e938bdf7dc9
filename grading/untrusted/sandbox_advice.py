"""Explain why bubblewrap, the grader's sandbox, does not work on this system, and what to do about it."""

import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from grading.untrusted.seccomp import MACHINES

# The kernel settings (sysctl) that can forbid the user namespaces that bubblewrap needs.
CLONE = "kernel.unprivileged_userns_clone"
MAXIMUM = "user.max_user_namespaces"
APPARMOR = "kernel.apparmor_restrict_unprivileged_userns"
UNREADABLE = "unreadable"
"""The placeholder value for a kernel setting that exists but that this user is not allowed to read."""
BUBBLEWRAP_MIN = (0, 8)
"""The first bubblewrap version that supports ``--disable-userns``."""

INSTALL = {
    "apt-get": "apt-get install bubblewrap",
    "dnf": "dnf install bubblewrap",
    "zypper": "zypper install bubblewrap",
    "pacman": "pacman -S bubblewrap",
    "apk": "apk add bubblewrap",
}
CONTAINERS = {
    "Docker": "Use: docker run --security-opt seccomp=unconfined --security-opt apparmor=unconfined",
    "Podman": "Use: podman run --security-opt seccomp=unconfined --security-opt label=disable",
    "Kubernetes": "Set seccompProfile.type and appArmorProfile.type to Unconfined in its securityContext",
}
ON_WINDOWS = (
    "On Windows, submitted code can run neither in a sandbox nor in separate processes. Run this command on "
    "Linux, for example in WSL2 or a virtual machine.\n"
    "For code that you trust, pass --host local. That code can then read and change everything that you can."
)
NO_PYTHON = "the grader's Python does not start in the sandbox"
APPARMOR_PROFILE = "abi <abi/4.0>,\n  profile bwrap /usr/bin/bwrap flags=(unconfined) { userns, }"


@dataclass(frozen=True, slots=True)
class System:
    """The system properties that determine whether bubblewrap can run."""

    is_linux: bool = True
    has_bubblewrap: bool = True
    package_manager: str = ""
    container: str = ""
    sysctl: Mapping[str, str] = field(default_factory=dict)
    has_supported_cpu: bool = True
    bubblewrap_version: tuple[int, int] | None = None


def read_system() -> System:
    """Detect this system's platform, container runtime, kernel settings and bubblewrap version."""
    containers = {
        "Kubernetes": "KUBERNETES_SERVICE_HOST" in os.environ,
        "Podman": os.path.exists("/run/.containerenv"),
        "Docker": os.path.exists("/.dockerenv"),
    }
    return System(
        is_linux=sys.platform == "linux",
        has_bubblewrap=shutil.which("bwrap") is not None,
        package_manager=next(filter(shutil.which, INSTALL), ""),
        container=next((name for name, is_detected in containers.items() if is_detected), ""),
        sysctl={name: _sysctl(name) for name in (CLONE, MAXIMUM, APPARMOR)},
        has_supported_cpu=platform.machine() in MACHINES,
        bubblewrap_version=_bubblewrap_version(),
    )


def advice(error: str, system: System) -> str:
    """Return the likely cause of bubblewrap's failure on this system, and the remedy."""
    if error.startswith(NO_PYTHON):  # bubblewrap's own messages differ between versions, so they are not read
        return (
            "The sandbox shows only the system's and Python's own folders, and ignores PYTHONPATH and "
            "LD_LIBRARY_PATH. Install the grader with pip in a new virtual environment, preferably of "
            "the system's Python."
        )
    if not (system.is_linux and system.has_supported_cpu):
        return "The sandbox needs Linux on x86_64 or aarch64. Grade on such a machine, or in a Linux VM."
    if not system.has_bubblewrap:
        command = INSTALL.get(system.package_manager)
        return f"Install bubblewrap, as root: {command}" if command else "Install bubblewrap 0.8 or newer."
    if system.bubblewrap_version and system.bubblewrap_version < BUBBLEWRAP_MIN:
        return "This bubblewrap is too old. Install version 0.8 or newer (Debian 12, Ubuntu 24.04)."
    return " ".join(_namespace_causes(system))


def _namespace_causes(system: System) -> list[str]:
    causes = []
    where = "on the container's host" if system.container else "as root"
    for name, enabling_value in ((CLONE, "1"), (MAXIMUM, "15000")):
        if system.sysctl.get(name) == "0":
            causes.append(f"User namespaces are disabled. Run this {where}: sysctl {name}={enabling_value}")
    if system.container:
        causes.append(
            f"This is a {system.container} container, and its security profile does not allow bubblewrap to "
            f"create namespaces or mounts. {CONTAINERS[system.container]}. Or grade outside the container."
        )
    elif system.sysctl.get(APPARMOR) in ("1", UNREADABLE):
        causes.append(
            "AppArmor restricts user namespaces (the default since Ubuntu 24.04). As root, save this "
            "AppArmor profile as /etc/apparmor.d/bwrap, then run apparmor_parser -r on it:\n"
            f"  {APPARMOR_PROFILE}"
        )
    return causes or [
        "Bubblewrap may not create namespaces here. This is usual in a container, a chroot, or a systemd "
        "service with RestrictNamespaces. Grade from an ordinary login on the host."
    ]


def _sysctl(name: str) -> str:
    try:
        return Path("/proc/sys", *name.split(".")).read_text().strip()
    except PermissionError:
        return UNREADABLE
    except OSError:
        return ""


def _bubblewrap_version() -> tuple[int, int] | None:
    try:
        output = subprocess.run(["bwrap", "--version"], capture_output=True, timeout=5, check=False).stdout
    except OSError, subprocess.TimeoutExpired:
        return None
    version = re.search(rb"(\d+)\.(\d+)", output)  # as in "bubblewrap 0.8.0"
    return (int(version[1]), int(version[2])) if version else None
