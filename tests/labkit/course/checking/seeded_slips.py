"""Make mechanical slips in the reference solutions, and check the resulting programs as a notebook would."""

import ast
import random
import re
from collections import defaultdict
from typing import NamedTuple

from grading.authoring.edits import apply_edits
from grading.authoring.source_spans import SourceSpan, SourceText
from grading.content.course import open_lab
from labkit.course.checking.runner import in_process, run_job
from labkit.course.checking.suite import Job
from labkit.course.files.lab import load_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.trials import Trial

CORE_LABS = [f"{number:02}" for number in (*range(1, 14), 27)]


class Slip(NamedTuple):
    kind: str
    exercise: str
    line: int
    source: str


def lab_with(question):
    return open_lab(question.split(".")[0].zfill(2))


def edited(exercise, *edits):
    """Return the answers of a student who differs from the solutions only by these edits."""
    return {exercise: apply_edits(lab_with(exercise).exercises[exercise].solved, edits)}


def program(question, answers):
    """Return a student's program: `answers`, and copies of the solutions up to the end of that notebook."""
    lab = lab_with(question)
    ids = list(lab.exercises)
    last = max(map(ids.index, lab.part_of(question).exercises))
    cells = [Section(f"exercise {id}", answers.get(id, lab.exercises[id].solved)) for id in ids[: last + 1]]
    return Bundle(lab.lab.given_source, (*lab.submitted(), *cells), lab.bases)


def until_first_failure(suite, _ticker):
    """An executor that saves time: advice depends only on the first failure, and not on its steps."""
    verdicts = []
    for check in suite.checks:
        verdicts.append(run_trial(Trial(check, budget="small", explains=False), suite.program))
        if verdicts[-1].status == "failed":
            break
    return Report(suite.job.exercise, tuple(verdicts))


def report_of(question, answers, executor=in_process):
    job = Job(load_lab(lab_with(question).id), program(question, answers), question, "small")
    return run_job(job, executor)


def named_exercises(report):
    """Return the exercises that the advice names or, if it names none, those in the rest of the report."""
    fields = dict(report.explanation)
    texts = [fields.get("look at", ""), " ".join([report.result, *fields.values(), *report.footnotes])]
    advised, others = (set(re.findall(r"(?:exercise|waits for) (\d+\.\d+)", text)) for text in texts)
    return advised or others


def misspelt(name):
    middle = len(name) // 2
    return name[:middle] + name[middle + 1 :]


def edits(node, exercise):
    """Yield (kind, replacement) for each slip that can be made in a syntax node."""
    text = ast.unparse
    match node:
        case ast.Return(value) if value and text(value) != "None":
            yield "no return", text(value)
            if isinstance(value, ast.Tuple) and value.elts:
                yield "half a pair", f"return {text(value.elts[0])}"
                yield "list for tuple", f"return {text(ast.List(value.elts))}"
        case ast.Assign([ast.Attribute(ast.Name("self"), name)], value):
            yield "assigned without self", f"{name} = {text(value)}"
            yield "assigned misspelt", f"self.{misspelt(name)} = {text(value)}"
            yield "== for =", f"self.{name} == ({text(value)})"
        case ast.Expr(ast.Call(function, arguments, keywords)):
            yield "raise left", f'{text(node)}; raise NotImplementedError("Exercise {exercise}: write it")'
            if not arguments and not keywords:
                yield "not called", text(function)
        case ast.Call(function, [first, second], []) if text(function).startswith("self."):
            yield "arguments swapped", f"{text(function)}({text(second)}, {text(first)})"
            yield "argument missing", f"{text(function)}({text(second)})"
        case ast.Attribute(ast.Name("self"), name, ast.Load()) if len(name) > 2:
            yield "read without self", name
            yield "read misspelt", f"self.{misspelt(name)}"


def sample(seed, per_kind):
    """Draw up to `per_kind` slips of each kind from the core labs' solutions that are functions."""
    by_kind = defaultdict(list)
    for lab in map(open_lab, CORE_LABS):
        for exercise, cell in lab.exercises.items():
            if lab.are_classes({exercise}):
                continue
            source = SourceText(cell.solved)
            for node in ast.walk(ast.parse(cell.solved)):
                for kind, new in edits(node, exercise):
                    edited = source.replaced(SourceSpan.of(node), new)
                    by_kind[kind].append(Slip(kind, exercise, node.lineno, edited))
    rng = random.Random(seed)
    return [slip for slips in by_kind.values() for slip in rng.sample(slips, min(per_kind, len(slips)))]


def later_exercises(exercise):
    ids = list(lab_with(exercise).part_of(exercise).exercises)
    return ids[ids.index(exercise) + 1 :]
