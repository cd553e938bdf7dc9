"""Make a short counterexample from a failed run, store it, and format it as text.

- A *counterexample* is a violation together with the steps that lead to it.
- An *excerpt* is the few steps of a timed run that are most relevant to its failure. The *key steps* are
  those that a report shows first.
- A *given log* is a replicated log that a lab supplies. The student's code *submits* entries to it, and
  each replica of the group *applies* them. The log's own messages, timers and state are the *background*,
  which reports hide. The rest is the *foreground*.
- A *tick* is a periodic timeout that only updates counters and sets timers.

``labkit.nodes``, ``runs`` and ``state`` define the other terms.

Reading order:

1. The stored data: ``counterexample``, ``formatted_step``, ``run_summary``.
2. From a trace to steps: ``steps``, ``background``.
3. The text of a step or fault: ``effect_lines``, ``saved_fields``, ``formatting``.
4. Lists of steps: ``step_listing``, ``counterexample_summary``.
5. Texts that earlier versions saved: ``legacy_text``.
6. Making one: ``recording/`` takes a run's steps, ``shrinking/`` shortens a schedule, and ``diagnosis/``
   explains a timed run.
"""
