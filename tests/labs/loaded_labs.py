"""Load labs and their answers without running out of memory."""

import re
import sys
from contextlib import contextmanager
from functools import cache

from grading.content.course import open_lab

lab_of = cache(open_lab)


@contextmanager
def unloading_programs():
    """Drop the modules of the programs and checks that the block loads. Thousands of them take gigabytes."""
    before = set(sys.modules)
    yield
    for name in sys.modules.keys() - before:
        if re.fullmatch(r"labkit_(program|given|checks|hidden)\w*_\d+", name):
            del sys.modules[name]
