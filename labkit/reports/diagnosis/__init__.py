"""Explain a failed run: choose the steps that matter, and summarize its faults and its final state.

- A failure's *subjects* are the nodes, operations and values that it is about. A lost write is an example
  of a *subject value*.
- A *stall* is a run that stopped making progress.
- A *message storm* is a run in which messages keep causing further messages, without end.

``labkit.nodes``, ``runs``, ``reports`` and ``recording`` define the other terms.

Read ``ranking/``, which chooses an excerpt of a run's steps.
``fault_list`` and ``summary`` describe the run. ``stalls/``, ``storm`` and ``storm_state`` explain stalls and
storms. ``labkit.testing.seeded_runs.timed_report`` assembles the results into a report.
"""
