"""The keys of the "find the failing schedule" questions are right, for the code as it is printed."""

import re
from dataclasses import replace

import pytest

from grading.questions.catalog import KINDS, generate
from grading.schedules import bank, checking
from grading.schedules.checking import shortest_violations, solutions
from labkit.notebook.study.question_format import Listing
from tests.grading.schedules.printed_model import PrintedModel

PROTOCOLS = {name: bank.load(name) for name in bank.protocol_names()}
CHANGES = {(name, title): c for name, one in PROTOCOLS.items() for title, c in one.changes.items()}
EXAM = [(name, title) for name, protocol in PROTOCOLS.items() for title in protocol.exam]
HARMLESS = [key for key, change in CHANGES.items() if change.is_harmless]


def slow_if_large(keys):
    return [pytest.param(*key, marks=[pytest.mark.slow] * (key[0] in ("paxos", "raft"))) for key in keys]


def test_the_bank_covers_eight_protocols_and_about_a_third_of_its_changes_are_harmless():
    assert len(PROTOCOLS) == 8
    assert len(EXAM) >= 40
    assert 0.3 <= len(HARMLESS) / len(CHANGES) <= 0.4
    for protocol in PROTOCOLS.values():
        for changes in (protocol.exam, protocol.practice):
            assert 0.25 <= sum(change.is_harmless for change in changes.values()) / len(changes) <= 0.4
        codes = {change.model.code for change in protocol.changes.values()}
        assert len(codes) == len(protocol.exam) + len(protocol.practice)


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
    model = next(iter(PROTOCOLS[name].exam.values())).model
    assert shortest_violations(replace(model, code=model.original)) == {}


@pytest.mark.parametrize(("name", "title"), slow_if_large(CHANGES))
def test_the_model_checker_confirms_the_verdict(name, title):
    assert bool(solutions(name, title)) != CHANGES[name, title].is_harmless


def test_an_incomplete_search_does_not_count_as_safe(monkeypatch):
    monkeypatch.setattr(checking, "STATES_MAX", 50)
    with pytest.raises(ValueError, match="more than 50 states"):
        shortest_violations(CHANGES["rpc", "answer old requests too"].model)


def test_a_wrong_verdict_in_the_bank_gives_no_key(monkeypatch):
    protocol = bank.load("rpc")
    protocol.exam["mislabelled"] = replace(protocol.exam["count the requests"], proof="It looks fine.")
    monkeypatch.setattr(checking, "load", lambda _: protocol)
    with pytest.raises(ValueError, match="contradicts the verdict on 'mislabelled'"):
        solutions("rpc", "mislabelled")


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
        question = generate(f"{name}_schedule", seed, title)
        model, (verdict, part) = printed(name, title, question), question.parts
        schedules = re.findall(r"“(.+)” is violated.*\n((?:\d.*\n)+)", f"{part.answer}\n{part.explanation}")
        assert verdict.answer == "unsafe"
        assert len(schedules) == len(solutions(name, title))
        for violated, lines in schedules:
            state = model.start
            for line in lines.splitlines():
                assert model.violated(state) == []
                state = model.after(state, model.parse(line))
            assert violated in model.violated(state)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "title"), [key for key in CHANGES if key not in HARMLESS and key[0] not in ("paxos", "lock")]
)
def test_a_brute_force_search_finds_no_shorter_schedule(name, title):
    model = CHANGES[name, title].model
    length = min(map(len, solutions(name, title).values()))
    assert PrintedModel(model.statement(), model.properties).shortest() == length


@pytest.mark.parametrize(("name", "title"), slow_if_large(EXAM))
def test_versions_differ_only_in_names_and_values(name, title):
    first, second = (generate(f"{name}_schedule", seed, title) for seed in ("A", "B"))

    def masked(question):
        return re.sub(r"\d+|\b(ant|bee|cat|dog|eel|fox|hen|owl|pig|ram|yak)\b", "#", str(question.body))

    assert first.fingerprint != second.fingerprint
    assert first.body != second.body
    assert masked(first) == masked(second)
    assert first.parts[0].answer == second.parts[0].answer
    assert first.parts[1].answer.count("\n") == second.parts[1].answer.count("\n")
    assert first.points == KINDS[first.kind].points == 1 + sum(p for p, _ in first.parts[1].criteria)


@pytest.mark.slow
@pytest.mark.parametrize("name", PROTOCOLS)
def test_the_printed_parts_do_not_reveal_the_verdict(name):
    kind = KINDS[f"{name}_schedule"]
    questions = [generate(kind.name, 0, case.name) for case in kind.cases]
    assert [case.name for case in kind.cases] == list(PROTOCOLS[name].exam)
    assert {question.parts[0].answer for question in questions} == {"safe", "unsafe"}
    assert len({tuple((p.prompt, p.options, p.points) for p in q.parts) for q in questions}) == 1
