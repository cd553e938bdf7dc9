"""Choose the evidence that a report gives on a *stall*: a run that stopped making progress.

For a server that never releases a lock, ``judging/timed_report.py`` gets rows such as:

    left over   n1: locks['b'] = 'c1', since step 9
    ignored     n1 receives Request('b') from c1: no effect (12 times, last in step 40)
                  locks.py, line 18: `request.key not in self.locks` was false
    no timer    is set at n1

A *leftover* is an entry that has stayed in a server's state for long. An *ignored* input is a message, timer
or log entry that keeps arriving and changes nothing. A *backup* is a follower of a log that the lab supplies.

A correct program also keeps some entries and ignores some inputs. So this module filters and scores the
candidates, by how closely they relate to the *stuck* operations, which did not succeed. A server counts as
*blocked* if it has an *unusual* leftover, of a kind that the program usually removes. A *suspect* is a server
that is blocked, or that the failure names.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import islice
from typing import Any

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.ignored import Evaluated, Ignored, ignored_in
from labkit.diagnosis.leftovers import Leftover
from labkit.diagnosis.run_step import RunStep
from labkit.diagnosis.stall_context import stall_context
from labkit.diagnosis.stopped_timers import missing_timer_lines
from labkit.nodes.counterexample import IGNORED, LEFT_OVER, NO_TIMER
from labkit.nodes.wording import NO_EFFECT
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.text import readable
from labkit.state.values import MISSING

IGNORED_SHOWN = 3
LEFTOVERS_SHOWN = 3
TIMERS_SHOWN = 2
SEARCHED_MAX = 400
"""How much of a value's text is searched for the keys and clients of the stuck operations."""

# Heuristic scores. The ignored inputs with the highest sums are shown.
ABOUT_STUCK_OPERATION = 3
AT_SUSPECT_OR_BACKUP = 3
NEW_SINCE_STALL = 2
WITHOUT_ANY_EFFECT = 1
# The same for leftovers.
TESTED_BY_HANDLER = 2
HAS_STUCK_KEY = 1


class Stall:
    """The evidence on a stalled run. It skips the `given_nodes`, which run no code of the student."""

    def __init__(self, run: ScriptedSimulation, excerpt: Excerpt, given_nodes: Collection[str] = ()) -> None:
        self._run = run
        self._context = stall_context(run, excerpt, given_nodes)
        self.ignored = self._best_ignored(ignored_in(self._context.steps, self._context.middle_us))
        """The ignored inputs to show. The caller traces their handlers, and passes the result to ``rows``."""

    @property
    def origins(self) -> list[RunStep]:
        """The step that added the oldest of the entries that are shown as left over, if there are any."""
        added = [leftover.added_in for leftover in self._best_leftovers(tested_names=())]
        return sorted(added, key=lambda step: step.number)[:1]

    def rows(self, conditions: Evaluated) -> Iterator[tuple[str, str]]:
        """Yield the report's (label, text) rows. `conditions` has the ``if`` tests of the traced handlers."""
        ignored_lines: list[str] = []
        tested_names: set[str] = set()
        for ignored in self.ignored:
            ignored_lines += ignored.lines(conditions, is_backup=ignored.last.node in self._context.backups)
            for condition in ignored.last_conditions(conditions):
                tested_names.update(re.findall(r"\w+", condition.text))
        if leftovers := self._best_leftovers(tested_names):
            yield LEFT_OVER, "\n".join(map(str, leftovers))
        if ignored_lines:
            yield IGNORED, "\n".join(ignored_lines)
        if timers := list(islice(missing_timer_lines(self._run, self._context), TIMERS_SHOWN)):
            yield NO_TIMER, "\n".join(timers)

    # -- ignored inputs -------------------------------------------------------------------------

    def _best_ignored(self, candidates: Sequence[Ignored]) -> list[Ignored]:
        """Return one input of each kind. Each server's timer counts as a kind of its own."""
        best: dict[tuple[str | None, str], Ignored] = {}
        for ignored in sorted(filter(self._may_matter, candidates), key=self._score_ignored, reverse=True):
            step = ignored.last
            timer_owner = step.node if step.visible_event.kind == "timer" else None
            best.setdefault((timer_owner, step.trigger), ignored)
        return list(best.values())[:IGNORED_SHOWN]

    def _may_matter(self, ignored: Ignored) -> bool:
        """Whether an ignored input could have to do with the stall."""
        context = self._context
        step = ignored.last
        if step.node not in context.active_servers:  # it is down, or is a backup
            return self._never_reaches_leader(step)

        is_blocked = step.node in context.blocked_servers
        is_suspect = step.node in context.suspects
        if step.visible_event.kind == "timer":  # an idle timer is normal, unless there is work to do
            return is_blocked or (is_suspect and bool(context.stuck_clients))
        if ignored.is_answered:  # the reply may be a refusal, or just the result of a read
            return is_blocked or self._is_about_stuck(ignored)
        is_new = step.trigger not in context.routine_triggers
        return is_new or is_suspect or self._is_about_stuck(ignored)

    def _never_reaches_leader(self, step: RunStep) -> bool:
        """Whether a message goes only to backups, as when its sender has the wrong leader."""
        is_message_to_backup = step.visible_event.kind == "deliver" and step.node in self._context.backups
        return is_message_to_backup and step.visible_event.data not in self._context.delivered_to_active

    def _score_ignored(self, ignored: Ignored) -> int:
        step = ignored.last
        score = 0
        if self._is_about_stuck(ignored):
            score += ABOUT_STUCK_OPERATION
        if step.node in self._context.suspects or step.node in self._context.backups:
            score += AT_SUSPECT_OR_BACKUP
        if step.trigger not in self._context.routine_triggers:
            score += NEW_SINCE_STALL
        if ignored.result == NO_EFFECT:
            score += WITHOUT_ANY_EFFECT
        return score

    def _is_about_stuck(self, ignored: Ignored) -> bool:
        """Whether the input mentions the client or a key of a stuck operation."""
        event = ignored.last.visible_event
        return _mentions((event.peer, event.data), self._context.stuck_clients | self._context.stuck_keys)

    # -- leftovers ------------------------------------------------------------------------------

    def _best_leftovers(self, tested_names: Collection[str]) -> list[Leftover]:
        """Return the leftovers with the highest scores, at most one for each attribute.

        `tested_names` has the words in the quoted conditions, such as "locks" in the module's example.
        """
        candidates = [
            leftover for leftover in self._context.leftovers if self._is_worth_showing(leftover, tested_names)
        ]
        candidates.sort(key=lambda leftover: -self._score_leftover(leftover, tested_names))
        best: dict[str, Leftover] = {}
        for leftover in candidates:
            if not any(leftover.entry.overlaps(shown.entry) for shown in best.values()):
                best.setdefault(leftover.entry.attribute, leftover)
        return list(best.values())[:LEFTOVERS_SHOWN]

    def _is_worth_showing(self, leftover: Leftover, tested_names: Collection[str]) -> bool:
        entry = leftover.entry
        is_flag = entry.value is True and entry.key is MISSING
        if is_flag and entry.attribute not in tested_names:
            return False  # a flag such as "ready" is also true in a healthy server
        if self._context.blocked_servers:
            return leftover.is_unusual
        # No leftover is unusual, so fall back on weaker evidence.
        has_never_changed = leftover.added_in is leftover.last_changed_in
        return self._has_stuck_key(leftover) and has_never_changed

    def _score_leftover(self, leftover: Leftover, tested_names: Collection[str]) -> int:
        nesting_depth = len(leftover.entry.pattern)
        score = -nesting_depth
        if leftover.entry.attribute in tested_names:
            score += TESTED_BY_HANDLER
        if self._has_stuck_key(leftover):
            score += HAS_STUCK_KEY
        return score

    def _has_stuck_key(self, leftover: Leftover) -> bool:
        return _mentions((leftover.entry.key, leftover.entry.value), self._context.stuck_keys)


def _mentions(value: Any, words: set[str]) -> bool:
    return not words.isdisjoint(re.findall(r"\w+", readable(value, SEARCHED_MAX)))
