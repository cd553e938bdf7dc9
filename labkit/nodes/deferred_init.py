"""Delay building the constructor of a message class until the first instance is created.

The constructor checks each field against its annotation, which may name a class that is defined later::

    @message
    class Append:      # gets a placeholder __init__, since Entry does not exist yet
        entry: "Entry"

    Append(Entry(1))   # the placeholder installs the real __init__, and calls it

Both constructors have the attribute ``custom_init``: the ``__init__`` that the class's author wrote, or None.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from labkit.nodes.dataclass_templates import template_for
from labkit.nodes.message_declaration import undo_outer_dataclass
from labkit.nodes.message_init import checked_init, inline_init, only_stores_arguments
from labkit.nodes.message_validation import compile_field_checks


def install_placeholder_init(cls: Any) -> None:
    """Give a class an ``__init__`` that replaces itself with the real one when it is first called."""
    # If `cls` is a copy of another message class, the author's `__init__` is already wrapped in one of ours.
    current_init = vars(cls).get("__init__")
    custom_init = getattr(current_init, "custom_init", current_init)

    def __init__(self: Any, /, *args: Any, **kwargs: Any) -> None:  # noqa: N807 - becomes a method
        install_real_init(cls)
        cls.__init__(self, *args, **kwargs)

    vars(__init__).update(custom_init=custom_init, is_placeholder=True)
    cls.__init__ = __init__


def install_real_init(cls: Any) -> None:
    """Replace the placeholder ``__init__`` of a class, unless that has been done."""
    placeholder = vars(cls)["__init__"]
    if not hasattr(placeholder, "is_placeholder"):
        return
    undo_outer_dataclass(cls)  # in case the author wrote @dataclass above @message
    cls.__message_checks__ = compile_field_checks(cls)

    init = _build_init(cls, placeholder.custom_init)
    init.custom_init = placeholder.custom_init
    init.__qualname__ = f"{cls.__name__}.__init__"
    cls.__init__ = init


def _build_init(cls: Any, custom_init: Callable[..., None] | None) -> Any:
    """Return a constructor that sets the fields and then checks them."""

    def inherited_init(self: Any, /, *args: Any, **kwargs: Any) -> None:
        super(cls, self).__init__(*args, **kwargs)

    if custom_init:
        return checked_init(cls, custom_init)
    if "__dataclass_fields__" not in vars(cls):  # an undecorated subclass
        return checked_init(cls, inherited_init)
    if only_stores_arguments(cls):
        return inline_init(cls)
    return checked_init(cls, _standard_init(cls))


def _standard_init(cls: Any) -> Any:
    """Return the ``__init__`` that ``dataclass(frozen=True)`` would generate for the dataclass `cls`.

    To leave `cls` unchanged, this decorates an empty scratch class that inherits the same fields.
    """
    frozen_options = template_for(shape=()).__dataclass_params__  # a frozen dataclass needs a frozen parent
    parent_members = {
        "__dataclass_fields__": cls.__dataclass_fields__,
        "__dataclass_params__": frozen_options,
    }
    if hasattr(cls, "__post_init__"):
        parent_members["__post_init__"] = None  # any value makes `dataclass` generate the call
    parent = type("Fields", (), parent_members)
    scratch_class = type(cls.__name__, (parent,), {"__doc__": "Generating a docstring would be slow."})

    # With `slots`, the method also assigns the defaults of fields that are not parameters.
    decorate = dataclass(frozen=True, repr=False, eq=False, slots=True)
    return vars(decorate(scratch_class))["__init__"]
