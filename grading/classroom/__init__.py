"""Grade a class: find the submissions, run the checks, apply the course policy and write the results.

A *question* is a graded unit, either an exercise (such as 1.2) or a *part* (1.A), which checks a notebook's
answers together. A *record* is one student's result for one lab. A *flag* is a message that asks the
instructor to review a record; some variables call a flag a ``doubt``. The *policy* is the set of due dates,
extensions, slip days and manual points in ``course.toml``.

*Slip days* are a student's allowance of penalty-free late days. Manual points are either an *override*, which
replaces one question's points, or an *adjustment*, which is added to the total. A submission's *origin* is
the metadata that ``collect`` found in the download from the learning management system (LMS).
"""
