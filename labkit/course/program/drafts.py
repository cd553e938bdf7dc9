"""Find the editing mistake behind a failed check: a draft that replaces code, or a helper that is gone."""

from collections.abc import Container, Iterator, Sequence
from dataclasses import replace

from labkit.course.files.cell_answers import Definition, is_stub, written_in
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.program.fingerprint import assigned_attribute, mentioned
from labkit.course.program.run_order import RunOrder
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statement_kinds import first_line
from labkit.loading.analysis.statements import parsed, rewritten, statements_in
from labkit.loading.cell_loading import Omission, quote_line


def replaced_code(order: RunOrder, question: str) -> Iterator[str]:
    """Yield a warning for each answer or helper that a draft replaces, and for an answer in a text cell."""
    for description in order.replaced_answers(question):
        yield f"{description} Keep the right code in the exercise's own cell, delete the copy, and save."
    for description in order.replaced_helpers(question):
        yield f"{description} Remove or rename one of the definitions, and save."

    written = {exercise for cell in order.cells for exercise in written_in(cell)}
    for cell in order.cells:
        if cell.cell_type != "code" and kind_of(cell.id) != "text":
            for exercise in sorted(written_in(replace(cell, cell_type="code")) - written):
                yield Omission(
                    f"exercise {exercise} is in a text cell. Select it, press Esc and then Y, and run it."
                )


def lost_definitions(sources: Sequence[str], former: Sequence[str], predefined: Container[str]) -> list[str]:
    """Warn of each name that the answers in `sources` use, and that only `former` code defines."""
    program = statements_in(sources)
    attributes = {name for statement in program for name in mentioned(statement) if name.startswith(".")}
    missing = attributes.union(select(tuple(sources)).needed).difference(*map(_defined_by, program), "*")

    warnings = {}
    for source in former:
        for statement in parsed(source).statements:
            for name in sorted(_defined_by(statement) & missing):
                if name not in predefined:
                    line = quote_line("the former cell", source, first_line(statement.statement))
                    warnings[name] = (
                        f"{name.lstrip('.')} is no longer in your saved notebooks, because its cell was "
                        f"deleted or edited ({line}). Restore that code, and save the notebook."
                    )
    return list(warnings.values())


def _defined_by(statement: TopLevelStatement) -> frozenset[str]:
    """Return the names that a statement defines. ``Server.helper = helper`` defines ".helper"."""
    attribute = assigned_attribute(statement.statement)
    return frozenset({f".{attribute.name}"}) if attribute else statement.defined_names


def without_leftover_stubs(cells: Sequence[Cell]) -> list[Cell]:
    """Remove the stub of each answer that is written in another place, so that it cannot replace that."""
    answers = {cell: _answers(cell) for cell in cells}
    written = {_key(answer) for found in answers.values() for answer in found if not is_stub(answer)}
    result = []
    for cell in cells:
        stubs = [answer for answer in answers[cell] if is_stub(answer) and _key(answer) in written]
        source = rewritten(cell.source, dict.fromkeys(stubs, "pass")) if stubs else cell.source
        result.append(replace(cell, source=source))
    return result


def _answers(cell: Cell) -> list[Definition]:
    statements = parsed(cell.source).statements if is_in_program(cell) else ()
    return [answer for statement in statements for answer in answers_within(statement)]


def _key(answer: Definition) -> tuple[str, str]:
    return marked_exercise(answer), answer.name
