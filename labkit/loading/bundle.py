"""Bundles: a learner's program serialized as source code, and the loader that runs it.

The notebook, the grader, real clusters and replays all load the same bundle into a fresh module; learner code
is never pickled. A bundle holds the *given* code, which the lab provides, and a *section* for each cell:

>>> cell = Section("cell 1", "from given import NODES\\nQUORUM = NODES // 2 + 1")
>>> Bundle(given="NODES = 5", sections=(cell,)).load().namespace["QUORUM"]
3

Loading never repeats the learner's simulations: loops and calls run only if an *answer* (a definition marked
``@exercise``) or another definition needs them, which ``selection`` decides. If a cell raises, the error is
recorded and the next cell is loaded.
"""

from __future__ import annotations

import ast
import hashlib
import re
import sys
import types
from collections.abc import Iterable, Mapping, Sequence, Set
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.loading.cell_loading import optional_imports, run_statements, top_level_breakpoints
from labkit.loading.deprecations import recording_deprecations
from labkit.loading.modules import fresh_module, program_builtins
from labkit.loading.own_modules import OwnModules, import_libraries
from labkit.loading.sections import (
    REFERENCE,
    Section,
    compiled_cell,
    main_file,
    own_sources,
    precompile_files,
    precompiled,
    register_source,
    run_own_file,
    run_text,
)
from labkit.loading.selection import Choice, select
from labkit.loading.statements import uses, without_unrunnable_assignments
from labkit.loading.substitutes import Substitutes
from labkit.loading.system_calls import watched_open
from labkit.loading.undefined_names import undefined_names
from labkit.mistakes import blocking
from labkit.nodes.handle import GIVEN, explain
from labkit.nodes.message import canonical, classes_of
from labkit.nodes.namespaces import file_of, namespaces_of
from labkit.nodes.node import Node
from labkit.nodes.streams import output_by_step

__all__ = [
    "CLASH", "LATER_FILE", "REFERENCE", "Bundle", "Loaded", "Section", "base", "base_module", "is_in_file",
    "loading", "main_file", "module_from", "own_sources", "precompile_files", "precompiled", "run_text",
]  # fmt: skip

LATER_FILE = re.compile(r"^\f# (given_\w+\.py)\n", re.MULTILINE)
"""Matches the separator between the files that are concatenated in ``Bundle.given``. Captures a file name.

The separator is a line with a form feed and a comment, such as "# given_log.py".
"""

CLASH = "__class_name_clash__"
"""If two classes of a program have the same name, this global holds the error message."""

# Code that is being loaded reads these: ``@exercise`` through ``loading``, ``earlier_lab`` through ``base``.
_loading: ContextVar[Loaded | None] = ContextVar("loading", default=None)
_bases: ContextVar[Mapping[str, types.ModuleType] | None] = ContextVar("bases", default=None)


@dataclass
class Loaded:
    """A loaded bundle: its namespace, its exercises, and the errors raised while loading (``problems``).

    ``exercises`` maps each exercise number to the names of its functions, separated by spaces.
    """

    namespace: dict[str, Any]
    given: types.ModuleType | None = None
    exercises: dict[str, str] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    left_out: dict[str, str] = field(default_factory=dict)
    """Maps the target of each skipped assignment to the undefined name that the assignment reads."""
    omissions: list[str] = field(default_factory=list)
    """One message for each skipped statement that an answer depends on."""

    def add(
        self, sections: Iterable[Section | types.CodeType], of: str = "", modules: Sequence[Section] = ()
    ) -> None:
        """Run the sections, then copy in the given code's names.

        A section may be a code object, which is how the grader hides the source of a reference solution.
        `of` is a suffix for section names, such as " of lab 09". The sections can import the learner's
        `modules`.
        """
        sections = list(sections)
        token = _loading.set(self)
        try:
            # Redirect output to the trace already: a log handler keeps the sys.stderr that it sees now.
            with blocking.forbidden(), output_by_step(), recording_deprecations():
                if modules:
                    self._run_with_modules(sections, of, modules)
                else:
                    self._run(sections, of)
        finally:
            _loading.reset(token)
        if self.given is not None:
            for name, value in vars(self.given).items():
                self.namespace.setdefault(name, value)
            self._refuse_redefinitions(vars(self.given), sections)

    def _run(self, sections: Sequence[Section | types.CodeType], name_suffix: str) -> None:
        selection = select(own_sources(sections))
        for section, choices in zip(sections, selection.choices, strict=True):
            _load_section(section, name_suffix, self, choices, selection.needed)

    def _run_with_modules(
        self, sections: Sequence[Section | types.CodeType], name_suffix: str, modules: Sequence[Section]
    ) -> None:
        main = main_file(sections)
        module_sources = {module.name: module.source for module in modules}
        all_sources = dict(module_sources)
        if main:
            all_sources[main.name] = main.source
        import_libraries(all_sources.values(), own_files=all_sources)

        main_name = main.name if main else "the notebook"
        importer = OwnModules(self.namespace, module_sources, run_own_file, main_name)
        if main:  # the analysis of cells cannot see what other files need, so run every statement
            self.problems += importer.run_main(main.source)
        self._run([section for section in sections if section is not main], name_suffix)
        self.problems += importer.load_remaining()

        given_names = vars(self.given) if self.given else {}
        if clash := importer.name_clash(given_names):
            self._fail_at_start(clash)

    def _answer_names(self) -> list[str]:
        return " ".join(self.exercises.values()).split()

    def _answer_classes(self) -> list[Any]:
        answers = [self.namespace.get(name) for name in self._answer_names()]
        return [answer for answer in answers if isinstance(answer, type)]

    def _fail_at_start(self, message: str) -> None:
        """Make every check fail with `message`, and the answer classes raise TypeError when a node starts."""
        self.namespace[CLASH] = message

        def on_start(_self: Node) -> None:
            raise TypeError(message)

        for answer in self._answer_classes():
            answer.on_start = on_start

    def _refuse_redefinitions(
        self, given: Mapping[str, Any], sections: Sequence[Section | types.CodeType]
    ) -> None:
        """Fail the program if it redefines a given message or node class.

        Such classes are looked up by name. After a redefinition, the notebook, the sandbox and a
        cluster would resolve the same name to different classes. If the answers are only functions, a class
        counts only if it is a message or Enum class that they use.
        """
        protected = list(classes_of(given))
        locations = _class_locations(sections)
        if self._answer_classes():
            protected += [name for name, value in given.items() if _is_node_class(value)]
        else:
            sources = own_sources(sections)
            protected = [name for name in protected if name in locations and name in select(sources).needed]

        for name in protected:
            if self.namespace.get(name) is not given.get(name):
                location = locations.get(name, "")
                self._fail_at_start(
                    f"your code redefines {name}, which is a given class{location}. "
                    "Rename or delete yours. If it is in a cell, restart the kernel and rerun the cells."
                )
                return

    def missing_names(self) -> list[str]:
        """List the undefined global names that the answers use, each with the function or class using it.

        The search also covers every class in the program, and the helper functions that those classes or the
        answers use.
        """
        missing = undefined_names(self.namespace, self._answer_names())
        entries = [f"{name} (in {user}{self._why_undefined(name)})" for name, user in missing]
        imported_modules = namespaces_of(self.namespace)[1:]  # the first is the program's own namespace
        for module in imported_modules:
            for name, user in undefined_names(module, answers=module.keys()):
                entries.append(f"{name} (in {user}, {file_of(module)})")
        return sorted(entries)

    def _why_undefined(self, name: str) -> str:
        return f", made from {self.left_out[name]}" if name in self.left_out else ""


@dataclass(frozen=True, slots=True)
class Bundle:
    """The source code of a program: the given code, then the learner's cells in order.

    `bases` contains (lab, bundle) pairs for the earlier labs that the given code builds on. `modules`
    contains the learner's files that a project's program imports, each named like ``log.py``.
    """

    given: str = ""
    sections: tuple[Section, ...] = ()
    bases: tuple[tuple[str, Bundle], ...] = ()
    modules: tuple[Section, ...] = ()

    def load(self, lab: str = "") -> Loaded:
        """Run the program in a fresh module. Errors in the learner's cells are recorded, not raised.

        Pass `lab` when loading an earlier lab. It is appended to the file names, so that tracebacks do not
        confuse that lab's ``given.py`` with the current lab's.
        """
        name_suffix = f" of lab {lab}" if lab else ""
        loaded = self.load_given(name_suffix)
        loaded.add(self.sections, name_suffix, self.modules)
        return loaded

    def load_given(self, of: str = "", *, given: types.ModuleType | None = None) -> Loaded:
        """Run the given code and the bases, but none of the sections.

        `of` is a suffix for file names. A bundle without given code uses the module `given` instead.
        """
        loaded = Loaded(fresh_module("program").__dict__, given)
        if self.given:
            loaded.given = _load_given(self.given, self.bases, of)
        builtin_names = program_builtins({"given": loaded.given} if loaded.given else {})
        guards = {
            "__import__": Substitutes(builtin_names["__import__"]),
            "input": blocking.guarded_input,
            "open": watched_open,
        }
        loaded.namespace["__builtins__"] = builtin_names | guards
        return loaded

    def without_answers(self) -> Bundle:
        """Return only the code that the labs provide, here and in the earlier labs that this builds on."""
        bases = tuple((lab_id, base.without_answers()) for lab_id, base in self.bases)
        return Bundle(self.given, bases=bases)

    def encoded(self) -> dict[str, Any]:
        """Serialize the bundle to JSON values."""
        raw: dict[str, Any] = {
            "given": self.given,
            "sections": [[section.name, section.source] for section in self.sections],
        }
        if self.modules:
            raw["modules"] = [[module.name, module.source] for module in self.modules]
        if self.bases:
            raw["bases"] = [[lab, bundle.encoded()] for lab, bundle in self.bases]
        return raw

    @classmethod
    def from_encoded(cls, raw: Any) -> Bundle:
        """Rebuild a bundle from the output of ``encoded``."""
        bases = tuple((lab, cls.from_encoded(base)) for lab, base in raw.get("bases", ()))
        sections = tuple(Section(name, source) for name, source in raw["sections"])
        modules = tuple(Section(name, source) for name, source in raw.get("modules", ()))
        return cls(raw["given"], sections, bases, modules)

    @property
    def digest(self) -> str:
        """A SHA-256 hash of all the source code, which identifies the program."""
        return hashlib.sha256(canonical(self.encoded()).encode()).hexdigest()


def loading() -> Loaded | None:
    """Return the program being loaded, or None if no load is in progress (as when a notebook cell runs)."""
    return _loading.get()


def is_in_file(problem: str) -> bool:
    """Whether an entry of ``Loaded.problems`` starts with the name of a ``.py`` file rather than a cell."""
    return bool(re.match(r"\w+\.py\b", problem))


def base(lab: str) -> types.ModuleType | None:
    """Return the module of the earlier lab `lab`.

    The module is available only while a dependent lab's given code is loading. Otherwise, return None.
    """
    return (_bases.get() or {}).get(lab)


def base_module(bundle: Bundle, lab: str = "") -> types.ModuleType:
    """Load an earlier lab's bundle and return its module."""
    return sys.modules[bundle.load(lab).namespace["__name__"]]


def _load_section(
    section: Section | types.CodeType,
    name_suffix: str,
    loaded: Loaded,
    choices: Mapping[int, Choice],
    needed: Set[str],
) -> None:
    """Run a section in the namespace of `loaded`, and record its errors and skipped statements there.

    `choices` says, by statement index, what to run or skip against the default. `needed` has the global names
    that the answers depend on.
    """
    name = section.name + name_suffix if isinstance(section, Section) else section.co_filename
    try:
        if not isinstance(section, Section):
            exec(section, loaded.namespace)
            return
        file = register_source(section.source, name)
        # Honour a top-level breakpoint() in a file. One in a cell has already fired, when the cell ran.
        if name.endswith(".py"):
            choices = {**dict(top_level_breakpoints(section.source)), **choices}
        if not choices and _can_run_whole(section.source, needed, loaded.namespace):
            exec(compiled_cell(section.source, file), loaded.namespace)
            return
        for skipped in run_statements(file, section.source, choices, needed, loaded.namespace):
            if skipped.warning:
                loaded.omissions.append(skipped.warning)
            loaded.left_out |= skipped.missing_by_target
    except SyntaxError as error:
        loaded.problems.append(f"{name}, line {error.lineno}: {error.msg}")
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # report anything that a learner's cell raises, even SystemExit
        loaded.problems.append(f"{name}: {explain(error)}")


def _can_run_whole(source: str, needed: Set[str], namespace: Mapping[str, Any]) -> bool:
    """Whether a cell has no optional import, and no assignment that reads an undefined name."""
    if any(optional_imports(use, needed) for use in uses(source)):
        return False
    runnable_source, _ = without_unrunnable_assignments(source, namespace)
    return runnable_source == source


def _is_node_class(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Node)


def _class_locations(sections: Sequence[Section | types.CodeType]) -> dict[str, str]:
    """Map each class that the learner defines to a phrase such as " (cell 3, line 1)"."""
    locations = {}
    for section, source in zip(sections, own_sources(sections), strict=True):
        for use in uses(source):
            if isinstance(section, Section) and isinstance(use.statement, ast.ClassDef):
                locations[use.statement.name] = f" ({section.name}, line {use.statement.lineno})"
    return locations


def module_from(path: Path, known: Mapping[str, types.ModuleType]) -> types.ModuleType:
    """Load the file at `path` as a uniquely named module. Its imports are looked up in `known` first."""
    module = fresh_module(path.stem)
    module.__dict__["__builtins__"] = program_builtins(known) | {"print": print}
    module.__file__ = str(path)
    run_text(path.read_text(encoding="utf-8"), str(path), module.__dict__)
    return module


def _load_given(source: str, bases: Iterable[tuple[str, Bundle]], name_suffix: str) -> types.ModuleType:
    """Load the given code as a module. It inherits its bases' public names, including message classes."""
    module = fresh_module("given")
    module.__dict__["__builtins__"] = program_builtins({"given": module})
    files = [GIVEN, *LATER_FILE.split(source)]  # alternating file names and source texts
    earlier_labs = {lab: base_module(bundle, lab) for lab, bundle in bases}
    token = _bases.set(earlier_labs)
    try:
        for name, text in zip(files[::2], files[1::2], strict=True):
            run_text(text, name + name_suffix, module.__dict__)
    finally:
        _bases.reset(token)
    for earlier in earlier_labs.values():
        for name, value in vars(earlier).items():
            if not name.startswith("_"):
                module.__dict__.setdefault(name, value)
    return module
