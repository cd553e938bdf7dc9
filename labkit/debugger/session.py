"""A debugging session, which extends ``Cursor`` with what-if branches and replay on edited code.

For example:

    session.goto(12).drop(7).run()  # what if message #7 had been lost after step 12?
    session.verdict                 # "No invariant is violated on this branch."
    session.original()              # back at step 12 of the recorded run
"""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext
from copy import copy
from typing import Any, NamedTuple, Self

from labkit.debugger.branching import Action, perform, possible_actions, timer_argument
from labkit.debugger.cursor import Cursor, Lines
from labkit.debugger.replaying import outputs_of, stepper_at, timeline_of
from labkit.debugger.run_setup import Setup
from labkit.debugger.stepper import Stepper
from labkit.debugger.steps import DebuggerError, Step
from labkit.debugger.timeline import Timeline, numbered_sends
from labkit.nodes.handles import stops
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.runs.disk import Damage
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.support.state.text import UNLIMITED, cut, cut_message, text
from labkit.support.state.values import public

Reload = Callable[[Setup, tuple[type[Node], ...]], tuple[Setup, str]]
"""A callback for ``rerun``. It returns a ``Setup`` that uses the edited code, and a note for the user."""


# The numbers of characters for the parts of a session's text.
VERDICT_LENGTH = 600
DIFFERENCE_LENGTH = 400
TITLE_LENGTH = 200
VALUE_LENGTH = 100


class _TakenAction(NamedTuple):
    """An `action` of the current branch. It led from position `start` to position `end`."""

    start: int
    end: int
    action: Action


class Session(Cursor):
    """A position in a run, with what-if branches. The subclass ``Debugger`` adds the notebook widget.

    Each what-if method adds steps to a branch after the current step, and moves to the last new step.
    The original run never changes; ``original()`` returns to it.

    `opened_by` is the code that opens the run, and `guard` interrupts handlers that never return.
    """

    def __init__(
        self,
        timeline: Timeline,
        position: int | None = None,
        *,
        opened_by: str = "debug(run)",
        reload: Reload | None = None,
        guard: Callable[[], AbstractContextManager[Any]] = nullcontext,
    ) -> None:
        default_position = len(timeline.steps) - 1 if timeline.failed_at is None else timeline.failed_at
        super().__init__(timeline, default_position if position is None else position)
        self.difference: Difference | None = None
        """The first step that differs from the previous run, if ``rerun`` created this session."""
        self._original = timeline
        self._opened_by = opened_by
        self._reload = reload
        self._guard = guard
        self._is_rerun = False
        self._actions: list[_TakenAction] = []
        self._stepper: Stepper | None = None  # cached runtime, positioned at the branch's last step

    # -- what if --------------------------------------------------------------------------------

    def options(self) -> Lines[Action]:
        """The what-if calls that are possible after the current step."""
        return Lines(possible_actions(self.timeline, self.position))

    def deliver(self, message: int) -> Self:
        """Deliver the message whose id is `message`.

        Unless links are FIFO, you can also deliver a message that was lost or has already been delivered.
        """
        return self.act(Action("deliver", (message,)))

    def drop(self, message: int) -> Self:
        """Drop the in-flight message whose id is `message`."""
        return self.act(Action("drop", (message,)))

    def fire(self, node: NodeId, timer: Any) -> Self:
        """Fire a pending timer.

        The clock advances to the timer's due time, which delays the messages in flight.
        """
        return self.act(Action("fire", (node, timer_argument(timer))))

    def invoke(self, client: NodeId) -> Self:
        """Let an idle client invoke its next operation."""
        return self.act(Action("invoke", (client,)))

    def crash(self, node: NodeId, disk: Damage = "kept") -> Self:
        """Crash a node. It stays down until ``restart``; `disk` is as in ``Simulation.crash``."""
        return self.act(Action("crash", (node,) if disk == "kept" else (node, disk)))

    def restart(self, node: NodeId) -> Self:
        """Restart a crashed node from its storage."""
        return self.act(Action("restart", (node,)))

    def resume(self, node: NodeId) -> Self:
        """Resume a paused node."""
        return self.act(Action("resume", (node,)))

    def heal(self) -> Self:
        """Restore all cut links."""
        return self.act(Action("heal"))

    def run(self, steps: int = 100) -> Self:
        """Continue for up to `steps` steps without new faults, stopping at a violation.

        Crashed nodes stay down and cut links stay cut. Each message is delayed by the median latency recorded
        on its link.
        """
        return self.act(Action("run", (steps,)))

    def act(self, action: Action) -> Self:
        """Take one of the actions from ``options()``."""
        setup = self._setup()
        start = self.position
        stepper = self._stepper
        self._stepper = None  # an interrupted stepper must not be used again
        is_at_end = start == len(self.timeline.steps) - 1
        with setup.code(), self._guard(), stops.muted(), gc_disabled():
            if stepper is None or not is_at_end:
                stepper = stepper_at(self.timeline, setup, start)
            steps = self.timeline.steps[: start + 1] + perform(stepper, action)
            self.timeline = timeline_of(stepper, steps, prefix=self.timeline if is_at_end else None)
        self._stepper = stepper
        self.position = len(steps) - 1
        earlier_actions = [taken for taken in self._actions if taken.start < start]
        self._actions = [*earlier_actions, _TakenAction(start, self.position, action)]
        return self

    @property
    def branch_point(self) -> int | None:
        """The index of the last step shared with the original run, or None if this is not a branch."""
        return self._actions[0].start if self._actions else None

    def original(self) -> Self:
        """Leave the branch, and go to the step at which the branch began."""
        if self.branch_point is not None:
            self.timeline = self._original
            self.position = self.branch_point
            self._actions = []
            self._stepper = None
        return self

    @property
    def line(self) -> str:
        """Python code that opens this run, takes the same branch, and goes to the current step."""
        calls = [self._opened_by]
        position = None
        for taken in self._actions:
            if position != taken.start:
                calls.append(self._goto_call(taken.start))
            calls.append(taken.action.call)
            position = taken.end
        if position != self.position:
            calls.append(self._goto_call(self.position))
        return ".".join(calls)

    def _goto_call(self, position: int) -> str:
        return f"goto({self.timeline.steps[position].number!r})"

    # -- edited code ----------------------------------------------------------------------------

    def rerun(self, *classes: type[Node]) -> Self:
        """Run the same schedule on your current code, and return a debugger at the first step that differs.

        For a run from ``simulate``, `classes` can specify replacement node classes. The comparison ignores
        printed output. It also ignores attributes that exist in only one version of the code. Steps that are
        no longer possible are skipped, and messages that only the new code sends stay in flight.
        """
        if self._reload is None:
            raise DebuggerError("this debugger has no access to the code; open the run with debug(...)")
        setup, note = self._reload(self._setup(), classes)
        with self._guard(), stops.muted():
            timeline, difference = rerun(self.timeline, setup)
        timeline.note = f"{note} {timeline.note}".strip()

        class_names = ", ".join(cls.__name__ for cls in classes)
        line = f"{self.line}.rerun({class_names})"
        position = difference.position if difference else None
        session = type(self)(timeline, position, opened_by=line, reload=self._reload, guard=self._guard)
        session.difference = difference
        session._is_rerun = True
        return session

    def _setup(self) -> Setup:
        if self.timeline.setup is None:
            raise DebuggerError(f"This run cannot be executed again. {self.timeline.note}")
        return self.timeline.setup

    # -- display --------------------------------------------------------------------------------

    @property
    def verdict(self) -> str:
        """A sentence that states whether this run or branch violates an invariant."""
        timeline = self.timeline
        is_rerun_or_branch = self._is_rerun or self.branch_point is not None
        if timeline.violation is None:
            subject = "branch" if self._actions else "run"
            caveat = ""  # warns that some of the check's assertions could not be evaluated
            if timeline.setup and (is_rerun_or_branch or timeline.setup.is_hidden):
                caveat = timeline.setup.unchecked_warning
            if timeline.setup and timeline.setup.at_rest and is_rerun_or_branch and not timeline.is_at_rest:
                caveat = f"It has not come to rest, so at_rest was not tested. {caveat}"
            if not timeline.checks_invariants:
                return f"The debugger checked no invariant on this {subject}. {caveat}".strip()
            return f"No invariant is violated on this {subject}. {caveat}".strip()

        if timeline.failed_at is not None:
            return f"Violation at step {timeline.steps[timeline.failed_at].number}: {timeline.violation.what}"
        when = "if the run ends here" if is_rerun_or_branch else "at the end"
        return f"Violation {when}: {timeline.violation.what}"

    @property
    def notes(self) -> list[str]:
        """Notes for the user: the limitations of this run, and the result of ``rerun``."""
        notes = [self.timeline.note.strip()] if self.timeline.note else []
        if self._is_rerun and self.branch_point is None:
            return _difference_notes(self.difference) + notes
        return notes

    def _lines(self) -> Iterator[str]:
        yield cut_message(self.verdict, VERDICT_LENGTH)
        yield from (f"    {origin.when}: {origin.text}" for origin in self.origins)
        yield from self.notes
        if self.branch_point is not None:
            yield f"Branch: {self.line}"
        step = self.step
        when = "" if step.time_ms is None else f", at {step.time_ms:,.1f} ms"
        yield f"Step {step.number} of {self.timeline.steps[-1].number}{when}: {step.title(TITLE_LENGTH)}"
        yield from (f"    {line}" for line in (*self.timeline.notes_on(step), *step.details()))

        for node in self.timeline.nodes:
            has_steps = bool(self.timeline.of_node(node))
            if has_steps:
                yield from self._node_lines(node)

    def _node_lines(self, node: NodeId) -> Iterator[str]:
        state = self.timeline.state(node, self.position)
        yield f"{node} ({state.status})"
        if state.status != "down" and state.attributes:
            for name, value in public(state.attributes).items():
                yield f"    {name} = {text(value, VALUE_LENGTH)}"
        for name, value in state.storage.items():
            yield f"    storage {name} = {text(value, VALUE_LENGTH)}"
        if state.timers:
            yield "    timers: " + ", ".join(map(text, state.timers))

    def copy(self) -> Self:
        """An independent debugger at the same step of the same branch."""
        session = copy(self)
        session._stepper = None
        return session

    def __repr__(self) -> str:
        return "\n".join(self._lines())


def _difference_notes(difference: Difference | None) -> list[str]:
    if difference is None:
        return ["The current code behaves the same at every step."]
    old = cut("; ".join(difference.before), DIFFERENCE_LENGTH) or "nothing"
    new = cut("; ".join(difference.after), DIFFERENCE_LENGTH) or "nothing"
    heading = f"The first step that differs is step {difference.number}."
    return [heading, f"Only the old code: {old}", f"Only the new code: {new}"]


# -- Replaying a run on edited code ----------------------------------------------------------------


class Difference(NamedTuple):
    """The first step at which edited code behaves differently, with the old and the new behavior.

    Two steps are compared by their descriptions, so a ``Difference`` may have ``before=["term: 2 → 3"]`` and
    ``after=["term: 2 → 4"]``.
    """

    position: int  # the step's index in the new timeline
    number: int | str  # its label for the user, such as 120 or "120a"
    before: list[str]
    after: list[str]


def rerun(timeline: Timeline, setup: Setup) -> tuple[Timeline, Difference | None]:
    """Replay `timeline` on the code in `setup`, and return the new timeline and the first difference.

    Steps that are no longer possible are skipped.
    """
    stepper = Stepper(setup)
    sends = numbered_sends(timeline.steps)
    steps: list[Step] = []
    difference = None
    skipped = 0
    with gc_disabled():
        for old in timeline.steps:
            new = stepper.replay(old, sends)
            if new is None:
                skipped += 1
                continue
            steps.append(new)
            if difference is None and (lines := _different_lines(old, new)):
                difference = Difference(len(steps) - 1, new.number, *lines)
            if stepper.runtime.violation:
                break
    new_timeline = timeline_of(stepper, steps)
    if skipped:
        new_timeline.note = (
            f"Recorded steps that were no longer possible and were skipped: {skipped:,}. {new_timeline.note}"
        )
    return new_timeline, difference


def _different_lines(old: Step, new: Step) -> tuple[list[str], list[str]] | None:
    """Diff the descriptions of two steps: return (lines only in `old`, lines only in `new`), or None.

    Attributes that exist in only one version of the code are ignored.
    """
    shared = set(old.after.attributes or ()) & set(new.after.attributes or ())
    before = list(_behavior_lines(old, shared))
    after = list(_behavior_lines(new, shared))
    if before == after:
        return None
    only_old = [line for line in before if line not in after]
    only_new = [line for line in after if line not in before]
    if only_old or only_new:
        return only_old, only_new
    return before, after  # the same effects in another order


def _behavior_lines(step: Step, attributes: set[str]) -> Iterator[str]:
    """Yield a line for each change to one of `attributes`, each change to storage, and each output."""
    yield from sorted(change.describe(UNLIMITED) for change in step.changes if change.path[0] in attributes)
    yield from sorted(f"storage {change.describe(UNLIMITED)}" for change in step.storage_changes)
    yield from (step.describe_effect(event, UNLIMITED) for event in outputs_of(step))
