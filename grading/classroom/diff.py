"""``labkit-grader diff``: list the scores that changed in the last regrade, and why, and changed marks."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from grading.classroom.record import CheckResult, Record, checks_of, final_score, mark_text, question_points
from grading.classroom.report import label, printable
from grading.classroom.store import Key, Store
from labkit.nodes.plain import counted


def differences(store: Store, lab: str = "") -> Iterator[str]:
    """Yield the lines of a report that compares the last two gradings of each submission."""
    regraded = changed = 0
    marks: list[str] = []
    for key, entries in sorted(store.history.items()):
        if lab and key[1][:2] != lab.zfill(2):
            continue
        marks += _changed_marks(store, key)
        records = (store.read(key, version) for version in reversed(range(len(entries))))
        graded = (record for record in records if not record.get("failed"))
        new = next(graded, None)
        old = new and next((record for record in graded if not _is_same_grading(record, new)), None)
        if old is None or new is None:
            continue
        regraded += 1
        # Records from earlier releases lack the late-policy and manual-point fields needed for a comparison.
        has_policy = "policy_flags" in old and "policy_flags" in new
        by_checks, by_policy = list(_changed_checks(old, new)), list(_changed_policy(old, new)) * has_policy
        if by_checks or by_policy:
            changed += 1
            was, now = (final_score(one) if has_policy else one["score"] for one in (old, new))
            yield printable(f"{label(new)}: {was:g} -> {now:g} ({_cause(old, new, bool(by_checks))})")
            yield from (*by_checks, *by_policy)
    yield f"Points changed in {changed} of {counted(regraded, 'regraded submission')}."
    if marks:
        yield from marks
        yield f"{counted(len(marks), 'mark')} changed."


def _changed_marks(store: Store, key: Key) -> Iterator[str]:
    """Yield a line for each item that once had another mark, with all its marks in order."""
    latest = store.read(key)
    versions = range(len(store.history[key]) if "items" in latest else 0)
    history = [store.read(key, version).get("items", {}) for version in versions]
    for name, item in latest.get("items", {}).items():
        earlier = filter(None, (mark_text(items[name]) for items in history if name in items))
        marks = [mark for mark, _ in groupby([*earlier, mark_text(item) or "not marked"])]
        if len(marks) > 1:
            yield printable(f"{label(latest)}: {item['title']}: {' -> '.join(marks)}")


def _is_same_grading(old: Record, new: Record) -> bool:
    """Return True if both records come from the same grading run and award the same points."""
    is_same_run = (old.get("inputs"), old.get("graded_at")) == (new.get("inputs"), new.get("graded_at"))
    return is_same_run and old["questions"] == new["questions"] and not any(_changed_policy(old, new))


def _changed_checks(old: Record, new: Record) -> Iterator[str]:
    before, after = _checks(old), _checks(new)
    for key, check in (before | after).items():
        was, now = (checks[key]["points"] if key in checks else 0 for checks in (before, after))
        if was != now:
            note = " (new check)" * (key not in before) + " (removed check)" * (key not in after)
            yield f"  {key[0]} {check['title']}: {was:g} -> {now:g}{note}"


def _changed_policy(old: Record, new: Record) -> Iterator[str]:
    before, after = question_points(old), question_points(new)
    values = {
        f"{id} set by hand": (before.get(id, 0), after.get(id, 0))
        for id in old.get("overrides", {}) | new.get("overrides", {})
    }
    values["late penalty"] = old.get("penalty", 0), new.get("penalty", 0)
    values["adjustment"] = old.get("adjustment", 0), new.get("adjustment", 0)
    yield from (f"  {name}: {was:g} -> {now:g}" for name, (was, now) in values.items() if was != now)


def _checks(record: Record) -> dict[tuple[str, str], CheckResult]:
    return {(question, check["name"]): check for question, check in checks_of(record)}


def _cause(old: Record, new: Record, has_other_verdicts: bool) -> str:
    causes = {"digest": "the submission", "checks_digest": "the checks"} if has_other_verdicts else {}
    causes["timestamp"] = "the submission time"
    changed = [name for key, name in causes.items() if old.get(key) != new.get(key)]
    return f"{' and '.join(changed) or 'the settings'} changed"
