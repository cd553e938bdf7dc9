"""The test framework behind checks: unit tests, randomized testing, model checking and verdicts.

A *program* consists of the learner's node classes and functions. A *check* tests one property of a program by
driving single nodes (``node_harness``, ``model_based_test``) or a whole system (``walks``, ``scenarios``,
``model_check``). A violation is shrunk to a small counterexample and raised as ``CheckViolation``, which
``verdict.run_check`` turns into a ``Verdict``.
"""
