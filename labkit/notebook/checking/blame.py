"""Fault localization: find the exercise that makes a check of the whole system fail.

An answer may pass its exercise's checks and still break the system. Each of the learner's answers is replaced
in turn by its reference solution, and the first replacement that makes the check pass identifies the
exercise. An exercise is reported only if the solutions are available and a single replacement is enough.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from labkit.loading.bundle import Bundle
from labkit.notebook.course.cells import answered_in
from labkit.notebook.course.lab import Lab
from labkit.notebook.program.answers import course_answer


def at_fault(lab: Lab, bundle: Bundle, passes: Callable[[Bundle], bool]) -> str:
    """Return the exercise whose reference solution makes `passes` true, or "" if there is none."""
    for place, section in enumerate(bundle.sections):
        for exercise in answered_in(section.source):
            if text := course_answer(lab, exercise):
                sections = list(bundle.sections)
                sections[place] = replace(section, source=text)
                if passes(replace(bundle, sections=tuple(sections))):
                    return exercise
    return ""
