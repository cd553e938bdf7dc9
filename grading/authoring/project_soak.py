"""``python -m grading soak`` for a project: look for checks that reject a correct program under some seed.

Each design and variant must pass every check, hidden ones too, under many seeds. The test prints a line for
each program and seed:

    7/120 reference, seed 'soak 2': passed, 31 CPU s

Each such combination is a ``Unit``. When a unit passes, a digest of its inputs is saved in ``build/soak/``,
so an interrupted soak test can resume. After a program is edited, only that program's units run again.
"""

import math
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path

from grading.authoring.programs import (
    REFERENCE,
    Result,
    Runner,
    all_checks,
    designs,
    open_unbuilt,
    read_program,
)
from grading.authoring.soak_inputs import inputs_digest
from grading.authoring.variants import Variant, Variants
from grading.content.course import CourseLab
from grading.untrusted.process_pool import map_in_processes
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.errors import CourseError

SEEDS = 50
"""The default number of seeds for the reference solution."""
OTHERS_DIVISOR = 5
"""Every other program gets a fifth as many seeds as the reference solution."""


@dataclass(frozen=True, slots=True)
class Unit:
    """A unit of work: one program under one seed. It can be pickled, and so sent to a worker process."""

    root: Path
    lab: str
    """The lab's number. A worker opens that lab again, in the course at `root`."""
    design: str
    """The design's name, such as "reference". A variant appends its changes, as in "reference+shuffled"."""
    program: Section | Bundle
    """The program's source code."""
    seed: str
    """The base seed, from which each check derives the seeds of its runs."""
    budget: str
    """A key of ``verdict.BUDGETS``, such as "public". It scales the number of runs per check."""
    digest: str
    """A hash of the inputs that determine the unit's result."""
    variant: Variant | None = None
    """None if the program is an unchanged design."""
    milestones: tuple[str, ...] = ()
    """The milestones whose checks run. If it is empty, all checks run."""

    def limited_to(self, milestones: Sequence[str]) -> Unit:
        """Return a unit for only these milestones. Passing it does not count as passing the whole unit."""
        selected = tuple(sorted(set(milestones)))
        return replace(self, milestones=selected, digest=_digest(self.digest, selected))


@dataclass(frozen=True, slots=True)
class Done:
    """The result of a unit, with a message for each check that did not pass."""

    unit: Unit
    failures: tuple[str, ...]
    cpu_seconds: float
    over_limit: tuple[str, ...] = ()
    """The checks that failed for an accepted reason: the variant is known to exceed their cost limits.

    For example, a variant that sends every message twice is correct, but may send too many messages.
    """


def soak_project(
    lab: CourseLab, seeds: int = SEEDS, budget: str = "public", jobs: int = 1, milestones: Sequence[str] = ()
) -> int:
    """Run every unit that has not yet passed, using `jobs` processes. Return the number of failed checks.

    `seeds` is the number of seeds for the reference solution. With `milestones`, only their checks run.
    """
    if seeds < 1 or REFERENCE not in designs(lab):
        raise CourseError(f"a soak test of lab {lab.id} needs at least one seed, and programs/{REFERENCE}.py")
    units = [*_design_units(lab, seeds, budget), *_variant_units(lab, seeds, budget)]
    if milestones:
        units = [unit.limited_to(milestones) for unit in units]
    return _run_pending(lab, units, budget, jobs)


def soak_variants(lab: CourseLab, seeds: int, budget: str) -> int:
    """Like ``soak_project``, but run only the variants. The lab need not be a project."""
    units = list(_variant_units(lab, seeds, budget))
    return _run_pending(lab, units, budget, jobs=1) if units else 0


def _run_pending(lab: CourseLab, units: Sequence[Unit], budget: str, jobs: int) -> int:
    """Run the units that have not passed before, print their results, and return the number of failures."""
    course_root = lab.lab.root
    progress_file = course_root / "build" / "soak" / f"{lab.id}.txt"
    progress_file.parent.mkdir(parents=True, exist_ok=True)
    passed_digests = set()
    if progress_file.exists():
        passed_digests = set(progress_file.read_text(encoding="utf-8", errors="replace").split())
    pending = [unit for unit in units if unit.digest not in passed_digests]
    passed_earlier = len(units) - len(pending)

    failure_count = 0
    seconds = 0.0
    for number, done in enumerate(map_in_processes(_run, pending, jobs), start=passed_earlier + 1):
        failure_count += len(done.failures)
        seconds += done.cpu_seconds
        if not done.failures:
            with progress_file.open("a", encoding="utf-8") as file:
                file.write(f"{done.unit.digest}\n")
        print(f"{number}/{len(units)} {_summary(done)}", *done.failures, sep="\n", flush=True)

    print(
        f"lab {lab.id}: {len(units)} combinations of program and seed "
        f"({passed_earlier} passed earlier), {budget} budget, {failure_count} not passed, "
        f"{seconds:.0f} CPU s"
    )
    return failure_count


def _summary(done: Done) -> str:
    status = "FAILED" if done.failures else "passed"
    summary = f"{done.unit.design}, seed {done.unit.seed!r}: {status}, {done.cpu_seconds:.0f} CPU s"
    if done.over_limit:
        summary += f" (over the cost limits of {', '.join(done.over_limit)})"
    return summary


def _digest(*inputs: object) -> str:
    return sha256(repr(inputs).encode()).hexdigest()


def _design_units(lab: CourseLab, seeds: int, budget: str) -> Iterator[Unit]:
    """Yield the units in seed order, so that even a short soak test covers every program."""
    inputs = inputs_digest(lab)
    programs = {design: read_program(path) for design, path in designs(lab).items()}
    for number in range(1, seeds + 1):
        for design, program in programs.items():
            seed_count = seeds if design == REFERENCE else math.ceil(seeds / OTHERS_DIVISOR)
            if number <= seed_count:
                digest = _digest(inputs, program, number, budget)
                yield Unit(
                    root=lab.lab.root,
                    lab=lab.id,
                    design=design,
                    program=program,
                    seed=f"soak {number}",
                    budget=budget,
                    digest=digest,
                )


def _variant_units(lab: CourseLab, seeds: int, budget: str) -> Iterator[Unit]:
    """Yield a random combination of changes for each design and seed, and then each change by itself."""
    variants = Variants(lab)
    inputs = inputs_digest(lab)
    seed_count = math.ceil(seeds / OTHERS_DIVISOR)
    base_seeds = [f"soak {number}" for number in range(1, seed_count + 1)]

    runs = []
    for seed in base_seeds:
        runs += [(variants.random_variant(design, seed), seed) for design in variants.designs]
    if base_seeds:
        runs += [(variant, base_seeds[0]) for variant in variants.singles()]

    for variant, seed in dict.fromkeys(runs):  # a random combination may equal a single change
        if variant.changes:
            bundle = variants.bundle(variant)
            digest = _digest(inputs, bundle.digest, variants.checks_allowed_to_fail(variant), seed, budget)
            yield Unit(
                root=lab.lab.root,
                lab=lab.id,
                design=str(variant),
                program=bundle,
                seed=seed,
                budget=budget,
                digest=digest,
                variant=variant,
            )


def _run(unit: Unit) -> Done:
    lab = open_unbuilt(unit.lab, unit.root)
    runner = Runner(lab, unit.program)
    checks = all_checks(lab)
    may_exceed_limit: tuple[str, ...] = ()
    if unit.variant:
        variants = Variants(lab)
        checks = variants.checks(unit.variant)
        may_exceed_limit = variants.checks_allowed_to_fail(unit.variant)
    if unit.milestones:
        checks = [check for check in checks if check.exercise in unit.milestones]

    failures = []
    over_limit = []
    cpu_seconds = 0.0
    for check in checks:
        result = runner.run(check.name, unit.seed, unit.budget)
        cpu_seconds += result.cpu_seconds
        if result.verdict.rejects and check.name in may_exceed_limit:
            over_limit.append(check.name)
        elif not result.verdict.passed:
            failures.append(_failure_message(unit, result))
    return Done(unit, tuple(failures), cpu_seconds, tuple(over_limit))


def _failure_message(unit: Unit, result: Result) -> str:
    """Describe a failure, and give the command that reproduces it."""
    check = result.verdict.check
    action = "variant" if unit.variant else "project try"
    command = (
        f"python -m grading {action} {unit.lab} {unit.design} --seed {shlex.quote(unit.seed)}"
        f" --budget {unit.budget} --check {check.name} --report"
    )
    return f"  {check.exercise} {result.verdict.status}: {result.summary}\n    {command}"
