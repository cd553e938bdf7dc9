"""Test a learner's own classes: ``model_check``, ``walks``, ``scenarios`` and ``verify``.

Read ``experiments`` and ``verify``, which are the entry points, then ``own_test`` and ``direct``. A failure
is kept by ``reported_run``, ``saved_tests`` and ``import_source``, and opened by ``debugging``.
"""
