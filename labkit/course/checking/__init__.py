"""Run checks on the learner's program, and replay or debug their failures.

- A *job* selects the checks to run, and holds the bundle.
- A *suite* is a loaded job: the program with its checks.
- An *executor* runs a suite: in this process, or in worker processes.

Read ``check``, ``attempts``, ``suite`` and ``runner``, then ``workers`` for parallel checks. ``blame``,
``slips``, ``answer_calls``, ``reruns``, ``failures`` and ``debugging`` deal with a failure. ``milestones`` is
the entry point for projects.
"""
