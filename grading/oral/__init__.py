"""Oral checks: questions about small changes to a student's own program, with answers found by running it."""
