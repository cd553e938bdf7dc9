"""The demonstrations and charts of lab 25. You do not need to read this code."""
