"""Detect the format of a history file, and read it into a `History` and its model."""

import re
from collections.abc import Iterator
from itertools import chain, islice
from pathlib import Path
from typing import Any

from labkit.consistency.formats.byte_strings import BYTES_DECLARATION, with_byte_strings
from labkit.consistency.formats.calls import CALLS, INITIAL_STATE_VALIDATORS
from labkit.consistency.formats.edn import edn_events
from labkit.consistency.formats.event_fields import BadInput, Entry, short_json
from labkit.consistency.formats.independent import SAMPLE_SIZE, has_independent_keys
from labkit.consistency.formats.jepsen_text import LOG, jepsen_events
from labkit.consistency.formats.json_events import json_events
from labkit.consistency.formats.lines import CLIENT_EVENT, PORCUPINE
from labkit.consistency.formats.ordering import is_concatenated, time_order
from labkit.consistency.formats.recording import HistoryBuilder
from labkit.consistency.formats.spreadsheet import csv_events, find_header
from labkit.consistency.formats.text import read_text
from labkit.consistency.models import KeyValueWithLengths, Model
from labkit.nodes.history import History
from labkit.support.interpreter.garbage_collection import gc_disabled

ABSENT: Any = object()
"""Stands for an initial state that was not specified, since None is a valid state."""
FORMATS = "JSON, CSV with a header, EDN, and Jepsen's history.txt and logs"
DETECTION_CHARACTERS = 100_000  # how far into the file to look for the first event of a history.txt
# A map whose first key is a keyword, after any white space, opening brackets, comments and tags.
EDN_START = re.compile(r"(?>(?:[\s\[(]+|;.*|#[a-zA-Z][\w./-]*)*)\{\s*:")
# An object, an empty array or an empty file.
JSON_START = re.compile(r"[\s\[]*+(?:[{\]]|\Z)")


@gc_disabled()
def read_history(path: Path, model: str, initial: Any = ABSENT) -> tuple[History, Model | None]:
    """Read a history file, and return the history and an instance of the model named `model`.

    Raise `BadInput` if the file is invalid. The message includes the line number where possible.

    For transactions, the model is None, because the ``isolation`` checker needs no model. Concatenated client
    logs are merged by time.

    `initial` is each object's initial state; for kv, a dict gives one value per key. In Porcupine's logs, a
    key that was never written reads as "".
    """
    builder, specification = read_events(path, model, initial)
    event_order = time_order(builder) if is_concatenated(builder) else None
    return builder.build(event_order), specification


@gc_disabled()
def read_events(
    path: Path, model: str, initial: Any = ABSENT, *, independent_keys: bool = False
) -> tuple[HistoryBuilder, Model | None]:
    """Like `read_history`, but return the builder, which also stores each event's line number and time.

    `independent_keys` says that each value is a ``[key, value]`` pair. By default, this is detected.
    """
    text = read_text(path)
    events = _events(text)
    sample = list(islice(events, SAMPLE_SIZE))
    builder = HistoryBuilder(
        model,
        independent_keys=independent_keys or has_independent_keys((event for _, event in sample), model),
        ticks_per_us=1000 if EDN_START.match(text) else 1,  # Jepsen's timestamps are in nanoseconds
    )

    has_bytes = any(BYTES_DECLARATION.items() <= first.items() for _, first in sample[:1])
    for line, event in chain(sample, events):
        try:
            builder.add(with_byte_strings(event) if has_bytes else event, line)
        except BadInput as error:
            raise BadInput(f"line {line}: {error}") from None

    if initial is ABSENT and model == "kv" and PORCUPINE.match(text.lstrip()):
        initial = ""
    if builder.has_lengths:
        return builder, KeyValueWithLengths(None if initial is ABSENT else initial)
    return builder, _model(model, initial)


def _events(text: str) -> Iterator[tuple[int, Entry]]:
    """Detect the format of `text`, and return its events with their line numbers."""
    if EDN_START.match(text):
        return edn_events(text)
    if JSON_START.match(text):
        return json_events(text)
    if header := find_header(text):
        header_line, delimiter = header
        return csv_events(text, header_line, delimiter)
    if LOG.search(text) or CLIENT_EVENT.search(text[:DETECTION_CHARACTERS]):
        return jepsen_events(text)

    content_start = len(text) - len(text.lstrip())
    line = text.count("\n", 0, content_start) + 1
    first_line = text.lstrip().partition("\n")[0]
    raise BadInput(f"line {line}: {short_json(first_line)} is in no known format; the formats are {FORMATS}")


def _model(name: str, initial: Any) -> Model | None:
    model_class, _ = CALLS[name]
    if model_class is None:
        if initial is not ABSENT:
            raise BadInput("transactions always start from empty lists; omit the initial state")
        return None
    if initial is ABSENT:
        return model_class()
    if name in INITIAL_STATE_VALIDATORS:
        is_valid, expected = INITIAL_STATE_VALIDATORS[name]
        if not is_valid(initial):
            raise BadInput(
                f"the initial state is {short_json(initial)}, but for a {name} it must be {expected}"
            )
    return model_class(initial)
