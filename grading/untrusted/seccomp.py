"""Seccomp system call filters: one for the whole sandbox, and a stricter one for each node's process."""

from __future__ import annotations

import ctypes
import errno
import platform
import struct
from collections.abc import Callable, Mapping

Calls = Mapping[str, tuple[int | None, int | None]]
"""Maps a system call's name to its numbers on x86_64 and aarch64. None means that the call does not exist."""

MACHINES = {"x86_64": (0xC000003E, 0), "aarch64": (0xC00000B7, 1)}
"""The kernel's number for each architecture (linux/audit.h), and its column in the tables below."""

FORBIDDEN: Calls = {
    "socket": (41, 198), "ptrace": (101, 117), "process_vm_readv": (310, 270),
    "process_vm_writev": (311, 271), "pidfd_getfd": (438, 438), "shmget": (29, 194),
    "msgget": (68, 186), "semget": (64, 190), "mq_open": (240, 180), "add_key": (248, 217),
    "keyctl": (250, 219), "bpf": (321, 280), "perf_event_open": (298, 241),
    "userfaultfd": (323, 282), "io_uring_setup": (425, 425), "mount": (165, 40),
    "unshare": (272, 97), "setns": (308, 268),
}  # fmt: skip
"""Calls blocked in the whole sandbox: they access other processes, or kernel features that no node needs."""

FORBIDDEN_IN_NODES: Calls = {
    # starting processes and threads
    "clone": (56, 220), "clone3": (435, 435), "fork": (57, None), "vfork": (58, None),
    "execve": (59, 221), "execveat": (322, 281), "setsid": (112, 157), "setpgid": (109, 154),
    # signals
    "kill": (62, 129), "tkill": (200, 130), "tgkill": (234, 131), "rt_sigqueueinfo": (129, 138),
    "rt_tgsigqueueinfo": (297, 240), "pidfd_open": (434, 434), "pidfd_send_signal": (424, 424),
    # state that lives outside the process's own memory
    "pipe": (22, None), "pipe2": (293, 59), "socketpair": (53, 199), "memfd_create": (319, 279),
    "flock": (73, 32), "fcntl": (72, 25), "inotify_init": (253, None), "inotify_init1": (294, 26),
    # process settings that other processes can read
    "setpriority": (141, 140), "ioprio_set": (251, 30), "prlimit64": (302, 261), "setrlimit": (160, 164),
    "sched_setparam": (142, 118), "sched_setscheduler": (144, 119), "sched_setaffinity": (203, 122),
    "sched_setattr": (314, 274),
}  # fmt: skip

_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER = 22, 2


class _Filter(ctypes.Structure):
    """``struct sock_fprog``, as defined in linux/filter.h."""

    _fields_ = (("length", ctypes.c_ushort), ("instructions", ctypes.c_char_p))


def filter_for(calls: Calls) -> bytes:
    """Return a classic BPF program that makes the given system calls fail with EPERM."""
    machine, column = MACHINES[platform.machine()]
    numbers = [number for row in calls.values() if (number := row[column]) is not None]
    load, is_equal, is_above, answer = 0x20, 0x15, 0x35, 0x06
    steps = [(load, 0, 0, 4), (is_equal, 1, 0, machine), (answer, 0, 0, 0), (load, 0, 0, 0)]
    steps += [(is_above, len(numbers) + 1, 0, 0x40000000)]  # block the x32 ABI's aliases of these calls
    steps += [(is_equal, len(numbers) - place, 0, number) for place, number in enumerate(numbers)]
    steps += [(answer, 0, 0, 0x7FFF0000), (answer, 0, 0, 0x00050000 | errno.EPERM)]
    return b"".join(struct.pack("=HBBI", *step) for step in steps)


def installer(calls: Calls) -> Callable[[], None]:
    """Return a function that permanently blocks `calls` in its own process. Use it only in the sandbox."""
    instructions = filter_for(calls)
    program = _Filter(len(instructions) // 8, instructions)
    prctl = ctypes.CDLL(None, use_errno=True).prctl

    def install() -> None:
        if prctl(_PR_SET_SECCOMP, ctypes.c_ulong(_SECCOMP_MODE_FILTER), ctypes.byref(program), 0, 0):
            raise OSError(ctypes.get_errno(), "the seccomp filter could not be installed")

    return install
