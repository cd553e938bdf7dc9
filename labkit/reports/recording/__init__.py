"""Record the steps of a run, with their causal links and the nodes' states.

A step's *cause* is the step that sent its message or set its timer. Its *visible event* is its input as the
student's code sees it, and its *trigger* is the kind of that input, such as "Prepare".

This is the only recorder: excerpts, shrunk counterexamples, unit tests, explainers and oral sheets all read
its steps. A report stores only a step's text, so ``RunStep`` can change without affecting stored files.

Reading order: ``run_step``, ``recorder``, ``linking``, ``given_log``, ``step_notes``.
"""
