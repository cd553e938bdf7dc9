"""The phrases of a check's report that several packages use."""

# The notebook builder looks for these in the output of a lab that has no answers.
NOT_WRITTEN = "not written yet"
WAITS_FOR = "waits for"

# The outcomes of model checking that finds no violation.
COMPLETE = "search complete within the bounds"
INCOMPLETE = "search incomplete"
