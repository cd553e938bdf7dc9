"""The kit's command-line programs and pytest plugins.

``labkit.__main__`` dispatches the subcommands. ``labkit.course`` defines lab, exercise, project and the
other terms of the course. A *check cell* is a notebook cell with a call such as ``check("9.1")``.

Each group can be read on its own, in this order:

- ``labkit lab``: ``open`` and ``server``.
- ``labkit serve``: the package ``serve``.
- ``labkit doctor``: ``doctor`` and ``machines``.
- ``labkit check-history``: ``history``.
- ``labkit demo``: ``demo``.
- ``labkit-singleuser``, for JupyterHub: ``singleuser`` and ``shared_hub``.
- pytest: ``pytest_entry``, ``pytest_labs``, ``nbval_plugin``, ``nbval_notebook`` and the other ``nbval_*``.

``interruption`` handles Ctrl-C, and ``console`` the terminal. ``labkit check`` and ``labkit hand-in`` are in
``labkit.course.saved_work``.
"""
