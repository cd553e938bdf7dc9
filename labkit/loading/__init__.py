"""Analyse a learner's cells or files, and load them as a program.

``bundle`` is the entry point. The other modules decide which top-level statements belong to the program.
"""
