"""Read a counterexample's file, and say what to do if it is missing or damaged."""

import json
from pathlib import Path
from typing import Any

from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import NotUnicode, read_text


def read_counterexample(path: Path, program: LocalProgram) -> Counterexample:
    """Load a counterexample, and decode its messages with the message classes of `program`."""
    raw = read_json(path)
    try:
        example = Counterexample.from_encoded(raw, program.classes)
    except ValueError:
        is_simulation = isinstance(raw, dict) and is_timed(raw.get("setup"))
        if not is_simulation:
            raise
        # A message class has changed. Drop the stored steps: a simulation can be rerun from its seed alone.
        without_steps = raw | {"steps": [], "results": [], "leaders": [], "labels": []}
        example = Counterexample.from_encoded(without_steps, program.classes)
    if not isinstance(example.setup, dict) or not isinstance(example.seed, str):
        raise CourseError(f"{path} is damaged; download it again, or run the check to get a new one")
    return example


def is_timed(setup: object) -> bool:
    """Whether a counterexample's `setup` describes a simulation in virtual time, and not a list of steps."""
    return isinstance(setup, dict) and setup.get("kind") == "run"


def read_json(path: Path) -> Any:
    try:
        return json.loads(read_text(path))
    except FileNotFoundError:
        raise CourseError(
            f"counterexample {path.name!r} was not found in {path.absolute().parent}. "
            "If it came with your feedback, upload it to that folder, or give its path. "
            "If it is from a check that you ran, run the check again to get a new one."
        ) from None
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from None
    except NotUnicode as error:
        raise CourseError(str(error)) from None
    except ValueError:
        raise CourseError(f"{path} is not a counterexample file: it is not valid JSON") from None
