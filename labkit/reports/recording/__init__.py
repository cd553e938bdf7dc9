"""Record the steps of a run, with their causal links and the nodes' states.

A step's *cause* is the step that sent its message or set its timer. Its *visible event* is its input as the
student's code sees it, and its *trigger* is the kind of that input, such as "Prepare".

Reading order: ``run_step``, ``recorder``, ``linking``, ``given_log``, ``step_notes``.
"""
