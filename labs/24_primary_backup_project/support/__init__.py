"""The demonstrations and charts of lab 24. You do not need to read this code."""
