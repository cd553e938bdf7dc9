"""Python's own builtins, without those that a kernel, a debugger or an earlier cell has added to the process.

>>> "len" in STANDARD_BUILTINS, "get_ipython" in STANDARD_BUILTINS
(True, False)
"""

import builtins
import io
import sys
from typing import Any

_CONSTANTS_AND_ALIASES = frozenset({
    "True", "False", "None", "Ellipsis", "NotImplemented", "__debug__", "EnvironmentError", "IOError",
    "copyright", "credits", "help", "license", "__doc__", "__loader__", "__name__", "__package__", "__spec__",
})  # fmt: skip


def _is_standard(name: str, value: Any) -> bool:
    is_defined_there = (
        getattr(value, "__module__", "") == "builtins" and getattr(value, "__name__", "") == name
    )
    return is_defined_there or name in _CONSTANTS_AND_ALIASES


STANDARD_BUILTINS: dict[str, Any] = {
    **{name: value for name, value in vars(builtins).items() if _is_standard(name, value)},
    # Kernels and debuggers replace or hide these.
    "breakpoint": breakpoint,
    "exit": sys.exit,
    "input": input,
    "open": io.open,
    "print": print,
    "quit": sys.exit,
    "__import__": __import__,
}
BUILTIN_NAMES = frozenset({*STANDARD_BUILTINS, "display"})
"""The names that a loaded program can use without defining them. They are the same on every host."""
