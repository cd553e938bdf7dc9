"""Call a learner's nodes, which may be in another process.

Read ``handle``, then ``program``, which creates handles. ``schedule_step`` is a step that a replay can
repeat. ``clock_dependence`` tests a node's use of ``time``, and ``stops`` notes why a run has ended early.
"""
