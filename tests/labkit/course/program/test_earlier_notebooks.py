"""A later notebook's check uses the saved earlier notebooks, as the grader does, and not stored copies."""

import json

import pytest

from tests.labkit.course.first_lab import course  # noqa: F401
from tests.labkit.course.open_notebooks import opened  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401

pytestmark = pytest.mark.slow
FIRST, SECOND = "09a_election.ipynb", "09b_log.ipynb"
HELPER = "def helper():\n    pass"
BROKEN = "def helper():\n    raise KeyError('a mistake')"
EDITED = "exercise 9.1, or a helper of it, differs in your saved notebook"


def put(notebook, id, source, *, before="ex-09-1"):
    """Save a new cell above `before`, or else at the end. It replaces any cell with the same id."""
    content = json.loads(notebook.path.read_bytes())
    cells = content["cells"] = [cell for cell in content["cells"] if cell["id"] != id]
    index = [cell["id"] for cell in cells].index(before) if before else len(cells)
    cells.insert(index, {"id": id, "cell_type": "code", "metadata": {}, "source": source})
    notebook.path.write_text(json.dumps(content))


def add_lines(notebook, id, lines):
    """Append lines to a cell, and save the notebook."""
    content = json.loads(notebook.path.read_bytes())
    (cell,) = (cell for cell in content["cells"] if cell["id"] == id)
    cell["source"] = f"{''.join(cell['source']).rstrip()}\n{lines}"
    notebook.path.write_text(json.dumps(content))


@pytest.fixture
def first(opened, shell):
    """Notebook 09a after 9.1 has passed. The shell is in 09b, whose 9.5 calls two of its helpers."""
    first = opened(FIRST)
    first.write("9.1", "9.2", "9.3", "9.4")
    put(first, "mine", HELPER)
    add_lines(first, "ex-09-1", "def first_helper():\n    pass")
    assert shell.run('check("9.1")', "check-09-1")[0] == "✓"
    second = opened(SECOND)
    second.write("9.5")
    content = json.loads(second.path.read_bytes())
    (cell,) = (cell for cell in content["cells"] if cell["id"] == "ex-09-5")
    head, quotes, body = cell["source"].rpartition('"""\n')
    cell["source"] = f"{head}{quotes}    helper(), first_helper()\n{body}"
    second.path.write_text(json.dumps(content))
    assert checked(shell)[0] in "✓◐"
    return first


def checked(shell):
    return shell.run('check("9.5")', "check-09-5")


def test_an_edited_helper_counts_until_it_is_restored(first, shell):
    put(first, "mine", BROKEN)
    assert (checked(shell)[0], "a mistake" in checked(shell)) == ("✗", True)
    put(first, "mine", HELPER)
    assert checked(shell)[0] in "✓◐"


def test_an_edited_answer_counts_and_is_named(first, shell):
    first.write("9.1")  # this removes ``first_helper`` from its cell
    assert (checked(shell)[0], EDITED in checked(shell)) == ("✗", True)


def test_a_helper_that_was_added_after_the_pass_counts(first, shell):
    put(first, "new", "from math import pi")
    put(first, "mine", "def helper():\n    return pi")
    assert checked(shell)[0] in "✓◐"


def test_an_experiment_below_the_last_check_does_no_harm(first, shell):
    put(first, "draft", BROKEN, before=None)
    add_lines(first, "ex-09-1", "@exercise('9.1')\ndef extra():\n    helper()")
    assert checked(shell)[0] in "✓◐"


def test_a_correction_below_the_last_check_counts(first, shell):
    put(first, "mine", BROKEN)
    put(first, "correction", HELPER, before=None)
    add_lines(first, "ex-09-1", "@exercise('9.1')\ndef extra():\n    helper()")
    assert (checked(shell)[0] in "✓◐", "relies on a change to helper" in checked(shell)) == (True, True)


def test_an_answer_that_passed_but_is_not_saved_yet_is_still_used(opened, shell):
    first = opened(FIRST)
    first.write("9.1", "9.2", "9.3")
    without_the_last = first.path.read_bytes()
    first.write("9.4")
    assert shell.run('check("9.4")', "check-09-4")[0] == "✓"
    first.path.write_bytes(without_the_last)
    opened(SECOND).write("9.5", "9.6", "9.7", "9.8", "9.9")
    assert shell.run('check("9.L")', "check-09-L")[0] == "✓"
