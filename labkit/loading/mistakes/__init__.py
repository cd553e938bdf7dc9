"""Find common mistakes in a learner's code: nondeterminism, shared state and blocking calls.

Start with ``class_mistakes``, which inspects node classes without running them.
``nondeterminism``, ``blocking`` and ``shared`` watch a lab's program while it runs, and ``own_nodes`` watches
the classes of a learner's own test. ``snapshots`` and ``references`` detect changes to objects. Unlike the
snapshots of ``labkit.support.state``, these are only compared, never shown.
"""
