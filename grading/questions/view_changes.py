"""A question on failover in a primary-backup store. A *view* names the current primary and backup.

If the primary crashes before it has acknowledged its view, the service is *stuck*: it can promote nobody.
"""

from dataclasses import dataclass, field

from grading.questions.drafting import Draft, Draw, RuleParagraph, choice, listing, numbered, numbers, subset
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.view_service import ViewService
from labkit.course.study.question_format import Part, Question

SERVERS = ["n1", "n2", "n3", "n4"]
_VIEW_EVENTS = 7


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


def view_changes(draw: Draw) -> Draft | None:
    """Ask which crashes, restarts and acknowledgements lead to a new view, and for the last view."""
    servers = draw.variant_order(SERVERS)
    primary, backup = draw.sample(servers, 2)
    service = ViewService(primary, backup, running=list(SERVERS))
    history = _draw_view_history(draw, service, servers)
    if history is None or not 3 <= len(history.view_change_rows) <= 5 or service.primary == primary:
        return None

    is_stuck = service.primary in service.lost
    wants_stuck = draw.target([True, False, False])
    has_backup = service.backup is not None
    wants_backup = draw.target([False, True, True, True, True])
    if is_stuck != wants_stuck or has_backup != wants_backup:
        return None
    return _draft(primary, backup, history, service)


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


def _possible_events(service: ViewService, servers: list[str]) -> list[tuple[str, str]]:
    """List the (action, server) events that can come next. Repeating an event makes it more likely."""
    events = [("crash" if server in service.running else "restart", server) for server in servers]
    if service.primary not in service.lost:
        events.append(("crash", service.primary))
        if not service.acknowledged:
            events += [("acknowledge", service.primary)] * 4
    return events


def _draft(primary: str, backup: str, history: _ViewHistory, service: ViewService) -> Draft:
    """Write the question. `primary` and `backup` form the first view, and `service` has the last one."""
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


def _last_backup_part(backup: str | None, history: _ViewHistory) -> Part:
    notes = [f"The last view is installed after event {history.view_change_rows[-1]}."]
    if backup:
        notes.append(f"At that point, the idle server with the lowest number is {backup}.")
    else:
        notes.append("At that point, no server is idle.")
    prompt = "Which server is the backup in the last view, whether or not it is still alive?"
    return choice(prompt, [*SERVERS, "nobody"], backup or "nobody", notes)


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_wrong_waiting(question: Question, *, always_wait: bool) -> AnswersByPart:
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


def _never_waits(question: Question) -> AnswersByPart:
    return _answers_with_wrong_waiting(question, always_wait=False)


def _always_waits(question: Question) -> AnswersByPart:
    return _answers_with_wrong_waiting(question, always_wait=True)


VIEW_CHANGES = Kind(
    lab="04",
    sample=view_changes,
    title="Views and failover",
    minutes=6,
    points=4,
    also_for=("24",),
    misconceptions={
        "a live backup can always be promoted": _never_waits,
        "every view change waits for an acknowledgement": _always_waits,
    },
    cases=(
        QuestionCase(
            "the primary crashes before it acknowledges a view",
            points_lost_by={_never_waits: 3, _always_waits: 2},
            hard=True,
        ),
        QuestionCase(
            "the service is stuck in an unacknowledged view, despite a later event",
            points_lost_by={_never_waits: 4, _always_waits: 2},
            hard=True,
        ),
        QuestionCase(
            "a backup is replaced in an unacknowledged view",
            points_lost_by={_never_waits: 0, _always_waits: 2},
        ),
    ),
)
