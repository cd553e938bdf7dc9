"""The small changes to a student's program that could become questions in an oral check.

A ``Mutant`` changes one section of a bundle. For the mutant that turns ``a < b`` into ``a <= b``, the search
runs four programs:

- the original with a probe: ``a < b``, and a print if ``a == b``, to find runs in which the change matters;
- the changed program: ``a <= b``, to see whether it fails;
- a reporting one: ``a <= b``, and a print if ``a < b`` disagrees, to list the affected handler calls;
- a switched one: ``a <= b`` up to some time and ``a < b`` from then on, to find the call to blame.

For the reporting version of a mutant that turns ``a > b`` into ``a >= b``, ``announcing_with_values``
produces the equivalent of::

    def is_newer(a, b):
        print(ENTERS)
        print(RECEIVES + "a =", a)  # likewise for b
        print(EVALUATES)
        print(READS + "a =", a)  # likewise for b
        if (a > b) != (a >= b):
            print(TAKES_EFFECT)
        return a >= b

A condition can be in any expression, and the added code must not add names to the program. The real code
therefore consists of lambdas, and prints with ``(print(...), value)[-1]``. READABLE_SOURCE is the
source of an expression that imports the kit's value formatter.

``announcements`` parses the output.
"""

import ast
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from grading.authoring.mutant_records import Mutant, MutationKind
from grading.authoring.mutants import mutants
from grading.oral.changes.announcements import ENTERS, EVALUATES, READS, RECEIVED_MAX, RECEIVES, TAKES_EFFECT
from grading.oral.changes.probes import instrumented
from grading.oral.changes.source_diff import DiffLine, diff_around, lines_without_comments
from grading.oral.changes.switch import READABLE_SOURCE, SwitchOff, switched
from grading.oral.changes.syntax_edits import (
    function_around,
    parse_expression,
    replace_expression,
    replace_statements,
)
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

KINDS = tuple(kind for kind in MutationKind if kind != MutationKind.OTHER)
SAVES = (MutationKind.SAVE_REMOVED, MutationKind.SAVE_DELAYED)
CONSTRUCTORS = ("__init__", "__post_init__", "on_start")
"""Removing a statement from these functions nearly always leaves an attribute undefined."""
CHANGED_LINES_MAX = 8
CANDIDATES_MAX = 3_000
"""The limit for one program. Each candidate holds a copy of its file; the reference solutions have 300."""

FunctionLine = tuple[str, str]
"""A function's name, and a stripped line of its code. Unlike a line number, this survives edits elsewhere."""

OPERAND_MAX = 70
"""The most characters for a printed operand."""


def candidates_in(program: Bundle) -> list[Candidate]:
    """Return the small changes to the program's cells and files. This parses the code, but never runs it."""
    candidates: list[Candidate] = []
    for section in (*program.sections, *program.modules):
        probes: dict[object, str] = {}
        for mutant in _mutants_of(section):
            if len(candidates) == CANDIDATES_MAX:
                return candidates
            # A trigger is the condition under which a mutant matters, such as "these operands are equal".
            # Mutants with the same trigger share a probe, which is named for the index of the first one.
            probe = probes.setdefault(mutant.trigger, str(len(candidates)))
            candidates.append(Candidate(section, mutant, probe))
    return candidates


@dataclass(frozen=True, slots=True)
class Candidate:
    """A mutant of one cell or file. `probe` names the probe that reports when the change could matter."""

    section: Section
    mutant: Mutant
    probe: str

    def applied_to(self, program: Bundle) -> Bundle:
        """Return the program with this change."""
        return _with_source(program, self.section, self.mutant.text)

    def applied_with_reporting(self, program: Bundle, *, compares: bool = True) -> Bundle:
        """Return the program with this change, instrumented to report when the change takes effect.

        With `compares`, a changed condition is evaluated in both versions, which repeats its side effects.
        """
        rewrite = announcing_with_values if compares else announcing
        source = rewrite(self.section.source, self.mutant)
        return _with_source(program, self.section, source)

    def applied_until(self, program: Bundle, switch_offs: Mapping[str, SwitchOff]) -> Bundle:
        """Return the program with this change, which each node drops at its point in `switch_offs`."""
        return _with_source(program, self.section, switched(self.section.source, self.mutant, switch_offs))

    def touches(self, lines: Collection[FunctionLine]) -> bool:
        """Whether this changes one of `lines`."""
        if not any(function == self.mutant.function for function, _ in lines):
            return False
        source_lines = lines_without_comments(self.section.source)
        changed_lines = source_lines[self._indexes.start : self._indexes.stop]
        return any((self.mutant.function, text.strip()) in lines for text in changed_lines)

    def overlaps(self, other: Candidate) -> bool:
        """Whether both change the same line."""
        return self.section is other.section and not set(self._indexes).isdisjoint(other._indexes)

    @property
    def _indexes(self) -> range:
        """The indexes of the changed lines in the original, counted from 0."""
        first = self.mutant.line - 1
        line_count = self.mutant.before.count("\n") + 1
        return range(first, first + line_count)

    def diff(self) -> list[DiffLine]:
        """Return the changed lines with some context. Omit comments, which could give the answer away."""
        return diff_around(self.section.source, self.mutant.text, self._indexes)


def with_probes(program: Bundle, candidates: Sequence[Candidate]) -> Bundle:
    """Return the program, instrumented with the candidates' probes."""
    for section in (*program.sections, *program.modules):
        in_section = (candidate for candidate in candidates if candidate.section is section)
        if probes := {candidate.mutant.trigger: candidate.probe for candidate in in_section}:
            program = _with_source(program, section, instrumented(section.source, probes))
    return program


def _mutants_of(section: Section) -> Iterator[Mutant]:
    try:
        for mutant in mutants(section.source, KINDS):
            is_in_constructor = mutant.function.split(".")[-1] in CONSTRUCTORS
            removes_setup = is_in_constructor and mutant.kind == MutationKind.STATEMENT_REMOVED
            if not removes_setup and mutant.before.count("\n") < CHANGED_LINES_MAX:
                yield mutant
    except SyntaxError, ValueError, RecursionError:  # a scratch cell need not be valid Python
        return


def _with_source(program: Bundle, section: Section, source: str) -> Bundle:
    """Return the program with a new `source` for one of its sections."""

    def changed(sections: Sequence[Section]) -> tuple[Section, ...]:
        return tuple(replace(other, source=source) if other is section else other for other in sections)

    return replace(program, sections=changed(program.sections), modules=changed(program.modules))


# -- Making a change print when it takes effect ----------------------------------------------------


def announcing_with_values(source: str, mutant: Mutant) -> str:
    """Return the changed source, which prints its values, and TAKES_EFFECT if it departs from the original.

    It evaluates a changed condition in both forms, which repeats the condition's side effects. If that alters
    the run, the caller falls back to ``announcing``.
    """
    tree = ast.parse(source)
    function = function_around(tree, mutant.span)
    if mutant.trigger.is_statement:
        replace_statements(tree, mutant, _announcing_statements)
    else:
        replace_expression(tree, mutant, _announcing_disagreement)
    if function:
        _insert_argument_prints(function)
    return ast.unparse(ast.fix_missing_locations(tree))


def announcing(source: str, mutant: Mutant) -> str:
    """Return the changed source, which prints no values and does not compare a condition's two forms.

    A changed expression prints TAKES_EFFECT each time that it is evaluated.
    """
    tree = ast.parse(source)
    if mutant.trigger.is_statement:
        replace_statements(tree, mutant, _announcing_statements)
    else:
        replace_expression(tree, mutant, _announcing_always)
    return ast.unparse(ast.fix_missing_locations(tree))


def _announcing_statements(old: list[ast.stmt], new: list[ast.stmt]) -> list[ast.stmt]:
    """Return `new` after a print. A print at the end would be lost if the node crashes partway through."""
    announcement: ast.stmt = ast.Expr(parse_expression(f"print({TAKES_EFFECT!r})"))
    if isinstance(old[0], ast.If):
        # A change to ``if c: ...`` matters only when c holds, so the print gets an ``if c:`` of its own.
        announcement = ast.If(old[0].test, body=[announcement], orelse=[])
    return [announcement, *new]


def _announcing_always(old: ast.expr, new: ast.expr) -> ast.expr:
    """Return ``new if not print(TAKES_EFFECT) else old``, which prints and then always evaluates `new`."""
    always_true = parse_expression(f"not print({TAKES_EFFECT!r})")
    return ast.IfExp(always_true, body=new, orelse=old)


def _announcing_disagreement(old: ast.expr, new: ast.expr) -> ast.expr:
    """Return an expression that has the value of `new`, and prints TAKES_EFFECT if just one form is true."""
    both_agree = "(not new) == (not old)"
    print_unless_both_agree = f"{both_agree} or print({TAKES_EFFECT!r})"
    compare = f"lambda _, old, new: ({print_unless_both_agree}, new)[-1]"
    # The header is the unused first argument, so that it prints before the operands.
    header = parse_expression(f"print({EVALUATES!r})")
    return ast.Call(parse_expression(compare), args=[header, _printing_operands(old), new], keywords=[])


def _printing_operands(node: ast.expr) -> ast.expr:
    """Return a condition that prints each of its operands, unless short-circuiting skips that operand."""
    match node:
        case ast.BoolOp(op=operator, values=values):
            return ast.BoolOp(operator, [*map(_printing_operands, values)])
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            return ast.UnaryOp(ast.Not(), _printing_operands(operand))
        case ast.Compare(left=left, ops=operators, comparators=others):
            return ast.Compare(_printing_operands(left), operators, [*map(_printing_operands, others)])

    is_enum_member = isinstance(node, ast.Attribute) and node.attr.isupper()  # such as Role.LEADER
    is_literal = not any(isinstance(part, ast.Name) for part in ast.walk(node))
    if is_enum_member or is_literal:
        return node
    label = f"{READS}{ast.unparse(node)} ="
    print_and_return = f"lambda value: (print({label!r}, {READABLE_SOURCE}(value, {OPERAND_MAX})), value)[-1]"
    return ast.Call(parse_expression(print_and_return), args=[node], keywords=[])


def _insert_argument_prints(function: ast.FunctionDef) -> None:
    """Make a function begin by printing ENTERS and its arguments."""
    prints = [f"print({ENTERS!r})"]
    for argument in (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs):
        if argument.arg != "self":
            label = f"{RECEIVES}{argument.arg} ="
            prints.append(f"print({label!r}, {READABLE_SOURCE}({argument.arg}, {RECEIVED_MAX}))")
    function.body[:0] = [ast.Expr(parse_expression(source)) for source in prints]
