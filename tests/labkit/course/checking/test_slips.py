"""A failing report names a mistake in plain Python, and does not accuse correct code."""

from __future__ import annotations

from textwrap import dedent, indent

import pytest

from labkit.course.checking.runner import in_process
from labkit.course.checking.slips import first_slip
from labkit.course.checking.suite import Job, Suite
from labkit.course.files.lab import load_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.inspection.tracebacks import explain
from labkit.nodes.text.exception_text import read_exception
from labkit.testing.display.ticker import Ticker
from labkit.testing.verdicts.explanation import look_at
from tests.labkit.course.checking.seeded_slips import (
    edited,
    lab_with,
    later_exercises,
    named_exercises,
    program,
    report_of,
    sample,
    until_first_failure,
)
from tests.testkit.course_files import ROOT

GIVEN = """
def majority(count):
    return count // 2 + 1
def first(items):
    items = list(items)
    return items[0]
class Store:
    def __init__(self):
        self.pending, self.votes = None, []
    def persist(self): ...
    @property
    def loaded(self): ...
"""
HEAD = 'from labkit import exercise\nfrom given import *\n@exercise("1.1", into=Store)\n'


@pytest.fixture
def without_solutions(tmp_path, monkeypatch):
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))


def answer(body, returns="None", helper=""):
    source = f"{HEAD}def handle(self, request) -> {returns}:\n{indent(body, '    ')}"
    return Bundle(GIVEN, (Section("cell 1", helper), Section("exercise 1.1", source)))


def error_of(body):
    with pytest.raises((NameError, AttributeError, TypeError, IndexError)) as raised:
        answer(body).load().namespace["Store"]().handle("n1")
    return explain(raised.value)


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        ("pending = request", "Did you mean self.pending?"),
        ("self.votes, pending = [], None", "Did you mean self.pending?"),
        ("self.pendng = request", "Did you mean self.pending?"),
        ("self.votes[0] == request", "Did you mean = instead of ==?"),
        ("self.persist", "persist is not called"),
        ("self.votes.clear", "clear is not called"),
        ("self.pending + 1", "value is not used"),
    ],
)
def test_a_line_without_effect_is_named(body, advice):
    slip = first_slip(answer(body), "1.1")
    assert slip.startswith("exercise 1.1, line 5: ")
    assert advice in slip


@pytest.mark.parametrize(
    "body",
    [
        "self.loaded",
        "self.votes[request]",
        "request and self.persist()",
        "try:\n    request + 1\nexcept TypeError:\n    ...",
        "self.pendings = getattr(self, 'pendings', 0) + 1",
        "self.for_debugging = request",
        "pending = self.pending",
        "pending, votes = request",
        "votes = request.votes\nvotes += [1]",
        "pending = request\nself.votes.sort(key=lambda vote: vote == pending)",
        "global pending\npending = request",
    ],
)
def test_a_line_that_may_be_intended_is_not_named(body):
    assert first_slip(answer(body), "1.1") == ""


def test_a_function_needs_a_return_unless_it_is_a_generator():
    assert "Is a return missing?" in first_slip(answer("sorted(request)", "list"), "1.1")
    assert first_slip(answer("yield request", "list"), "1.1") == ""


def test_a_helper_is_searched_only_if_the_answer_uses_it_or_in_a_project():
    helper = "def reset(node):\n    node.pending == None"
    assert first_slip(answer("reset(self)", helper=helper), "1.1").startswith("cell 1, line 2")
    assert first_slip(answer("pass", helper=helper), "1.1") == ""
    assert first_slip(answer("pass", helper=helper), None).startswith("cell 1, line 2")


@pytest.mark.parametrize(
    ("body", "meant"),
    [
        ("persist()", "self.persist?"),
        ("votes += [1]", "self.votes?"),
        ("any(pending for _ in request)", "self.pending?"),
        ("self.vots", "self.votes?"),
        ("self.votes.apend(1)", "append?"),
        ("reqest", "request?"),
        ("self.majority(3)", "majority, without self?"),
        ("self.pending.value", ""),
        ("timer = 1\ntime.time()", ""),
    ],
)
def test_an_unknown_name_gets_a_suggestion(body, meant):
    assert error_of(body).splitlines()[0].partition("Did you mean ")[2] == meant


def test_an_exception_in_given_code_names_the_call_and_its_argument():
    text = error_of("majority([request])")
    assert "That line called majority(count=['n1'])" in text
    assert "return count // 2 + 1" in text
    assert read_exception(text).frames[-1] == ("exercise 1.1", 5)
    assert "first(items=...)" in error_of("first(())")


def with_body(exercise, body):
    head = lab_with(exercise).exercises[exercise].solved.partition('    """')[0]
    return {exercise: head + indent(body, "    ")}


@pytest.mark.slow
@pytest.mark.usefixtures("without_solutions")
class TestReports:
    @pytest.mark.parametrize(
        ("body", "advice"),
        [
            ("tag = max(known)[0] + 1, self.id", "choose_tag returned None"),
            ("if not known:\n    return 1, self.id", "choose_tag returned None"),
            ("return max(known)[0] + 1", "choose_tag returned the int"),
            ("return [max(known)[0] + 1, self.id]", "choose_tag returned the list"),
        ],
    )
    def test_a_result_of_the_wrong_type_is_named_in_place_of_its_user(self, body, advice):
        report = report_of("5.3", with_body("5.3", body))
        assert advice in look_at(report.first)
        assert named_exercises(report) == {"5.3"}

    @pytest.mark.parametrize("question", ["5.3", "5.4", "5.Q"])
    def test_a_missing_return_that_a_rerun_shows_is_not_also_called_unrelated(self, question):
        advice = look_at(report_of(question, with_body("5.3", "max(known)[0] + 1, self.id")).first)
        assert advice.count("Is a return missing?") == 1
        assert "unrelated" not in advice

    @pytest.mark.parametrize("question", ["5.2", "5.4", "5.Q"])
    def test_another_check_names_the_wrong_answer_and_not_the_one_in_the_traceback(self, question):
        assert named_exercises(report_of(question, with_body("5.3", "return 1"))) == {"5.3"}

    @pytest.mark.parametrize("body", ["return [1, 1]", "return None if n else (1, 1)", "yield from (1, 1)"])
    def test_a_type_that_does_not_cause_the_failure_is_not_named(self, body):
        report = report_of("5.5", with_body("5.5", body))
        assert report.has_failed
        assert not report.first.blame

    def test_a_harmless_line_in_a_correct_answer_does_not_hide_the_real_advice(self):
        harmless = {"5.2": lab_with("5.2").exercises["5.2"].solved + "\n    source"}
        assert report_of("5.2", harmless).passed
        assert named_exercises(report_of("5.3", harmless | with_body("5.3", "return 1"))) == {"5.3"}

    def test_an_unused_variable_follows_the_checks_advice_and_may_be_unrelated(self):
        unpack = "    ballot, value = promise.accepted_ballot, promise.accepted_value\n"
        answers = edited(
            "8.3", ("    reported = highest.accepted_value", f"{unpack}    reported = highest and value")
        )
        failure = report_of("8.3", answers).first
        own, _, slip = look_at(failure).partition(" This may be unrelated: ")
        assert own.startswith(failure.check.look_at)
        assert "ballot is never used" in slip

    @pytest.mark.parametrize("annotation", ["Reply", "Undefined"])
    def test_a_method_without_self_is_named_in_place_of_the_given_code(self, annotation):
        report = report_of("1.6", edited("1.6", ("(self, reply: Reply", f"(reply: {annotation}")))
        assert look_at(report.first).startswith(
            "exercise 1.6: on_reply(reply) was called with 2 arguments. Add self as its first parameter."
        )

    def test_a_method_with_an_extra_parameter_is_named(self):
        report = report_of("1.6", edited("1.6", ("on_reply(self, ", "on_reply(self, source, ")))
        assert "on_reply(self, source, reply) was called with 2 arguments, including self" in look_at(
            report.first
        )

    @pytest.mark.parametrize("margin", ["", " " * 8], ids=["outside the class", "inside a method"])
    def test_a_misplaced_handler_is_named(self, margin):
        head, _, rest = lab_with("23.2").exercises["23.2"].solved.partition("    def on_message")
        handler = indent(dedent(f"    def on_message{rest}"), margin)
        failure = report_of("23.2", {"23.2": head + handler}).first
        assert "IdNode has no on_message method" in failure.what
        assert f"line {head.count(chr(10)) + 1}: on_message is not a method of a class" in look_at(failure)

    def test_reruns_print_nothing(self, capsys):
        answers = with_body("5.5", "import sys\nprint('called', file=sys.stderr)\nreturn SIZES")
        answers["5.5"] += "\nSIZES = print('loaded')"
        job = Job(load_lab("05"), program("5.5", answers), "5.5", "small")
        in_process(Suite(job), Ticker())
        without_reruns = capsys.readouterr()
        assert "loaded" in without_reruns.out
        assert report_of("5.5", answers).has_failed
        assert capsys.readouterr() == without_reruns

    @pytest.mark.parametrize("line", [3, 4])
    def test_a_raise_above_or_below_the_answer_is_named(self, line):
        lines = ["self.send(source, EchoReply(request.text))"]
        lines.insert(line - 3, 'raise NotImplementedError("Exercise 1.1: use self.send")')
        report = report_of("1.1", with_body("1.1", "\n".join(lines)))
        assert report.is_unwritten
        assert f"line {line} still raises NotImplementedError" in str(report)

    def test_seeded_slips_are_traced_to_their_exercise(self):
        named = []
        later_failures = 0
        for slip in sample(seed="slips", per_kind=10):
            answers = {slip.exercise: slip.source}
            report = report_of(slip.exercise, answers, until_first_failure)
            if report.passed:
                continue
            named.append((slip, named_exercises(report)))
            for later in later_exercises(slip.exercise):
                report = report_of(later, answers, until_first_failure)
                later_failures += report.has_failed
                assert report.passed or slip.exercise in named_exercises(report), f"{slip}\n{report}"

        misled = [slip for slip, exercises in named if exercises and slip.exercise not in exercises]
        located = sum(slip.exercise in exercises for slip, exercises in named)
        print(f"{located} of {len(named)} located, {len(misled)} misled, {later_failures} later failures")
        assert len(named) >= 100
        assert later_failures >= 20
        assert len(misled) <= len(named) / 100, misled
        assert located >= 0.9 * len(named)


@pytest.mark.parametrize(
    ("helper", "is_advised"),
    [
        ("class Nack:\n    ballot: int", True),
        ("from labkit import Node\nclass Nack(Node): ...", False),
        ("class Nack:\n    def __init__(self): ...", False),
    ],
)
@pytest.mark.parametrize("call", ["Nack(3)", "Nack(ballot=3)"])
def test_a_message_class_without_its_decorator_is_explained(helper, is_advised, call):
    with pytest.raises(TypeError) as raised:
        answer(call, helper=helper).load().namespace["Store"]().handle("n1")
    assert ("write @message above its class" in explain(raised.value)) == is_advised
