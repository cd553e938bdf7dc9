"""The course declares the kit's interface version, in the form that installed kits read."""

from labkit.course.files.folder import lab_folders
from labkit.course.files.location import installed_course
from labkit.course.files.minimum_kit import (
    DECLARATION,
    INTERFACE_VERSION,
    OLDEST_INTERFACE,
    VERSION,
    kit_problem,
    missing_import,
)

ROOT = installed_course()


def test_the_course_declares_only_the_interface_version():
    assert (ROOT / DECLARATION).read_text() == f'all = "{INTERFACE_VERSION}"\n'
    assert VERSION.fullmatch(INTERFACE_VERSION)
    assert OLDEST_INTERFACE <= INTERFACE_VERSION
    assert kit_problem(ROOT) == ""


def test_no_lab_would_be_refused_outside_the_course():
    assert {lab.name: missing for lab in lab_folders(ROOT) if (missing := missing_import(lab))} == {}
