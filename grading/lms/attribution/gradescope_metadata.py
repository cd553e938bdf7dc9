"""Read ``submission_metadata.yml``, which names the authors and times of a Gradescope export.

The file has an entry for each submission's folder. The bulky results are dropped before the YAML is parsed:

    submission_1234567:
      :submitters:
      - :name: Ada Lovelace
      :results:
        score: 17.5
"""

import io
import re
from collections.abc import Iterator
from typing import IO, Any

import yaml

from grading.lms.downloads.files import File
from labkit.support.errors import CourseError

BYTES_MAX = 1_000_000_000
KEPT_BYTES_MAX = 20_000_000
"""The limit on what remains without the autograder's results, and on one line."""
RESULTS = re.compile(rb"( +)['\"]?:(?:results|history)['\"]?:")
"""Matches the keys that hold the autograder's output for every attempt, which is most of the file."""
DOCUMENT_MARKERS = (b"---", b"...")
"""Gradescope may write these between two submissions."""
ADVICE = "Export the submissions again, or remove :results and :history from that file."
ADVICE_IF_NESTED = "Pass Gradescope's zip file itself to collect, or unpack it first."


def read_metadata(file: File) -> dict[str, Any]:
    """Return the entries by folder name. Raises CourseError if the file is unreadable or too large."""
    try:
        text = _read_without_results(file)
        try:
            entries = _load(text)
        except yaml.composer.ComposerError:  # an alias refers to a part that was dropped
            entries = _load(file.read())
    except (ValueError, yaml.YAMLError, RecursionError) as error:
        is_in_nested_archive = file.stream is None
        advice = ADVICE_IF_NESTED if is_in_nested_archive else ADVICE
        reason = " ".join(str(error).split())
        raise CourseError(f"{file.path} cannot be read: {reason}. {advice}") from None
    if not isinstance(entries, dict):
        raise CourseError(f"{file.path} does not list any submissions. Export them from Gradescope again.")
    return entries


def _read_without_results(file: File) -> bytes:
    """Read the file line by line, and leave out the autograder's output. Raises ValueError."""
    opened = file.stream(BYTES_MAX) if file.stream else io.BytesIO(file.read())
    text = bytearray()
    with opened as stream:
        for line in _without_results(stream):
            text += line
            if len(text) > KEPT_BYTES_MAX:
                raise ValueError(f"it has more than {KEPT_BYTES_MAX:,} bytes besides the results")
    return bytes(text)


def _load(text: bytes) -> Any:
    """Parse YAML with all values as strings, so that an ID such as 0123 is not read as octal."""
    return yaml.load(text, getattr(yaml, "CBaseLoader", yaml.BaseLoader))


def _without_results(stream: IO[bytes]) -> Iterator[bytes]:
    """Yield the lines outside the results. A key's value is indented further, or is a list at its level."""
    skipped_prefixes: tuple[bytes, ...] = ()
    while line := stream.readline(KEPT_BYTES_MAX + 1):
        if line.startswith(skipped_prefixes) and len(line) <= KEPT_BYTES_MAX:
            continue
        if key := RESULTS.match(line):
            indent = key[1]
            skipped_prefixes = (indent + b" ", indent + b"-", b"\n", b"\r")
        elif line.rstrip() not in DOCUMENT_MARKERS:
            skipped_prefixes = ()
            yield line
