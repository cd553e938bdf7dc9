"""The demonstrations and charts of lab 27. You do not need to read this code."""
