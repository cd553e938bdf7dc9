"""Runs without a clock: random walks and replays.

Read ``world``, which performs steps, then ``experiment``, which replays a schedule, and ``explorer``, which
chooses a random one. ``continuation`` finishes a run without faults. ``timing_feasibility`` decides whether
a schedule could also occur in a timed run.
"""
