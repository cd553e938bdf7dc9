"""``--own-raft``: replace lab 26's given log with the student's lab 25, through the adapter in lab 26."""

from collections.abc import Iterable, Sequence
from dataclasses import fields, replace
from typing import Any

from labkit.course.checking.runner import Executor
from labkit.course.saved_work.check_targets import targets_of
from labkit.course.saved_work.file_targets import Target
from labkit.nodes.text.exception_text import read_exception
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker

HELP = "for lab 26: use your Raft from lab 25 instead of the given log (never graded)"
ADAPTER = "support/raft_adapter.py"
INSTALLER = """\
def _install_raft():
    import given
    from labkit.loading.bundle import Bundle
    from labkit.loading.environment.modules import fresh_module
    from labkit.loading.sections import run_text

    adapter = fresh_module("given_raft_adapter")
    adapter.__builtins__ = __builtins__
    run_text({adapter!r}, "given_raft_adapter.py", vars(adapter))
    adapter.install(given, Bundle.from_encoded({raft!r}))

_install_raft()
"""
"""The last file of the given code. It holds all the source, because other processes load the program too."""


def stacked(targets: Sequence[Target]) -> list[Target]:
    """Return lab 26's `targets` on the student's Raft. Print a warning unless that has passed its checks."""
    lab = targets[0].lab
    if lab.id != "26":
        raise CourseError("--own-raft works only with lab 26, which it runs on your Raft from lab 25.")
    path = lab.folder / ADAPTER
    adapter = path.read_text(encoding="utf-8") if path.exists() else ""
    if "def install(" not in adapter:
        raise CourseError(f"{path} is missing or outdated. To use --own-raft, {lab.remedy}.")

    same_course = [] if lab.is_packaged else sorted(map(str, lab.folder.parent.glob("25_*/")))
    milestones = targets_of(["25", *same_course[:1]])
    raft = milestones[-1]
    raft.load("Raft")
    print("Lab 26 runs on your Raft from lab 25. This is not graded, and does not count as progress.")
    if missing := [target.exercise for target in milestones if not target.has_passed()]:
        print(f"! Your current Raft has not passed {', '.join(missing)}. First run: labkit check 25")

    source = INSTALLER.format(adapter=adapter, raft=raft.notebook.program_for(raft.exercise).encoded())
    return [
        replace(
            target,
            notebook=target.notebook.with_given_file("given_own_raft.py", source),
            arguments=[*target.arguments, "--own-raft"],
        )
        for target in targets
    ]


def with_progress(executor: Executor) -> Executor:
    """Return an executor that names each check as it starts, because a milestone can take minutes."""
    return lambda suite, _ticker: executor(suite, _PrintingTicker(suite.job.exercise))


class _PrintingTicker(Ticker):
    def running(self, number: int, total: int, title: str) -> None:
        print(f"Checking {self._subject}, {number} of {total}: {title}", flush=True)


def origins(failures: Iterable[str]) -> list[str]:
    """Say in which of the two programs the exceptions in these failure messages arose."""
    sentences = []
    for raised in map(read_exception, failures):
        if raised.type:
            file, line = raised.frames[-1]
            if not file.startswith("given"):
                program = "Raft (lab 25)" if file.endswith(" of lab 25") else "store (lab 26)"
                sentences.append(f"The {raised.type} arose in your {program}: {file}, line {line}.")
    return list(dict.fromkeys(sentences))


def with_origins(report: Report) -> Report:
    """Return the report to print, which names the program that raised an exception."""
    values = {field.name: getattr(report, field.name) for field in fields(report)}
    values["warnings"] += tuple(origins(verdict.what for verdict in report.verdicts))
    return _TerminalReport(**values)


class _TerminalReport(Report):
    @property
    def commands(self) -> list[Any]:
        """Suggest no calls for a notebook, where they would run on the given log."""
        return []
