"""Study aids: hints, solutions, predictions and practice questions."""
