"""A faster constructor for the frozen dataclasses that a run creates at every step."""

from functools import update_wrapper
from typing import Any


def fast_init[T](cls: type[T]) -> type[T]:
    """Make a frozen dataclass write its slots directly, instead of through ``object.__setattr__``.

    The class must have only positional fields, no default factories and no ``__post_init__``.
    """
    members = vars(cls)
    field_names = members["__slots__"]
    original_init = members["__init__"]

    # For the fields a and b, generate `def __init__(self, a, b): set_a(self, a); set_b(self, b)`.
    scope: dict[str, Any] = {f"set_{name}": members[name].__set__ for name in field_names}
    parameters = ", ".join(field_names)
    body = "; ".join(f"set_{name}(self, {name})" for name in field_names)
    exec(f"def __init__(self, {parameters}): {body}", scope)

    init = scope["__init__"]
    init.__defaults__ = original_init.__defaults__
    cls.__init__ = update_wrapper(init, original_init)  # type: ignore[method-assign]
    return cls
