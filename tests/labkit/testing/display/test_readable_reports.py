"""Reports abbreviate large messages, and keep passing and waiting checks short."""

from labkit import Node, expect, message, node_harness
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.model_checker.search import Found
from labkit.support.state.text import brief
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import searched
from labkit.testing.verdicts.trials import trial


@message
class Snapshot:
    version: int
    pods: tuple
    leader: str
    machines: tuple


@message
class Block:
    height: int
    body: str

    def short_form(self):
        return f"Block {100 // self.height}"


class Listener(Node):
    def on_message(self, source, message):
        pass


PODS = tuple(f"pod-{number}" for number in range(30))


def test_a_large_message_keeps_its_short_fields():
    assert ", leader='ctl1', " in brief(Snapshot(7, PODS, "ctl1", PODS))


def test_a_short_form_is_used_unless_it_raises():
    assert brief((Block(4, "x" * 100), Block(0, "y"))) == "(Block 25, Block(0, 'y'))"


def test_an_invocation_uses_the_short_form_unless_it_raises():
    assert (
        str(ScheduleStep("invoke", "c1", None, ("put", "k", Block(4, "x" * 100)))) == "c1 put('k', Block 25)"
    )
    assert (
        str(ScheduleStep("invoke", "c1", None, ("put", None, Block(0, "y")))) == f"c1 put({Block(0, 'y')!r})"
    )


def test_a_large_message_is_shown_as_a_difference_from_an_earlier_one():
    def check(program):
        node = node_harness(program, "Listener", peers=["api"])
        for pods in PODS, PODS, (*PODS[:15], "new", *PODS[15:]):
            node.deliver("api", Snapshot(7, pods, "ctl1", PODS))
        expect(False, "no")

    report = Report("1.1", (run_check(Check("1.1", "title", check), LocalProgram.of(Listener)),))
    for text in report._repr_mimebundle_().values():
        assert "Snapshot as in 2, but pods[15:15] + " in text
    assert "Snapshot as in 1 nothing 3 " in " ".join(str(report).split())


def test_a_pass_takes_one_line_and_folds_the_rest():
    check = Check("1.1", "title", print, not_shown="<liveness>")
    short, long = (Verdict(check, "passed", evidence=text) for text in ("3 runs", "3 runs; " * 30))
    report = Report("1.1", (short, long))
    assert str(report) == "✓ Exercise 1.1: all 2 checks passed"
    html = report._repr_mimebundle_()["text/html"]
    assert "&lt;liveness&gt;" in html
    assert long.evidence in html


def test_a_passing_line_says_whether_the_search_was_complete():
    for is_complete, outcome in (True, "search complete within the bounds"), (False, "search incomplete"):
        evidence = searched(Found(None, (), 1, 1, is_complete), "3 runs; " * 30)
        check = Check("1.1", "title", lambda program, evidence=evidence: trial().evidence.append(evidence))
        verdict = run_check(check, LocalProgram({}))
        assert str(Report("1.1", (verdict,))) == f"✓ Exercise 1.1: the check passed · {outcome}"
        both = Report("1.1", (verdict, Verdict(check, "passed")))
        assert str(both) == f"✓ Exercise 1.1: all 2 checks passed · {outcome} in 1 check"


def test_only_waits_is_true_only_without_failed_or_unwritten_checks():
    def only_waits(*statuses):
        return Report("1.1", tuple(Verdict(Check("1.1", "t", print), one) for one in statuses)).only_waits

    assert only_waits("passed", "waits")
    assert not any([only_waits("waits", "failed"), only_waits("waits", "unwritten"), only_waits("passed")])


def test_a_large_argument_of_an_operation_is_abbreviated():
    text = str(ScheduleStep("invoke", "c1", None, ("add", None, tuple(range(3000)))))
    assert text.startswith("c1 add((0, 1, 2")
    assert text.endswith("2999))")
    assert len(text) < 120
