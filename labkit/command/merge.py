"""Backward-compatible re-exports of the notebook merge in ``labkit.command.update``."""

from collections.abc import Iterable, Mapping, Sequence

from labkit.command.update.cells import DigestedCell as Known
from labkit.command.update.history import Digests
from labkit.command.update.merge import Merged
from labkit.command.update.merge import merge as merge_cells

__all__ = ["Known", "Merged", "merge"]


def merge(
    mine: Iterable[Known], new: Sequence[Known], laid: Mapping[str, str], history: Digests | None = None
) -> Merged:
    """Merge a notebook's cells, with the released names of the arguments."""
    return merge_cells(old=mine, new=new, base=laid, history=history)
