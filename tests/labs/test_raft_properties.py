"""Lab 09 checks the five properties of Raft's figure 3, and each has a wrong answer that violates it."""

import pytest

from grading.authoring.answer_runs import stored_answers
from grading.content.course import open_lab
from grading.untrusted.programs import TrustedProgram
from labkit.loading.sections import Section
from labkit.nodes.facts import FactBook
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.trace import Event
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.explorer import Walk, random_walk
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.trials import Trial

pytestmark = pytest.mark.lab("09")

HALF = """
@exercise("9.3", into=Raft)
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.vote_granted and reply.term == self.current_term:
        self.votes.add(source)
        if 2 * len(self.votes) >= len(self.peers) + 1:
            self.become_leader()
"""
GENEROUS = """
@exercise("9.1", into=Raft)
def grants_vote(self, request):
    return request.term == self.current_term and self.voted_for in (None, request.candidate_id)
"""
ALONE = """
@exercise("9.8", into=LogRaft)
def committable(self):
    return self.last_log_index
"""
YIELDING = """
@exercise("9.7", into=LogRaft)
def note_reply(self, source, reply):
    if not reply.success:
        self.replace_from(reply.conflict_index, ())
        self.next_index[source] = reply.conflict_index
"""
TRUSTING = """
@exercise("9.5", into=LogRaft)
def take_entries(self, request):
    self.replace_from(request.prev_log_index + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, request.prev_log_index + len(request.entries))
"""


def program_with(exercise, answer):
    """Return the reference program with this answer to one exercise, and the checks of part `log` for it."""
    lab = open_lab("09")
    own = Section(f"exercise {exercise}", answer)
    program = TrustedProgram(lab.program([*lab.submitted(), own], [exercise]))
    return program, lab.lab.load_checks_modules(program.given)["checks_b_log"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rule", "exercise", "answer"),
    [
        pytest.param("there is one leader of term", "9.3", HALF, id="election safety"),
        pytest.param("Leader Completeness", "9.1", GENEROUS, id="leader completeness"),
        pytest.param("there is one command at index", "9.8", ALONE, id="state-machine safety"),
    ],
)
def test_random_schedules_violate_the_property(rule, exercise, answer):
    program, log = program_with(exercise, answer)
    derive, judge = log.RULES["derive"], log.RULES["judge"]
    experiment = Experiment(program, log.shop("LogRaft", 4, 2, 2), tuple(derive), judge)
    broken = set()
    for seed in range(800):
        world, _ = random_walk(experiment, seed, Walk(steps_max=130, timers=12, demotions=8))
        violation = experiment.verdict(world)
        world.close()
        broken.add(violation and violation.rule)
        if rule in broken:
            return
    raise AssertionError(f"these broke: {broken}")


def violated_invariants(log, sent):
    """Return the invariants that these messages violate. Messages are (sender, message) pairs, in order."""
    facts, broken = FactBook(), []
    for at, (node, message) in enumerate(sent):
        for key, value in log.what_leaders_send(Event(at, "send", node, "n9", message)):
            violation = facts.state(key, value, node, at)
            broken += [violation.rule] if violation else []
    return broken


def violations_in_scenario(exercise, answer, story):
    """Return the violations in a scenario: `story` takes the checks' module and the program, and returns
    messages.
    """
    program, log = program_with(exercise, answer)
    broken = []
    check = Check(
        exercise, "a story", lambda program: broken.extend(violated_invariants(log, story(log, program)))
    )
    assert run_check(check, program).status == "passed"
    return broken


def test_a_leader_that_drops_entries_violates_leader_append_only():
    def story(log, program):
        leader = log.leader_with(program, term=2)
        log.submit(leader, "tea")
        log.tell(leader, "n2", log.AppendEntriesReply(2, False, 0, 1, 0))
        log.submit(leader, "jam")
        return [("n1", message) for _, message in leader.sent]

    assert "there is one entry of a leader" in violations_in_scenario("9.7", YIELDING, story)


def test_a_follower_that_accepts_mismatched_entries_violates_log_matching():
    def story(log, program):
        node = log.follower_with(program, 1, term=2)
        news = log.AppendEntries(2, "n3", 1, 2, log.entries_of(2, first=2), 0)
        log.tell(node, "n3", news)
        node.fire("election")
        log.tell(node, "n2", log.RequestVoteReply(3, True))
        log.tell(node, "n2", log.AppendEntriesReply(3, False, 0, 1, 0))
        return [("n3", news), *(("n1", message) for _, message in node.sent)]

    assert "there is one entry" in violations_in_scenario("9.5", TRUSTING, story)


@pytest.mark.slow
@pytest.mark.parametrize(
    "misconception",
    [
        "entries must begin right after my last one",
        "what is there already is right",
        "the same command is the same entry",
        "the whole log agrees if the request fits",
    ],
)
def test_follower_failure_rejects_a_mishandled_conflict_on_any_seed(misconception):
    lab = open_lab("09")
    (answer,) = (answer for answer in stored_answers(lab, "wrong") if answer.name == misconception)
    loaded = answer.bundle(lab).load()
    (check,) = (check for check in lab.checks_over(loaded.given) if check.name == "follower_failure")
    for seed in ("public", "1", "2", "3"):
        assert run_trial(Trial(check, seed, "small", explains=False), LocalProgram(loaded.namespace)).rejects
