"""Let a module export names without importing their modules, so that importing one of them stays cheap.

The module lists each name once, in the form that type checkers and editors understand::

    if TYPE_CHECKING:
        from labkit.nodes.node import Node as Node

    export_lazily(__name__)
"""

import ast
import sys
from collections.abc import Callable
from importlib import import_module
from types import ModuleType
from typing import Any

from labkit.support.interpreter.garbage_collection import gc_disabled


def exports_of(module: ModuleType) -> dict[str, str]:
    """Map each name that `module` imports under ``if TYPE_CHECKING`` to the module that it comes from."""
    with open(str(module.__file__), "rb") as file:
        tree = ast.parse(file.read())
    block = next(statement for statement in tree.body if isinstance(statement, ast.If))
    imports = [statement for statement in block.body if isinstance(statement, ast.ImportFrom)]
    return {alias.name: str(statement.module) for statement in imports for alias in statement.names}


def export_lazily(module_name: str, before_use: Callable[[str], None] | None = None) -> None:
    """Make a module import each of its exports on use. `before_use` is called with the export's name."""
    module = sys.modules[module_name]
    origins = exports_of(module)

    class LazyModule(ModuleType):
        @gc_disabled()  # an import creates many objects, and almost no garbage
        def __getattr__(self, name: str) -> Any:
            if name not in origins:
                raise AttributeError(f"{module_name} has no {name!r}; it has {', '.join(sorted(origins))}")
            if before_use:
                before_use(name)
            if origins[name] == module_name:
                return import_module(f"{module_name}.{name}")
            return getattr(import_module(origins[name]), name)

        def __setattr__(self, name: str, value: Any) -> None:
            # Importing the module ``consistency.staleness`` must not hide the function of the same name.
            if not (name in origins and isinstance(value, ModuleType)):
                super().__setattr__(name, value)

        def __dir__(self) -> list[str]:
            """List the exports even before they are imported, for tab completion and ``help``."""
            return [*origins, *(name for name in vars(self) if name.startswith("__"))]

    vars(module)["__all__"] = sorted(origins)
    module.__class__ = LazyModule
