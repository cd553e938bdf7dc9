"""A test course for ``check`` and ``replay``, made from the new-lab template: a museum's visitor counter."""

from pathlib import Path

from grading.authoring.build import build
from grading.authoring.new import write_skeleton
from grading.content.course import open_lab
from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

SETUP = "from labkit import check, exercise, hint\nfrom given import *"
COUNT = "self.guests += 1"
SAVE = "self.storage.save(guests=self.guests)"
REPLY = "self.send(source, Inside(self.guests))"

MODEL_CHECK = """

def owners(event):
    if event.kind == "send" and isinstance(event.data, Inside):
        yield ("owner of number", event.data.guests), event.peer


@checks("5.M", "another system is correct")
def one_door(program):
    system = System.of(1, "Counter", client="Once", workload={"c1": [("enter",)]})
    model_check(program, system, Bounds(states_max=50), "one client", derive=[owners])


@checks("5.M", "numbers are unique in every order")
def two_doors(program):
    system = System.of(1, "Counter", client="Once", workload={"c1": [("enter",)], "c2": [("enter",)]})
    bounds = Bounds(restarts=1, cuts=True, within=lambda id, view: view.get("guests", 0) <= 2)
    model_check(program, system, bounds, "two clients", derive=[owners])


@checks("5.F", "numbers are unique across a crash")
def timed_facts(program):
    def play(run):
        run.at(15, run.crash, "n1").at(16, run.restart, "n1").run(1_000)

    scenarios(program, MUSEUM, play, runs=20, derive=[owners])
"""


def make_lab(root: Path) -> Lab:
    """Create lab 05 in a new course at `root`, with two extra groups of checks.

    Both groups require unique visitor numbers: 5.M by model checking, and 5.F by simulating a crash.
    """
    list(write_skeleton("05_museum", root))
    lab = open_lab("05", root)
    build(lab)
    with (lab.lab.folder / "checks.py").open("a", encoding="utf-8") as file:
        file.write(f"from labkit import Bounds, model_check\n{MODEL_CHECK}")
    # Add a client that ignores replies, because the model checker may deliver a reply twice.
    with (lab.lab.folder / "given.py").open("a", encoding="utf-8") as file:
        file.write("\n\nclass Once(Door):\n    def on_message(self, source, message):\n        pass\n")
    return lab.lab


def answer(*lines: str) -> str:
    """Return the cell source for exercise 5.1, with `lines` as the function body."""
    return '@exercise("5.1", into=Counter)\ndef on_enter(self, source):\n    ' + "\n    ".join(lines)


def program(lab: Lab, *lines: str) -> Bundle:
    """Return a program whose answer to exercise 5.1 has `lines` as its function body."""
    return Bundle(lab.given_source, (Section("setup", SETUP), Section("exercise 5.1", answer(*lines))))


def reword(lab: Lab, old: str, new: str) -> None:
    """Replace a string in the lab's checks."""
    path = lab.folder / "checks.py"
    text = path.read_text(encoding="utf-8")
    assert old in text
    path.write_text(text.replace(old, new), encoding="utf-8")
