"""Labs 24 to 27: a change that the page allows does not make a correct program fail a check.

These tests run a fixed sample of variants, which contains every change. ``make soak`` runs all of them.
"""

from functools import cache

import pytest

from grading.authoring.programs import Runner, open_unbuilt
from grading.authoring.variants import Variant, Variants
from grading.untrusted import sandbox
from grading.untrusted.judge import judging
from labkit import node_harness
from labkit.nodes.handles.program import LocalProgram

TWELVE_REPLIES = "reference+stale_replies+client_replies_twice+replies_repeated+every_server_repeats_replies"
"""It sends about twelve replies for each operation, and so exceeds lab 24's limit on a run's events."""

SAMPLE = {
    "24": [
        "reference+backup_replies+replies_repeated+frequent_pings+incarnations_from_zero+shuffled",
        "reference+every_server_repeats_replies+replies_late+late_first_ping+more_saves",
        "reference+backup_forwards_requests+views_passed_on+client_replies_twice+pings_twice",
        "batched+some_replies_omitted+stale_replies+messages_twice+rare_pings+shuffled",
        TWELVE_REPLIES,
    ],
    "25": [
        "reference+leader_answers_every_entry+silent_refusals+votes_repeated+more_saves",
        "reference+every_server_answers+old_terms_unanswered+votes_twice+short_timers+shuffled",
        "reference+same_vote_again+replies_twice+snapshots_twice+replies_late",
        "reference+replies_repeated+votes_late+long_timers+stale_answers+placeholder_term",
        "reference+entries_twice",
        "read_index+silent_refusals+stale_answers+votes_repeated+more_saves+shuffled+short_timers",
        "progress_tracker+pre_vote+chunked_snapshots+small_window+volatile_commit",
        "progress_tracker+check_quorum+reads_bypass_log+catch_up_entries+long_timers",
    ],
    "26": [
        "reference+no_not_leader+stale_answers+answers_repeated+messages_twice+more_saves+long_timers",
        "orchestrated+no_wrong_group+answers_late+messages_late+shuffled",
        "outbox+answers_twice+messages_repeated+short_timers",
    ],
    "27": [
        f"{design}+replies_twice+requests_twice+stale_replies+more_saves+shuffled"
        for design in ("reference", "27.3-3", "27.5-1", "27.5-2", "27.6-1", "27.6-2", "27.6-3")
    ],
}
FULL_BUDGET = {*SAMPLE["25"][:2], *SAMPLE["27"]}
"""These variants are cheap to check, or reach rare states that the small budget may miss."""
OVER_LIMIT = {
    TWELVE_REPLIES: ["replication_costs"],
    "reference+entries_twice": ["replication_cost", "bounded_storage"],
}
"""The checks of cost limits that must reject a variant."""


@cache
def variants_of(lab):
    return Variants(open_unbuilt(lab))


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "name"), [(lab, name) for lab, names in SAMPLE.items() for name in names])
def test_a_harmless_variant_passes_every_check_but_the_cost_limits_that_it_exceeds(lab, name):
    variants, variant = variants_of(lab), Variant.parse(name)
    runner = Runner(variants.lab, variants.bundle(variant))
    budget = "public" if name in FULL_BUDGET else "small"
    verdicts = [runner.run(check.name, budget=budget).verdict for check in variants.checks(variant)]
    failed = {verdict.check.name: verdict for verdict in verdicts if not verdict.passed}
    assert list(failed) == OVER_LIMIT.get(name, []), {name: one.what for name, one in failed.items()}
    assert all(
        verdict.rejects and check in variants.checks_allowed_to_fail(variant)
        for check, verdict in failed.items()
    )
    assert runner.warnings == []


@pytest.mark.parametrize("lab", SAMPLE)
def test_the_sample_contains_every_change_and_the_declared_names_exist(lab):
    variants = variants_of(lab)
    sampled = {change for name in SAMPLE[lab] for change in Variant.parse(name).changes}
    assert sampled == set(variants.allowed.changes)
    assert set(variants.allowed.cost_checks) <= {check.name for check in variants.lab.checks}
    for costly in map(Variant.parse, variants.allowed.costly):
        assert costly.design in ("*", *variants.designs)
        assert set(costly.changes) <= sampled


@pytest.mark.slow
@pytest.mark.parametrize("lab", ["24", "25", "26"])
def test_every_change_applies_to_its_designs_alone_and_in_combinations(lab):
    variants = variants_of(lab)
    drawn = [variants.random_variant("reference", f"soak {number}") for number in range(1, 11)]
    for variant in [*variants.singles(), *drawn]:
        assert variants.source(variant) != variants.source(Variant(variant.design))


@pytest.mark.slow
@pytest.mark.lab("27")
def test_a_variant_of_an_exercise_really_replies_twice():
    loaded = variants_of("27").bundle(Variant("27.3-1", ("replies_twice",))).load()
    store = node_harness(LocalProgram(loaded.namespace), "FencedStore", "store", clients=["c1"])
    sent = store.deliver("c1", loaded.namespace["FencedRead"]("report", 1, 1))
    assert sent == [loaded.namespace["FencedReply"](1, True)] * 2
    assert "fence report" in store.storage  # the answer from right.py ran, not the reference solution


@pytest.mark.slow
@pytest.mark.lab("25")
def test_a_variant_runs_in_the_grader_with_its_changes():
    variants = variants_of("25")
    bundle = variants.bundle(Variant.parse("reference+entries_twice+replies_late+more_saves"))
    with judging(variants.lab, "process" if sandbox.lacking() else "sandbox") as judge:
        verdicts = judge.verdicts(bundle, ["agreement", "replication_cost"], lambda _: "public", "soak")
    assert {one.check.name: one.status for one in verdicts} == {
        "agreement": "passed",
        "replication_cost": "failed",
    }
