"""The two messages of a check that cannot run yet. The notebook builder requires them of unanswered labs."""

NOT_WRITTEN = "not written yet"
WAITS_FOR = "waits for"
