"""Lab 23: the baseline scores, the scoring itself, and answers that define their own messages."""

from functools import cache
from itertools import combinations
from random import Random
from types import SimpleNamespace

import pytest

from grading.authoring.answers import read_answers
from grading.authoring.attempt import try_answers
from grading.content.course import open_lab
from labkit.course.files.check_modules import load_modules
from labkit.course.files.datasets import one_way_ms
from labkit.loading.sections import Section
from labkit.nodes.handles import stops

LAB = open_lab("23")
EXERCISES = [f"23.{number}" for number in range(1, 8)]
OWN_MESSAGE = """
from grading.authoring.answers import answer

@message
class NAME:
    text: str

@answer("23.2", variant="its own message")
class IdNode(Node):
    def on_start(self):
        self.broadcast(NAME("hello"))

    def on_message(self, source, request):
        if source not in self.peers:
            count = self.storage.get("count", 0) + 1
            self.storage.save(count=count)
            self.send(source, Reply(request.request_id, count * 10 + int(self.id[1:])))
"""


@cache
def module(name):
    names = ("baselines", "score_charts", "scoring", "checks", "checks_b_unique_ids")
    return load_modules([LAB.lab.folder / f"{one}.py" for one in names], LAB.given)[name]


def program_of(exercise, source):
    return LAB.program([*LAB.submitted(), Section(f"exercise {exercise}", source)], [exercise])


def evaluate(bundle, exercise):
    return module("scoring").evaluate(LAB.lab, bundle, exercise)


@pytest.mark.slow
@pytest.mark.parametrize("exercise", EXERCISES)
def test_the_baselines_are_the_scores_of_the_reference_designs(exercise):
    file = LAB.files("right")[EXERCISES.index(exercise)]
    designs = {answer.name: answer.bundle(LAB) for answer in read_answers(LAB, file)}
    designs["best known"] = program_of(exercise, LAB.exercises[exercise].solved)
    measured = [evaluate(designs[level], exercise) for level in module("baselines").LEVELS]
    assert measured == list(module("baselines").CHALLENGES[exercise].baselines)
    assert measured[0].score > measured[1].score > measured[2].score


def test_the_reference_solutions_define_different_names():
    sections = [*LAB.submitted(), *map(LAB.solution, EXERCISES)]
    lines = (line for section in sections for line in section.source.splitlines())
    defined = (line.split()[1] for line in lines if line.startswith(("class ", "def ")))
    names = [name.partition("(")[0].rstrip(":") for name in defined]
    assert len(names) == len(set(names)) > len(EXERCISES)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("self.last * 8 + self.rank", "7", "issued twice"),
        (
            "self.offset = self.storage",
            "hash(self.id)\n        self.offset = self.storage",
            r"calls hash\(\)",
        ),
        ("self.offset = self.storage", "SEEN.append(1)\n        self.offset = self.storage", "modified SEEN"),
    ],
)
def test_an_incorrect_or_irreproducible_design_gets_no_score(old, new, reason):
    source = "SEEN = []\n" + LAB.exercises["23.2"].solved.replace(old, new)
    with pytest.raises(module("scoring").NoScore, match=reason):
        evaluate(program_of("23.2", source), "23.2")


def test_an_unwritten_class_gets_no_score():
    with stops.ignored(), pytest.raises(module("scoring").NoScore, match="not written yet"):
        evaluate(program_of("23.4", LAB.exercises["23.4"].released), "23.4")


def test_an_unknown_challenge_is_a_clear_error():
    with pytest.raises(ValueError, match="there is no challenge 23.1; pass a string"):
        module("scoring").score(23.1)


def test_attempts_are_kept_without_repeats_and_a_damaged_file_is_reported(tmp_path, capsys):
    record, path = module("scoring").record_attempt, tmp_path / "scores" / "23.1.json"
    first, second = module("baselines").CHALLENGES["23.1"].baselines[:2]
    assert [len(record(path, result)) for result in (first, first, second)] == [1, 1, 2]
    path.write_text("[[1]]")
    assert record(path, second) == [second]
    assert "cannot be read" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("exercise", "score", "verdict"),
    [
        ("23.4", 1.58, ["matched"]),
        ("23.4", 1.57, ["matched"]),
        ("23.4", 1.7, []),
        ("23.1", 6.93, ["matched"]),  # the reference's idea, with another wait
        ("23.1", 6.8, ["beaten"]),
    ],
)
def test_only_a_clearly_lower_score_beats_the_best_known_one(exercise, score, verdict):
    challenge = module("baselines").CHALLENGES[exercise]
    text = module("scoring").summary(challenge, [challenge.baselines[-1]._replace(score=score)])
    assert [word for word in ("matched", "beaten") if word in text] == verdict


@pytest.mark.slow
@pytest.mark.parametrize("host", ["local", "process"])
@pytest.mark.parametrize("name", ["Request", "CirculatingId", "Transfer", "Update"])
def test_a_message_name_works_unless_it_is_a_given_class(tmp_path, host, name):
    (tmp_path / "answers.py").write_text(OWN_MESSAGE.replace("NAME", name))
    tried = list(try_answers(LAB, tmp_path / "answers.py", host=host, budget="soak"))
    if hasattr(LAB.given, name):
        assert {f"redefines {name}, which is a given class" in one.what for one in tried} == {True}
    else:
        assert {one.status for one in tried} == {"passed"}


def test_the_ordering_error_counts_from_the_first_higher_id():
    received = [(0, 5), (10, 9), (30, 4), (70, 7)]
    operations = [SimpleNamespace(returned_us=ms * 1000, result=new) for ms, new in received]
    assert module("checks_b_unique_ids").mean_ordering_error_ms(operations) == (30 + 60) / 4


def test_sizes_count_contents_and_not_names():
    values = [0, 255, 256, "é", b"abc", (1, (2,)), None, LAB.given.Reply(1, b"ab")]
    assert list(map(module("checks").size_of, values)) == [1, 1, 2, 3, 4, 4, 1, 5]


def test_any_four_of_six_fragments_reconstruct_the_data():
    interpolate, rng = LAB.given.interpolate, Random(0)
    data = {x: b"\0" + rng.randbytes(20) for x in range(4)}
    fragments = {x: interpolate(data, x) for x in range(6)}
    for kept in combinations(fragments, 4):
        assert {x: interpolate({one: fragments[one] for one in kept}, x) for x in range(6)} == fragments


@pytest.mark.parametrize(("fragments", "x"), [({}, 0), ({0: b"a", 1: b"bc"}, 2), ({0: b"a"}, 256)])
def test_interpolate_refuses_bad_input(fragments, x):
    with pytest.raises(ValueError, match=r"same length|from 0 to 255"):
        LAB.given.interpolate(fragments, x)


def test_the_round_trips_are_those_of_the_data_set():
    measured = one_way_ms(LAB.given.REGIONS)
    for pair in combinations(LAB.given.REGIONS, 2):
        assert LAB.given.round_trip_ms(*pair) == 2 * measured[pair]
