"""The soak test: a lab's checks must accept the author's right answers under every seed.

``python -m grading soak`` looks for checks that are too strict. ``soak`` runs the right answers under many
base seeds.
"""

import json
import time
from collections.abc import Iterator
from hashlib import sha256
from typing import NamedTuple

from grading.authoring.answer_runs import relevant_check_names, run_named_checks, stored_answers
from grading.authoring.soak_inputs import inputs_digest
from grading.content.course import CourseLab
from labkit.loading.bundle import Bundle


class _SoakedAnswer(NamedTuple):
    """A right answer, and the names of the checks that the soak test still runs on it."""

    name: str
    bundle: Bundle
    check_names: set[str]


def soak(lab: CourseLab, seeds: int, budget: str = "soak") -> Iterator[str]:
    """Run the right answers under base seeds 1 to `seeds`, and yield a message for each failure.

    The answers take turns, one answer per seed. This covers more seeds in a given time than running every
    answer under every seed.

    Progress up to the first failure is saved in ``build/soak/``. An interrupted test resumes unless the
    answers, budget, lab, data or kit have changed.
    """
    answers = _right_answers(lab)
    progress = _SoakProgress(lab, budget, answers)
    first_seed = progress.last_completed_seed() + 1

    has_failed = False
    for seed in range(first_seed, seeds + 1):
        answer = answers[seed % len(answers)]
        for verdict in run_named_checks(lab, answer.bundle, f"soak {seed}", budget, answer.check_names):
            used_random_numbers = verdict.drawn
            if verdict.passed and not used_random_numbers:
                # Another seed would give the same verdict, so skip this check in the answer's later turns.
                answer.check_names.discard(verdict.check.name)

            # The smallest budget may have too few runs to trigger the fault that a check is about.
            is_excused = budget == "soak" and verdict.status == "not exercised"
            if not verdict.passed and not is_excused:
                has_failed = True
                yield f"seed {seed}, {answer.name}: {verdict.check.title}: {verdict.status} {verdict.what}"
        if not has_failed:
            progress.save(seed)


def _right_answers(lab: CourseLab) -> list[_SoakedAnswer]:
    setup_cells = lab.submitted()
    reference = lab.program(setup_cells, exercises=[])
    answers = [_SoakedAnswer("the reference solutions", reference, {check.name for check in lab.checks})]
    for answer in stored_answers(lab, "right"):
        answers.append(_SoakedAnswer(answer.name, answer.bundle(lab), relevant_check_names(lab, answer)))
    return answers


def soak_and_print(lab: CourseLab, seeds: int, budget: str) -> int:
    """Run ``soak``, print its failures and CPU time, and return the number of failures."""
    start = time.process_time()
    failures = 0
    for line in soak(lab, seeds, budget):
        print(line, flush=True)
        failures += 1
    seconds = time.process_time() - start
    print(f"lab {lab.id}: base seeds 1 to {seeds}, {failures} not passed, {seconds:.0f} CPU s", flush=True)
    return failures


class _SoakProgress:
    """The file from which an interrupted soak test resumes, if its inputs are still the same."""

    def __init__(self, lab: CourseLab, budget: str, answers: list[_SoakedAnswer]) -> None:
        self._file = lab.lab.root / "build" / "soak" / f"{lab.id}.json"
        inputs = [inputs_digest(lab), budget, *(answer.bundle.digest for answer in answers)]
        self._digest = sha256("".join(inputs).encode()).hexdigest()

    def last_completed_seed(self) -> int:
        if not self._file.exists():
            return 0
        saved = json.loads(self._file.read_text(encoding="utf-8"))
        return int(saved["done"]) if saved.get("digest") == self._digest else 0

    def save(self, seed: int) -> None:
        self._file.parent.mkdir(parents=True, exist_ok=True)
        self._file.write_text(json.dumps({"digest": self._digest, "done": seed}), encoding="utf-8")
