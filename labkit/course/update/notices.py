"""The messages that an update shows to the learner."""

import shlex
from pathlib import Path
from typing import NamedTuple


class Notice(NamedTuple):
    """A message for the learner. Routine notices may be summarised; all others are always shown."""

    text: str
    routine: bool = False
    backed_up: bool = False
    """Whether the message is about a notebook that was backed up and then changed."""


def fresh_command(notebook: Path) -> str:
    """The command that replaces a notebook with a fresh copy."""
    return f"labkit lab --fresh {shlex.quote(str(notebook))}"
