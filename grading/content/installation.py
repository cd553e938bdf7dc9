"""Check that an installed grader and the installed kit come from the same release."""

from importlib import metadata

from grading.content.course import ROOT
from labkit.course.files.location import PACKED
from labkit.support.errors import CourseError


def require_matching_kit() -> None:
    """Raise CourseError if the installed ``labkit`` and ``labkit-grader`` have different versions.

    They must match, because the grader's hidden checks import the public checks that ship with ``labkit``.
    """
    if ROOT != PACKED:  # the grader runs from a checkout, not from an installed package
        return
    kit = metadata.version("labkit")
    grader = metadata.version("labkit-grader")
    if kit != grader or not PACKED.is_dir():
        raise CourseError(
            f"labkit-grader {grader} needs the labkit package of the same release, but labkit {kit} is "
            "installed. Install both from the same URL or commit, in one pip command (see docs/grading.md)."
        )
