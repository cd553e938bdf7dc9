"""A learner's program once it is loaded: its globals, its answers, and what went wrong on the way.

``Bundle.load`` creates a ``Loaded`` with the given code, and then calls ``add`` with the learner's sections.
"""

import ast
import re
import types
from collections.abc import Iterable, Mapping, Sequence, Set
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from labkit.loading.analysis.selection import Choice, select, top_level_breakpoints
from labkit.loading.analysis.statements import parsed
from labkit.loading.analysis.unrunnable_assignments import without_unrunnable_assignments
from labkit.loading.cell_loading import QUOTE_CHARS_MAX, SkippedStatement, optional_imports, run_statements
from labkit.loading.environment.submodules import import_submodules
from labkit.loading.mistakes import blocking
from labkit.loading.own_modules import OwnModules, import_libraries
from labkit.loading.sections import (
    Section,
    compiled_cell,
    main_file,
    own_sources,
    register_source,
    run_own_file,
)
from labkit.loading.undefined_names import undefined_names
from labkit.nodes.capture.print_capture import output_by_step
from labkit.nodes.inspection.tracebacks import explain
from labkit.nodes.message import classes_of
from labkit.nodes.node import Node
from labkit.support.interpreter.namespaces import file_of, namespaces_of

CLASH = "__class_name_clash__"
"""If two classes of a program have the same name, this global holds the error message."""
_loading: ContextVar[Loaded | None] = ContextVar("loading", default=None)
"""The program whose sections are running. ``@exercise`` registers its answer there."""


@dataclass
class Loaded:
    """The result of loading a program. Errors in the learner's code are recorded here, not raised."""

    namespace: dict[str, Any]
    given: types.ModuleType | None = None
    exercises: dict[str, str] = field(default_factory=dict)
    """The names of each exercise's answers, separated by spaces: {"9.1": "on_timer on_vote"}."""
    problems: list[str] = field(default_factory=list)
    """One message for each section that raised: "cell 3: KeyError: 'x'"."""
    left_out: dict[str, str] = field(default_factory=dict)
    """{"y": "x"} if ``y = x + 1`` was skipped because ``x`` is undefined."""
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
        import_submodules(own_sources([*sections, *modules]))
        token = _loading.set(self)
        try:
            # Redirect output to the trace already: a log handler keeps the sys.stderr that it sees now.
            with blocking.forbidden(), output_by_step():
                if modules:
                    self._run_with_modules(sections, of, modules)
                else:
                    self._run(sections, of)
        finally:
            _loading.reset(token)
        if self.given is not None:
            self._inherit(vars(self.given), sections)

    def _run(self, sections: Sequence[Section | types.CodeType], name_suffix: str) -> None:
        selection = select(own_sources(sections))
        for section, choices in zip(sections, selection.choices, strict=True):
            self._record(load_section(section, name_suffix, self.namespace, choices, selection.needed))

    def _record(self, outcome: SectionOutcome) -> None:
        for skipped in outcome.skipped:
            if skipped.warning:
                self.omissions.append(skipped.warning)
            self.left_out |= skipped.missing_by_target
        if outcome.error:
            self.problems.append(outcome.error)

    def _run_with_modules(
        self, sections: Sequence[Section | types.CodeType], name_suffix: str, modules: Sequence[Section]
    ) -> None:
        """Run a project: its main file, then its cells, then the modules that neither has imported."""
        main = main_file(sections)
        module_sources = {module.name: module.source for module in modules}
        all_sources = dict(module_sources)
        if main:
            all_sources[main.name] = main.source
        import_libraries(all_sources.values(), own_files=all_sources)

        main_name = main.name if main else "the notebook"
        importer = OwnModules(self.namespace, module_sources, run_own_file, main_name)
        importer.install()
        if main:  # the analysis of cells cannot see what other files need, so run every statement
            self.problems += importer.run_main(main.source)
        self._run([section for section in sections if section is not main], name_suffix)
        self.problems += importer.load_remaining()

        given_names = vars(self.given) if self.given else {}
        if clash := importer.name_clash(given_names):
            self._fail_at_start(clash)

    def _inherit(self, given: Mapping[str, Any], sections: Sequence[Section | types.CodeType]) -> None:
        """Copy in the given code's globals. Fail the program if it has redefined a given class."""
        for name, value in given.items():
            self.namespace.setdefault(name, value)
        has_classes = bool(self._answer_classes())
        if error := redefinition_error(self.namespace, given, sections, has_answer_classes=has_classes):
            self._fail_at_start(error)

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


def loading() -> Loaded | None:
    """Return the program being loaded, or None if no load is in progress (as when a notebook cell runs)."""
    return _loading.get()


def is_in_file(problem: str) -> bool:
    """Whether an entry of ``Loaded.problems`` starts with the name of a ``.py`` file rather than a cell."""
    return bool(re.match(r"\w+\.py\b", problem))


# -- Detecting a redefined given class -------------------------------------------------------------


def redefinition_error(
    namespace: Mapping[str, Any],
    given: Mapping[str, Any],
    sections: Sequence[Section | types.CodeType],
    *,
    has_answer_classes: bool,
) -> str:
    """Return an error message for the first given class that `sections` have replaced in `namespace`, or "".

    `sections` are the program's cells. A code object among them is a precompiled reference solution.
    `namespace` has the cells' globals, and `given` those of the given code.
    `has_answer_classes` is True if the learner answers an exercise with a whole class, not just a function.

    Message and node classes are looked up by name. If a cell defined a second ``Ping``, the notebook, the
    sandbox and a cluster would resolve that name to different classes.
    """
    protected = list(classes_of(given))  # the names of the message and Enum classes
    locations = _class_locations(sections)
    if has_answer_classes:  # the learner writes whole nodes, so their names can clash too
        protected += [name for name, value in given.items() if _is_node_class(value)]
    else:  # tolerate a class that no answer depends on, such as one in an experiment
        sources = own_sources(sections)  # "" for a reference solution
        protected = [name for name in protected if name in locations and name in select(sources).needed]

    for name in protected:
        if namespace.get(name) is not given.get(name):
            location = locations.get(name, "")
            return (
                f"your code redefines {name}, which is a given class{location}. "
                "Rename or delete yours. If it is in a cell, restart the kernel and rerun the cells."
            )
    return ""


def _is_node_class(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Node)


def _class_locations(sections: Sequence[Section | types.CodeType]) -> dict[str, str]:
    """Map each class that the learner defines to a phrase such as " (cell 3, line 1)"."""
    locations = {}
    for section, source in zip(sections, own_sources(sections), strict=True):
        for top_level in parsed(source).always_loaded:  # its imports, definitions and assignments
            if isinstance(section, Section) and isinstance(top_level.statement, ast.ClassDef):
                locations[top_level.statement.name] = f" ({section.name}, line {top_level.statement.lineno})"
    return locations


# -- Running one section ---------------------------------------------------------------------------


@dataclass
class SectionOutcome:
    """The statements that a section skipped, and the message of the error that ended it, if one did."""

    skipped: list[SkippedStatement] = field(default_factory=list)
    error: str | None = None


def load_section(
    section: Section | types.CodeType,
    name_suffix: str,
    namespace: dict[str, Any],
    choices: Mapping[int, Choice],
    needed: Set[str],
) -> SectionOutcome:
    """Run a section in `namespace`. A code object is a reference solution, which always runs whole.

    By default, only imports, definitions and assignments run. `choices` overrides that, by statement index.
    `needed` has the global names that the learner's answers depend on. `name_suffix`, such as " of lab 09",
    follows the section's name in error messages.
    """
    name = section.name + name_suffix if isinstance(section, Section) else section.co_filename
    outcome = SectionOutcome()
    try:
        if not isinstance(section, Section):
            exec(section, namespace)
            return outcome

        file = register_source(section.written or section.source, name)
        if name.endswith(".py"):
            choices = {**dict(top_level_breakpoints(parsed(section.source))), **choices}

        if not choices and _can_run_whole(section.source, needed, namespace):
            exec(compiled_cell(section.source, file), namespace)
        else:
            for skipped in run_statements(file, section.source, choices, needed, namespace):
                outcome.skipped.append(skipped)
    except SyntaxError as error:
        outcome.error = f"{name}, line {error.lineno}: {error.msg}"
        if text := str(error.text or "").strip():  # Jupyter does not show a cell's position
            outcome.error += f", in `{text[:QUOTE_CHARS_MAX]}`"
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # report anything that a learner's cell raises, even SystemExit
        outcome.error = f"{name}: {explain(error)}"
    return outcome


def _can_run_whole(source: str, needed: Set[str], namespace: Mapping[str, Any]) -> bool:
    """Whether a cell has no optional import, and no assignment that reads an undefined name.

    An import is *optional* if no answer needs it, and the grader may lack its package.
    """
    if any(optional_imports(top_level, needed) for top_level in parsed(source).always_loaded):
        return False
    runnable_source, _ = without_unrunnable_assignments(source, namespace)
    return runnable_source == source
