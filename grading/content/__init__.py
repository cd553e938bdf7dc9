"""Lab content: parse a lab's source, generate its notebooks, and load its checks and solutions.

- A lab's *source* is the Python files from which the build generates its notebooks. Markers such as
  ``# %% exercise=1.3`` divide it into cells. The cells of one notebook form a ``Part``.
- A cell's *solved* text has the solutions. Its *released* text, which students get, has stubs instead.
- A *claim* is an author's assertion about a cell's output. Students never see it.
- A *hidden check* is one that only the grader has. Students can run the *public* checks.

``labkit.nodes``, ``labkit.loading``, ``labkit.testing`` and ``labkit.course`` define the other terms.

Read ``course`` first: the build and the grader both start from it. Then, by subject:

- Parsing: ``source_cells``, ``source``, ``solution_stubs``, ``lint``.
- Finding an author's mistakes: ``confidential``, ``repeated_checks``.
- Generating notebooks: ``collapsing``, ``duration``, ``navigation``, ``cell_ids``, ``notebook``.
- Support for grading: ``roles``, ``titles``, ``installation``, ``backups``.
"""
