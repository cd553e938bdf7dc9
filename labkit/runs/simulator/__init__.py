"""Runs with a virtual clock, and their faults.

- A *scenario* is the test code that drives a simulation.
- An *injection* is a fault or a client operation that a scenario adds to the run.
- A *rule* is a fault with a predicate, such as "drop all votes".
- A *script* is a scenario's calls to the simulator, saved to replay it without its code.

Read ``event_loop`` and ``simulation``, then ``interception`` for rules and ``nemesis`` for random faults.
``scripted`` uses ``injections`` and ``script`` to minimize and replay a failed scenario.
``queueing`` adds service times and open-loop load.
"""
