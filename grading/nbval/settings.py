"""Find and read the settings of a pytest run."""

from dataclasses import replace
from pathlib import Path

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import read_settings, settings_above, settings_file


def settings_of(config: pytest.Config, course: Path, submissions: Path) -> tuple[Settings, Path]:
    """Return the settings that ``grade`` would use for `submissions`, and their file. Raises CourseError."""
    named = config.option.lab_settings
    file = Path(named) if named else settings_above([submissions])
    settings = read_settings(course, file=file)
    path = file or settings_file(course)
    return replace(settings, budget=config.option.lab_budget or settings.budget), path.absolute()
