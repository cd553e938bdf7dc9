"""Tell given code (the files ``given.py`` and ``given_*.py``) from a learner's code.

Reports use this to hide the internals of given classes, while they show all of the learner's own state.
"""

from collections.abc import Iterable, Iterator
from types import CodeType, FunctionType

from labkit.nodes.inspection.tracebacks import is_given
from labkit.nodes.node import Node
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.interpreter.source_files import label_of


def is_given_code(code: CodeType) -> bool:
    """Whether a function's code was compiled from one of a lab's given files."""
    path = label_of(code.co_filename).replace("\\", "/")
    file_name = path.rpartition("/")[2]
    module_name = file_name.partition(".py")[0]
    return is_given(module_name)


def is_given_class(cls: type[Node]) -> bool:
    """Whether a lab provides all methods of a node's class, beyond those of the kit."""
    bases = [base for base in cls.__mro__ if not base.__module__.startswith("labkit.")]
    return all(is_given_code(code) for code in _method_codes(bases))


@class_cache
def private_names(cls: type) -> frozenset[str]:
    """Return the attribute names with a leading underscore that the given methods of `cls` use.

    A learner's own ``self._count`` is not among them, even in a subclass of a given class. Nor is a field
    that the class shows in its ``repr``, such as the contents of a store.
    """
    used_by_given: set[str] = set()
    shown_in_repr: set[str] = set()
    for code in _method_codes(cls.__mro__):
        if is_given_code(code):
            used_by_given.update(name for name in code.co_names if name[0] == "_")
        if code.co_name == "__repr__":
            shown_in_repr.update(code.co_names)
    return frozenset(used_by_given - shown_in_repr)


def _method_codes(classes: Iterable[type]) -> Iterator[CodeType]:
    """Yield the code object of each ordinary method that these classes define."""
    for cls in classes:
        for member in vars(cls).values():
            if isinstance(member, FunctionType):
                yield member.__code__
