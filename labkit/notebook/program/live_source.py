"""Find the statements of a running notebook or script that some classes need, without its other work."""

from __future__ import annotations

import ast
import linecache
import sys
import traceback
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import ANSWER, ANY_NAME, effects_of
from labkit.loading.analysis.load_safety import LoadSafety
from labkit.loading.analysis.mutations import Mutations
from labkit.loading.analysis.needed_names import closure
from labkit.loading.analysis.statement_kinds import ASSIGNMENTS, first_line
from labkit.loading.analysis.statements import names_read_by, parsed, rewritten, statements_in
from labkit.loading.differences import ABSENT, is_literal
from labkit.loading.sections import Section
from labkit.notebook.display.shell import notebook_shell


def executed_sections() -> list[Section]:
    """Return the cells that have run, or else the script. The last one ends at the running statement."""
    main = vars(sys.modules["__main__"])
    if shell := notebook_shell():
        sources = shell.history_manager.input_hist_raw[1:]
        if not sources:  # nbval turns the history off
            sources = [_text_of(file) for file in getattr(shell.compile, "_filename_map", ())]
        cells = [Section(f"Cell In[{number}]", source) for number, source in enumerate(sources, 1)]
    else:
        file = main.get("__file__", "")
        cells = [Section(Path(file).stem, _text_of(file))]

    sections = [Section(cell.name, _flattened(cell.source)) for cell in cells]
    for frame, line in traceback.walk_stack(sys._getframe()):
        if frame.f_globals is main and frame.f_code.co_name == "<module>":
            if running := _text_of(frame.f_code.co_filename):  # there is none within %%time
                sections[-1] = Section(cells[-1].name, _flattened(running, last_line=line))
            break
    return sections


def _text_of(file: str) -> str:
    return "".join(linecache.getlines(file))


def _flattened(source: str, last_line: int = sys.maxsize) -> str:
    """Move the statements of loops and similar blocks to the top level. Each keeps its line number."""
    cell = parsed(source)
    lines = cell.text.split("\n")
    result = [""] * len(lines)
    for statement in _unnested(top_level.statement for top_level in cell.statements):
        if statement.lineno <= last_line:
            span = slice(first_line(statement) - 1, statement.end_lineno)
            indentation = lines[span.start].removesuffix(lines[span.start].lstrip())
            result[span] = [line.removeprefix(indentation) for line in lines[span]]
    flattened = "\n".join(result)
    return flattened if parsed(flattened).statements else source  # as after ``try: import x`` on one line


def _unnested(block: Iterable[ast.stmt]) -> Iterator[ast.stmt]:
    for statement in block:
        match statement:
            case ast.For() | ast.While() | ast.With() | ast.Try() | ast.If(ast.Compare(ast.Name("__name__"))):
                yield from _unnested(statement.body)
            case _:
                yield statement


def needed_by(names: Iterable[str], sections: Sequence[Section]) -> list[Section]:
    """Reduce each section to the statements that `names` need. Those that compute literals are left out."""
    main = vars(sys.modules["__main__"])
    statements = [top_level for section in sections for top_level in parsed(section.source).always_loaded]
    mutations = Mutations(statements)
    safety = LoadSafety(mutations.symbols)

    def is_needed(top_level: TopLevelStatement, needed: set[str]) -> bool:
        statement = top_level.statement
        match statement:
            case ast.Import() | ast.ImportFrom():
                return bool(top_level.defined_names & needed)
            case ast.Assign([ast.Attribute(ast.Name(owner), attribute)]):
                if is_literal(getattr(main.get(owner), attribute, ABSENT)):
                    return False
        if not isinstance(statement, ASSIGNMENTS):
            outputs = top_level.defined_names | mutations.changed(top_level)
        elif safety.experiment_api_used_by(top_level.read_immediately):
            return False
        else:
            outputs = top_level.defined_names | effects_of(statement).changed
        return any(not is_literal(main.get(name, ABSENT)) for name in outputs & needed)

    needed = closure(statements, {*names, ANSWER, ANY_NAME, "annotations"}, is_needed)
    kept = {top_level for top_level in statements if is_needed(top_level, needed)}
    reduced = []
    for section in sections:
        cell = parsed(section.source).statements
        others = {top_level.statement: "pass" for top_level in cell if top_level not in kept}
        source = rewritten(section.source, others) if kept.intersection(cell) else ""
        reduced.append(Section(section.name, source))
    return reduced


def constants_for(sections: Sequence[Section]) -> Section:
    """Return assignments of the current values of the literals that `sections` read."""
    main = vars(sys.modules["__main__"])
    read = names_read_by(statements_in(section.source for section in sections))
    names = [
        name for name in sorted(read) if not name.startswith("__") and is_literal(main.get(name, ABSENT))
    ]
    return Section("constants", "\n".join(f"{name} = {main[name]!r}" for name in names))
