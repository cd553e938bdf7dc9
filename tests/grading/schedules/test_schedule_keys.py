"""The keys of the "find the failing schedule" questions are right, for the code as it is printed."""

import re
from dataclasses import replace

import pytest

from grading.questions.catalog import KINDS, generate
from grading.schedules import bank, checking
from grading.schedules.checking import shortest_violations, solutions
from labkit.course.study.question_format import Listing
from tests.grading.schedules.printed_model import PrintedModel

pytestmark = pytest.mark.slow

TOPICS = [name.removeprefix("exam/") for name in bank.protocol_names("exam")]
PROTOCOLS = {name: bank.load(name) for use in ("exam", "practice") for name in bank.protocol_names(use)}
CHANGES = {(name, title): c for name, one in PROTOCOLS.items() for title, c in one.changes.items()}
EXAM = [key for key in CHANGES if key[0].startswith("exam/")]
HARMLESS = [key for key, change in CHANGES.items() if change.is_harmless]


def slow_if_large(keys):
    return [pytest.param(*key, marks=[pytest.mark.slow] * key[0].endswith(("paxos", "raft"))) for key in keys]


def exam_question(name, title, seed):
    return generate(f"{name.removeprefix('exam/')}_schedule", seed, title)


def test_the_bank_covers_eight_protocols_and_about_a_third_of_its_changes_are_harmless():
    assert len(TOPICS) == 8
    assert [f"practice/{topic}" for topic in TOPICS] == bank.protocol_names("practice")
    assert len(EXAM) >= 40
    assert 0.3 <= len(HARMLESS) / len(CHANGES) <= 0.4
    for protocol in PROTOCOLS.values():
        preferred = [change for change in protocol.changes.values() if not change.is_easy]
        assert 0.3 <= sum(change.is_harmless for change in preferred) / len(preferred) <= 0.4
    assert len({change.model.code for change in CHANGES.values()}) == len(CHANGES)


@pytest.mark.parametrize(("name", "title"), CHANGES)
def test_a_change_edits_one_or_two_of_at_most_twenty_lines(name, title):
    model = CHANGES[name, title].model
    (listing,) = (block for block in model.statement() if isinstance(block, Listing))
    assert listing.code == model.code
    assert 1 <= len(listing.marked) <= 2
    assert len(listing.lines()) <= 20
    assert max(map(len, listing.lines())) <= 88


@pytest.mark.parametrize("name", PROTOCOLS)
def test_the_original_protocol_is_safe(name):
    model = next(iter(PROTOCOLS[name].changes.values())).model
    assert shortest_violations(replace(model, code=model.original)) == {}


@pytest.mark.parametrize(("name", "title"), slow_if_large(CHANGES))
def test_the_model_checker_confirms_the_verdict(name, title):
    assert bool(solutions(name, title)) != CHANGES[name, title].is_harmless


THIRD_CLIENT = """["client", "C3", 'item = "pie"; token = None; sent = False'],"""
THIRD_PROPOSER = """["proposer", "P3", 'ballot = 300; value = "pie"; highest = 0; heard = set()'],"""
LARGER = {
    "exam/lock": [("nodes = [", f"nodes = [{THIRD_CLIENT}")],
    "exam/paxos": [("nodes = [", f"nodes = [{THIRD_PROPOSER}")],
    "exam/primary_backup": [("n < 3", "n < 5"), ('3: "read"', '3: "read", 4: "read", 5: "read"')],
    "exam/quorum": [("version < 2", "version < 3"), ('2: "jam"', '2: "jam", 3: "pie"')],
    "exam/raft": [("term < 202", "term < 203")],
    "exam/rpc": [("n < 2", "n < 3")],
    "exam/shard_migration": [("config < 3", "config < 6"), ("3: G2}", "3: G2, 4: G1, 5: G2, 6: G1}")],
    "exam/two_phase_commit": [('"P1, P2"', '"P1, P2, P3"'), ("len(votes) == 2", "len(votes) == 3")],
}
"""Edits that give each exam model more nodes, requests, ballots, terms or configurations."""


@pytest.mark.parametrize(("name", "title"), [key for key in EXAM if key in HARMLESS])
def test_a_harmless_change_is_also_harmless_in_a_larger_setup(name, title, monkeypatch):
    source = bank.source(name)
    for old, new in LARGER[name]:
        assert old in source
        source = source.replace(old, new)
    monkeypatch.setattr(bank, "source", lambda _: source)
    monkeypatch.setattr(checking, "STATES_MAX", 1_000_000)
    assert shortest_violations(bank.load(name).changes[title].model) == {}


@pytest.mark.parametrize(
    ("name", "title", "lengths"),
    [
        ("exam/paxos", "use late promises", {"One value per ballot": 15, "Agreement": 17}),
        ("exam/quorum", "store any other version", {"Durable write": 11, "Fresh read": 16}),
        ("exam/primary_backup", "the primary executes duplicates", {"No lost write": 14, "Fresh read": 16}),
    ],
)
def test_the_search_continues_past_the_violation_of_another_property(name, title, lengths):
    assert {violated: len(moves) for violated, moves in solutions(name, title).items()} == lengths


def test_an_incomplete_search_does_not_count_as_safe(monkeypatch):
    monkeypatch.setattr(checking, "STATES_MAX", 50)
    with pytest.raises(ValueError, match="more than 50 states"):
        shortest_violations(CHANGES["exam/rpc", "answer old requests too"].model)


def test_a_wrong_verdict_in_the_bank_gives_no_key(monkeypatch):
    protocol = bank.load("exam/rpc")
    protocol.changes["mislabelled"] = replace(protocol.changes["count the requests"], proof="It looks fine.")
    monkeypatch.setattr(checking, "load", lambda _: protocol)
    with pytest.raises(ValueError, match="contradicts the verdict on 'mislabelled'"):
        solutions("exam/rpc", "mislabelled")


def printed(name, title, question):
    """Return an interpreter for a question, with the bank's invariants under the question's names."""
    model = CHANGES[name, title].model
    words = (
        re.findall(r"\b[A-Z]\d\b|\"\w+\"", str(nodes)) for nodes in (model.nodes, question.data["nodes"])
    )
    renaming = dict(zip(*words, strict=True))
    properties = [
        (label, "", re.sub(r"\b[A-Z]\d\b|\"\w+\"", lambda word: renaming.get(word[0], word[0]), expression))
        for label, _, expression in model.properties
    ]
    return PrintedModel(question.body, properties)


@pytest.mark.parametrize(("name", "title"), slow_if_large(key for key in EXAM if key not in HARMLESS))
def test_the_printed_schedules_violate_the_printed_code_at_their_last_step(name, title):
    for seed in range(3):
        question = exam_question(name, title, seed)
        model, (verdict, part) = printed(name, title, question), question.parts
        schedules = re.findall(r"“(.+)” is violated.*\n((?:\d.*\n)+)", f"{part.answer}\n{part.explanation}")
        assert verdict.answer == "unsafe"
        assert len(schedules) == len(solutions(name, title))
        for violated, lines in schedules:
            state = model.start
            for line in lines.splitlines():
                assert violated not in model.violated(state)
                state = model.after(state, model.parse(line))
            assert violated in model.violated(state)


@pytest.mark.parametrize(
    ("name", "title"),
    [key for key in CHANGES if key not in HARMLESS and not key[0].endswith(("paxos", "lock"))],
)
def test_a_brute_force_search_finds_no_shorter_schedule(name, title):
    model = CHANGES[name, title].model
    length = min(map(len, solutions(name, title).values()))
    assert PrintedModel(model.statement(), model.properties).shortest() == length


@pytest.mark.parametrize(("name", "title"), slow_if_large(EXAM))
def test_versions_differ_only_in_names_and_values(name, title):
    first, second = (exam_question(name, title, seed) for seed in ("A", "B"))

    def masked(question):
        return re.sub(r"\d+|\b(ant|bee|cat|dog|eel|fox|hen|owl|pig|ram|yak)\b", "#", str(question.body))

    assert first.fingerprint != second.fingerprint
    assert first.body != second.body
    assert masked(first) == masked(second)
    assert first.parts[0].answer == second.parts[0].answer
    assert first.parts[1].answer.count("\n") == second.parts[1].answer.count("\n")
    assert first.points == KINDS[first.kind].points == 1 + sum(p for p, _ in first.parts[1].criteria)


@pytest.mark.parametrize("topic", TOPICS)
def test_the_printed_parts_do_not_reveal_the_verdict(topic):
    kind = KINDS[f"{topic}_schedule"]
    questions = [generate(kind.name, 0, case.name) for case in kind.cases]
    assert {question.parts[0].answer for question in questions} == {"safe", "unsafe"}
    assert len({tuple((p.prompt, p.options, p.points) for p in q.parts) for q in questions}) == 1
