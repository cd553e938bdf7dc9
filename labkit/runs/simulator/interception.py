"""Faults that depend on a message's content: drop it, hold it back, or crash its sender.

Some bugs need one particular message to be lost or late, and random faults rarely hit that message. A test
scenario adds a rule to its simulation instead::

    rule = simulation.hold(lambda source, destination, message: isinstance(message, Vote), "votes")
    simulation.run(500)  # no vote arrives
    rule.release()  # the held votes arrive late

Drop, hold and watch rules see a message when it is due to arrive. Crash rules see a handler's effects just
before they are applied.

Rules draw no random numbers, so they do not change the delays of other messages.

A scenario uses only a rule's public members. The others are for ``Interception``, which applies the rules.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from inspect import currentframe
from traceback import walk_stack
from types import CodeType
from typing import Any, NamedTuple, Protocol

from labkit.nodes.events import Effect, Row
from labkit.nodes.inspection.tracebacks import KIT
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import Action as ChangeKind
from labkit.nodes.text.network_change import NetworkChange
from labkit.nodes.trace import DATA, ID, NODE, PEER
from labkit.runs.member import Member
from labkit.runs.runtime import Runtime

StepObserver = Callable[[NodeId, list[Effect]], object]
"""A function that takes a node and the effects of its handler, before they are applied."""


INTERCEPTION = "interception"
"""The key in ``Simulation.faults`` for the number of messages dropped, held or copied by rules."""

Predicate = Callable[[NodeId, NodeId, Any], object]
"""A function that takes (source, destination, message) and returns true to select the message."""

Delivery = tuple[NodeId, NodeId, int]
"""One arrival of a message: its source, its destination, and its sequence number on that link."""

# The actions that a rule can take on a message that it selects.
DROP = "drop"
HOLD = "hold"  # deliver it only on release
COPY = "copy"  # deliver it on time, and again on release
CRASH = "crash"  # crash its sender
WATCH = "watch"  # only record it


class RuleDecision(NamedTuple):
    """What happens to an arriving message: DROP, HOLD or COPY. `reason` is the deciding rule's ``what``."""

    action: str
    reason: str = ""


class Interception(Runtime):
    """The base class of ``Simulation`` that applies rules to messages."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._rules: list[Rule] = []  # the active rules that inject faults, oldest first
        self._crash_triggers: dict[Rule, CrashTrigger] = {}  # for the CRASH rules among them
        self._watchers: list[Rule] = []  # the active WATCH rules
        self.rules_by_line: list[tuple[tuple[CodeType, int], Rule]] | None = None
        """If a test sets this, each new rule that injects a fault is added, with the line that created it."""
        self._observer: StepObserver | None = None
        self._is_intercepting = False  # until this is set, ``Simulation`` skips ``_intercept`` for speed

        # A message is represented by its *send row*: the tuple that records its sending in the trace.
        self._held_rows: dict[Delivery, Row] = {}
        self._released: set[int] = set()  # those rows that were released, by Python object identity
        self.lost_releases: list[str] = []
        """For the failure report: a sentence for each message that was released, but then dropped."""

    def drop(self, selects: Predicate, what: str = "selected messages") -> Rule:
        """Drop every arriving message for which ``selects(source, destination, message)`` is true.

        This includes messages that are already in flight. `what` describes the selected messages in reports.
        """
        return self._add(Rule(self, DROP, selects, f"dropping {what}"))

    def hold(self, selects: Predicate, what: str = "selected messages", *, copy: bool = False) -> Rule:
        """Like ``drop``, but keep the messages, so that the rule's ``release`` can deliver them late.

        If `copy` is true, the messages are also delivered on time, and ``release`` delivers duplicates.
        """
        if self.system.fifo:
            raise ValueError("FIFO links never reorder or duplicate messages; use drop or slow instead")
        if copy:
            return self._add(Rule(self, COPY, selects, f"copying {what} for later delivery"))
        return self._add(Rule(self, HOLD, selects, f"holding back {what}"))

    def watch(self, selects: Predicate, what: str = "selected messages") -> Rule:
        """Record the selected messages that are delivered from now on. This is not a fault."""
        rule = Rule(self, WATCH, selects, f"watching {what}")
        self._watchers.append(rule)
        self._is_intercepting = True
        return rule

    def crash_after_sending(self, id: NodeId | None, selects: Predicate) -> Rule:
        """Crash node `id`, or any server if `id` is None, right after the node sends a selected message.

        The rest of that handler's effects, such as a later save, are lost. The rule applies only once.
        """
        ids = self.system.node_ids if id is None else (self._members[id].id,)
        return self._add_crash_rule(AfterSend(ids, selects))

    def crash_between_saves(self, id: NodeId | None, saves: int = 1) -> Rule:
        """Crash node `id`, or any server if `id` is None, between two writes to stable storage.

        The crash occurs in the next handler that saves more than `saves` times. The first `saves` writes take
        effect, and the others are lost. The rule applies only once.
        """
        if saves < 1:
            raise ValueError(
                f"saves is {saves}; pass 1 or more, or use crash_within to crash before any save"
            )
        ids = self.system.node_ids if id is None else (self._members[id].id,)
        return self._add_crash_rule(BetweenSaves(ids, saves))

    def observe_steps(self, observer: StepObserver | None) -> None:
        """Call `observer` after each handler, until this is called with None. It may add a crash rule."""
        self._observer = observer
        if observer is not None:
            self._inspects_effects = True

    def _add(self, rule: Rule) -> Rule:
        """Install a drop, hold or copy rule, and announce it in the trace.

        A copy rule starts with an announcement of the kind "copy", and ends with "end copy". The other rules
        start with "other", and end with "lift".
        """
        self._install(rule)
        self._is_intercepting = True
        kind: ChangeKind = "copy" if rule._action == COPY else "other"
        self._announce(NetworkChange(rule.what, kind))
        return rule

    def _add_crash_rule(self, trigger: CrashTrigger) -> Rule:
        rule = Rule(self, CRASH, _selects=lambda *_: False)  # it ignores arriving messages
        self._install(rule)
        self._crash_triggers[rule] = trigger
        self._inspects_effects = True
        return rule

    def _install(self, rule: Rule) -> None:
        self._rules.append(rule)
        if self.rules_by_line is not None:
            for frame, line in walk_stack(currentframe()):
                if not frame.f_code.co_filename.startswith(KIT):
                    self.rules_by_line.append(((frame.f_code, line), rule))
                    break

    def _remove(self, rule: Rule) -> None:
        if rule in self._watchers:
            self._watchers.remove(rule)
        elif rule in self._crash_triggers:
            self._rules.remove(rule)
            del self._crash_triggers[rule]
        elif rule in self._rules:
            self._rules.remove(rule)
            kind: ChangeKind = "end copy" if rule._action == COPY else "lift"
            self._announce(NetworkChange(f"no longer {rule.what}", kind, rule=rule.what))

    # -- arriving messages ----------------------------------------------------------------------

    def _intercept(self, delivery: Delivery, send_row: Row) -> bool:
        """Apply the rules to a message that is about to arrive. Return True if it is dropped or held."""
        source, destination, _ = delivery
        message = send_row[DATA]
        decision = self._offer_to_rules(delivery, message)
        is_stopped = decision is not None and decision.action != COPY
        if self._watchers and not is_stopped:
            self._show_to_watchers(source, destination, message)
        if decision is None:
            return False

        self.faults[INTERCEPTION] += 1
        if decision.action == DROP:
            message_id = send_row[ID]
            self._log("drop", destination, message, peer=source, id=message_id)
            self._note_loss(send_row, f"a rule is {decision.reason}")
        else:
            self._held_rows[delivery] = send_row
        return is_stopped

    def _show_to_watchers(self, source: NodeId, destination: NodeId, message: Any) -> None:
        for rule in self._watchers:
            if rule._selects(source, destination, message):
                rule.messages.append((source, destination, message))

    def _offer_to_rules(self, delivery: Delivery, message: Any) -> RuleDecision | None:
        """Record a message in the rules that apply to it, and return their decision, or None if none does.

        The oldest drop or hold rule wins. If there is none, every matching copy rule applies.
        """
        source, destination, _ = delivery
        matching = []
        for rule in self._rules:
            if rule._action != CRASH and rule._selects(source, destination, message):
                matching.append(rule)
        if not matching:
            return None

        for rule in matching:
            if rule._action != COPY:
                rule._record(delivery, message)
                return RuleDecision(rule._action, reason=rule.what)

        for rule in matching:
            rule._record(delivery, message)
        return RuleDecision(COPY)

    def _note_loss(self, send_row: Row, reason: str) -> None:
        """Add a dropped message to ``lost_releases`` if a rule had released it."""
        if id(send_row) in self._released:
            message = f"{type(send_row[DATA]).__name__} from {send_row[NODE]} to {send_row[PEER]}"
            self.lost_releases.append(f"a released {message} was not delivered, because {reason}")

    def _redeliver(self, source: NodeId, destination: NodeId, sequence: int) -> None:
        send_row = self._held_rows.get((source, destination, sequence))
        if send_row:  # a replay on changed code may try to release a message that was never held
            self._released.add(id(send_row))
            self._deliver_now(source, destination, send_row)

    # -- crashes --------------------------------------------------------------------------------

    def _before_effects(self, member: Member, effects: list[Effect]) -> None:
        """Let the observer and the crash rules see a handler's effects.

        ``Runtime`` calls this after every handler once ``_inspects_effects`` is set. It then crashes the node
        after ``member.crash_after`` effects, unless that is None.
        """
        if self._observer is not None:
            self._observer(member.id, effects)
        if member.crash_after is None:
            member.crash_after = self._apply_crash_rules(member, effects)

    def _apply_crash_rules(self, member: Member, effects: list[Effect]) -> int | None:
        """Return the number of effects after which a rule crashes the node, or None if no rule applies."""
        if not self._crash_triggers:
            return None
        point = first_crash_point(self._crash_triggers, member.id, effects)
        if point is None:
            return None
        point.rule.node = member.id
        if point.sent:
            point.rule.messages.append(point.sent)
        point.rule.lift()
        return point.effect_count

    # -- implemented by ``Simulation`` ----------------------------------------------------------

    def _deliver_now(self, source: NodeId, destination: NodeId, send_row: Row) -> None:
        raise NotImplementedError

    def _announce(self, text: str) -> None:
        """Record a change in the trace. A ``NetworkChange`` is a ``str`` with extra fields for figures."""
        raise NotImplementedError


# -- Where in a handler a rule crashes its node --------------------------------------------------------------


class AfterSend(NamedTuple):
    """Crash one of `nodes` right after it sends a message that the predicate selects."""

    nodes: Sequence[NodeId]
    selects: Predicate


class BetweenSaves(NamedTuple):
    """Crash one of `nodes` when a handler has made this many `saves`, and is about to make another."""

    nodes: Sequence[NodeId]
    saves: int


CrashTrigger = AfterSend | BetweenSaves


class CrashPoint(NamedTuple):
    """A crash by `rule` after `effect_count` effects. `sent` has the message that triggered it, if any."""

    rule: Rule
    effect_count: int
    sent: tuple[NodeId, NodeId, Any] | None = None


def first_crash_point(
    triggers: Mapping[Rule, CrashTrigger], node: NodeId, effects: list[Effect]
) -> CrashPoint | None:
    """Return the earliest point in `effects` at which a rule crashes `node`. The oldest rule wins a tie.

    Suppose that a handler has these effects:

        ("save", {"term": 3})    ("send", "n2", Vote())    ("save", {"voted_for": "n2"})

    Both ``AfterSend`` for a vote and ``BetweenSaves`` with ``saves=1`` crash this node after two effects.
    """
    candidates = [(rule, trigger) for rule, trigger in triggers.items() if node in trigger.nodes]
    # Prints are not counted, so that adding a debug print does not move the crash.
    without_prints = (effect for effect in effects if effect[0] != "print")
    saves = 0
    for index, effect in enumerate(without_prints):
        if effect[0] == "save":
            for rule, trigger in candidates:
                if isinstance(trigger, BetweenSaves) and trigger.saves == saves:
                    return CrashPoint(rule, index)
            saves += 1
        elif effect[0] == "send":
            _, destination, message = effect
            for rule, trigger in candidates:
                if isinstance(trigger, AfterSend) and trigger.selects(node, destination, message):
                    return CrashPoint(rule, index + 1, sent=(node, destination, message))
    return None


# -- The rules that a scenario holds -------------------------------------------------------------------------


class _RuleOwner(Protocol):
    """The simulation in which a rule is installed."""

    def _remove(self, rule: Rule) -> None: ...

    def _redeliver(self, source: NodeId, destination: NodeId, sequence: int) -> None: ...


@dataclass(eq=False)
class Rule:
    """A fault that affects every message selected by a predicate, until ``lift`` is called.

    ``messages`` lists the (source, destination, message) triples selected so far, oldest first. A message is
    added when it is due to arrive, not when it is sent, and stays in the list after ``lift`` and ``release``.
    A rule that crashes a node adds the message as it is sent. Its ``node`` is the id of the crashed node, or
    None before the crash.
    """

    _run: _RuleOwner = field(repr=False)
    _action: str  # DROP, HOLD, COPY, CRASH or WATCH
    _selects: Predicate = field(repr=False)
    what: str = ""  # the rule's description in reports
    messages: list[tuple[NodeId, NodeId, Any]] = field(default_factory=list, repr=False)
    node: NodeId | None = None
    _held: list[Delivery] = field(default_factory=list, repr=False)

    def lift(self) -> None:
        """Stop selecting messages. Messages that are already held remain so until ``release`` is called."""
        self._run._remove(self)

    def release(self) -> None:
        """Lift the rule, and deliver the held messages now. Cut links and other rules still apply to them."""
        self.lift()
        held = self._held
        self._held = []
        for source, destination, sequence in held:
            self._run._redeliver(source, destination, sequence)

    def _record(self, delivery: Delivery, message: Any) -> None:
        """List a selected message, and keep it for ``release`` if the action is HOLD or COPY."""
        source, destination, _ = delivery
        self.messages.append((source, destination, message))
        if self._action != DROP:  # CRASH and WATCH rules do not use this method
            self._held.append(delivery)
