"""Rules of style stop the build of the course's labs, and are warnings in an instructor's own."""

import json

import pytest

from grading.content.lint import SourceError, read_checked
from labkit import hint
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401

pytestmark = pytest.mark.slow
UNCONVENTIONAL = {
    '    """Twice `number`."""\n': ("", "exercise 90.2 has no docstring"),
    "# - Two times.\n": ("", "2 hints; write 3"),
    "# ## All together": ("# # All together", "a notebook needs exactly one title"),
    "# %% [markdown]\n# ## All": ("# %% run\n# ## All", "4 code cells in a row"),
    "from given import *": ("\n".join(f"x{n} = {n}" for n in range(30)), "this code cell has 31 lines"),
    "# %% hints=90.2": ("# %% [markdown]", "exercise 90.2 has no hints"),
    "# # ": ("# ", "a notebook needs exactly one title"),
}


def edited_source(instructor, old, new):
    source = instructor.lab.own / "source.py"
    assert source.read_text().count(old) == 1
    source.write_text(source.read_text().replace(old, new))
    return source


@pytest.mark.parametrize("old", UNCONVENTIONAL)
def test_an_own_lab_is_built_handed_out_and_graded(instructor, old):
    new, sentence = UNCONVENTIONAL[old]
    edited_source(instructor, old, new + "\nfrom given import *" * (old == "from given import *"))
    edits = ["--reworded", "90.2"] if "docstring" in sentence else []
    printed = instructor.run("build", "90", *edits)
    assert sentence.replace("31", "32") in printed
    assert "Warning: " in printed
    instructor.run("handout", "handout", "--labs", "90")
    instructor.submit("ada", **SOLVED)
    instructor.grade()
    assert instructor.scores() == {"ada": 6}


@pytest.mark.parametrize("old", UNCONVENTIONAL)
def test_a_lab_below_40_is_refused(instructor, old):
    new, sentence = UNCONVENTIONAL[old]
    text = edited_source(instructor, old, new).read_text().replace("90.", "39.")
    write_files("39_tiny", {"source.py": text})
    with pytest.raises(SourceError, match=sentence.replace("90.", "39.")):
        read_checked([instructor.lab.lab.root.parent / "class/39_tiny/source.py"])


def test_a_fourth_hint_is_shown(instructor, monkeypatch):
    folder = instructor.lab.lab.folder
    (folder / "hints.json").write_text(json.dumps({"90.2": ["a", "b", "c", "the fourth"]}))
    monkeypatch.chdir(folder)
    monkeypatch.setenv("LABKIT_STRICT", "0")
    assert "Hint 4\n  the fourth" in str(hint("90.2", 4))
