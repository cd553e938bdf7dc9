"""The programming model (nodes and messages), traces, histories and counterexamples."""
