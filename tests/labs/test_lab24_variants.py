"""Lab 24: changes that the specification allows do not make the reference solution fail a check."""

from pathlib import Path

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, all_checks, designs, open_project, read_program
from labkit.nodes.bundle import Section

LAB = open_project("24", Path(__file__).parents[2])
REFERENCE = read_program(designs(LAB)["reference"])

ON_TIMER = "    def on_timer(self, name: str) -> None:\n"
ON_REQUEST = "                    self.on_request(message)\n"
NEXT_TICK = 'self.set_timer("tick", PING_MS)'
NEW_VIEW = "                    self.enter(view)\n"


def sending(kinds, *, now, later_ms=None):
    """Return edits that send each message of these classes `now` times, and once more after `later_ms`."""
    methods = f"""\
    def send(self, node, message):
        is_selected = isinstance(message, {kinds})
        for _ in range({now} if is_selected else 1):
            super().send(node, message)
        if is_selected and {later_ms}:
            self.set_timer(("late", node, message), {later_ms})

{ON_TIMER}\
        if name[0] == "late":
            super().send(*name[1:])
            return
"""
    return [(ON_TIMER, methods)]


VARIANTS = {
    "the backup replies too, so a primary executes its log when the view changes": [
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
    ],
    "every server answers a new request with its previous reply": [
        (
            ON_REQUEST,
            ON_REQUEST + "                latest = self.sessions.get(message.client)\n"
            "                if latest is not None and latest.sequence < message.sequence:\n"
            "                    self.send(message.client, latest)\n",
        )
    ],
    "a backup passes requests on to its primary": [
        (
            ON_REQUEST,
            ON_REQUEST + "                elif self.view.backup == self.me and source == message.client:\n"
            "                    self.send(self.view.primary.id, message)\n",
        )
    ],
    "replicas pass views on to each other": [
        (
            NEW_VIEW,
            NEW_VIEW + "                    for peer in self.peers:\n"
            "                        if peer != VIEW_SERVICE:\n"
            "                            self.send(peer, message)\n",
        )
    ],
    "replies and pings are sent twice": sending("Reply | Ping", now=2),
    "replies and acknowledgements are repeated 200 ms later": sending("Reply | Ack", now=1, later_ms=200),
    "replies and acknowledgements are 20 ms late": sending("Reply | Ack", now=0, later_ms=20),
    "pings are as frequent as allowed": [(NEXT_TICK, 'self.set_timer("tick", 42)')],
    "pings are as rare as allowed, and the first is as late": [
        (NEXT_TICK, 'self.set_timer("tick", 150)'),
        ('self.on_timer("tick")', 'self.set_timer("tick", 150)'),
        ("            self.ping()\n", ""),
    ],
    "incarnations start at 0, and are saved with every ping": [
        ('self.storage.get("incarnation", 0)', 'self.storage.get("incarnation", -1)'),
        (
            "    def ping(self) -> None:\n",
            "    def ping(self) -> None:\n"
            "        self.storage.save(incarnation=self.me.incarnation, view=self.view.number)\n",
        ),
    ],
}


@pytest.mark.slow
@pytest.mark.parametrize("name", VARIANTS)
def test_a_harmless_variant_passes_the_public_and_hidden_checks(name):
    runner = Runner(LAB, Section(REFERENCE.name, apply_edits(REFERENCE.source, VARIANTS[name])))
    results = [runner.run(check.name, budget="small") for check in all_checks(LAB)]
    assert {r.verdict.check.name: r.summary for r in results if not r.verdict.passed} == {}
