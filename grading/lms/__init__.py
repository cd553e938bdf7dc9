"""Learning management system (LMS) integration: import submissions and export grades.

A *service* is an LMS or a similar system, such as Canvas or Gradescope. A *download* is the archive or folder
of submissions that the instructor exports from a service. An *upload* is one file in a download, attributed
to a student. A *doubt* is a warning that flags a grade for review. An *origin* holds a submission's metadata:
its service, the student's identifiers and any doubts.
"""
