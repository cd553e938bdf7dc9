"""Format a value for display, in reports, diagrams, the debugger and the cluster panel.

>>> print(readable(list(range(100)), 26))  # any value, within a limit
[0, 1, … 96 more, 98, 99]
>>> print(brief("not found"))  # for a sentence or a table cell, without needless quotes
not found
>>> print(comma_separated(["a", "b"], 20))  # without brackets
'a', 'b'
>>> print(cut("abcdefghijklmnop", 9))  # a string that is already formatted
abcd…mnop

Unlike ``repr``, which checks measure and compare, this text is only for reading.

Read ``fitting`` first. It formats ``atoms``, the values that are shown in one piece, and ``groups``, the
containers and records. ``styles`` wraps it, ``strings`` shortens finished text, and ``limits`` has the sizes.
"""

from labkit.support.state.text.atoms import UNNAMED, short_form_of
from labkit.support.state.text.fitting import fits, ordered, readable
from labkit.support.state.text.groups import POSITIONAL_MAX
from labkit.support.state.text.limits import LEVELS_MAX, MESSAGE_MAX, SHORT_MAX, UNLIMITED, VALUE_MAX
from labkit.support.state.text.strings import cut, cut_message, printable
from labkit.support.state.text.styles import brief, comma_separated, text

__all__ = [
    "LEVELS_MAX",
    "MESSAGE_MAX",
    "POSITIONAL_MAX",
    "SHORT_MAX",
    "UNLIMITED",
    "UNNAMED",
    "VALUE_MAX",
    "brief",
    "comma_separated",
    "cut",
    "cut_message",
    "fits",
    "ordered",
    "printable",
    "readable",
    "short_form_of",
    "text",
]
