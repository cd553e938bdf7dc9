"""Output for a notebook or a terminal: reports, and the progress of a running check."""
