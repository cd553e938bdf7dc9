"""Parsers for history files, and the command ``labkit check-history`` (see docs/histories.md).

`text` decodes a file, and `reading` picks the parser for its format: `json_events`, `spreadsheet`, `edn` or
`jepsen_text`. Each parser yields events such as ``{"process": 1, "type": "invoke", "f": "write", "value":
3}``, which `recording` pairs into operations. `judge` orders the events and calls the checker that `levels`
selects.
"""

from labkit.consistency.formats.command import main
from labkit.consistency.formats.event_fields import BadInput
from labkit.consistency.formats.reading import read_history

__all__ = ["BadInput", "main", "read_history"]
