"""Choose the few steps of a long run that explain its failure, without knowing the protocol.

- The *symptom* is the step in which the failure became visible.
- A *suspect* is a server that the failure names, or that handled one of the operations involved.
- A step's *form* is its trigger, changes and effects, without their values.
- A subject value *moves* when it enters or leaves a server's attribute, or a client submits or receives it.

Reading order:

1. The entry point: ``excerpt``.
2. Locating the failure: ``subjects``, ``failure_site``, ``subject_moves``, ``operation_paths``.
3. Scoring the steps: ``suspicion``.
4. Describing the chosen steps: ``excerpt_steps``.
"""
