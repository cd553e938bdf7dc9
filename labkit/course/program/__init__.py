"""Collect the learner's program from cells or files, and save its answers.

Read ``decorator``, ``exercise``, ``cell_recorder``, ``current`` and ``notebook_program``, which lead from an
executed cell to a bundle. ``progress_file``, ``answers`` and ``earlier`` save and reuse answers.
``run_order`` and ``drafts`` cover the order of cells. ``projects`` finds a project's program.
"""
