"""Show a node's attributes or storage in the debugger widget, as a tree of values that the user can expand.

The browser gets the tree as a flat list of rows. Each value is identified by its *path*. For example,
``self.votes = {"n2": True}`` has a row for the path ``("votes",)`` and, once that is expanded, an indented
row for ``("votes", "n2")``.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, NamedTuple

from labkit.debugger.cursor import Cursor
from labkit.debugger.view_data import CallbackId, TreeRow
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.state.declaration import LOG
from labkit.support.state.diff import subscript
from labkit.support.state.text import text
from labkit.support.state.values import Path, parts_of

MAX_ENTRIES = 100
"""An expanded value shows only its last *parts*: a container's items, or an object's fields."""
VALUE_LENGTH = 140
EXPANDED_VALUE_LENGTH = 12_000


class _RowKey(NamedTuple):
    node: NodeId
    is_storage: bool
    path: Path


class TreeMemory:
    """The expanded rows and the texts of the values, which a widget's trees keep between renderings."""

    def __init__(self) -> None:
        self.expanded: set[_RowKey] = set()
        self._texts: dict[int, tuple[object, str]] = {}
        self._earlier_texts = self._texts

    def toggle(self, key: _RowKey) -> None:
        """Expand or collapse a row."""
        self.expanded ^= {key}

    def begin_rendering(self) -> None:
        """Forget the texts that the latest rendering did not use."""
        self._earlier_texts = self._texts
        self._texts = {}

    def text_of(self, value: object) -> str:
        """Format a value. Snapshots share the values that a step leaves unchanged, so reuse their texts."""
        if id(value) in self._earlier_texts:
            _, formatted = self._earlier_texts[id(value)]
        else:
            formatted = text(value, VALUE_LENGTH)
        self._texts[id(value)] = value, formatted  # holding the value keeps its id unique
        return formatted


class StateTree:
    """A node's attributes or storage at the cursor's step.

    `register_callback` takes the function that a click should call, and returns an id for the browser.
    """

    def __init__(
        self,
        cursor: Cursor,
        node: NodeId,
        memory: TreeMemory,
        register_callback: Callable[[Callable[[], object]], CallbackId],
        *,
        is_storage: bool,
    ) -> None:
        self._cursor = cursor
        self._node = node
        self._memory = memory
        self._register_callback = register_callback
        self._is_storage = is_storage
        self._changed_paths = self._find_changed_paths()

    def _find_changed_paths(self) -> set[Path]:
        """Return the paths of the values that the step changed, and of the values that contain them."""
        step = self._cursor.step
        if step.node != self._node:
            return set()
        changes = step.storage_changes if self._is_storage else step.changes
        paths = set()
        for change in changes:
            for length in range(1, len(change.path) + 1):
                paths.add(change.path[:length])
        return paths

    def rows(self, path: Path, label: str, value: Any) -> Iterator[TreeRow]:
        """Yield the row for `value`. If that row is expanded, also yield rows for the nested values."""
        key = _RowKey(self._node, self._is_storage, path)
        is_expanded = key in self._memory.expanded
        has_parts = _has_parts(value)
        short_text = self._memory.text_of(value)
        parts = list(parts_of(value).items()) if is_expanded and has_parts else []

        is_truncated = "…" in short_text
        can_expand = has_parts or is_truncated
        toggle = partial(self._memory.toggle, key)
        go_to_last_change = partial(self._cursor.last_change, self._node, *path, storage=self._is_storage)
        yield {
            "key": f"{self._node} {self._is_storage} {path!r}",
            "name": label,
            "depth": len(path) - 1,
            "value": _expanded_text(value, len(parts)) if is_expanded else short_text,
            "isChanged": path in self._changed_paths,
            "isOpen": is_expanded,
            "toggle": self._register_callback(toggle) if can_expand else None,
            "history": self._register_callback(go_to_last_change),
        }

        for part_key, part in parts[-MAX_ENTRIES:]:
            yield from self.rows((*path, part_key), self._part_label(path, value, part_key), part)

    def _part_label(self, path: Path, container: Any, key: Any) -> str:
        """Label a log's entry with its log index, and any other part as Python would access it."""
        if isinstance(container, list | tuple) and type(key) is int:
            first_index = self._first_log_index(path)
            if first_index is not None:
                return f"index {first_index + key}"
        return subscript(container, key)

    def _first_log_index(self, path: Path) -> int | None:
        """Return the first index of the log at `path`, or None if the node declares no log there."""
        state = self._cursor.timeline.state(self._node, self._cursor.position)
        for field in state.display.fields.values():
            if field.kind == LOG and field.path == path:
                return field.first_index
        return None


def _has_parts(value: Any) -> bool:
    if type(value) in (dict, list, tuple):  # quicker than listing the parts
        return bool(value)
    return bool(parts_of(value))


def _expanded_text(value: Any, part_count: int) -> str:
    """Count a value's parts, which get their own rows. A value without parts is shown at length."""
    if not part_count:
        return text(value, EXPANDED_VALUE_LENGTH)
    count = counted(part_count, "item")
    if part_count > MAX_ENTRIES:
        return f"{count}, the last {MAX_ENTRIES} shown"
    return count
