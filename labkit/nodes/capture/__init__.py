"""Observe a running node: its state, its output and its costs.

- State: read ``node_state``, then ``node_display`` and ``given_code``. ``observed_state`` is for real
  clusters. ``labkit.support.state`` defines snapshots and displays.
- Output: ``print_capture`` records it, and ``printing`` truncates it for reports.
- For labs: ``instrumentation`` edits a handler's effects, and ``scorecard`` compares a project's costs.
"""
