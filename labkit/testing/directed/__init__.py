"""Directed testing: scenarios that inject each fault at a chosen moment, through a ``Driver``.

- A *rule* drops or holds the matching messages until it is *lifted* (switched off).
- A *monitor* checks invariants after every event.
- A *sweep* repeats a list of *phases*, such as [elect, replicate], with a fault at a different moment each
  time. After the fault, an *ending* requires progress.
- A *case* is one choice of fault, target and phase, such as "restart n1 during elect". Each of its
  *variants*, such as "after n1's second step", gets one run.

Read ``driver`` and ``scenario_runner`` first, with their helpers ``monitors``, ``message_selection`` and
``client_operations``. Then read ``series``, ``sweeps`` and ``sweep_runs``. ``uptime`` tells a check which
faults a period had.
"""
