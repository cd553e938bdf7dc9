"""Find the misspelt names among the attributes that a learner's own test reads.

``run.observe("n1").get("holdng")`` is None in every state, so an invariant that uses it tests nothing.
"""

import inspect
from collections import defaultdict
from collections.abc import Iterator
from types import FunctionType

from labkit.nodes.inspection.constants import Constants
from labkit.nodes.inspection.tracebacks import is_library, similar_name
from labkit.nodes.node import Client, Node
from labkit.support.interpreter.code_objects import instructions_in
from labkit.support.interpreter.simulated_time import Reading


class AttributeReads:
    """The names that have been looked up in the observations of one program's nodes."""

    def __init__(self) -> None:
        self.found: set[str] = set()
        self.found_without_clock: set[str] = set()
        self.time_readings: dict[Reading, None] = {}  # by properties and ``observe``, without a clock
        self.missed: defaultdict[str, set[type]] = defaultdict(set)  # the classes of the nodes without it
        self.constants = Constants()  # the observations share these objects with the nodes

    def unknown(self) -> list[str]:
        """Describe each name that no lookup found, unless one of those nodes could still set it."""
        texts = []
        for name, roles in self.missed.items():
            known = {attribute for role in roles for attribute in _attribute_names(role)}
            if name in self.found or name in known:
                continue
            classes = " or ".join(sorted(role.__name__ for role in roles))
            meant = similar_name(str(name), sorted(known))
            advice = f". Did you mean {meant!r}?" if meant else ""
            texts.append(f"the test reads {name!r}, which is never an attribute of {classes}{advice}")
        return texts


def _attribute_names(role: type) -> Iterator[str]:
    """Yield a class's members, the attributes that it assigns, and the strings in its ``observe``."""
    visited: set[FunctionType] = set()
    for owner in role.__mro__:
        if owner in (Client, Node, object):
            continue
        for name, member in vars(owner).items():
            yield name
            if inspect.isfunction(member):
                yield from _assigned_by(inspect.unwrap(member), visited)
            if inspect.isfunction(member) and name == "observe":
                for instruction in instructions_in(member.__code__):
                    if instruction.opname == "LOAD_CONST":
                        yield from _strings_in(instruction.argval)


def _assigned_by(function: FunctionType, visited: set[FunctionType]) -> Iterator[str]:
    """Yield the attributes that `function` assigns, itself or in the global functions that it names."""
    visited.add(function)
    for instruction in instructions_in(function.__code__):
        if instruction.opname == "STORE_ATTR":
            yield instruction.argval
        elif instruction.opname == "LOAD_GLOBAL":
            helper = function.__globals__.get(instruction.argval)
            if inspect.isfunction(helper) and helper not in visited and not is_library(helper.__module__):
                yield from _assigned_by(helper, visited)


def _strings_in(constant: object) -> list[str]:
    """Return the strings in a constant. The keys of a dict display may be compiled to one tuple."""
    parts = constant if isinstance(constant, tuple) else (constant,)
    return [part for part in parts if isinstance(part, str)]
