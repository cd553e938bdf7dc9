"""The global namespaces of a program. A project's program has one for each of its files."""

from collections.abc import Mapping
from typing import Any

FILES = "__program_files__"
"""In a program of several files, this global of every file maps each file's name to its namespace."""
LEARNER_MODULE_PREFIX = "labkit_program_"
"""The prefix of the names of the modules that a learner's code is loaded into."""


def namespaces_of(namespace: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return `namespace`, followed by the namespaces of the other files of the same program."""
    files = namespace.get(FILES, {})
    others = [other for other in files.values() if other is not namespace]
    return [namespace, *others]


def file_of(namespace: Mapping[str, Any]) -> str:
    """Return the name of the file that has this namespace, or "" unless the program has several files."""
    files: Mapping[str, Mapping[str, Any]] = namespace.get(FILES, {})
    for file_name, file_namespace in files.items():
        if file_namespace is namespace and file_name.endswith(".py"):
            return file_name
    return ""


def is_learners(namespace: Mapping[str, Any]) -> bool:
    """Whether these are the globals of a learner's loaded code, and not of the code that a lab provides."""
    return str(namespace.get("__name__")).startswith(LEARNER_MODULE_PREFIX)
