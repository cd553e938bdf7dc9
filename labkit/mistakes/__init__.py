"""Find common mistakes in a learner's code: nondeterminism, shared state and blocking calls."""
