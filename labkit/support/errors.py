"""The error for a problem with the course, as opposed to the learner's code."""


class CourseError(Exception):
    """Raised if course files are missing or unusable. The message explains how to fix the problem."""

    def _render_traceback_(self) -> list[str]:
        """Make IPython show only the message, because the kit's frames do not help the learner."""
        return [str(self)]
