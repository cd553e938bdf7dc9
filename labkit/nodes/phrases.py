"""The phrases with which a check reports that it cannot run yet, because an exercise is unanswered.

The notebook builder looks for them in the output of a lab that has no answers.
"""

NOT_WRITTEN = "not written yet"
WAITS_FOR = "waits for"
