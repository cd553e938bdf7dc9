"""Pause Python's cyclic garbage collector during work that allocates many long-lived objects."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Disable the collector for the block.

    A trace or a parsed history consists of up to millions of small objects without cycles. Scanning them
    frees nothing, and takes about 10% of a simulation's time.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
