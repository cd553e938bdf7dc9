"""Collect the learner's program from cells or files, save its answers, and warn about grading problems.

Read ``decorator``, ``exercise``, ``cell_recorder`` and ``current``, which lead from an executed cell to a
bundle. ``progress_file``, ``answers`` and ``earlier`` save and reuse answers. ``warnings``, ``run_order`` and
``python_versions`` cover the differences between the kernel and the grader. ``projects`` finds a project's
program. ``live_program`` and ``live_source`` build the program that ``start_cluster`` runs.
"""
