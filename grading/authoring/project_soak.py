"""The soak test of a project: every right program must pass every check, hidden ones too, under many seeds.

So must the variants of the right programs (see ``variants``), which a lab with exercises can have too.

The unit of work is one program under one base seed. When a unit passes, a digest of its inputs is saved in
``build/soak/``, so an interrupted soak test can resume. After a program is edited, only that program's units
run again.
"""

from __future__ import annotations

import math
import multiprocessing
import os
import shlex
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from grading.authoring.programs import REFERENCE, Runner, all_checks, designs, open_unbuilt, read_program
from grading.authoring.soak_inputs import inputs_digest
from grading.authoring.variants import Variant, Variants
from grading.content.course import CourseLab
from labkit.command.interruption import ignore_in_worker, starting_workers
from labkit.loading.bundle import Bundle, Section
from labkit.notebook.course.lab import CourseError

SEEDS, OTHERS_DIVISOR = 50, 5
"""The default number of seeds for the reference solution. Every other program gets a fifth as many."""


@dataclass(frozen=True, slots=True)
class Unit:
    """A unit of work: one program under one base seed. It is plain data, so it can be sent to a worker."""

    root: Path
    lab: str
    design: str
    program: Section | Bundle
    seed: str
    budget: str
    digest: str
    variant: Variant | None = None


@dataclass(frozen=True, slots=True)
class Done:
    """The result of a unit, with a message for each check that did not pass."""

    unit: Unit
    failures: tuple[str, ...]
    cpu_seconds: float
    over_limit: tuple[str, ...] = ()
    """The checks of cost limits that a costly variant failed, which is acceptable."""


def soak_project(lab: CourseLab, seeds: int = SEEDS, budget: str = "public", jobs: int = 1) -> int:
    """Run every unit that has not yet passed, using `jobs` processes. Return the number of failed checks."""
    if seeds < 1 or REFERENCE not in designs(lab):
        raise CourseError(f"a soak test of lab {lab.id} needs at least one seed, and programs/{REFERENCE}.py")
    return _soak(lab, [*_units(lab, seeds, budget), *_variant_units(lab, seeds, budget)], budget, jobs)


def soak_variants(lab: CourseLab, seeds: int, budget: str) -> int:
    """Like ``soak_project``, but run only the variants. The lab need not be a project."""
    units = list(_variant_units(lab, seeds, budget))
    return _soak(lab, units, budget, jobs=1) if units else 0


def _soak(lab: CourseLab, units: Sequence[Unit], budget: str, jobs: int) -> int:
    progress_file = lab.lab.root / "build" / "soak" / f"{lab.id}.txt"
    progress_file.parent.mkdir(parents=True, exist_ok=True)
    passed = (
        set(progress_file.read_text(encoding="utf-8", errors="replace").split())
        if progress_file.exists()
        else set()
    )
    left = [unit for unit in units if unit.digest not in passed]
    found, seconds = 0, 0.0
    for number, done in enumerate(_results(left, jobs), len(units) - len(left) + 1):
        found, seconds = found + len(done.failures), seconds + done.cpu_seconds
        if not done.failures:
            with progress_file.open("a", encoding="utf-8") as file:
                file.write(f"{done.unit.digest}\n")
        status = f"{'FAILED' if done.failures else 'passed'}, {done.cpu_seconds:.0f} CPU s"
        status += f" (over the cost limits of {', '.join(done.over_limit)})" if done.over_limit else ""
        head = f"{number}/{len(units)} {done.unit.design}, seed {done.unit.seed!r}: {status}"
        print(head, *done.failures, sep="\n", flush=True)
    print(
        f"lab {lab.id}: {len(units)} combinations of program and seed "
        f"({len(units) - len(left)} passed earlier), {budget} budget, {found} not passed, {seconds:.0f} CPU s"
    )
    return found


def _units(lab: CourseLab, seeds: int, budget: str) -> Iterator[Unit]:
    """Yield the units in seed order, so that even a short soak test covers every program."""
    inputs = inputs_digest(lab)
    programs = {design: read_program(path) for design, path in designs(lab).items()}
    for number in range(1, seeds + 1):
        for design, program in programs.items():
            if design == REFERENCE or number <= math.ceil(seeds / OTHERS_DIVISOR):
                digest = sha256(repr((inputs, program, number, budget)).encode()).hexdigest()
                yield Unit(lab.lab.root, lab.id, design, program, f"soak {number}", budget, digest)


def _variant_units(lab: CourseLab, seeds: int, budget: str) -> Iterator[Unit]:
    """Yield a random combination of changes for each design and seed, and then each change by itself."""
    variants, inputs = Variants(lab), inputs_digest(lab)
    names = [f"soak {number}" for number in range(1, math.ceil(seeds / OTHERS_DIVISOR) + 1)]
    runs = [(variants.drawn(design, seed), seed) for seed in names for design in variants.designs]
    runs += [(variant, seed) for seed in names[:1] for variant in variants.singles()]
    for variant, seed in dict.fromkeys(runs):
        if variant.changes:
            bundle = variants.bundle(variant)
            tolerated = variants.tolerated(variant)
            digest = sha256(repr((inputs, bundle.digest, tolerated, seed, budget)).encode()).hexdigest()
            yield Unit(lab.lab.root, lab.id, str(variant), bundle, seed, budget, digest, variant)


def _results(units: Sequence[Unit], jobs: int) -> Iterator[Done]:
    if jobs == 1:
        yield from map(_run, units)
        return
    others = set(multiprocessing.active_children())
    with ProcessPoolExecutor(jobs, multiprocessing.get_context("spawn"), _exit_with_parent) as pool:
        try:
            with starting_workers():
                futures = [pool.submit(_run, unit) for unit in units]
            for future in as_completed(futures):
                yield future.result()
        except BaseException:
            for process in multiprocessing.active_children():
                if process not in others:
                    process.kill()
            raise


def _exit_with_parent() -> None:
    """Make this worker exit when its parent process dies. It would otherwise wait for work forever."""

    def watch() -> None:
        parent = multiprocessing.parent_process()
        assert parent is not None
        parent.join()
        os._exit(1)

    ignore_in_worker()
    threading.Thread(target=watch, daemon=True).start()


def _run(unit: Unit) -> Done:
    lab = open_unbuilt(unit.lab, unit.root)
    runner, checks = Runner(lab, unit.program), all_checks(lab)
    action, tolerated = "project try", tuple[str, ...]()
    if unit.variant:
        variants = Variants(lab)
        action, checks, tolerated = "variant", variants.checks(unit.variant), variants.tolerated(unit.variant)
    results = [runner.run(check.name, unit.seed, unit.budget) for check in checks]
    rejecting = [one.verdict.check.name for one in results if one.verdict.rejects]
    over_limit = tuple(name for name in rejecting if name in tolerated)
    command = f"python -m grading {action} {lab.id} {unit.design} --seed {shlex.quote(unit.seed)}"
    failures = tuple(
        f"  {one.verdict.check.exercise} {one.verdict.status}: {one.summary}\n"
        f"    {command} --budget {unit.budget} --check {one.verdict.check.name} --report"
        for one in results
        if not one.verdict.passed and one.verdict.check.name not in over_limit
    )
    return Done(unit, failures, sum(result.cpu_seconds for result in results), over_limit)
