"""The folder with a project's oral sheets, and with the saved searches from which they were written.

A search takes minutes, so its result (a ``Prepared``) is kept. Each attempt of a team has its own files.
"""

import html
import json
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from grading.classroom.records.safe_output import replacing
from grading.oral.changes.bank import Bank, BankQuestion
from grading.oral.changes.candidates import FunctionLine
from grading.oral.preparation import Prepared, Task, attempt_names
from grading.oral.sheets import sheet_paths
from labkit.support.errors import CourseError

SEARCHES = Path("examiner", ".searches")
"""Where the results are saved. They contain the answers."""


@dataclass(frozen=True)
class SheetFolder:
    """The files in `path`, as one `attempt` sees them."""

    path: Path
    attempt: int

    def has_sheet(self, team: str, attempt: int) -> bool:
        """Whether a team has an examiner's sheet for that attempt."""
        return self._examiner_sheet(team, attempt).exists()

    def saved(self, task: Task) -> Prepared | None:
        """Return the result of an earlier search with the same inputs, if there is one."""
        with suppress(OSError, ValueError, LookupError, TypeError):
            prepared: Prepared = json.loads(self._result_path(task.location.student).read_bytes())
            if prepared["inputs"] == task.cache_key:
                return prepared
        return None

    def teams_with_results(self) -> set[str]:
        """Return the teams for which an earlier run saved a result."""
        folder = self.path.joinpath(SEARCHES, *attempt_names(self.attempt))
        return {path.stem for path in folder.glob("*.json")}

    def discard(self, teams: Iterable[str]) -> None:
        """Delete the outdated results and sheets of these teams."""
        for team in teams:
            for path in (self._result_path(team), *sheet_paths(self.path, team, self.attempt)):
                path.unlink(missing_ok=True)

    def save(self, task: Task, prepared: Prepared) -> None:
        """Keep the result of a search for later runs."""
        with replacing(self._result_path(task.location.student)) as file:
            json.dump(prepared, file)

    def earlier_lines(self, team: str) -> tuple[FunctionLine, ...]:
        """Return the lines that earlier attempts changed. Their numbers can differ in a new submission."""
        lines: list[FunctionLine] = []
        for attempt in range(1, self.attempt):
            path = self._result_path(team, attempt)
            try:
                for change in json.loads(path.read_bytes())["changes"]:
                    lines += [
                        (change["function"], text.strip()) for sign, _, text in change["diff"] if sign == "-"
                    ]
            except (OSError, ValueError, LookupError, TypeError) as error:
                raise CourseError(
                    f"{path} cannot be read ({error}), so the lines of attempt {attempt} cannot be avoided. "
                    "Restore that file."
                ) from error
        return tuple(lines)

    def earlier_questions(self, team: str, bank: Bank) -> list[BankQuestion]:
        """Return the bank's questions that appear on the sheets of earlier attempts."""
        paths = (self._examiner_sheet(team, attempt) for attempt in range(1, self.attempt))
        text = "".join(html.unescape(path.read_text(encoding="utf-8", errors="replace")) for path in paths)
        return [question for question in bank.questions if question.text in text]

    def _examiner_sheet(self, team: str, attempt: int) -> Path:
        _, examiner_sheet = sheet_paths(self.path, team, attempt)
        return examiner_sheet

    def _result_path(self, team: str, attempt: int | None = None) -> Path:
        return self.path.joinpath(SEARCHES, *attempt_names(attempt or self.attempt), f"{team}.json")
