"""The short text that a message class declares for its arrows in a diagram."""

from collections.abc import Callable
from typing import Any

LABEL_MAX = 400


def message_label(message: object, override: str | Callable[[Any], str] | None = None) -> str:
    """Apply `override` or the class's own ``__label__``, a format or a function. Return "" if that fails."""
    declared = vars(type(message)).get("__label__", "") if override is None else override
    try:
        label = declared.format(message) if isinstance(declared, str) else declared(message)
    except Exception:  # a wrong program may send values that the label does not expect
        return ""
    return label.strip()[:LABEL_MAX] if isinstance(label, str) else ""
