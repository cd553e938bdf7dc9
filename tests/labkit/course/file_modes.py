"""Make file permissions apply in tests that run as root."""

import ctypes
import os
import sys
from contextlib import contextmanager

NOBODY = 65534
CAPABILITY_VERSION_3, CAP_DAC_OVERRIDE = 0x20080522, 1  # linux/capability.h


@contextmanager
def file_modes_enforced():
    """Make file modes apply to this thread, even if it runs as root.

    On Linux, root gives up the capability that overrides them. Becoming another user would also lose
    access to the sources and the interpreter, which may be in a private folder.
    """
    if os.geteuid() != 0:
        yield
    elif sys.platform == "linux":
        libc = ctypes.CDLL(None)
        header = (ctypes.c_uint32 * 2)(CAPABILITY_VERSION_3, 0)
        original = (ctypes.c_uint32 * 6)()  # the effective set comes first
        assert libc.capget(header, original) == 0
        reduced = (ctypes.c_uint32 * 6)(original[0] & ~(1 << CAP_DAC_OVERRIDE), *original[1:])
        assert libc.capset(header, reduced) == 0
        try:
            yield
        finally:
            assert libc.capset(header, original) == 0
    else:
        os.seteuid(NOBODY)
        try:
            yield
        finally:
            os.seteuid(0)
