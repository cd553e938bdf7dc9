"""Seccomp system call filters: one for the whole sandbox, and a stricter one for each node's process.

A *filter* is a small program in BPF bytecode, which Linux runs to allow or deny each system call. The grader
uses filters to keep a student's nodes from reaching each other, or anything outside the sandbox.
"""

import ctypes
import errno
import platform
import struct
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

Calls = Mapping[str, tuple[int | None, int | None]]
"""Maps a system call's name to its numbers on x86_64 and aarch64. None means that the call does not exist."""


class CpuArchitecture(NamedTuple):
    """An architecture that the filters support."""

    audit_number: int
    """The kernel's number for it (linux/audit.h)."""
    column: int
    """The position of its system call numbers in a ``Calls`` table."""


MACHINES = {"x86_64": CpuArchitecture(0xC000003E, column=0), "aarch64": CpuArchitecture(0xC00000B7, column=1)}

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

_PR_SET_SECCOMP = 22
_SECCOMP_MODE_FILTER = 2

# The opcodes of classic BPF (linux/bpf_common.h).
_LOAD = 0x20
_JUMP_IF_EQUAL = 0x15
_JUMP_IF_AT_LEAST = 0x35
_RETURN = 0x06

# The offsets in a filter's input, ``struct seccomp_data``, and the filter's results (linux/seccomp.h).
_CALL_NUMBER_OFFSET = 0
_ARCHITECTURE_OFFSET = 4
_FIRST_ARGUMENT_OFFSET = 16
_KILL = 0
_ALLOW = 0x7FFF0000
_FAIL_WITH_EPERM = 0x00050000 | errno.EPERM

_FIRST_X32_CALL = 0x40000000
"""From this number on, the x32 ABI has aliases of the system calls. All of them are blocked."""
_INSTRUCTION = struct.Struct("=HBBI")
"""``struct sock_filter``, as defined in linux/filter.h."""


class _Filter(ctypes.Structure):
    """``struct sock_fprog``, as defined in linux/filter.h."""

    _fields_ = (("length", ctypes.c_ushort), ("instructions", ctypes.c_char_p))


def filter_for(calls: Calls, socket_families: Iterable[int] = ()) -> bytes:
    """Return a classic BPF program that makes the given system calls fail with EPERM.

    As an exception, sockets of the address families in `socket_families` can be created.
    """
    architecture = MACHINES[platform.machine()]
    numbers = [row[architecture.column] for row in calls.values()]
    blocked = [number for number in numbers if number is not None]

    program = [
        # Another architecture numbers its calls differently, and would bypass the filter.
        _instruction(_LOAD, _ARCHITECTURE_OFFSET),
        _instruction(_JUMP_IF_EQUAL, architecture.audit_number, skip_if_true=1),
        _instruction(_RETURN, _KILL),
        *(_allow_socket(family, architecture) for family in socket_families),
        # Every jump from here on leads to the last instruction.
        _instruction(_LOAD, _CALL_NUMBER_OFFSET),
        _instruction(_JUMP_IF_AT_LEAST, _FIRST_X32_CALL, skip_if_true=len(blocked) + 1),
    ]
    for index, number in enumerate(blocked):
        program.append(_instruction(_JUMP_IF_EQUAL, number, skip_if_true=len(blocked) - index))
    program.append(_instruction(_RETURN, _ALLOW))
    program.append(_instruction(_RETURN, _FAIL_WITH_EPERM))
    return b"".join(program)


def _allow_socket(family: int, architecture: CpuArchitecture) -> bytes:
    """Return instructions that allow ``socket(family, ...)``, and pass any other call on to the next ones."""
    number = FORBIDDEN["socket"][architecture.column]
    assert number is not None
    return b"".join(
        [
            _instruction(_LOAD, _CALL_NUMBER_OFFSET),
            _instruction(_JUMP_IF_EQUAL, number, skip_if_false=3),
            _instruction(_LOAD, _FIRST_ARGUMENT_OFFSET),
            _instruction(_JUMP_IF_EQUAL, family, skip_if_false=1),
            _instruction(_RETURN, _ALLOW),
        ]
    )


def _instruction(opcode: int, operand: int, *, skip_if_true: int = 0, skip_if_false: int = 0) -> bytes:
    """Encode a BPF instruction. A jump skips a number of instructions that depends on its test."""
    return _INSTRUCTION.pack(opcode, skip_if_true, skip_if_false, operand)


def installer(calls: Calls) -> Callable[[], None]:
    """Return a function that permanently blocks `calls` in its own process. It needs no_new_privs."""
    instructions = filter_for(calls)
    program = _Filter(len(instructions) // _INSTRUCTION.size, instructions)
    prctl = ctypes.CDLL(None, use_errno=True).prctl

    def install() -> None:
        if prctl(_PR_SET_SECCOMP, ctypes.c_ulong(_SECCOMP_MODE_FILTER), ctypes.byref(program), 0, 0):
            raise OSError(ctypes.get_errno(), "the seccomp filter could not be installed")

    return install
