"""Every kind of question is well formed, reproducible and varied, and cannot be answered by guessing."""

import json
import os
import subprocess
import sys
from collections import Counter
from functools import cache
from pathlib import Path
from xml.etree import ElementTree

import pytest

from grading.questions.catalog import generate, kinds_of
from grading.questions.practice_files import QUESTIONS_PER_KIND, practice_fingerprints, practice_questions
from labkit.course.study.question_format import PRACTICE_FILE, Figure, Table, is_correct, read_practice
from tests.grading.questions.question_oracles import KINDS

ROOT = Path(__file__).resolve().parents[3]
CORE_LABS = [f"{number:02}" for number in (*range(1, 14), 27)]
SEEDS = 100


@cache
def sample(kind):
    return [generate(kind, seed) for seed in range(SEEDS)]


def every_kind():
    return [pytest.param(k, marks=[pytest.mark.slow] * (k == "consistency_models")) for k in KINDS]


@pytest.mark.slow
@pytest.mark.parametrize("kind", every_kind())
def test_questions_are_well_formed_and_their_keys_are_accepted(kind):
    for question in sample(kind):
        assert question.points == KINDS[kind].points
        assert json.loads(json.dumps(question.data)) == question.data
        for item in question.body:
            if isinstance(item, Table):
                assert {len(row) for row in item.rows} == {len(item.header)}
            elif isinstance(item, Figure):
                assert int(ElementTree.fromstring(item.svg).get("width")) <= 640
        for part in question.parts:
            assert is_correct(part, part.answer_text)
            chosen = {part.answer} if part.type == "choice" else set(part.answer) if part.options else set()
            for option in part.options:
                assert is_correct(part, option) == (chosen == {option})


@pytest.mark.slow
@pytest.mark.parametrize("kind", every_kind())
def test_instances_and_their_explanations_vary(kind):
    assert len({(question.body, question.parts) for question in sample(kind)}) >= 0.95 * SEEDS
    assert len({question.fingerprint for question in sample(kind)}) >= 0.8 * SEEDS
    for parts in zip(*(question.parts for question in sample(kind)), strict=True):
        assert len({part.explanation for part in parts}) >= 10


@pytest.mark.slow
@pytest.mark.parametrize("kind", every_kind())
def test_no_fixed_answer_or_position_is_right_half_of_the_time(kind):
    for parts in zip(*(question.parts for question in sample(kind)), strict=True):
        guesses = Counter(part.answer_text for part in parts)
        guesses.update(
            tuple(
                option in (part.answer if part.type == "subset" else [part.answer]) for option in part.options
            )
            for part in parts
            if part.options
        )
        assert max(guesses.values()) < SEEDS / 2, (parts[0].prompt, guesses.most_common(1))


def longest_logs(data):
    lengths = sorted(map(len, data["logs"].values()))
    return tuple(s for s, log in data["logs"].items() if len(log) >= lengths[2] and s != data["leader"])


def highest_terms(data):
    highest = max(log[-1] for log in data["logs"].values())
    return tuple(s for s, log in data["logs"].items() if log[-1] == highest and s != data["leader"])


def last_update_wins(data):
    last = dict.fromkeys(data["initial"], "add") | {element: f for _, f, element in data["steps"]}
    return tuple(sorted(element for element, f in last.items() if f == "add"))


def every_crash(data):
    return tuple(str(row) for row, (action, _) in enumerate(data["events"], 1) if action == "crash")


SHORTCUTS = [
    ("rpc_retries", 1, lambda q: q.parts[2].answer),
    ("rpc_retries", 2, lambda q: sum({step["amount"] or 0 for step in q.data["steps"]})),
    ("swim_updates", 1, lambda q: [status for name, status, _ in q.data["updates"] if name == "n2"][-1]),
    ("swim_updates", 2, lambda q: q.data["incarnations"]["n1"] + 1),
    ("view_changes", 0, lambda q: every_crash(q.data)),
    ("quorum_reads", 0, lambda q: (q.data["values"][-1],)),
    ("quorum_reads", 1, lambda q: 6 - q.data["w"]),
    ("quorum_reads", 2, lambda q: q.parts[0].answer),
    ("or_set_merge", 1, lambda q: last_update_wins(q.data)),
    ("paxos_proposer", 0, lambda q: max(q.data["acceptors"].values(), key=lambda a: a["ballot"])["value"]),
    ("paxos_proposer", 0, lambda q: q.data["own_value"]),
    ("raft_election", 1, lambda q: longest_logs(q.data)),
    ("raft_election", 1, lambda q: highest_terms(q.data)),
    ("raft_commit", 1, lambda q: q.parts[0].answer),
    ("raft_commit", 1, lambda q: q.data["commit_index"]),
    ("raft_commit", 2, lambda q: q.data["length"]),
    ("raft_commit", 2, lambda q: q.parts[1].answer),
    ("two_phase_commit", 1, lambda q: q.parts[0].answer),
    ("event_time_windows", 2, lambda q: q.parts[1].answer),
]


@pytest.mark.parametrize(("kind", "part", "shortcut"), SHORTCUTS)
def test_a_common_misconception_is_often_wrong(kind, part, shortcut):
    assert sum(shortcut(question) == question.parts[part].answer for question in sample(kind)) <= 0.6 * SEEDS


@pytest.mark.slow
def test_the_hash_seed_changes_no_question():
    program = (
        "from grading.questions.catalog import generate\n"
        f"print([generate(kind, seed) for kind in {list(KINDS)} for seed in (0, 1)])"
    )
    expected = str([generate(kind, seed) for kind in KINDS for seed in (0, 1)])
    for hash_seed in ("1", "2"):
        environment = os.environ | {"PYTHONHASHSEED": hash_seed, "PYTHONUTF8": "1"}
        output = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, env=environment)
        assert output.decode().strip() == expected


def test_an_unknown_kind_is_named():
    with pytest.raises(ValueError, match="'zab'.*raft_commit"):
        generate("zab", 0)


@pytest.mark.parametrize("lab", CORE_LABS)
def test_the_shipped_practice_file_is_current(lab):
    (path,) = ROOT.glob(f"labs/{lab}_*/{PRACTICE_FILE}")
    shipped = read_practice(path)
    assert shipped == practice_questions(lab), "run python -m grading.questions.practice_files"
    assert path.stat().st_size < 60_000
    assert kinds_of(lab)
    for kind in filter(lambda kind: not kind.reasoning, kinds_of(lab)):
        fingerprints = {question.fingerprint for question in shipped if question.kind == kind.name}
        assert fingerprints == practice_fingerprints(kind.name)
        assert len(fingerprints) == QUESTIONS_PER_KIND
