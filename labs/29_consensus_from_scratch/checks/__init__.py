"""The public checks of lab 29. They judge only the clients' proposals and the decisions that servers send.

- `consensus` lists the checks and their points.
- `safety` defines agreement and validity.
- `timed_scenarios` has the runs with a clock, which also require termination. `stalls` describes a
  run that does not terminate, and `saved_faults` replays a counterexample without its scenario.
- `turns` runs a schedule without a clock, and `plans` chooses those schedules.
- `search` looks for further schedules. It keeps unfinished runs in an `archive`, and extends them on the
  `state_machines` that it learns from the servers.
- `real_processes` has the test that runs on Ray.
"""
