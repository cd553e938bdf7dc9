"""The placeholders that replace an exercise's solutions in a student's notebook."""

import re

from grading.content.source_cells import SourceCell

TWO_FUNCTIONS = """\
def encode(value):
    # STUB: encode the value
    # BEGIN SOLUTION
    return str(value)
    # END SOLUTION

def decode(text):
    # BEGIN SOLUTION
    return int(text)
    # END SOLUTION
"""


def test_a_stub_message_applies_only_to_the_next_placeholder() -> None:
    released = SourceCell("exercise", "90.1", TWO_FUNCTIONS, 1).released
    assert re.findall(r'"Exercise 90.1: (.+)"', released) == ["encode the value", "write it here"]
