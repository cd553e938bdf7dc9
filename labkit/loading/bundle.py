"""Bundles: a learner's program serialized as source code, and the loader that runs it.

Checks, the grader, tours and replays all load the same bundle into a fresh module, and never a pickle. For
example:

>>> cell = Section("cell 1", "from given import NODES\\nQUORUM = NODES // 2 + 1")
>>> Bundle(given="NODES = 5", sections=(cell,)).load().namespace["QUORUM"]
3

Loading never repeats the learner's simulations: loops and calls run only if an answer or another definition
needs them, which ``selection`` decides. If a cell raises, the error is recorded and the next cell is loaded.
"""

import hashlib
import re
import types
from collections.abc import Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from labkit.loading.environment.modules import fresh_module, module_of, program_builtins
from labkit.loading.environment.sandbox_rules import restricted_import, restricted_open
from labkit.loading.environment.substitutes import Substitutes
from labkit.loading.loaded import Loaded
from labkit.loading.loaded import loading as loading
from labkit.loading.mistakes import blocking
from labkit.loading.pruning import pruned_sources
from labkit.loading.sections import Section as Section
from labkit.loading.sections import run_text
from labkit.nodes.inspection.tracebacks import GIVEN
from labkit.nodes.message import canonical

LATER_FILE = re.compile(r"^\f# (given_\w+\.py)\n", re.MULTILINE)
"""Matches the separator between the files that are concatenated in ``Bundle.given``. Captures a file name.

The separator is a line with a form feed and a comment, such as "# given_log.py".
"""


_bases: ContextVar[Mapping[str, types.ModuleType] | None] = ContextVar("bases", default=None)
"""While given code runs, the modules of the earlier labs that it builds on, by lab id."""


@dataclass(frozen=True, slots=True)
class Bundle:
    """The source code of a program: the given code, then the learner's cells in order.

    `bases` contains (lab, bundle) pairs for the earlier labs that the given code builds on. `modules`
    contains the learner's files that a project's program imports, each named like ``log.py``. If it
    `is_restricted`, it loads as in the grader: pruned, and under the rules of the sandbox.
    """

    given: str = ""
    sections: tuple[Section, ...] = ()
    bases: tuple[tuple[str, Bundle], ...] = ()
    modules: tuple[Section, ...] = ()
    is_restricted: bool = False

    def load(self, lab: str = "") -> Loaded:
        """Run the program in a fresh module. Errors in the learner's cells are recorded, not raised.

        Pass `lab` when loading an earlier lab. It is appended to the file names, so that tracebacks do not
        confuse that lab's ``given.py`` with the current lab's.
        """
        name_suffix = f" of lab {lab}" if lab else ""
        program = self.pruned() if self.is_restricted else self
        loaded = program.load_given(name_suffix)
        loaded.add(program.sections, name_suffix, program.modules)
        return loaded

    def pruned(self) -> Bundle:
        """Return the program, and its bases, without the statements that no answer or class depends on."""
        sections = tuple(map(Section.running, self.sections, pruned_sources(self.sections, self.modules)))
        bases = tuple((lab_id, base.pruned()) for lab_id, base in self.bases)
        return replace(self, sections=sections, bases=bases)

    def load_given(self, of: str = "", *, given: types.ModuleType | None = None) -> Loaded:
        """Run the given code and the bases, but none of the sections.

        `of` is a suffix for file names. A bundle without given code uses the module `given` instead.
        """
        loaded = Loaded(fresh_module("program").__dict__, given)
        if self.given:
            loaded.given = _load_given(self.given, self.bases, of)
        builtin_names = program_builtins({"given": loaded.given} if loaded.given else {})
        if self.is_restricted:
            builtin_names["__import__"] = restricted_import(builtin_names["__import__"])
            builtin_names["open"] = restricted_open
        # Intercept the calls that would block a check or make it unrepeatable, such as ``time.sleep``.
        guards = {"__import__": Substitutes(builtin_names["__import__"]), "input": blocking.guarded_input}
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
        if self.is_restricted:
            raw["restricted"] = True
        return raw

    @classmethod
    def from_encoded(cls, raw: Any) -> Bundle:
        """Rebuild a bundle from the output of ``encoded``."""
        bases = tuple((lab, cls.from_encoded(base)) for lab, base in raw.get("bases", ()))
        sections = tuple(Section(name, source) for name, source in raw["sections"])
        modules = tuple(Section(name, source) for name, source in raw.get("modules", ()))
        return cls(raw["given"], sections, bases, modules, raw.get("restricted", False))

    @property
    def digest(self) -> str:
        """A SHA-256 hash of all the source code, which identifies the program."""
        source = replace(self, is_restricted=False).encoded()
        return hashlib.sha256(canonical(source).encode()).hexdigest()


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


def base(lab: str) -> types.ModuleType | None:
    """Return the module of the earlier lab `lab`.

    The module is available only while a dependent lab's given code is loading. Otherwise, return None.
    """
    return (_bases.get() or {}).get(lab)


def base_module(bundle: Bundle, lab: str = "") -> types.ModuleType:
    """Load an earlier lab's bundle and return its module."""
    return module_of(bundle.load(lab).namespace)


def module_from(path: Path, known: Mapping[str, types.ModuleType]) -> types.ModuleType:
    """Load the file at `path` as a uniquely named module. Its imports are looked up in `known` first."""
    module = fresh_module(path.stem)
    module.__dict__["__builtins__"] = program_builtins(known) | {"print": print}
    module.__file__ = str(path)
    run_text(path.read_text(encoding="utf-8"), str(path), module.__dict__)
    return module
