"""``labkit-grader diff``: explain the scores that changed in the last regrade, and list changed marks.

For example::

    ada/09_raft: 63 -> 70 (the settings changed)
      late penalty: 7 -> 0
    Points changed in 1 of 1 regraded submission.

The store keeps every version of a submission's grade record. A score depends on the automatic checks and on
the policy.
"""

from collections.abc import Iterator
from itertools import groupby

from grading.classroom.records.record import (
    CheckResult,
    Record,
    checks_of,
    final_score,
    has_grade,
    is_waived,
    mark_text,
    question_points,
    saved_at,
)
from grading.classroom.records.record_text import label, printable
from grading.classroom.records.store import Key, Store, stores_policy
from labkit.nodes.plain_data.plain_text import counted


def differences(store: Store, lab: str = "") -> Iterator[str]:
    """Yield the lines of a report that compares the last two gradings of each submission.

    `lab`, such as "9" or "09", limits the report to one lab.
    """
    regraded = 0
    changed = 0
    marks: list[str] = []
    for key in sorted(store.history):
        _student, assignment = key
        assignment_lab = assignment[:2]  # "09" for "09_raft"
        if lab and assignment_lab != lab.zfill(2):
            continue
        marks += _changed_marks(store, key)

        gradings = _last_two_gradings(store, key)
        if gradings is None:
            continue
        regraded += 1
        if lines := _changed_points(*gradings):
            changed += 1
            yield from lines

    yield f"Points changed in {changed} of {counted(regraded, 'regraded submission')}."
    if marks:
        yield from marks
        yield f"{counted(len(marks), 'mark')} changed."


def _last_two_gradings(store: Store, key: Key) -> tuple[Record, Record] | None:
    """Return a submission's (previous, latest) gradings, or None. Failures of the grader do not count."""
    latest = None
    for version in reversed(range(len(store.history[key]))):
        record = store.read(key, version)
        if record.get("failed"):
            continue
        if latest is None:
            latest = record
        elif not _is_same_grading(record, latest):
            return record, latest
    return None


def _changed_points(old: Record, new: Record) -> list[str]:
    """Return a heading and a line for each change in points, or no lines if there is none."""
    if has_grade(old) and not has_grade(new):
        reasons = ["the settings make this lab worth 0 points"] if is_waived(new) else new["flags"]
        lines = [f"{label(new)}: {final_score(old):g} -> no grade", *(f"  {reason}" for reason in reasons)]
        return list(map(printable, lines))
    if has_grade(new) and not has_grade(old):
        return [printable(f"{label(new)}: no grade -> {final_score(new):g}")]

    has_policy = stores_policy(old) and stores_policy(new)
    by_checks = list(_changed_checks(old, new))
    by_policy = list(_changed_policy(old, new)) if has_policy else []
    if not by_checks and not by_policy:
        return []

    old_score = final_score(old) if has_policy else old["score"]
    new_score = final_score(new) if has_policy else new["score"]
    cause = _cause(old, new, check_points_changed=bool(by_checks))
    heading = printable(f"{label(new)}: {old_score:g} -> {new_score:g} ({cause})")
    version = [f"  {new['version_note']}"] if "version_note" in new else []
    return [heading, *version, *by_checks, *by_policy]


def _changed_marks(store: Store, key: Key) -> Iterator[str]:
    """Yield a line for each item that once had another mark, with all its marks in order."""
    latest = store.read(key)
    if "items" not in latest:
        return

    versions = range(len(store.history[key]))
    history = [store.read(key, version).get("items", {}) for version in versions]
    for name, item in latest["items"].items():
        states = [items[name] for items in history if name in items]
        entered = [state for state in states if mark_text(state) or "refused" in state]
        marks = list(filter(None, map(mark_text, entered)))
        if marks and "refused" in entered[0]:  # the first valid mark is a correction
            marks.insert(0, f"{entered[0]['refused']} (left out)")
        marks.append(mark_text(item) or "not marked")  # always end with its current state
        marks = [mark for mark, _ in groupby(marks)]  # drop consecutive repeats
        if len(marks) > 1:
            yield printable(f"{label(latest)}: {item['title']}: {' -> '.join(marks)}")


def _is_same_grading(old: Record, new: Record) -> bool:
    """Return True if both records come from the same grading run and award the same points."""
    is_same_run = (old.get("inputs"), old.get("graded_at")) == (new.get("inputs"), new.get("graded_at"))
    has_same_results = old["questions"] == new["questions"] and has_grade(old) == has_grade(new)
    return is_same_run and has_same_results and not any(_changed_policy(old, new))


def _changed_checks(old: Record, new: Record) -> Iterator[str]:
    before = _checks(old)
    after = _checks(new)
    for check_id, check in (before | after).items():
        was = before[check_id]["points"] if check_id in before else 0
        now = after[check_id]["points"] if check_id in after else 0
        if was == now:
            continue

        question, _ = check_id
        line = f"  {question} {check['title']}: {was:g} -> {now:g}"
        if check_id not in before:
            line += " (new check)"
        elif check_id not in after:
            line += " (removed check)"
        yield line


def _changed_policy(old: Record, new: Record) -> Iterator[str]:
    before = question_points(old)
    after = question_points(new)
    values = {
        f"{question} set by hand": (before.get(question, 0), after.get(question, 0))
        for question in old.get("overrides", {}) | new.get("overrides", {})
    }
    values["late penalty"] = old.get("penalty", 0), new.get("penalty", 0)
    values["adjustment"] = old.get("adjustment", 0), new.get("adjustment", 0)
    for name, (was, now) in values.items():
        if was != now:
            yield f"  {name}: {was:g} -> {now:g}"


def _checks(record: Record) -> dict[tuple[str, str], CheckResult]:
    return {(question, check["name"]): check for question, check in checks_of(record)}


def _cause(old: Record, new: Record, check_points_changed: bool) -> str:
    """Say which inputs differ. New code or checks are named only if some check's points have changed."""
    has_versions = "version_note" in old or "version_note" in new
    if has_versions and saved_at(old) != saved_at(new):
        return "another version counts"
    causes = {"digest": "the submission", "checks_digest": "the checks"} if check_points_changed else {}
    if "files_digest" in old and old["files_digest"] == new.get("files_digest"):
        causes.pop("digest", None)  # the same files count as other code once the lab's own cells have changed
    causes["timestamp"] = "the submission time"
    changed = [name for field, name in causes.items() if old.get(field) != new.get(field)]
    subject = " and ".join(changed) or "the settings"
    return f"{subject} changed"
