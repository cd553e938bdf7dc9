"""Questions for labs 03 and 04: SWIM's membership updates, and the views of a primary-backup store.

SWIM is the membership protocol of Das, Gupta and Motivala (2002).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from grading.questions.drafting import Draft, Draw, Rule, choice, integer, listing, numbered, numbers, subset
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

STATUSES = ["alive", "suspect", "dead"]
SERVERS = ["n1", "n2", "n3", "n4"]


def swim_updates(draw: Draw) -> Draft | None:
    start = {member: draw.pick(draw.order(range(1, 5))) + draw.shift(4) for member in ("n1", "n2", "n3")}
    entries = {member: (number, 0) for member, number in start.items()}
    updates, accepted, notes, own_notes = [], [], [], []
    for row, member in enumerate(draw.shuffled(["n1"] * 3 + ["n2"] * 4 + ["n3"] * 2), 1):
        (current, rank), status = entries[member], draw.between(0, 2)
        # Only n1 increments its own incarnation number, so no update about n1 can carry a higher number.
        number = current - draw.pick([0, 0, 1]) if member == "n1" else start[member] + draw.between(0, 2)
        updates.append([member, STATUSES[status], number])
        if member == "n1":
            refutes = status > 0 and number == current
            entries[member] = current + refutes, 0
            ignored = "is ignored, because it " + ("is about an old incarnation" if status else "says alive")
            own_notes.append(
                f"Update {row} {f'is refuted with incarnation {number + 1}' if refutes else ignored}."
            )
            continue
        overrides = (number, status) > (current, rank)
        notes.append(
            f"Update {row} ({STATUSES[status]}, {number}) "
            f"{'overrides' if overrides else 'does not override'} the entry for {member} ({STATUSES[rank]}, "
            f"{current})."
        )
        if overrides:
            accepted.append(str(row))
            entries[member] = number, status
    number, status = entries["n2"]
    if not 2 <= len(accepted) <= 4 or status != draw.case % 3 or len(set(map(tuple, updates))) < 9:
        return None
    if entries["n1"][0] - start["n1"] != draw.case // 3 % 3:
        return None
    about_others = [str(row) for row, update in enumerate(updates, 1) if update[0] != "n1"]
    return Draft(
        [
            f"Member n1 of a SWIM group is in incarnation {start['n1']}. Its table says that n2 is alive in "
            f"incarnation {start['n2']}, and that n3 is alive in incarnation {start['n3']}. It receives "
            "these updates in order, and none of its timers fires.",
            numbered(["update", "about", "status", "incarnation"], updates),
            "As in the lab, an update with a higher incarnation overrides even the status dead, and one "
            "with a lower incarnation is always ignored. A member increments its own incarnation by 1, and "
            "only when it must.",
            Rule(
                "An update about another member overrides the table's entry if it has a higher incarnation, "
                "or the same incarnation and a worse status. Dead is worse than suspect, which is worse than "
                "alive. If an update says that n1 itself is suspect or dead in its current incarnation, n1 "
                "refutes it by incrementing its incarnation. It ignores all other updates about itself."
            ),
        ],
        [
            subset("Which updates override an entry for n2 or n3?", about_others, accepted, notes),
            choice(
                "What is the final status of n2 in the table?",
                STATUSES,
                STATUSES[status],
                [
                    f"The highest incarnation of n2 is {number}, and its worst status there is "
                    f"{STATUSES[status]}."
                ],
            ),
            integer(
                "What is the final incarnation of n1?",
                entries["n1"][0],
                [*own_notes, f"So n1 ends in incarnation {entries['n1'][0]}."],
            ),
        ],
        {"incarnations": start, "updates": updates},
    )


@dataclass
class ViewService:
    """The view service of lab 04. `lost` lists the servers that crashed after joining the current view."""

    primary: str
    backup: str | None
    running: list[str]
    acknowledged: bool = True
    lost: list[str] = field(default_factory=list)

    def happen(self, action: str, server: str) -> None:
        if action == "acknowledge":
            self.acknowledged = True
        elif action == "restart":
            self.running.append(server)
        else:
            self.running.remove(server)
            self.lost += [server] * (server in (self.primary, self.backup))

    def review(self) -> tuple[bool, str]:
        """Install a new view if the rules call for a view change. Return (changed, reason)."""
        has_backup = self.backup is not None and self.backup not in self.lost
        if self.primary in self.lost:
            if self.backup is None or not has_backup:
                return False, "the primary is dead, and no live backup has the data"
            if not self.acknowledged:
                return False, "the primary is dead, but it never acknowledged this view"
            self.primary, reason = self.backup, "the primary of an acknowledged view is dead"
        elif has_backup:
            return False, "the primary and the backup are alive"
        elif self.backup is None and self.running == [self.primary]:
            return False, "no idle server can become the backup"
        else:
            reason = "the backup is dead" if self.backup else "an idle server can become the backup"
        self.backup = min((server for server in self.running if server != self.primary), default=None)
        self.acknowledged, self.lost = False, []
        return True, reason


def view_changes(draw: Draw) -> Draft | None:
    servers = draw.order(SERVERS)
    primary, backup = draw.sample(servers, 2)
    service = ViewService(primary, backup, list(SERVERS))
    events, changes, notes, primaries = [], [], [], [primary]
    for row in range(1, 8):
        if service.primary in service.lost and row < 7:
            return None  # the service is stuck forever, so the remaining events would be trivial
        possible = [("crash" if server in service.running else "restart", server) for server in servers]
        if service.primary not in service.lost:
            possible += [("crash", service.primary)] + [("acknowledge", service.primary)] * (
                0 if service.acknowledged else 4
            )
        events.append(draw.pick(possible))
        service.happen(*events[-1])
        changed, reason = service.review()
        idle = [server for server in servers if server in service.running and server != service.primary]
        if changed and idle and service.backup != idle[0]:
            return None  # with these names, another server has the lowest number, which changes the scenario
        view = f"({service.primary}, {service.backup or 'no backup'})"
        notes.append(f"After event {row}, the view {'becomes' if changed else 'stays'} {view}: {reason}.")
        if changed:
            changes.append(str(row))
            primaries.append(service.primary)
    if not 3 <= len(changes) <= 5 or service.primary == primary:
        return None
    is_stuck = service.primary in service.lost
    if is_stuck != (draw.case % 3 == 0) or (service.backup is None) != (draw.case % 5 == 0):
        return None
    words = {"crash": "crashes", "restart": "restarts", "acknowledge": "acknowledges the current view"}
    last = f"The last view is installed after event {changes[-1]}."
    return Draft(
        [
            "A view service manages the servers n1 to n4, which are all running. The current view has "
            f"primary {primary} and backup {backup}, and has been acknowledged. A running server without a "
            "role is idle. A server that restarts is a new, empty incarnation: it is idle, and its old "
            "incarnation stays dead.",
            "The service learns of each event at once, and then acts as follows. If the primary is alive, "
            "the service installs a new view whenever the backup is dead, or there is no backup and a server "
            "is idle, without waiting for an acknowledgement. If the primary is dead, the service promotes "
            "the backup in a new view if it knows that this is safe; otherwise nothing changes. The backup "
            "of a new view is the idle server with the lowest number, or nobody if none is idle. A new view "
            "starts unacknowledged, and its primary acknowledges it after any state transfer has finished.",
            Rule(
                "A promotion is safe only if the backup is alive and the current view has been acknowledged."
            ),
            numbered(["event", "description"], ([f"{server} {words[action]}."] for action, server in events)),
        ],
        [
            subset("After which events does the service install a new view?", numbers(7), changes, notes),
            choice(
                "Which server is the primary in the last view, whether or not it is still alive?",
                SERVERS,
                service.primary,
                [f"The primaries of the successive views are {listing(primaries)}."],
            ),
            choice(
                "Which server is the backup in the last view, whether or not it is still alive?",
                [*SERVERS, "nobody"],
                service.backup or "nobody",
                [last, f"At that point, the idle server with the lowest number is {service.backup}."]
                if service.backup
                else [last, "At that point, no server is idle."],
            ),
        ],
        {"primary": primary, "backup": backup, "events": [list(event) for event in events]},
    )


def _overriding(question: Question, overrides: Callable[[tuple, tuple], bool]) -> dict[str, Any]:
    """Apply SWIM updates with another rule, which compares a new and an old (incarnation, status rank)."""
    entries = {member: (number, 0) for member, number in question.data["incarnations"].items()}
    accepted = []
    for row, (member, status, number) in enumerate(question.data["updates"], 1):
        if overrides(update := (number, STATUSES.index(status)), entries[member]):
            entries[member] = update
            accepted.append(row)
    return {"a": accepted, "b": STATUSES[entries["n2"][1]]}


def _refuting_everything(question: Question) -> dict[str, Any]:
    suspicions = sum(member == "n1" and status != "alive" for member, status, _ in question.data["updates"])
    return {"c": question.data["incarnations"]["n1"] + suspicions}


def _views(question: Question, *, always_wait: bool) -> dict[str, Any]:
    """Answer as if every view change needed an acknowledgement, or else as if none did."""
    service, changes = ViewService(question.data["primary"], question.data["backup"], list(SERVERS)), []
    for row, event in enumerate(question.data["events"], 1):
        service.happen(*event)
        service.acknowledged |= not always_wait
        if service.acknowledged and service.review()[0]:
            changes.append(row)
    return {"a": changes, "b": service.primary, "c": service.backup or "nobody"}


KINDS = (
    Kind(
        "03",
        swim_updates,
        "SWIM membership updates",
        minutes=5,
        points=4,
        weight=1,
        misconceptions={
            "the latest update wins": lambda q: _overriding(q, lambda new, old: new != old),
            "only a higher incarnation overrides": lambda q: _overriding(q, lambda new, old: new[0] > old[0]),
            "dead is final": lambda q: _overriding(
                q, lambda new, old: new > old and STATUSES[old[1]] != "dead"
            ),
            "a member refutes even an outdated suspicion": _refuting_everything,
        },
        cases=(
            Case("a dead member returns, and a suspicion is outdated", (2, 1, 2, 1), hard=True),
            Case("a dead member returns, and an outdated update arrives last", (3, 1, 2, 1), hard=True),
            Case("an outdated update arrives last", (3, 1, 0, 1)),
        ),
    ),
    Kind(
        "04",
        view_changes,
        "Views and failover",
        minutes=6,
        points=4,
        also_for=("24",),
        misconceptions={
            "a live backup can always be promoted": lambda q: _views(q, always_wait=False),
            "every view change waits for an acknowledgement": lambda q: _views(q, always_wait=True),
        },
        cases=(
            Case("the primary crashes before it acknowledges a view", (3, 2), hard=True),
            Case("the service is stuck in an unacknowledged view, despite a later event", (4, 2), hard=True),
            Case("a backup is replaced in an unacknowledged view", (0, 2)),
        ),
    ),
)
