"""Analyse a learner's cells or files, and load them as a program.

- An *answer* is a function or class marked ``@exercise``. A *reference solution* is the lab author's answer.
- A *program* is the learner's answers and supporting code, on top of the given code (see ``labkit.nodes``).
- A *section* is one cell or file of a program: its name and its source.
- A *bundle* is a whole program as source code.

Read ``sections``, ``bundle`` (the entry point), ``loaded``, ``cell_loading`` and ``own_modules``. Then
``analysis`` and ``pruning`` decide which statements run, and ``environment`` provides their module.
``mistakes`` finds nondeterminism, shared state and blocking calls in a loaded program.
"""
