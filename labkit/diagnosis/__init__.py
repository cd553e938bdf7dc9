"""Explain a failed run: choose the steps that matter, and summarize its faults and its final state."""
