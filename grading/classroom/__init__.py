"""Grade a class: find the submissions, run the checks, apply the course policy and write the results.

- A *submission* is one student's work on one lab. Its *assignment* is the lab's folder, such as "09_raft".
- Its *origin* is the metadata from ``collect``: the student's identifiers, and warnings.
- A *version* is the submission as one run of ``collect`` found it. Only one version counts.
- A *record* is one student's result for one lab.
- A *flag* is a message that asks the instructor to review a record. Some variables call it a ``doubt``.
- The *roster* is the class list.
- A lab's *weights* are its optional notebooks and changed points. Its *scale* multiplies all its points.
- The *policy* is the due dates, extensions, slip days and manual points in ``course.toml``.
- *Slip days* are a student's allowance of penalty-free late days.
- Manual points are an *override*, which replaces a question's points, or an *adjustment* to the total.
- An *item*, such as an oral check, is graded by hand. A *marker* enters its *mark* in a CSV *mark sheet*.

Other terms are defined in ``labkit.course``, ``labkit.loading``, ``labkit.testing`` and ``grading.lms``.

Read ``command``, ``class_run`` and ``workers`` first. A submission then passes through ``reading``,
``examining`` and ``adjusting``, and ``report`` writes the tables. They build on ``records``,
``configuration`` and ``people``. Other commands load the finished grades through ``results``.
``check_columns`` gives each check its column in ``grades.csv``.
``reference_grade`` grades a lab's own solutions.
"""
