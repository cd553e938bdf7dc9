"""A message is marked as late only if it took much longer than most that crossed the network."""

from types import SimpleNamespace

from labkit.reports.recording.linking import mark_late


class Delivery:
    message_id = 1
    cause = SimpleNamespace(time_us=0)

    def __init__(self, sender, delay_us):
        self.event = SimpleNamespace(node="n1", peer=sender)
        self.time_us = delay_us


def test_messages_to_oneself_do_not_make_the_others_late():
    own = [Delivery("n1", 0) for _ in range(9)]
    steps = [*own, Delivery("n2", 4_000), Delivery("n3", 6_000), Delivery("n2", 900_000)]
    mark_late(steps)
    assert [step.time_us for step in steps if step.is_late] == [900_000]
