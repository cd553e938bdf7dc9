"""The grade record, as stored in ``grades.jsonl`` and ``grades.json``.

A key is optional if it does not apply to every record, or if an earlier release did not write it.
"""

from collections.abc import Sequence
from datetime import datetime
from typing import Any, NotRequired, TypedDict

from labkit.course.files.document import DocumentFigure

EXCUSED = "EX"
"""The mark of an excused student: in a mark sheet, in ``summary.csv``, and in Canvas."""
UNDECODED = "there is no total until the submission is converted to UTF-8 and graded again"


class CheckResult(TypedDict):
    """The verdict of one check."""

    name: str
    """The name of the check's function, which identifies it within its lab."""
    title: str
    """The check's title at the time of grading."""
    public: bool
    """Whether students can run the check themselves."""
    status: str
    """A ``check_types.Status``, such as "passed", "failed" or "unwritten"."""
    what: str
    """The verdict's message."""
    source: str
    """A citation for the property that is checked, or ""."""
    points: float
    max: float
    rank: NotRequired[int]
    """A failure's position in the feedback, which shows the most specific failure first."""
    rule: NotRequired[str]
    """The property that was violated, if `title` does not state it."""
    problem: NotRequired[str]
    """The event that stopped the check, such as an exception, if it was not a violation."""
    look_at: NotRequired[str]
    """Advice for the student on where to look for the bug."""
    skipped_searches: NotRequired[list[str]]
    """Why a pass lacks a search of the model checker."""
    counterexample: NotRequired[dict[str, Any]]
    """The encoded steps that lead to the failure."""
    messages: NotRequired[list[str]]
    """The text of each message in the counterexample, whose encoding lacks the names of their fields."""
    file: NotRequired[str]
    """The name of the file in which the counterexample is saved."""
    replay: NotRequired[str]
    """The line of Python that replays that file."""


class QuestionResult(TypedDict):
    """The points that an exercise or part earned from its checks."""

    points: float
    max: float
    checks: list[CheckResult]


class CodeCell(TypedDict):
    """A cell that the student wrote or changed, and the exercises that it answers."""

    exercises: list[str]
    source: str
    title: NotRequired[str]
    """For a project's program, the name of its file, or "Program" if it is in a cell."""


class Override(TypedDict, total=False):
    """A manual override for one question. `points` replaces the points from the checks."""

    points: float
    comment: str


class StoredWeights(TypedDict):
    """The file names of a lab's optional notebooks, and its entries in ``[points]``."""

    optional: list[str]
    points: dict[str, float]


class AdjustmentBasis(TypedDict):
    """The automatic score, and the lab's maximum and weights, when manual points were first applied.

    The record is flagged if one changes later. `entry` is a digest of the student's entry in
    ``course.toml``. When the instructor edits that entry, the values are recorded again.
    """

    entry: str
    score: float
    max_score: NotRequired[float]
    weights: NotRequired[StoredWeights]


class ItemResult(TypedDict):
    """The result of an item. It has no `points` until it is marked."""

    title: str
    max: float
    points: NotRequired[float]
    excused: NotRequired[bool]
    """Present, instead of `points`, if the student is excused from the item."""
    refused: NotRequired[str]
    """The marks as they were typed, if they were left out."""
    comment: NotRequired[str]
    basis: NotRequired[str]
    """A digest of the student's work as the marker saw it."""


class Version(TypedDict):
    """The place of one version in a submission's history."""

    position: int
    """The number of versions before it, including those that were not graded."""
    saved: str | None
    """Its own time in ISO format. The record's time is earlier if an earlier version has the same work."""
    is_from_home: bool


class PolicyFields(TypedDict, total=False):
    """The record keys derived from ``course.toml`` and the mark sheets. Every run recomputes them."""

    due: str
    has_extension: bool
    days_late: int
    slip_days: int
    """How many of the student's penalty-free late days this submission used."""
    slip_days_left: int
    penalty: float
    penalty_guesses: list[str]
    """Why `penalty` is only a guess, and how to settle it. Such a grade is not exported."""
    version_note: str
    """Which version from a home directory counts, if there are several."""
    overrides: dict[str, Override]
    adjustment: float
    adjustment_basis: AdjustmentBasis
    comment: str
    items: dict[str, ItemResult]
    """The results of the items, by name."""
    outdated: list[str]
    """Why the record must be graded again before it is exported, as keys of ``staleness.CAUSES``."""
    policy_flags: list[str]
    """The members of ``flags`` that the policy added. Students do not see them."""


class Record(PolicyFields):
    """One student's result for one lab. `score` sums the checks' points; `final_score` gives the grade."""

    student: str
    assignment: str
    """The name of the lab's folder, such as "09_raft"."""
    timestamp: str | None
    """The submission time in ISO format, if it is known."""
    host: str
    """Where the student's code ran: "sandbox", "process" or "local"."""
    budget: str
    """The name of the budget, which sets how many runs each check made."""
    labkit: str
    """The grader's version of labkit."""
    secret: bool
    """Whether the random seeds were derived from the course's secret."""
    score: float
    max_score: float
    questions: dict[str, QuestionResult]
    flags: list[str]
    python: NotRequired[str]
    """The grader's version of Python."""
    student_python: NotRequired[str]
    """The version of Python that the submission names."""
    needs_python: NotRequired[str]
    """The newer version of Python, such as "3.13", with which the work must be graded to get a total."""
    origin: NotRequired[dict[str, Any]]
    """The submission's metadata from the learning management system: an encoded ``Origin``."""
    code: NotRequired[list[CodeCell]]
    prose: NotRequired[list[str]]
    """The Markdown cells that the student wrote or changed, such as a design document."""
    prompts: NotRequired[list[str]]
    """For each cell of `prose`, the lab's text that it replaces or follows, or ""."""
    figures: NotRequired[list[DocumentFigure]]
    """The pictures in `prose`."""
    item: NotRequired[str]
    """The item's title, if the record comes from `item_record`. Such a record is never stored."""
    excused: NotRequired[bool]
    """Present if the record comes from `item_record`, and the student is excused from that item."""
    failed: NotRequired[bool]
    """True if the grader itself failed, or the work is `undecoded`. The next run tries again."""
    undecoded: NotRequired[str]
    """The message about the submitted files that are not UTF-8."""
    has_unreadable_time: NotRequired[bool]
    has_assumed_zone: NotRequired[bool]
    """True if the time was read as UTC, because neither it nor the settings name a time zone."""
    scale: NotRequired[float]
    """The factor by which the lab's points were multiplied."""
    weights: NotRequired[StoredWeights]
    digest: NotRequired[str]
    """A digest of the student's own code."""
    inputs: NotRequired[str]
    """A digest of the files, the checks and the settings. The submission is regraded if it changes."""
    checks_digest: NotRequired[str]
    files_digest: NotRequired[str]
    settings_digest: NotRequired[str]
    graded_at: NotRequired[str]
    version: NotRequired[Version]
    """Present if the submission is from a home directory, or has earlier attempts."""
    backup: NotRequired[str]
    """The version's folder below the student's, unless it is the latest version."""
    latest_files_digest: NotRequired[str]
    """With `backup`, the `files_digest` of the latest version."""
    other_versions: NotRequired[list[Record]]
    """The graded versions that do not count. Only ``grades.jsonl`` has them."""


def versions_of(record: Record) -> list[Record]:
    """Return a copy of each graded version of a submission, oldest first and without the policy's fields."""
    own = without_policy(record)
    own.pop("graded_at", None)
    own.pop("latest_files_digest", None)
    others = own.pop("other_versions", None)
    if not others:
        return [own]
    return sorted([own, *map(without_policy, others)], key=lambda one: one["version"]["position"])


def with_versions(counted: Record, versions: Sequence[Record]) -> Record:
    """Return the record of a submission in which `counted`, one of its `versions`, counts."""
    result = counted.copy()
    if others := [without_policy(one) for one in versions if one is not counted]:
        result["other_versions"] = others
    if counted is not versions[-1]:
        result["latest_files_digest"] = versions[-1]["files_digest"]
    return result


def is_from_home(record: Record) -> bool:
    """Return True if this version was collected from a home directory."""
    return "version" in record and record["version"]["is_from_home"]


def saved_at(record: Record) -> datetime | None:
    """Return the time at which this version was saved or uploaded, if it is known."""
    saved = record["version"]["saved"] if "version" in record else record["timestamp"]
    return datetime.fromisoformat(saved) if saved else None


def lab_of(record: Record) -> str:
    """Return the two-digit number of the record's lab."""
    return record["assignment"][:2]


def checks_of(record: Record) -> list[tuple[str, CheckResult]]:
    """Return (question id, check result) for every check."""
    return [
        (question_id, check)
        for question_id, question in record["questions"].items()
        for check in question["checks"]
    ]


def question_points(record: Record) -> dict[str, float]:
    """Return the points of each question, with the instructor's overrides applied."""
    points = {question_id: question["points"] for question_id, question in record["questions"].items()}
    for question_id, override in record.get("overrides", {}).items():
        if "points" in override:
            points[question_id] = override["points"]
    return points


def earned_score(record: Record) -> float:
    """Return the score, including overrides, before the late penalty and the adjustment are applied."""
    return round(sum(question_points(record).values()), 6) if "overrides" in record else record["score"]


def final_score(record: Record) -> float:
    """Return the score after the late penalty and the adjustment are applied. It is never negative."""
    score = earned_score(record) - record.get("penalty", 0.0) + record.get("adjustment", 0)
    return round(max(0.0, score), 6)


def has_manual_points(record: Record) -> bool:
    """Return True if the instructor assigned points manually, even 0 points."""
    overrides = record.get("overrides", {}).values()
    return "adjustment" in record or any("points" in override for override in overrides)


def checks_were_run(record: Record) -> bool:
    """Return True if the record has verdicts, unlike that of a missing or unreadable submission."""
    return bool(record["questions"])


def is_item(record: Record) -> bool:
    """Return True if the record is for an item, not for a lab."""
    return "item" in record


def awaits_python(record: Record) -> bool:
    """Return True if the work has no total until it is graded with a newer Python, or gets manual points."""
    return "needs_python" in record and not has_manual_points(record)


def shown_score(record: Record) -> float | None:
    """Return the final score, or None if the work has no grade."""
    return final_score(record) if has_grade(record) else None


def has_grade(record: Record) -> bool:
    """Return True if the score is a real grade.

    Unreadable submissions and grader errors receive a placeholder score of 0, which is not a grade.
    """
    if record.get("failed") or awaits_python(record):
        return False
    return checks_were_run(record) or has_manual_points(record)


def is_waived(record: Record) -> bool:
    """Return True if a readable submission was not graded, because the settings make its lab worth 0."""
    return "weights" in record and not record["max_score"] and bool(record.get("digest"))


def without_policy(record: Record) -> Record:
    """Return a copy without the policy's fields and flags."""
    bare: Any = {key: value for key, value in record.items() if key not in PolicyFields.__annotations__}
    result: Record = bare
    result["flags"] = [flag for flag in record["flags"] if flag not in record.get("policy_flags", ())]
    return result


def item_record(record: Record, name: str) -> Record:
    """Return one item as an assignment of its own, for export. Its score consists of manual points only."""
    item = record["items"][name]
    result = without_policy(record)
    result.update({"assignment": f"{record['assignment']}-{name}", "item": item["title"], "timestamp": None})
    result.update({"questions": {}, "score": 0.0, "max_score": item["max"], "flags": [], "failed": False})
    result.pop("needs_python", None)
    result.pop("undecoded", None)
    if "points" in item:
        result["adjustment"] = item["points"]
    if "excused" in item:
        result["excused"] = True
    if "comment" in item:
        result["comment"] = item["comment"]
    return result


def mark_text(item: ItemResult) -> str:
    """Return an item's mark, "excused", or "" if it is not marked."""
    if "points" in item:
        return f"{item['points']:g}"
    return "excused" if "excused" in item else ""


def authors_of(record: Record) -> tuple[str, ...]:
    """Return a key that the members of a group share, and no other student has."""
    origin = record.get("origin", {})
    if group := origin.get("group"):
        return "group", group
    # Gradescope does not name a group, but gives its members the same answers and submission time.
    if origin.get("service") == "gradescope" and record["timestamp"]:
        return "submission", origin.get("uploaded") or record["timestamp"], record.get("digest", "")
    return "student", record["student"]


def subject_of(record: Record) -> str:
    """Return what the record grades, for messages: "lab 24", or an item's title."""
    return record.get("item") or f"lab {lab_of(record)}"


def add_policy_flags(record: Record, flags: list[str]) -> None:
    """Add flags that only the instructor sees."""
    record["flags"] = [*record["flags"], *flags]
    record["policy_flags"] = [*record.get("policy_flags", ()), *flags]
