"""Migrate the old imports in a learner's stored code: cells, saved answers, hand-in files and own files.

The kit has no aliases. Instead, ``Section`` applies this migration when code is loaded, and a course update
writes it into the learner's notebooks and files. A renamed function is imported under its old name, so the
code that calls it stays as it is, and every line keeps its number.

>>> with_current_imports("from labkit import check, dice  # not from labkit import dice")
'from labkit import check, seeded_random as dice  # not from labkit import dice'

The source is scanned rather than parsed, because a cell may contain IPython's magics or a syntax error.
"""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

RENAMED = {
    "labkit.all_orders": "labkit.model_check",
    "labkit.by_hand": "labkit.node_harness",
    "labkit.dice": "labkit.seeded_random",
    "labkit.questions": "labkit.model_based_test",
    "labkit.explorer": "labkit.runs.schedules.explorer",
    "labkit.facts": "labkit.nodes.facts",
    "labkit.models": "labkit.consistency.models",
    "labkit.nemesis": "labkit.runs.simulator.nemesis",
    "labkit.network": "labkit.runs.network",
    "labkit.program": "labkit.nodes.handles.program",
    "labkit.search": "labkit.runs.model_checker.search",
    "labkit.shrink": "labkit.reports.shrinking.shrink",
    "labkit.states": "labkit.runs.model_checker.states",
    "labkit.workload": "labkit.runs.workload",
    "labkit.world": "labkit.runs.schedules.world",
    "labkit.cluster.idle": "labkit.cluster.processes.idle",
    "labkit.cluster.launchers": "labkit.cluster.processes.launchers",
    "labkit.cluster.ray_refusals": "labkit.cluster.processes.ray_refusals",
    "labkit.figures.history": "labkit.figures.diagrams.history",
    "labkit.figures.load": "labkit.figures.plots.load",
    "labkit.judging.broken_rule": "labkit.testing.verdicts.broken_rule",
    "labkit.judging.by_hand": "labkit.testing.node_harness",
    "labkit.judging.by_hand.ByHand": "labkit.testing.node_harness.NodeHarness",
    "labkit.judging.cases": "labkit.testing.verdicts.cases",
    "labkit.judging.driver": "labkit.testing.directed.driver",
    "labkit.judging.error_attribution": "labkit.testing.verdicts.error_attribution",
    "labkit.judging.goals": "labkit.testing.verdicts.goals",
    "labkit.judging.portfolio": "labkit.testing.randomized_testing",
    "labkit.judging.series": "labkit.testing.directed.series",
    "labkit.judging.sweep_runs": "labkit.testing.directed.sweep_runs",
    "labkit.judging.sweeps": "labkit.testing.directed.sweeps",
    "labkit.judging.trials": "labkit.testing.verdicts.trials",
    "labkit.judging.uptime": "labkit.testing.directed.uptime",
    "labkit.judging.verdict.Broken": "labkit.CheckViolation",
    "labkit.judging.watchdog": "labkit.testing.verdicts.watchdog",
    "labkit.message.canonical": "labkit.nodes.message.canonical",
    "labkit.message.encode": "labkit.nodes.message.encode",
    "labkit.nodes.background": "labkit.reports.background",
    "labkit.nodes.bundle": "labkit.loading.bundle",
    "labkit.nodes.classes": "labkit.nodes.plain_data.classes",
    "labkit.nodes.counterexample": "labkit.reports.counterexample",
    "labkit.nodes.formatting": "labkit.reports.formatting",
    "labkit.nodes.instrumentation": "labkit.nodes.capture.instrumentation",
    "labkit.nodes.plain": "labkit.nodes.plain_data.plain",
    "labkit.nodes.telling": "labkit.reports.formatting",
    "labkit.notebook.answers": "labkit.course.program.answers",
    "labkit.notebook.exercise": "labkit.course.program.exercise",
    "labkit.notebook.lab": "labkit.course.files.lab",
    "labkit.notebook.predictions": "labkit.course.study.predictions",
    "labkit.runs.explorer": "labkit.runs.schedules.explorer",
    "labkit.runs.frozen": "labkit.runs.model_checker.frozen",
    "labkit.runs.interception": "labkit.runs.simulator.interception",
    "labkit.runs.nemesis": "labkit.runs.simulator.nemesis",
    "labkit.runs.search": "labkit.runs.model_checker.search",
    "labkit.runs.shrink": "labkit.reports.shrinking.shrink",
    "labkit.runs.simulation": "labkit.runs.simulator.simulation",
    "labkit.runs.states": "labkit.runs.model_checker.states",
    "labkit.runs.world": "labkit.runs.schedules.world",
    "labkit.nodes.handle": "labkit.nodes.handles.handle",
    "labkit.nodes.program": "labkit.nodes.handles.program",
    "labkit.judging": "labkit.testing",
    "labkit.notebook.tour": "labkit.course.tour",
    "labkit.notebook.datasets": "labkit.course.files.datasets",
    "labkit.notebook.demonstrations": "labkit.course.study.demonstrations",
    "labkit.notebook.course.lab": "labkit.course.files.lab",
    "labkit.notebook.program.answers": "labkit.course.program.answers",
    "labkit.notebook.program.exercise": "labkit.course.program.exercise",
    "labkit.notebook.study.predictions": "labkit.course.study.predictions",
    "labkit.shrinking.shrink": "labkit.reports.shrinking.shrink",
}
"""The current dotted name of each module or function that learners may have copied into their own code.

It covers the imports that a released notebook or the API reference showed, those that a learner needed to
write tests like the labs' checks, and those that run when a recording's given code is loaded. An update
writes the current names into learners' files, so when one of those moves, it gets an entry too. A current
name must never be an old one.
"""
STAR_IMPORTED = ("all_orders", "by_hand", "dice", "questions")
"""The old names that ``from labkit import *`` defined."""

_NOT_CODE = re.compile(
    r"""
      \#[^\r\n]*
    | ^[ \t]*!(?!=)[^\r\n]*                                   # a shell command in a cell
    | (?P<triple>\"{3}|'{3}) (?:\\.|.)*? (?:(?P=triple)|\Z)
    | (?P<quote>["']) (?:\\\r\n|\\.|[^\r\n])*? (?:(?P=quote)|(?=[\r\n])|\Z)
    """,
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)
_SPACE = r"(?:[ \t]|\\\r?\n)"
_ENTRY = re.compile(r"(?P<name>\w[\w.]*)(?P<alias>[\s\\]+as[\s\\]+\w+)?")
"""One entry of an import statement, such as ``dice`` or ``dice as rng``."""
_PLAIN_ENTRY = rf"\w[\w.]*(?:{_SPACE}+as{_SPACE}+\w+)?"
_ENTRIES = rf"{_PLAIN_ENTRY}(?:{_SPACE}*,{_SPACE}*{_PLAIN_ENTRY})*"
_IMPORT_OR_DOTTED_NAME = re.compile(
    rf"""
      \b(?:from{_SPACE}+(?P<module>[\w.]+){_SPACE}+)?import\b{_SPACE}*
      (?P<entries>\*|\([\w\s,]*\)|{_ENTRIES})
    | (?<![\w.])labkit(?:\.\w+)+
    """,
    re.VERBOSE,
)
_KIT_IMPORT = re.compile(r"(?m)^[ \t]*from (labkit(?:\.\w+)*) import (\((?:#.*|[\w\s,])*+\)|[\w ,]+)")


class _Edit(NamedTuple):
    start: int
    end: int
    text: str


def with_current_imports(source: str) -> str:
    """Return `source` with the current names in its imports, and in references such as ``labkit.dice``.

    Strings and comments are never changed.
    """
    # No cache: a node's process would inherit the reference solutions in it (see ``precompilation``).
    return with_renames(source, RENAMED) if "labkit" in source else source


def with_renames(source: str, renamed: Mapping[str, str]) -> str:
    """Like ``with_current_imports``, for any mapping from old dotted names to current ones."""
    if not any(old.partition(".")[0] in source and old.rpartition(".")[2] in source for old in renamed):
        return source
    code = only_code(source)
    edits = [
        edit for found in _IMPORT_OR_DOTTED_NAME.finditer(code) for edit in _edits(found, source, renamed)
    ]
    pieces = []
    position = 0
    for start, end, text in sorted(edits):
        pieces += [source[position:start], text]
        position = end
    return "".join([*pieces, source[position:]])


def only_code(source: str) -> str:
    """Return `source` with its comments and strings blanked out."""
    return _NOT_CODE.sub(lambda text: _blanked(text[0]), source)


def kit_imports(source: str) -> Iterator[tuple[str, str]]:
    """Yield the module and the name of each ``from labkit... import`` that starts a line of `source`.

    >>> [*kit_imports("from labkit import (Node,  # (a comment)\\n check as c)")]
    [('labkit', 'Node'), ('labkit', 'check')]
    """
    for module, entries in _KIT_IMPORT.findall(source):
        for entry in _ENTRY.finditer(re.sub("#.*", "", entries)):
            yield module, entry["name"]


def _blanked(text: str) -> str:
    """Replace a comment by spaces, and a string by quotes, so that the code around it keeps its position."""
    return (" " if text.startswith("#") else '"') * len(text)


def _current(dotted: str, renamed: Mapping[str, str]) -> str:
    """Replace the longest prefix of a dotted name that has been renamed."""
    prefixes = [old for old in renamed if dotted == old or dotted.startswith(f"{old}.")]
    prefix = max(prefixes, key=len, default="")
    return renamed[prefix] + dotted.removeprefix(prefix) if prefix else dotted


def _edits(found: re.Match[str], source: str, renamed: Mapping[str, str]) -> Iterator[_Edit]:
    if not found["entries"]:
        yield _Edit(*found.span(), _current(found[0], renamed))
    elif not found["module"]:
        for entry in _ENTRY.finditer(found.string, *found.span("entries")):
            old, new = entry["name"], _current(entry["name"], renamed)
            # ``import labkit.nemesis`` binds ``labkit``, and the references to it are migrated too.
            needs_alias = new != old and "." not in old and not entry["alias"]
            yield _Edit(*entry.span("name"), f"{new} as {old}" if needs_alias else new)
    elif found["entries"] == "*":
        yield from _star_import_edits(found, renamed)
    else:
        yield from _from_import_edits(found, source, renamed)


def _star_import_edits(statement: re.Match[str], renamed: Mapping[str, str]) -> Iterator[_Edit]:
    """Migrate the module. After ``from labkit import *``, import the old functions that the source calls."""
    yield _Edit(*statement.span("module"), _current(statement["module"], renamed))
    if statement["module"] != "labkit":
        return
    entries = [
        f"{renamed[f'labkit.{old}'].removeprefix('labkit.')} as {old}"
        for old in _called_but_undefined(statement.string)
    ]
    if entries:
        yield _Edit(statement.end(), statement.end(), f"; from labkit import {', '.join(entries)}")


@lru_cache(maxsize=1)
def _called_but_undefined(code: str) -> list[str]:
    called = [old for old in STAR_IMPORTED if re.search(rf"(?<![\w.]){old}\(", code)]
    return [old for old in called if not re.search(rf"\b(?:def|as)\s+{old}\b", code)]


def _from_import_edits(statement: re.Match[str], source: str, renamed: Mapping[str, str]) -> Iterator[_Edit]:
    """Migrate ``from module import a, b``. It is split if its names are now in different modules."""
    edits = []
    entries_by_module: dict[str, list[str]] = {}
    for entry in _ENTRY.finditer(statement.string, *statement.span("entries")):
        old = entry["name"]
        module, _, new = _current(f"{statement['module']}.{old}", renamed).rpartition(".")
        bound = re.findall(r"\w+", entry[0])[-1]
        entries_by_module.setdefault(module, []).append(new if new == bound else f"{new} as {bound}")
        if new != old:
            edits.append(_Edit(*entry.span("name"), new if entry["alias"] else f"{new} as {old}"))

    if len(entries_by_module) <= 1:
        yield from edits
        yield from (_Edit(*statement.span("module"), module) for module in entries_by_module)
        return
    # The last statement takes over the comments and line breaks, in parentheses.
    layout = "".join(re.findall(r"[ \t]*#[^\r\n]*|\r?\n", source[statement.start() : statement.end()]))
    *others, (last_module, last_entries) = (
        (name, ", ".join(each)) for name, each in entries_by_module.items()
    )
    others.append((last_module, f"({last_entries}{layout})" if layout else last_entries))
    yield _Edit(*statement.span(), "; ".join(f"from {name} import {entries}" for name, entries in others))
