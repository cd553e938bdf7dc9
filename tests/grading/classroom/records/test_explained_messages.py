"""A feedback page shows a message as the report does, although it has none of the program's classes."""

from grading.classroom.records.stored_counterexamples import counterexample_of, messages_of
from labkit import message
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.support.state.text import brief


@message
class Append:
    term: int
    leader: str
    commit: int = 0


EXAMPLE = Counterexample(
    "1.1", "rule", "what", (FormattedStep(ScheduleStep("deliver", "n2", "n1", Append(4, "n1"))),), 1, "1", {}
)


def test_a_record_keeps_the_names_of_fields():
    check = {"counterexample": EXAMPLE.encoded(), "messages": [brief(one) for one in messages_of(EXAMPLE)]}
    assert "n1 → n2  Append(term=4, leader='n1')" in counterexample_of(check).text()


def test_an_older_record_shows_the_values_without_invented_names():
    assert "n1 → n2  Append(4, 'n1', 0)" in counterexample_of({"counterexample": EXAMPLE.encoded()}).text()
