"""Find out why a changed program fails, and put the answer into words for the examiner's sheet.

- The *decisive* step is the one in which the change causes the failure.
- A *contrast* shows what the *submitted* code and the *changed* code do in that step.
- A *story* is the table of selected steps and faults that lead to the failure.
- Its *outline* is the few steps that cause and reveal the failure. They are always shown.

``grading.oral.changes`` defines change and harm. Reading order:

1. Finding the decisive step: ``cause``, ``bisection``.
2. The contrast: ``contrast``, ``state_contrast``.
3. The story: ``story``, ``faults``, ``story_rows``.
4. Wording for both: ``wording``, ``effect_wording``.
"""
