"""For lab authors: run demonstrations on a learner's code.

A *demonstration* is an experiment in a notebook, whose outcome the learner predicts first. It may reach an
unwritten exercise. The cell then shows a notice, not an error.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from labkit.course.files.lab_package import lab_package as lab_package
from labkit.course.study.guesses import NotAnOption
from labkit.course.study.predictions import reveal
from labkit.course.study.scripted_runs import Scripted as Scripted
from labkit.course.study.scripted_runs import Step as Step
from labkit.course.study.scripted_runs import scripted as scripted
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import Unwritten

Outcome = tuple[str, str]
"""A demonstration's result: the key of the matching multiple-choice option, and a sentence of evidence."""


def reveal_from(key: str, demo: Callable[[], Outcome]) -> Any:
    """Run `demo`, and show its outcome next to the learner's prediction for question `key`."""
    try:
        return reveal(key, *demo())
    except Unwritten as missing:
        stops.report(str(missing))
        print(f"No result yet: {missing}")
        return None


@contextmanager
def your_code() -> Iterator[None]:
    """Run a block that calls your answers. If an exercise is unwritten, the cell's output names it."""
    try:
        yield
    except (NotImplementedError, Unwritten) as error:
        stops.report(str(error))
    except NotAnOption:  # reveal() raises this if buggy code produces an outcome that is not an option
        print("Your code produced a result that is not among the options. Pass the check above first.")
