"""Read one field, such as the log, from each replica. The result is a row of a table for each of them.

Each replica's own declared ``Field`` says how to index the value. For example, n1's log may start at index 1
while n2's, after compaction, starts at index 40.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labkit.support.state.cells import ReplicaRow
from labkit.support.state.conflicts import Conflict
from labkit.support.state.declaration import Display, Field, Snapshot
from labkit.support.state.values import MISSING, is_message, lookup

SAVED = "saved "
"""The prefix of a saved value's name, where it is shown apart from the attribute of the same name."""


class Replica(NamedTuple):
    """A node's state. If it is down, `attributes` are its last ones, or empty.

    `before` holds its attributes before the current step, if it took that step. `display` and
    `display_before` are what it has declared.
    """

    attributes: Mapping[str, Any]
    storage: Mapping[str, Any] = {}
    status: str = "up"
    before: Mapping[str, Any] | None = None
    display: Display = Display()
    display_before: Display | None = None

    @classmethod
    def of(
        cls, now: Snapshot, storage: Mapping[str, Any], status: str = "up", before: Snapshot | None = None
    ) -> Replica:
        """Build a replica from the node's snapshots."""
        if before is None:
            return cls(now.attributes, storage, status, display=now.display)
        return cls(now.attributes, storage, status, before.attributes, now.display, before.display)


class FieldSource(NamedTuple):
    """The source of a displayed value: the attribute called `name`, or its copy in stable storage.

    >>> FieldSource.parse("saved term")
    FieldSource(name='term', is_storage=True)
    """

    name: str
    is_storage: bool

    @classmethod
    def parse(cls, field_name: str) -> FieldSource:
        """Return the source that the name of a ``Field`` refers to."""
        return cls(field_name.removeprefix(SAVED), is_storage=field_name.startswith(SAVED))

    @property
    def field_name(self) -> str:
        """The inverse of ``parse``."""
        return SAVED + self.name if self.is_storage else self.name


def rows_of(
    field: Field, replicas: Mapping[str, Replica], conflicts: Sequence[Conflict]
) -> Iterator[ReplicaRow]:
    """Yield a row for each replica that has `field`."""
    name = FieldSource.parse(field.name).name
    for node, replica in replicas.items():
        value = _current_value(field, replica)
        if value is MISSING:
            continue
        declaration = replica.display.fields.get(name)
        if declaration is None:
            declaration = _assumed_declaration(field, conventional_first_index(name, replica))
        entries = declaration.entries(value)

        old_value = lookup(replica.before or {}, field.path)
        if old_value is MISSING:  # show the field as unchanged
            old_value = value
            old_entries = entries
        else:
            old_display = replica.display_before or replica.display
            old_entries = old_display.fields.get(name, declaration).entries(old_value)

        marked = {
            conflict.key: conflict.value
            for conflict in conflicts
            if (conflict.node, conflict.field) == (node, field.name)
        }
        label = _row_label(node, replica)
        yield ReplicaRow(node, label, declaration, value, entries, old_value, old_entries, conflicts=marked)


def _current_value(field: Field, replica: Replica) -> Any:
    """Read a field from a replica's attributes, or else from its storage. The result may be MISSING."""
    value = lookup(replica.attributes, field.path)
    name, is_storage = FieldSource.parse(field.name)
    may_be_saved = (
        is_storage  # the field asks for the saved copy, as in "saved term"
        or not replica.attributes  # a node that is down may have only its storage
        or name in replica.display.fields  # ``__display__`` may name a value that is only in storage
    )
    if value is MISSING and may_be_saved:
        return replica.storage.get(name, MISSING)
    return value


def _assumed_declaration(field: Field, first_index: int | None) -> Field:
    """Adapt `field` for a node that has not declared it, and whose commit index is therefore unknown.

    `field` is another node's declaration or, if there is none, a layout that ``replica_fields`` has guessed.
    """
    first_index = field.first_index if first_index is None else first_index
    return field._replace(first_index=first_index, commit_index=None)


def conventional_first_index(name: str, replica: Replica) -> int | None:
    """Find the index of a log's first entry by a naming convention: for "log", it is ``log_first_index``.

    For "raft.log", look in the ``raft`` object, and then in the node itself. Finally, look in the messages
    that the node stores: a Raft snapshot is such a message, and it knows where the compacted log starts.
    """
    *owner_path, attribute = name.split(".")
    index_name = f"{attribute.lstrip('_')}_first_index"
    state = {**replica.storage, **replica.attributes}
    candidates = [
        lookup(state, (*owner_path, index_name)),
        state.get(f"{name}_first_index"),
        state.get(index_name),
    ]
    candidates += [getattr(value, index_name, None) for value in state.values() if is_message(value)]
    return next((index for index in candidates if type(index) is int), None)


def _row_label(node: str, replica: Replica) -> str:
    if replica.status == "up":
        return node
    if replica.status == "down" and replica.attributes:
        return f"{node} (before its crash)"
    return f"{node} ({replica.status})"
