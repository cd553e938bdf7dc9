"""The test framework behind checks: unit tests, randomized testing, model checking and verdicts.

- A *check* is a function that tests one property of a program, such as "one vote per term". It passes by
  returning, and fails by raising ``CheckViolation``.
- A *verdict* is a check's result. Its *evidence* lists the tests that ran, as in "50 runs".
- A *trial* is the state of one execution of a check. ``trial()`` returns it; parameters call it `current`.
- A *budget*, such as "small", scales a check's number of runs. It is never measured in time.
- The *base seed* determines all of a trial's random choices. It is "public" in a notebook.
- A *scenario* is a function that scripts one simulated run.
- A *judge* examines a finished run, for example for linearizability, and returns a ``Violation`` or None.

``labkit.nodes``, ``loading``, ``runs``, ``reports`` and ``diagnosis`` define the other terms.

Reading order:

1. Running a check: ``verdict``, ``verdicts/``, ``classification``.
2. Testing one node: ``node_harness``, ``model_based_testing``.
3. Testing a system: ``seeded_runs/``, ``rules``, ``model_checking``, ``randomized_testing``, ``directed/``.
4. Testing a lab's program on real processes: ``cluster_tests``.
5. Repeating a failure for the debugger: ``reproduce``, ``saved_runs``.
"""
