"""Lab 28: its suspects have witnesses, its own oracle is exact, and its tools tell the truth."""

import ast
import importlib
import json
import re
import runpy
import sys
from collections import Counter
from copy import deepcopy
from random import Random
from types import SimpleNamespace

import pytest

from grading.authoring.answers import read_answers
from labkit import History, Model, check_linearizable, debug
from labkit.consistency.models import ANYTHING, ILLEGAL
from labkit.course.checking.reruns import passes
from labkit.course.checking.suite import Job
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check
from tests.labs.loaded_labs import lab_of
from tests.testkit.project_folders import program_of, python, student_folder

LAB = lab_of("28")
WITNESSES = json.loads((LAB.own / "witnesses.json").read_text(encoding="utf-8"))
MODULES = (
    *("given", "given_observations", "given_schedules", "given_simulation", "given_suspects"),
    *("checks.example_histories", "checks.generated_histories", "checks.linearizability"),
    *("support.scoreboard", "support.shrinking", "support.suites", "support.views"),
)


def take_lab_modules():
    """Remove and return the imported modules whose names several labs use."""
    names = [name for name in sys.modules if re.match(r"(given|checks|support)($|[._])", name)]
    return {name: sys.modules.pop(name) for name in names}


def solution(exercise):
    return re.sub(r"@exercise.*\n", "", LAB.exercises[exercise].solved) + "\n"


@pytest.fixture(scope="module")
def lab():
    """The names of the lab's modules and reference solutions, imported as in its notebook."""
    others = take_lab_modules()
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(LAB.lab.folder)
        names = {}
        for module in MODULES:
            names |= vars(importlib.import_module(module))
        exec("".join(map(solution, LAB.exercises)), names)
        yield SimpleNamespace(**names)
    take_lab_modules()
    sys.modules.update(others)


class AppendOnlyList(Model):
    initial = ()
    reads = frozenset({"read"})

    def apply(self, state, f, value):
        if value in state:  # values are unique; saying so keeps the search small
            return ILLEGAL
        return (state, state) if f == "read" else ((*state, value), ANYTHING)


def search(ops):
    """Return the verdict of the kit's general checker."""
    events = {op.invoked: op for op in ops} | {op.returned: op for op in ops if op.returned}
    history, ids = History(), {}
    for position, op in sorted(events.items()):
        if position == op.invoked:
            ids[op] = history.invoke(op.client, op.f, value=op.value, process=position).id
        else:
            history.ok(ids[op], op.result)
    operations = list(history)  # a History without a successful operation would have no verdict
    return {"ok": True, "violation": False}[check_linearizable(operations, AppendOnlyList()).verdict]


@pytest.mark.parametrize("letter", "ABCDEFGHI")
def test_a_witness_exposes_each_suspect_and_not_the_correct_server(lab, letter):
    schedule = WITNESSES[f"Suspect{letter}"]
    ops = lab.run_schedule(getattr(lab, f"Suspect{letter}"), schedule).ops
    assert (search(ops), lab.is_linearizable(ops)) == (False, False)
    assert search(lab.run_schedule(lab.Server, schedule).ops)


def test_the_fixed_histories_have_their_stated_verdicts(lab):
    for reason, ops in (lab.LINEARIZABLE | lab.IMPOSSIBLE_LISTS | lab.REAL_TIME_VIOLATIONS).items():
        assert search(ops) == lab.is_linearizable(ops) == (reason in lab.LINEARIZABLE), reason
        assert ops == sorted(ops, key=lambda op: op.invoked), reason


@pytest.mark.slow
def test_the_direct_oracles_agree_with_the_general_search(lab):
    rng, verdicts = Random(0), Counter()
    for _ in range(1_000):
        history = lab.random_history(rng, rng.randint(1, 8), slack=rng.choice([0, 1.5]))
        for ops in (history, lab.corrupted(rng, history)):
            verdict = search(ops)
            assert lab.is_linearizable(ops) == (lab.find_anomaly(ops) is None) == verdict, ops
            verdicts[verdict] += 1
    assert min(verdicts[True], verdicts[False]) > 300


@pytest.mark.slow
def test_the_correct_server_is_safe_and_recovers_and_no_suspect_raises(lab):
    generate = runpy.run_path(str(LAB.own / "record.py"))["random_schedule"]
    repair = [("heal",), ("release",), *(("restart", server) for server in lab.SERVERS)]
    for seed in range(1_000, 1_090):
        schedule = [*generate(lab, seed), *repair, ("wait", 3_000), ("read", "c1"), ("wait", 100)]
        run = lab.run_schedule(lab.Server, schedule)
        assert lab.is_linearizable(run.ops)
        assert not any(map(lab.find_violation, run.states))
        assert run.ops[-1].result is not None
        assert lab.run_schedule(lab.SUSPECTS[seed % 9], schedule, records_states=False).violation is None


@pytest.mark.slow
def test_the_stored_states_come_from_the_current_server():
    recorded = runpy.run_path(str(LAB.own / "record.py"))["recorded_states"]()
    assert recorded == (LAB.lab.folder / "checks" / "correct_states.json").read_text(encoding="utf-8")


@pytest.mark.slow
def test_no_given_schedule_solves_an_exercise(lab):
    cells = "\n".join(cell.released for part in LAB.parts for cell in part.cells)
    shown = [eval(text) for text in re.findall(r'(?m)^\w+ = (\[\s*\("[^]]*\])', cells)]
    assert len(shown) == 3
    for schedule in shown + lab.single_faults():
        assert all(search(lab.run_schedule(suspect, schedule).ops) for suspect in lab.SUSPECTS[3:])


def test_a_run_does_not_depend_on_the_simulators_seed(lab, monkeypatch):
    schedule = lab.nemesis(0)
    expected = list(lab.run_schedule(lab.SuspectG, schedule).trace)
    monkeypatch.setitem(lab.Simulation.__init__.__kwdefaults__, "seed", 7)
    run = lab.run_schedule(lab.SuspectG, schedule, records_states=False)
    assert (run.seed, list(run.trace)) == (7, expected)


@pytest.mark.slow
def test_the_right_generators_pass_with_other_seeds():
    answers = [one for one in read_answers(LAB, LAB.own / "right.py") if one.exercises == ("28.3",)]
    assert len(answers) >= 4
    for answer in answers:
        loaded = answer.bundle(LAB).load()
        nemesis = loaded.namespace["nemesis"]
        program = LocalProgram({"nemesis": lambda seed, nemesis=nemesis: nemesis(seed + 5_000)})
        checks = [check for check in LAB.checks_over(loaded.given) if check.exercise == "28.3"]
        assert [run_check(check, program).status for check in checks] == ["passed"] * 2, answer.name


@pytest.mark.parametrize(
    ("schedule", "error"),
    [
        (None, "a schedule must be a list of steps"),
        (["heal"], "step 1 is 'heal': a step must be a tuple"),
        ([()], "a step must be a tuple"),
        ([[("heal",)]], "use += to add several steps"),
        ([("heal",), ("sleep", 1)], "step 2 is ('sleep', 1): a step must begin with one of append, read"),
        ([("append", "c1", "v1")], "write it as ('append', client)"),
        ([("heal", "n1")], "write it as ('heal',)"),
        ([("partition",)], "write it as ('partition', node)"),
        ([("partition", ["n1"])], "a node must be one of"),
        ([("crash", "c1")], "a server must be one of n1, n2, n3, not 'c1'"),
        ([("hold", "n1", "n2", "Vote")], "a type must be one of"),
        *(([("wait", ms)], "a wait must be") for ms in (-1, "5", True, float("nan"), 10**400)),
        ([("wait", 15_001)] * 2, "the waits add up to 30,002 ms"),
        ([("heal",)] * 501, "the schedule has 501 steps"),
    ],
)
def test_a_malformed_schedule_gets_a_clear_error(lab, schedule, error):
    with pytest.raises(lab.ScheduleError, match=re.escape(error)):
        lab.run_schedule(lab.Server, schedule)


def test_steps_that_do_not_apply_are_harmless(lab):
    steps = [("restart", "n1"), ("release",), ("cut", "n1", "n1"), ("partition", *lab.MEMBERS)]
    steps += [("crash", "n3"), ("crash", "n3"), ("partition", "c2", "c2"), ("read", "c1"), ("wait", 40)]
    assert [op.result for op in lab.run_schedule(lab.Server, steps).ops] == [()]


@pytest.mark.slow
def test_too_many_duplicates_end_the_run_with_an_error(lab):
    steps = [("copy", "n1", "n2", "Commit")] * 200 + [("wait", 20_000), ("release",)]
    with pytest.raises(lab.ScheduleError, match="30,000 events"):
        lab.run_schedule(lab.Server, steps, records_states=False)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["every history is an anomaly", "every state is a violation"])
def test_an_oracle_that_accuses_everyone_passes_no_check(name):
    (answer,) = [one for one in read_answers(LAB, LAB.own / "wrong.py") if one.name == name]
    loaded = answer.bundle(LAB).load()
    checks = [check for check in LAB.checks_over(loaded.given) if check.exercise in answer.exercises]
    assert {run_check(check, LocalProgram(loaded.namespace)).status for check in checks} == {"failed"}


def test_a_false_alarm_cancels_its_column_and_a_name_stays_text(lab):
    board = lab.Scoreboard()
    board.test("<b>", [WITNESSES["SuspectA"]], history=lab.find_anomaly, invariant=lambda _: "wrong")
    assert board.exposed() == [lab.SuspectA]
    assert "false alarm: 1 of 1" in repr(board)
    assert "<b>" not in board._repr_html_()


@pytest.mark.slow
def test_every_exposure_shrinks_and_opens_in_the_debugger(lab):
    board = lab.Scoreboard()
    board.test("directed", WITNESSES.values(), history=lab.find_anomaly)
    for suspect in lab.SUSPECTS:
        run = board.show(suspect)
        assert not search(run.ops)
        assert lab.ops_of(debug(run).history) == run.ops


@pytest.mark.slow
def test_the_debugger_opens_at_the_event_that_violates_the_invariant(lab):
    board = lab.Scoreboard()
    board.test("one", [[("append", "c1"), ("wait", 50)]], invariant=lab.find_violation)
    run = board.show(lab.SuspectD)
    assert run.trace[run.violation.at].time_us == 30_000
    assert re.match(r"Violation at step \d+: n1 committed", debug(run).verdict)


def test_the_random_suite_grows_until_it_exposes_both_required_suspects(lab):
    schedules = {3: WITNESSES["SuspectF"], 5: WITNESSES["SuspectG"]}
    assert len(lab.random_suite(lambda seed: schedules.get(seed, []), at_least=2)) == 6


def test_an_exception_in_a_history_checker_is_shown_with_its_input():
    check = next(check for check in LAB.checks if check.name == "accepts_linearizable_histories")
    verdict = run_check(check, LocalProgram({"find_anomaly": lambda history: history[9]}))
    assert "IndexError" in verdict.what
    assert "Op('c1', 'append', 'v1', None, 1, 2)" in verdict.what


@pytest.mark.slow
def test_the_direct_oracle_agrees_with_the_search_on_all_small_histories(lab):
    assert [ops for ops in lab.small_histories() if lab.is_linearizable(ops) != search(ops)] == []


def test_shrinking_is_bounded(lab):
    attempts = []
    assert lab.shrink([("wait", 60)] * 500, attempts.append) == [("wait", 60)] * 500
    assert len(attempts) == lab.ATTEMPTS_MAX


def test_the_timeline_says_what_a_schedule_left_unfinished(lab):
    steps = [("hold", "c1", "n1", lab.Request), ("read", "c1"), ("read", "c1"), ("wait", 20)]
    text = repr(lab.timeline(lab.Server, [*steps, ("crash", "n1"), ("release",)]))
    assert "messages kept: 1" in text
    assert "queued: c1 is busy" in text
    assert "The run ended while c1 was waiting" in text
    assert "not delivered, because n1 is down" in text


STALE_READS = """
correct_handler = Raft.on_message

def on_message(self, source, message):
    if isinstance(message, ClientRequest) and message.command.f == "get":
        self.send(source, ClientReply(message.command.sequence, None))
    else:
        correct_handler(self, source, message)

Raft.on_message = on_message
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "outcome"), [("", "1 passed"), (STALE_READS, "returned before read []")], ids=["right", "wrong"]
)
def test_the_notebooks_example_tests_project_25(tmp_path, bug, outcome):
    project = lab_of("25")
    folder = student_folder(project, tmp_path, program_of(project) + bug)
    prose = "\n".join(cell.released for part in LAB.parts for cell in part.cells)
    (example,) = re.findall(r"(?s)```python\n(from .*?)```", prose)
    (folder / "test_nemesis.py").write_text(example + solution("28.1") + solution("28.3"), encoding="utf-8")
    assert outcome in python(folder, "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_nemesis.py").stdout


def test_the_debugger_does_not_vouch_for_a_run_without_oracles(lab):
    debugger = debug(lab.run_schedule(lab.SuspectD, lab.schedule_for_d()))
    assert debugger.verdict == "The debugger checked no invariant on this run."
    assert debugger.crash("n2").verdict == "The debugger checked no invariant on this branch."


@pytest.mark.parametrize("name", ["failover", "stale_read", "lost_replies"])
def test_a_worked_schedule_stays_as_the_notebook_lists_it(lab, name):
    given = steps = getattr(lab, name)
    steps += [("heal",)]
    deepcopy(given).clear()
    with pytest.raises(TypeError, match="change a copy"):
        given.append(("heal",))

    prose = (LAB.own / "source.py").read_text(encoding="utf-8").replace("\n# ", "\n")
    listed = ast.literal_eval(re.search(rf"```python\n{name} = ([^`]*)", prose)[1])
    assert (given, steps) == (listed, [*listed, ("heal",)])


def test_answers_may_build_on_the_worked_schedules():
    answers = [one for one in read_answers(LAB, LAB.own / "right.py") if "worked example" in one.name]
    assert [passes(Job(LAB.lab, one.bundle(LAB), *one.exercises)) for one in answers] == [True, True]


def test_a_scoreboard_on_a_static_page_has_no_script(lab):
    assert "<script" not in lab.Scoreboard()._repr_html_()
