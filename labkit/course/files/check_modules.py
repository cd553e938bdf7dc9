"""Import a lab's files of checks, in isolation from other labs and from other loads of the same lab.

Python's own import system cannot be used for this. Every lab calls its package ``checks``, and each load must
be bound to one program's copy of ``given``. So the files get unique names in ``sys.modules``, and their
``import`` statements are resolved here.
"""

import builtins
import zlib
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache, partial
from importlib.machinery import SourceFileLoader
from importlib.util import resolve_name
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

from labkit.course.files.lab_files import CHECKS, module_name
from labkit.loading.environment.modules import fresh_module, program_builtins
from labkit.loading.sections import register_source, run_text
from labkit.support.interpreter.atomic_file import write_gitignore
from labkit.testing.verdicts.check_types import Check

_CHECKSUM_BYTES = 4


def load_modules(
    paths: Iterable[Path],
    given: ModuleType | None,
    known: Mapping[str, ModuleType] | None = None,
) -> dict[str, ModuleType]:
    """Load these files as modules, and return them by name.

    Each file can import `given`, the `known` modules and the other files.
    """
    importable = dict(known or {})
    if given is not None:
        importable["given"] = given
    files = {module_name(path): path for path in paths}
    return Importer(files, importable).load()


def checks_in(modules: Iterable[ModuleType]) -> list[Check]:
    """Return the checks that these modules define, in order, excluding imported ones."""
    checks = []
    for module in modules:
        for value in vars(module).values():
            if isinstance(value, Check) and value.function.__module__ == module.__name__:
                checks.append(value)
    return checks


class Importer:
    """Loads `files`, which are keyed by module name. They can import each other and the `known` modules.

    All other imports are left to Python.
    """

    def __init__(self, files: Mapping[str, Path], known: Mapping[str, ModuleType]) -> None:
        self._files = files
        self._modules = {name: module for name, module in known.items() if name not in files}
        self._names = {*files, *known}
        self._import_other = program_builtins(known)["__import__"]

    def load(self) -> dict[str, ModuleType]:
        """Return a module for each file, in the order of `files`, whichever is imported first."""
        return {name: self._module(name) for name in self._files}

    def _module(self, name: str) -> ModuleType:
        """Return the module with this dotted name. Run its file, and those of its packages, on first use."""
        parent, _, attribute = name.rpartition(".")
        package = self._module(parent) if parent else None  # this may import `name`
        if name in self._modules:
            return self._modules[name]
        if name not in self._files:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)

        # Register the module before running it, so that circular imports behave as they do in Python.
        module = fresh_module(name.replace(".", "_"))
        self._modules[name] = module
        if package is not None:
            setattr(package, attribute, module)

        path = self._files[name]
        package_name = name if path.stem == "__init__" else parent
        module_builtins = vars(builtins) | {"__import__": partial(self._import, package_name)}
        vars(module).update(__file__=str(path), __builtins__=module_builtins)
        source = path.read_text(encoding="utf-8")
        if name.startswith(CHECKS):
            exec(_cached_code(source, register_source(source, str(path))), vars(module))
        else:  # hidden checks must leave no copy on disk
            run_text(source, str(path), vars(module))
        return module

    def _import(
        self,
        package: str,
        name: str,
        globals: Any = None,
        locals: Any = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> Any:
        """Implement ``__import__`` for a file in `package`."""
        name = resolve_name("." * level + name, package)
        top_level = name.partition(".")[0]
        if top_level not in self._names:
            return self._import_other(name, globals, locals, fromlist)

        module = self._module(name)
        if not fromlist:  # ``import a.b`` binds the name ``a``
            return self._module(top_level)
        for child in fromlist:
            if f"{name}.{child}" in self._files:
                self._module(f"{name}.{child}")
        return module


@lru_cache(maxsize=256)
def _cached_code(source: str, file: str) -> CodeType:
    """Compile `source` through Python's ``__pycache__``, so that each kernel and worker need not do it."""
    code = _ChecksumLoader(source, file).get_code(CHECKS)
    assert code is not None
    return code


class _ChecksumLoader(SourceFileLoader):
    """A loader that compiles again if the checksum of the source or of the cached bytecode does not match."""

    def __init__(self, source: str, file: str) -> None:
        super().__init__(CHECKS, file)
        self._source = source.encode()

    def path_stats(self, path: str) -> dict[str, int]:
        # A checksum replaces the modification time, which would miss two edits within one second.
        return {"mtime": zlib.crc32(self._source), "size": len(self._source)}

    def get_data(self, path: str) -> bytes:
        if path == self.path:
            return self._source
        cached = super().get_data(path)
        bytecode = cached[:-_CHECKSUM_BYTES]
        if cached != _with_checksum(bytecode):  # damaged bytecode could crash Python, or change a verdict
            raise OSError(f"{path} is damaged")  # ``get_code`` then replaces the file
        return bytecode

    def set_data(self, path: str, data: Any, **options: Any) -> None:
        super().set_data(path, _with_checksum(data), **options)
        write_gitignore(Path(path).parent)


def _with_checksum(data: bytes) -> bytes:
    return data + zlib.crc32(data).to_bytes(_CHECKSUM_BYTES)
