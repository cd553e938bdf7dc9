"""Find the student's own modules that a project's program imports, so that they are handed in with it.

The imports may be in notebook cells or in the main file::

    import json                       # not the student's: ignored
    import log                        # required: log.py is handed in, with the modules that it imports
    def dump(): import codec          # optional, as nothing calls dump: handed in if that is safe
    def main(): import test_raft      # optional and unsafe, as it is a test: left out, without an error

Optional modules are included because code can call a function without naming it. The code is parsed, never
run.
"""

import ast
from collections.abc import Iterable, Sequence

from labkit.course.program.projects.import_statements import Import, attributes_used, imports_in
from labkit.course.program.projects.module_origin import ReadModule, is_student_module, is_third_party
from labkit.course.program.projects.module_search import ImportedModules, follow_imports
from labkit.course.program.projects.project_source import file_syntax_error
from labkit.course.program.projects.unused_functions import is_main_block
from labkit.loading.analysis.load_safety import EXPERIMENT_API
from labkit.loading.analysis.statements import names_defined_by, names_read_by, parsed
from labkit.loading.module_calls import changes_on_import
from labkit.loading.sections import Section

SPLIT_ADVICE = "If your nodes need a part of it, move that part to a module of its own"
FILE_ACCESS = frozenset({"__file__", "open"})


def find_modules(
    imports: Iterable[Import], read: ReadModule, main: Section | None = None, cells: Sequence[Section] = ()
) -> ImportedModules:
    """Return the required modules and the safe optional ones, for a program in `main` or else in `cells`.

    ``read("log")`` returns the source of the student's log.py, or None if there is none.
    """
    accepted = list(imports)
    program, not_followed = follow_imports(accepted, read, main, cells)

    optional = {
        import_.name: import_.unconditional()
        for import_ in not_followed
        if is_student_module(import_.name, read)
    }
    for import_ in optional.values():
        extended, _ = follow_imports([*accepted, import_], read, main, cells)
        if not why_unsafe(extended, program) and not _changes_program(extended, program):
            accepted.append(import_)
            program = extended
    return program


def _changes_program(extended: ImportedModules, program: ImportedModules) -> bool:
    """Whether loading the added modules would change one of the program's."""
    return any(changes_on_import(module, program.modules) for module in added_modules(extended, program))


def added_modules(extended: ImportedModules, program: ImportedModules) -> list[Section]:
    """Return the modules of `extended` that `program` lacks."""
    return [module for module in extended.modules if module not in program.modules]


def why_unsafe(extended: ImportedModules, program: ImportedModules) -> str:
    """Return the reason not to add optional modules to `program`, or "". `extended` includes them.

    They must not break a limit or add an error. Nor may they be *experiments*: code that tests or plots the
    program, and that must not run inside a node.
    """
    if extended.over_limit:
        return extended.over_limit.removesuffix(".")
    for error in extended.errors:
        if error not in program.errors:
            return error.removesuffix(".")

    for module in added_modules(extended, program):
        if error := file_syntax_error(module.source):
            return f"{module.name}, {error}"
        if module.name.startswith("test_") or module.name.endswith("_test.py"):
            return f"{module.name} is named like a test. {SPLIT_ADVICE}"
        if name := _experiment_in(module, extended.modules):
            return f"{module.name} uses {name}, so it counts as an experiment. {SPLIT_ADVICE}"
    return ""


def _experiment_in(module: Section, modules: Sequence[Section]) -> str:
    """Return a name such as ``simulate`` or ``open``, or a third-party library, that a module uses, or ""."""
    if names := _external_names(module) & (EXPERIMENT_API | FILE_ACCESS):
        return min(names)
    imported = {import_.name for import_ in imports_in(module.name, module.source) if import_.must_exist}
    imported -= {other.name.removesuffix(".py") for other in modules}
    return min(filter(is_third_party, imported), default="")


def _external_names(module: Section) -> set[str]:
    """Return the names that a module takes from labkit or does not define, outside its main block."""
    code = [
        top_level for top_level in parsed(module.source).statements if not is_main_block(top_level.statement)
    ]
    defined = names_defined_by(top_level for top_level in code if not _is_from_labkit(top_level.statement))
    names = names_read_by(code) - defined
    for top_level in code:
        names |= attributes_used("labkit", top_level.statement)
    return names


def _is_from_labkit(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and (statement.module or "").partition(".")[0] == "labkit"
