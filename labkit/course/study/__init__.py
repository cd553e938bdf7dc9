"""Study aids: hints, solutions, predictions, practice questions and the home page.

- A *prediction* asks the learner to guess the outcome of a run.
- A *practice question* has a body that describes a scenario, and parts (a), (b) and so on, which each ask for
  one answer. These are unrelated to the questions and parts that ``check`` takes.
- A *puzzle* shows a small protocol with one change, and asks for a schedule that violates a property.

Start with ``help`` and ``predictions``. For practice, read ``question_format``, ``practice`` and
``practice_puzzles``. For the home page, read ``overview``, ``overview_html`` and ``home_page``.
"""
