"""Run the checks on one submission, and award points.

Read ``grade`` first. ``work`` builds each question's program with ``answer_selection``, ``examiner`` runs its
checks, and ``scoring`` and ``flags`` interpret the verdicts. ``leaks`` keeps reference solutions out of the
feedback, and ``newer_python`` finds the work that this Python cannot grade.
"""
