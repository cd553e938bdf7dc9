"""Find the files of the script or test that called the kit."""

import sys
import types
from collections.abc import Iterator
from pathlib import Path


def calling_files() -> Iterator[Path]:
    """Yield the files of the code that called into the kit, innermost first."""
    frame: types.FrameType | None = sys._getframe()
    while frame is not None:
        file = frame.f_globals.get("__file__")
        module_name = str(frame.f_globals.get("__name__"))
        frame = frame.f_back
        if file and not module_name.startswith("labkit."):
            yield Path(file)
