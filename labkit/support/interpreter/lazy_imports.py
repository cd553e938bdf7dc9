"""Python 3.15's ``lazy import``: the global holds a placeholder, which Python replaces at its first use.

Code that reads a program's globals from their dictionary sees the placeholder, unless it calls ``resolved``.
"""

import types
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

PLACEHOLDER: type | None = getattr(types, "LazyImportType", None)
"""The placeholder's type, or None before Python 3.15."""


def resolved(namespace: Mapping[str, Any], name: str) -> Any:
    """Return the global `name` as the program's code would see it, or None if there is none.

    If its import fails, return the placeholder. The program gets that error only if it uses the name.
    """
    if type(namespace.get(name)) is PLACEHOLDER and isinstance(namespace, dict):
        with suppress(Exception):  # a module may raise anything
            eval(f"lambda: {name}", namespace)()  # the use of a global also replaces its placeholder
    return namespace.get(name)
