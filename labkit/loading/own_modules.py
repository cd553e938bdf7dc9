"""Load the modules that a learner wrote for a project, such as ``log.py``, from their source text.

Each module has its own namespace and runs on first import, as in Python. Unlike a notebook cell, a module
runs from top to bottom, with no statement left out. Each load creates new modules, so nothing is cached
between checks, and no name is added to ``sys.modules`` that other code could import by accident.
"""

import ast
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from labkit.loading.analysis.statement_kinds import IMPORTS, imported_names
from labkit.loading.analysis.statements import statements_in
from labkit.loading.analysis.syntax import package_of
from labkit.loading.environment.modules import fresh_module, module_of
from labkit.loading.guarded_execution import CPU_S, OutOfTime, time_limit
from labkit.nodes.inspection.tracebacks import explain, is_given
from labkit.nodes.message import classes_of
from labkit.support.interpreter.loading_guard import StartedExperiment, experiments_forbidden
from labkit.support.interpreter.namespaces import FILES

ADVICE = 'Move that code into a function, or under if __name__ == "__main__":'

RunText = Callable[[str, str, dict[str, Any]], None]
"""A function that executes (source, file name, namespace)."""


class OwnModules:
    """An importer for `sources`, a mapping from file name to text. Call ``install`` first.

    `main` is the name of the program's main file or notebook, and `namespace` holds its globals. The other
    modules can import the main file too.
    """

    def __init__(
        self, namespace: dict[str, Any], sources: Mapping[str, str], run: RunText, main: str
    ) -> None:
        self._sources = sources
        self._run_text = run
        self._main = main
        self._original_import = namespace["__builtins__"]["__import__"]
        self._attempted: set[str] = set()  # the files that have started to run, even if they failed
        # The module and the globals of each file that is running or has run without an error.
        self._imported = {main: module_of(namespace)}
        self._namespaces = {main: namespace}
        self._shared_globals = {
            FILES: self._namespaces,  # lets labkit find all of the program's files from any one of them
            "__builtins__": namespace["__builtins__"] | {"__import__": self},
        }

    def install(self) -> None:
        """Make this object the program's ``__import__``, so that ``import log`` calls it."""
        self._namespaces[self._main].update(self._shared_globals)

    def __call__(self, name: str, *args: Any, **kwargs: Any) -> Any:
        """Import a module. A learner's file never takes the place of one that the lab provides."""
        file = f"{name}.py"
        if is_given(name) or (file not in self._sources and file not in self._imported):
            return self._original_import(name, *args, **kwargs)
        if file not in self._imported:
            self._load(file)
        return self._imported[file]

    def run_main(self, source: str) -> list[str]:
        """Run the main file, and return a list with its error message, or [] on success."""
        return _errors_of(self._main, lambda: self._run(self._main, source, self._namespaces[self._main]))

    def load_remaining(self) -> list[str]:
        """Load the modules that have not been imported yet, and return their errors.

        A handler may import such a module later, but its message classes must be known before a node starts.
        """
        errors = []
        for file in self._sources:
            if file not in self._attempted:
                errors += _errors_of(file, partial(self._load, file))
        return errors

    def name_clash(self, given: Mapping[str, Any]) -> str:
        """Return an error message if two different message or Enum classes have the same name, or else "".

        `given` holds the globals of the given code.
        """
        file_by_module = {namespace["__name__"]: file for file, namespace in self._namespaces.items()}
        first_by_name = classes_of(given)
        for namespace in self._namespaces.values():
            for name, cls in classes_of(namespace).items():
                first = first_by_name.setdefault(name, cls)
                if first is not cls and cls.__module__ in file_by_module:
                    first_file = file_by_module.get(first.__module__, "the given code")
                    return (
                        f"{first_file} and {file_by_module[cls.__module__]} each "
                        f"define a class {name}. Message and Enum classes are identified by name when they "
                        "are sent or saved, so rename one of them."
                    )
        return ""

    def _load(self, file: str) -> None:
        module = fresh_module(f"program_{file.removesuffix('.py')}")
        vars(module).update(self._shared_globals)
        self._attempted.add(file)
        # Register the module before it runs, so that modules can import each other.
        self._imported[file] = module
        self._namespaces[file] = vars(module)
        try:
            self._run(file, self._sources[file], vars(module))
        except BaseException:
            del self._imported[file], self._namespaces[file]
            raise

    def _run(self, file: str, source: str, namespace: dict[str, Any]) -> None:
        """Run a file. Raise RuntimeError if it is too slow, or starts a simulation, cluster or check."""
        try:
            with experiments_forbidden(), time_limit():
                self._run_text(source, file, namespace)
        except (OutOfTime, StartedExperiment) as error:
            is_slow = isinstance(error, OutOfTime)
            problem = f"takes over {CPU_S:g} s of CPU time" if is_slow else "starts a simulation or a check"
            raise RuntimeError(f"importing {file} {problem}. {ADVICE}").with_traceback(
                error.__traceback__
            ) from None


def _errors_of(file: str, load: Callable[[], None]) -> list[str]:
    """Call `load`, and return one error message if it raises."""
    try:
        load()
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # report anything that a learner's file raises, even SystemExit
        return [f"{file}: {explain(error)}"]
    return []


def import_libraries(sources: Iterable[str], own_files: Collection[str]) -> None:
    """Import the libraries that `sources` use, so that this does not count towards a load's time limit.

    Errors are ignored here, because loading the program reports them.
    """
    for top_level in statements_in(sources):
        if not isinstance(top_level.statement, IMPORTS):
            continue
        packages = map(package_of, imported_names(top_level.statement))
        if any(is_given(package) or f"{package}.py" in own_files for package in packages):
            continue
        with suppress(Exception, SystemExit):
            exec(compile(ast.Module([top_level.statement], type_ignores=[]), "<imports>", "exec"), {})
