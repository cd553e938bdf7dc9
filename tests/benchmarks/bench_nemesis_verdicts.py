"""How often does each stored generator of exercise 28.3 pass, if the check uses other seeds?

    python tests/benchmarks/bench_nemesis_verdicts.py

The lab's simulation has no randomness, so a schedule always gets the same verdict. A generator that exposes a
bug in about 2.5% to 8% of its schedules is borderline: other seeds could change its verdict. A language model
wrote the stored generators.
"""

from grading.authoring.answers import Answer, read_answers
from grading.content.course import CourseLab, open_lab
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check

SEED_SETS = {"right": 10, "wrong": 5}
"""A failure costs all 200 runs, while a pass ends at the tenth exposure."""


def passes(lab: CourseLab, answer: Answer, first_seed: int) -> bool:
    loaded = answer.bundle(lab).load()
    program = LocalProgram({"nemesis": lambda seed: loaded.namespace["nemesis"](first_seed + seed)})
    checks = [check for check in lab.checks_over(loaded.given) if check.exercise == "28.3"]
    return all(run_check(check, program).passed for check in checks)


def main() -> None:
    lab = open_lab("28")
    for kind, sets in SEED_SETS.items():
        for answer in read_answers(lab, lab.own / f"{kind}.py"):
            if answer.exercises == ("28.3",):
                passed = sum(passes(lab, answer, 1_000 * (number + 1)) for number in range(sets))
                print(f"{kind}: {answer.name}: passes with {passed} of {sets} sets of seeds", flush=True)


if __name__ == "__main__":
    main()
