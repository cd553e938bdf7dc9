"""Choose the leftovers and ignored inputs that best explain a stall.

For a server that never releases a lock, the report gets rows such as:

    left over   n1: locks['b'] = 'c1', since step 9
    ignored     n1 receives Request('b') from c1: no effect (12 times, last in step 40)
                  locks.py, line 18: `request.key not in self.locks` was false

To quote a handler's conditions, the run has to be repeated with tracing. So the caller takes three steps:

    stall = Stall(run, excerpt)
    conditions = ...  # repeat the run, and trace the handlers of ``stall.ignored``
    rows = stall.rows(conditions)

A stall begins when the last of its stuck operations is invoked. Work may still be in flight for a while, so
only its second half counts. If a put from 200 ms has no result when the run ends at 1,000 ms, that is the
time from 600 ms on.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes.history import Operation
from labkit.nodes.text.wording import NO_EFFECT
from labkit.reports.counterexample import IGNORED, LEFT_OVER
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.diagnosis.ranking.subjects import strings_in
from labkit.reports.diagnosis.stalls.ignored import ConditionsByStep, Ignored, ignored_in
from labkit.reports.diagnosis.stalls.leftovers import Leftover, leftovers_in
from labkit.reports.recording.run_step import RunStep
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.support.state.text import readable


class Stall:
    """The evidence on a stalled run. It skips the `given_nodes`, which run no code of the student."""

    def __init__(self, run: ScriptedSimulation, excerpt: Excerpt, given_nodes: Collection[str] = ()) -> None:
        self._context = stall_context(run, excerpt, given_nodes)
        self.ignored = best_ignored(self._context)
        """The ignored inputs to show. The caller traces their handlers, and passes the result to ``rows``."""

    @property
    def oldest_leftover_steps(self) -> list[RunStep]:
        """The step that added the oldest of the best leftovers, in a list of at most one.

        No conditions are traced yet, so ``rows`` may choose other leftovers.
        """
        added = [leftover.added_in for leftover in best_leftovers(self._context, tested_names=())]
        return sorted(added, key=lambda step: step.number)[:1]

    def rows(self, conditions: ConditionsByStep) -> Iterator[tuple[str, str]]:
        """Yield the report's (label, text) rows. `conditions` has the ``if`` tests of the traced handlers."""
        ignored_lines: list[str] = []
        tested_names: set[str] = set()
        for ignored in self.ignored:
            ignored_lines += ignored.lines(conditions, is_backup=ignored.last.node in self._context.backups)
            for condition in ignored.last_conditions(conditions):
                tested_names.update(re.findall(r"\w+", condition.text))
        if leftovers := best_leftovers(self._context, tested_names):
            yield LEFT_OVER, "\n".join(map(str, leftovers))
        if ignored_lines:
            yield IGNORED, "\n".join(ignored_lines)


# -- Ranking the ignored inputs --------------------------------------------------------------------

IGNORED_SHOWN = 3

# Heuristic scores. The ignored inputs with the highest sums are shown.
ABOUT_STUCK_OPERATION = 3
AT_SUSPECT_OR_BACKUP = 3  # in labs that run on a ready-made replicated log, a backup is any follower
NEW_SINCE_STALL = 2
WITHOUT_ANY_EFFECT = 1  # the server does not even send a message or set a timer


def best_ignored(context: StallContext) -> list[Ignored]:
    """Return the best inputs that were ignored in the second half of the stall, at most one of each kind.

    A kind (``step.trigger``) is, for example, a message class.

    A correct program ignores some inputs too, such as heartbeats, so they must be ranked.

    Suppose that n1 never releases a lock, and refuses every retry of c1's request for it. That request ranks
    high, because c1 is *stuck* waiting for it, and n1 is *blocked*: it still holds something that the program
    usually removes. The blocked servers, and those that the failure names, are the *suspects*.
    """
    candidates = [
        ignored for ignored in ignored_in(context.steps, context.middle_us) if _may_matter(ignored, context)
    ]
    candidates.sort(key=lambda ignored: _score_ignored(ignored, context), reverse=True)

    best: dict[str, Ignored] = {}
    for ignored in candidates:
        best.setdefault(ignored.last.trigger, ignored)
    return list(best.values())[:IGNORED_SHOWN]


def _may_matter(ignored: Ignored, context: StallContext) -> bool:
    """Whether an ignored input could have to do with the stall."""
    step = ignored.last
    if step.node not in context.active_servers:  # it is down, or is a backup
        return _never_reaches_leader(step, context)

    is_blocked = step.node in context.blocked_servers
    is_suspect = step.node in context.suspects
    if ignored.is_answered:  # the reply may be a refusal, or just the result of a read
        return is_blocked or _is_about_stuck(ignored, context)
    is_new = step.trigger not in context.routine_triggers  # those were often ignored before the stall too
    return is_new or is_suspect or _is_about_stuck(ignored, context)


def _never_reaches_leader(step: RunStep, context: StallContext) -> bool:
    """Whether a message goes only to backups, as when its sender has the wrong leader."""
    is_message_to_backup = step.visible_event.kind == "deliver" and step.node in context.backups
    return is_message_to_backup and step.visible_event.data not in context.delivered_to_active


def _score_ignored(ignored: Ignored, context: StallContext) -> int:
    step = ignored.last
    score = 0
    if _is_about_stuck(ignored, context):
        score += ABOUT_STUCK_OPERATION
    if step.node in context.suspects or step.node in context.backups:
        score += AT_SUSPECT_OR_BACKUP
    if step.trigger not in context.routine_triggers:
        score += NEW_SINCE_STALL
    if ignored.result == NO_EFFECT:
        score += WITHOUT_ANY_EFFECT
    return score


def _is_about_stuck(ignored: Ignored, context: StallContext) -> bool:
    """Whether the input mentions the client or a key of a stuck operation."""
    event = ignored.last.visible_event
    return mentions_any((event.peer, event.data), context.stuck_clients | context.stuck_keys)


# -- Ranking the leftovers -------------------------------------------------------------------------

LEFTOVERS_SHOWN = 3

# Heuristic scores. A leftover also loses one point for each level of nesting.
TESTED_BY_HANDLER = 2
HAS_STUCK_KEY = 1


def best_leftovers(context: StallContext, tested_names: Collection[str]) -> list[Leftover]:
    """Return the leftovers with the highest scores, at most one for each attribute, such as "locks".

    A correct program has leftovers too, such as its data. The leftover ``self.locks['b']`` is a good clue if:

    - it is *unusual*: the program normally removes the entries of ``self.locks``;
    - 'b' is a *stuck key*: the key of a client operation that did not succeed;
    - "locks" is a *tested name*: the handler that ignores that operation tests ``key not in self.locks``.
    """
    candidates = [
        leftover for leftover in context.leftovers if _is_worth_showing(leftover, context, tested_names)
    ]
    candidates.sort(key=lambda leftover: -_score_leftover(leftover, context, tested_names))
    best_by_attribute: dict[str, Leftover] = {}
    for leftover in candidates:
        # Two entries overlap if their containers' paths, ignoring keys, are equal or one extends the other.
        if not any(leftover.entry.overlaps(shown.entry) for shown in best_by_attribute.values()):
            best_by_attribute.setdefault(leftover.entry.attribute, leftover)
    return list(best_by_attribute.values())[:LEFTOVERS_SHOWN]


def _is_worth_showing(leftover: Leftover, context: StallContext, tested_names: Collection[str]) -> bool:
    entry = leftover.entry
    is_flag = entry.value is True and entry.is_attribute
    if is_flag and entry.attribute not in tested_names:
        return False  # a flag such as "ready" is also true in a healthy server
    is_any_leftover_unusual = bool(context.blocked_servers)  # the servers that hold an unusual one
    if is_any_leftover_unusual:
        return leftover.is_unusual
    # No leftover is unusual, so fall back on weaker evidence.
    has_never_changed = leftover.added_in is leftover.last_changed_in  # the same handler call
    return _has_stuck_key(leftover, context) and has_never_changed


def _score_leftover(leftover: Leftover, context: StallContext, tested_names: Collection[str]) -> int:
    nesting_depth = len(leftover.entry.pattern)  # the container's path, such as ("Server", "locks")
    score = -nesting_depth
    if leftover.entry.attribute in tested_names:
        score += TESTED_BY_HANDLER
    if _has_stuck_key(leftover, context):
        score += HAS_STUCK_KEY
    return score


def _has_stuck_key(leftover: Leftover, context: StallContext) -> bool:
    return mentions_any((leftover.entry.key, leftover.entry.value), context.stuck_keys)


# -- The facts that both rankings use --------------------------------------------------------------

SEARCHED_MAX = 400
"""How much of a value's text is searched for the keys and clients of the stuck operations."""


@dataclass(frozen=True)
class StallContext:
    """Who is waiting in a stall, and what the servers hold and do meanwhile."""

    steps: list[RunStep]
    """The handler calls of the student's servers, in the whole run."""
    middle_us: int
    """The time at which the second half of the stall begins."""
    stuck_clients: set[str]
    stuck_keys: set[str]
    """The clients and the keys of the operations that did not succeed."""
    routine_triggers: set[str]
    """The kinds of input that were already ignored again and again before the stall, such as polls."""
    backups: set[str]
    """If the lab supplies a replicated log, its followers. They rightly ignore most inputs."""
    active_servers: set[str]
    """The servers that should be making progress: they are up, and are not backups."""
    delivered_to_active: set[Any]
    """The messages that those servers received in the second half."""
    leftovers: list[Leftover]
    """The entries, such as locks, that those servers held throughout the second half."""
    blocked_servers: set[str]
    """The servers with a leftover of a kind that the program usually removes."""
    suspects: set[str]
    """The blocked servers, and the active ones that the failure names."""


def stall_context(run: ScriptedSimulation, excerpt: Excerpt, given_nodes: Collection[str]) -> StallContext:
    """Examine a stalled run. Skip the `given_nodes`, which run the lab's code and not the student's.

    `excerpt` is the failure report's view of the run. It supplies the steps, servers and failing operations.
    """
    stuck = [operation for operation in excerpt.operations if operation.outcome != "ok"]
    began_us = max((operation.invoked_us or 0 for operation in stuck), default=0)
    middle_us = (began_us + run.now_us) // 2

    servers = excerpt.servers.difference(given_nodes)
    steps = [step for step in excerpt.run_steps if step.node in servers and step.has_state]
    backups = _backups(steps, middle_us)
    active_servers = set(filter(run.is_up, servers)) - backups

    leftovers = _held_since(middle_us, active_servers, leftovers_in(steps, run.now_us))
    blocked_servers = {leftover.node for leftover in leftovers if leftover.is_unusual}
    return StallContext(
        steps=steps,
        middle_us=middle_us,
        stuck_clients={operation.client for operation in stuck},
        stuck_keys=_keys_of(stuck),
        routine_triggers=_ignored_before(steps, began_us),
        backups=backups,
        active_servers=active_servers,
        delivered_to_active=_messages_to(active_servers, steps, middle_us),
        leftovers=leftovers,
        blocked_servers=blocked_servers,
        suspects=blocked_servers | active_servers.intersection(excerpt.subjects.nodes),
    )


def mentions_any(value: Any, words: set[str]) -> bool:
    """Whether the text of `value` contains one of `words`, such as the keys of the stuck operations."""
    return not words.isdisjoint(re.findall(r"\w+", readable(value, SEARCHED_MAX)))


def _held_since(since_us: int, nodes: Collection[str], leftovers: Sequence[Leftover]) -> list[Leftover]:
    return [held for held in leftovers if held.node in nodes and held.added_in.time_us < since_us]


def _keys_of(operations: Sequence[Operation]) -> set[str]:
    """Return the operations' keys. A transaction's value is a tuple of parts such as ("append", key, 1)."""
    keys = set(strings_in(tuple(operation.key for operation in operations)))
    for operation in operations:
        if not isinstance(operation.value, tuple):
            continue
        for part in operation.value:
            if isinstance(part, tuple) and len(part) > 1:
                keys.update(strings_in(part[1]))
    return keys


def _ignored_before(steps: Sequence[RunStep], time_us: int) -> set[str]:
    early = [step for step in steps if step.time_us < time_us]
    return {ignored.last.trigger for ignored in ignored_in(early, since_us=0)}


def _messages_to(nodes: Collection[str], steps: Sequence[RunStep], since_us: int) -> set[Any]:
    recent = (step for step in steps if step.node in nodes and step.time_us >= since_us)
    return {step.visible_event.data for step in recent if step.visible_event.kind == "deliver"}


def _backups(steps: Sequence[RunStep], since_us: int) -> set[str]:
    """Return the servers whose replicated log receives messages after `since_us`, but sends no heartbeats."""
    log_steps = [step for step in steps if step.is_background and step.time_us >= since_us]
    receivers = {step.node for step in log_steps if step.event.kind == "deliver"}
    # One effect only sets the timer again, so any further ones are heartbeats.
    senders = {
        step.node for step in log_steps if step.event.kind == "timer" and step.background_effect_count > 1
    }
    return receivers - senders
