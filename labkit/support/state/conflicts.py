"""Find the values that violate an invariant, and the step at which each was set.

Suppose that n1 and n2 both lead in one term. The violation carries ``Mark("n1", "role")`` and
``Mark("n2", "role")``. ``evidence_for`` looks these up in the nodes' recorded states, and gives the report:

- two *conflicts*, the table cells to highlight: each node's ``role``;
- two *origins*, the steps to link to, such as the one in which "n2 set role = leader".

Only declared fields can be marked. A field may also declare the facts that it holds, such as the leader of a
term.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from labkit.support.state.declaration import VALUE, Field, Snapshot
from labkit.support.state.tables import ValueOrigin
from labkit.support.state.text import brief, cut
from labkit.support.state.values import MISSING, is_same

CLAIM_MAX = 160
"""The most characters of a ``Mark.claim`` that are shown."""


class Mark(NamedTuple):
    """Names a value that violates an invariant. Put it in the `about` of a ``Violation`` or of ``expect``.

    A report can highlight the value, and link to a step:

    - ``Mark("n1", "log", key=3)`` highlights that entry, and links to the step that set it.
    - ``Mark("n1", row=40, claim="n1 committed entry 3")`` only links to the step at row 40. The report of
      a timed run shows that step at its top, with the claim.
    - ``Mark("n1", fact="leader")`` is like ``Mark("n1", "role")``, if ``role`` declares that fact.

    `row` is the index in the trace at which the value is read, by default the end of the run. With a `claim`,
    the link always goes to the step at `row`.
    """

    node: str
    field: str = ""
    key: Any = None
    row: int | None = None
    claim: str = ""
    fact: str = ""


class Moment(NamedTuple):
    """The state of `node` after a `step`, which begins at index `row` of the trace."""

    step: int | str
    row: int
    node: str
    state: Snapshot


class LazyMoment(NamedTuple):
    """A ``Moment`` whose state is computed only if it is needed."""

    step: int | str
    row: int
    node: str
    get_state: Callable[[], Snapshot]

    @property
    def state(self) -> Snapshot:
        """The node's state after the step."""
        return self.get_state()


AnyMoment = Moment | LazyMoment


class Conflict(NamedTuple):
    """A cell to mark, as long as it holds `value`. The `key` is None for a field that has no entries."""

    node: str
    field: str
    key: Any
    value: Any


class ConflictEvidence(NamedTuple):
    """The conflicting values of one violation, and their origins in the order of their steps."""

    conflicts: Sequence[Conflict] = ()
    origins: Sequence[ValueOrigin] = ()


class _OriginMoment(NamedTuple):
    """The moment that a ``ValueOrigin`` refers to, and its sentence."""

    moment: AnyMoment
    text: str


def evidence_for(marks: Sequence[Mark], moments: Iterable[AnyMoment]) -> ConflictEvidence:
    """Resolve `marks` in a run. A mark on an undeclared field yields no conflict, but may yield an origin."""
    moments = list(moments) if marks else []  # they may be computed lazily
    conflicts = [conflict for mark in marks if (conflict := _conflict_of(mark, moments))]

    # A violated fact marks two entries, one for each contradicting claim. They can be equal: two nodes may
    # apply different commands at index 3 although their logs agree there. Highlighting those would mislead.
    if any(mark.fact for mark in marks) and _are_equal_entries(conflicts):
        conflicts = []

    origins = [origin for mark in marks if (origin := _origin_of(mark, moments))]
    origins.sort(key=lambda origin: origin.moment.row)
    return ConflictEvidence(
        conflicts, [ValueOrigin(moment.step, moment.node, text) for moment, text in origins]
    )


def _conflict_of(mark: Mark, moments: Sequence[AnyMoment]) -> Conflict | None:
    """Return the cell that `mark` names, or None if the node has not declared its field."""
    history = _moments_until(mark, moments)
    if not history:
        return None
    state = history[-1].state
    field = _marked_field(mark, state)
    if field is None:
        return None
    key = None if field.kind == VALUE else mark.key
    return Conflict(mark.node, field.name, key, state.read(field, key))


def _origin_of(mark: Mark, moments: Sequence[AnyMoment]) -> _OriginMoment | None:
    """Return the moment of a mark's claim or, without a claim, the moment at which its value was set."""
    history = _moments_until(mark, moments)
    if history and mark.claim:
        return _OriginMoment(history[-1], cut(mark.claim, CLAIM_MAX))
    conflict = _conflict_of(mark, history)
    if conflict is None or conflict.value is MISSING:
        return None
    field = history[-1].state.display.fields[conflict.field]
    return _when_set(history, field, conflict.key, conflict.value)


def _moments_until(mark: Mark, moments: Sequence[AnyMoment]) -> list[AnyMoment]:
    """Return the moments of the marked node, up to the marked row."""
    history = [moment for moment in moments if moment.node == mark.node]
    if mark.row is None:
        return history
    return [moment for moment in history if moment.row <= mark.row]


def _marked_field(mark: Mark, state: Snapshot) -> Field | None:
    fields = state.display.fields
    if mark.fact:
        return next((field for field in fields.values() if mark.fact in field.facts), None)
    return fields.get(mark.field)


def _when_set(moments: Sequence[AnyMoment], field: Field, key: Any, value: Any) -> _OriginMoment:
    """Return the moment since which a node has had `value` without interruption."""
    first = moments[-1]
    for moment in reversed(moments):
        declared = moment.state.display.fields.get(field.name, field)
        if not is_same(moment.state.read(declared, key), value):
            break
        first = moment
    name = field.label if key is None else f"{field.label}[{brief(key)}]"
    return _OriginMoment(first, f"{first.node} set {name} = {brief(value)}")


def _are_equal_entries(conflicts: Sequence[Conflict]) -> bool:
    """Whether exactly two entries of logs or tables are marked, and they do not actually differ."""
    values = [conflict.value for conflict in conflicts if conflict.key is not None]
    return len(values) == 2 and is_same(*values)
