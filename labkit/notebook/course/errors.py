"""The error for a problem with the course, as opposed to the learner's code."""

from __future__ import annotations


class CourseError(Exception):
    """Raised if course files are missing or unusable. The message explains how to fix the problem."""
