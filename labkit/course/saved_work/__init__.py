"""``labkit check`` and ``labkit hand-in``: check a student's saved files, and package them for submission.

A *target* is an exercise, part or milestone, with its checks and the code that they test.

Reading order:

1. Both commands find the student's files with ``work_folder``, choose among them with ``hand_in_notebooks``
   and ``notebook_file``, and check them without a kernel through ``saved``.
2. ``check`` handles the options of ``labkit check``. ``check_targets`` and ``file_targets`` build its
   targets, and ``check_run`` and ``seed_sweep`` run them. ``own_raft`` puts lab 25 under lab 26.
3. ``hand_in`` writes the submission ZIP, and ``hand_in_checks`` checks it as the grader will see it.
"""
