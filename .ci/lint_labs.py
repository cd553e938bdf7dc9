"""Check the types and the formatting of each lab's code: python .ci/lint_labs.py [LAB ...]

Every lab has modules named `given` and `checks`, and every notebook has one named `hidden`, so mypy cannot
check them in one run. Labs 00 to 13 are mostly untyped, so only some of their files are checked.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

FIRST_TYPED_LAB = "14"
NEWER_FILES = (
    "tours.py",
    "tour_monitor.py",
    "diagram_notes.py",
    "measurements.py",
    "small_histories.py",
    "explorer/arrows.py",
    "explorer/availability.py",
    "explorer/captions.py",
    "explorer/counterexamples.py",
    "explorer/geometry.py",
    "explorer/grids.py",
    "explorer/maps.py",
    "explorer/messages.py",
    "explorer/overview.py",
    "explorer/quorum.py",
    "explorer/replay.py",
    "explorer/scene.py",
    "explorer/lessons.py",
    "explorer/race.py",
    "explorer/stages.py",
    "explorer/worlds.py",
    "serving.py",
    "checks_adversary.py",
    "checks_cycles.py",
    "dependency_graph.py",
)
NOT_STRICT = (
    "# mypy: allow-any-generics, allow-subclassing-any, allow-untyped-calls, allow-untyped-decorators\n"
    "# mypy: implicit-reexport, no-extra-checks, no-strict-equality, no-warn-return-any\n"
)
"""Appended to the copy of each module, because mypy's strict mode is only for the kit and the grader."""


def modules_of(lab: Path) -> dict[str, Path]:
    """Return a lab's source files by unique relative path: all but notebook sources and test answers.

    A project's programs are whole modules, so they are included.
    """
    grading = Path("grading", "labs", lab.name)
    modules = {path.name: path for path in sorted(lab.glob("*.py"))}
    for package in ("checks", "support"):
        modules |= {path.relative_to(lab).as_posix(): path for path in sorted(lab.glob(f"{package}/**/*.py"))}
    for path in sorted(grading.rglob("*.py")):
        if path.name != "right.py" and not path.name.startswith(("source", "wrong")):
            modules["_".join(("grading", *path.relative_to(grading).parts))] = path
    return modules


def problems_of(lab: Path) -> str:
    """Return what mypy and the formatter report about a lab, or an empty string."""
    if lab.name < FIRST_TYPED_LAB:
        return _problems_of_newer_files(lab)
    modules = modules_of(lab)
    folder = Path("build", "typed", lab.name)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for name, path in modules.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        source = path.read_text(encoding="utf-8")
        (folder / name).write_text(f"{source}\n{NOT_STRICT}", encoding="utf-8")
    report = _failure("mypy", str(folder))
    for name, path in modules.items():
        report = report.replace(str(folder / name), str(path))
    return report + _failure("ruff", "format", "--check", *map(str, modules.values()))


def _newer_files(lab: Path) -> list[str]:
    paths = [lab / name for name in NEWER_FILES]
    paths.append(Path("grading", "labs", lab.name, "note_examples.py"))
    return [str(path) for path in paths if path.exists()]


def _problems_of_newer_files(lab: Path) -> str:
    if not (files := _newer_files(lab)):
        return ""
    return _failure("mypy", "--follow-imports=silent", *files) + _failure("ruff", "format", "--check", *files)


def _failure(*command: str) -> str:
    done = subprocess.run([sys.executable, "-m", *command], capture_output=True, text=True)
    return done.stdout + done.stderr if done.returncode else ""


def main(ids: list[str]) -> int:
    """Check the labs with these numbers, or all that have typed files, and return the exit code."""
    labs = {path.name[:2]: path for path in sorted(Path("labs").glob("[0-9][0-9]_*"))}
    if unknown := [id for id in ids if id not in labs]:
        print(f"There is no lab {unknown[0]} in {Path('labs').resolve()}.", file=sys.stderr)
        return 2
    failed = False
    for id in ids or [id for id, lab in labs.items() if id >= FIRST_TYPED_LAB or _newer_files(lab)]:
        problems = problems_of(labs[id])
        print(f"lab {id}:\n{problems}" if problems else f"lab {id}: no issues")
        failed |= bool(problems)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
