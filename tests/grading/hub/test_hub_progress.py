"""The commands of docs/hub.md show who is stuck before a deadline, and change nothing else."""

import re
import shlex
from pathlib import Path

import pytest

from grading.content.course import ROOT
from tests.testkit.instructor import FORGETFUL, LAB, SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.updates import snapshot

PAGE = (ROOT / "docs/hub.md").read_text(encoding="utf-8")
RECIPE = re.search(r"(?s)### See who is stuck.*?```\n(.*?)```", PAGE)[1]


@pytest.mark.slow
def test_the_overview_of_saved_notebooks_shows_who_is_stuck(instructor):
    def save(student, answers):
        notebook = f"distributed-systems/labs/{LAB}/{LAB}.ipynb"
        markers = dict.fromkeys((".bashrc", "distributed-systems/.labkit/lock"), "")
        write_files(f"home/{student}", {**markers, notebook: instructor.notebook(**answers)})

    def look():
        printed = ""
        for line in RECIPE.replace("/home", "home").replace("04", "90").splitlines():
            _, command, *options = shlex.split(line)
            printed += instructor.run(command, *options, *(["--host", "local"] if command == "grade" else []))
        return printed

    write_files(
        ".",
        {"course.toml": '[grading]\nroster = "class.csv"\n', "class.csv": "Username\nada\nbob\ncyd\ndee\n"},
    )
    for student, answers in (("ada", SOLVED), ("bob", SOLVED | {"ex1": FORGETFUL}), ("cyd", {})):
        save(student, answers)
    homes, printed = snapshot(Path("home")), look()
    assert (f"ada/{LAB}: 6 of 6" in printed, f"bob/{LAB}: 6 of 6" in printed) == (True, False)
    not_started = Path("progress/grades/overview.html").read_text().partition("<h3>Not started")[2]
    assert [student for student in ("ada", "bob", "cyd", "dee") if f">{student}<" in not_started] == [
        "cyd",
        "dee",
    ]
    assert snapshot(Path("home")) == homes
    assert {path.name for path in Path().iterdir()} == {"course.toml", "class.csv", "home", "progress"}
    save("bob", SOLVED)
    assert "1 graded, 2 unchanged" in look()
