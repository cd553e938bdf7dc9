"""Build substitutes for standard modules and classes, which a program cannot tell from the originals."""

from types import ModuleType
from typing import Any


def copy_module(module: ModuleType, **replaced: Any) -> ModuleType:
    """Return a shallow copy of `module`, with some members replaced."""
    duplicate = ModuleType(module.__name__)
    vars(duplicate).update(vars(module), **replaced)
    return duplicate


class AcceptsOriginalInstances(type):
    """A metaclass for a substitute class, so that ``isinstance`` accepts instances of the original."""

    def __instancecheck__(cls, instance: object) -> bool:
        is_substitute = type(cls.__base__) is type  # its base is the original, which has no metaclass
        if is_substitute:
            original = cls.__bases__[0]
            return type.__instancecheck__(original, instance)
        return type.__instancecheck__(cls, instance)  # a learner's subclass gets the ordinary test
