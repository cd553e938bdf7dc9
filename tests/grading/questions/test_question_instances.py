"""A renamed copy of a question, or another question about the same scenario, has the same fingerprint."""

import json
import re

import pytest

from grading.questions.catalog import generate
from grading.questions.instances import digest
from tests.grading.questions.question_oracles import KINDS

SWAPS = {
    "vector_clocks": "P1 P3 a k",
    "consistent_cuts": "P1 P2",
    "view_changes": "n1 n4",
    "quorum_reads": "n1 n5 A E",
    "counter_merge": "A C",
    "or_set_merge": "A B milk tea",
    "consistency_models": "x y H1 H2",
    "paxos_proposer": "A1 A4 red blue",
    "raft_election": "S1 S5",
    "raft_commit": "S2 S3",
    "client_sessions": "c1 c2",
    "pbft_quorums": "n1 n2",
    "hash_ring": "A B",
    "two_phase_commit": "T1 T6 P1 P2",
    "isolation_anomalies": "T1 T2 x z",
    "high_watermark": "B2 B4",
    "cache_leases": "A C",
    "record_append": "S1 S2",
}


@pytest.mark.parametrize("kind", SWAPS)
def test_swapping_names_keeps_the_fingerprint(kind):
    names = SWAPS[kind].split()
    other = {name: names[i ^ 1] for i, name in enumerate(names)}
    for seed in range(5):
        question = generate(kind, seed)
        text = re.sub(r"\w+", lambda word: other.get(word[0], word[0]), json.dumps(question.data))
        swapped = json.loads(json.dumps(json.loads(text), sort_keys=True))
        assert swapped != question.data
        assert digest(kind, swapped) == question.fingerprint


def test_raft_logs_repeat_whatever_their_term_numbers_and_whatever_is_asked():
    question = generate("raft_election", 0)
    logs = {server: [2 * term for term in log] for server, log in question.data["logs"].items()}
    assert digest("raft_commit", {"logs": logs}) == question.fingerprint
    logs["S1"].append(logs["S1"][-1])
    assert digest("raft_commit", {"logs": logs}) != question.fingerprint


@pytest.mark.slow
def test_different_scenarios_have_different_fingerprints():
    assert len({generate(kind, seed).fingerprint for kind in KINDS for seed in (0, 1)}) == 2 * len(KINDS)
