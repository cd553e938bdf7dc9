"""How much CPU time does minimization add to a failing check? The target is at most 5 s.

    python tests/benchmarks/bench_minimize.py [LAB ...]

For each wrong answer whose failure is a timed run, the check runs with and without minimization, with the
notebook's budget and with the small one. The minimized run is then replayed on the reference solution,
which must pass it: otherwise the scenario depends on something that was omitted.
"""

import sys
import time
from collections.abc import Iterator
from statistics import median
from typing import Any

from grading.authoring.stored import wrong_answers
from grading.content.course import open_lab
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.reproduce import reproduce
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict

TARGET_S = 5


def measured(check: Check, program: LocalProgram, **options: Any) -> tuple[Verdict, float]:
    """The verdict, and its CPU time in seconds."""
    start = time.process_time()
    return run_check(check, program, **options), time.process_time() - start


def rows(id: str) -> Iterator[tuple[float, float, float, bool]]:
    """Yield a row for each wrong answer of the lab that fails in a timed simulation.

    A row has the CPU seconds that minimization adds, the small budget's seconds without and with
    minimization, and whether the reference solution passes the minimized run.
    """
    lab = open_lab(id)

    def load(bundle: Bundle, names: Any) -> tuple[Check, LocalProgram]:
        loaded = bundle.load()
        return next(c for c in lab.checks_over(loaded.given) if c.name in names), LocalProgram(
            loaded.namespace
        )

    for answer in wrong_answers(lab):
        check, program = load(answer.bundle(lab), answer.rejecting)
        small, small_s = measured(check, program, budget="small", minimize=False)
        if small.counterexample is None or small.counterexample.setup["kind"] != "run":
            continue
        (verdict, with_s), (_, without_s) = measured(check, program), measured(check, program, minimize=False)
        example, is_sound = verdict.counterexample, True
        if example and example.setup.get("omitted"):
            is_sound = (
                reproduce(*load(lab.program(lab.submitted(), []), [check.name]), example).violation is None
            )
        print(f"{id} {with_s - without_s:5.2f} s  {answer.name}{'' if is_sound else '  UNSOUND'}", flush=True)
        yield with_s - without_s, small_s, measured(check, program, budget="small")[1], is_sound


def main(ids: list[str]) -> int:
    """Print the figures. The exit status is 1 if the target is missed or a minimized run is unsound."""
    added, without, minimized, sound = zip(*(row for id in ids for row in rows(id)), strict=True)
    print(f"{len(added)} failing runs: median {median(added):.2f} s, maximum {max(added):.2f} s added")
    print(f"small budget: {sum(without):.1f} s without minimization, {sum(minimized):.1f} s with it")
    return int(max(added) > TARGET_S or not all(sound))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or ["23"]))
