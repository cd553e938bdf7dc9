"""Measure lab 29's checks with mutants of its right designs.

Usage: ``python tests/benchmarks/bench_consensus_mutants.py [--all] [DESIGN ...]``, where DESIGN is a part of
a name in ``right.py``, or "reference". Without ``--all``, it tries a sample of ten mutants.

A mutant has a comparison that is always true, or a save that is deleted or moved to the end of its block. It
gets the checks of agreement first, and stops at the first failure. Many mutants are harmless, so read each
one that passes. Such a mutant takes as long as a right design, about 15 CPU seconds.
"""

import argparse
import ast
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from grading.authoring.answers import read_answers
from grading.content.course import open_lab
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.trials import Trial
from tests.labs.loaded_labs import unloading_programs

LAB = open_lab("29")
SAMPLE_SIZE = 10
CHECKS = (
    "decides_without_faults",
    "decides_among_competitors",
    "agrees_despite_crashes",  # it includes agrees_despite_lost_messages
    "terminates_after_lost_messages",
    "terminates_after_crashes",
)


class Mutant(NamedTuple):
    name: str
    source: str


def designs() -> dict[str, str]:
    """Return the source of each right design, by name."""
    sources = {"reference": LAB.exercises["29.1"].solved}
    for answer in read_answers(LAB, LAB.own / "right.py"):
        sources[answer.name] = "\n\n".join(section.source for section in answer.sections)
    return sources


def mutants_of(source: str) -> Iterator[Mutant]:
    """Yield the mutants of the server's class, which comes last, and of the classes that it names."""
    tree = ast.parse(source)
    server = ast.unparse(tree.body[-1])
    classes = [one for one in tree.body if isinstance(one, ast.ClassDef) and f"{one.name}(" in server]
    for node in [node for one in classes for node in ast.walk(one)]:
        for change in (*comparison_changes(node), *save_changes(node)):
            original = getattr(node, change.field)
            setattr(node, change.field, change.value)
            yield Mutant(change.name, ast.unparse(tree))
            setattr(node, change.field, original)


class Change(NamedTuple):
    """A new value for one field of a syntax node."""

    name: str
    field: str
    value: object


def comparison_changes(parent: ast.AST) -> Iterator[Change]:
    """Yield a change for each comparison directly below `parent`, except those with None or of sizes."""
    for field, value in ast.iter_fields(parent):
        children = value if isinstance(value, list) else [value]
        for child in children:
            if isinstance(child, ast.Compare) and not isinstance(child.ops[0], ast.Is | ast.IsNot):
                text = ast.unparse(child)
                changed = [ast.Constant(True) if one is child else one for one in children]
                if "len(" not in text:
                    name = f"line {child.lineno}: {text} is always true"
                    yield Change(name, field, changed if children is value else changed[0])


def save_changes(parent: ast.AST) -> Iterator[Change]:
    """Yield the deletion and the delay of each save in the body of `parent`."""
    body = getattr(parent, "body", None)
    for statement in body if isinstance(body, list) else ():
        text = ast.unparse(statement)
        if isinstance(statement, ast.Expr) and ("save(" in text or "persist(" in text):
            others = [one for one in body if one is not statement]
            yield Change(f"line {statement.lineno}: {text} is deleted", "body", [*others, ast.Pass()])
            if statement is not body[-1]:
                yield Change(f"line {statement.lineno}: {text} is delayed", "body", [*others, statement])


def result_of(source: str) -> str:
    """Return "passes", or the rule that the program violates first."""
    loaded = LAB.program([*LAB.submitted(), Section("exercise 29.1", source)], ("29.1",)).load()
    program = LocalProgram(loaded.namespace)
    checks = {check.name: check for check in LAB.checks_over(loaded.given)}
    for name in CHECKS:
        verdict = run_trial(Trial(checks[name], explains=False), program)
        if not verdict.passed:
            return f"{name}: {verdict.check.title}"
    return "passes"


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--all", action="store_true")
    parser.add_argument("designs", nargs="*", default=[""])
    options = parser.parse_args(arguments)

    mutants = [
        Mutant(f"{design}, {mutant.name}", mutant.source)
        for design, source in designs().items()
        if any(part in design for part in options.designs)
        for mutant in mutants_of(source)
    ]
    if not options.all:
        mutants = Random(0).sample(mutants, min(SAMPLE_SIZE, len(mutants)))

    results: Counter[str] = Counter()
    for mutant in mutants:
        started = time.process_time()
        with unloading_programs():
            result = result_of(mutant.source)
        results[result] += 1
        print(f"{time.process_time() - started:5.1f} s  {mutant.name}\n         {result}", flush=True)
    for result, count in results.most_common():
        print(f"{count:4} of {len(mutants)}  {result}")


if __name__ == "__main__":
    main(sys.argv[1:])
