"""Save, find and load counterexamples, and identify the check that produced each one.

When ``check("9.1")`` fails, it writes these files in the learner's ``.labkit`` folder, where
``replay("9.1")`` and ``debug("9.1")`` find them::

    counterexamples/NAME.json    the failing run; its key "check" has the exercise id, "9.1"
    latest_failures/9.1.txt      NAME

A counterexample in the grader's feedback may come from a hidden check, which the learner cannot run.
"""

import json
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from labkit.course.files.lab_contents import Lab
from labkit.loading.loaded import Loaded
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_file import read_json
from labkit.support.errors import CourseError
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import CLUSTER_TEST_NAME, Check, Verdict
from labkit.testing.verdicts.evidence import EvidenceOutcome

if TYPE_CHECKING:
    from labkit.testing.cluster_tests import ClusterTest


def folder(lab: Lab) -> Path:
    """Return the folder in which a lab's counterexamples are saved."""
    return lab.own_folder / "counterexamples"


def save(lab: Lab, verdict: Verdict) -> None:
    """Save the verdict's counterexample, if it has one."""
    if verdict.counterexample is not None:
        with suppress(OSError):  # show the report even if the folder is read-only
            verdict.counterexample.save(folder(lab))


def note_latest(lab: Lab, exercise: str, verdicts: Iterable[Verdict]) -> Path | None:
    """Record an exercise's latest failure, and return the path of its first counterexample, or None."""
    failed = [verdict for verdict in verdicts if verdict.status == "failed"]
    name = next((verdict.counterexample.name for verdict in failed if verdict.counterexample), "")
    if failed:
        with suppress(OSError):
            _latest_file(lab, exercise).parent.mkdir(parents=True, exist_ok=True)
            _latest_file(lab, exercise).write_text(name, encoding="utf-8")
    return folder(lab) / f"{name}.json" if name else None


def _latest_file(lab: Lab, exercise: str) -> Path:
    """Return the file with the name of the latest failure's counterexample. It is empty if there was none."""
    return lab.own_folder / "latest_failures" / f"{exercise}.txt"


def path_of(lab: Lab, exercise: str, name: str, file: str | Path | None) -> Path:
    """Return the path of the counterexample selected by `file` or `name`. Default to the latest failure."""
    if file is not None:
        return _require_exercise(Path(file), exercise)
    if not name:
        try:
            name = _latest_file(lab, exercise).read_text(encoding="utf-8").strip()
        except OSError, ValueError:
            return _newest(lab, exercise)
        if not name:
            raise CourseError(
                f"the latest failure of {exercise} has no counterexample, so there is no run to show"
            )
    if str(name).endswith(".json"):
        raise CourseError(f"{name!r} is a file, not the id of a failure; pass it as file={name!r}")
    return _require_exercise(folder(lab) / f"{name}.json", exercise)


def _require_exercise(path: Path, exercise: str) -> Path:
    """Return `path`, or raise CourseError if its counterexample belongs to another exercise.

    Such a counterexample matches none of this exercise's checks, so it would be attributed to a hidden check.
    """
    raw = read_json(path)
    owner = raw.get("check") if isinstance(raw, dict) else None
    is_from_own_test = owner == ""  # ``verify`` saves its counterexamples without an exercise id
    if is_from_own_test:
        raise CourseError(
            f"{path.name} is from one of your own tests; open it with debug(file={str(path)!r})"
        )
    is_from_exercise = isinstance(owner, str) and re.fullmatch(r"\d+\.\w+", owner)  # "9.1" or "9.E"
    if is_from_exercise and owner != exercise:
        raise CourseError(f'{path.name} is a failure of {owner}, not of {exercise}; pass "{owner}" instead')
    return path


def _newest(lab: Lab, exercise: str) -> Path:
    """Return the exercise's newest counterexample file, by modification time.

    This is the fallback for failures saved by older versions of labkit, which did not record the latest one.
    """
    newest_first = sorted(folder(lab).glob("*.json"), key=lambda path: path.stat().st_mtime_ns, reverse=True)
    for path in newest_first:
        with suppress(OSError, ValueError, KeyError, TypeError):
            if json.loads(path.read_text(encoding="utf-8"))["check"] == exercise:
                return path
    raise CourseError(f'no failure of {exercise} has been saved; run check("{exercise}") first')


def originating_check(checks: list[Check], program: LocalProgram, example: Counterexample) -> Check | None:
    """Return the check that produced `example`. Return None for a hidden check, which is not in `checks`."""
    name = example.setup.get("name") or _infer_check_name(checks, program, example)
    return next((check for check in checks if check.name == name), None)


def _infer_check_name(checks: list[Check], program: LocalProgram, example: Counterexample) -> str:
    """Infer the name of the check that produced a model-checking counterexample, or return "".

    Older releases did not save the name. Among the checks that explore the same system, prefer the first that
    still fails on the saved schedule.
    """
    from labkit.testing import model_checking  # imported late: most notebooks never get here

    if example.seed != model_checking.SEED:  # model checking gives all its counterexamples this seed
        return ""

    first_passing = ""
    for check in checks:
        verdict = run_check(check, program, budget="small", replaying=example)
        if verdict.counterexample and verdict.counterexample.seed == model_checking.SEED:
            return check.name
        if not first_passing and EvidenceOutcome.NO_LONGER_FAILS in verdict.outcomes:
            first_passing = check.name
    return first_passing


def checks_of(lab: Lab, loaded: Loaded, exercise: str) -> list[Check]:
    """Return the public checks with this id, such as "9.1" or "9.E". Raises CourseError if there are none."""
    checks = [check for check in lab.load_checks(loaded.given) if check.exercise == exercise]
    if not checks:
        raise CourseError(f"lab {lab.id} has no check for {exercise!r}; its checks are in {lab.folder}")
    return checks


def cluster_tests_of(lab: Lab, loaded: Loaded, exercise: str) -> list[ClusterTest]:
    """Return the tests on real processes that the lab declares for this id."""
    from labkit.testing.cluster_tests import ClusterTest  # imported late: it loads the fault injectors

    modules = lab.load_checks_modules(loaded.given).values()
    tests = (value for module in modules for value in vars(module).values() if isinstance(value, ClusterTest))
    return [test for test in tests if test.exercise == exercise]


def replaying_checks(lab: Lab, loaded: Loaded, exercise: str, example: Counterexample) -> list[Check]:
    """Return the checks that may have produced `example`, in the form that replays it."""
    if example.setup.get("name") == CLUSTER_TEST_NAME:
        return [test.simulated() for test in cluster_tests_of(lab, loaded, exercise)]
    return checks_of(lab, loaded, exercise)
