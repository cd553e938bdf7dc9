"""Test a system in batches of seeded runs, and reduce a failing run to a small counterexample.

A failing schedule is shrunk by ``reports.shrinking``. A timed run can be *minimized*: repeated without the
faults and operations that its failure does not need. Two runs that fail in the same way have the same
*signature*.

Reading order:

1. Choosing the seeds: ``experiments``.
2. Untimed runs: ``random_walks``, ``schedule_failure``.
3. Timed runs: ``simulation_testing``, ``timed``, ``timed_scenario``.
4. Their failures: ``timed_failure``, ``minimize``, ``omission_policy``, ``timed_report``.
5. Runs on real processes: ``options``, ``real_runs``, ``real_failure``.
6. Whether a learner's own test has tested anything: ``coverage``, ``own_scenarios``.
"""
