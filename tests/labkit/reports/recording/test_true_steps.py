"""Every view lists a step's effects in their order, counts what it omits, and says "nothing" truthfully.

The handlers are generated. Each effect has a serial number, so that the tests can find it in any text.
"""

import json
import random
import re

import pytest

from grading.classroom.records.stored_counterexamples import counterexample_of
from grading.oral.explaining.story_rows import step_row
from grading.oral.explaining.wording import SheetWording
from labkit import Node, Simulation, System, checks, debug, expect, message, node_harness, scenarios
from labkit.debugger.trace_steps import split
from labkit.figures.diagrams.failure import failure_html
from labkit.figures.diagrams.reading import scene_of
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.diagnosis.ranking.excerpt_steps import format_step
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.recording.linking import steps_of
from labkit.reports.recording.recorder import RecordingProgram
from labkit.reports.shrinking.shrink import replay_steps
from labkit.reports.step_listing import brief_listing, listing
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.verdict import run_check
from tests.testkit.cards import first_screen_of, text_of

SYSTEM = System.of(2, "Scripted")
GO = ScheduleStep("timer", "n1", None, "go")
EFFECTS = "send", "save", "set", "cancel"
CHANGES = "count", "create", "clear", "print"
TOKEN = re.compile(r"\bx(\d+)\b|sends (\d+) other|\((\d+) (?:message|save|timer|effect)s? not shown")


@message
class Note:
    text: str


def script_for(seed):
    draw = random.Random(seed)
    return draw.choices(EFFECTS + CHANGES, k=draw.choice([0, 1, 1, 2, 5, 12, 40]))


def program_for(script):
    class Scripted(Node):
        def on_start(self):
            if self.id == "n1":
                self.set_timer("go", 1)

        def on_message(self, source, note):
            pass

        def on_timer(self, _):
            for serial, action in enumerate(script):
                perform(self, action, f"x{serial}")

    return LocalProgram.of(Scripted, Note)


def perform(node, action, name):
    actions = {
        "send": lambda: node.send("n2", Note(name)),
        "save": lambda: node.storage.save(**{name: 1}),
        "set": lambda: node.set_timer(name, 1_000),
        "cancel": lambda: node.cancel_timer(name),
        "count": lambda: setattr(node, "count", getattr(node, "count", 0) + 1),
        "create": lambda: setattr(node, "last", Note("stored")),
        "clear": lambda: setattr(node, "empty", None),
        "print": lambda: node._effects.append(("print", "output")),
    }
    actions[action]()


def failure(program, test):
    return run_check(checks("1.1", "the title")(test), program, minimize=False).counterexample


def from_harness(program):
    def test(program):
        node_harness(program, "Scripted", peers=["n2"]).fire("go")
        expect(False, "it failed")

    return failure(program, test)


def from_schedule(program, schedule=(GO,)):
    steps, _ = replay_steps(Experiment(program, SYSTEM), schedule)
    return Counterexample("1.1", "rule", "what", tuple(steps), len(steps), "", {})


def from_timed_run(program):
    def play(run):
        run.run(1.001)
        expect(False, "it failed")

    return failure(program, lambda program: scenarios(program, SYSTEM, play))


def last_row(html):
    """Return the last firing of n1's timer in the fold that lists all the steps."""
    text = text_of(html.removeprefix(first_screen_of(html)).partition("</details>")[0])
    return [row for row in re.split(r"\nStep \d+\n", text) if row.startswith("n1's timer")][-1]


def views_of(example):
    saved = json.loads(json.dumps(example.encoded()))
    last = example.numbered()[-1:]
    return {
        **{f"terminal, {room}": "\n".join(listing(last, room, None)) for room in (1, 2, 3)},
        "terminal, index": "\n".join(brief_listing(last)),
        "notebook": last_row(failure_html(example)),
        "feedback": last_row(failure_html(counterexample_of({"counterexample": saved}))),
        "diagram": "\n".join(scene_of(example).moments[-1].effects),
    }


def assert_lists_effects(text, script):
    serials = [serial for serial, action in enumerate(script) if action in EFFECTS]
    found = []
    for serial, messages, others in TOKEN.findall(" ".join(text.split())):
        found += [int(serial)] if serial else [None] * int(messages or others)
    assert len(found) == len(serials), text
    assert all(shown in (None, serial) for shown, serial in zip(found, serials, strict=True)), text
    assert not serials or found.count(None) < len(found), text


@pytest.mark.slow
@pytest.mark.parametrize("source", [from_harness, from_schedule, from_timed_run])
def test_a_report_shows_what_the_handler_did(source):
    for script in map(script_for, range(60)):
        for view, text in views_of(source(program_for(script))).items():
            assert_lists_effects(text, script)
            assert ("nothing" in text) == (set(script) <= {"print"}), (view, script)
            assert all(len(re.findall(r"\bx\d", line)) <= 1 for line in text.splitlines()), text


def test_the_debugger_a_trace_and_an_oral_sheet_show_what_the_handler_did():
    for script in map(script_for, range(60)):
        watched = RecordingProgram(program_for(script), with_states=True)
        trace = Simulation(watched, SYSTEM).run(1.001).trace
        assert_lists_effects(trace.text(), script)
        assert_lists_effects(split(trace, {})[0][-1].full_text, script)
        step = steps_of(trace, watched.steps)[-1]
        row = step_row(step, format_step(step, None), 0, SheetWording(), mark="")
        assert_lists_effects("; ".join(row["results"]), script)


def test_a_crash_in_a_handler_separates_its_effects_from_those_of_the_restart():
    example = from_schedule(program_for(["send", "save"]), [ScheduleStep("timer", "n1", None, "go", cut=1)])
    texts = ["sends n2 Note('x0')", "crashes and restarts", "sets timer 'go' for 1 ms"]
    assert example.steps[0].effect_texts == [*texts, "NOT DONE: saves x1 = 1"]


def test_a_save_that_undoes_an_earlier_one_is_not_called_unchanged():
    class Scripted(Node):
        def on_start(self):
            self.storage.save(vote=None)
            self.set_timer("go", 1)

        def on_timer(self, _):
            for vote in "n2", None, None:
                self.storage.save(vote=vote)

    texts = from_harness(LocalProgram.of(Scripted)).steps[-1].effect_texts
    assert texts == ["saves vote = 'n2'", "saves vote = None", "saves vote (unchanged)"]


def test_a_reference_and_an_arrow_lead_to_the_same_message_and_not_to_an_equal_one():
    note = Note("a message that is too long to repeat")

    class Scripted(Node):
        def on_start(self):
            self.set_timer("go", 1)

        def on_timer(self, name):
            self.send("n2", note)
            self.set_timer(name, 1)

        def on_message(self, source, note):
            pass

    fire, deliver = ScheduleStep("timer", "n1", None, "go"), ScheduleStep("deliver", "n2", "n1", note)
    example = from_schedule(LocalProgram.of(Scripted, Note), [fire, fire, fire, deliver, deliver])
    assert re.findall(r"sends n2 (.*)", example.text()) == [
        "Note (see 4)",
        "Note (see 5)",
        f"Note({note.text!r})",
    ]
    assert [arrow.start for arrow in scene_of(example).arrows] == [0, 1]


def test_a_released_step_claims_no_order_and_no_idleness():
    timer = ["timer", "n1", None, "go", None, []]
    both = FormattedStep.from_encoded([*timer, ["sends n2 Note('a')"], "saves vote"], {})
    assert both.effect_texts == ["in an order that was not recorded:", "sends n2 Note('a')", "saves vote"]
    assert FormattedStep.from_encoded([*timer, [], ""], {}).effect_texts == ["(no details were recorded)"]


def test_a_step_without_recorded_state_is_not_called_idle():
    program = program_for(["count"])
    program.records_state = False
    assert from_harness(program).steps[-1].effect_texts == ["no effects (its state was not recorded)"]


def test_every_change_is_listed_or_counted_once():
    class Scripted(Node):
        def on_start(self):
            self.first, self.second = {}, {}
            self.set_timer("go", 1)

        def on_timer(self, _):
            for table in self.first, self.second:
                table.update(dict.fromkeys(range(50), "a value that takes up some room"))

    for text in views_of(from_harness(LocalProgram.of(Scripted))).values():
        hidden = re.search(r"\((\d+) changes not shown", " ".join(text.split()))
        listed = text.count("] =") or 6  # a diagram has the listed changes in a field of their own
        assert listed + int(hidden[1]) == 100


def test_a_step_says_that_it_stores_its_message_and_that_the_check_changed_the_disk():
    class Scripted(Node):
        def on_message(self, source, note):
            self.last = note

    def test(program):
        node = node_harness(program, "Scripted", peers=["n2"])
        node.storage["term"] = 3
        node.restart()
        node.deliver("n2", Note("a message that is too long to repeat"))
        expect(False, "it failed")

    restart, delivery = failure(LocalProgram.of(Scripted, Note), test).steps
    assert restart.note == "before this step, the check changed its disk: term = 3"
    assert delivery.details == ["last = the received Note"]


def test_the_debugger_shows_a_change_to_a_list_of_the_class_and_where_it_was_inserted():
    class Scripted(Node):
        shared = ["last"]  # noqa: RUF012 - the mistake under test

        def on_start(self):
            self.set_timer("go", 1)

        def on_timer(self, _):
            self.shared.insert(0, len(self.shared))

    debugger = debug(Simulation(Scripted, System.of(1, "Scripted")).run(2))
    assert debugger.timeline.note == ""
    assert [change.name for change in debugger.steps[-1].changes] == ["Scripted.shared[0:0]"]
