"""Phrases that one module writes into a message and another one recognizes.

Messages cross process boundaries and are saved as plain text. Both sides use these constants, so rewording
a phrase here cannot change behaviour.
"""

import re
from string import Formatter

NOT_WRITTEN = "not written yet"
WAITS_FOR = "waits for"
NO_FUNCTION = "there is no function"
SEARCH_SKIPPED = "model checking skipped"
SENDS = "sends"

# The labels of the rows in a counterexample's summary.
MINIMIZED, FAULTS, LAST_PROGRESS, FINAL_STATE = "minimized", "faults", "last progress", "final state"

FRAME = "  {file}, line {line}, in {function}"
"""The template for the start of a traceback line. Saved counterexamples contain lines in this format."""


def pattern_of(template: str, **fields: str) -> str:
    """Build a regular expression that matches ``template.format(...)``, from a pattern for each field.

    >>> re.fullmatch(pattern_of("{name}() blocks", name="(.+)"), "sleep() blocks")[1]
    'sleep'
    """
    parts = Formatter().parse(template)
    return "".join(re.escape(text) + (fields[name] if name else "") for text, name, _, _ in parts)
