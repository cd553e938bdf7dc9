"""The program of a ``Cluster``: either source text, or the node classes that the caller has now.

A ``Bundle`` is a lab's own program, as checks and tours load it, and every process loads its source. Classes
are pickled instead. The pickle goes only to the cluster's processes, because it contains a learner's answers.
"""

import sys
from collections.abc import Mapping, Sequence
from copy import copy
from dataclasses import replace
from enum import Enum, Flag
from types import ModuleType
from typing import Any, NamedTuple

from labkit.cluster.host.unpickling import set_modules
from labkit.cluster.pickling import DataPickler, ProgramPickler, own_modules, registry_restored
from labkit.cluster.processes.process import ClusterError
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram, ProgramError
from labkit.nodes.inspection.tracebacks import explain, is_given
from labkit.nodes.message import classes_of
from labkit.nodes.node import Node
from labkit.nodes.plain_data.classes import mark_searched, registered, set_name
from labkit.nodes.system import System
from labkit.support.interpreter.loading_guard import refuse_while_loading


class ClusterProgram(NamedTuple):
    """A program in the three forms that a cluster needs."""

    local: LocalProgram
    """Its classes in this process, which decode the trace."""
    sent: Bundle | bytes
    """The source text or the pickle that the processes load."""
    recorded: Bundle
    """The source text that a recording stores."""


def from_source(bundle: Bundle, system: System) -> ClusterProgram:
    """Load `bundle`. Raises ProgramError if a node class is missing."""
    loaded = bundle.load()
    program = LocalProgram(loaded.namespace)
    try:
        for _, role in system.members:
            program.role(role)
    except ProgramError as error:
        raise ProgramError("; ".join([str(error), *loaded.problems])) from None
    return ClusterProgram(program, bundle, bundle)


def from_classes(classes: Sequence[type[Node]], system: System, given: Bundle) -> ClusterProgram:
    """Pickle what ``simulate`` would run now. Raises ClusterError if a part of that cannot be pickled.

    A recording gets the lab's `given` code, and declarations of the other messages.
    """
    return from_program(LocalProgram.of(*classes), system, given)


def from_program(program: LocalProgram, system: System, given: Bundle) -> ClusterProgram:
    """Like ``from_classes``, for the classes that `program` has for the system's roles."""
    refuse_while_loading()
    program = copy(program)
    roles = {name: program.role(name) for _, name in system.members}
    messages = [*program.classes.values(), *classes_of(vars(sys.modules["__main__"])).values()]
    modules = None
    while modules != own_modules():  # pickling imports the modules that a handler would import
        modules = own_modules()
        with registry_restored():
            data, program.classes = _pickled(roles, messages, modules)

    declarations = [
        _declaration(name, cls)
        for name, cls in program.classes.items()
        if not (given.given and is_given(cls.__module__.removeprefix("labkit_")))
    ]
    source = "\n".join(["import enum, labkit", *declarations])
    return ClusterProgram(program, data, replace(given, sections=(Section("messages", source),)))


def _pickled(
    roles: Mapping[str, type], messages: Sequence[type], modules: Mapping[str, ModuleType]
) -> tuple[bytes, dict[str, type]]:
    """Return the input of ``unpickled_program``, and its message and Enum classes by encoded name."""
    pickler = ProgramPickler()
    pickler.calls.append((id, messages))  # a workload may contain a message that no handler names
    try:
        pickler.dump(roles)
        for call in pickler.calls:  # the list grows meanwhile
            pickler.dump(call)
    except Exception as error:
        raise ClusterError(_refusal(pickler.variables, error)) from None

    classes = registered([*messages, *pickler.value_classes])
    for name, cls in classes.items():
        pickler.dump((set_name, cls, name))
    sent = {name: pickler.modules.get(id(vars(module))) for name, module in modules.items()}
    files = {name for name, module in modules.items() if vars(module).get("__spec__")} - {"__main__"}
    registry = {name: module for name, module in sent.items() if module or name in files}
    pickler.dump((mark_searched, list(modules)))
    for last in (*pickler.last_calls, (set_modules, registry), None, classes):
        pickler.dump(last)
    return pickler.file.getvalue(), classes


def _refusal(variables: Sequence[tuple[str, Any]], error: Exception) -> str:
    """Name a variable that cannot be pickled. If there is none, describe `error`."""
    for description, value in reversed(variables):
        try:
            DataPickler().dump(value)
        except Exception as reason:
            return (
                f"The cluster was not started, because {description} cannot be sent to its processes: "
                f"{reason}. Let each node create that object itself, in on_start or in another handler."
            )
    return f"The cluster was not started, because your code cannot be sent to its processes: {explain(error)}"


def _declaration(name: str, cls: Any) -> str:
    """Return source for a class with the fields or members of `cls`, and none of its code."""
    if not issubclass(cls, Enum):
        fields = "".join(f"\n    {field}: object" for field in cls.__message_fields__)
        return f"@labkit.message\nclass {name}:{fields or ' pass'}"
    members = {
        key: one.value if type(one.value) in (int, str) else key for key, one in cls.__members__.items()
    }
    mixin = "int" if issubclass(cls, int) else "str" if issubclass(cls, str) else None
    if issubclass(cls, Flag):  # its values may have bits that no member names
        return f"{name} = enum.Flag({name!r}, {members!r}, type={mixin}, boundary=enum.KEEP)"
    return f"{name} = enum.Enum({name!r}, {members!r}, type={mixin})"
