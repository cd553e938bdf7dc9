"""The rules for late work in home directories hold in random terms of three labs."""

import random
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

import pytest

from grading.classroom.adjusting.policy import Policy
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.results import students_of

pytestmark = pytest.mark.slow

START = datetime(2027, 2, 1, 12, tzinfo=UTC)
DUE_DAYS = {"01": 0, "02": 3, "03": 6}


class Save(NamedTuple):
    day: float
    lab: str
    score: int

    @property
    def is_late(self):
        return self.day > DUE_DAYS[self.lab]


def random_terms():
    """Yield (settings, one student's saves in the order of time)."""
    for seed in range(300):
        rng = random.Random(seed)
        labs = tuple(
            (
                lab,
                {"due": START + timedelta(day)} | rng.choice([{}, {}, {"max_slip_days": rng.randint(0, 2)}]),
            )
            for lab, day in DUE_DAYS.items()
        )
        late = LatePolicy(rng.choice([10, 25, 100]), 0, rng.choice([50, 100]), rng.randint(0, 4))
        saves = [
            Save(day + rng.uniform(-2, rng.choice([0, 2, 8])), lab, rng.choice([0, 3, 8, 9, 10]))
            for lab, day in DUE_DAYS.items()
            for _ in range(rng.randint(1, 4))
        ]
        yield Settings(labs=labs, late_policy=late), sorted(saves)


def record_of(lab, saves):
    versions = []
    for position, save in enumerate(save for save in saves if save.lab == lab):
        time = (START + timedelta(save.day)).isoformat()
        record = {"student": "ada", "assignment": f"{lab}_lab", "score": save.score, "max_score": 10}
        record |= {"flags": [], "timestamp": time, "questions": {"1.1": {}}, "files_digest": ""}
        record["version"] = {"position": position, "saved": time, "is_from_home": True}
        record["origin"] = {"time_source": "file", "changed_after": time}
        versions.append(record)
    return versions[-1] | {"other_versions": versions[:-1]}


def results(settings, saves, order=sorted):
    records = {lab: record_of(lab, saves) for lab in order({save.lab for save in saves})}
    policy = Policy(settings, students_of(list(records.values())))
    for record in records.values():
        policy.register(record)
    return {lab: policy.apply(record) for lab, record in records.items()}


def grades(settings, saves):
    return {lab: round(one["score"] - one["penalty"], 6) for lab, one in results(settings, saves).items()}


def on_time_scores(saves):
    return dict.fromkeys(DUE_DAYS, 0) | {save.lab: save.score for save in saves if not save.is_late}


def test_slip_days_are_spent_only_on_work_that_counts_and_gains_from_them():
    for settings, saves in random_terms():
        late, by_lab = settings.late_policy, results(settings, saves)
        assert by_lab == results(settings, saves, order=lambda labs: sorted(labs, reverse=True))
        assert sum(one.get("slip_days", 0) for one in by_lab.values()) <= late.slip_days
        for lab, one in by_lab.items():
            days, spent = one.get("days_late", 0), one.get("slip_days", 0)
            points = one["score"] - one["penalty"]
            assert spent <= min(days, settings.max_slip_days(lab))
            assert one["penalty"] == late.penalty(days - spent, one["score"])
            assert points >= on_time_scores(saves)[lab]
            if spent:
                assert points > on_time_scores(saves)[lab], saves
                assert one["penalty"] < late.penalty(days, one["score"]), saves


def test_a_late_save_that_is_no_better_changes_no_grade():
    for settings, saves in random_terms():
        best, useful = {}, []
        for save in saves:
            if not save.is_late or save.score > best.get(save.lab, -1):
                best[save.lab] = save.score
                useful.append(save)
        assert grades(settings, saves) == grades(settings, useful), saves


def test_improving_a_lab_costs_nothing_in_labs_without_on_time_points():
    for settings, saves in random_terms():
        on_time = on_time_scores(saves)
        unimproved = grades(settings, [save for save in saves if not (save.is_late and on_time[save.lab])])
        for lab, points in grades(settings, saves).items():
            assert on_time[lab] or points == unimproved[lab], saves


def test_a_late_save_lowers_only_an_improvement_whose_slip_days_a_wholly_late_lab_needs():
    for settings, saves in random_terms():
        on_time = on_time_scores(saves)
        for count, save in enumerate(saves):
            if count and save.is_late:
                after = grades(settings, saves[: count + 1])
                for lab, before in grades(settings, saves[:count]).items():
                    may_lose_days = on_time[lab] and not on_time[save.lab]
                    assert may_lose_days or after[lab] >= before, saves[: count + 1]
