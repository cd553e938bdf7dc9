"""Choose each student's files from the uploads, and store them as submissions.

- A *batch* is the uploads of one download, with their lab.
- A *submitter* is a student or group, as the download names them. Its *authors* are the individual students.
- A *choice* is the files to grade for one student and lab.

Read ``collect`` first, then follow its steps:

1. ``batches`` identifies the notebooks.
2. ``owners``, ``authors`` and ``student_folders`` decide whose folder each file goes to.
3. ``staging`` and ``choice_rules`` make the choice.
4. ``delivery`` stores it, and ``history`` keeps the earlier attempts.

``ledger`` tracks every file for ``collect_report``. ``home_log`` records when home directories were
collected, and ``interruptions`` repairs what an interrupted run left.
"""
