"""Prepare the sheets for each team's oral exam on its own program.

``TeamSheets.tasks`` defines a search for small changes that make the program fail. The ``oral`` command runs
it, and passes the result to ``TeamSheets.write``. Questions from the lab's bank fill the rest of the sheet. A
new attempt avoids the lines and questions of earlier ones.
"""

from dataclasses import dataclass
from pathlib import Path

from grading.authoring import mutants
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location
from grading.classroom.records.record import Record, checks_of
from grading.classroom.records.record_text import printable
from grading.classroom.results import submission_folder
from grading.content.course import CourseLab
from grading.oral.changes.bank import SHEET_QUESTIONS, Bank
from grading.oral.preparation import Prepared, Task, attempt_names
from grading.oral.sheet_folder import SheetFolder
from grading.oral.sheets import sheet_paths, write_sheets
from grading.teaching.feedback import lab_title
from labkit.nodes.plain_data.plain_text import counted

Teams = dict[str, list[Record]]
"""Each team's grading records. A team is a student or a group, named after its first member."""


@dataclass
class TeamSheets:
    """Prepares the sheets of `teams`, and counts those that it has written."""

    lab: CourseLab
    bank: Bank
    settings: Settings
    folder: SheetFolder
    teams: Teams
    names: dict[str, str]
    """Each student's name as it is printed."""
    written: int = 0
    """The number of teams whose sheets have been written."""
    shortfalls: int = 0
    """The number of teams with too few changes."""

    def tasks(self, grades: Path) -> list[Task]:
        """Return a task for each team."""
        fingerprint = self._fingerprint()
        return [self._task(team_name, grades, fingerprint) for team_name in self.teams]

    def _fingerprint(self) -> str:
        """Return a digest of the inputs that all searches share: the checks, this code, and the options.

        A saved result is reused only while these inputs stay the same.
        """
        code = [*sorted(Path(__file__).parent.rglob("*.py")), *mutants.SOURCE_FILES]
        bank = self.bank
        options = (bank.budget, bank.skipped_checks, bank.synonyms, bank.clients, self.settings.limits)
        return fingerprints.digest(
            [fingerprints.of_checks(self.lab), *map(Path.read_bytes, code), repr(options)]
        )

    def _task(self, team_name: str, grades: Path, fingerprint: str) -> Task:
        record = self.teams[team_name][0]
        location = Location(team_name, record["assignment"], self.lab.id, submission_folder(grades, record))
        checks = [check for _, check in checks_of(record)]
        passed = tuple(check["name"] for check in checks if check["status"] == "passed")
        problems = (check["what"] for check in checks if check["public"] and check["what"])
        avoided = self.folder.earlier_lines(team_name)
        inputs = [fingerprint, self._seed(team_name), record["digest"], repr(avoided), *passed]
        return Task(
            location=location,
            digest=record["digest"],
            files_digest=record.get("files_digest", ""),
            passed_checks=passed,
            problem=next(problems, ""),
            cache_key=fingerprints.digest(inputs),
            attempt=self.folder.attempt,
            avoided=avoided,
        )

    def write(self, task: Task, prepared: Prepared) -> str:
        """Write a team's sheets, and return a line that describes them."""
        team_name = task.location.student
        team = self.teams[team_name]
        change_count = len(prepared["changes"])
        milestones_with_points = {milestone for milestone, check in checks_of(team[0]) if check["points"]}
        questions = self.bank.draw(
            SHEET_QUESTIONS - change_count,
            milestones_with_points,
            self._seed(team_name),
            self.folder.earlier_questions(team_name, self.bank),
        )

        name = ", ".join(self.names[record["student"]] for record in team)
        paths = sheet_paths(self.folder.path, team_name, self.folder.attempt)
        write_sheets(paths, name, lab_title(self.lab.name), prepared, questions, self.folder.attempt)
        self.written += 1

        members = ", ".join(record["student"] for record in team)
        contents = f"{counted(change_count, 'change')}, {counted(len(questions), 'question')} from the bank"
        if prepared["shortfall"]:
            self.shortfalls += 1
            contents += f"   ! {prepared['shortfall']}"
        return printable(f"{members}: {contents}")

    def _seed(self, team_name: str) -> str:
        return self.settings.seed("oral", self.lab.id, team_name, *attempt_names(self.folder.attempt))
