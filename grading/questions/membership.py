"""Questions for labs 03 and 04: SWIM's membership updates, and the views of a primary-backup store.

SWIM is the membership protocol of Das, Gupta and Motivala (2002).

For exams and practice, ``catalog.py`` calls the generators `swim_updates` and `view_changes`. Each draws a
random scenario, and returns a question with parts (a), (b), ... and their worked answers. If the scenario
would make a poor question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam
may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from grading.questions.drafting import (
    Draft,
    Draw,
    RuleParagraph,
    choice,
    integer,
    listing,
    numbered,
    numbers,
    subset,
)
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Part, Question

STATUSES = ["alive", "suspect", "dead"]
"""A member's possible statuses, from best to worst."""
SERVERS = ["n1", "n2", "n3", "n4"]
_VIEW_EVENTS = 7


class _SwimEntry(NamedTuple):
    """A claim about a member. It overrides any entry that compares as smaller."""

    incarnation: int
    """A counter that the member increments to refute a claim that it is suspect or dead."""
    severity: int = 0
    """An index into `STATUSES`."""

    @property
    def status(self) -> str:
        return STATUSES[self.severity]


class _SwimTable:
    """The membership table of n1. It records how it handles each numbered update, for the worked answers."""

    def __init__(self, incarnations: dict[str, int]) -> None:
        self.entries = {member: _SwimEntry(incarnation) for member, incarnation in incarnations.items()}
        self.overriding_rows: list[str] = []
        self.notes_on_others: list[str] = []
        self.notes_on_self: list[str] = []

    @property
    def incarnation(self) -> int:
        return self.entries["n1"].incarnation

    def hear_about_self(self, row: int, update: _SwimEntry) -> None:
        if update.status == "alive":
            outcome = "is ignored, because it says alive"
        elif update.incarnation < self.incarnation:
            outcome = "is ignored, because it is about an old incarnation"
        else:
            self.entries["n1"] = _SwimEntry(self.incarnation + 1)
            outcome = f"is refuted with incarnation {self.incarnation}"
        self.notes_on_self.append(f"Update {row} {outcome}.")

    def hear_about_other(self, row: int, member: str, update: _SwimEntry) -> None:
        entry = self.entries[member]
        if update > entry:
            self.entries[member] = update
            self.overriding_rows.append(str(row))
            outcome = "overrides"
        else:
            outcome = "does not override"
        self.notes_on_others.append(
            f"Update {row} ({update.status}, {update.incarnation}) {outcome} "
            f"the entry for {member} ({entry.status}, {entry.incarnation})."
        )


def swim_updates(draw: Draw) -> Draft | None:
    """Ask how member n1 handles nine updates about itself and two other members."""
    start = {
        member: draw.pick(draw.variant_order(range(1, 5))) + draw.variant_offset(4)
        for member in ("n1", "n2", "n3")
    }
    table = _SwimTable(start)
    updates = []
    for row, member in enumerate(draw.shuffled(["n1"] * 3 + ["n2"] * 4 + ["n3"] * 2), 1):
        severity = draw.between(0, len(STATUSES) - 1)
        if member == "n1":
            # Only n1 increments its incarnation number, so no update about n1 can carry a higher number.
            update = _SwimEntry(table.incarnation - draw.pick([0, 0, 1]), severity)
            table.hear_about_self(row, update)
        else:
            update = _SwimEntry(start[member] + draw.between(0, 2), severity)
            table.hear_about_other(row, member, update)
        updates.append([member, update.status, update.incarnation])

    has_duplicates = len(set(map(tuple, updates))) < len(updates)
    if has_duplicates or not 2 <= len(table.overriding_rows) <= 4:
        return None
    n2_entry = table.entries["n2"]
    refutations = table.incarnation - start["n1"]
    wanted_severity = draw.answer_selector % 3
    wanted_refutations = (draw.answer_selector // 3) % 3  # the division makes the two choices independent
    if n2_entry.severity != wanted_severity or refutations != wanted_refutations:
        return None

    about_others = [str(row) for row, (member, _, _) in enumerate(updates, 1) if member != "n1"]
    return Draft(
        body=[
            f"Member n1 of a SWIM group is in incarnation {start['n1']}. Its table says that n2 is alive in "
            f"incarnation {start['n2']}, and that n3 is alive in incarnation {start['n3']}. It receives "
            "these updates in order, and none of its timers fires.",
            numbered(["update", "about", "status", "incarnation"], updates),
            "As in the lab, an update with a higher incarnation overrides even the status dead, and one "
            "with a lower incarnation is always ignored. A member increments its own incarnation by 1, and "
            "only when it must.",
            RuleParagraph(
                "An update about another member overrides the table's entry if it has a higher incarnation, "
                "or the same incarnation and a worse status. Dead is worse than suspect, which is worse than "
                "alive. If an update says that n1 itself is suspect or dead in its current incarnation, n1 "
                "refutes it by incrementing its incarnation. It ignores all other updates about itself."
            ),
        ],
        parts=[
            subset(
                "Which updates override an entry for n2 or n3?",
                about_others,
                table.overriding_rows,
                table.notes_on_others,
            ),
            choice(
                "What is the final status of n2 in the table?",
                options=STATUSES,
                answer=n2_entry.status,
                steps=[
                    f"The highest incarnation of n2 is {n2_entry.incarnation}, and its worst status there is "
                    f"{n2_entry.status}."
                ],
            ),
            integer(
                "What is the final incarnation of n1?",
                answer=table.incarnation,
                steps=[*table.notes_on_self, f"So n1 ends in incarnation {table.incarnation}."],
            ),
        ],
        data={"incarnations": start, "updates": updates},
    )


@dataclass
class ViewService:
    """The view service of lab 04, which decides on the *view*: the current primary and backup."""

    primary: str
    backup: str | None
    running: list[str]
    acknowledged: bool = True
    """Whether the primary has confirmed the current view, and so has given its state to any backup."""
    lost: list[str] = field(default_factory=list)
    """The members of the current view that have crashed. They lack the data even after a restart."""

    def record_event(self, action: str, server: str) -> None:
        """Learn of a server's action: "acknowledge", "restart" or "crash"."""
        if action == "acknowledge":
            self.acknowledged = True
        elif action == "restart":
            self.running.append(server)
        else:
            self.running.remove(server)
            if server in (self.primary, self.backup):
                self.lost.append(server)

    def change_view_if_needed(self) -> tuple[bool, str]:
        """Install a new view if the rules call for a view change. Return (changed, reason)."""
        has_live_backup = self.backup is not None and self.backup not in self.lost
        if self.primary in self.lost:
            if self.backup is None or not has_live_backup:
                return False, "the primary is dead, and no live backup has the data"
            if not self.acknowledged:
                return False, "the primary is dead, but it never acknowledged this view"
            self.primary = self.backup
            reason = "the primary of an acknowledged view is dead"
        elif has_live_backup:
            return False, "the primary and the backup are alive"
        elif self.backup is None and self.running == [self.primary]:
            return False, "no idle server can become the backup"
        else:
            reason = "the backup is dead" if self.backup else "an idle server can become the backup"
        self._start_view()
        return True, reason

    def _start_view(self) -> None:
        self.backup = min((server for server in self.running if server != self.primary), default=None)
        self.acknowledged = False
        self.lost = []


@dataclass
class _ViewHistory:
    """A run of the view service."""

    primaries: list[str]
    """The primary of each successive view."""
    events: list[tuple[str, str]] = field(default_factory=list)
    """Each event as (action, server)."""
    view_change_rows: list[str] = field(default_factory=list)
    """The numbers of the events that led to a new view."""
    notes: list[str] = field(default_factory=list)


def _possible_events(service: ViewService, servers: list[str]) -> list[tuple[str, str]]:
    """List the (action, server) events that can come next. Repeating an event makes it more likely."""
    events = [("crash" if server in service.running else "restart", server) for server in servers]
    if service.primary not in service.lost:
        events.append(("crash", service.primary))
        if not service.acknowledged:
            events += [("acknowledge", service.primary)] * 4
    return events


def _draw_view_history(draw: Draw, service: ViewService, servers: list[str]) -> _ViewHistory | None:
    """Apply random events to `service`. `servers` has the names in the order of this exam version."""
    history = _ViewHistory(primaries=[service.primary])
    for row in range(1, _VIEW_EVENTS + 1):
        if service.primary in service.lost and row < _VIEW_EVENTS:
            return None  # the service is stuck forever, so the remaining events would be trivial
        event = draw.pick(_possible_events(service, servers))
        history.events.append(event)
        service.record_event(*event)

        changed, reason = service.change_view_if_needed()
        if changed:
            # The service picks the idle server with the lowest number, which depends on the names. Accept
            # only names for which that is the first idle one in `servers`, so that all exam versions agree.
            idle = (server for server in servers if server in service.running and server != service.primary)
            if service.backup != next(idle, None):
                return None
            history.view_change_rows.append(str(row))
            history.primaries.append(service.primary)

        verb = "becomes" if changed else "stays"
        backup = service.backup or "no backup"
        history.notes.append(f"After event {row}, the view {verb} ({service.primary}, {backup}): {reason}.")
    return history


def _last_backup_part(backup: str | None, history: _ViewHistory) -> Part:
    notes = [f"The last view is installed after event {history.view_change_rows[-1]}."]
    if backup:
        notes.append(f"At that point, the idle server with the lowest number is {backup}.")
    else:
        notes.append("At that point, no server is idle.")
    prompt = "Which server is the backup in the last view, whether or not it is still alive?"
    return choice(prompt, [*SERVERS, "nobody"], backup or "nobody", notes)


def view_changes(draw: Draw) -> Draft | None:
    """Ask which crashes, restarts and acknowledgements lead to a new view, and for the last view."""
    servers = draw.variant_order(SERVERS)
    primary, backup = draw.sample(servers, 2)
    service = ViewService(primary, backup, running=list(SERVERS))
    history = _draw_view_history(draw, service, servers)
    if history is None or not 3 <= len(history.view_change_rows) <= 5 or service.primary == primary:
        return None

    is_stuck = service.primary in service.lost
    wants_stuck = draw.answer_selector % 3 == 0
    has_backup = service.backup is not None
    wants_backup = draw.answer_selector % 5 != 0
    if is_stuck != wants_stuck or has_backup != wants_backup:
        return None

    words = {"crash": "crashes", "restart": "restarts", "acknowledge": "acknowledges the current view"}
    return Draft(
        body=[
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
            RuleParagraph(
                "A promotion is safe only if the backup is alive and the current view has been acknowledged."
            ),
            numbered(
                ["event", "description"],
                ([f"{server} {words[action]}."] for action, server in history.events),
            ),
        ],
        parts=[
            subset(
                "After which events does the service install a new view?",
                numbers(_VIEW_EVENTS),
                history.view_change_rows,
                history.notes,
            ),
            choice(
                "Which server is the primary in the last view, whether or not it is still alive?",
                options=SERVERS,
                answer=service.primary,
                steps=[f"The primaries of the successive views are {listing(history.primaries)}."],
            ),
            _last_backup_part(service.backup, history),
        ],
        data={"primary": primary, "backup": backup, "events": [list(event) for event in history.events]},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _answers_with_override_rule(
    question: Question, overrides: Callable[[_SwimEntry, _SwimEntry], bool]
) -> dict[str, Any]:
    """Apply SWIM updates with another rule, which compares a new and an old entry."""
    entries = {member: _SwimEntry(number) for member, number in question.data["incarnations"].items()}
    accepted = []
    for row, (member, status, number) in enumerate(question.data["updates"], 1):
        update = _SwimEntry(number, STATUSES.index(status))
        if overrides(update, entries[member]):
            entries[member] = update
            accepted.append(row)
    return {"a": accepted, "b": entries["n2"].status}


def _refuting_everything(question: Question) -> dict[str, Any]:
    suspicions = sum(member == "n1" and status != "alive" for member, status, _ in question.data["updates"])
    return {"c": question.data["incarnations"]["n1"] + suspicions}


def _answers_with_wrong_waiting(question: Question, *, always_wait: bool) -> dict[str, Any]:
    """Answer as if every view change needed an acknowledgement, or else as if none did."""
    service = ViewService(question.data["primary"], question.data["backup"], running=list(SERVERS))
    changes = []
    for row, event in enumerate(question.data["events"], 1):
        service.record_event(*event)
        if always_wait and not service.acknowledged:
            continue
        service.acknowledged = True  # bypass the service's own, correct check
        changed, _ = service.change_view_if_needed()
        if changed:
            changes.append(row)
    return {"a": changes, "b": service.primary, "c": service.backup or "nobody"}


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="03",
        sample=swim_updates,
        title="SWIM membership updates",
        minutes=5,
        points=4,
        weight=1,
        misconceptions={
            "the latest update wins": lambda q: _answers_with_override_rule(q, lambda new, old: new != old),
            "only a higher incarnation overrides": lambda q: _answers_with_override_rule(
                q, lambda new, old: new.incarnation > old.incarnation
            ),
            "dead is final": lambda q: _answers_with_override_rule(
                q, lambda new, old: new > old and old.status != "dead"
            ),
            "a member refutes even an outdated suspicion": _refuting_everything,
        },
        cases=(
            QuestionCase(
                "a dead member returns, and a suspicion is outdated", losses=(2, 1, 2, 1), hard=True
            ),
            QuestionCase(
                "a dead member returns, and an outdated update arrives last", losses=(3, 1, 2, 1), hard=True
            ),
            QuestionCase("an outdated update arrives last", losses=(3, 1, 0, 1)),
        ),
    ),
    Kind(
        lab="04",
        sample=view_changes,
        title="Views and failover",
        minutes=6,
        points=4,
        also_for=("24",),
        misconceptions={
            "a live backup can always be promoted": lambda q: _answers_with_wrong_waiting(
                q, always_wait=False
            ),
            "every view change waits for an acknowledgement": lambda q: _answers_with_wrong_waiting(
                q, always_wait=True
            ),
        },
        cases=(
            QuestionCase("the primary crashes before it acknowledges a view", losses=(3, 2), hard=True),
            QuestionCase(
                "the service is stuck in an unacknowledged view, despite a later event",
                losses=(4, 2),
                hard=True,
            ),
            QuestionCase("a backup is replaced in an unacknowledged view", losses=(0, 2)),
        ),
    ),
)
