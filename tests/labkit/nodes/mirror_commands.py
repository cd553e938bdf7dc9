"""Add a statement to lab 91's program, for the commands that check it."""

from tests.testkit.mirror import line_of
from tests.testkit.mirror_modules import with_addition

CHECK = "-m", "labkit", "check", "91.1", "--budget", "small"
HAND_IN = "-m", "labkit", "hand-in", "91", "--budget", "small"


def save(lab, statement, top=""):
    """Save the program with `statement` in a function that a handler calls, and return its place."""
    files = with_addition(statement, top)
    for name, text in files.items():
        (lab.lab.folder / name).write_text(text)
    return f"accounts.py, line {line_of(files['accounts.py'], top.strip() or statement)}"
