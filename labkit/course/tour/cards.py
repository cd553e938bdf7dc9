"""Choose what the cards of a step say: each member's state before and after it, and the clients' requests."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from labkit.course.tour.script import STATE_ERRORS, Script
from labkit.figures.cards import Card, Value
from labkit.figures.cluster_panel.node_summary import node_summary
from labkit.figures.theme import clip
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.support.state.cell_notation import Cell
from labkit.support.state.cells import ReplicaRow
from labkit.support.state.conflicts import Conflict
from labkit.support.state.declaration import LOG, TABLE
from labkit.support.state.keyed_table import entry_cell, sorted_keys
from labkit.support.state.replica_rows import Replica, rows_of
from labkit.support.state.text import brief

FIELDS_MAX = 3
"""Without ``Tour(card=...)``, a card shows this many of the declared fields."""
CELLS_MAX = 4
NARROW_CELL = 6
"""A log with an entry of more characters than this gets one cell less."""
LINE_MAX = 26
CELL_MAX = 10
"""The lengths of a line and of a log entry, in characters."""
CALL_MAX = 12
"""A longer call takes two lines."""
OUTCOMES = {"fail": "✗ failed", "info": "? unknown"}


class _State:
    """The texts of one member at one moment: its `fields` by name, and the entries of its first `log`."""

    def __init__(self, script: Script, member: NodeId, replica: Replica, wrong: Sequence[Conflict]) -> None:
        self.status = replica.status
        self.leads = node_summary(member, replica)["leads"]
        self.wrong: set[str] = set()
        self.fields: dict[str, str] = {}
        self.log: dict[Any, Cell] = {}
        self.log_field = next((field for field in replica.display.fields.values() if field.kind == LOG), None)
        for field in replica.display.fields.values():
            for row in rows_of(field, {member: replica}, wrong):
                self._add_row(row)
        if script.card:
            chosen: Mapping[str, object] = {}
            with suppress(*STATE_ERRORS):
                chosen = script.card(member, {**replica.storage, **replica.attributes})
            self._replace_fields(chosen)
        if self.status == "down":
            self.fields.pop("role", None)  # a monitor still has the last one

    def _add_row(self, row: ReplicaRow) -> None:
        name = row.field.name
        if row.conflicts and {None, *row.entries}.isdisjoint(row.conflicts):
            name += " lacks"  # on a line of its own, since the other entries may be correct
        if row.is_conflict(None, row.value) or any(entry_cell(key, row).is_conflict for key in row.conflicts):
            self.wrong.add(name)
        if row.field is self.log_field:
            indexes = [key for key in (*row.entries, *row.conflicts) if key is not None]
            self.log = {index: entry_cell(index, row) for index in indexes}
        else:
            self.fields[name] = _field_text(row)

    def _replace_fields(self, chosen: Mapping[str, object]) -> None:
        """Show the author's lines, and each wrong field that they leave out."""
        marked = {name: text for name, text in self.fields.items() if name in self.wrong}
        self.fields = {name: str(text) for name, text in chosen.items() if text != ""}
        for name, text in marked.items():
            same = {other for other, line in self.fields.items() if line == text.removeprefix("… ")}
            if same and name not in self.fields:
                self.wrong |= same
            else:
                self.fields.setdefault(name, text)

    def entry(self, index: Any) -> tuple[str, str]:
        cell = self.log.get(index, Cell())
        return cell.tag, cell.text


def _field_text(row: ReplicaRow) -> str:
    """Format a field. Of a table, keep the marked entries, or else the last ones that fit."""
    field, value = row.field, row.value
    if field.kind in (TABLE, LOG):
        keys = [key for key in row.conflicts if key is not None] or row.entries
        entries = [f"{brief(key)}: {entry_cell(key, row).text}" for key in keys]
        while len(entries) > 1 and len(", ".join(entries)) > LINE_MAX - 2:
            del entries[0]
        ellipsis = "… " if len(entries) < len(row.entries) else ""
        return ellipsis + ", ".join(entries) or f"{field.label}: none"
    is_collection = type(value) in (tuple, list)
    text = ", ".join(map(brief, value)) or "none" if is_collection else brief(value)
    return text if field.label == "role" else f"{field.label} {text}"


def state_cards(
    script: Script,
    before: Mapping[NodeId, Replica],
    after: Mapping[NodeId, Replica],
    wrong: Sequence[Conflict] = (),
) -> dict[NodeId, tuple[Card, Card]]:
    """Return the two cards of every member. The second marks the changes, and the `wrong` values."""
    pairs = {
        member: (
            _State(script, member, before.get(member, Replica({})), ()),
            _State(script, member, after.get(member, Replica({})), wrong),
        )
        for member, _ in script.system.members
    }
    indexes = _log_indexes(list(pairs.values()))
    # Unless an entry was replaced, the second card also tells what the log was before.
    was_replaced = any(
        new.log and index in old.log and old.entry(index) != new.entry(index)
        for old, new in pairs.values()
        for index in indexes
    )
    cards = {}
    for member, (old, new) in pairs.items():
        names = _field_names(old, new, limit=None if script.card else FIELDS_MAX)
        cards[member] = (
            _card(member, old, old, names, indexes if was_replaced else []),
            _card(member, new, old if before else new, names, indexes),
        )
        for card in cards[member]:
            card.is_client = member in script.system.client_ids
    return cards


def _field_names(old: _State, new: _State, limit: int | None) -> list[str]:
    """Choose the fields that fit a card: wrong ones, then changed ones. They keep their order."""
    fuller = max(new, old, key=lambda state: (len(state.fields), state.status == "up"))
    names = list(fuller.fields | new.fields | old.fields)
    ranked = sorted(
        names, key=lambda name: (name not in new.wrong, old.fields.get(name) == new.fields.get(name))
    )
    return [name for name in names if name in ranked[:limit]]


def _log_indexes(pairs: Sequence[tuple[_State, _State]]) -> list[Any]:
    """Choose consecutive indexes: around the first wrong or disputed entry, or else the last ones."""
    states = [state for pair in pairs for state in pair]
    indexes = sorted_keys(index for state in states for index in state.log)
    wrong, disputed = [], []
    for position, index in enumerate(indexes):
        holders = [state for state in states if index in state.log]
        if any(state.log[index].is_conflict for state in holders):
            wrong.append(position)
        if len({state.entry(index) for state in holders}) > 1:
            disputed.append(position)
    focus, *_ = *wrong, *disputed, len(indexes)
    is_wide = any(len(cell.text) > NARROW_CELL for state in states for cell in state.log.values())
    count = CELLS_MAX - is_wide
    first = max(0, min(focus - (not is_wide), len(indexes) - count))
    return indexes[first : first + count]


def _card(member: NodeId, state: _State, old: _State, names: Sequence[str], indexes: Sequence[Any]) -> Card:
    card = Card(member, status=state.status, leads=state.leads, tone="wrong" if state.wrong else "")
    if state.status != "up":
        card.beside.append(Value(state.status, is_changed=state.status != old.status))
    for name in names:
        if text := state.fields.get(name):
            is_wrong = name in state.wrong
            shown = f"✗ {clip(_ending(text), LINE_MAX)}" if is_wrong else clip(text, LINE_MAX)
            card.lines.append(Value(shown, text != old.fields.get(name), is_wrong))
    if state.log_field:
        card.log = {brief(index): _entry(state, old, index) for index in indexes}
        if indexes and any(index not in indexes for index in sorted_keys([indexes[-1], *state.log])[-1:]):
            card.log["…"] = Value("…")

    # Move fields up beside the name while they fit. The headline stays, unless the log takes its place.
    first = 0 if card.log else 1
    while len(card.lines) > first:
        length = len(member) + sum(len(value.text) + 1 for value in (*card.beside, card.lines[first]))
        if length > LINE_MAX - 6 * first:
            break
        card.beside.append(card.lines.pop(first))
    return card


def _ending(text: str) -> str:
    """Shorten a wrong value at its start, since its latest part is usually at the end."""
    return text if len(text) <= LINE_MAX else f"…{text[1 - LINE_MAX :]}"


def _entry(state: _State, old: _State, index: Any) -> Value:
    cell = state.log.get(index, Cell())
    has_commit_index = state.log_field is not None and state.log_field.commit_index is not None
    return Value(
        clip(cell.text, CELL_MAX),
        is_changed=state.entry(index) != old.entry(index),
        is_wrong=cell.is_conflict,
        is_uncommitted=has_commit_index and not cell.is_committed,
    )


def add_request(script: Script, before: Card, after: Card, operation: Operation) -> None:
    """Put a client's operation on its first card, and the outcome on its second."""
    call = " ".join(brief(part) for part in (operation.f, operation.key, operation.value) if part is not None)
    result = "done" if operation.result is None else f"got {brief(operation.result)}"
    is_rejected: list[bool] = []
    if script.request:
        with suppress(*STATE_ERRORS):
            call, result, *is_rejected = script.request(operation)
    verb, _, arguments = call.partition(" ")
    if len(call) > CALL_MAX and arguments and not before.beside:
        before.beside.append(Value(clip(verb, LINE_MAX)))
        call = arguments
    before.lines.insert(0, Value(clip(call, LINE_MAX)))
    if operation.returned_us is None:
        outcome = "… no reply yet"
    elif operation.outcome == "ok":
        outcome = result
        after.tone = after.tone or ("" if any(is_rejected) else "ok")
    else:
        outcome = OUTCOMES[str(operation.outcome)]
    after.lines.insert(0, Value(clip(outcome, LINE_MAX)))
