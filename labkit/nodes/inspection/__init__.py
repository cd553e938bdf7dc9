"""Look into a learner's nodes and their code, without changing them.

- State: ``views`` for a lab's check; otherwise ``observation``, ``node_copy`` and ``attribute_reads``, or
  ``containers`` on a cluster. Copies are made with ``recipes`` and ``constants``.
- Code: ``node_code`` finds what a class can reach, ``lint`` examines that, and ``clock_references`` gives it
  the simulated clock.
- Text: ``tracebacks`` and ``object_text``.
"""
