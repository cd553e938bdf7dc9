"""Each rewrite changes the effects of a step as its docstring says, and changes nothing else."""

from grading.authoring.rewrites import (
    Messages,
    OmitSends,
    RepeatPrevious,
    SaveMore,
    SendLate,
    SendTwice,
    ShuffleSends,
    rewriting,
)
from labkit import Node, message
from labkit.nodes.handles.handle import LocalHandle


@message
class Question:
    term: int = 1


@message
class Answer:
    number: int


@message
class Note:
    number: int


class Server(Node):
    def on_start(self):
        self.count = 0
        self.on_timer("tick")

    def on_timer(self, name):
        self.send("n2", Note(0))

    def on_message(self, source, message):
        self.count += 1
        self.storage.save(count=self.count)
        self.send(source, Answer(self.count))
        self.send("n2", Note(self.count))


class Broadcaster(Server):
    def on_message(self, source, message):
        self.send("n2", Note(1))
        self.set_timer("tick", 5)
        self.send("n2", Note(2))
        self.cancel_timer("tick")
        self.storage.save(count=1)
        self.send("n2", Note(3))
        self.send("n2", Note(4))


SAVE, ANSWER, NOTE = ("save", {"count": 1}), ("send", "c1", Answer(1)), ("send", "n2", Note(1))
ANSWERS = Messages("Answer")


def started(*rewrites, base=Server):
    """Return a handle to a rewritten node, and the effects of its start."""
    names = ("on_start", "on_message", "on_timer")
    role = type("Varied", (base,), {name: rewriting(getattr(base, name), rewrites) for name in names})
    node = LocalHandle(role, "n1", ["n2"], ["n1", "n2", "c1", "c2"], "seed")
    return node, node.start({}, 1, 0)


def ask(node, client="c1", term=1):
    return node.deliver(client, Question(term), 0)


def test_messages_are_selected_by_pattern_exclusion_and_field():
    def selected(messages):
        return [effect for effect in (SAVE, ANSWER, NOTE) if messages.are_sent_by(effect)]

    assert selected(Messages()) == selected(Messages("Ans* Note")) == [ANSWER, NOTE]
    assert selected(Messages(excluding="Other A*")) == [NOTE]
    assert selected(Messages("Note", where=("number", 1))) == [NOTE]
    assert selected(Messages("Note", where=("number", 2))) == []


def test_send_twice_doubles_only_the_selected_messages():
    assert ask(started(SendTwice(ANSWERS))[0]) == [SAVE, ANSWER, ANSWER, NOTE]


def test_a_step_is_rewritten_once_if_one_handler_calls_another():
    node, effects = started(SendTwice(Messages()))
    assert effects == node.fire("tick", 0) == [("send", "n2", Note(0))] * 2
    assert node.attributes() == {"count": 0}


def test_omit_sends_drops_all_or_some_of_the_selected_messages():
    assert ask(started(OmitSends(ANSWERS))[0]) == [SAVE, NOTE]
    node, _ = started(OmitSends(ANSWERS, 0.25))
    assert 30 < sum(len(ask(node)) == 2 for _ in range(200)) < 70


def test_send_late_sends_the_message_when_its_timer_fires():
    node, _ = started(SendLate(ANSWERS, 20))
    save, (kind, name, *delays_us), note = ask(node)
    assert (save, kind, delays_us, note) == (SAVE, "set_timer", [20_000, 20_000], NOTE)
    assert node.fire(name, 20_000) == [ANSWER]


def test_send_late_can_also_send_the_message_at_once():
    node, _ = started(SendLate(ANSWERS, 20, repeat=True))
    _, at_once, timer, _ = ask(node)
    assert [at_once] == node.fire(timer[1], 20_000) == [ANSWER]


def test_equal_late_messages_have_separate_timers():
    node, (first,) = started(SendLate(Messages(), 20))
    (second,) = node.fire("tick", 0)
    assert first[1] != second[1]


def test_a_new_term_cancels_a_late_message():
    node, _ = started(SendLate(ANSWERS, 20))
    old, new = ask(node, term=1)[1], ask(node, term=2)[1]
    assert node.fire(old[1], 20_000) == []
    assert node.fire(new[1], 20_000) == [("send", "c1", Answer(2))]


def test_repeat_previous_sends_a_client_its_own_last_answer_first():
    node, _ = started(RepeatPrevious(ANSWERS))
    assert ask(node) == [SAVE, ANSWER, NOTE]
    assert len(ask(node, "c2")) == 3
    assert ask(node)[:3] == [ANSWER, ("save", {"count": 3}), ("send", "c1", Answer(3))]


def test_save_more_repeats_saves_and_adds_one_before_each_selected_message():
    assert ask(started(SaveMore(ANSWERS))[0]) == [SAVE, SAVE, ("save", {"unused": 1}), ANSWER, NOTE]


def test_shuffle_sends_reaches_every_order_that_crosses_no_save():
    node, _ = started(ShuffleSends(), base=Broadcaster)
    steps = [ask(node) for _ in range(40)]
    kinds = {tuple(effect[0] for effect in step) for step in steps}
    orders = {tuple(effect[2].number for effect in step if effect[0] == "send") for step in steps}
    assert kinds == {("set_timer", "cancel_timer", "send", "send", "save", "send", "send")}
    assert orders == {(1, 2, 3, 4), (2, 1, 3, 4), (1, 2, 4, 3), (2, 1, 4, 3)}


def test_the_same_seed_gives_the_same_effects():
    nodes = [started(OmitSends(ANSWERS, 0.5), ShuffleSends())[0] for _ in range(2)]
    first, second = ([ask(node) for _ in range(20)] for node in nodes)
    assert first == second
