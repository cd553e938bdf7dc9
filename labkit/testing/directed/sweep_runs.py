"""Execute one run of a ``Sweep``: find the moment for its fault, and inject the fault there.

A ``Case`` describes the fault. This runs the first two phases, and then restarts n2:

    case = Case(SweepRun.restart, target="n2", phase=1, ending=require_progress)
    SweepRun(driver, case, kind=0).disturb(phases)  # variant 0, the only one of this case

The sweep then calls the case's ending, which tests whether the system has survived.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field, fields
from enum import Enum, StrEnum
from itertools import chain
from typing import Any, NamedTuple

from labkit.nodes.events import Effect, Row
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.trace import DATA, ID, KIND, NODE, PEER
from labkit.runs.simulator.interception import Rule
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.directed.driver import INSTANT_MS, Driver

Phase = Callable[[Any], object]
"""A function of the driver that takes a run one stage further."""
Ending = Callable[[Any, str], object]
"""A function of the driver and the fault's target, which asserts that the system still makes progress.

It first repairs any faults that the phases themselves injected, such as a crash that forces a failover.
"""


class Each(StrEnum):
    """The ways to divide a case into variants, which are numbered from 0 and get one run each.

    Messages are *similar* if they have the same class, flags and empty fields: Vote(3, granted=True) is
    similar to Vote(4, granted=True), but not to Vote(3, granted=False). A handler call that sends or saves is
    *distinct* unless an earlier one received and sent similar messages and saved the same fields. A call that
    saves is compared only with those of its own phase (see ``MomentFinder``).
    """

    # These vary the moment of the fault.
    STEP = "step"  # right after each distinct handler call of the target in the phase
    CRASH_POINT = "crash point"  # also at each point inside such a call at which a crash would lose a save

    # These vary the messages that the fault duplicates.
    CLASS = "class"  # each class of message that was sent to the target
    MESSAGE = "message"  # the last one of each group: the similar messages on one link in one phase


@dataclass(frozen=True)
class Case:
    """The faults of a run: `fault` strikes `target` at the end of phase `phase`, and `ending` follows."""

    fault: Callable[[SweepRun], None]
    target: str
    phase: int
    ending: Ending
    each: str = ""
    """A value of ``Each``, or "" for a case with a single run."""
    only: int | None = None
    """The number of the only variant to run, or None to run all."""
    lost: tuple[tuple[str, str], ...] = ()
    """The links, as (source, destination), that drop all messages during the phases in ``lost_in``."""
    lost_in: range = range(0)
    first: Case | None = None
    """Another case, whose fault strikes after an earlier phase of the same run."""


class SweepRun:
    """Runs the phases of `case` up to its fault. `kind` is the number of a variant (see ``Case.each``)."""

    def __init__(self, driver: Driver, case: Case, kind: int) -> None:
        self.driver = driver
        self.case = case
        self.run = driver.run
        self._variant = kind
        self._target_nodes = driver.members(case.target)  # in some labs, a target is a group of nodes
        self._phase_starts: list[int] = []  # the trace index at which each phase began
        self._lost_link_rules: list[Rule] = []  # until lifted, they drop the messages on ``case.lost``

        # The results of ``disturb``, which ``SweepRunner`` reads.
        self.has_more_variants = False
        """Whether the case's next variant is worth running."""
        self.fault_row: int | None = None
        """The length of the trace when the first of the case's faults struck."""

    def disturb(self, phases: Sequence[Phase]) -> None:
        """Run the phases until the case's moment, and inject its fault."""
        self._run_to_moment(phases)
        self._record_fault_row()
        self.case.fault(self)
        self._lift(self._lost_link_rules)
        self.driver.wait(INSTANT_MS)  # the driver checks invariants only while it waits

    def _run_to_moment(self, phases: Sequence[Phase]) -> None:
        """Run to the end of the case's phase, or to the earlier moment that the variant selects."""
        case = self.case
        finder = MomentFinder(
            self.run,
            self._target_nodes,
            first_phase=case.phase,
            chosen_index=self._variant,
            with_crash_points=case.each == Each.CRASH_POINT,
        )
        if case.each in (Each.STEP, Each.CRASH_POINT):
            self.run.observe_steps(finder.on_step)
        try:
            for number, phase in enumerate(phases[: case.phase + 1]):
                finder.current_phase = number
                self._run_phase(number, phase)
            self.driver.wait(0)  # lets the finder interrupt after the phase's very last step
        except MomentReached:  # the finder has ended the phase early, so it may have further moments
            self.has_more_variants = True
        self.run.observe_steps(None)
        if finder.interrupted_node is not None:
            self._target_nodes = [finder.interrupted_node]

    def _run_phase(self, number: int, phase: Phase) -> None:
        """Run one phase, with the lost links and the earlier fault that the case has for it."""
        case = self.case
        self._phase_starts.append(len(self.run.trace))
        are_links_up = number not in case.lost_in
        if are_links_up:
            self._lift(self._lost_link_rules)
        elif not self._lost_link_rules:
            self._lost_link_rules = [self.driver.drop(*link) for link in case.lost]
        phase(self.driver)
        earlier_case = case.first
        if earlier_case and earlier_case.phase == number:
            self._inject_earlier_fault(earlier_case)

    def _inject_earlier_fault(self, case: Case) -> None:
        """Inject the fault of ``Case.first``, which has its own target and variant, into this simulation."""
        variant = case.only or 0
        earlier = SweepRun(self.driver, case, variant)
        earlier._phase_starts = self._phase_starts
        self._record_fault_row()
        case.fault(earlier)

    def _record_fault_row(self) -> None:
        if self.fault_row is None:
            self.fault_row = len(self.run.trace)

    @staticmethod
    def _lift(rules: list[Rule]) -> None:
        while rules:
            rules.pop().lift()

    # -- the faults -----------------------------------------------------------------------------

    # A *late copy* is a duplicate of a message that was sent to the target earlier in the run.

    def deliver_newest_first(self) -> None:
        """Deliver late copies to the target, starting with the message that was sent last.

        If a stale message wrongly rolls back the target's state, no newer one follows to hide the damage.
        """
        self.driver.deliver_copies(self._choose_messages()[::-1])

    def deliver_oldest_first(self) -> None:
        """Deliver late copies to the target, in the order in which they were sent."""
        self.driver.deliver_copies(self._choose_messages())

    def restart(self) -> None:
        """Restart the target. It gets no late copies, which could restore what it has forgotten."""
        self.driver.reboot(*self._target_nodes)

    def restart_and_deliver(self) -> None:
        """Restart the target, and deliver late copies before it hears anything else."""
        self.restart()
        self.deliver_newest_first()

    def deliver_and_restart(self) -> None:
        """Deliver late copies to the target, and restart it, in case they have damaged only its storage."""
        self.deliver_newest_first()
        self.restart()

    def isolate(self, links: Sequence[tuple[str, str]], duration_ms: float) -> None:
        """Drop the messages on these links for a while."""
        rules = [self.driver.drop(*link) for link in links]
        self.driver.wait(duration_ms)
        self._lift(rules)

    def _choose_messages(self) -> list[int]:
        """Return the ids of the messages to duplicate: by default, the first and last of each group.

        If the case's variants differ in their messages, this also sets ``has_more_variants``.
        """
        groups = similar_sends(self.run.trace.rows, self._phase_starts, self._target_nodes)
        if self.case.each == Each.MESSAGE:
            variants = last_of_each_group(groups)
        elif self.case.each == Each.CLASS:
            variants = first_and_last_by_class(groups)
        else:
            return first_and_last(groups)
        self.has_more_variants = self._variant + 1 < len(variants)
        return variants[self._variant] if self._variant < len(variants) else []


# -- Choosing the messages to deliver late, as sorted lists of ids ---------------------------------


class _SimilarSends(NamedTuple):
    """The common features of messages that a sweep treats as interchangeable."""

    class_name: str
    phase_start: int
    source: NodeId
    destination: NodeId
    shape: Hashable  # the message's flags, and which of its fields are empty


SendGroups = dict[_SimilarSends, list[int]]


def similar_sends(rows: Sequence[Row], phase_starts: Sequence[int], targets: Sequence[NodeId]) -> SendGroups:
    """Group the ids of the messages to `targets` in a trace, whose phases begin at the given indexes.

    A run sends too many messages to try them all, so similar ones form a group. Suppose that a node was sent
    Append 1, 2 and 3 in the first phase of a run, and then Append 4 and Vote 5 in the second:

        similar_sends             three groups: [1, 2, 3], [4] and [5]
        first_and_last            [1, 3, 4, 5]
        first_and_last_by_class   [1, 3, 4] and [5]
        last_of_each_group        [3], [4] and [5]
    """
    phase_ends = [*phase_starts[1:], len(rows)]
    groups: SendGroups = {}
    for start, end in zip(phase_starts, phase_ends, strict=True):
        for row in rows[start:end]:
            if row[KIND] == "send" and row[PEER] in targets:
                message = row[DATA]
                group = _SimilarSends(
                    class_name=type(message).__name__,
                    phase_start=start,
                    source=row[NODE],
                    destination=row[PEER],
                    shape=kind_of(message),
                )
                groups.setdefault(group, []).append(row[ID])
    return groups


def first_and_last(groups: SendGroups) -> list[int]:
    """Choose the first and the last message of every group."""
    return sorted(chain.from_iterable(first_and_last_by_class(groups)))


def first_and_last_by_class(groups: SendGroups) -> list[list[int]]:
    """Like ``first_and_last``, but return a separate choice for each message class."""
    ids_by_class: dict[str, set[int]] = {}
    for group, ids in groups.items():
        ids_by_class.setdefault(group.class_name, set()).update((ids[0], ids[-1]))
    return [sorted(ids) for ids in ids_by_class.values()]


def last_of_each_group(groups: SendGroups) -> list[list[int]]:
    """Return a choice of one message for each group."""
    return [[ids[-1]] for ids in groups.values()]


# -- Finding the moment for a fault ----------------------------------------------------------------

_EFFECT_NAME = 0
"""An effect is a tuple that starts with its name: ("send", destination, message) or ("save", fields)."""


class MomentReached(Exception):
    """Raised from within the simulation, to end the scenario's current wait."""


def kind_of(value: Any, depth: int = 3) -> Hashable:
    """Reduce a message to what a handler may branch on: its class, its flags, and which fields are empty.

    ``Vote(term=3, granted=True)`` gives ``("Vote", False, True)``: the term is not empty, and the flag is
    set. `depth` limits the nesting. Of a tuple, only the last item counts:

    >>> kind_of((7, True)) == kind_of((8, 9, True)) != kind_of(())
    True
    """
    if isinstance(value, Enum | bool):
        return value
    if depth and is_message(value):
        field_kinds = [kind_of(getattr(value, item.name), depth - 1) for item in fields(value)]
        return type(value).__name__, *field_kinds
    if depth and isinstance(value, tuple) and value:
        return (kind_of(value[-1], depth - 1),)
    is_empty: bool = value is None or value == ()
    return is_empty


def _kind_of_step(event: Row, actions: Sequence[Effect], phase: int) -> Hashable:
    """Reduce a step to the kinds of its event and of its messages, and the names of the fields it saves."""
    action_kinds: list[Hashable] = []
    saving_phase = None
    for action in actions:
        match action:
            case "send", _, message:
                action_kinds.append(kind_of(message))
            case "save", saved_fields:
                action_kinds.append(tuple(saved_fields))
                # A step that saves is new in each phase, since the state that it saves differs.
                saving_phase = phase
    distinct_kinds = tuple(dict.fromkeys(action_kinds))
    return saving_phase, event[KIND], kind_of(event[DATA]), distinct_kinds


def _is_save(action: Effect) -> bool:
    return action[_EFFECT_NAME] == "save"


class _StepMoment(NamedTuple):
    actions_before: Sequence[Effect]
    is_crash_point: bool


def _crash_points(actions: Sequence[Effect]) -> list[_StepMoment]:
    save_indexes = [index for index, action in enumerate(actions) if _is_save(action)]
    return [_StepMoment(actions[:index], is_crash_point=True) for index in save_indexes if index > 0]


@dataclass
class MomentFinder:
    """Counts the moments of `nodes` from 0, and interrupts `run` at the one with the index `chosen_index`.

    Only the moments from `first_phase` on are counted. Register ``on_step`` with ``run.observe_steps``, and
    keep ``current_phase`` up to date.

    A step's *actions* are its sends and saves. A *moment* is the end of a step or, optionally, a *crash
    point* between a save and the action before it. This step has two:

        send(Vote)  <moment 0: a crash point>  save(voted_for)  <moment 1: the end of the step>

    A run repeats many steps, such as heartbeats. To keep the number of moments small, similar steps count as
    one *kind*, and only the first step of each kind has moments.
    """

    run: Simulation
    nodes: Sequence[NodeId]
    first_phase: int
    chosen_index: int
    with_crash_points: bool
    current_phase: int = 0
    interrupted_node: NodeId | None = None
    """The node whose step had the chosen moment, once that has been found."""
    _seen_step_kinds: set[Hashable] = field(default_factory=set)
    _moments_counted: int = 0

    def on_step(self, node: NodeId, effects: list[Effect]) -> None:
        """Count the moments of a step whose handler has returned, but whose effects are not yet applied."""
        if node not in self.nodes or self.interrupted_node is not None:
            return
        for moment in self._new_moments(effects):
            if self._moments_counted == self.chosen_index:
                self._interrupt(node, moment)
                return
            self._moments_counted += 1

    def _new_moments(self, effects: list[Effect]) -> list[_StepMoment]:
        """Remember the current step's kind. Return its moments if it is the first of that kind."""
        actions: list[Effect] = [effect for effect in effects if effect[_EFFECT_NAME] in ("send", "save")]
        handled_event = self.run.trace.rows[-1]
        step_kind = _kind_of_step(handled_event, actions, self.current_phase)
        if not actions or step_kind in self._seen_step_kinds:
            return []
        self._seen_step_kinds.add(step_kind)
        if self.current_phase < self.first_phase:
            return []
        crash_points = _crash_points(actions) if self.with_crash_points else []
        return [*crash_points, _StepMoment(actions, is_crash_point=False)]

    def _interrupt(self, node: NodeId, moment: _StepMoment) -> None:
        self.interrupted_node = node
        if moment.is_crash_point:
            self._crash_after(node, moment.actions_before)
        self.run.at(self.run.now_ms, _raise, MomentReached)  # runs once the step is over

    def _crash_after(self, node: NodeId, actions: Sequence[Effect]) -> None:
        """Make the node crash after these first actions of its step, so that the others are lost."""
        match actions[-1]:
            case "save", _:
                self.run.crash_between_saves(node, saves=sum(map(_is_save, actions)))
            case "send", destination, message:
                self.run.crash_after_sending(node, lambda _, to, sent: (to, sent) == (destination, message))


def _raise(error: type[Exception]) -> None:
    raise error
