"""Reduce a failed schedule to a short counterexample.

*Shrinking* deletes steps from a failing schedule, and replays the rest to see whether it still fails.
``labkit.nodes``, ``labkit.runs`` and ``labkit.reports`` define the other terms.

Read ``shrink``, then ``delta_debugging``, which chooses the deletions. For the report, ``annotated_replay``
describes the remaining steps, and ``replica_state`` compares the nodes' final states.
"""
