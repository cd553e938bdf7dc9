"""Load a program from its source code (a ``Bundle``), either in this process or in separate processes.

``TrustedProgram`` is only for trusted code, such as reference solutions and a lab author's test answers.
Student code must go through ``remote_program``. That prunes the program here, because a node's process lacks
the source of the reference solutions, on which pruning depends.
"""

import types

from grading.untrusted.channel import Template
from grading.untrusted.limits import Meter
from grading.untrusted.remote import RemoteProgram
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import classes_of


class TrustedProgram(LocalProgram):
    """A program loaded in this process. ``problems`` lists its load errors."""

    def __init__(self, bundle: Bundle) -> None:
        loaded = bundle.pruned().load()
        super().__init__(loaded.namespace)
        self.given = loaded.given  # the module with the code that the lab provides
        self.problems = [*loaded.omissions, *loaded.problems]

    def reset(self) -> None:
        """Do nothing: there are no processes to release."""

    def close(self) -> None:
        """Do nothing: there are no processes to release."""


def remote_program(
    host: Template, bundle: Bundle, given: types.ModuleType | None, meter: Meter | None = None
) -> RemoteProgram:
    """Load a bundle in child processes that are forked from the template process `host`.

    `given` is the module with the lab's provided code, as loaded in this process.
    Raises ProgramError if the bundle cannot be loaded at all.
    """
    provided_classes = classes_of(vars(given)) if given else {}
    return RemoteProgram(host, bundle.pruned(), provided_classes, meter)
