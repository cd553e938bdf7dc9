"""The test framework behind checks: unit tests, randomized testing, model checking and verdicts.

A *program* consists of the learner's node classes and functions. A *check* tests one property of a program by
driving single nodes (``by_hand``, ``questions``) or a whole system (``portfolio``, ``orders``). A violation
is shrunk to a small counterexample and raised as ``Broken``, which ``verdict.run_check`` turns into a
``Verdict``.
"""
