"""Lab 24: the changes to a correct program that the page allows."""

from grading.authoring.rewrites import (
    Messages,
    OmitSends,
    RepeatPrevious,
    SaveMore,
    SendLate,
    SendTwice,
    ShuffleSends,
)
from grading.authoring.variants import Allowed, Change

REPLIES = Messages("Reply Ack Confirm")
"""The replies to clients, and every design's acknowledgements between replicas."""
BETWEEN_REPLICAS = Messages(excluding="Reply Ping")

ON_REQUEST = "                    self.on_request(message)\n"
NEW_VIEW = "                    self.enter(view)\n"

TOO_MANY_EVENTS = [
    "one_at_a_time+stale_replies+client_replies_twice+replies_repeated+frequent_pings",
    "reference+stale_replies+client_replies_twice+replies_repeated+frequent_pings",
    "reference+stale_replies+client_replies_twice+replies_repeated+backup_replies",
    "reference+stale_replies+client_replies_twice+replies_repeated+every_server_repeats_replies",
    "reference+client_replies_twice+replies_repeated+backup_replies+every_server_repeats_replies",
    "reference+stale_replies+client_replies_twice+replies_late+backup_replies+every_server_repeats_replies",
    "reference+stale_replies+client_replies_twice+replies_late+frequent_pings+every_server_repeats_replies",
]
"""In this order, the changes multiply the replies, so that 1,200 operations exceed the page's 30,000 events.

The first two variants exceed that limit only under some seeds.
"""


def in_reference(*edits: tuple[str, str], group: str = "") -> Change:
    """A change that needs to know the design."""
    return Change(edits={"reference": edits}, group=group)


def pinging_every(ms: int, *, ticks: int) -> Change:
    """Set every design's interval between pings. `ticks` is for the design that counts ticks of 25 ms."""
    constants: dict[str, dict[str, object]] = {
        design: {"PING_MS": ms} for design in ("reference", "batched", "full_sync", "one_at_a_time")
    }
    constants |= {"ticking": {"PING_TICKS": ticks}, "unusual": {"PING_MIN_MS": ms, "PING_MAX_MS": ms}}
    constants["pipelined"] = {"PING_MS": max(ms, 45)}  # it also pings at once to acknowledge a view
    return Change(constants=constants, group="pings")


ALLOWED = Allowed(
    classes=["Replica"],
    cost_checks=["replication_costs", "state_transfer"],
    costly=["*+messages_twice", "one_at_a_time+replies_late", *TOO_MANY_EVENTS],
    changes={
        # "A server may ignore a request, as long as the client's retries complete the operation in time."
        "some_replies_omitted": Change(OmitSends(Messages("Reply"), 0.03)),
        "stale_replies": Change(RepeatPrevious(Messages("Reply"))),
        "client_replies_twice": Change(SendTwice(Messages("Reply"))),
        "replies_repeated": Change(SendLate(REPLIES, 200, repeat=True), group="messages"),
        "replies_late": Change(SendLate(REPLIES, 20), group="messages"),
        "messages_twice": Change(SendTwice(BETWEEN_REPLICAS), group="messages"),
        "more_saves": Change(SaveMore(Messages())),
        "shuffled": Change(ShuffleSends()),
        "pings_twice": Change(SendTwice(Messages("Ping")), group="pings"),
        "frequent_pings": pinging_every(42, ticks=2),
        "rare_pings": pinging_every(150, ticks=6),
        "late_first_ping": in_reference(
            ('self.set_timer("tick", PING_MS)', 'self.set_timer("tick", 150)'),
            ('self.on_timer("tick")', 'self.set_timer("tick", 150)'),
            ("            self.ping()\n", ""),
            group="pings",
        ),
        # Any server may send the reply. The primary must then execute its log when the view changes.
        "backup_replies": in_reference(
            (
                "        self.view, self.executed, self.log = view, 0, {}\n",
                "        if self.view.primary == view.primary == self.me:\n"
                "            for request in self.log.values():\n"
                "                self.execute(request)\n"
                "        self.view, self.executed, self.log = view, 0, {}\n",
            ),
            (
                "            self.execute(self.log.pop(self.executed))\n",
                "            request = self.log.pop(self.executed)\n"
                "            self.send(request.client, self.execute(request))\n",
            ),
        ),
        "every_server_repeats_replies": in_reference(
            (
                ON_REQUEST,
                ON_REQUEST + "                latest = self.sessions.get(message.client)\n"
                "                if latest is not None and latest.sequence < message.sequence:\n"
                "                    self.send(message.client, latest)\n",
            ),
            group="requests",
        ),
        "backup_forwards_requests": in_reference(
            (
                ON_REQUEST,
                ON_REQUEST
                + "                elif self.view.backup == self.me and source == message.client:\n"
                "                    self.send(self.view.primary.id, message)\n",
            ),
            group="requests",
        ),
        "views_passed_on": in_reference(
            (
                NEW_VIEW,
                NEW_VIEW + "                    for peer in self.peers:\n"
                "                        if peer != VIEW_SERVICE:\n"
                "                            self.send(peer, message)\n",
            )
        ),
        "incarnations_from_zero": in_reference(
            ('self.storage.get("incarnation", 0)', 'self.storage.get("incarnation", -1)'),
            (
                "    def ping(self) -> None:\n",
                "    def ping(self) -> None:\n"
                "        self.storage.save(incarnation=self.me.incarnation, view=self.view.number)\n",
            ),
        ),
    },
)
