"""In-process execution: deterministic simulation with fault injection, random walks and model checking.

- A *run* is one execution of a system. It is *timed* if it has a clock, and otherwise *untimed*.
- A *schedule* is a sequence of steps without timestamps: deliveries, timeouts, client invocations and
  restarts.
- An *experiment* is everything that is needed to start a run of a system, and to check it.

``labkit.nodes`` defines the other terms.

Read ``runtime``, ``member`` and ``network``, then the three ways to run a system: ``simulator``,
``schedules`` and ``model_checker``. ``crashes`` and ``disk`` model faults. ``workload``
generates client operations, ``random_stream`` makes runs repeatable, and ``derived_facts`` infers facts from
events.
"""
