"""The display of node state, shared by reports, the debugger and the cluster panel.

``values`` takes a typed snapshot, ``text`` formats it, and ``diff`` compares two snapshots. A node declares
its important fields through ``declaration``. ``replicas`` puts several nodes side by side in ``tables``, and
``conflicts`` finds the values that violate an invariant. No verdict depends on this package.
"""
