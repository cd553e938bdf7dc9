"""A small class with a late policy, for the tests of exports."""

from tests.testkit.instructor import SOLVED, write_files, write_zip

LATE = '[grading]\ntimezone = "Europe/Berlin"\n[late]\npercent_per_day = 10\n[labs.90]\ndue = 2027-02-01\n'
MOODLE = b"""\
Identifier,Full name,Grade,Maximum Grade,Grade can be changed,Last modified (submission),Feedback comments
Participant 15,Ada Okafor,1.00,6.00,Yes,"Wednesday, 3 February 2027, 8:15 PM",Please see me about 1.7.
Participant 16,Ben Berg,6.00,6.00,Yes,"Monday, 1 February 2027, 8:15 PM",- good start; -1 for style
"""
ADA, BEN = "okaforada_48001_9001_lab.ipynb", "bergben_48002_9002_lab"


def graded(instructor, settings, *names, options=()):
    write_files(".", {"course.toml": settings})
    files = {name: "%PDF" if name.endswith(".pdf") else instructor.notebook(**SOLVED) for name in names}
    instructor.run("collect", write_zip("d.zip", files), "--lab", "90", *options)
    return instructor.grade()


def grades(rows):
    """Return Ada's and Ben's grades in the last column of a Canvas import, with "" for no new grade."""
    by_id = {row[1]: row[-1] for row in rows[2:]}
    assert by_id.keys() <= {"48001", "48002"}
    return [by_id.get(id, "") for id in ("48001", "48002")]
