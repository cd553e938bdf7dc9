"""Find a project's program, and the student's modules that it imports.

- The *required classes*, such as ``Raft``, are those that the checks run. They are the project's answers.
- The *main file*, such as ``raft.py``, holds the program, unless that is in the notebook's cells.
- A file is *embedded* if ``hand_in()`` has copied it into a cell of the notebook.

Throughout, `read` returns the source of a student's module by name, and a `use` is a top-level statement with
the global names that it defines and reads.

Read ``project_code``, ``project`` and ``project_file``. Then ``imports``, ``module_search`` and
``cell_imports`` find the modules, and ``embedding`` stores them in the notebook.
"""
