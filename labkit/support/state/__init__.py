"""The display of node state, shared by reports, the debugger and the cluster panel.

- A *snapshot* is a deep copy of a node's state. MISSING stands for an absent value.
- A node *declares* its important fields in its ``__display__`` method. The result is its *display*.
- A *conflict* is a value that violates an invariant.

``labkit.nodes`` defines the other terms. No verdict depends on this package. Read it in this order:

1. ``values`` takes a snapshot, ``text`` formats it, and ``declaration`` builds a display.
2. ``diff`` compares two snapshots, and ``state_change`` describes each difference.
3. ``replicas`` puts several nodes side by side, using ``replica_fields``, ``replica_rows``, ``keyed_table``
   and ``cells``. The result's types are in ``tables``, ``node_table`` and ``cell_notation``.
4. ``conflicts`` finds the cells to highlight, and ``mismatch`` compares an expected and an actual value.
"""
